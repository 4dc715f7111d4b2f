//! The figures of tiered topics, and the problems of the object store in words.

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::join_all;
pub use ottla_client::tiers::{TierStatus, Tiers};
use ottla_client::{
    Env, Str,
    messages::{
        ApiKey,
        generated::describe_tiers::{DescribeTiersRequest, DescribeTiersResponse},
    },
};

use crate::{nodes::Nodes, words::counted};

/// How often, and how long apart, [`check`] asks while something is not known. A new leader needs a moment for its manifests.
const ATTEMPTS: usize = 10;
const PAUSE: Duration = Duration::from_millis(300);
/// How often it asks while a broker does not respond. Each such attempt lasts until its timeout.
const SILENT_ATTEMPTS: usize = 3;

/// Asks these brokers about one topic, or about all.
pub async fn ask<E: Env>(nodes: &Nodes<E>, brokers: &BTreeMap<i32, String>, topic: Option<&str>) -> Tiers {
    let request = DescribeTiersRequest { topics: topic.map(|name| vec![Str::from(name)]) };
    let mut calls = Vec::new();
    for address in brokers.values() {
        calls.push(nodes.call::<_, DescribeTiersResponse>(address, ApiKey::DescribeTiers, &request));
    }
    let mut tiers = Tiers::default();
    for (response, broker) in join_all(calls).await.into_iter().zip(brokers.keys()) {
        tiers.add(*broker, response);
    }
    tiers
}

/// Returns the first problem of tiered storage, or why it cannot be told whether there is one.
pub async fn check<E: Env>(nodes: &Nodes<E>, brokers: &BTreeMap<i32, String>) -> Option<String> {
    let mut attempts = 0;
    loop {
        let tiers = ask(nodes, brokers, None).await;
        if let Some(problem) = problems(&tiers).into_iter().next() {
            return Some(problem);
        }
        let why = why_unknown(&tiers)?;
        attempts += 1;
        let most = if tiers.brokers.values().any(Result::is_err) { SILENT_ATTEMPTS } else { ATTEMPTS };
        if most <= attempts {
            return Some(format!("whether tiered storage works is not known: {why}"));
        }
        nodes.client.env().sleep(PAUSE).await;
    }
}

/// A sentence for each broker that cannot use the store or take restore points, and one for the partitions with problems.
pub fn problems(tiers: &Tiers) -> Vec<String> {
    let mut problems = Vec::new();
    for (broker, report) in &tiers.brokers {
        let Ok(report) = report else { continue };
        if let Some(why) = &report.problem {
            problems.push(format!("broker {broker} cannot use the object store: {why}"));
        }
    }
    let mut failing = tiers
        .partitions
        .iter()
        .filter_map(|(place, status)| Some((place, status.as_ref().ok()?.problem.as_ref()?)));
    if let Some(((topic, index), why)) = failing.next() {
        let others = match failing.count() {
            0 => String::new(),
            more => format!(" (and {})", counted(more, "other partition")),
        };
        problems.push(format!("tiered storage fails for {topic}-{index}{others}: {why}"));
    }
    for (broker, report) in &tiers.brokers {
        if let Some(why) = report.as_ref().ok().and_then(|report| report.restore_point_problem.as_ref()) {
            problems.push(format!("broker {broker} cannot take restore points: {why}"));
        }
    }
    problems
}

/// Says why the picture is incomplete, if it is.
pub fn why_unknown(tiers: &Tiers) -> Option<String> {
    for (broker, report) in &tiers.brokers {
        match report {
            Err(e) => return Some(format!("broker {broker} has not reported: {e}")),
            Ok(report) if report.is_unchecked => {
                return Some(format!(
                    "the object store has not responded to broker {broker} yet: check again soon"
                ));
            }
            Ok(_) => {}
        }
    }
    tiers.partitions.iter().find_map(|((topic, index), status)| match status {
        Err(e) => Some(format!("the leader of {topic}-{index} has not reported: {e}")),
        Ok(status) if status.remote_bytes.is_none() => Some(format!(
            "the leader of {topic}-{index} has not read its manifest from the object store yet: check again soon"
        )),
        Ok(_) => None,
    })
}

/// The sums over the partitions of a tiered topic. A figure is `None` unless it is known for all of them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TopicTiers {
    /// The bytes on the leaders' disks.
    pub local_bytes: Option<u64>,
    /// The bytes in the object store.
    pub remote_bytes: Option<u64>,
    /// The age of the oldest record that is not uploaded, or 0 if there is none.
    pub pending_age_ms: Option<i64>,
}

impl TopicTiers {
    /// Returns `None` if no leader has reported a partition of the topic as tiered.
    pub fn of(tiers: &Tiers, topic: &str, partitions: usize, now_ms: i64) -> Option<TopicTiers> {
        tiers.partitions.keys().find(|(name, _)| name == topic)?;
        let all = || (0..partitions as i32).map(|index| status(tiers, topic, index));
        let ages: Option<Vec<i64>> = all().map(|status| pending_age_ms(status?, now_ms)).collect();
        Some(TopicTiers {
            local_bytes: all().map(|status| Some(status?.local_bytes)).sum(),
            remote_bytes: all().map(|status| status?.remote_bytes).sum(),
            pending_age_ms: ages.and_then(|ages| ages.into_iter().max()),
        })
    }
}

/// The status of a partition, if its leader has reported one.
pub fn status<'a>(tiers: &'a Tiers, topic: &str, index: i32) -> Option<&'a TierStatus> {
    tiers.partitions.get(&(topic.to_owned(), index))?.as_ref().ok()
}

/// The age of the oldest record that is not uploaded: 0 if there is none, and `None` if that is not known.
pub fn pending_age_ms(status: &TierStatus, now_ms: i64) -> Option<i64> {
    match status.oldest_pending_timestamp {
        Some(since) => Some(now_ms.saturating_sub(since).max(0)),
        None => status.remote_bytes.map(|_| 0),
    }
}

#[cfg(test)]
mod tests {
    use ottla_client::{
        ClientError,
        messages::generated::describe_tiers::response::{DescribedTierPartition, DescribedTierTopic},
    };

    use super::*;

    fn response(partition: DescribedTierPartition) -> Result<DescribeTiersResponse, ClientError> {
        let topic = DescribedTierTopic { name: "t".into(), error_code: 0, partitions: vec![partition] };
        Ok(DescribeTiersResponse { topics: vec![topic], ..Default::default() })
    }

    #[test]
    fn what_a_leader_has_not_reported_is_unknown_and_not_zero() {
        let known = DescribedTierPartition {
            local_bytes: 5,
            remote_bytes: 70,
            oldest_pending_timestamp: 1_000,
            ..Default::default()
        };
        let mut tiers = Tiers::default();
        tiers.add(1, response(known));
        tiers.add(9, Err(ClientError::Unsupported(ApiKey::DescribeTiers)));
        let whole = TopicTiers { local_bytes: Some(5), remote_bytes: Some(70), pending_age_ms: Some(3_000) };
        assert_eq!((TopicTiers::of(&tiers, "t", 1, 4_000), why_unknown(&tiers)), (Some(whole), None));
        assert_eq!(TopicTiers::of(&tiers, "t", 2, 4_000), Some(TopicTiers::default()));
        assert_eq!(TopicTiers::of(&tiers, "untiered", 1, 4_000), None);

        tiers.add(2, response(DescribedTierPartition { index: 1, local_bytes: 1, ..Default::default() }));
        let local = TopicTiers { local_bytes: Some(6), ..TopicTiers::default() };
        assert_eq!(TopicTiers::of(&tiers, "t", 2, 4_000), Some(local));
        assert!(why_unknown(&tiers).is_some_and(|why| why.contains("t-1 has not read its manifest")));
        tiers.add(3, Err(ClientError::Timeout));
        assert!(why_unknown(&tiers).is_some_and(|why| why.starts_with("broker 3")));
        assert!(problems(&tiers).is_empty());
    }
}
