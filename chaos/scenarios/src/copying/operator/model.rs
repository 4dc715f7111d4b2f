//! What a healthy copy without lag promises, judged by what an ordinary consumer reads on both sides.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::{Bytes, group_admin::Offsets};

use super::workload::{self, Cluster, LATE_KEYS, TABLE};
use crate::{
    cluster::{eventually, insist},
    copying::GROUP,
    logs::{Record, read},
};

/// The committed records of a partition in the source and in the copy.
struct Logs {
    place: (String, i32),
    source: Vec<Record>,
    copy: Vec<Record>,
}

/// Both sides at one time.
pub(super) struct Snapshot<'a> {
    target: &'a Cluster,
    copy_prefix: &'a str,
    partitions: Vec<Logs>,
}

/// The latest record of each key that has a value.
fn table(log: &[Record]) -> BTreeMap<&Option<Bytes>, &Record> {
    let mut table: BTreeMap<_, _> = log.iter().map(|record| (&record.key, record)).collect();
    table.retain(|_, record| record.value.is_some());
    table
}

fn is_late(record: &Record) -> bool {
    LATE_KEYS.into_iter().any(|key| record.key.as_deref() == Some(key.to_string().as_bytes()))
}

impl Logs {
    /// The records of a log that compaction may not remove.
    fn lasting<'a>(&self, log: &'a [Record]) -> Vec<&'a Record> {
        if self.place.0 == TABLE { table(log).into_values().collect() } else { log.iter().collect() }
    }

    /// A record that a consumer still needs at `offset` of the source, and does not get from `resumes_at` in the copy. That
    /// includes what a forgotten producer has written to the target alone.
    fn skipped(&self, offset: i64, resumes_at: i64) -> Option<&Record> {
        let received: BTreeSet<_> = self
            .copy
            .iter()
            .filter(|record| resumes_at <= record.offset)
            .map(|record| &record.value)
            .collect();
        let unread = self.lasting(&self.source).into_iter().filter(|record| offset <= record.offset);
        let late = self.lasting(&self.copy).into_iter().filter(|record| is_late(record));
        unread.chain(late).find(|record| !received.contains(&record.value))
    }
}

impl<'a> Snapshot<'a> {
    pub(super) async fn take(
        [source, target]: [&'a Cluster; 2],
        copy_prefix: &'a str,
    ) -> Result<Snapshot<'a>, String> {
        let mut partitions = Vec::new();
        for place in workload::ends(source).await?.into_keys() {
            let both = async || {
                let copy = read(target, &format!("{copy_prefix}{}", place.0), place.1, true).await?;
                Ok((read(source, &place.0, place.1, true).await?, copy))
            };
            let (source, copy) = eventually(source.env(), both).await?;
            partitions.push(Logs { place, source, copy });
        }
        Ok(Snapshot { target, copy_prefix, partitions })
    }

    /// The copy has every record of the source, and a table built from it has no other keys.
    pub(super) fn check_records(&self) -> Result<(), String> {
        for logs @ Logs { place: (topic, index), source, copy } in &self.partitions {
            if let Some(record) = logs.skipped(0, 0) {
                return Err(format!(
                    "the status is healthy, but the copy of {topic}-{index} lacks {record:?}"
                ));
            }
            let theirs = table(source);
            let is_wrong = |record: &&Record| {
                !is_late(record) && theirs.get(&record.key).is_none_or(|theirs| theirs.value != record.value)
            };
            if let Some(record) = table(copy).into_values().find(is_wrong).filter(|_| topic == TABLE) {
                return Err(format!(
                    "the status is healthy, but only the copy of {topic}-{index} ends with {record:?}"
                ));
            }
        }
        Ok(())
    }

    /// A group that has read the source up to `offsets` skips nothing on the target. Without an offset there, a consumer begins
    /// at the end.
    pub(super) async fn check_group(&self, group: &str, offsets: &Offsets) -> Result<(), String> {
        let committed =
            insist(self.target.env(), "fetching offsets", || self.target.committed(group)).await?;
        for logs @ Logs { place: place @ (topic, index), .. } in &self.partitions {
            let Some(offset) = offsets.get(place) else { continue };
            let resumes_at = committed.get(&(format!("{}{topic}", self.copy_prefix), *index));
            if let Some(record) = logs.skipped(*offset, resumes_at.copied().unwrap_or(i64::MAX)) {
                return Err(format!(
                    "{group} is at {offset} of {topic}-{index} and at {resumes_at:?} of its copy, so it skips {record:?}"
                ));
            }
        }
        Ok(())
    }
}

/// Checks the records at once, and the group once its offsets have had time to arrive.
pub(super) async fn check(sides: [&Cluster; 2], copy_prefix: &str) -> Result<(), String> {
    let (snapshot, env) = (Snapshot::take(sides, copy_prefix).await?, sides[0].env());
    snapshot.check_records()?;
    let offsets = insist(env, "fetching offsets", || sides[0].committed(GROUP)).await?;
    eventually(env, async || snapshot.check_group(GROUP, &offsets).await).await
}

/// Whether the group has read all records of a partition that the source has deleted.
pub(super) async fn is_consumed(source: &Cluster, topic: &str, index: i32) -> Result<bool, String> {
    let start = source.list_offset(topic, index, -2).await.map_err(|e| e.to_string())?;
    let offsets = source.committed(GROUP).await.map_err(|e| e.to_string())?;
    Ok(offsets.get(&(topic.into(), index)).is_some_and(|offset| start <= *offset))
}
