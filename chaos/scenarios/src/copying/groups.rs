//! The offsets of groups on the target, and consumers that move there.

use std::{collections::BTreeSet, time::Duration};

use ottla_client::{group::GroupConsumer, group_admin::Offsets};
use ottla_core::env::Env;

use super::{
    comparison::{Logs, Snapshot},
    ledger::{EVENTS, GROUP, OTHER_GROUP, TABLE, id_of, in_words},
    pair::{Pair, Rule},
    side::{Place, metadata},
    writers::{self, KEYS},
};
use crate::cluster::insist;

/// Offsets are copied every few seconds, once both clusters serve.
pub(super) const COPIED_WITHIN_S: u64 = 40;

/// The source's groups that are selected.
pub(super) async fn selected(pair: &Pair) -> Result<Vec<String>, String> {
    let listed = insist(pair.env(), "listing groups", || pair.source.client.list_groups()).await?;
    Ok(listed.iter().map(|group| group.group_id.to_string()).filter(|name| name.starts_with(GROUP)).collect())
}

/// Whether a group has yet to read records that the source has deleted in these partitions.
pub(super) async fn misses_records(pair: &Pair, places: &[Place]) -> Result<bool, String> {
    let starts = pair.source.starts(places).await?;
    for group in selected(pair).await? {
        let offsets = pair.source.committed(&group).await?;
        if starts.iter().any(|(place, start)| offsets.get(place).is_some_and(|offset| offset < start)) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// A group that has read the source up to `offsets` skips nothing on the target. Without an offset there, a consumer begins at
/// the end.
pub(super) async fn check_skips_nothing(
    pair: &Pair,
    snapshot: &Snapshot,
    group: &str,
    offsets: &Offsets,
) -> Result<(), String> {
    let committed = pair.target.committed(group).await?;
    for logs @ Logs { place: place @ (topic, index), .. } in &snapshot.0 {
        let (Some(offset), resumes_at) = (offsets.get(place), committed.get(&pair.copy_of(place))) else {
            continue;
        };
        if let Some(record) = logs.skipped(pair, *offset, resumes_at.copied().unwrap_or(i64::MAX)) {
            let own = resumes_at.map_or("no offset".into(), |offset| format!("offset {offset}"));
            let why = format!(
                "{group} is at offset {offset} of {topic}-{index} and has {own} in its copy, so it skips {}",
                in_words(record)
            );
            return Err(pair.violation(Rule::Groups, why));
        }
    }
    Ok(())
}

/// [`GROUP`] has the offsets on the target that follow from `offsets` in the source, and no other group was copied.
pub(super) async fn check(pair: &Pair, snapshot: &Snapshot, offsets: &Offsets) -> Result<(), String> {
    check_skips_nothing(pair, snapshot, GROUP, offsets).await?;
    let broken = |why: String| Err(pair.violation(Rule::Groups, why));
    let fetch = || pair.target.client.committed_with_metadata(GROUP, false);
    let committed = insist(pair.env(), "fetching offsets", fetch).await?;
    for Logs { place: place @ (topic, index), source, copy } in &snapshot.0 {
        let (Some(&offset), own) = (offsets.get(place), committed.get(&pair.copy_of(place))) else {
            continue;
        };
        let (resumes_at, text) = own.map_or((-1, ""), |(offset, text)| (*offset, &**text));
        // On the way back, a write that was aborted in a new copy counts as a record of its own, which groups do not pass.
        let may_stay_behind = 0 < pair.reversals && pair.ledger.borrow().deleted_copies.contains(topic);
        let why = if pair.promise.is_link && resumes_at != offset.min(source.offsets.end) {
            format!("although the partition ends at {}", source.offsets.end)
        } else if pair.promise.is_link
            && resumes_at == offset
            && offset < source.offsets.end
            && text != metadata(offset)
        {
            format!("with the metadata {text:?}")
        } else if let Some(record) = copy.records.iter().find(|record| resumes_at <= record.offset)
            && pair.promise.is_exact
            && topic != TABLE
            && !may_stay_behind
            && source.offsets.end <= offset
        {
            format!("so it has read everything, and would get {} again", in_words(record))
        } else {
            continue;
        };
        return broken(format!(
            "{GROUP} is at offset {offset} of {topic}-{index} and at {resumes_at} of its copy, {why}"
        ));
    }
    if pair.reversals == 0 && !pair.target.committed(OTHER_GROUP).await?.is_empty() {
        return broken(format!("{OTHER_GROUP} is not selected, and was copied"));
    }
    Ok(())
}

/// Moves [`GROUP`] to the end and then back, without faults.
pub(super) async fn rewind(pair: &Pair) -> Result<(), String> {
    writers::write(pair, KEYS, 1_000).await?;
    // The copier has stored what it has committed.
    pair.sleep_ms(4_500).await;
    let mut offsets = pair.ledger.borrow().offsets.clone();
    offsets.values_mut().for_each(|offset| *offset = pair.draw(*offset as u64 + 1) as i64);
    pair.note(format_args!("sets {GROUP} back to {offsets:?}"));
    pair.source.commit(GROUP, &offsets).await?;
    pair.ledger.borrow_mut().offsets = offsets;
    pair.run.count("groups that went back", 1);
    Ok(())
}

/// A new group moves to the target with a real consumer, gets all that it had not read, and keeps its progress.
pub(super) async fn fail_over(pair: &Pair) -> Result<(), String> {
    let (env, group, places) = (pair.env(), format!("{GROUP}-moved-{}", pair.step), pair.places_of(EVENTS));
    let broken = |why: String| pair.violation(Rule::Groups, why);
    let mut offsets = pair.source.ends(&places).await?;
    writers::write(pair, KEYS, 1_000).await?;
    pair.note(format_args!("stops {group} in the source at {offsets:?}"));
    pair.source.commit(&group, &offsets).await?;
    let has_offsets = async || match pair.target.committed(&group).await?.len() {
        count if count == places.len() => Ok(()),
        count => Err(broken(format!("{group} has {count} of its {} offsets on the target", places.len()))),
    };
    pair.within(COPIED_WITHIN_S, has_offsets).await?;

    let mut unread = BTreeSet::new();
    for (place, log) in places.iter().zip(pair.source.read(&places, true).await?) {
        unread.extend(log.records.iter().filter(|record| offsets[place] <= record.offset).filter_map(id_of));
    }
    let mut consumer =
        GroupConsumer::join(pair.target.client.clone(), &group, &[pair.copy_name(EVENTS).as_str()]);
    let deadline = env.now() + Duration::from_secs(COPIED_WITHIN_S);
    while let Some(id) = unread.first() {
        if deadline < env.now() {
            return Err(broken(format!(
                "{group} has moved to the target, and does not get record {id} of {EVENTS}"
            )));
        }
        match consumer.poll().await {
            Ok(records) => records.iter().filter_map(id_of).for_each(|id| _ = unread.remove(&id)),
            Err(_) => pair.sleep_ms(200).await,
        }
    }
    _ = consumer.commit().await;
    _ = consumer.leave().await;
    let reached = pair.target.committed(&group).await?;
    pair.note(format_args!("has run {group} on the target up to {reached:?}"));

    // A last consumer in the source commits too.
    offsets.values_mut().for_each(|offset| *offset += pair.draw(2) as i64);
    pair.source.commit(&group, &offsets).await?;
    pair.sleep_ms(3_000).await;
    let later = pair.target.committed(&group).await?;
    pair.run.count("groups that moved", 1);
    match reached.iter().find(|(place, offset)| later.get(*place) < Some(*offset)) {
        Some(((topic, index), offset)) => Err(broken(format!(
            "{group} had read {topic}-{index} up to offset {offset}, and was set back: {later:?}"
        ))),
        None => Ok(()),
    }
}
