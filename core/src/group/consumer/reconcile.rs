//! Moves a member one step towards its target assignment (KIP-848, "Reconciliation").
//!
//! | State              | Event                                               | Next state     | Epoch     |
//! |--------------------|-----------------------------------------------------|----------------|-----------|
//! | Stable, Unreleased | a newer target revokes partitions                   | Unrevoked      | unchanged |
//! | Stable, Unreleased | nothing is revoked; all new partitions are free     | Stable         | target's  |
//! | Stable, Unreleased | nothing is revoked; others still own new partitions | Unreleased     | target's  |
//! | Unrevoked          | the member acknowledges the revocation              | as from Stable | likewise  |
//! | Unrevoked          | the member does not acknowledge it                  | Unrevoked      | unchanged |
//!
//! A partition therefore has at most one owner. It is reassigned only after the previous owner has
//! acknowledged the revocation or has been removed from the group.

use crate::types::{PartitionId, Uuid};
use crate::{
    collect::CollectTree,
    group::stored::{Current, Held, MemberState, Places},
};

/// The inputs to a member's reconciliation.
pub(super) struct Goal<'a> {
    /// The epoch of the target assignment.
    pub(super) epoch: i32,
    /// The member's target assignment.
    pub(super) target: &'a Places,
    /// The partitions that the member reports as owned, or `None` if the heartbeat omits them.
    pub(super) owned: Option<&'a Places>,
    /// Whether the member's subscription has just changed.
    pub(super) has_other_topics: bool,
}

/// Returns the member's next assignment. `is_taken` reports whether another member owns a partition, and
/// `is_subscribed` whether this member subscribes to a topic.
pub(super) fn step(
    current: &Current,
    goal: &Goal<'_>,
    is_taken: impl Fn(&PartitionId) -> bool,
    is_subscribed: impl Fn(&Uuid) -> bool,
) -> Current {
    let has_revoked = |held: &Held| match goal.owned {
        Some(owned) => !owned.iter().any(|place| held.contains_key(place)),
        None => held.is_empty(),
    };
    let epoch = match current.state {
        MemberState::Stable if current.epoch != goal.epoch => current.epoch,
        MemberState::Unrevoked if has_revoked(&current.revoking) => current.epoch,
        MemberState::Unreleased => current.epoch,
        MemberState::Stable | MemberState::Unrevoked if goal.has_other_topics => {
            return revoke_unsubscribed(current, has_revoked, is_subscribed);
        }
        MemberState::Stable | MemberState::Unrevoked => return current.clone(),
    };
    let aim = |place: &PartitionId| goal.target.contains(place) && is_subscribed(&place.topic);
    let (assigned, revoking): (Held, Held) =
        current.assigned.iter().map(|(place, epoch)| (*place, *epoch)).partition(|(place, _)| aim(place));
    // A member that has just joined reports no owned partitions, so it has nothing to revoke.
    if !has_revoked(&revoking) {
        return moved(current, epoch, MemberState::Unrevoked, assigned, revoking);
    }
    let new =
        goal.target.iter().filter(|place| !assigned.contains_key(*place) && is_subscribed(&place.topic));
    let (taken, free): (Vec<_>, Vec<_>) = new.copied().partition(|place| is_taken(place));
    let state = if taken.is_empty() { MemberState::Stable } else { MemberState::Unreleased };
    let given = free.into_iter().map(|place| (place, goal.epoch));
    moved(current, goal.epoch, state, assigned.into_iter().chain(given).collect_tree(), Held::new())
}

/// Immediately revokes the partitions of topics that the member no longer subscribes to, even if they are
/// still in its target.
fn revoke_unsubscribed(
    current: &Current,
    has_revoked: impl Fn(&Held) -> bool,
    is_subscribed: impl Fn(&Uuid) -> bool,
) -> Current {
    let held = current.assigned.iter().map(|(place, epoch)| (*place, *epoch));
    let (assigned, unread): (Held, Held) = held.partition(|(place, _)| is_subscribed(&place.topic));
    if unread.is_empty() {
        return current.clone();
    }
    let revoking: Held = current.revoking.clone().into_iter().chain(unread).collect_tree();
    if has_revoked(&revoking) {
        return moved(current, current.epoch, current.state, assigned, current.revoking.clone());
    }
    moved(current, current.epoch, MemberState::Unrevoked, assigned, revoking)
}

fn moved(current: &Current, epoch: i32, state: MemberState, assigned: Held, revoking: Held) -> Current {
    Current { epoch, previous_epoch: current.epoch, state, assigned, revoking }
}
