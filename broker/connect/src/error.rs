//! Why a connector, a converter or a transform has failed.

use std::fmt;

use ottla_client::{ClientError, transaction::TransactionError};

/// A failure. Its text appears in a task's status, so it should name the cause and the fix, and never a password.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Error {
    /// One record is at fault. `errors.tolerance=all` skips it.
    Record(String),
    /// The task cannot go on. The worker starts it again after a pause, from its committed offsets.
    Task(String),
    /// No record of this kind can be written to its topic, so retrying is useless and skipping would lose them all.
    /// It fails the task, unless a source can stop that topic alone.
    #[doc(hidden)]
    Topic(String),
}

/// A result with an [`Error`].
pub type Result<T, E = Error> = std::result::Result<T, E>;

impl Error {
    /// An error of one record.
    pub fn record(why: impl fmt::Display) -> Error {
        Error::Record(why.to_string())
    }

    /// An error of the task.
    pub fn task(why: impl fmt::Display) -> Error {
        Error::Task(why.to_string())
    }

    /// Says where the error has occurred.
    pub fn within(self, place: impl fmt::Display) -> Error {
        match self {
            Error::Record(why) => Error::Record(format!("{place}: {why}")),
            Error::Task(why) => Error::Task(format!("{place}: {why}")),
            Error::Topic(why) => Error::Topic(format!("{place}: {why}")),
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Error::Record(why) | Error::Task(why) | Error::Topic(why)) = self;
        f.write_str(why)
    }
}

impl std::error::Error for Error {}

impl From<String> for Error {
    fn from(why: String) -> Error {
        Error::Task(why)
    }
}

impl From<ClientError> for Error {
    fn from(e: ClientError) -> Error {
        Error::task(e)
    }
}

impl From<TransactionError> for Error {
    fn from(e: TransactionError) -> Error {
        Error::task(e)
    }
}

/// The start of some data, for a message.
pub(crate) fn shown(text: &str) -> String {
    const MAX_CHARS: usize = 80;
    let mut start: String = text.chars().take(MAX_CHARS).collect();
    if start.len() < text.len() {
        start.push('…');
    }
    start.replace(char::is_control, " ")
}
