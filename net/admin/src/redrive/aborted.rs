//! Finds the records of a redrive's aborted transactions. A group without `read_committed` gets those, so they count as sent.
//!
//! Each record has a header that names its letter. Before a run writes to a topic, it stores where the partitions end.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::{
    Bytes, Client, Env,
    consumer::Position,
    offsets::{EARLIEST, LATEST},
};

use super::{
    letter::MARK,
    progress::{Change, Progress},
    range::{Failure, LEADER_WITHIN, RangeReader, offset_at},
};
use crate::configuration::value_of;

/// The beginning of the names of those ends. A topic's id and a partition follow.
const FROM: &str = "from ";

#[derive(Default)]
pub(super) struct Aborted {
    /// The values of the header in the records that were found, without the topic at their end.
    pub(super) marks: BTreeSet<Bytes>,
    /// How far each partition has been searched, by the rest of its name.
    searched: BTreeMap<String, i64>,
    /// Records may have been deleted before they were searched.
    pub(super) is_incomplete: bool,
}

/// Stores the ends of a topic's partitions, unless an earlier run has left them.
pub(super) async fn prepare<E: Env>(
    client: &Client<E>,
    progress: &mut Progress<E>,
    topic: &str,
) -> Result<(), Failure> {
    let count = client.retry_for(LEADER_WITHIN, || client.partitions(topic)).await?;
    let (id, mut changes) = (client.topic(topic).await?.id, Vec::new());
    for partition in 0..count {
        let name = format!("{FROM}{id} {partition}");
        if progress.get(&name)?.is_none() {
            changes.push((name, Some(offset_at(client, topic, partition, LATEST).await?)));
        }
    }
    progress.commit(Vec::new(), changes).await.map(drop)
}

/// Removes the ends, once the progress has every letter whose record was written.
pub(super) fn finish<E: Env>(progress: &Progress<E>) -> Vec<Change> {
    progress.names(FROM).iter().map(|rest| (format!("{FROM}{rest}"), None)).collect()
}

impl Aborted {
    /// Reads what was written since the last search.
    pub(super) async fn search<E: Env>(
        &mut self,
        client: &Client<E>,
        progress: &Progress<E>,
    ) -> Result<(), Failure> {
        for rest in progress.names(FROM) {
            let place =
                rest.split_once(' ').and_then(|(id, partition)| id.parse().ok().zip(partition.parse().ok()));
            let (id, partition) =
                place.ok_or_else(|| format!("the stored progress names no partition: {rest}"))?;
            let Some(topic) = client.retry_for(LEADER_WITHIN, || client.topic_name(id)).await? else {
                self.is_incomplete = true;
                continue;
            };
            let from = self
                .searched
                .get(&rest)
                .copied()
                .or(progress.get(&format!("{FROM}{rest}"))?)
                .unwrap_or_default();
            let start = offset_at(client, &topic, partition, EARLIEST).await?;
            let end = offset_at(client, &topic, partition, LATEST).await?;
            let settings = client.topic_configs(&topic).await.unwrap_or_default();
            let is_compacted = value_of(&settings, "cleanup.policy").contains("compact");
            self.is_incomplete |= is_compacted || !(start..=end).contains(&from);
            let mut reader = RangeReader::open(
                client,
                (&topic, partition),
                Position::Offset(from.max(start).min(end)),
                end,
            )
            .await?;
            while let Some(records) = reader.read().await? {
                // A copy does not keep the whole response in memory.
                self.marks.extend(
                    records
                        .iter()
                        .flat_map(|record| &record.headers)
                        .filter(|(name, _)| name == MARK)
                        .filter_map(|(_, value)| {
                            value
                                .as_deref()?
                                .rsplitn(2, |byte| *byte == b' ')
                                .nth(1)
                                .map(Bytes::copy_from_slice)
                        }),
                );
            }
            self.searched.insert(rest, end);
        }
        Ok(())
    }
}
