//! The controller's decisions about what brokers have found while they run a link, and about promotions.

use super::{
    Image, Refusal, link_access,
    link_changes::{Decision, LinkedPartition, no_link},
    links::{COPIED_END, UNVERIFIED, Unverified},
    records::Record,
    refuse,
};
use crate::{
    errors::ErrorCode,
    types::{Offset, Timestamp},
};

/// A change to a link that exists, beside those of [`LinkChange`](super::link_changes::LinkChange).
#[non_exhaustive]
pub enum LinkUpdate {
    /// Makes topics writable. Each comes with the offsets below which its partitions are known to have the source's records, or
    /// -1. With the flag, the link goes on looking for topics even if none follows any more.
    Promote(Vec<(String, Vec<i64>)>, bool),
    /// Records that the keys of partitions have to be compared with the source's or, without a value, that they are equal.
    MarkUnverified(Vec<(LinkedPartition, Option<Unverified>)>),
    /// Truncates partitions that have missed deletions, so that they are copied again.
    CopyAgain(Vec<LinkedPartition>),
    /// Applies [changes](link_access::changes) to the copied ACLs and quotas.
    CopyAccess(Vec<(String, Option<String>)>),
}

/// Decides about an update, as a whole.
///
/// # Errors
/// Kafka's code and a sentence.
pub fn update_link(
    image: &Image,
    link: &str,
    update: &LinkUpdate,
    now: Timestamp,
) -> Result<Vec<Record>, Refusal> {
    if !image.links().all().contains_key(link) {
        return no_link(link);
    }
    let mut decision = Decision::new(image, link, now);
    match update {
        LinkUpdate::Promote(topics, keeps_searching) => {
            topics.iter().try_for_each(|(topic, ends)| promote(&mut decision, topic, ends))?;
            decision.search(*keeps_searching);
        }
        LinkUpdate::MarkUnverified(partitions) => {
            for (at, mark) in partitions {
                // A leader relies on a new mark, which its successor may have missed.
                match decision.current(at) {
                    Err(refusal) if mark.is_some() => return Err(refusal),
                    Err(_) => {}
                    Ok(_) => set_mark(&mut decision, at, *mark),
                }
            }
        }
        LinkUpdate::CopyAgain(partitions) => {
            partitions.iter().try_for_each(|at| copy_again(&mut decision, at))?
        }
        LinkUpdate::CopyAccess(changes) => {
            for (key, value) in changes {
                decision.extend(link_access::apply(&decision.image, link, key, value.as_deref())?);
            }
        }
    }
    decision.finish(image)
}

fn promote(decision: &mut Decision<'_>, topic: &str, ends: &[i64]) -> Result<(), Refusal> {
    let count = decision.following(topic).map_or(0, |(topic, _)| topic.partitions.len());
    decision.promote(topic)?;
    for (index, end) in ends.iter().enumerate().take(count).filter(|(_, end)| 0 <= **end) {
        decision.set(topic, &format!("{COPIED_END}{index}"), Some(end.to_string()));
    }
    Ok(())
}

fn set_mark(decision: &mut Decision<'_>, at: &LinkedPartition, mark: Option<Unverified>) {
    decision.set(&at.topic, &format!("{UNVERIFIED}{}", at.index), mark.map(|mark| mark.name().into()));
}

fn copy_again(decision: &mut Decision<'_>, at: &LinkedPartition) -> Result<(), Refusal> {
    decision.current(at)?;
    let (_, entry) = decision.following(&at.topic)?;
    if entry.stopped(at.index).is_some() || entry.unverified(at.index) != Some(Unverified::CopyAgain) {
        let why = format!("Only an operator may delete the records of {}-{}.", at.topic, at.index);
        return refuse(ErrorCode::InvalidRequest, why);
    }
    // The offsets of groups stay valid, but those that an earlier resync has made invalid must still be corrected.
    if !entry.has_divergence(at.index) {
        let earlier = entry.divergence(at.index).map(|divergence| divergence.offset);
        decision.note_divergence(at, earlier.unwrap_or(Offset(i64::MAX)));
    }
    set_mark(decision, at, Some(Unverified::Stop));
    decision.continue_from(at, Offset(0), true)
}
