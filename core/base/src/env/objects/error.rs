//! Why a request to an object store failed.

use std::fmt;

/// The kinds of failure that callers treat differently.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum StoreErrorKind {
    /// No object has the key.
    NotFound,
    /// An object has the key. It may come from the caller's own earlier attempt.
    AlreadyExists,
    /// The credentials are missing or wrong, or do not allow the request.
    Denied,
    /// The bucket or the directory does not exist.
    NoBucket,
    /// The store is throttling requests.
    Throttled,
    /// The store failed, or the response was missing or incomplete. A write may have taken effect, or may
    /// take effect later.
    Unavailable,
    /// The request itself is wrong, or the store does not support it.
    Invalid,
}

/// A failed request. Its text names the cause and never contains a secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreError {
    kind: StoreErrorKind,
    message: String,
}

impl StoreError {
    /// Creates an error.
    pub fn new(kind: StoreErrorKind, message: impl Into<String>) -> StoreError {
        StoreError { kind, message: message.into() }
    }

    /// Creates the error for a key that does not exist.
    pub fn not_found(key: &str) -> StoreError {
        StoreError::new(StoreErrorKind::NotFound, format!("the object {key} does not exist"))
    }

    /// Creates the error for a key that already exists.
    pub fn already_exists(key: &str) -> StoreError {
        StoreError::new(StoreErrorKind::AlreadyExists, format!("the object {key} exists already"))
    }

    /// The kind of failure.
    pub fn kind(&self) -> StoreErrorKind {
        self.kind
    }

    /// Whether the same request may succeed later without an operator's intervention.
    pub fn is_retriable(&self) -> bool {
        matches!(self.kind, StoreErrorKind::Throttled | StoreErrorKind::Unavailable)
    }
}

impl fmt::Display for StoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for StoreError {}
