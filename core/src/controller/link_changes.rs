//! The controller's decisions about links.
//!
//! Whenever a topic begins or ceases to follow, its partitions get a new leader epoch. Each batch's epoch therefore tells
//! whether it was copied from the source, and a follower cannot fetch a batch before it knows that.

use std::collections::BTreeMap;

use super::partitions::next_epoch;
use super::{
    ConfigChange, Image, NewTopic, PartitionImage, Refusal, Subject, TopicDefaults, TopicImage,
    alter_configs, create_topics, link_access,
    links::{
        COPIED_END, CREATED, DIVERGED, FOLLOWING, FOLLOWING_SINCE, FORCED, INITIAL_END, LinkSettings,
        LinkedTopic, OF_LINK, PASSWORDS, RESYNC, SEARCHING, SOURCE_EPOCHS, SOURCE_ID, SOURCE_LINEAGE,
        STOPPED, TOPIC_ID, UNVERIFIED, Unverified, WAITING, WRITABLE_FROM, access_record, fingerprint,
        setting_record, topic_record,
    },
    records::{Nodes, PartitionChange, Record},
    refuse,
    topics::add_partitions,
};
use crate::{
    config::BrokerConfig,
    errors::ErrorCode,
    limits::{LINK_SETTINGS_MAX_BYTES, LINKS_MAX},
    link::configs,
    types::{LeaderEpoch, Offset, PartitionIndex, Timestamp, TopicName, Uuid, is_internal},
};

/// The reason of a partition that had records before its link was created.
pub const ADOPTED: &str =
    "the topic existed before the link, and its last records cannot be found in the source";

/// A topic of the source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceTopic {
    /// Its name in both clusters.
    pub name: String,
    /// Its id in the source, or zero.
    pub id: Uuid,
    /// How many partitions it has.
    pub partitions: i32,
    /// Their end offsets, if they were looked up.
    pub end_offsets: Vec<i64>,
    /// The configuration to [copy](configs::copied), if it was looked up.
    pub configs: Option<BTreeMap<String, String>>,
}

/// A partition in one of its leader epochs. A request about an earlier epoch is out of date.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkedPartition {
    /// The topic's name.
    pub topic: String,
    /// The partition's number.
    pub index: PartitionIndex,
    /// The epoch in which its state was seen.
    pub epoch: LeaderEpoch,
}

/// A change to one link.
pub enum LinkChange {
    /// Creates it. Those of the topics that exist already begin to follow too.
    Create(LinkSettings, Vec<SourceTopic>),
    /// Changes settings. An empty value removes one.
    Alter(LinkSettings),
    /// Creates topics, and updates the partitions and configuration of those that follow.
    Follow(Vec<SourceTopic>),
    /// Makes topics writable.
    Promote {
        /// Each has the offsets below which its partitions are known to have the source's records, or -1.
        topics: Vec<(String, Vec<i64>)>,
        /// The link goes on looking for topics even if none follows any more.
        keeps_searching: bool,
        /// The promotion has not waited for the source.
        is_forced: bool,
    },
    /// Makes all its topics writable, and forgets it.
    Remove,
    /// Records why partitions have stopped or, without a reason, that they match the source again.
    Mark(Vec<(LinkedPartition, Option<String>)>),
    /// Lets partitions continue from these offsets. The flag says whether their logs are truncated there.
    Resync(Vec<(LinkedPartition, Offset, bool)>),
    /// Records that the keys of partitions have to be compared with the source's or, without a value, that
    /// they are equal.
    MarkUnverified(Vec<(LinkedPartition, Option<Unverified>)>),
    /// Truncates partitions that have missed deletions, so that they are copied again.
    CopyAgain(Vec<LinkedPartition>),
    /// Applies [changes](link_access::changes) to the copied ACLs and quotas.
    CopyAccess(Vec<(String, Option<String>)>),
    /// Stores the [lineage](LinkedTopic::source_lineage) of these topics in the source.
    NoteLineage(Vec<(String, String)>),
    /// Stores the [epochs](LinkedTopic::source_epochs) of these partitions in the source.
    NoteEpochs(Vec<(LinkedPartition, String)>),
    /// Stores why these partitions are [waiting](LinkedTopic::waiting). An empty text removes that.
    NoteStop(Vec<(LinkedPartition, String)>),
    /// Changes settings of share groups, within the bounds of this configuration. A key is a setting's name, a space and a group.
    CopyGroupSettings(Vec<(String, Option<String>)>, Box<crate::config::BrokerConfig>),
}

/// Records, and the image as it is after them.
struct Decision<'a> {
    link: &'a str,
    image: Image,
    records: Vec<Record>,
    now: Timestamp,
}

/// Decides about a change to a link, as a whole.
///
/// `now` is stored. It separates the offsets that groups had before from those that they commit afterwards.
///
/// # Errors
/// Kafka's code and a sentence.
pub fn change_link(
    image: &Image,
    link: &str,
    change: &LinkChange,
    defaults: TopicDefaults,
    new_id: impl FnMut() -> Uuid,
    now: Timestamp,
) -> Result<Vec<Record>, Refusal> {
    match (change, image.links().all().contains_key(link)) {
        (LinkChange::Create(..), true) => {
            return refuse(
                ErrorCode::DuplicateResource,
                format!("The link {link} exists already: see `ottla link status`."),
            );
        }
        (LinkChange::Create(..), false) | (_, true) => {}
        (_, false) => return refuse(ErrorCode::ResourceNotFound, format!("There is no link {link}.")),
    }
    let mut decision = Decision { link, image: image.clone(), records: Vec::new(), now };
    match change {
        LinkChange::Create(settings, topics) => {
            check_new(image, link)?;
            decision.configure(settings)?;
            topics.iter().try_for_each(|topic| decision.adopt(topic))?;
            decision.follow(topics, defaults, new_id)?;
        }
        LinkChange::Alter(settings) => {
            decision.configure(settings)?;
            if settings.contains_key("topics") || settings.contains_key("topics.exclude") {
                decision.search(true);
            }
        }
        LinkChange::Follow(topics) => decision.follow(topics, defaults, new_id)?,
        LinkChange::Promote { topics, keeps_searching, is_forced } => {
            let is_first =
                decision.image.links().topics_of(decision.link).all(|(_, entry)| entry.is_following());
            topics.iter().try_for_each(|(topic, ends)| decision.promote(topic, ends, *is_forced))?;
            if let Some((topic, _)) = topics.first().filter(|_| is_first) {
                decision.note_passwords(topic);
            }
            decision.search(*keeps_searching);
        }
        LinkChange::Remove => decision.remove()?,
        LinkChange::Mark(partitions) => {
            for (at, reason) in partitions {
                if decision.current(at).is_ok() {
                    decision.set(&at.topic, &format!("{STOPPED}{}", at.index), reason.clone());
                }
            }
        }
        LinkChange::Resync(partitions) => {
            partitions
                .iter()
                .try_for_each(|(at, offset, truncates)| decision.resync(at, *offset, *truncates))?;
        }
        LinkChange::MarkUnverified(partitions) => {
            for (at, mark) in partitions {
                // A leader relies on a new mark, which its successor may have missed.
                match decision.current(at) {
                    Err(refusal) if mark.is_some() => return Err(refusal),
                    Err(_) => {}
                    Ok(_) => decision.set_unverified(at, *mark),
                }
            }
        }
        LinkChange::CopyAgain(partitions) => partitions.iter().try_for_each(|at| decision.copy_again(at))?,
        LinkChange::NoteLineage(topics) => {
            for (topic, lineage) in topics {
                if image.links().named(topic).is_some_and(|entry| entry.link() == Some(link)) {
                    decision.set(topic, SOURCE_LINEAGE, Some(lineage.clone()));
                }
            }
        }
        LinkChange::NoteEpochs(partitions) => {
            for (at, epochs) in partitions {
                if decision.current(at).is_ok() {
                    decision.set(&at.topic, &format!("{SOURCE_EPOCHS}{}", at.index), Some(epochs.clone()));
                }
            }
        }
        LinkChange::NoteStop(partitions) => {
            for (at, stop) in partitions {
                if decision.current(at).is_ok() {
                    let stop = (!stop.is_empty()).then(|| stop.clone());
                    decision.set(&at.topic, &format!("{WAITING}{}", at.index), stop);
                }
            }
        }
        LinkChange::CopyGroupSettings(changes, config) => {
            for (key, value) in changes {
                let Some((name, group)) = key.split_once(' ') else {
                    return refuse(ErrorCode::InvalidRequest, "That is no setting of a group.");
                };
                let change = (name.to_owned(), value.clone().map_or(ConfigChange::Delete, ConfigChange::Set));
                let records = alter_configs(&decision.image, Subject::Group(group, config), &[change]);
                decision.extend(records.map_err(|refusal| Refusal {
                    message: format!("{group:.255}: {}", refusal.message),
                    ..refusal
                })?);
            }
        }
        LinkChange::CopyAccess(changes) => {
            for (key, value) in changes {
                decision.extend(link_access::apply(&decision.image, link, key, value.as_deref())?);
            }
        }
    }
    Ok(decision.records)
}

fn check_new(image: &Image, link: &str) -> Result<(), Refusal> {
    if TopicName::new(link).is_err() {
        return refuse(
            ErrorCode::InvalidRequest,
            "A link's name has 1 to 249 letters, digits, dots, dashes or underscores.",
        );
    }
    if LINKS_MAX <= image.links().all().len() {
        return refuse(
            ErrorCode::PolicyViolation,
            format!("A cluster has at most {LINKS_MAX} links: remove one."),
        );
    }
    Ok(())
}

/// What has to be done for a topic of the source that a link selects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Due {
    /// The topic is up to date, was promoted, or cannot follow this topic of the source.
    Nothing,
    /// It does not exist yet.
    Create,
    /// It lacks partitions, or has another configuration.
    Update,
}

/// Compares a topic of the source with this cluster's.
///
/// # Errors
/// The name is taken by a topic that does not belong to this link.
pub fn due(image: &Image, link: &str, source: &SourceTopic) -> Result<Due, Refusal> {
    let name = &source.name;
    if image.links().named(name).is_some_and(|entry| entry.link() == Some(link) && !entry.is_following()) {
        return Ok(Due::Nothing);
    }
    let Some(topic) = image.topic(name) else { return Ok(Due::Create) };
    match image.links().topic(name, topic.id).filter(|entry| entry.is_following()) {
        Some(entry) if entry.link() == Some(link) => {
            let is_recreated = ![Uuid::ZERO, source.id].contains(&entry.source_id());
            let has_changed = topic.partitions.len() < source.partitions as usize
                || !config_changes(topic, entry, source).is_empty();
            Ok(if has_changed && !is_recreated { Due::Update } else { Due::Nothing })
        }
        Some(entry) => refuse(
            ErrorCode::TopicAlreadyExists,
            format!(
                "The topic {name} already follows the link {}, and can follow only one: leave it out of --topics, or remove that link.",
                entry.link().unwrap_or_default()
            ),
        ),
        None => refuse(
            ErrorCode::TopicAlreadyExists,
            format!(
                "This cluster has its own topic {name}: delete it, or leave it out with `ottla link alter {link} --topics`."
            ),
        ),
    }
}

fn config_changes(
    topic: &TopicImage,
    entry: &LinkedTopic,
    source: &SourceTopic,
) -> Vec<(String, ConfigChange)> {
    // The source's retention must not delete records that may exist only here.
    let Some(wanted) = source.configs.as_ref().filter(|_| !entry.has_stopped()) else { return Vec::new() };
    let set = wanted.iter().filter(|(name, value)| topic.configs.get(*name) != Some(value));
    let deleted = topic.configs.keys().filter(|name| !configs::is_local(name) && !wanted.contains_key(*name));
    set.map(|(name, value)| (name.clone(), ConfigChange::Set(value.clone())))
        .chain(deleted.map(|name| (name.clone(), ConfigChange::Delete)))
        .collect()
}

impl Decision<'_> {
    /// Decides whether a link whose topics are all promoted goes on looking for others.
    fn search(&mut self, is_searching: bool) {
        let links = self.image.links();
        let is_set = links.all().get(self.link).is_some_and(|settings| settings.contains_key(SEARCHING));
        if is_set != is_searching && (is_set || links.is_promoted(self.link)) {
            self.extend([setting_record(self.link, SEARCHING, is_searching.then(|| "true".into()).as_ref())]);
        }
    }

    fn extend(&mut self, records: impl IntoIterator<Item = Record>) {
        for record in records {
            self.image.replay(&record);
            self.records.push(record);
        }
    }

    fn set(&mut self, topic: &str, field: &str, value: Option<String>) {
        self.extend([topic_record(topic, field, value)]);
    }

    fn clear(&mut self, topic: &str, is_cleared: impl Fn(&str) -> bool) {
        let fields = self.image.links().named(topic).into_iter().flat_map(LinkedTopic::fields);
        let records: Vec<_> =
            fields.filter(|field| is_cleared(field)).map(|field| topic_record(topic, field, None)).collect();
        self.extend(records);
    }

    fn configure(&mut self, settings: &LinkSettings) -> Result<(), Refusal> {
        let link = self.link;
        self.extend(
            settings.iter().map(|(name, value)| {
                setting_record(link, name, Some(value).filter(|v| !v.expose().is_empty()))
            }),
        );
        let stored = self.image.links().all().get(link).into_iter().flatten();
        match stored.map(|(name, value)| name.len() + value.expose().len()).sum() {
            1..=LINK_SETTINGS_MAX_BYTES => Ok(()),
            _ => refuse(
                ErrorCode::InvalidConfig,
                format!(
                    "A link needs settings, of at most {} KiB with its files.",
                    LINK_SETTINGS_MAX_BYTES >> 10
                ),
            ),
        }
    }

    fn begin_following(&mut self, source: &SourceTopic, id: Uuid) {
        self.clear(&source.name, |_| true);
        for (field, value) in [
            (TOPIC_ID, id.to_string()),
            (SOURCE_ID, source.id.to_string()),
            (OF_LINK, self.link.into()),
            (FOLLOWING, String::new()),
            (FOLLOWING_SINCE, self.now.0.to_string()),
        ] {
            self.set(&source.name, field, Some(value));
        }
        for (index, end) in source.end_offsets.iter().enumerate().filter(|(_, end)| 0 < **end) {
            self.set(&source.name, &format!("{INITIAL_END}{index}"), Some(end.to_string()));
        }
    }

    /// Lets an existing topic follow. Its partitions stay stopped until their leaders have found their last records in the
    /// source.
    fn adopt(&mut self, source: &SourceTopic) -> Result<(), Refusal> {
        let name = &source.name;
        let Some(topic) = self.image.topic(name).cloned() else { return Ok(()) };
        if topic.id == source.id {
            return refuse(
                ErrorCode::InvalidRequest,
                "The source is this cluster, or was restored from it: give another one with --source. To get deleted \
                 records back from the bucket, use `ottla topic attach`.",
            );
        }
        if self.image.links().topic(name, topic.id).is_some_and(LinkedTopic::is_following) {
            return due(&self.image, self.link, source).map(drop);
        }
        if (source.partitions as usize) < topic.partitions.len() {
            return refuse(
                ErrorCode::InvalidPartitions,
                format!(
                    "The topic {name} has more partitions here than in the source: delete it here, or leave it out."
                ),
            );
        }
        self.begin_following(source, topic.id);
        for (index, partition) in topic.indexed() {
            self.set(name, &format!("{STOPPED}{index}"), Some(ADOPTED.into()));
            self.extend([Record::PartitionChange(next_epoch(&topic, index, partition))]);
        }
        Ok(())
    }

    fn follow(
        &mut self,
        topics: &[SourceTopic],
        defaults: TopicDefaults,
        mut new_id: impl FnMut() -> Uuid,
    ) -> Result<(), Refusal> {
        let factor = self.image.links().all()[self.link]
            .get("replication.factor")
            .and_then(|n| n.expose().parse().ok());
        let mut new = BTreeMap::new();
        for source in topics {
            let name = &source.name;
            if is_internal(name) {
                return refuse(
                    ErrorCode::InvalidTopicException,
                    format!("The internal topic {name} cannot be linked."),
                );
            }
            match due(&self.image, self.link, source)? {
                Due::Nothing => {}
                Due::Create => _ = new.insert(name, source),
                Due::Update => self.update(source)?,
            }
        }
        let plan = |source: &&SourceTopic| NewTopic {
            name: source.name.clone(),
            partitions: source.partitions,
            replication_factor: factor.unwrap_or(-1),
            assignments: Vec::new(),
            configs: source
                .configs
                .iter()
                .flatten()
                .map(|(name, value)| (name.clone(), Some(value.clone())))
                .collect(),
        };
        let planned: Vec<_> = new.values().map(|source| (plan(source), new_id())).collect();
        let (records, outcomes) = create_topics(&self.image, &planned, defaults, &BrokerConfig::default());
        outcomes.into_iter().collect::<Result<(), _>>()?;
        self.extend(records);
        for (source, (_, id)) in new.values().zip(planned) {
            self.begin_following(source, id);
            self.set(&source.name, CREATED, Some(String::new()));
        }
        Ok(())
    }

    fn update(&mut self, source: &SourceTopic) -> Result<(), Refusal> {
        let (topic, entry) = self.following(&source.name)?;
        let (count, changes) = (topic.partitions.len(), config_changes(topic, entry, source));
        if count < source.partitions as usize {
            self.extend(add_partitions(&self.image, &source.name, source.partitions, None)?);
        }
        self.extend(alter_configs(&self.image, Subject::Topic(&source.name), &changes)?);
        Ok(())
    }

    fn following(&self, name: &str) -> Result<(&TopicImage, &LinkedTopic), Refusal> {
        let found =
            self.image.topic(name).and_then(|topic| Some((topic, self.image.links().topic(name, topic.id)?)));
        match found.filter(|(_, entry)| entry.is_following() && entry.link() == Some(self.link)) {
            Some(found) => Ok(found),
            None => refuse(
                ErrorCode::UnknownTopicOrPartition,
                format!("The topic {name} does not follow the link {}.", self.link),
            ),
        }
    }

    fn current(&self, at: &LinkedPartition) -> Result<(&TopicImage, &PartitionImage), Refusal> {
        let (topic, _) = self.following(&at.topic)?;
        match topic
            .partition(at.index)
            .filter(|partition| partition.leader_epoch == at.epoch && partition.leader.is_some())
        {
            Some(partition) => Ok((topic, partition)),
            None => refuse(
                ErrorCode::FencedLeaderEpoch,
                format!("{}-{} has a new leader: try again.", at.topic, at.index),
            ),
        }
    }

    fn promote(&mut self, name: &str, copied_ends: &[i64], is_forced: bool) -> Result<(), Refusal> {
        // A request may be repeated after its response was lost.
        if self
            .image
            .links()
            .named(name)
            .is_some_and(|entry| entry.link() == Some(self.link) && !entry.is_following())
        {
            return Ok(());
        }
        let topic = self.following(name)?.0.clone();
        self.clear(name, |field| {
            [FOLLOWING, STOPPED, WAITING, INITIAL_END, UNVERIFIED]
                .iter()
                .any(|start| field.starts_with(start))
        });
        for (index, partition) in topic.indexed() {
            self.set(
                name,
                &format!("{WRITABLE_FROM}{index}"),
                Some((partition.leader_epoch.0 + 1).to_string()),
            );
            self.extend([Record::PartitionChange(next_epoch(&topic, index, partition))]);
        }
        if is_forced {
            self.set(name, FORCED, Some(String::new()));
        }
        let ends = copied_ends.iter().enumerate().take(topic.partitions.len());
        for (index, end) in ends.filter(|(_, end)| **end >= 0) {
            self.set(name, &format!("{COPIED_END}{index}"), Some(end.to_string()));
        }
        Ok(())
    }

    /// Lets the way back tell which passwords the source lacks. Users beyond the limit count as changed.
    fn note_passwords(&mut self, topic: &str) {
        const USERS_MAX: usize = 3_000;
        let users = self.image.access().users().iter().take(USERS_MAX);
        let fingerprints = Vec::from_iter(users.map(|(user, credentials)| fingerprint(user, credentials)));
        if !fingerprints.is_empty() {
            self.set(topic, PASSWORDS, Some(fingerprints.join(",")));
        }
    }

    fn remove(&mut self) -> Result<(), Refusal> {
        let (before, link) = (self.image.clone(), self.link);
        for (name, entry) in before.links().topics_of(link) {
            let exists = before.topic_by_id(entry.id()).is_some();
            if exists {
                self.promote(name, &[], true)?;
            }
            // The log of a topic is still replayed by the epochs from which it was writable.
            self.clear(name, |field| [OF_LINK, PASSWORDS].contains(&field) || !exists);
        }
        self.extend(before.links().copied_access(link).map(|key| access_record(link, key, false)));
        self.extend(before.links().all()[link].keys().map(|name| setting_record(link, name, None)));
        Ok(())
    }

    fn resync(&mut self, at: &LinkedPartition, offset: Offset, truncates: bool) -> Result<(), Refusal> {
        if offset < Offset(0) {
            return refuse(ErrorCode::InvalidRequest, "An offset is not negative.");
        }
        self.current(at)?;
        let (topic, entry) = self.following(&at.topic)?;
        let is_compacted =
            topic.configs.get("cleanup.policy").is_some_and(|policy| policy.contains("compact"));
        // Compaction may have removed earlier records in favour of those that are truncated.
        let copies_again = truncates && (is_compacted || entry.unverified(at.index).is_some());
        if truncates {
            self.note_divergence(at, offset);
            self.set_unverified(at, None);
        }
        self.continue_from(at, if copies_again { Offset(0) } else { offset }, truncates)
    }

    fn set_unverified(&mut self, at: &LinkedPartition, mark: Option<Unverified>) {
        self.set(&at.topic, &format!("{UNVERIFIED}{}", at.index), mark.map(|mark| mark.name().into()));
    }

    fn copy_again(&mut self, at: &LinkedPartition) -> Result<(), Refusal> {
        self.current(at)?;
        let (_, entry) = self.following(&at.topic)?;
        if entry.stopped(at.index).is_some() || entry.unverified(at.index) != Some(Unverified::CopyAgain) {
            let why = format!("Only an operator may delete the records of {}-{}.", at.topic, at.index);
            return refuse(ErrorCode::InvalidRequest, why);
        }
        // The offsets of groups stay valid, but those that an earlier resync has made invalid must still be
        // corrected.
        if !entry.has_divergence(at.index) {
            let earlier = entry.divergence(at.index).map(|divergence| divergence.offset);
            self.note_divergence(at, earlier.unwrap_or(Offset(i64::MAX)));
        }
        self.set_unverified(at, Some(Unverified::Stop));
        self.continue_from(at, Offset(0), true)
    }

    /// Records the offset from which groups may have read other records than the source's.
    fn note_divergence(&mut self, at: &LinkedPartition, offset: Offset) {
        let value = format!("{offset} {} {}", at.epoch.0 + 2, self.now.0);
        self.set(&at.topic, &format!("{DIVERGED}{}", at.index), Some(value));
    }

    fn continue_from(
        &mut self,
        at: &LinkedPartition,
        offset: Offset,
        truncates: bool,
    ) -> Result<(), Refusal> {
        let (topic, partition) = self.current(at)?;
        let mut changes = vec![next_epoch(topic, at.index, partition)];
        let mut directive = format!("{offset} ");
        if truncates {
            // As after an unclean election, only the leader counts, so that the others may truncate committed records. The
            // leader truncates in the epoch between, in which it does not lead.
            let alone = PartitionChange {
                in_sync: Some(Nodes { nodes: partition.leader.iter().map(|leader| leader.0).collect() }),
                eligible: Some(Nodes { nodes: Vec::new() }),
                absent: Vec::new(),
                ..changes[0].clone()
            };
            changes = vec![alone.clone(), alone];
            directive += &(at.epoch.0 + 2).to_string();
        }
        self.set(&at.topic, &format!("{STOPPED}{}", at.index), None);
        if self.following(&at.topic)?.1.waiting(at.index).is_some() {
            self.set(&at.topic, &format!("{WAITING}{}", at.index), None);
        }
        self.set(&at.topic, &format!("{RESYNC}{}", at.index), Some(directive));
        self.extend(changes.into_iter().map(Record::PartitionChange));
        Ok(())
    }
}
