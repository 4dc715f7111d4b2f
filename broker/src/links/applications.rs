//! Copies the settings of the source's share groups, and finds what the applications of a link's topics need besides.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use ottla_client::{
    ClientError,
    link::{Operation, survey::CONNECT_TOPICS},
};
use ottla_core::{
    collect::FromItems,
    config::share::DEAD_LETTER_TOPIC,
    controller::Image,
    env::Env,
    share::config::{DEAD_LETTER_AUTHOR, ORDERED, RETAINED_TOPICS, retained_topics},
};

use super::{commands::submit_changes, link::Link, source::Source};

/// The source of a setting that a group has itself.
const DYNAMIC_GROUP_CONFIG: i8 = 8;
const COPY_EVERY: Duration = Duration::from_secs(10);
const NEEDS_MAX: usize = 100;
const REDRIVES_TOPIC: &str = "ottla-redrives";

type Settings = BTreeMap<String, String>;

pub(super) fn start<E: Env>(link: &Arc<Link<E>>) {
    let own = link.clone();
    link.spawn("link-applications", async move {
        loop {
            copy(&own).await;
            own.common.env.next_tick(COPY_EVERY).await;
        }
    });
}

/// Looks at the source's groups, if this broker is in charge. Returns whether the settings are copied.
pub(super) async fn copy<E: Env>(link: &Link<E>) -> bool {
    let image = link.common.replicas.image();
    let is_due = link.is_in_charge(&image) && link.following(&image).next().is_some();
    let copied = match &link.source {
        Ok(source) if is_due => Applications { link, source, image: &image }.copy().await,
        _ => Ok(Vec::new()),
    };
    // The other tasks report a source that is unavailable.
    let problem = copied.as_ref().err().filter(|failure| failure.is_lasting);
    link.report("applications", Vec::from_iter(problem.map(|failure| failure.why.clone())));
    copied.map(|needs| *link.uncopied.lock() = needs).is_ok()
}

/// Copies the settings of an ordered queue. This precedes its progress, which would otherwise continue here without the order.
pub(super) async fn copy_if_ordered<E: Env>(
    link: &Link<E>,
    source: &Source<E>,
    group: &str,
) -> Result<(), String> {
    let image = link.common.replicas.image();
    let applications = Applications { link, source, image: &image };
    let settings = match applications.read_settings(group).await {
        // `copy` reports that the link may not read them.
        Err(e) if !e.is_retriable() => return Ok(()),
        read => read.map_err(|e| source.explain(&e))?,
    };
    if !settings.get(ORDERED).is_some_and(|value| value.eq_ignore_ascii_case("true")) {
        return Ok(());
    }
    let changes = applications.changes(group, settings, true);
    let stored = submit_changes(link, Operation::CopyGroupSettings, &changes).await;
    stored.map_err(|why| format!("its settings cannot be stored here: {why}"))
}

struct Failure {
    why: String,
    is_lasting: bool,
}

struct Applications<'a, E: Env> {
    link: &'a Link<E>,
    source: &'a Source<E>,
    image: &'a Image,
}

impl<E: Env> Applications<'_, E> {
    fn follows(&self, topic: &str) -> bool {
        self.link.followed(self.image, topic).is_some()
    }

    /// Whether this link has copied the topic, or is about to.
    fn is_linked(&self, topic: &str) -> bool {
        self.source.topics.has(topic)
            || self.image.links().named(topic).is_some_and(|entry| entry.link().is_some())
    }

    /// Returns a sentence for each thing that is not copied.
    async fn copy(&self) -> Result<Vec<String>, Failure> {
        let client = &self.source.client;
        let failed = |e: ClientError| Failure {
            why: format!("the settings of queues are not copied: {}", self.source.explain(&e)),
            is_lasting: !e.is_retriable(),
        };
        let listed = client.list_groups().await.map_err(failed)?;
        let topics = client.describe_topics(None).await.map_err(failed)?.topics;
        let unlinked =
            topics.iter().filter_map(|topic| topic.name.as_deref()).filter(|name| !self.is_linked(name));
        let unlinked = BTreeSet::from_items(unlinked);
        let (mut needs, mut changes, mut consumers) = (Vec::new(), Vec::new(), Vec::new());
        for listed in &listed {
            let (group, is_selected) = (&*listed.group_id, self.source.groups.has(&listed.group_id));
            if listed.protocol_type != "share" {
                consumers.extend((is_selected && !unlinked.is_empty()).then(|| group.to_owned()));
                continue;
            }
            let (settings, mut used) = match self.read_queue(group).await {
                Err(e) if !is_selected && !e.is_retriable() => continue,
                read => read.map_err(failed)?,
            };
            let Some(topic) = used.iter().find(|topic| self.follows(topic)) else { continue };
            if !is_selected {
                needs.push(format!(
                    "the share group {group} consumes {topic}, and would run its finished jobs again: add it to --groups"
                ));
            } else if let Some(letters) = settings.get(DEAD_LETTER_TOPIC) {
                used.extend([letters.clone(), REDRIVES_TOPIC.into()]);
            }
            needs.extend(need(
                group,
                used.iter().map(String::as_str).filter(|topic| is_selected && unlinked.contains(topic)),
            ));
            changes.extend(self.changes(group, settings, is_selected));
        }
        for (group, offsets) in client.committed_of_groups(&consumers, false).await {
            let mut used =
                BTreeSet::from_items(offsets.iter().flat_map(|all| all.keys()).map(|(topic, _)| &**topic));
            if used.iter().any(|topic| self.follows(topic)) {
                let prefix = format!("{group}-");
                let named = unlinked.range(&*prefix..).take_while(|topic| topic.starts_with(&prefix));
                used.extend(
                    named.filter(|topic| topic.ends_with("-changelog") || topic.ends_with("-repartition")),
                );
                used.extend(CONNECT_TOPICS.into_iter().filter(|_| group.starts_with("connect-")));
                needs.extend(need(&group, used.into_iter().filter(|topic| unlinked.contains(topic))));
            }
        }
        let stored = submit_changes(self.link, Operation::CopyGroupSettings, &changes).await;
        stored.map_err(|why| Failure {
            why: format!("the settings of a queue cannot be stored here: {why}"),
            is_lasting: true,
        })?;
        Ok(needs.into_iter().take(NEEDS_MAX).map(|need| format!("{need:.500}")).collect())
    }

    async fn read_settings(&self, group: &str) -> Result<Settings, ClientError> {
        let all = self.source.client.group_configs(group).await?;
        let own = all.iter().filter(|entry| entry.config_source == DYNAMIC_GROUP_CONFIG);
        Ok(Settings::from_items(
            own.filter_map(|entry| Some((entry.name.to_string(), entry.value.as_ref()?.to_string()))),
        ))
    }

    /// A share group's own settings, and the topics that it consumes or holds.
    async fn read_queue(&self, group: &str) -> Result<(Settings, BTreeSet<String>), ClientError> {
        let settings = self.read_settings(group).await?;
        let consumed = self.source.client.share_offsets(group).await?.into_keys().map(|(topic, _)| topic);
        let used = BTreeSet::from_items(consumed.chain(held(&settings).map(str::to_owned)));
        Ok((settings, used))
    }

    /// The changes that give a group the source's settings. One that the link does not select only gains its holds, so that
    /// retention deletes no job after a promotion.
    fn changes(&self, group: &str, theirs: Settings, is_selected: bool) -> Vec<(String, Option<String>)> {
        let ours = self.image.group_configs(group);
        // Once a topic is promoted, its workers and their settings have moved here.
        let has_moved =
            held(ours).any(|topic| self.image.links().named(topic).is_some() && !self.follows(topic));
        let replaces = is_selected && !has_moved;
        let kept = held(ours).filter(|topic| !replaces || !self.follows(topic));
        let holds = BTreeSet::from_items(kept.chain(held(&theirs).filter(|topic| self.follows(topic))));
        let holds = (holds != BTreeSet::from_items(held(ours))).then(|| Vec::from_iter(holds).join(","));
        let mut changes =
            Vec::from_iter(holds.map(|holds| (RETAINED_TOPICS, Some(holds).filter(|all| !all.is_empty()))));
        for name in BTreeSet::from_items(theirs.keys().chain(ours.keys())).into_iter().filter(|_| replaces) {
            // The source's users must not direct letters into a topic of this cluster's own.
            let is_foreign = |topic: &String| self.image.topic(topic).is_some() && !self.is_linked(topic);
            let is_copied = ![RETAINED_TOPICS, DEAD_LETTER_AUTHOR].contains(&&**name)
                && !(name == DEAD_LETTER_TOPIC && theirs.get(name).is_some_and(is_foreign));
            if is_copied && theirs.get(name) != ours.get(name) {
                changes.push((name, theirs.get(name).cloned()));
            }
        }
        changes.into_iter().map(|(name, value)| (format!("{name} {group}"), value)).collect()
    }
}

fn held(settings: &Settings) -> impl Iterator<Item = &str> {
    settings.get(RETAINED_TOPICS).into_iter().flat_map(|value| retained_topics(value))
}

fn need<'a>(group: &str, topics: impl Iterator<Item = &'a str>) -> Option<String> {
    let topics = Vec::from_iter(topics).join(", ");
    (!topics.is_empty()).then(|| format!("the group {group} also uses {topics}: add that to --topics"))
}
