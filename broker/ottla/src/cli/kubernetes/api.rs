//! Requests to the Kubernetes API, as the pod's service account.

use std::{env, fs, time::Duration};

use ottla_core::env::{Env, net::join_address};
use ottla_http::{Method, StatusCode, client::Endpoint, header};
use ottla_net::env::{TokioEnv, read_config_file};
use ottla_security::Properties;
use serde_json::Value;

/// Where the kubelet mounts the credentials of the pod's service account.
const ACCOUNT_DIR: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// A new pod's network and permissions can take some seconds to work.
const RETRY_FOR: Duration = Duration::from_secs(30);
const RETRY_PAUSE: Duration = Duration::from_secs(1);

pub(super) struct Api {
    env: TokioEnv,
    url: String,
    trust: Properties,
}

impl Api {
    pub(super) fn of_this_pod(env: &TokioEnv) -> Result<Api, String> {
        let (Ok(host), Ok(port)) = (env::var("KUBERNETES_SERVICE_HOST"), env::var("KUBERNETES_SERVICE_PORT"))
        else {
            return Err(
                "KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set, so this is no pod".into()
            );
        };
        let path = format!("{ACCOUNT_DIR}/ca.crt");
        let authority = fs::read_to_string(&path)
            .map_err(|e| format!("{path}: {e}: mount the service account (automountServiceAccountToken)"))?;
        let trust = [("ssl.truststore.type", "PEM"), ("ssl.truststore.certificates", &*authority)]
            .into_iter()
            .collect();
        Ok(Api { env: env.clone(), url: format!("https://{}", join_address(&host, port)), trust })
    }

    /// Returns an object, or `None` if it does not exist. Failures are retried for a while.
    pub(super) async fn get(&self, path: &str) -> Result<Option<Value>, String> {
        let deadline = self.env.now() + RETRY_FOR;
        let mut reported = String::new();
        loop {
            match self.send(Method::GET, path, None).await {
                Err(why) if self.env.now() < deadline => {
                    if why != reported {
                        tracing::warn!("a request to Kubernetes failed, retrying: {why}");
                    }
                    reported = why;
                    self.env.sleep(RETRY_PAUSE).await;
                }
                result => return result,
            }
        }
    }

    /// Returns the objects of a collection that have these labels.
    pub(super) async fn list(&self, path: &str, labels: &str) -> Result<Vec<Value>, String> {
        let mut list = self.get(&format!("{path}?labelSelector={labels}")).await?.unwrap_or_default();
        serde_json::from_value(list["items"].take()).map_err(|e| format!("{path} is not a list: {e}"))
    }

    /// Sends one request. Returns `None` if the object does not exist.
    pub(super) async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Option<Value>, String> {
        let file = format!("{ACCOUNT_DIR}/token");
        let token = fs::read_to_string(&file).map_err(|e| format!("{file}: {e}"))?;
        let bearer =
            format!("Bearer {}", token.trim()).parse().map_err(|_| format!("{file} holds no token"))?;
        let endpoint = Endpoint::new(&format!("{}{path}", self.url), &self.trust, &read_config_file)?;
        let kind = if method == Method::PATCH { "application/merge-patch+json" } else { "application/json" };
        let mut request = endpoint.request(method, body.map(Value::to_string).unwrap_or_default());
        request.headers_mut().insert(header::AUTHORIZATION, bearer);
        request.headers_mut().insert(header::CONTENT_TYPE, header::HeaderValue::from_static(kind));
        let response =
            endpoint.send(&self.env, request).await.map_err(|why| format!("{}: {why}", endpoint.url()))?;
        let object = serde_json::from_slice::<Value>(response.body());
        match response.status() {
            status if status.is_success() => object.map(Some).map_err(|e| format!("invalid response: {e}")),
            StatusCode::NOT_FOUND => Ok(None),
            status => Err(format!(
                "{} responded with {status}: {}",
                endpoint.url(),
                object.unwrap_or_default()["message"].as_str().unwrap_or_default()
            )),
        }
    }
}
