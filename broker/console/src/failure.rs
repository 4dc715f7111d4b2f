//! Why a page cannot be shown, or a change cannot be made.

use ottla_client::{ClientError, ErrorCode};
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

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Failure {
        use ErrorCode::*;
        let status = match &error {
            ClientError::Broker(
                TopicAuthorizationFailed
                | GroupAuthorizationFailed
                | ClusterAuthorizationFailed
                | TransactionalIdAuthorizationFailed,
                _,
            ) => StatusCode::FORBIDDEN,
            ClientError::Broker(UnknownTopicOrPartition | GroupIdNotFound | TransactionalIdNotFound, _) => {
                StatusCode::NOT_FOUND
            }
            ClientError::Broker(SecurityDisabled, _) | ClientError::Unsupported(_) => {
                StatusCode::NOT_IMPLEMENTED
            }
            ClientError::Timeout => {
                return Failure::new(
                    StatusCode::GATEWAY_TIMEOUT,
                    "a broker has not responded in time: see the overview",
                );
            }
            error if error.is_retriable() => StatusCode::BAD_GATEWAY,
            _ => StatusCode::BAD_REQUEST,
        };
        Failure::new(status, error.to_string())
    }
}

impl From<ottla_serde::Error> for Failure {
    fn from(error: ottla_serde::Error) -> Failure {
        // Confluent's codes are an HTTP status, alone or followed by two digits.
        let status = match &error {
            ottla_serde::Error::Registry(401 | 403 | 40_100..40_400, _) => StatusCode::FORBIDDEN,
            ottla_serde::Error::Registry(404 | 40_400..40_500, _) => StatusCode::NOT_FOUND,
            error if error.is_retriable() => StatusCode::BAD_GATEWAY,
            _ => StatusCode::BAD_REQUEST,
        };
        Failure::new(status, error.to_string())
    }
}
