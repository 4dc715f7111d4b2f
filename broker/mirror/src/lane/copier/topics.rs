//! Adds and removes a lane's partitions to match the flow's catalog and the copies that the target has.

use std::{sync::Arc, time::Duration};

use ottla_base::{
    collect::CollectTree,
    env::{Env, until},
};
use ottla_client::{batches::Place, offsets::LATEST};

use super::Copier;
use crate::{
    flow::{Topic, topic_ids},
    formats::may_be_same,
    lane::{
        lane_of,
        partition::Partition,
        starts::{self, Newcomer},
    },
};

/// How long a new writer copies only the healthy partitions. Another refusal would abort their transaction again.
const HEAD_START: Duration = Duration::from_secs(1);
/// How long copying may pause for the end offsets of the copies.
const ENDS_WITHIN: Duration = Duration::from_secs(2);

impl<E: Env> Copier<'_, E> {
    /// Nothing is uncommitted.
    pub(super) async fn follow_topics(&mut self) -> Result<(), String> {
        let (flow, index) = (self.flow.clone(), self.lane.index);
        let Some(topics) = flow.topics().filter(|topics| !Arc::ptr_eq(topics, &self.topics)) else {
            return Ok(());
        };
        let is_gone = |place: &Place, _: &mut Partition| {
            topics.get(&place.0).is_none_or(|topic| topic.partitions <= place.1)
        };
        for (place, gone) in self.partitions.extract_if(.., is_gone) {
            self.reader.unassign(&place);
            self.lane.problems.clear(Some(&place));
            self.key_check.take_if(|check| check.place == place);
            self.stored.extend((!gone.is_new).then_some((place, Some(gone.position))));
        }
        let mut own: Vec<(Place, &Topic)> = Vec::new();
        for (name, topic) in &*topics {
            let places = (0..topic.partitions).map(|index| (name.clone(), index));
            own.extend(places.filter(|place| lane_of(place) == index).map(|place| (place, topic)));
        }
        // The catalog may be older than a copy that was created again.
        let mut copies: Vec<&str> = own.iter().map(|(_, topic)| &*topic.target).collect();
        copies.dedup();
        let ids = topic_ids(&flow.target, &copies).await.map_err(|e| flow.at_target(&e))?;
        let (mut newcomers, mut is_complete, now) = (Vec::new(), true, flow.env().now());
        for (place, topic) in own {
            let Some(&copy_id) = ids.get(&topic.target) else {
                flow.relist.notify_one();
                self.lane.problems.note(
                    Some(&place),
                    format!("its copy {} is missing", topic.target),
                    false,
                    now,
                );
                is_complete = false;
                self.unlisted.insert(place);
                continue;
            };
            if self.unlisted.remove(&place) {
                self.lane.problems.clear(Some(&place));
            }
            match (self.partitions.get_mut(&place), self.stored.get(&place)) {
                (Some(partition), _) if may_be_same(partition.position.lineage.target_id, copy_id) => {
                    partition.topic = topic.clone()
                }
                // The writer's sequence numbers belong to the old topic too.
                (Some(_), _) => return Err(format!("{} was deleted and created again", topic.target)),
                (None, Some(None)) => {
                    let why = format!(
                        "its position in {} cannot be read: correct or delete that record",
                        flow.config().positions_topic
                    );
                    self.lane.problems.note(Some(&place), why, true, now);
                }
                (None, stored) => {
                    let (position, copy) = (stored.copied().flatten(), (topic.target.clone(), place.1));
                    newcomers.push(Newcomer { place, copy, copy_id, position, has_records: false });
                }
            }
        }
        starts::choose(&flow, &mut newcomers, &self.lane.shortened).await?;
        for Newcomer { place, copy_id, position, has_records, .. } in newcomers {
            let mut partition = Partition::new(topics[&place.0].clone(), position, copy_id, now);
            partition.position.has_extras |= has_records;
            partition.source_end = self.lane.refused.get(&place).copied();
            if self.stored.remove(&place).flatten() != Some(partition.position) && !partition.is_new {
                self.moved(&place);
            }
            let retry_at = self.lane.problems.retry_at(&place).map(|at| at.max(now + HEAD_START));
            self.waiting.insert((retry_at.unwrap_or(now), place.clone()));
            self.partitions.insert(place, partition);
        }
        if is_complete {
            self.topics = topics;
        }
        self.commit().await
    }

    /// Ends the copier if a copy has twice in a row lacked its last record. A quiet partition has no write that would show that.
    pub(super) async fn check_ends(&mut self) -> Result<(), String> {
        let lasts: Vec<(&Place, Place, i64)> = self
            .partitions
            .iter()
            .filter_map(|(place, one)| {
                Some((place, (one.topic.target.clone(), place.1), one.position.last?.target))
            })
            .collect();
        if lasts.is_empty() {
            return Ok(());
        }
        let copies: Vec<Place> = lasts.iter().map(|(_, copy, _)| copy.clone()).collect();
        let listed =
            until(self.flow.env().sleep(ENDS_WITHIN), self.flow.target.list_offsets(&copies, LATEST)).await;
        let Some(Ok(ends)) = listed else { return Ok(()) };
        let short = lasts.iter().filter(|(_, copy, last)| ends.get(copy).is_some_and(|end| end <= last));
        let before =
            std::mem::replace(&mut self.short, short.map(|(place, ..)| (*place).clone()).collect_tree());
        self.lane.shortened.extend(before.intersection(&self.short).cloned());
        match before.intersection(&self.short).next() {
            Some((topic, index)) => {
                Err(format!("the copy of {topic}-{index} was replaced, or has lost records"))
            }
            None => Ok(()),
        }
    }
}
