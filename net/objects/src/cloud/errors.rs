//! A provider's failures as errors that name the cause and the fix.
//!
//! The body of an error response may repeat parts of the request, so only its code and its message are used.

use std::{error::Error, fmt};

use hyper::{HeaderMap, StatusCode};
use object_store::client::HttpError;
use ottla_base::env::objects::{
    StoreError,
    StoreErrorKind::{self, AlreadyExists, Denied, Invalid, NoBucket, NotFound, Throttled, Unavailable},
};

/// The most characters of a server's text that an error repeats.
const QUOTED_CHARS: usize = 300;

/// A response that reports a failure.
#[derive(Debug)]
pub(super) struct ErrorResponse {
    status: StatusCode,
    code: String,
    message: String,
    /// The bucket's region, if the server has named it.
    region: String,
}

impl ErrorResponse {
    pub(super) fn new(status: StatusCode, headers: &HeaderMap, body: &[u8]) -> ErrorResponse {
        let body = String::from_utf8_lossy(body);
        let element = |name: &str| -> Option<String> {
            let (_, rest) = body.split_once(&format!("<{name}>"))?;
            Some(rest.split('<').next()?.chars().filter(|c| !c.is_control()).take(QUOTED_CHARS).collect())
        };
        let region = headers.get("x-amz-bucket-region").and_then(|region| region.to_str().ok());
        ErrorResponse {
            status,
            code: element("Code").unwrap_or_default(),
            message: element("Message").unwrap_or_default(),
            region: region.map(str::to_owned).or_else(|| element("Region")).unwrap_or_default(),
        }
    }

    fn classify(&self) -> (StoreErrorKind, String) {
        let (kind, cause) = match (self.status.as_u16(), self.code.as_str()) {
            (_, "NoSuchBucket" | "ContainerNotFound") => {
                (NoBucket, "the bucket does not exist; create it, or correct the URL")
            }
            (_, "NoSuchKey" | "BlobNotFound") => (NotFound, "the object does not exist"),
            (304 | 412, _) | (_, "BlobAlreadyExists") => (AlreadyExists, "the object exists already"),
            (_, "InvalidAccessKeyId") => (Denied, "the store does not know the access key's id; correct it"),
            (_, "SignatureDoesNotMatch") => (Denied, "the secret access key is wrong; correct it"),
            (_, "RequestTimeTooSkewed") => {
                (Denied, "this machine's clock differs too much from the store's; set it")
            }
            (_, "ExpiredToken" | "InvalidToken") => {
                (Denied, "the session token is invalid or has expired; renew it")
            }
            (_, "InvalidObjectState" | "BlobArchived") => {
                return (
                    Denied,
                    format!(
                        "the object is archived ({}); move it back to a readable storage class",
                        self.message
                    ),
                );
            }
            (_, code) if code.starts_with("KMS.") => {
                return (Denied, format!("the bucket's encryption key cannot be used: {}", self.message));
            }
            (401 | 403, _) => {
                return (
                    Denied,
                    format!(
                        "access is denied ({}); on S3, the key needs s3:ListBucket, s3:GetObject, s3:PutObject, \
                         s3:DeleteObject and s3:AbortMultipartUpload",
                        self.message
                    ),
                );
            }
            (301 | 307, _) | (_, "AuthorizationHeaderMalformed") if !self.region.is_empty() => {
                return (
                    Invalid,
                    format!("the bucket is in another region; set the region to {}", self.region),
                );
            }
            (300..=399, _) | (_, "AuthorizationHeaderMalformed") => {
                (Invalid, "the bucket is not served here; check the region and the endpoint")
            }
            (429, _) | (_, "SlowDown" | "ServerBusy") => (Throttled, "the store asks for fewer requests"),
            (_, "BadDigest") => (Unavailable, "the data was damaged on its way to the store"),
            (416, _) => (Invalid, "the range starts after the object's end"),
            (501, _) => (
                Invalid,
                "the store lacks a feature; it needs conditional writes, and CRC-64/NVME checksums unless \
                 AWS_REQUEST_CHECKSUM_CALCULATION is when_required",
            ),
            // 409 is a concurrent write of the same key, which may yet fail.
            (200 | 408 | 409 | 500.., _) | (_, "RequestTimeout" | "IncompleteBody") => {
                (Unavailable, "the store failed")
            }
            (_, "") => (Invalid, "the response is not an object store's; check the endpoint"),
            _ => return (Invalid, format!("the store refused the request: {}", self.message)),
        };
        (kind, cause.to_owned())
    }
}

impl fmt::Display for ErrorResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let space = if self.code.is_empty() { "" } else { " " };
        write!(f, "HTTP {}{space}{}", self.status.as_u16(), self.code)
    }
}

impl Error for ErrorResponse {}

fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |&error| error.source())
}

/// Returns the transport's own words, or else the library's innermost ones.
fn root_cause(error: &object_store::Error) -> String {
    let of_transport = causes(error).find_map(|cause| cause.downcast_ref::<HttpError>()?.source());
    let text = of_transport.or_else(|| causes(error).last()).map(ToString::to_string).unwrap_or_default();
    text.chars().filter(|c| !c.is_control()).take(QUOTED_CHARS).collect()
}

/// Explains the failure of a request that `action` describes.
pub(super) fn explain(action: &str, error: &object_store::Error) -> StoreError {
    match causes(error).find_map(|cause| cause.downcast_ref::<ErrorResponse>()) {
        Some(response) => {
            let (kind, cause) = response.classify();
            StoreError::new(kind, format!("{action}: {cause} ({response})"))
        }
        None => StoreError::new(Unavailable, format!("{action}: {}", root_cause(error))),
    }
}

/// Explains why a role has not provided credentials.
pub(super) fn no_credentials(provider: &str, fix: &str, error: &object_store::Error) -> StoreError {
    let cause = root_cause(error);
    StoreError::new(
        Denied,
        format!("cannot get {provider} credentials for a role ({cause}); {fix}, or give this machine a role"),
    )
}
