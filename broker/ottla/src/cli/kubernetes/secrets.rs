//! The release's secrets. Changes stay in memory until every check has passed.

use std::collections::BTreeMap;

use base64::prelude::*;
use ottla_http::Method;
use serde_json::{Value, json};

use super::{api::Api, release::Release};
use crate::cli::terminal::note;

/// A Secret of Kubernetes.
#[derive(Clone)]
pub(super) struct Secret(Value);

impl Secret {
    pub(super) fn bytes(&self, key: &str) -> Option<Vec<u8>> {
        BASE64_STANDARD.decode(self.0["data"][key].as_str()?).ok()
    }

    /// A missing key is empty.
    pub(super) fn text(&self, key: &str) -> String {
        String::from_utf8_lossy(&self.bytes(key).unwrap_or_default()).into_owned()
    }

    /// What a certificate was issued for.
    pub(super) fn request(&self) -> Option<&str> {
        self.0["metadata"]["annotations"]["ottla/request"].as_str()
    }
}

pub(super) enum Kind {
    Password,
    Authority,
    Certificate { request: String, expires: String },
}

/// The metadata of an object that the hook creates, and that outlives the release.
pub(super) fn kept_metadata(release: &Release, name: &str, component: &str) -> Value {
    let labels = json!({
        "app.kubernetes.io/name": "ottla",
        "app.kubernetes.io/instance": release.name,
        "app.kubernetes.io/component": component,
    });
    // Argo CD may take the instance label for its own, and would prune what the chart has not rendered.
    let annotations = json!({
        "helm.sh/resource-policy": "keep",
        "argocd.argoproj.io/sync-options": "Prune=false,Delete=false",
        "argocd.argoproj.io/compare-options": "IgnoreExtraneous",
    });
    json!({ "name": name, "labels": labels, "annotations": annotations })
}

pub(super) struct Secrets<'a> {
    api: &'a Api,
    release: &'a Release,
    /// By name. An authority sorts before its certificates, so an interrupted run leaves none without it.
    staged: BTreeMap<String, Secret>,
}

impl<'a> Secrets<'a> {
    pub(super) fn new(api: &'a Api, release: &'a Release) -> Secrets<'a> {
        Secrets { api, release, staged: BTreeMap::new() }
    }

    fn path(&self, name: &str) -> String {
        format!("{}/{name}", self.release.collection("secrets"))
    }

    pub(super) async fn get(&self, name: &str) -> Result<Option<Secret>, String> {
        match self.staged.get(name) {
            Some(staged) => Ok(Some(staged.clone())),
            None => Ok(self.api.get(&self.path(name)).await?.map(Secret)),
        }
    }

    pub(super) fn stage(&mut self, name: &str, kind: Kind, data: &[(&str, &str)]) {
        let (component, secret_type) = match kind {
            // As from `kubectl create secret generic`, so that a lost one can be restored that way.
            Kind::Password => ("password", "Opaque"),
            Kind::Authority | Kind::Certificate { .. } => ("certificate", "kubernetes.io/tls"),
        };
        let mut metadata = kept_metadata(self.release, name, component);
        let is_immutable = !matches!(kind, Kind::Certificate { .. });
        if let Kind::Certificate { request, expires } = kind {
            metadata["annotations"]["ottla/request"] = request.into();
            metadata["annotations"]["ottla/expires"] = expires.into();
        }
        let data: Value = data.iter().map(|(key, value)| (*key, BASE64_STANDARD.encode(value))).collect();
        let object =
            json!({ "metadata": metadata, "type": secret_type, "immutable": is_immutable, "data": data });
        self.staged.insert(name.into(), Secret(object));
    }

    /// Only certificates are ever replaced. Kubernetes refuses to create a secret that has appeared
    /// meanwhile.
    pub(super) async fn commit(self) -> Result<(), String> {
        for (name, secret) in &self.staged {
            let body = Some(&secret.0);
            if secret.request().is_some()
                && self.api.send(Method::PATCH, &self.path(name), body).await?.is_some()
            {
                note(format_args!("renewed the secret {name}"));
            } else {
                let created = self.api.send(Method::POST, &self.release.collection("secrets"), body).await?;
                created.ok_or("the namespace is gone")?;
                note(format_args!("created the secret {name}"));
            }
        }
        Ok(())
    }
}
