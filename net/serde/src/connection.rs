//! The addresses and credentials of a registry, and one request to any of its instances.

use std::{
    sync::atomic::{AtomicUsize, Ordering},
    time::Duration,
};

use bytes::Bytes;
use ottla_client::{Env, security::Properties};
use ottla_http::{
    Method, Response, basic_authorization,
    client::Endpoint,
    header::{self, HeaderValue},
};
use serde::Deserialize;

use crate::{Error, Result};

/// Longer than a registry tries to store a change.
const TIMEOUT: Duration = Duration::from_secs(35);
const RESPONSE_MAX_BYTES: usize = 64 << 20;
const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";

pub(crate) struct Connection {
    instances: Vec<Endpoint>,
    /// The instance that has responded last.
    preferred: AtomicUsize,
    authorization: Option<HeaderValue>,
}

impl Connection {
    /// The keys of `properties` lack the prefix `schema.registry.`.
    pub(crate) fn new(env: &impl Env, properties: &Properties) -> Result<Connection, String> {
        let endpoint = |url| {
            let mut endpoint = Endpoint::new(url, properties, &|path| env.read_config_file(path))
                .map_err(|why| format!("schema.registry.url: {why}"))?;
            (endpoint.timeout, endpoint.body_max_bytes) = (TIMEOUT, RESPONSE_MAX_BYTES);
            Ok(endpoint)
        };
        let instances =
            properties.list("url").into_iter().map(endpoint).collect::<Result<Vec<_>, String>>()?;
        if instances.is_empty() {
            return Err("schema.registry.url: give a URL such as http://127.0.0.1:8081".into());
        }
        let authorization =
            match (properties.get("basic.auth.user.info"), properties.get("bearer.auth.token")) {
                (Some(info), _) => {
                    let (user, password) =
                        info.split_once(':').ok_or("basic.auth.user.info: write USER:PASSWORD")?;
                    Some(basic_authorization(user, &password.into()))
                }
                (None, Some(token)) => Some(
                    format!("Bearer {token}")
                        .parse()
                        .map_err(|_| "bearer.auth.token: it has control characters")?,
                ),
                (None, None) => None,
            };
        Ok(Connection { instances, preferred: 0.into(), authorization })
    }

    /// Tries each instance once.
    pub(crate) async fn send(
        &self,
        env: &impl Env,
        method: Method,
        path: &str,
        body: Bytes,
    ) -> Result<Bytes> {
        let (first, mut result) = (self.preferred.load(Ordering::Relaxed), Ok(Bytes::new()));
        for at in (first..self.instances.len()).chain(0..first) {
            let (instance, url) = (&self.instances[at], self.instances[at].url());
            let mut request = instance.request(method.clone(), body.clone());
            *request.uri_mut() = format!("{}{path}", url.path().trim_end_matches('/'))
                .parse()
                .map_err(|e| Error::Config(format!("the path is invalid: {e}")))?;
            request.headers_mut().extend(
                [header::CONTENT_TYPE, header::ACCEPT]
                    .map(|name| (name, HeaderValue::from_static(MEDIA_TYPE))),
            );
            request
                .headers_mut()
                .extend(self.authorization.clone().map(|value| (header::AUTHORIZATION, value)));
            result = instance
                .send(env, request)
                .await
                .map_err(|why| Error::Unreachable(format!("{url}: {why}")))
                .and_then(|response| body_of(url, response));
            if !result.as_ref().is_err_and(Error::is_retriable) {
                self.preferred.store(at, Ordering::Relaxed);
                break;
            }
        }
        result
    }
}

fn body_of(url: &ottla_http::Uri, response: Response) -> Result<Bytes> {
    #[derive(Deserialize)]
    struct Refusal {
        error_code: u32,
        message: String,
    }
    let status = response.status();
    if status.is_success() {
        return Ok(response.into_body());
    }
    Err(match serde_json::from_slice(response.body()) {
        Ok(Refusal { error_code, message }) => Error::Registry(error_code, message),
        Err(_) => Error::Registry(
            status.as_u16().into(),
            format!("{url} responds with {status}: check that it is a schema registry"),
        ),
    })
}
