//! Finds the installed cluster, and refuses changes that it cannot follow.

use std::collections::BTreeMap;

use ottla_core::collect::CollectTree;
use serde_json::Value;

use super::{
    api::Api,
    release::{Layout, Release},
};
use crate::cli::Failure;

/// A cluster that runs, or whose volumes have outlived its release.
pub(super) struct Installed {
    pub(super) layout: Layout,
    /// The number of pods of each role that has a StatefulSet.
    pub(super) replicas: BTreeMap<String, u64>,
}

impl Installed {
    pub(super) async fn find(api: &Api, release: &Release) -> Result<Option<Installed>, Failure> {
        let sets = api.list(&release.collection("statefulsets"), "app.kubernetes.io/name=ottla").await?;
        let set = |role: &str| {
            sets.iter().find(|set| set["metadata"]["name"] == format!("{}-{role}", release.name))
        };
        let count = |role: &str| Some((role.to_owned(), set(role)?["spec"]["replicas"].as_u64()?));
        let replicas: BTreeMap<_, _> = ["broker", "controller"].into_iter().filter_map(count).collect_tree();
        let formed = api.get(&release.object("configmaps", "formed")).await?.unwrap_or_default();
        let stored = set("broker")
            .map_or(&formed["data"]["layout"], |set| &set["metadata"]["annotations"]["ottla/layout"]);
        if set("broker").is_none() {
            sets.iter().try_for_each(|set| refuse_renaming(set, "-broker", release))?;
        }
        if stored.is_null() {
            let helm_release = release.owner.split('/').next().unwrap_or_default();
            let earlier =
                api.get(&format!("{}/{helm_release}-formed", release.collection("configmaps"))).await?;
            refuse_renaming(&earlier.unwrap_or_default(), "-formed", release)?;
        }
        let Some(stored) = stored.as_str() else { return Ok(None) };
        let mut layout: Layout =
            serde_json::from_str(stored).map_err(|e| format!("the stored layout is invalid: {e}"))?;
        let size = api.get(&release.object("configmaps", "size")).await?.unwrap_or_default();
        let started = size["data"]["brokers"].as_str().and_then(|count| count.parse().ok()).unwrap_or(0);
        layout.brokers = replicas.get("broker").copied().unwrap_or(layout.brokers.max(started));
        Ok(Some(Installed { layout, replicas }))
    }

    pub(super) fn is_running(&self) -> bool {
        self.replicas.contains_key("broker")
    }

    pub(super) fn check_change(&self, release: &Release) -> Result<(), String> {
        match self.obstacle(release) {
            None => Ok(()),
            Some(why) if self.is_running() => Err(why),
            Some(why) => Err(format!(
                "{why}. To start a new cluster instead, delete the volumes and the ConfigMap {}-formed",
                release.name
            )),
        }
    }

    fn obstacle(&self, release: &Release) -> Option<String> {
        let old = &self.layout;
        let new = &release.layout;
        let disks = |layout: &Layout| layout.broker_storage["disks"].as_u64().unwrap_or(1);
        let volumes = [
            ("broker", &old.broker_storage, &new.broker_storage),
            ("controller", &old.controller_storage, &new.controller_storage),
        ];
        let changed_volumes =
            volumes.into_iter().find(|(role, old, new)| self.replicas.contains_key(*role) && old != new);
        Some(if old.voters != new.voters {
            format!(
                "controllers.count: the cluster was formed with {} voters, and the chart cannot change the quorum",
                old.voters
            )
        } else if old.separate != new.separate {
            format!(
                "controllers.separate: the cluster was formed with {}, and the other pods do not have its metadata",
                old.separate
            )
        } else if disks(new) < disks(old) {
            format!(
                "brokers.storage.disks: the brokers have {}, and would all lose the replicas on the others",
                disks(old)
            )
        } else if new.brokers < old.brokers && !self.is_running() {
            format!(
                "brokers.count: the volumes of {} brokers may hold replicas: start that many, and lower the count afterwards",
                old.brokers
            )
        } else if new.brokers < old.brokers && release.drain.is_none() {
            "brokers.count: removing brokers would lose their replicas without scaling.drainHook=true".into()
        } else if let Some((role, old, _)) = changed_volumes {
            format!(
                "{role}s.storage: Kubernetes cannot change the volumes of a StatefulSet, which has {old}. See \
                 \"Change the volumes\" in docs/operations/kubernetes.md"
            )
        } else if self.is_running() && old.nodes_secret != new.nodes_secret {
            format!(
                "tls: the nodes use the secret {}, and would not trust restarted nodes with {}. Uninstall the \
                 release, which keeps its data, and install it with the new values",
                old.nodes_secret, new.nodes_secret
            )
        } else {
            return None;
        })
    }
}

/// Under another name, the release would replace its cluster with an empty one.
fn refuse_renaming(object: &Value, suffix: &str, release: &Release) -> Result<(), String> {
    let Some(name) = object["metadata"]["name"].as_str().and_then(|name| name.strip_suffix(suffix)) else {
        return Ok(());
    };
    let is_own = match object["metadata"]["annotations"]["ottla/owner"].as_str() {
        Some(owner) => owner == release.owner,
        // Earlier charts always used the release's name.
        None => release.owner.split('/').next() == Some(name),
    };
    if is_own {
        return Err(format!(
            "the cluster is named {name}, and {} would be a new, empty one: set fullnameOverride={name}",
            release.name
        ));
    }
    Ok(())
}
