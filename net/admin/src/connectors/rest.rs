//! Calls the REST API of a Connect worker, which may be Ottla's or Kafka's.

use std::time::Duration;

use ottla_client::Env;
use ottla_http::{
    Method, Response, Uri,
    client::Endpoint,
    header::{self, HeaderMap, HeaderValue},
};
use serde_json::Value;

use crate::operation::{Error, ErrorKind};

pub(super) const NO_WORKER: &str = "no worker responds";
const LACKS_COMMAND: &str = "lacks this command, which is for the connectors of Ottla's own worker: \
    see docs/guides/java-connectors.md";
const OWN_COMMANDS: [&str; 4] = ["/snapshot", "/verify", "/repair", "/dismiss"];
const CONNECT_EVERY: Duration = Duration::from_millis(100);

/// The path of a connector, followed by `rest`.
pub fn path(name: &str, rest: &str) -> String {
    format!("/connectors/{}{rest}", ottla_serde::escaped(name))
}

/// A client of a JSON API.
#[derive(Clone)]
pub struct RestClient<E: Env> {
    pub(super) env: E,
    endpoint: Endpoint,
    /// Sent with each request, such as the credentials.
    pub headers: HeaderMap,
    /// How long a refused connection is retried, for a worker that is starting.
    pub start_timeout: Duration,
    /// Appended to the error if no worker responds.
    pub unreachable_hint: &'static str,
    /// Appended to the error if the worker asks for credentials.
    pub login_hint: &'static str,
}

impl<E: Env> RestClient<E> {
    /// A client without credentials or retries.
    pub fn new(env: E, endpoint: Endpoint) -> RestClient<E> {
        let headers = HeaderMap::new();
        RestClient {
            env,
            endpoint,
            headers,
            start_timeout: Duration::ZERO,
            unreachable_hint: "",
            login_hint: "",
        }
    }

    /// Sends a request, and returns the response whatever its status.
    ///
    /// # Errors
    /// No response has arrived, or the path is too long.
    pub async fn send(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Response, Error> {
        let uri = format!("{}{path}", self.endpoint.url().path().trim_end_matches('/'));
        let uri = uri.parse::<Uri>().map_err(|_| Error::invalid("the name is too long"))?;
        let body = body.map(Value::to_string).unwrap_or_default();
        let deadline = self.env.now() + self.start_timeout;
        loop {
            let mut request = self.endpoint.request(method.clone(), body.clone());
            *request.uri_mut() = uri.clone();
            *request.headers_mut() = self.headers.clone();
            request.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
            match self.endpoint.send(&self.env, request).await {
                Err(why) if why.contains("refused") && self.env.now() < deadline => {
                    self.env.sleep(CONNECT_EVERY).await
                }
                sent => return sent.map_err(|why| Error::new(ErrorKind::Unavailable, why)),
            }
        }
    }

    /// Calls a worker. Returns null for a response without a body.
    ///
    /// # Errors
    /// No worker responds, or it refuses.
    pub async fn call(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Value, Error> {
        let url = self.endpoint.url();
        let response = match self.send(method, path, body).await {
            Err(why) if why.kind == ErrorKind::Unavailable => {
                let message = format!("{NO_WORKER} at {url}: {why}{}", self.unreachable_hint);
                return Err(why.worded(message));
            }
            sent => sent?,
        };
        let status = response.status();
        let body = match serde_json::from_slice::<Value>(response.body()) {
            _ if status.is_success() && response.body().is_empty() => return Ok(Value::Null),
            Ok(body) if status.is_success() => return Ok(body),
            body => body.unwrap_or_default(),
        };
        let Some(message) = body["message"].as_str() else {
            let why = format!("{url} responds with {status}, and not as a Connect worker would");
            return Err(Error::new(ErrorKind::Unavailable, why));
        };
        let message = message.split("\nYou can also find").next().unwrap_or(message);
        Err(match status.as_u16() {
            404 if message.starts_with("HTTP 404") && OWN_COMMANDS.iter().any(|own| path.ends_with(own)) => {
                Error::new(ErrorKind::Unsupported, format!("the worker at {url} {LACKS_COMMAND}"))
            }
            401 => Error::new(ErrorKind::Denied, format!("{message}{}", self.login_hint)),
            _ if message.contains("in the STOPPED state") => {
                Error::invalid("the connector runs: use `ottla connect stop` first")
            }
            403 => Error::new(ErrorKind::Denied, message),
            404 => Error::missing(message),
            500.. => Error::new(ErrorKind::Unavailable, message),
            _ => Error::invalid(message),
        })
    }

    /// Reads from a worker.
    ///
    /// # Errors
    /// Fails like [`call`](Self::call).
    pub async fn get(&self, path: &str) -> Result<Value, Error> {
        self.call(Method::GET, path, None).await
    }
}
