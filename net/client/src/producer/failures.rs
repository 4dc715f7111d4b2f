//! The failed records that `flush` has to report, because their receipts have not.

use std::sync::Mutex;

use crate::ClientError;

/// Each flush begins a new one, so that an old receipt cannot cancel a later failure.
#[derive(Default)]
pub(super) struct Failures(Mutex<(usize, Option<ClientError>)>);

impl Failures {
    pub(super) fn add(&self, count: usize, why: &ClientError) {
        let mut failures = self.0.lock().expect(crate::NO_PANIC);
        *failures = (failures.0 + count, Some(why.clone()));
    }

    /// Notes that a receipt has returned its error.
    pub(super) fn remove_one(&self) {
        let mut failures = self.0.lock().expect(crate::NO_PANIC);
        failures.0 = failures.0.saturating_sub(1);
    }

    /// Returns the latest error if any failure is left.
    pub(super) fn check(&self) -> Result<(), ClientError> {
        match &*self.0.lock().expect(crate::NO_PANIC) {
            (1.., Some(why)) => Err(why.clone()),
            _ => Ok(()),
        }
    }
}
