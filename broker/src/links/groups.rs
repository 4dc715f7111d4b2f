//! Copies the committed offsets of the source's groups into the coordinators on this broker.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures_util::future::join_all;
use ottla_client::{ClientError, group_admin::Commits, link::State};
use ottla_core::{
    collect::{CollectTree, FromItems},
    env::Env,
    errors::ErrorCode,
    group::{
        messages::{Answer, Commit, Fetch, Identity, Request},
        records::CommittedOffset,
    },
    types::{PartitionIndex, Uuid},
};
use ottla_net::messages::{
    ApiKey,
    generated::describe_links::{
        DescribeLinksRequest, DescribeLinksResponse, response::DescribedLinkPartition,
    },
};

use super::{
    group_offsets::{lost_from, may_lower, truncated_at},
    link::{CopiedOffsets, Link},
    queues::{QueueCopy, QueueStore},
    source::{Source, SourceGroups},
};
use crate::{
    common::peers::ConnectionPurpose,
    coordinators::{
        groups::{GroupDriver, Groups},
        shard::ShardError,
    },
};

const COPY_EVERY: Duration = Duration::from_secs(2);
const PEER_WITHIN: Duration = Duration::from_secs(4);
/// A failure is reported once it has occurred in so many rounds in a row. A coordinator that moves causes fewer.
const FAILED_ROUNDS_MAX: u32 = 3;
/// So many groups are committed together, and share their syncs.
const GROUPS_AT_ONCE: usize = 256;
const UNAVAILABLE: &str = "its coordinator here is unavailable";

type Key = (String, i32);

pub(super) fn start<E: Env>(link: &Arc<Link<E>>, store: Arc<QueueStore<E>>) {
    let own = link.clone();
    link.spawn("link-groups", async move {
        let mut failed_rounds = 0;
        loop {
            own.common.env.next_tick(COPY_EVERY).await;
            let mut round = Round::new(&own, &store, false);
            round.run().await;
            failed_rounds = if round.problems.is_empty() { 0 } else { failed_rounds + 1 };
            if !(1..FAILED_ROUNDS_MAX).contains(&failed_rounds) {
                own.report("groups", round.problems);
            }
        }
    });
}

/// Copies now. Returns how many groups the link selects, and how many of them this broker has brought up to date. Offsets
/// that an open transaction may still change do not count.
pub(super) async fn copy<E: Env>(link: &Link<E>, store: &QueueStore<E>) -> (i32, i32) {
    let mut round = Round::new(link, store, true);
    round.run().await;
    let selected = if round.problems.is_empty() { round.selected } else { i32::MAX };
    link.report("groups", round.problems);
    (selected, round.copied)
}

/// The new offsets of a group.
struct Change<E: Env> {
    group: String,
    coordinator: Arc<GroupDriver<E>>,
    offsets: Vec<(String, PartitionIndex, CommittedOffset)>,
    /// One of its offsets would skip records, so it is a problem if the group has members.
    is_invalid: bool,
}

struct Round<'a, E: Env> {
    link: &'a Link<E>,
    groups: &'a Groups<E>,
    store: &'a QueueStore<E>,
    is_final: bool,
    /// A partition has been truncated, so that groups which the source lacks matter too.
    has_resynced: bool,
    /// The high watermarks of the partitions that agree with the source. They are looked up when first needed.
    ends: Option<BTreeMap<Key, i64>>,
    /// An offset was left out, because its partition does not follow or its leader has not responded.
    has_skipped: bool,
    selected: i32,
    copied: i32,
    problems: Vec<String>,
}

impl<'a, E: Env> Round<'a, E> {
    fn new(link: &'a Link<E>, store: &'a QueueStore<E>, is_final: bool) -> Round<'a, E> {
        let has_resynced =
            link.following(&link.common.replicas.image()).any(|(_, entry)| entry.has_resynced());
        Round {
            link,
            groups: &store.groups,
            store,
            is_final,
            has_resynced,
            ends: None,
            has_skipped: false,
            selected: 0,
            copied: 0,
            problems: Vec::new(),
        }
    }

    async fn run(&mut self) {
        let link = self.link;
        let mut memory = link.copied_offsets.lock().await;
        let (began, has_topics) =
            (link.common.env.now(), link.following(&link.common.replicas.image()).next().is_some());
        let Ok(source) = &link.source else { return };
        let is_complete = match has_topics {
            true => {
                self.copy_all(source, &mut memory).await.map_err(|why| self.problems.push(why)) == Ok(true)
            }
            false => true,
        };
        if is_complete && !self.has_skipped && self.problems.is_empty() {
            *link.offsets_current_at.lock() = Some(began);
        }
    }

    /// Returns whether all coordinators of this broker have taken part.
    async fn copy_all(&mut self, source: &Source<E>, memory: &mut CopiedOffsets) -> Result<bool, String> {
        let SourceGroups { names, shared } =
            source.groups().await.map_err(|e| format!("groups cannot be listed: {}", source.explain(&e)))?;
        memory.retain(|name, _| names.binary_search(name).is_ok());
        self.selected = (names.len() + shared.len()) as i32;
        if self.selected > 0 {
            self.groups
                .ensure_topic()
                .await
                .map_err(|why| format!("the offsets of groups cannot be stored: {why}"))?;
        }
        let (mut own, mut is_complete) = (Vec::new(), true);
        for name in &names {
            match self.groups.coordinator(name) {
                Ok(_) => own.push(name.clone()),
                Err(why) => is_complete &= !matches!(why, ShardError::Loading),
            }
        }
        let mut theirs = source.client.commits_of_groups(&own, self.is_final).await;
        for name in self.groups_after_resync().await {
            theirs.entry(name).or_insert(Ok(Commits::new()));
        }
        let mut changes = Vec::new();
        for (at, (name, offsets)) in theirs.into_iter().enumerate() {
            if (at + 1).is_multiple_of(GROUPS_AT_ONCE) {
                self.link.common.env.yield_now().await;
            }
            let planned = match offsets {
                Ok(offsets) => self.plan(&name, offsets, memory.entry(name.clone()).or_default()).await,
                Err(e) => Err(source.explain(&e)),
            };
            match planned {
                Ok(Some(change)) => changes.push(change),
                outcome => self.count(&names, &name, outcome.map(drop)),
            }
        }
        let topics =
            changes.iter().flat_map(|change| &change.offsets).map(|(topic, ..)| &**topic).collect_tree();
        let recreated = self.recreated(source, topics).await?;
        changes.iter_mut().for_each(|change| change.offsets.retain(|(topic, ..)| !recreated.contains(topic)));
        for some in changes.chunks(GROUPS_AT_ONCE) {
            let mut commits = Vec::new();
            for change in some {
                commits.push(self.commit(change));
            }
            for (change, outcome) in some.iter().zip(join_all(commits).await) {
                if outcome == Ok(true) {
                    let written = change
                        .offsets
                        .iter()
                        .map(|(topic, index, value)| ((topic.clone(), index.0), value.offset));
                    memory.entry(change.group.clone()).or_default().extend(written);
                }
                self.count(&names, &change.group, outcome.map(drop));
            }
        }
        Ok(Box::pin(self.copy_queues(source, &shared)).await && is_complete)
    }

    /// Returns whether all coordinators of this broker have taken part.
    async fn copy_queues(&mut self, source: &Source<E>, names: &[String]) -> bool {
        let (link, mut is_complete) = (self.link, true);
        let mut memory = link.copied_queues.lock().await;
        memory.retain(|name, _| names.binary_search(name).is_ok());
        for group in names {
            if let Err(why) = self.groups.coordinator(group) {
                is_complete &= !matches!(why, ShardError::Loading);
                memory.remove(group);
                continue;
            }
            let copy = QueueCopy { link, source, store: self.store, group, is_final: self.is_final };
            let outcome = async {
                let copied = memory.entry(group.clone()).or_default();
                let mut states = copy.read(copied).await?;
                let recreated =
                    self.recreated(source, states.keys().map(|(topic, _)| &**topic).collect_tree()).await?;
                states.retain(|(topic, _), _| !recreated.contains(topic));
                if !states.is_empty() {
                    Box::pin(super::applications::copy_if_ordered(link, source, group)).await?;
                    let has_all = copy.store(states, self.ends().await, copied).await?;
                    self.has_skipped |= !has_all;
                }
                Ok(())
            };
            let outcome = outcome.await;
            self.count(names, group, outcome);
        }
        is_complete
    }

    fn count(&mut self, selected: &[String], group: &String, outcome: Result<(), String>) {
        match outcome {
            Ok(()) => self.copied += i32::from(selected.binary_search(group).is_ok()),
            Err(why) => self.problems.push(format!("the offsets of group {group} are not copied: {why}")),
        }
    }

    /// All groups that this broker coordinates, if a partition has been resynced. Any may have read the deleted records.
    async fn groups_after_resync(&mut self) -> Vec<String> {
        let mut names = Vec::new();
        if self.has_resynced {
            for coordinator in self.groups.start_all() {
                match coordinator.ask(Request::List).await {
                    Ok(Answer::Groups(listed)) => names.extend(listed.into_iter().map(|listed| listed.group)),
                    _ => self
                        .problems
                        .push("the groups here cannot be listed: a coordinator is unavailable".into()),
                }
            }
        }
        names
    }

    /// Compares a group's offsets in the source with those here. `copied` has the offsets that this link gave it last.
    async fn plan(
        &mut self,
        group: &str,
        mut theirs: Commits,
        copied: &mut BTreeMap<Key, i64>,
    ) -> Result<Option<Change<E>>, String> {
        let common = &self.link.common;
        let (image, coordinator) =
            (common.replicas.image(), self.groups.coordinator(group).map_err(|_| UNAVAILABLE)?);
        if !self.has_resynced && theirs.keys().all(|(topic, _)| self.link.followed(&image, topic).is_none()) {
            return Ok(None);
        }
        let fetch = Fetch { group: group.into(), member: None, epoch: -1, places: None, is_stable: false };
        let Ok(Answer::Offsets(Ok(ours))) = coordinator.ask(Request::Fetch(fetch)).await else {
            return Err(UNAVAILABLE.into());
        };
        let ours: BTreeMap<Key, CommittedOffset> = ours
            .into_iter()
            .filter_map(|(topic, index, offset)| Some(((topic, index.0), offset.ok()??)))
            .filter(|((topic, _), offset)| {
                self.link.followed(&image, topic).is_some_and(|entry| entry.id() == offset.topic_id)
            })
            .collect_tree();
        let mut change = Change { group: group.into(), coordinator, offsets: Vec::new(), is_invalid: false };
        for key in BTreeSet::from_items(theirs.keys().chain(ours.keys()).cloned()) {
            let Some(entry) = self.link.followed(&image, &key.0) else { continue };
            let (index, own) = (PartitionIndex(key.1), ours.get(&key));
            let truncated_at = own.and_then(|own| truncated_at(entry, index, own));
            let may_lower = own.is_none_or(|own| may_lower(entry, index, own, copied.get(&key).copied()));
            // Such an offset may lie beyond the end until the partition has been copied again.
            let predates_truncation = !self.is_final
                && own
                    .zip(entry.divergence(index))
                    .is_some_and(|(own, divergence)| own.committed <= divergence.at);
            let theirs = match theirs.remove(&key) {
                Some((offset, metadata, epoch)) => match lost_from(entry, index, offset, epoch) {
                    Some(end) if self.is_final => {
                        let (topic, index) = key;
                        return Err(format!(
                            "it has read records of {topic}-{index} that the source has lost. Run its application there first, or \
                             accept the loss there with `ottla group reset-offsets {group} --topic {topic} --partition {index} \
                             --to-offset {end} --execute`"
                        ));
                    }
                    end => Some((end.unwrap_or(offset), metadata)),
                },
                None => None,
            };
            let (offset, metadata) = match (theirs, truncated_at) {
                (Some((offset, metadata)), _)
                    if !predates_truncation
                        && own.is_some_and(|own| (own.offset, &*own.metadata) == (offset, &*metadata)) =>
                {
                    copied.insert(key, offset);
                    continue;
                }
                (Some((offset, _)), _) if !may_lower && own.is_some_and(|own| offset <= own.offset) => {
                    continue;
                }
                // After a failover, an offset beyond the end would skip the records that are written here next.
                (Some((offset, metadata)), _) => match self.ends().await.get(&key).copied() {
                    Some(end) => {
                        ottla_core::planted!("link/copies-offsets-beyond-the-end": end = end.max(offset));
                        (offset.min(end), metadata.to_string())
                    }
                    None if self.is_final => return Err(format!("{}-{} is not following", key.0, key.1)),
                    None => {
                        self.has_skipped = true;
                        continue;
                    }
                },
                (None, Some(offset)) => (offset, String::new()),
                (None, None) => continue,
            };
            let is_due = own.is_none_or(|own| {
                let differs = (own.offset, &*own.metadata) != (offset, &*metadata);
                own.offset < offset || may_lower && (differs || predates_truncation)
            });
            if is_due {
                // The source's leader epochs mean nothing here.
                let (committed, topic_id) = (common.clock.wall(&common.env), entry.id());
                let value = CommittedOffset {
                    offset,
                    leader_epoch: -1,
                    metadata,
                    committed,
                    expires: None,
                    topic_id,
                };
                change.offsets.push((key.0, index, value));
                change.is_invalid |= truncated_at.is_some();
            }
        }
        Ok((!change.offsets.is_empty()).then_some(change))
    }

    /// Those of `topics` that the source has created again, which their partitions may not have noticed yet.
    async fn recreated(
        &self,
        source: &Source<E>,
        topics: BTreeSet<&str>,
    ) -> Result<BTreeSet<String>, String> {
        if topics.is_empty() {
            return Ok(BTreeSet::new());
        }
        let described = source.client.describe_topics(Some(&Vec::from_iter(topics.iter().copied()))).await;
        let described =
            described.map_err(|e| format!("the offsets of groups are not copied: {}", source.explain(&e)))?;
        let ids: BTreeMap<&str, Uuid> = described
            .topics
            .iter()
            .filter_map(|topic| Some((topic.name.as_deref()?, topic.topic_id)))
            .collect_tree();
        let image = self.link.common.replicas.image();
        let is_current = |topic: &str| {
            self.link.followed(&image, topic).is_some_and(|entry| {
                entry.source_id() == Uuid::ZERO
                    || ids.get(topic).is_none_or(|id| [Uuid::ZERO, entry.source_id()].contains(id))
            })
        };
        Ok(topics.into_iter().filter(|topic| !is_current(topic)).map(str::to_owned).collect_tree())
    }

    /// Returns whether the offsets were stored. A group with members here commits for itself.
    async fn commit(&self, change: &Change<E>) -> Result<bool, String> {
        let who = Identity { member: String::new(), instance: None, generation: -1 };
        let (group, offsets) = (change.group.clone(), change.offsets.clone());
        let commit = Commit { group, who, offsets, knows_epochs: true, within: None };
        let Ok(Answer::Commit(codes)) = change.coordinator.ask(Request::Commit(commit)).await else {
            return Err(UNAVAILABLE.into());
        };
        match codes.into_iter().find(|code| !code.is_none()) {
            None => Ok(true),
            Some(ErrorCode::UnknownMemberId) if change.is_invalid => {
                Err("it has members here, and has read records that a resync has deleted: stop them".into())
            }
            Some(ErrorCode::UnknownMemberId) if self.is_final => {
                Err("it has members here, and other offsets than in the source: stop them".into())
            }
            Some(ErrorCode::UnknownMemberId) => Ok(false),
            Some(code) => Err(ClientError::Broker(code, String::new()).to_string()),
        }
    }

    async fn ends(&mut self) -> &BTreeMap<Key, i64> {
        if self.ends.is_none() {
            let (link, channel) = (self.link, &self.link.common.channel);
            let mut partitions = link.partitions().await;
            let request =
                DescribeLinksRequest { link: Some(link.name.as_str().into()), copies_groups: false };
            let image = link.common.replicas.image();
            let peers: Vec<_> = image
                .brokers()
                .filter(|broker| !broker.is_fenced && broker.node != channel.node)
                .map(|broker| broker.node)
                .collect();
            for node in peers {
                let response: Result<DescribeLinksResponse, _> = channel
                    .ask_broker(node, ConnectionPurpose::Links, ApiKey::DescribeLinks, &request, PEER_WITHIN)
                    .await;
                partitions.extend(
                    response.into_iter().flat_map(|response| response.links).flat_map(|link| link.partitions),
                );
            }
            let agrees = |partition: &&DescribedLinkPartition| {
                matches!(State::of(partition), State::Following | State::Verifying | State::Incomplete)
            };
            self.ends = Some(
                partitions
                    .iter()
                    .filter(agrees)
                    .map(|p| ((p.topic.to_string(), p.index), p.end_offset))
                    .collect_tree(),
            );
        }
        self.ends.get_or_insert_default()
    }
}
