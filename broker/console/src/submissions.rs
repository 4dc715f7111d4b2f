//! The forms and confirmations of a session, so that each takes effect once, and does what it has shown.

use std::{
    collections::VecDeque,
    hash::{DefaultHasher, Hash, Hasher},
    sync::Arc,
};

use parking_lot::Mutex;

use crate::{
    failure::Failure,
    params::{CONFIRMED, Params, SUBMISSION},
    proposal::Proposal,
};

/// A plan that is dropped for a newer one has to be confirmed again.
const REMEMBERED_MAX: usize = 64;

#[derive(Default)]
pub(crate) enum Submission {
    #[default]
    New,
    /// Its confirmation has shown this.
    Shown(Box<Proposal>),
    /// It was applied. After a success, this is the URL of the report.
    Finished(Result<String, Failure>),
}

/// A request holds the lock until its change has finished, so a repetition waits for the result.
type Slot = Arc<tokio::sync::Mutex<Submission>>;

#[derive(Default)]
pub(crate) struct Submissions(Mutex<VecDeque<(u64, Slot)>>);

fn key(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

impl Submissions {
    /// The submission that a request makes or repeats. A form that was edited after the Back button is a new one.
    pub(crate) fn of(&self, params: &Params) -> Slot {
        let id = params.get(SUBMISSION);
        if id.is_empty() {
            return Slot::default();
        }
        // A form with a check box for its confirmation was never shown as a proposal, and can be edited too.
        let is_shown = params.has(CONFIRMED) && self.0.lock().iter().any(|(known, _)| *known == key(id));
        self.find_or_insert(if is_shown { key(id) } else { key(params) }, Submission::New)
    }

    /// Keeps a proposal for the confirmation with this id.
    pub(crate) fn show(&self, id: &str, proposal: Proposal) {
        self.find_or_insert(key(id), Submission::Shown(Box::new(proposal)));
    }

    /// Those that have finished or are being applied, for the session that replaces this one. A plan that was only shown holds the
    /// old session's client, so it has to be confirmed again.
    pub(crate) fn carried_over(&self) -> Submissions {
        let mut slots = self.0.lock().clone();
        slots.retain(|(_, slot)| match slot.try_lock() {
            Ok(submission) => matches!(*submission, Submission::Finished(_)),
            Err(_) => true,
        });
        Submissions(Mutex::new(slots))
    }

    fn find_or_insert(&self, key: u64, submission: Submission) -> Slot {
        let mut slots = self.0.lock();
        if let Some((_, slot)) = slots.iter().find(|(known, _)| *known == key) {
            return slot.clone();
        }
        let slot = Slot::new(submission.into());
        slots.truncate(REMEMBERED_MAX - 1);
        slots.push_front((key, slot.clone()));
        slot
    }
}

#[cfg(test)]
mod tests {
    use super::{Submission, Submissions};

    #[test]
    fn finished_and_running_submissions_are_carried_over() {
        let old = Submissions::default();
        old.find_or_insert(1, Submission::Finished(Ok("/topics".to_owned())));
        old.find_or_insert(2, Submission::New);
        let running = old.find_or_insert(3, Submission::New);
        let _guard = running.try_lock().unwrap();
        let keys: Vec<u64> = old.carried_over().0.into_inner().iter().map(|(key, _)| *key).collect();
        assert_eq!(keys, [3, 1]);
    }
}
