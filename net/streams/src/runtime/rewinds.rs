//! Refuses input offsets that a tool has moved back, because the state has those records already.
//!
//! The first changelog record of each commit has the task's positions in a header: the hash of the changelog's topic id, and
//! `INPUT:OFFSET` with the hash of each input partition. `INPUT>OFFSET` says how far a [merge](super::merge) is ahead of
//! that. A mirror's copy has another id, and other offsets.

use ottla_base::types::Uuid;
use ottla_client::batches::Place;

use super::{progress::hash, task::Task};
use crate::{Config, Error, Result};

pub(super) const HEADER: &[u8] = b"__streams.positions";

fn name((topic, partition): &Place) -> u32 {
    hash(format!("{topic} {partition}").as_bytes())
}

impl Task {
    /// The value of the header for the changelog with this id.
    pub(super) fn positions_header(&self, changelog: Uuid) -> String {
        let positions =
            self.positions().into_iter().map(|(_, place, offset)| format!(" {:x}:{offset}", name(place)));
        let ahead = self.feeds.iter().filter_map(|feed| {
            Some(format!(" {:x}>{}", name(&feed.backlog.place), feed.merge.as_ref()?.ahead_until()?))
        });
        format!("{:x}{}", hash(&changelog.0), String::from_iter(positions.chain(ahead)))
    }

    /// Compares the offsets that were set by a tool with the positions in the restored changelogs.
    pub(super) fn require_no_rewind(&self, config: &Config) -> Result<()> {
        let (inputs, changelogs) = self.feeds.split_at(self.inputs);
        for input in inputs.iter().filter(|feed| feed.is_moved) {
            let (topic, partition) = &input.backlog.place;
            let offset = input.committed.unwrap_or(0);
            let beyond = |separator: char| {
                let prefix = format!("{:x}{separator}", name(&input.backlog.place));
                let reached = changelogs.iter().filter_map(|feed| {
                    let mut words = str::from_utf8(&feed.positions).ok()?.split(' ');
                    words.next().filter(|id| *id == format!("{:x}", hash(&feed.topic_id.0)))?;
                    words.find_map(|word| word.strip_prefix(&prefix)?.parse::<i64>().ok())
                });
                reached.max().filter(|reached| offset < *reached)
            };
            if let Some(reached) = beyond('>') {
                let message = format!(
                    "a tool has set the offset, but the state has some of the records from there to {reached}, and lacks others: {}",
                    config.how_to_reset()
                );
                return Err(Error::invalid(message).at(topic, *partition, offset));
            }
            if let Some(reached) = beyond(':') {
                let message = format!(
                    "the offset was moved back, but the state has the records before {reached} already, and would count them twice. \
                     Stop all instances and run `ottla group reset-offsets {} --topic {topic} --partition {partition} --to-offset \
                     {reached} --execute`, or {}",
                    config.application_id,
                    config.how_to_reset()
                );
                return Err(Error::invalid(message).at(topic, *partition, offset));
            }
        }
        Ok(())
    }
}
