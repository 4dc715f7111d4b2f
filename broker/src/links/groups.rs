//! Copies the committed offsets of the source's groups into the coordinators on this broker.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_client::{ClientError, link::State};
use ottla_core::{
    controller::Image,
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

use super::{link::Link, source::Source};
use crate::{
    common::peers::ConnectionPurpose,
    coordinators::groups::{GroupDriver, Groups},
};

const COPY_EVERY: Duration = Duration::from_secs(2);
const PEER_WITHIN: Duration = Duration::from_secs(4);
/// A failure is reported once it has occurred in so many rounds in a row. A coordinator that moves causes fewer.
const FAILED_ROUNDS_MAX: u32 = 3;

type Key = (String, i32);

pub(super) fn start<E: Env>(link: &Arc<Link<E>>, groups: Arc<Groups<E>>) {
    let own = link.clone();
    link.spawn("link-groups", async move {
        let mut failed_rounds = 0;
        loop {
            own.common.env.next_tick(COPY_EVERY).await;
            let mut round = Round::new(&own, &groups, false);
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
pub(super) async fn copy<E: Env>(link: &Link<E>, groups: &Groups<E>) -> (i32, i32) {
    let mut round = Round::new(link, groups, true);
    round.run().await;
    let selected = if round.problems.is_empty() { round.selected } else { i32::MAX };
    link.report("groups", round.problems);
    (selected, round.copied)
}

/// Whether a group has read records that a resync has deleted since. Its offset would skip those that replace them.
fn was_truncated(image: &Image, (topic, index): &Key, own: &CommittedOffset) -> bool {
    let resync =
        image.links().topic(topic, own.topic_id).and_then(|entry| entry.resync(PartitionIndex(*index)));
    resync.is_some_and(|resync| {
        resync.offset.0 < own.offset
            && resync.truncates_before.is_some_and(|epoch| (0..epoch.0).contains(&own.leader_epoch))
    })
}

struct Round<'a, E: Env> {
    link: &'a Link<E>,
    groups: &'a Groups<E>,
    is_final: bool,
    /// The high watermarks of the partitions that agree with the source. They are looked up when first needed.
    ends: Option<BTreeMap<Key, i64>>,
    selected: i32,
    copied: i32,
    problems: Vec<String>,
}

impl<'a, E: Env> Round<'a, E> {
    fn new(link: &'a Link<E>, groups: &'a Groups<E>, is_final: bool) -> Round<'a, E> {
        Round { link, groups, is_final, ends: None, selected: 0, copied: 0, problems: Vec::new() }
    }

    async fn run(&mut self) {
        let link = self.link;
        let mut memory = link.copied_offsets.lock().await;
        let has_topics = link.following(&link.common.replicas.image()).next().is_some();
        let (Ok(source), true) = (&link.source, has_topics) else { return };
        let mut names: Vec<String> = match source.client.list_groups().await {
            Ok(listed) => listed
                .iter()
                .map(|group| group.group_id.to_string())
                .filter(|name| source.groups.has(name))
                .collect(),
            Err(e) => return self.problems.push(format!("groups cannot be listed: {}", source.explain(&e))),
        };
        // The source does not list a group that the link may not describe. Asking for it brings that to light.
        names.extend(source.groups.names().map(str::to_owned));
        names.sort();
        names.dedup();
        memory.retain(|name, _| names.binary_search(name).is_ok());
        self.selected = names.len() as i32;
        if !names.is_empty()
            && let Err(why) = self.groups.ensure_topic().await
        {
            return self.problems.push(format!("the offsets of groups cannot be stored: {why}"));
        }
        for name in names {
            let Ok(coordinator) = self.groups.coordinator(&name) else { continue };
            match self.copy_group(source, &coordinator, &name, memory.entry(name.clone()).or_default()).await
            {
                Ok(()) => self.copied += 1,
                Err(why) => self.problems.push(format!("the offsets of group {name} are not copied: {why}")),
            }
        }
    }

    /// `copied` has the offsets that this link gave the group last.
    async fn copy_group(
        &mut self,
        source: &Source<E>,
        coordinator: &Arc<GroupDriver<E>>,
        group: &str,
        copied: &mut BTreeMap<Key, i64>,
    ) -> Result<(), String> {
        let common = &self.link.common;
        let mut theirs = match source.client.committed_with_metadata(group, self.is_final).await {
            Err(ClientError::Broker(ErrorCode::GroupIdNotFound, _)) => return Ok(()),
            fetched => fetched.map_err(|e| source.explain(&e))?,
        };
        let image = common.replicas.image();
        theirs.retain(|(topic, _), _| self.followed(&image, topic).is_some());
        if theirs.is_empty() {
            return Ok(());
        }
        let fetch = Fetch { group: group.into(), member: None, epoch: -1, places: None, is_stable: false };
        let Ok(Answer::Offsets(Ok(ours))) = coordinator.ask(Request::Fetch(fetch)).await else {
            return Err("its coordinator here is unavailable".into());
        };
        let ours: BTreeMap<Key, CommittedOffset> = ours
            .into_iter()
            .filter_map(|(topic, index, offset)| Some(((topic, index.0), offset.ok()??)))
            .filter(|((topic, _), offset)| self.followed(&image, topic) == Some(offset.topic_id))
            .collect();
        let mut offsets = Vec::new();
        for (key, (offset, metadata)) in theirs {
            let own = ours.get(&key);
            if own.is_some_and(|own| own.offset == offset && *own.metadata == *metadata) {
                copied.insert(key, offset);
                continue;
            }
            // After a failover, an offset beyond the end would skip the records that are written here next.
            let end = self.ends().await.get(&key).copied();
            let Some(offset) = end.map(|end| offset.min(end)) else {
                if self.is_final {
                    return Err(format!("{}-{} is not following", key.0, key.1));
                }
                continue;
            };
            // A group that has moved here keeps its progress. Only the link's own commits are taken back. After a restart
            // they are known by having no leader epoch.
            let is_due = own.is_none_or(|own| {
                let is_copied = copied.get(&key).map_or(own.leader_epoch < 0, |copied| *copied == own.offset)
                    || was_truncated(&image, &key, own);
                own.offset < offset || is_copied && (own.offset, &*own.metadata) != (offset, &*metadata)
            });
            if let Some(topic_id) = self.followed(&common.replicas.image(), &key.0).filter(|_| is_due) {
                // The source's leader epochs mean nothing here.
                let (metadata, committed) = (metadata.to_string(), common.clock.wall(&common.env));
                let value = CommittedOffset {
                    offset,
                    leader_epoch: -1,
                    metadata,
                    committed,
                    expires: None,
                    topic_id,
                };
                offsets.push((key.0, PartitionIndex(key.1), value));
            }
        }
        if offsets.is_empty() {
            return Ok(());
        }
        let written: Vec<_> =
            offsets.iter().map(|(topic, index, value)| ((topic.clone(), index.0), value.offset)).collect();
        let who = Identity { member: String::new(), instance: None, generation: -1 };
        let commit = Commit { group: group.into(), who, offsets, knows_epochs: true, within: None };
        let Ok(Answer::Commit(codes)) = coordinator.ask(Request::Commit(commit)).await else {
            return Err("its coordinator here is unavailable".into());
        };
        match codes.into_iter().find(|code| !code.is_none()) {
            None => copied.extend(written),
            // The group has members here, which commit for themselves.
            Some(ErrorCode::UnknownMemberId) if !self.is_final => {}
            Some(ErrorCode::UnknownMemberId) => {
                return Err("it has members here, and is behind its offsets in the source: stop them".into());
            }
            Some(code) => return Err(ClientError::Broker(code, String::new()).to_string()),
        }
        Ok(())
    }

    /// The id of the topic with this name, if it follows the link.
    fn followed(&self, image: &Image, topic: &str) -> Option<Uuid> {
        let entry = image.links().topic(topic, image.topic(topic)?.id)?;
        (entry.is_following() && entry.link() == Some(&self.link.name)).then(|| entry.id())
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
            let agrees = |partition: &&DescribedLinkPartition| State::of(partition) == State::Following;
            self.ends = Some(
                partitions
                    .iter()
                    .filter(agrees)
                    .map(|p| ((p.topic.to_string(), p.index), p.end_offset))
                    .collect(),
            );
        }
        self.ends.get_or_insert_default()
    }
}
