//! HTTP/1.1 over the environment's streams: one server for all of Ottla's endpoints, and a small client.
//!
//! The server enforces the limits, terminates TLS and has a request authenticated before it reads the body. A
//! [`Service`](server::Service) only sees whole requests.
#![forbid(unsafe_code)]

pub mod client;
mod credentials;
pub mod exposure;
mod host;
mod places;
pub mod server;

pub use credentials::{Credentials, Peer, basic_authorization};
pub use hyper::{Method, StatusCode, Uri, header, http::request::Parts};

/// A request with its whole body.
pub type Request = hyper::Request<bytes::Bytes>;
/// A response with its whole body.
pub type Response = hyper::Response<bytes::Bytes>;

/// A response with a body of the given media type.
pub fn response(status: StatusCode, media_type: &'static str, body: impl Into<bytes::Bytes>) -> Response {
    let mut response = Response::new(body.into());
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, header::HeaderValue::from_static(media_type));
    response
}

/// A response in plain text.
pub fn text(status: StatusCode, body: impl Into<bytes::Bytes>) -> Response {
    response(status, "text/plain; charset=utf-8", body)
}
