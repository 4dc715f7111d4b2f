//! Content negotiation, and the responses' envelope.

use std::io::Write;

use bytes::Bytes;
use flate2::{Compression, write::GzEncoder};
use ottla_http::{
    Response, StatusCode,
    header::{self, HeaderMap, HeaderName, HeaderValue},
};
use serde_json::json;

use crate::{
    error::{Error, Result, refuse},
    model::to_json,
};

/// In the order of our preference.
pub(crate) const TYPES: [&str; 3] =
    ["application/vnd.schemaregistry.v1+json", "application/vnd.schemaregistry+json", "application/json"];
/// Smaller responses are not worth compressing.
const GZIP_FROM_BYTES: usize = 8 << 10;

/// The items of a header, each with its `q`.
fn weighted(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = (&str, f32)> {
    headers
        .get_all(name)
        .into_iter()
        .flat_map(|value| value.to_str().unwrap_or_default().split_terminator(','))
        .map(|item| {
            let mut parts = item.split(';').map(str::trim);
            (
                parts.next().unwrap_or_default(),
                parts.find_map(|part| part.strip_prefix("q=")?.parse().ok()).unwrap_or(1.0),
            )
        })
}

/// The type of the response.
pub(crate) fn negotiate(headers: &HeaderMap, has_body: bool) -> Result<&'static str> {
    if has_body
        && let Some((sent, _)) = weighted(headers, header::CONTENT_TYPE).next()
        && !TYPES.iter().chain(&["application/octet-stream"]).any(|known| known.eq_ignore_ascii_case(sent))
    {
        refuse!(UnsupportedMediaType, "the body is declared as {sent}: send Content-Type: application/json");
    }
    let mut accepted = weighted(headers, header::ACCEPT).peekable();
    if accepted.peek().is_none() {
        return Ok(TYPES[0]);
    }
    let rank = |name: &str| {
        TYPES.iter().position(|known| known.eq_ignore_ascii_case(name)).or(matches!(
            name,
            "*/*" | "application/*" | "*"
        )
        .then_some(TYPES.len()))
    };
    match accepted
        .filter(|(_, q)| 0.0 < *q)
        .filter_map(|(name, q)| Some((q, rank(name)?)))
        .min_by(|a, b| b.0.total_cmp(&a.0).then(a.1.cmp(&b.1)))
    {
        Some((_, rank)) => Ok(TYPES.get(rank).unwrap_or(&TYPES[0])),
        None => refuse!(NotAcceptable, "the registry responds only with JSON: send Accept: application/json"),
    }
}

pub(crate) fn success(request: &HeaderMap, media_type: &'static str, body: Bytes) -> Response {
    if body.len() < GZIP_FROM_BYTES
        || !weighted(request, header::ACCEPT_ENCODING).any(|(name, q)| name == "gzip" && 0.0 < q)
    {
        return ottla_http::response(
            if body.is_empty() { StatusCode::NO_CONTENT } else { StatusCode::OK },
            media_type,
            body,
        );
    }
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    let compressed =
        encoder.write_all(&body).and_then(|()| encoder.finish()).expect("writing to memory succeeds");
    let mut response = ottla_http::response(StatusCode::OK, media_type, compressed);
    response.headers_mut().extend(
        [(header::CONTENT_ENCODING, "gzip"), (header::VARY, "Accept-Encoding")]
            .map(|(name, value)| (name, HeaderValue::from_static(value))),
    );
    response
}

pub(crate) fn refusal(status: StatusCode, code: u16, media_type: &'static str, message: &str) -> Response {
    ottla_http::response(status, media_type, to_json(&json!({ "error_code": code, "message": message })))
}

pub(crate) fn failure(error: &Error, media_type: &'static str) -> Response {
    refusal(
        StatusCode::from_u16(error.code.status()).expect("each code begins with a status"),
        error.code as u16,
        media_type,
        &error.message,
    )
}
