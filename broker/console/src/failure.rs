//! Why a page cannot be shown, or a change cannot be made.

use ottla_admin::operation::{Error, ErrorKind};
use ottla_client::ClientError;
use ottla_http::StatusCode;

#[derive(Clone, Debug)]
pub(crate) struct Failure {
    pub(crate) status: StatusCode,
    pub(crate) message: String,
}

impl Failure {
    pub(crate) fn new(status: StatusCode, message: impl Into<String>) -> Failure {
        Failure { status, message: message.into() }
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Failure {
        Failure::new(StatusCode::BAD_REQUEST, message)
    }

    pub(crate) fn missing(message: impl Into<String>) -> Failure {
        Failure::new(StatusCode::NOT_FOUND, message)
    }

    pub(crate) fn title(&self) -> &'static str {
        match self.status {
            StatusCode::NOT_FOUND => "Not found",
            StatusCode::FORBIDDEN => "Not allowed",
            StatusCode::NOT_IMPLEMENTED => "Not available",
            status if status.is_server_error() => "No response",
            _ => "That did not work",
        }
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        let status = match error.kind {
            ErrorKind::Invalid => StatusCode::BAD_REQUEST,
            ErrorKind::Missing => StatusCode::NOT_FOUND,
            ErrorKind::Denied => StatusCode::FORBIDDEN,
            ErrorKind::Stale => StatusCode::CONFLICT,
            ErrorKind::Unsupported => StatusCode::NOT_IMPLEMENTED,
            ErrorKind::Timeout => StatusCode::GATEWAY_TIMEOUT,
            ErrorKind::Unavailable => StatusCode::BAD_GATEWAY,
        };
        let steps: Vec<String> =
            error.steps.iter().map(|step| format!("{} {}", step.verb, step.name)).collect();
        match steps.is_empty() {
            true => Failure::new(status, error.message),
            false => {
                Failure::new(status, format!("{}. Done nevertheless: {}", error.message, steps.join(", ")))
            }
        }
    }
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Failure {
        match error {
            ClientError::Timeout => Failure::new(
                StatusCode::GATEWAY_TIMEOUT,
                "a broker has not responded in time: see the overview",
            ),
            error => Error::from(error).into(),
        }
    }
}

impl From<ottla_serde::Error> for Failure {
    fn from(error: ottla_serde::Error) -> Failure {
        Error::from(error).into()
    }
}
