//! Says whether all is well, and if not, why. The reasons are those of `ottla health`.

use std::collections::BTreeSet;

use ottla_admin::{health::Severity, status::Survey, words::partitions_that};
use ottla_base::collect::CollectTree;

use crate::{
    format::{counted, list},
    view::{Notice, Tone},
};

pub(crate) fn unreachable(why: &str) -> Notice {
    Notice::new(Tone::Bad, "The cluster does not respond").line(why)
}

/// The brokers that have replicas and are not listed. Kafka before 4.0 lists no fenced brokers.
pub(crate) fn unlisted_brokers(survey: &Survey) -> BTreeSet<i32> {
    let replicas =
        survey.metadata.topics.iter().flat_map(|topic| &topic.partitions).flat_map(|p| &p.replica_nodes);
    replicas.copied().filter(|node| !survey.status.brokers.contains_key(node)).collect_tree()
}

/// `surroundings` are the problems of links, connectors and the like, once they have been checked.
pub(crate) fn verdict(survey: &Survey, surroundings: Option<Vec<String>>) -> Notice {
    let is_checked = surroundings.is_some();
    let (status, unlisted) = (&survey.status, unlisted_brokers(survey));
    let (responding, without_controller) = (status.responding(), survey.without_controller().ok().flatten());
    let down: Vec<i32> = status
        .brokers
        .keys()
        .filter(|node| !responding.contains_key(node))
        .chain(&unlisted)
        .copied()
        .collect();
    let leaderless = status.without_leader.len();
    let refuses = leaderless + status.offline + status.below_min_in_sync.len() + status.full.len();
    let has_loss = status.reported(Severity::Loss).next().is_some();
    let is_grave = has_loss || 0 < refuses || without_controller.is_some();

    let mut reasons: Vec<String> = without_controller.iter().cloned().collect();
    if let Some(first) = status.without_leader.first() {
        let subject = partitions_that(leaderless, ["has", "have"]);
        reasons
            .push(format!("{subject} no leader, and can be neither read nor written. The first is {first}"));
    }
    reasons.extend(status.problems());
    reasons.extend(
        unlisted.iter().map(|node| format!("broker {node} has replicas, but is not part of the cluster now")),
    );
    if 0 < status.under_replicated {
        let outlook = if down.is_empty() && status.reported(Severity::Failure).next().is_none() {
            "the brokers are catching up"
        } else {
            "they catch up when their brokers are back"
        };
        reasons.push(format!(
            "{} replicas that are not in sync: {outlook}",
            partitions_that(status.under_replicated, ["has", "have"])
        ));
    }
    let has_own_problems = !reasons.is_empty();
    reasons.extend(surroundings.unwrap_or_default());
    reasons.extend(
        status
            .reported(Severity::Warning)
            .filter(|warning| warning.id != "health-unknown")
            .map(|warning| warning.to_string()),
    );

    let title = match &down[..] {
        [node] if without_controller.is_some() => {
            format!("Broker {node} is down, and there is no controller")
        }
        [_, _, ..] if without_controller.is_some() => {
            format!("Brokers {} are down, and there is no controller", list(&down))
        }
        // Until it is fenced, it may just hang.
        [node] if status.unreachable.contains_key(node) => format!("Broker {node} does not respond"),
        [node] => format!("Broker {node} is down"),
        [_, ..] => format!("Brokers {} are down", list(&down)),
        [] if without_controller.is_some() => "The cluster has no controller".into(),
        [] if has_loss => "Records may have been lost".into(),
        [] if is_grave => "Some partitions refuse records".into(),
        [] if has_own_problems => "The cluster is degraded".into(),
        [] if !reasons.is_empty() => "The brokers are well, but something needs attention".into(),
        [] if !is_checked => {
            let why = "transactions, queues, links, mirrors and connectors are being checked";
            return Notice::new(Tone::Plain, "The brokers are well").line(why);
        }
        [] => {
            if let Some(risk) = status.risk() {
                return Notice::new(Tone::Warning, "All is well, but one failure could do harm").line(&risk);
            }
            let (brokers, partitions) =
                (counted(status.brokers.len(), "broker"), counted(status.partitions, "partition"));
            let well =
                format!("{brokers} and {partitions}. Every broker responds, and every replica is in sync");
            let unknown = status.reported(Severity::Warning).next().map(|warning| warning.to_string());
            return Notice::new(Tone::Good, "All is well").line(&well).lines(Vec::from_iter(unknown));
        }
    };
    Notice::new(if is_grave || !down.is_empty() { Tone::Bad } else { Tone::Warning }, title).lines(reasons)
}
