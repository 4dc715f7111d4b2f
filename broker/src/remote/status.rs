//! What the rest of the broker learns about the object store and about a tiered partition.

use std::{fmt, sync::Arc};

use ottla_core::{
    remote::Manifest,
    types::{Offset, Timestamp},
};

use super::bucket::BucketError;

/// Why tiered storage does not work, and what an operator can do about it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Problem {
    pub(crate) cause: String,
    pub(crate) fix: String,
}

impl Problem {
    pub(super) fn new(cause: impl Into<String>, fix: &str) -> Problem {
        Problem { cause: cause.into(), fix: fix.to_owned() }
    }
}

impl From<BucketError> for Problem {
    fn from(error: BucketError) -> Problem {
        Problem::new(error.cause(), error.fix())
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}", self.cause, self.fix)
    }
}

/// The state of a broker's object store, as of its last check.
#[derive(Clone, Debug)]
pub(crate) struct StoreStatus {
    /// Another cluster owns the prefix, so this one writes and deletes nothing there.
    pub(crate) is_fenced: bool,
    /// The first check has not ended.
    pub(crate) is_unchecked: bool,
    pub(crate) problem: Option<Problem>,
}

/// A committed manifest, compared with a replica's log.
#[derive(Clone, Debug)]
pub(crate) struct View {
    pub(crate) manifest: Arc<Manifest>,
    /// The manifest has this replica's records only below this offset.
    pub(crate) end: Offset,
    /// This broker leads and has committed the manifest, so there is no later one.
    pub(crate) is_own: bool,
}

/// The state of one replica of a tiered partition. A follower has no pending records, and its remote figures are those of the last
/// manifest that it has read.
#[derive(Clone, Debug)]
pub(crate) struct PartitionStatus {
    pub(crate) leads: bool,
    pub(crate) local_bytes: u64,
    pub(crate) local_start: Offset,
    pub(crate) remote_bytes: u64,
    pub(crate) remote_segments: u64,
    /// The offset after the last uploaded record; `None` if clients can read none, or the manifest has not been read.
    pub(crate) uploaded_end: Option<Offset>,
    /// When the first record arrived that is not known to be uploaded.
    pub(crate) oldest_pending: Option<Timestamp>,
    pub(crate) problem: Option<Problem>,
}

impl From<Problem> for String {
    fn from(problem: Problem) -> String {
        problem.to_string()
    }
}
