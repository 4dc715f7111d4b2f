//! Holds back new commit markers while a restore point reads the ends of partitions.
//!
//! A hold has two phases. Once the gate is *closed*, newly decided commits wait. Once no commit is partly
//! written, it is *sealed*. A commit that begins to write its markers after that breaks the seal, so the
//! point's validity does not depend on any clock.

use std::collections::BTreeSet;

use ottla_core::{
    env::{Env, until},
    transaction::Speaker,
    types::{LeaderEpoch, Mono},
};
use parking_lot::Mutex;
use tokio::sync::Notify;

/// A commit, and the epoch of the coordinator that decided it.
pub(super) type Commit = (Speaker, LeaderEpoch);

struct Hold {
    round: i64,
    /// Commits do not wait beyond this time.
    until: Mono,
    is_sealed: bool,
}

#[derive(Default)]
struct State {
    hold: Option<Hold>,
    /// The number of commits whose markers are being written.
    writing: usize,
    /// The commits that wait, none of which has a marker yet.
    waiting: BTreeSet<Commit>,
}

#[derive(Default)]
pub(crate) struct CommitGate {
    state: Mutex<State>,
    opened: Notify,
}

/// Counts a commit as being written until it is dropped.
pub(super) struct Writing<'a>(&'a CommitGate);

impl Drop for Writing<'_> {
    fn drop(&mut self) {
        self.0.state.lock().writing -= 1;
    }
}

impl CommitGate {
    pub(super) fn close(&self, round: i64, until: Mono) {
        self.state.lock().hold = Some(Hold { round, until, is_sealed: false });
    }

    /// Ends a round's hold. Returns whether it was still sealed.
    pub(crate) fn open(&self, round: i64) -> bool {
        let hold = self.state.lock().hold.take_if(|hold| hold.round == round);
        if hold.is_some() {
            self.opened.notify_waiters();
        }
        hold.is_some_and(|hold| hold.is_sealed)
    }

    /// Seals a round's hold if no commit is being written. The caller must have checked that all decided
    /// commits are waiting at the gate.
    pub(super) fn seal(&self, round: i64) -> bool {
        let mut state = self.state.lock();
        let is_quiet = state.writing == 0;
        let hold = state.hold.as_mut().filter(|hold| hold.round == round && is_quiet);
        hold.map(|hold| hold.is_sealed = true).is_some()
    }

    pub(super) fn is_waiting(&self, commit: &Commit) -> bool {
        self.state.lock().waiting.contains(commit)
    }

    /// Waits while the gate is closed, and returns whether it was.
    pub(super) async fn wait<E: Env>(&self, env: &E, speaker: &Speaker, epoch: LeaderEpoch) -> bool {
        let opened = self.opened.notified();
        let (commit, deadline) = {
            let mut state = self.state.lock();
            let Some(deadline) = state.hold.as_ref().map(|hold| hold.until).filter(|at| env.now() < *at)
            else {
                return false;
            };
            state.waiting.insert((speaker.clone(), epoch));
            ((speaker.clone(), epoch), deadline)
        };
        until(env.sleep_until(deadline), opened).await;
        self.state.lock().waiting.remove(&commit);
        true
    }

    /// Must be called before a commit's first marker.
    pub(super) fn begin_writing(&self) -> Writing<'_> {
        let mut state = self.state.lock();
        state.writing += 1;
        if let Some(hold) = &mut state.hold {
            hold.is_sealed = false;
        }
        Writing(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seal_proves_that_no_commit_was_written() {
        let gate = CommitGate::default();
        let writing = gate.begin_writing();
        gate.close(1, Mono::NEVER);
        assert!(!gate.seal(1));
        drop(writing);
        assert!(gate.seal(1) && gate.open(1));

        gate.close(2, Mono::NEVER);
        assert!(gate.seal(2));
        drop(gate.begin_writing());
        assert!(!gate.open(2));

        gate.close(3, Mono::NEVER);
        gate.close(4, Mono::NEVER);
        assert!(!gate.seal(3) && gate.seal(4));
        assert!(!gate.open(3) && gate.open(4));
    }
}
