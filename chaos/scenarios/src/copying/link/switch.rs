//! The ways in which a link ends: a planned promotion, a forced one, and its removal. A link in the opposite direction follows.

use std::{collections::BTreeSet, time::Duration};

use futures_util::future::join;
use ottla_client::group_admin::Offsets;
use ottla_core::collect::FromItems;

use super::standby::{Standby, create_link, link_of, remove_link};
use crate::{
    cluster::{eventually, insist},
    copying::{
        actions::{Action, hold_group_back, new_topic},
        comparison::Snapshot,
        groups::{self, COPIED_WITHIN_S},
        ledger::{EVENTS, GROUP, TABLE, id_of, in_words},
        operator::{Copier, settle},
        pair::Pair,
        side::Place,
        writers::{FILLER, KEYS, OpenTransaction, lead_in, write, write_to, write_to_target},
    },
};

/// The promoted partitions can be read within this time after the faults.
const READABLE_WITHIN_S: u64 = 30;

fn without_table(pair: &Pair) -> Vec<Place> {
    pair.places().into_iter().filter(|place| place.0 != TABLE).collect()
}

/// Promotes some topics or all, and follows the remedies if the command refuses.
async fn promote(pair: &Pair, standby: &Standby, only: Option<&[String]>) -> Result<(), String> {
    let (link, within) = (link_of(pair), Duration::from_secs(6));
    pair.note(format_args!("promotes {}", only.map_or("all topics".into(), |topics| topics.join(", "))));
    let promote = async || {
        let promoted = match only {
            Some(topics) => link.promote(topics, within, |_| {}).await.map(drop),
            None => link.promote_all(within, |_| {}).await.map(drop),
        };
        if let Err(e) = &promoted {
            pair.note(format_args!("is told: {e}"));
            let status = link.status().await.unwrap_or_default();
            if only.is_some_and(|topics| topics.iter().all(|topic| status.promoted.contains_key(topic))) {
                return Ok(());
            }
            _ = standby.inspect(pair).await;
        }
        promoted.map_err(|e| format!("promoting: {e}"))
    };
    join(eventually(pair.env(), promote), pair.crash_any(2_500)).await.0
}

pub(super) async fn planned(pair: &mut Pair, standby: &Standby) -> Result<(), String> {
    Box::pin(promote_with_care(pair, standby)).await?;
    pair.quiet().await;
    let ends = pair.source.ends(&pair.places()).await?;
    let has_everything = async || {
        let mut snapshot = Snapshot::take(pair).await?;
        snapshot.truncate(&ends);
        snapshot.compare(pair).map_err(|why| format!("LINK-8: after a planned promotion, {why}"))?;
        Ok(snapshot)
    };
    let snapshot = pair.within(READABLE_WITHIN_S, has_everything).await?;
    snapshot.check_contents(pair)?;
    // They differ only if an earlier commit has arrived late.
    let sent = pair.ledger.borrow().offsets.clone();
    if sent == pair.source.committed(GROUP).await? {
        pair.within(5, async || groups::check(pair, &snapshot, &sent).await).await?;
    }
    Box::pin(check_writable(pair)).await?;
    pair.run.count("planned switches", 1);

    Box::pin(reverse(pair)).await?;
    if pair.draw(4) == 0 {
        Box::pin(trim_old_cluster(pair)).await?;
    }
    create_link(pair).await?;
    standby.is_failing_back.set(true);
    let settled = Box::pin(settle(pair, standby)).await;
    standby.is_failing_back.set(false);
    settled.map(drop)
}

/// Gives a planned promotion something to wait for: lag, keys to compare, a new topic, or an open transaction.
async fn promote_with_care(pair: &Pair, standby: &Standby) -> Result<(), String> {
    lead_in(pair).await?;
    let is_interrupted = pair.draw_interruption();
    if is_interrupted {
        standby.interrupt(pair, true).await;
    }
    write(pair, KEYS, 700).await?;
    if is_interrupted {
        if pair.draw(3) == 0 {
            Box::pin(Action::Compact.apply(pair, false)).await?;
        }
        standby.interrupt(pair, false).await;
    }
    let mut places = pair.places();
    if pair.draw(4) == 0 {
        Box::pin(promote(pair, standby, Some(&[TABLE.to_owned()]))).await?;
        pair.run.count("partial promotions", 1);
        places = without_table(pair);
    }
    if pair.draw(2) == 0 {
        let topic = new_topic(pair);
        pair.create(&topic, 1).await?;
        places.push((topic, 0));
    }
    write_to(pair, &places, FILLER, 0).await?;
    if 0 < pair.draw(3) {
        return Box::pin(promote(pair, standby, None)).await;
    }
    let open = OpenTransaction::begin(pair, &pair.places_of(EVENTS)).await?;
    let end = async {
        pair.sleep_ms(3_000).await;
        open.end(pair).await
    };
    let (promoted, ended) = join(Box::pin(promote(pair, standby, None)), Box::pin(end)).await;
    promoted.and(ended)
}

/// The old cluster's retention deletes records that a group of the new one has yet to read.
async fn trim_old_cluster(pair: &Pair) -> Result<(), String> {
    hold_group_back(pair).await?;
    for ((topic, index), end) in pair.target.ends(&pair.places_of(EVENTS)).await? {
        pair.note(format_args!("deletes all records of {topic}-{index} in the old cluster"));
        insist(pair.env(), "trimming", || pair.target.client.delete_records(&topic, index, end)).await?;
    }
    pair.ledger.borrow_mut().may_stop.insert(EVENTS.into());
    pair.run.count("trims of the old cluster", 1);
    Ok(())
}

pub(super) async fn forced(pair: &mut Pair, standby: &Standby) -> Result<(), String> {
    let open = Box::pin(promote_by_force(pair, standby)).await?;
    pair.quiet().await;
    let shared = Box::pin(check_writable(pair)).await?;
    if let Some(((topic, index), offset)) = pair
        .target
        .committed(GROUP)
        .await?
        .iter()
        .find(|(place, offset)| shared.get(*place).is_some_and(|end| end < *offset))
    {
        return Err(format!(
            "LINK-4: {GROUP} is at offset {offset} of {topic}-{index}, and skips records that are new here"
        ));
    }

    // The old cluster goes on, and a group reads it to its end that never runs on the other.
    let mut uncopied = BTreeSet::from_items(open.iter().flat_map(|open| open.ids.clone()));
    let first = pair.ledger.borrow().records.len();
    if let Some(open) = open {
        open.end(pair).await?;
    }
    write(pair, KEYS, 700).await?;
    if pair.draw(3) == 0 {
        Box::pin(Action::Compact.apply(pair, false)).await?;
    }
    let last = pair.ledger.borrow().records.len();
    uncopied.extend(first..last);
    let left_behind = format!("{GROUP}-left-{}", pair.step);
    pair.source.commit(&left_behind, &pair.source.ends(&pair.places()).await?).await?;
    Box::pin(check_prefix(pair, &uncopied)).await?;
    pair.run.count("forced switches", 1);

    Box::pin(reverse(pair)).await?;
    for topic in pair.topics() {
        // A compacted topic goes on if the new source has overwritten all keys that differed.
        pair.ledger.borrow_mut().expect_stop(
            &topic,
            "it has records that its source never had",
            topic != TABLE,
        );
    }
    create_link(pair).await?;
    let snapshot = Box::pin(settle(pair, standby)).await?;
    let (mut shared, kept) = (shared, pair.target.committed(&left_behind).await?);
    shared.retain(|place, _| kept.contains_key(place));
    let skips_nothing = async || groups::check_skips_nothing(pair, &snapshot, &left_behind, &shared).await;
    pair.within(COPIED_WITHIN_S, skips_nothing).await
}

/// Returns the transaction that was open meanwhile.
async fn promote_by_force(pair: &Pair, standby: &Standby) -> Result<Option<OpenTransaction>, String> {
    let is_removed = pair.draw(4) == 0 && pair.is_quiet();
    lead_in(pair).await?;
    let open = match pair.draw(3) {
        0 => None,
        _ => Some(OpenTransaction::begin(pair, &pair.places()).await?),
    };
    write(pair, KEYS, 500).await?;
    let is_interrupted = pair.draw_interruption();
    if is_interrupted {
        standby.interrupt(pair, true).await;
        write(pair, KEYS, 500).await?;
    }
    let promote = async {
        if is_removed {
            return remove_link(pair).await;
        }
        pair.note(format_args!("promotes all topics by force"));
        let (link, topics) = (link_of(pair), pair.topics());
        insist(pair.env(), "promoting", || link.promote_now(&topics)).await
    };
    join(Box::pin(promote), pair.crash_any(60)).await.0?;
    if is_interrupted {
        standby.interrupt(pair, false).await;
    }
    Ok(open)
}

/// The promoted topics have the source's records up to some offset, and none of these.
async fn check_prefix(pair: &Pair, uncopied: &BTreeSet<usize>) -> Result<(), String> {
    let mut snapshot = pair.within(READABLE_WITHIN_S, async || Snapshot::take(pair).await).await?;
    snapshot.check_contents(pair)?;
    let mut records = snapshot.0.iter().flat_map(|logs| &logs.copy.records);
    if let Some(record) = records.find(|record| id_of(record).is_some_and(|id| uncopied.contains(&id))) {
        return Err(format!(
            "LINK-8: the target has {}, which was committed after the promotion",
            in_words(record)
        ));
    }
    snapshot =
        pair.within(READABLE_WITHIN_S, async || Snapshot::of(pair, without_table(pair), false).await).await?;
    let mut ends = Offsets::new();
    for logs in &snapshot.0 {
        let theirs = BTreeSet::from_items(logs.source.records.iter().map(id_of));
        let last = logs.copy.records.iter().rfind(|record| theirs.contains(&id_of(record)));
        ends.insert(logs.place.clone(), last.map_or(0, |record| record.offset + 1));
    }
    snapshot.truncate(&ends);
    snapshot.compare(pair).map_err(|why| format!("LINK-8: after a forced promotion, {why}"))
}

/// No producer of the source is left to be confused with a new one, no transaction is open, and a new record can be read. Returns
/// the offsets of those records.
async fn check_writable(pair: &Pair) -> Result<Offsets, String> {
    let places = pair.places();
    // A cluster that was the source before knows producers of its own.
    for (topic, index) in places.iter().filter(|_| pair.reversals == 0) {
        let has_none = async || {
            let describe = || pair.target.client.describe_producers(topic, *index);
            match insist(pair.env(), "describing producers", describe).await?.first() {
                Some(left) => {
                    Err(format!("LINK-8: {topic}-{index} remembers a producer of the source: {left:?}"))
                }
                None => Ok(()),
            }
        };
        pair.within(READABLE_WITHIN_S, has_none).await?;
    }
    let (ids, offsets) = write_to_target(pair).await?;
    let is_readable = async || {
        let logs = pair.target.try_read(&places, true).await;
        let logs = logs.map_err(|why| format!("LINK-8: after the promotion, {why}"))?;
        for ((place @ (topic, index), log), id) in places.iter().zip(logs).zip(&ids) {
            let offset = offsets[place];
            if !log.records.iter().any(|record| (record.offset, id_of(record)) == (offset, Some(*id))) {
                return Err(format!(
                    "LINK-8: {topic}-{index} lacks record {id}, which it acknowledged at offset {offset}"
                ));
            }
        }
        Ok(())
    };
    pair.within(READABLE_WITHIN_S, is_readable).await?;
    Ok(offsets)
}

/// Removes the link, and uses the promoted cluster for a while.
async fn reverse(pair: &mut Pair) -> Result<(), String> {
    remove_link(pair).await?;
    pair.reverse();
    write(pair, KEYS, 500).await?;
    Box::pin(Action::draw_for_records(pair).apply(pair, false)).await
}
