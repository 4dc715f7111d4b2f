//! Where the tokens of OAUTHBEARER come from.

use std::time::Duration;

use futures_util::future::BoxFuture;
use ottla_base::{
    env::{Env, ReadFile},
    errors::ErrorCode,
    secret::Secret,
    text::decode_text,
    types::{Mono, Timestamp},
};
use ottla_http::{
    Method, StatusCode, basic_authorization,
    client::{Endpoint, file_path},
    header::{self, HeaderValue},
};
use ottla_security::{
    Properties,
    sasl::{Jaas, jwt::unverified_claims},
};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use tokio::sync::Mutex;

use crate::ClientError;

const URL: &str = "sasl.oauthbearer.token.endpoint.url";

pub(crate) enum Tokens {
    /// A file that another program keeps up to date.
    File(String),
    Issuer(Box<Issuer>),
    Provider(Box<dyn Fn() -> BoxFuture<'static, Result<Secret, ClientError>> + Send + Sync>),
}

/// The client credentials grant (RFC 6749, section 4.4).
pub(crate) struct Issuer {
    endpoint: Endpoint,
    authorization: HeaderValue,
    form: String,
    /// The last token, and until when it is reused.
    cached: Mutex<(Secret, Mono)>,
}

impl Tokens {
    pub(super) fn read(properties: &Properties, jaas: &Jaas, files: ReadFile<'_>) -> Result<Tokens, String> {
        let url = properties.get(URL).ok_or(format!(
            "{URL}: OAUTHBEARER needs the issuer's token URL, or a token file as file:PATH"
        ))?;
        if let Some(path) = file_path(url) {
            return Ok(Tokens::File(path));
        }
        let encode = |text: &str| utf8_percent_encode(text, NON_ALPHANUMERIC).to_string();
        let credential = |name: &str, option| {
            let (key, of_librdkafka) = (
                format!("sasl.oauthbearer.client.credentials.client.{name}"),
                format!("sasl.oauthbearer.client.{name}"),
            );
            let value = properties
                .get(&key)
                .or(properties.get(&of_librdkafka))
                .or(jaas.get(option))
                .ok_or(format!("{key}: the issuer needs this setting"))?;
            Ok::<_, String>(if properties.get("sasl.oauthbearer.header.urlencode") == Some("true") {
                encode(value)
            } else {
                value.into()
            })
        };
        let scope = properties.get("sasl.oauthbearer.scope").or(jaas.get("scope"));
        Ok(Tokens::Issuer(Box::new(Issuer {
            endpoint: Endpoint::new(url, &jaas.properties(), files).map_err(|why| format!("{URL}: {why}"))?,
            authorization: basic_authorization(
                &credential("id", "clientId")?,
                &credential("secret", "clientSecret")?.into(),
            ),
            form: format!(
                "grant_type=client_credentials{}",
                scope.map(|scope| format!("&scope={}", encode(scope))).unwrap_or_default()
            ),
            cached: Mutex::default(),
        })))
    }

    pub(crate) async fn current(&self, env: &impl Env) -> Result<Secret, ClientError> {
        match self {
            Tokens::File(path) => {
                let invalid = |why: String| ClientError::Misuse(format!("{URL}: {path}: {why}"));
                let bytes = env.read_config_file(path).map_err(|e| invalid(e.to_string()))?;
                Ok(decode_text(&bytes).map_err(invalid)?.trim().into())
            }
            Tokens::Issuer(issuer) => issuer.token(env).await,
            Tokens::Provider(provider) => provider().await,
        }
    }
}

impl Issuer {
    async fn token(&self, env: &impl Env) -> Result<Secret, ClientError> {
        let (mut cached, url) = (self.cached.lock().await, self.endpoint.url());
        if env.now() < cached.1 {
            return Ok(cached.0.clone());
        }
        let mut request = self.endpoint.request(Method::POST, self.form.clone());
        request.headers_mut().extend([
            (header::AUTHORIZATION, self.authorization.clone()),
            (header::CONTENT_TYPE, HeaderValue::from_static("application/x-www-form-urlencoded")),
            (header::ACCEPT, HeaderValue::from_static("application/json")),
        ]);
        let unavailable = |why: String| ClientError::Connect(format!("the token issuer {url}: {why}"));
        let response = self.endpoint.send(env, request).await.map_err(unavailable)?;
        let (status, body) =
            (response.status(), serde_json::from_slice::<Value>(response.body()).unwrap_or_default());
        if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS {
            return Err(unavailable(status.to_string()));
        }
        let Some(token) = body["access_token"].as_str() else {
            let why = format!(
                "the issuer {url} gave no token ({status}, {:.100}): check the client id, secret and scope",
                body["error"].as_str().unwrap_or("no reason")
            );
            return Err(ClientError::Broker(ErrorCode::SaslAuthenticationFailed, why));
        };
        // A session ends with its token, so a new session needs a token with some time left.
        let lifetime = lifetime(&body["expires_in"], token, env.wall());
        *cached = (token.into(), env.now() + lifetime / 2);
        Ok(token.into())
    }
}

/// For how long a new token is valid, at most a day. `expires_in` is optional, and some issuers write it as a string.
fn lifetime(expires_in: &Value, token: &str, now: Timestamp) -> Duration {
    let stated = expires_in.as_f64().or_else(|| expires_in.as_str()?.parse().ok());
    let claimed = || Some(unverified_claims(token)?["exp"].as_f64()? - now.0 as f64 / 1e3);
    Duration::from_secs((stated.or_else(claimed).unwrap_or(0.0) as u64).min(86_400))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_token_without_expires_in_lasts_until_its_own_expiry() {
        // The claims are {"exp":1600}.
        let jwt = "e30.eyJleHAiOjE2MDB9.";
        for (expires_in, token, now_ms, seconds) in [
            (json!(60), jwt, 0, 60),
            (json!("60"), "opaque", 0, 60),
            (Value::Null, jwt, 1_000_000, 600),
            (Value::Null, jwt, 2_000_000, 0),
            (Value::Null, "opaque", 0, 0),
        ] {
            assert_eq!(lifetime(&expires_in, token, Timestamp(now_ms)).as_secs(), seconds);
        }
    }
}
