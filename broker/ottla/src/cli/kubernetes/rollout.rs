//! Whether Kubernetes can replace the pods without stopping a node that the cluster needs.
//!
//! A StatefulSet replaces outdated pods from the highest ordinal down, and waits for each to be ready. With
//! `podManagementPolicy: Parallel` it does not look at the pods below the one that it stops.

use std::collections::BTreeMap;

use ottla_admin::stopping::Impact;
use ottla_client::Client;
use serde_json::Value;

use super::{api::Api, release::Release};

#[derive(Clone, Copy, PartialEq)]
enum Pod {
    NotReady,
    Outdated,
    Current,
}

impl Pod {
    fn of(object: &Value, template: &str) -> Pod {
        let mut conditions = object["status"]["conditions"].as_array().into_iter().flatten();
        let is_ready =
            conditions.any(|condition| condition["type"] == "Ready" && condition["status"] == "True");
        if !is_ready || !object["metadata"]["deletionTimestamp"].is_null() {
            Pod::NotReady
        } else if object["metadata"]["annotations"]["ottla/template"] == template {
            Pod::Current
        } else {
            Pod::Outdated
        }
    }
}

/// The pod that would still be down when a ready one is stopped. A higher one is repaired first.
fn overlooked(pods: &[Pod]) -> Option<usize> {
    let first_stopped = pods.iter().rposition(|pod| *pod == Pod::Outdated)?;
    pods[..first_stopped].iter().position(|pod| *pod == Pod::NotReady)
}

/// `replicas` has the present number of pods of each role.
pub(super) async fn check(
    api: &Api,
    client: &Client,
    release: &Release,
    replicas: &BTreeMap<String, u64>,
) -> Result<(), String> {
    let labels = format!("ottla/node=true,app.kubernetes.io/instance={}", release.name);
    let objects = api.list(&release.collection("pods"), &labels).await?;
    for (role, nodes) in &release.nodes {
        let name = |index: u64| format!("{}-{role}-{}", release.name, nodes.first_id + index);
        let pod = |index| {
            let object = objects.iter().find(|object| object["metadata"]["name"] == name(index));
            object.map_or(Pod::NotReady, |object| Pod::of(object, &nodes.template))
        };
        let count = if role == "broker" { release.layout.brokers } else { release.layout.voters };
        let pods: Vec<Pod> = (0..replicas.get(role).copied().unwrap_or(count)).map(pod).collect();
        if let Some(index) = overlooked(&pods) {
            return Err(format!(
                "{} is not ready, and Kubernetes would stop another node meanwhile",
                name(index as u64)
            ));
        }
        if pods.contains(&Pod::NotReady) {
            continue;
        }
        for (node, _) in (nodes.first_id..).zip(&pods).filter(|(_, pod)| **pod == Pod::Outdated) {
            let impact = Impact::of(client, node as i32)
                .await
                .map_err(|e| format!("the cluster's health is unknown: {e}"))?;
            if !impact.obstacles.is_empty() {
                return Err(format!("node {node} cannot stop: {}", impact.obstacles.join("; ")));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{Pod::*, *};

    #[test]
    fn only_a_rollout_that_stops_a_second_node_is_refused() {
        assert_eq!(overlooked(&[NotReady, Outdated, Outdated]), Some(0));
        assert_eq!(overlooked(&[Outdated, NotReady, Outdated, NotReady]), Some(1));
        assert_eq!(overlooked(&[Outdated, Outdated, NotReady]), None, "the repair of a failed upgrade");
        assert_eq!(overlooked(&[NotReady, Current, Current]), None, "an upgrade that restarts nothing");
        assert_eq!(overlooked(&[NotReady; 3]), None, "the repair of a cluster that is down");
    }
}
