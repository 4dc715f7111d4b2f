//! What an operator, or the passing of time, does to a source and its copy.

use ottla_client::{ErrorCode, group_admin::Offsets};
use ottla_core::collect::CollectTree;

use super::{
    comparison::LOCAL_SETTING,
    groups,
    ledger::{EVENTS, GROUP},
    pair::Pair,
    writers::{FILLER, KEYS, OpenTransaction, write},
};
use crate::cluster::{eventually, insist, insist_once};

/// Compaction removes a tombstone within this time, if the topic is written to.
const COMPACTION_MS: u64 = 6_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Write,
    /// Keys are deleted, and their tombstones compacted away.
    Compact,
    /// All records of [`EVENTS`] are deleted before one of the groups has read them.
    Trim,
    /// The same after all have read them.
    Purge,
    /// [`EVENTS`] gets a short retention, which is then raised again.
    Expire,
    AddPartitions,
    AddTopic,
    /// The settings of [`EVENTS`] change on both sides.
    Configure,
    Recreate,
    DeleteCopy,
}

impl Action {
    pub(super) fn named(word: &str) -> Option<Action> {
        Some(match word {
            "write" => Action::Write,
            "compact" => Action::Compact,
            "trim" => Action::Trim,
            "purge" => Action::Purge,
            "expire" => Action::Expire,
            "partitions" => Action::AddPartitions,
            "topic" => Action::AddTopic,
            "configure" => Action::Configure,
            "recreate" => Action::Recreate,
            "delete-copy" => Action::DeleteCopy,
            _ => return None,
        })
    }

    /// An action that leaves the topics as they are.
    pub(super) fn draw_for_records(pair: &Pair) -> Action {
        use Action::*;
        [Write, Write, Write, Compact, Compact, Trim, Purge, Expire][pair.draw(8) as usize]
    }

    /// With `is_missed`, a copier has had all earlier records, and gets none until the action is over.
    pub(super) async fn apply(self, pair: &Pair, is_missed: bool) -> Result<(), String> {
        let topics = pair.topics();
        let topic = &topics[pair.draw(topics.len() as u64) as usize];
        let done = match self {
            Action::Write => "writes",
            Action::Compact => {
                pair.note(format_args!("deletes keys, and lets compaction remove their tombstones"));
                write(pair, KEYS, 1_000).await?;
                write(pair, FILLER, COMPACTION_MS).await.map(|()| "compactions")?
            }
            Action::Trim => trim(pair, false, is_missed).await.map(|()| "trims")?,
            Action::Purge => trim(pair, true, is_missed).await.map(|()| "trims of what was read")?,
            Action::Expire => expire(pair).await.map(|()| "expiries")?,
            Action::AddPartitions => add_partition(pair, topic).await.map(|()| "added partitions")?,
            Action::AddTopic => pair.create(&new_topic(pair), 1).await.map(|()| "added topics")?,
            Action::Configure => configure(pair).await.map(|()| "changes of settings")?,
            Action::Recreate => recreate(pair, topic).await.map(|()| "recreated sources")?,
            Action::DeleteCopy => pair.delete_copy(topic).await.map(|()| "deleted copies")?,
        };
        pair.run.count(done, 1);
        write(pair, FILLER, 300).await
    }
}

/// The name of a selected topic that the present step may create.
pub(super) fn new_topic(pair: &Pair) -> String {
    format!("{EVENTS}_{}", pair.step)
}

/// Leaves a selected group at the start of [`EVENTS`].
pub(super) async fn hold_group_back(pair: &Pair) -> Result<(), String> {
    let offsets = pair.places_of(EVENTS).into_iter().map(|place| (place, 0)).collect_tree();
    pair.source.commit(&format!("{GROUP}-slow"), &offsets).await
}

async fn trim(pair: &Pair, is_consumed: bool, is_missed: bool) -> Result<(), String> {
    write(pair, FILLER, 500).await?;
    let ends = pair.source.ends(&pair.places_of(EVENTS)).await?;
    if is_consumed {
        let offsets = pair.ledger.borrow_mut().advance(ends.clone(), 0);
        for group in groups::selected(pair).await? {
            pair.source.commit(&group, &offsets).await?;
        }
    } else {
        hold_group_back(pair).await?;
    }
    if is_missed && !(is_consumed && pair.promise.skips_consumed) {
        let cause = "the source has deleted records before they were copied";
        pair.ledger.borrow_mut().must_stop.insert(EVENTS.into(), cause);
    }
    delete_records(pair, ends).await
}

/// Deletes all records of [`EVENTS`] while a transaction is open in them, once a link has copied them.
pub(super) async fn trim_open_transaction(pair: &Pair) -> Result<(), String> {
    let places = pair.places_of(EVENTS);
    let open = OpenTransaction::begin(pair, &places).await?;
    let ends = pair.source.ends(&places).await?;
    let is_copied = async || match pair.target.ends(&places).await? {
        own if own == ends => Ok(()),
        own => Err(format!("the source ends at {ends:?}, and the copy at {own:?}")),
    };
    eventually(pair.env(), is_copied).await?;
    delete_records(pair, ends).await?;
    pair.sleep_ms(1_500).await;
    open.end(pair).await?;
    pair.run.count("trims of an open transaction", 1);
    write(pair, KEYS, 0).await
}

async fn delete_records(pair: &Pair, ends: Offsets) -> Result<(), String> {
    for ((topic, index), end) in ends {
        pair.note(format_args!("deletes the records of {topic}-{index} below offset {end}"));
        pair.ledger.borrow_mut().deletable.insert((topic, index), end);
        insist(pair.env(), "trimming", || pair.source.client.delete_records(EVENTS, index, end)).await?;
    }
    Ok(())
}

async fn expire(pair: &Pair) -> Result<(), String> {
    pair.note(format_args!("lowers the retention of {EVENTS} for a while"));
    for (retention, ms) in [(Some("1000"), 3_000), (None, 1_000)] {
        pair.source.configure(EVENTS, "retention.ms", retention).await?;
        write(pair, KEYS, ms).await?;
    }
    let ends = pair.source.ends(&pair.places_of(EVENTS)).await?;
    pair.ledger.borrow_mut().deletable.extend(ends);
    Ok(())
}

async fn add_partition(pair: &Pair, topic: &str) -> Result<(), String> {
    let index = pair.places_of(topic).len() as i32;
    pair.note(format_args!("adds {topic}-{index}"));
    let add = || pair.source.client.create_partitions(topic, index + 1);
    insist_once(pair.env(), "adding a partition", ErrorCode::InvalidPartitions, add).await?;
    // A producer refuses a partition that its metadata lacks.
    pair.source.ends(&[(topic.to_owned(), index)]).await?;
    pair.ledger.borrow_mut().topics.insert(topic.to_owned(), index + 1);
    Ok(())
}

async fn configure(pair: &Pair) -> Result<(), String> {
    pair.note(format_args!("changes settings of {EVENTS} on both sides"));
    let (copy, bytes) = (pair.copy_name(EVENTS), (1_000_000_000 + pair.step).to_string());
    pair.source.configure(EVENTS, "retention.bytes", Some(&bytes)).await?;
    pair.source.configure(EVENTS, LOCAL_SETTING, Some(&pair.source.nodes.len().min(2).to_string())).await?;
    pair.target.configure(&copy, "index.interval.bytes", Some("777")).await?;
    if pair.promise.is_link
        && pair.target.client.alter_topic_config(&copy, "cleanup.policy", Some("compact")).await.is_ok()
    {
        return Err(format!("LINK-7: {copy} follows, and the target has turned its compaction on"));
    }
    Ok(())
}

async fn recreate(pair: &Pair, topic: &str) -> Result<(), String> {
    pair.note(format_args!("deletes {topic} in the source"));
    pair.source.delete(topic).await?;
    {
        let mut ledger = pair.ledger.borrow_mut();
        ledger.offsets.retain(|place, _| place.0 != topic);
        ledger.expect_stop(topic, "the source's topic was created again", pair.promise.is_exact);
    }
    pair.create(topic, pair.places_of(topic).len() as i32).await?;
    // The new log may be shorter or longer than the copy.
    write(pair, KEYS, 500 + pair.draw(3_000)).await
}
