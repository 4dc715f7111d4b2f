//! Copies that have removed records which their source keeps, because they learned of its new settings too
//! late.
//!
//! Each is a record beside the positions. It is a problem of the flow until the copy is deleted, or an
//! operator accepts it.

use std::{collections::BTreeMap, time::Duration};

use ottla_base::env::Env;
use ottla_client::{
    ClientError, Str,
    batches::Place,
    offsets::{EARLIEST, LATEST},
};
use serde::{Deserialize, Serialize};

use crate::entries::{Entries, EntryKey, store_entries};
use crate::flow::{Flow, PROBLEMS_MAX, topic_ids};

const WATCH_EVERY: Duration = Duration::from_secs(5);

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Key {
    cluster: String,
    topic: String,
}

#[derive(Serialize, Deserialize)]
struct Shortfall {
    target_id: String,
    setting: String,
}

impl EntryKey for Key {
    const CONNECTOR: &'static str = "ottla-shortfall";

    type Value = Shortfall;
}

async fn store<E: Env>(flow: &Flow<E>, topic: &str, shortfall: Option<Shortfall>) -> Result<(), ClientError> {
    let key = Key { cluster: flow.config().source.alias.clone(), topic: topic.into() };
    store_entries(flow, vec![(key, shortfall)]).await
}

/// Whether retention has removed records from a copy that the source still has. `next` has the position of
/// each partition.
async fn has_expired_more<E: Env>(
    flow: &Flow<E>,
    topic: &str,
    copies: &[Place],
    next: &BTreeMap<i32, i64>,
) -> Result<bool, ClientError> {
    for (copy, start) in flow.target.list_offsets(copies, EARLIEST).await? {
        let Some(next) = next.get(&copy.1).filter(|_| start > 0) else { continue };
        let original = crate::records::first(&flow.source, &(topic.into(), copy.1), 0).await?;
        let Some(original) = original.filter(|original| original.offset < *next) else { continue };
        let is_later = |own: crate::records::Found| {
            own.timestamp >= original.timestamp && own.content != original.content
                || own.timestamp > original.timestamp
        };
        if crate::records::first(&flow.target, &copy, 0).await?.is_none_or(is_later) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Is called for a copy that has had a shorter `setting` than its source. With `was_compacted`, any of its
/// records may be gone.
pub(crate) async fn check<E: Env>(
    flow: &Flow<E>,
    [topic, copy]: [&str; 2],
    setting: &str,
    was_compacted: bool,
    next: &BTreeMap<i32, i64>,
) -> Result<(), ClientError> {
    let copies = Vec::from_iter(next.keys().map(|index| (Str::from(copy), *index)));
    let lacks_records = match was_compacted {
        true => flow.target.list_offsets(&copies, LATEST).await?.values().any(|end| *end > 0),
        false => has_expired_more(flow, topic, &copies, next).await?,
    };
    if lacks_records && let Some((_, id)) = topic_ids(&flow.target, &[copy]).await?.pop_first() {
        store(flow, topic, Some(Shortfall { target_id: id.to_string(), setting: setting.into() })).await?;
    }
    Ok(())
}

/// Keeps the flow's problems up to date. The lanes report a target that is unavailable.
pub(crate) async fn watch<E: Env>(flow: &Flow<E>) {
    let config = flow.config();
    let mut reader = flow.positions_reader();
    let mut stored = Entries::<Key>::default();
    // `--resume` accepts only what has happened before this start.
    let mut accepted = config.resumed.clone();
    loop {
        let Some(topics) = flow.topics() else {
            flow.env().sleep(WATCH_EVERY / 20).await;
            continue;
        };
        if reader.refresh(&mut stored).await.is_ok() {
            let mut problems = Vec::new();
            for (Key { cluster, topic }, Shortfall { target_id, setting }) in &stored.0 {
                let copy = topics
                    .get(&**topic)
                    .filter(|own| *cluster == config.source.alias && own.target_id.to_string() == *target_id);
                if let Some(copy) = copy
                    && !(accepted.contains(&**topic) && store(flow, topic, None).await.is_ok())
                {
                    problems.push(format!(
                        "{} may lack records that its source keeps, because it had another {setting} \
                         for a time. To copy it again, delete it. To accept that, restart the mirror \
                         once with --resume {topic}",
                        copy.target
                    ));
                }
            }
            accepted.clear();
            problems.truncate(PROBLEMS_MAX);
            let earlier = std::mem::replace(&mut *flow.shortfalls.lock(), problems.clone());
            problems
                .iter()
                .filter(|why| !earlier.contains(why))
                .for_each(|why| tracing::warn!("{}: {why}", config.name()));
        }
        flow.env().sleep(WATCH_EVERY).await;
    }
}
