//! The forms of requests and responses.

use std::{collections::BTreeMap, fmt};

use ottla_client::ClientError;
use ottla_http::{Request, Response, StatusCode, header};
use serde::de::DeserializeOwned;
use serde_json::{Value as Json, json};

use crate::{Config, Error};

pub(super) type Reply = Result<Response, Refusal>;

#[derive(Clone)]
pub(super) struct Refusal {
    pub(super) status: u16,
    pub(super) message: String,
}

impl Refusal {
    pub(super) fn new(status: u16, message: impl fmt::Display) -> Refusal {
        Refusal { status, message: message.to_string() }
    }

    pub(super) fn plain(status: StatusCode) -> Refusal {
        Refusal::new(status.as_u16(), format_args!("HTTP {status}"))
    }

    pub(super) fn not_found(name: &str) -> Refusal {
        Refusal::new(404, format_args!("Connector {name} not found"))
    }
}

impl From<Refusal> for Response {
    fn from(Refusal { status, message }: Refusal) -> Response {
        json_response(status, &json!({"error_code": status, "message": message}))
    }
}

impl From<ClientError> for Refusal {
    fn from(e: ClientError) -> Refusal {
        Refusal::new(if e.is_retriable() { 503 } else { 500 }, e)
    }
}

impl From<Error> for Refusal {
    fn from(e: Error) -> Refusal {
        Refusal::new(500, e)
    }
}

pub(super) fn json_response(status: u16, body: &Json) -> Response {
    ottla_http::response(
        StatusCode::from_u16(status).expect("the code is valid"),
        "application/json",
        body.to_string(),
    )
}

pub(super) fn ok(body: Json) -> Reply {
    Ok(json_response(200, &body))
}

pub(super) fn empty(status: StatusCode) -> Reply {
    let mut response = Response::default();
    *response.status_mut() = status;
    Ok(response)
}

/// The settings in a request. Null removes one.
pub(super) type Settings = BTreeMap<String, Json>;

/// Applies settings to a configuration. Numbers and booleans become text.
pub(super) fn patched(mut config: Config, settings: &Settings) -> Result<Config, Refusal> {
    for (name, value) in settings {
        match value {
            Json::Null => config.0.remove(name),
            Json::String(text) => config.0.insert(name.clone(), text.clone()),
            Json::Bool(_) | Json::Number(_) => config.0.insert(name.clone(), value.to_string()),
            _ => return Err(Refusal::new(400, format_args!("The value of {name} must be a string"))),
        };
    }
    Ok(config)
}

/// A request that accepts JSON.
pub(super) struct Call<'a>(&'a Request);

impl<'a> Call<'a> {
    pub(super) fn new(request: &'a Request) -> Result<Call<'a>, Refusal> {
        let (call, types) = (Call(request), ["application/json", "application/*", "*/*"]);
        let accepts =
            call.header(header::ACCEPT).is_none_or(|accepted| types.iter().any(|one| accepted.contains(one)));
        if accepts { Ok(call) } else { Err(Refusal::plain(StatusCode::NOT_ACCEPTABLE)) }
    }

    pub(super) fn header(&self, name: header::HeaderName) -> Option<String> {
        Some(self.0.headers().get(name)?.to_str().ok()?.to_lowercase())
    }

    pub(super) fn query(&self, name: &str) -> impl Iterator<Item = String> {
        form_urlencoded::parse(self.0.uri().query().unwrap_or_default().as_bytes())
            .filter(move |(own, _)| own == name)
            .map(|(_, value)| value.into())
    }

    pub(super) fn has(&self, name: &str, value: &str) -> bool {
        self.query(name).any(|given| given.eq_ignore_ascii_case(value))
    }

    pub(super) fn body<T: DeserializeOwned>(&self) -> Result<T, Refusal> {
        if self.header(header::CONTENT_TYPE).is_none_or(|given| !given.starts_with("application/json")) {
            return Err(Refusal::new(
                415,
                "HTTP 415 Unsupported Media Type: send Content-Type: application/json",
            ));
        }
        let body = self.0.body().strip_prefix("\u{feff}".as_bytes()).unwrap_or(self.0.body());
        let invalid =
            |why: &dyn fmt::Display| Refusal::new(400, format_args!("The request is invalid: {why}"));
        if !body.trim_ascii_start().starts_with(b"{") {
            return Err(invalid(&"its body must be a JSON object"));
        }
        serde_json::from_slice(body).map_err(|e| invalid(&e))
    }
}
