//! Why a change was refused, or has failed.

use std::{fmt, sync::Arc};

use ottla_client::{ClientError, ErrorCode};

use super::Step;

/// The class of an [`Error`], which decides an HTTP status or whether to try again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// The input is wrong, or the cluster refuses the change.
    Invalid,
    /// What the input names does not exist.
    Missing,
    /// The principal may not do this.
    Denied,
    /// What the plan rests on has changed since it was made.
    Stale,
    /// The cluster lacks the feature.
    Unsupported,
    /// No response arrived in time. The change may still take effect.
    Timeout,
    /// A server cannot be reached, or is not ready.
    Unavailable,
}

/// Why an operation could not be planned, or its plan not be applied in full.
#[derive(Clone, Debug)]
pub struct Error {
    /// Its class.
    pub kind: ErrorKind,
    /// The cause and its remedy, for a person.
    pub message: String,
    /// The parts of the change that were made nevertheless.
    pub steps: Vec<Step>,
    source: Option<Arc<dyn std::error::Error + Send + Sync>>,
}

impl Error {
    /// An error without steps or a source.
    pub fn new(kind: ErrorKind, message: impl Into<String>) -> Error {
        Error { kind, message: message.into(), steps: Vec::new(), source: None }
    }

    /// See [`ErrorKind::Invalid`].
    pub fn invalid(message: impl Into<String>) -> Error {
        Error::new(ErrorKind::Invalid, message)
    }

    /// See [`ErrorKind::Missing`].
    pub fn missing(message: impl Into<String>) -> Error {
        Error::new(ErrorKind::Missing, message)
    }

    /// See [`ErrorKind::Stale`]. `difference` says what has changed, as in `orders has received 5 records`.
    pub fn stale(difference: impl fmt::Display) -> Error {
        Error::new(ErrorKind::Stale, format!("nothing was changed, because {difference} in the meantime"))
    }

    /// The same error in better words.
    #[must_use]
    pub fn worded(self, message: impl Into<String>) -> Error {
        Error { message: message.into(), ..self }
    }

    /// The same error as a partial failure, after these steps.
    #[must_use]
    pub fn after(self, steps: Vec<Step>) -> Error {
        Error { steps, ..self }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Error {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        Some(self.source.as_deref()?)
    }
}

impl From<ClientError> for Error {
    fn from(error: ClientError) -> Error {
        use ErrorCode::*;
        let kind = match &error {
            ClientError::Broker(
                TopicAuthorizationFailed
                | GroupAuthorizationFailed
                | ClusterAuthorizationFailed
                | TransactionalIdAuthorizationFailed,
                _,
            ) => ErrorKind::Denied,
            ClientError::Broker(UnknownTopicOrPartition | GroupIdNotFound | TransactionalIdNotFound, _) => {
                ErrorKind::Missing
            }
            ClientError::Broker(SecurityDisabled, _) | ClientError::Unsupported(_) => ErrorKind::Unsupported,
            ClientError::Timeout => ErrorKind::Timeout,
            error if error.is_retriable() => ErrorKind::Unavailable,
            _ => ErrorKind::Invalid,
        };
        Error { kind, message: error.to_string(), steps: Vec::new(), source: Some(Arc::new(error)) }
    }
}

impl From<ottla_serde::Error> for Error {
    fn from(error: ottla_serde::Error) -> Error {
        // Confluent's codes are an HTTP status, alone or followed by two digits.
        let kind = match &error {
            ottla_serde::Error::Registry(401 | 403 | 40_100..40_400, _) => ErrorKind::Denied,
            ottla_serde::Error::Registry(404 | 40_400..40_500, _) => ErrorKind::Missing,
            error if error.is_retriable() => ErrorKind::Unavailable,
            _ => ErrorKind::Invalid,
        };
        Error { kind, message: error.to_string(), steps: Vec::new(), source: Some(Arc::new(error)) }
    }
}
