//! One sample of the cluster.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures_util::future::{join_all, join3};
use ottla_admin::{
    leaders::Leaders,
    nodes::{NODE_WITHIN, Nodes},
    queues::is_share,
    sizes::Sizes,
    status::{Minimums, Survey},
};
use ottla_base::{collect::CollectTree, env::until};
use ottla_client::{
    Client, ClientError, Env,
    cluster_admin::Place,
    group_admin::Offsets,
    messages::{
        ApiKey,
        generated::list_groups::{ListGroupsRequest, ListGroupsResponse, response::ListedGroup},
    },
};

use crate::patience::ask;

/// Each share group takes a request in each sample. Further groups are listed without their lag.
const GROUPS_MAX: usize = 2_000;
const GROUPS_AT_ONCE: usize = 100;
/// Long enough to ask another broker after one has failed in the middle of a sample.
const RETRY_FOR: Duration = Duration::from_secs(7);

pub(crate) struct Snapshot {
    pub(crate) at_ms: i64,
    pub(crate) survey: Survey,
    pub(crate) starts: Offsets,
    pub(super) last_stable: Offsets,
    pub(crate) ends: Offsets,
    /// The partitions whose leader has not responded.
    unavailable: BTreeSet<Place>,
    pub(crate) sizes: Sizes,
    pub(crate) groups: BTreeMap<String, GroupSample>,
}

pub(crate) struct GroupSample {
    pub(crate) listed: ListedGroup,
    /// `None` if the offsets could not be fetched. A share group finishes records in any order, so it has the end of each
    /// partition minus its lag here, from which the same lag and rates follow.
    pub(crate) committed: Option<Offsets>,
}

/// The groups of the brokers that respond.
pub(crate) async fn list_groups<E: Env>(
    nodes: &Nodes<E>,
    brokers: &BTreeMap<i32, String>,
) -> Vec<ListedGroup> {
    let (request, mut calls) = (ListGroupsRequest::default(), Vec::new());
    for address in brokers.values() {
        calls.push(nodes.call::<_, ListGroupsResponse>(address, ApiKey::ListGroups, &request));
    }
    let mut groups: Vec<_> =
        join_all(calls).await.into_iter().flatten().flat_map(|response| response.groups).collect();
    groups.sort_by(|a, b| a.group_id.cmp(&b.group_id));
    groups.dedup_by(|a, b| a.group_id == b.group_id);
    groups
}

/// A share group's lag in each partition.
async fn share_lag<E: Env>(client: &Client<E>, group: &str) -> Option<Offsets> {
    let offsets = client.share_offsets(group).await.ok()?;
    offsets.into_iter().map(|(place, offset)| Some((place, offset.lag?))).collect()
}

/// Replaces the lag of each share group by its distance from the ends.
fn subtract_from_ends(groups: &mut BTreeMap<String, GroupSample>, ends: &Offsets) {
    for group in groups.values_mut().filter(|group| is_share(&group.listed)) {
        let position = |(place, lag): (Place, i64)| Some((place.clone(), ends.get(&place)? - lag));
        group.committed = group.committed.take().and_then(|lags| lags.into_iter().map(position).collect());
    }
}

async fn sample_groups<E: Env>(
    nodes: &Nodes<E>,
    brokers: &BTreeMap<i32, String>,
) -> BTreeMap<String, GroupSample> {
    let (client, listed) = (&nodes.client, list_groups(nodes, brokers).await);
    let deadline = client.env().now() + NODE_WITHIN;
    let mut consumers: Vec<String> = Vec::new();
    let mut shares: Vec<String> = Vec::new();
    for group in &listed[..listed.len().min(GROUPS_MAX)] {
        let names = if is_share(group) { &mut shares } else { &mut consumers };
        names.push(group.group_id.to_string());
    }
    let mut offsets: BTreeMap<String, Option<Offsets>> = BTreeMap::new();
    let fetch = Box::pin(client.committed_of_groups(&consumers, false));
    let fetched = until(client.env().sleep_until(deadline), fetch).await;
    for (name, result) in fetched.unwrap_or_default() {
        let Ok(committed) = result else { continue };
        let committed: Offsets =
            committed.into_iter().map(|(place, (offset, _))| (place, offset)).collect_tree();
        offsets.insert(name, Some(committed));
    }
    for some in shares.chunks(GROUPS_AT_ONCE) {
        let mut calls = Vec::new();
        for name in some {
            calls.push(until(client.env().sleep_until(deadline), share_lag(client, name)));
        }
        let lags = join_all(calls).await;
        for (name, lag) in some.iter().zip(lags) {
            offsets.insert(name.clone(), lag.flatten());
        }
    }
    let sample = |listed: ListedGroup| {
        let name = listed.group_id.to_string();
        let committed = offsets.remove(&name).flatten();
        (name, GroupSample { listed, committed })
    };
    listed.into_iter().map(sample).collect_tree()
}

impl Snapshot {
    pub(super) async fn take<E: Env>(nodes: &Nodes<E>, minimums: &Minimums) -> Result<Snapshot, ClientError> {
        let client = &nodes.client;
        // This leaves the client with a broker that responds, and with the addresses of the others.
        ask(client, || client.refresh(&[])).await?;
        let mut survey = client.retry_for(RETRY_FOR, || Survey::take(nodes, client, minimums)).await?;
        let brokers = survey.status.responding();
        survey.status.under_replicated -= survey.status.being_reassigned;
        let leaders = Leaders { nodes, brokers: &brokers, topics: &survey.metadata.topics };
        let at_ms = client.env().wall().0;
        let ((starts, last_stable, ends), sizes, mut groups) =
            join3(leaders.stable_bounds(), Sizes::of(nodes, &brokers, None), sample_groups(nodes, &brokers))
                .await;
        subtract_from_ends(&mut groups, &ends);
        let places = survey.metadata.topics.iter().flat_map(|topic| {
            topic
                .partitions
                .iter()
                .map(|p| (topic.name.as_deref().unwrap_or_default().to_owned(), p.partition_index))
        });
        let unavailable = places.filter(|place| !ends.contains_key(place)).collect_tree();
        Ok(Snapshot { at_ms, survey, starts, last_stable, ends, unavailable, sizes, groups })
    }

    /// The lag of a group in the topics in which it has committed, if that of each partition is known.
    pub(crate) fn lag(&self, group: &str) -> Option<i64> {
        self.lag_in(self.committed(group)?.iter())
    }

    /// The lag of a group in the partitions in which it has committed, unless one is unavailable.
    pub(crate) fn lag_at_least(&self, group: &str) -> Option<i64> {
        self.behind(self.committed(group)?.iter())
    }

    fn committed(&self, group: &str) -> Option<&Offsets> {
        self.groups.get(group)?.committed.as_ref().filter(|committed| !committed.is_empty())
    }

    /// The lag in the topics of some committed offsets. It is not known if a partition has records and no commit.
    pub(crate) fn lag_in<'a>(&self, committed: impl Iterator<Item = (&'a Place, &'a i64)>) -> Option<i64> {
        let committed: BTreeMap<&Place, &i64> = committed.collect_tree();
        let topics: BTreeSet<&String> = committed.keys().map(|place| &place.0).collect_tree();
        for topic in topics {
            let all = (topic.clone(), 0)..=(topic.clone(), i32::MAX);
            let is_unknown = |(place, end): (&Place, &i64)| {
                !committed.contains_key(place) && self.starts.get(place) != Some(end)
            };
            if self.unavailable.range(all.clone()).next().is_some() || self.ends.range(all).any(is_unknown) {
                return None;
            }
        }
        self.behind(committed.into_iter())
    }

    /// The distance of some committed offsets from the ends. Those of a deleted topic have none.
    fn behind<'a>(&self, mut committed: impl Iterator<Item = (&'a Place, &'a i64)>) -> Option<i64> {
        committed.try_fold(0_i64, |sum, (place, offset)| {
            let lag = self.ends.get(place).map_or(0, |end| end.saturating_sub(*offset).max(0));
            (!self.unavailable.contains(place)).then(|| sum.saturating_add(lag))
        })
    }

    /// Whether all coordinators of groups have responded.
    pub(crate) fn has_all_groups(&self) -> bool {
        self.unavailable.iter().all(|(topic, _)| topic != "__consumer_offsets")
    }

    /// The distance of all sampled offsets from the ends, unless an end or the offsets of a group are not known.
    pub(super) fn total_lag(&self) -> Option<i64> {
        self.behind(self.groups.values().flat_map(|group| group.committed.iter().flatten()))
            .filter(|_| self.has_all_groups() && self.groups.values().all(|group| group.committed.is_some()))
    }

    /// The number of offsets between the starts and the ends of a topic, if all are known.
    pub(crate) fn records(&self, topic: &str, partitions: usize) -> Option<i64> {
        let places = (0..partitions as i32).map(|index| (topic.to_owned(), index));
        places.map(|place| Some(self.ends.get(&place)? - self.starts.get(&place)?)).sum()
    }
}
