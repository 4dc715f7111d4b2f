//! Reconciles a member with its target assignment: tasks are revoked first, and new ones are assigned once
//! they are released.

use super::stored::{Current, Stored, Task, Tasks};
use crate::{collect::CollectTree, group::stored::MemberState};

/// Returns the member's next assignment, if it may change. `owned` is what the member reports.
pub(super) fn step(stored: &Stored, id: &str, owned: Option<&Tasks>) -> Option<Current> {
    let (current, target) = (stored.current(id), stored.target_of(id));
    let still_owns = |tasks: &Tasks| {
        !tasks.is_empty()
            && owned.is_none_or(|owned| {
                !owned.active.is_disjoint(&tasks.active) || !owned.standby.is_disjoint(&tasks.standby)
            })
    };
    if stored.has_arrived(id) || still_owns(&current.revoking) {
        return None;
    }
    let Tasks { active, standby } = &current.assigned;
    let mut assigned = Tasks { active: active & &target.active, standby: standby & &target.standby };
    let revoking = Tasks { active: active - &target.active, standby: standby - &target.standby };
    let next = |epoch, state, assigned: Tasks, revoking: Tasks| {
        let since = |task: &Task| (task.clone(), current.since.get(task).copied().unwrap_or(epoch));
        let since = assigned.active.iter().chain(&revoking.active).map(since).collect_tree();
        Some(Current { epoch, previous_epoch: current.epoch, state, assigned, revoking, since })
    };
    if still_owns(&revoking) {
        return next(current.epoch, MemberState::Unrevoked, assigned, revoking);
    }
    let (mut active, mut standby) = (&target.active - &assigned.active, &target.standby - &assigned.standby);
    let wanted = active.len() + standby.len();
    let process = |id: &str| stored.members.get(id).map(|member| &member.process);
    for (other, theirs) in &stored.currents {
        // Members of one process share a state directory, which only one of them may use. As in Kafka, a
        // member that has just revoked a task gets it in its other role with the next heartbeat.
        let is_neighbour = process(other) == process(id);
        for held in [&theirs.assigned, &theirs.revoking] {
            for task in held.active.iter().chain(held.standby.iter().filter(|_| is_neighbour)) {
                active.remove(task);
                if is_neighbour {
                    standby.remove(task);
                }
            }
        }
    }
    let state =
        if active.len() + standby.len() < wanted { MemberState::Unreleased } else { MemberState::Stable };
    assigned.active.append(&mut active);
    assigned.standby.append(&mut standby);
    next(stored.target_epoch(), state, assigned, Tasks::default())
}
