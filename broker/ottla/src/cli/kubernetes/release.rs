//! What the chart is about to install. `templates/hook-prepare.yaml` writes it from the values alone.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde_json::Value;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Release {
    /// The start of all objects' names.
    pub(super) name: String,
    pub(super) namespace: String,
    /// `RELEASE/CHART`, which stays the same if `name` changes.
    pub(super) owner: String,
    pub(super) layout: Layout,
    /// By role: `broker` or `controller`.
    pub(super) nodes: BTreeMap<String, Nodes>,
    /// By user.
    pub(super) logins: BTreeMap<String, Login>,
    /// The secret that encrypts the credentials of links, unless the values supply one.
    pub(super) link_secret: Option<String>,
    /// The secret of the certificate that clients see.
    pub(super) clients_secret: String,
    /// Those that are neither supplied nor left to cert-manager.
    pub(super) certificates: Vec<CertificateRequest>,
    /// The files that nodes have from secrets, by path.
    pub(super) files: BTreeMap<String, SecretKey>,
    /// Whether nodes have further volumes or variables, whose sources may be installed together with them.
    pub(super) has_extras: bool,
    pub(super) checks_settings: bool,
    pub(super) topics: BTreeSet<String>,
    /// The options of `ottla cluster scale`, unless draining is turned off.
    pub(super) drain: Option<Vec<String>>,
}

/// What a later upgrade is compared with. Earlier charts have stored it in this form too.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Layout {
    pub(super) brokers: u64,
    pub(super) voters: u64,
    pub(super) separate: bool,
    pub(super) broker_storage: Value,
    pub(super) controller_storage: Value,
    pub(super) nodes_secret: String,
    pub(super) secrets: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Nodes {
    pub(super) first_id: u64,
    pub(super) log_dirs: String,
    /// The checksum of the pod template, which each pod has in the annotation `ottla/template`.
    pub(super) template: String,
}

#[derive(Deserialize)]
pub(super) struct Login {
    pub(super) secret: String,
    /// The name of the user's own secret, if there is one.
    pub(super) given: Option<String>,
    /// The key of the values that names such a secret.
    pub(super) value: String,
}

#[derive(Deserialize)]
pub(super) struct CertificateRequest {
    pub(super) secret: String,
    /// `nodes` or `clients`. Nodes have their own, so that nothing issued for clients can identify a node.
    pub(super) authority: String,
    pub(super) subject: String,
    pub(super) names: Vec<String>,
    pub(super) days: i64,
    pub(super) renewal: String,
}

#[derive(Deserialize)]
pub(super) struct SecretKey {
    pub(super) secret: String,
    pub(super) key: String,
}

impl Release {
    /// The API's path of a collection in the release's namespace.
    pub(super) fn collection(&self, resource: &str) -> String {
        let group = match resource {
            "statefulsets" => "apis/apps",
            "jobs" => "apis/batch",
            _ => "api",
        };
        format!("/{group}/v1/namespaces/{}/{resource}", self.namespace)
    }

    /// The API's path of the object `NAME-suffix`.
    pub(super) fn object(&self, resource: &str, suffix: &str) -> String {
        format!("{}/{}-{suffix}", self.collection(resource), self.name)
    }
}
