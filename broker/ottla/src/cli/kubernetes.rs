//! Reads a broker's rack from a label of the Kubernetes node that runs its pod.

use std::{env, fs, time::Duration};

use ottla_broker::StartError;
use ottla_core::{
    config::BrokerConfig,
    env::{Env, net::join_address},
};
use ottla_http::{Method, StatusCode, client::Endpoint, header};
use ottla_net::env::{TokioEnv, read_config_file};
use ottla_security::Properties;
use serde_json::Value;

const NODE: &str = "ottla.kubernetes.node";
const RACK: &str = "broker.rack";
/// Where the kubelet mounts the credentials of the pod's service account.
const ACCOUNT_DIR: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// A new pod's network and permissions can take some seconds to work.
const RETRY_FOR: Duration = Duration::from_secs(30);
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Sets `broker.rack`, if the settings name a Kubernetes node and no rack.
///
/// # Errors
/// The process does not run in a pod, or the API does not show the node.
pub(super) async fn find_rack(env: &TokioEnv, config: &mut BrokerConfig) -> Result<(), StartError> {
    let [node, label, rack] = [NODE, "ottla.kubernetes.rack.label", RACK]
        .map(|name| config.get(name).unwrap_or_default().to_owned());
    if node.is_empty() || !rack.is_empty() || config.list("process.roles") == ["controller"] {
        return Ok(());
    }
    let endpoint = endpoint(&node).map_err(|why| StartError::Refused(format!("{NODE}: {why}")))?;
    let (deadline, mut reported) = (env.now() + RETRY_FOR, String::new());
    let object = loop {
        match get(env, &endpoint).await {
            Ok(object) => break object,
            Err(why) if deadline <= env.now() => {
                let doing = format!("reading the rack from the Kubernetes node {node} ({NODE})");
                return Err(StartError::Failed { doing, source: std::io::Error::other(why) });
            }
            Err(why) if why != reported => {
                tracing::warn!("reading the Kubernetes node {node} failed, retrying: {why}");
                reported = why;
            }
            Err(_) => {}
        }
        env.sleep(RETRY_PAUSE).await;
    };
    match object["metadata"]["labels"][&label].as_str().filter(|rack| !rack.is_empty()) {
        Some(rack) => {
            tracing::info!("the rack is {rack}, from the label {label} of the Kubernetes node {node}");
            config.set(RACK, rack).map_err(|e| StartError::Refused(e.to_string()))?;
        }
        None => tracing::warn!(
            "the Kubernetes node {node} has no label {label}, so this broker has no rack and replicas are not \
             spread over zones: label the node, or set {RACK}"
        ),
    }
    Ok(())
}

fn endpoint(node: &str) -> Result<Endpoint, String> {
    if !node.chars().all(|c| c.is_ascii_alphanumeric() || "-.".contains(c)) {
        return Err(format!(
            "'{}' is not the name of a node: use the pod's spec.nodeName",
            node.escape_debug()
        ));
    }
    let (Ok(host), Ok(port)) = (env::var("KUBERNETES_SERVICE_HOST"), env::var("KUBERNETES_SERVICE_PORT"))
    else {
        return Err(format!(
            "KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set: outside a pod, set {RACK} instead"
        ));
    };
    let path = format!("{ACCOUNT_DIR}/ca.crt");
    let authority = fs::read_to_string(&path)
        .map_err(|e| format!("{path}: {e}: mount the service account (automountServiceAccountToken)"))?;
    let trust: Properties =
        [("ssl.truststore.type", "PEM"), ("ssl.truststore.certificates", &*authority)].into_iter().collect();
    let url = format!("https://{}/api/v1/nodes/{node}", join_address(&host, port));
    Endpoint::new(&url, &trust, &read_config_file)
}

async fn get(env: &TokioEnv, endpoint: &Endpoint) -> Result<Value, String> {
    let path = format!("{ACCOUNT_DIR}/token");
    let token = fs::read_to_string(&path).map_err(|e| format!("{path}: {e}"))?;
    let bearer: header::HeaderValue =
        format!("Bearer {}", token.trim()).parse().map_err(|_| format!("{path} holds no token"))?;
    let mut request = endpoint.request(Method::GET, "");
    request.headers_mut().insert(header::AUTHORIZATION, bearer);
    let response = endpoint.send(env, request).await.map_err(|why| format!("{}: {why}", endpoint.url()))?;
    match response.status() {
        StatusCode::OK => {
            serde_json::from_slice(response.body()).map_err(|e| format!("invalid response: {e}"))
        }
        StatusCode::FORBIDDEN => Err(format!(
            "the service account may not read it: bind it to a ClusterRole with `get` on `nodes`, or set {RACK}"
        )),
        status => Err(format!("{} responded with {status}", endpoint.url())),
    }
}
