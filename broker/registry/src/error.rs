//! Errors with Confluent's codes, by which clients decide what to do.

use std::fmt::Display;

use ottla_access::Permission;
use ottla_client::{ClientError, ErrorCode};
use ottla_schema::{Invalid, abridged};

/// The first three digits are the HTTP status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Code {
    BadRequest = 400,
    Unauthenticated = 401,
    NotFound = 404,
    MethodNotAllowed = 405,
    NotAcceptable = 406,
    UnsupportedMediaType = 415,
    Unprocessable = 422,
    Denied = 40301,
    SubjectNotFound = 40401,
    VersionNotFound = 40402,
    SchemaNotFound = 40403,
    SubjectSoftDeleted = 40404,
    SubjectNotSoftDeleted = 40405,
    VersionSoftDeleted = 40406,
    VersionNotSoftDeleted = 40407,
    ConfigNotFound = 40408,
    ModeNotFound = 40409,
    Incompatible = 40901,
    InvalidSchema = 42201,
    InvalidVersion = 42202,
    InvalidLevel = 42203,
    InvalidMode = 42204,
    NotPermitted = 42205,
    Referenced = 42206,
    InvalidSubject = 42208,
    TooLarge = 42209,
    InvalidRuleSet = 42210,
    ContextNotEmpty = 42211,
    Store = 50001,
}

#[derive(Debug)]
pub(crate) struct Error {
    pub(crate) code: Code,
    pub(crate) message: String,
    /// What the user lacks, for the audit log.
    pub(crate) denied: Option<Permission>,
}

pub(crate) type Result<T, E = Error> = std::result::Result<T, E>;

impl Code {
    pub(crate) fn because(self, why: impl Display) -> Error {
        Error { code: self, message: abridged(&why.to_string(), 64 << 10), denied: None }
    }

    pub(crate) fn status(self) -> u16 {
        if (self as u16) < 1_000 { self as u16 } else { self as u16 / 100 }
    }
}

/// Returns an error with a [`Code`] and a formatted message.
macro_rules! refuse {
    ($code:ident, $($why:tt)+) => { return Err($crate::error::Code::$code.because(format!($($why)+))) };
}
pub(crate) use refuse;

impl From<Invalid> for Error {
    fn from(why: Invalid) -> Error {
        Code::InvalidSchema.because(format_args!("invalid schema: {why}"))
    }
}

impl From<ClientError> for Error {
    fn from(why: ClientError) -> Error {
        match why {
            ClientError::Broker(ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge, _) => {
                Code::TooLarge.because("the schema exceeds max.message.bytes of the registry's topic: split it with references, or raise that setting")
            }
            _ => Code::Store.because(format_args!("the registry cannot use its Kafka cluster: {why}")),
        }
    }
}
