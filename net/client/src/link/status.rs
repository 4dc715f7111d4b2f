//! The state of links, gathered from all brokers.

use std::{cmp::Ordering, collections::BTreeMap, time::Duration};

use futures_util::future::join_all;
use ottla_base::{
    collect::CollectTree,
    env::{Env, until},
};
use ottla_net::messages::{
    ApiKey,
    generated::{
        describe_links::{
            DescribeLinksRequest, DescribeLinksResponse,
            response::{DescribedLink, DescribedLinkPartition},
        },
        probe_link::ProbeLinkResponse,
    },
};

use super::inquiry::{Details, Inquiry};
use crate::{Client, ClientError, batches::Place, check};

/// How long a broker has for its status, unless it copies groups first.
const STATUS_WITHIN: Duration = Duration::from_secs(5);

/// The state of a linked partition. A worse one is greater, and those above `Stalled` wait for an operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum State {
    /// It copies, or has everything.
    Following = 0,
    /// Its leader has just begun, and has not heard from the source yet.
    Starting = 1,
    /// It cannot copy now, and retries.
    Stalled = 2,
    /// The source has deleted records that were not copied yet. An operator has to decide.
    Overtaken = 3,
    /// The source has lost or replaced records that were copied. An operator has to decide.
    Diverged = 4,
    /// The source's topic was deleted and created again. An operator has to decide.
    Recreated = 5,
    /// It copies, but may have missed a deletion. Its leader compares the keys of both sides once it has caught up.
    Verifying = 6,
    /// It copies, but this cluster has deleted records that a group of the source has yet to read. An operator has to decide.
    Incomplete = 7,
}

/// From best to worst.
const STATES: [State; 8] = {
    use State::*;
    [Following, Starting, Verifying, Stalled, Incomplete, Overtaken, Diverged, Recreated]
};

impl Ord for State {
    fn cmp(&self, other: &State) -> Ordering {
        let rank = |state: &State| STATES.iter().position(|known| known == state);
        rank(self).cmp(&rank(other))
    }
}

impl PartialOrd for State {
    fn partial_cmp(&self, other: &State) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl State {
    /// The state of a partition. An unknown number counts as stalled.
    pub fn of(partition: &DescribedLinkPartition) -> State {
        STATES.into_iter().find(|state| *state as i8 == partition.state).unwrap_or(State::Stalled)
    }

    /// Its name in the output of commands.
    pub fn name(self) -> &'static str {
        match self {
            State::Following => "following",
            State::Starting => "starting",
            State::Verifying => "verifying",
            State::Stalled => "stalled",
            State::Incomplete => "incomplete",
            State::Overtaken | State::Diverged | State::Recreated => "stopped",
        }
    }
}

/// A link, as all brokers together see it.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct LinkStatus {
    /// The link's name.
    pub name: String,
    /// The addresses of its source.
    pub source: String,
    /// What is wrong, apart from the problems of single partitions.
    pub problems: Vec<String>,
    /// Its topics that have been promoted, with their partition counts.
    pub promoted: BTreeMap<String, i32>,
    /// Every partition of the topics that follow.
    pub partitions: BTreeMap<Place, DescribedLinkPartition>,
    /// The age of its groups' offsets, and more. Brokers of 0.2.0 report none.
    pub details: Details,
    /// How many groups the coordinators have just copied, if those are all that the source shows.
    pub(super) copied_groups: Option<i32>,
}

/// How many records a partition lacks, as of its source's last response.
pub fn lag(partition: &DescribedLinkPartition) -> i64 {
    (partition.source_end_offset - partition.end_offset).max(0)
}

impl LinkStatus {
    /// How many records some partitions lack. `None` if one has not heard from its source, or does not copy.
    pub fn lag_of<'a>(partitions: impl IntoIterator<Item = &'a DescribedLinkPartition>) -> Option<i64> {
        let known = |partition: &DescribedLinkPartition| {
            let state = State::of(partition);
            let copies = state < State::Stalled || state == State::Incomplete;
            (copies && partition.source_end_offset >= 0).then(|| lag(partition))
        };
        partitions.into_iter().map(known).sum()
    }

    /// The milliseconds since the slowest of some partitions had everything. `None` if one has not caught up since its
    /// leader started.
    pub fn lag_ms_of<'a>(partitions: impl IntoIterator<Item = &'a DescribedLinkPartition>) -> Option<i64> {
        let mut most = 0_i64;
        for partition in partitions {
            if partition.source_end_offset < 0 || partition.lag_ms < 0 {
                return None;
            }
            most = most.max(partition.lag_ms);
        }
        Some(most)
    }

    /// The gravest problem, or `None` if the link is healthy.
    pub fn problem(&self) -> Option<String> {
        let ailing = || self.partitions.values().filter(|partition| State::Starting < State::of(partition));
        let worst = ailing().rev().max_by_key(|partition| State::of(partition)).map(|worst| {
            let others = match ailing().count() - 1 {
                0 => String::new(),
                more => format!(" (and {more} more)"),
            };
            format!("{}-{}{others}: {}", worst.topic, worst.index, worst.problem)
        });
        // A broker that cannot use the link's settings reports no partitions.
        let is_unreported = ailing().all(|partition| partition.leader_epoch < 0);
        let own = self.problems.first().cloned();
        if is_unreported { own.or(worst) } else { worst }
    }

    fn merge(views: Vec<(DescribedLink, Details)>) -> LinkStatus {
        let (views, details): (Vec<_>, Vec<_>) = views.into_iter().unzip();
        let mut status = LinkStatus {
            name: views[0].name.to_string(),
            source: views[0].source.to_string(),
            details: Details {
                offsets_age: details.iter().filter_map(|one| one.offsets_age).max(),
                may_be_older: details.iter().any(|one| one.may_be_older),
                access_differences: details.iter().flat_map(|one| one.access_differences.clone()).collect(),
                revived: details.iter().flat_map(|one| one.revived.clone()).collect(),
                uncopied: details.iter().flat_map(|one| one.uncopied.clone()).collect(),
                is_encrypted: details.iter().find_map(|one| one.is_encrypted),
                has_late_writes: details.iter().any(|one| one.has_late_writes),
                changed_passwords: details
                    .iter()
                    .map(|one| &one.changed_passwords)
                    .max_by_key(|users| users.len())
                    .cloned()
                    .unwrap_or_default(),
                settings: details
                    .iter()
                    .map(|one| &one.settings)
                    .find(|all| !all.is_empty())
                    .cloned()
                    .unwrap_or_default(),
                missing_users: details.into_iter().find_map(|one| one.missing_users),
            },
            ..Default::default()
        };
        let copied = Some(views.iter().map(|view| view.copied_groups).sum());
        status.copied_groups = copied.filter(|_| views.iter().map(|view| view.source_groups).max() <= copied);
        let topics = || views.iter().flat_map(|view| &view.topics);
        status.promoted = topics()
            .filter(|topic| topic.is_promoted)
            .map(|topic| (topic.name.to_string(), topic.partition_count))
            .collect_tree();
        for topic in topics().filter(|topic| !status.promoted.contains_key(&*topic.name)) {
            for index in 0..topic.partition_count {
                let unreported = DescribedLinkPartition {
                    topic: topic.name.clone(),
                    index,
                    leader_epoch: -1,
                    state: State::Stalled as i8,
                    problem:
                        "no broker reports on it: check that it has a leader, with `ottla cluster status`"
                            .into(),
                    source_end_offset: -1,
                    open_since: -1,
                    ..Default::default()
                };
                status.partitions.insert((topic.name.clone(), index), unreported);
            }
        }
        for view in views {
            status.problems.extend(view.problems.iter().map(ToString::to_string));
            for partition in view.partitions {
                let known = status.partitions.get_mut(&(partition.topic.clone(), partition.index));
                if let Some(known) = known.filter(|known| known.leader_epoch < partition.leader_epoch) {
                    *known = partition;
                }
            }
        }
        status.problems.sort();
        status.problems.dedup();
        status
    }
}

impl<E: Env> Client<E> {
    /// Describes all links into this cluster. The partitions of a broker that does not respond count as stalled.
    ///
    /// # Errors
    /// No broker responds, or the cluster has no such feature.
    pub async fn links(&self) -> Result<Vec<LinkStatus>, ClientError> {
        self.describe_links(&DescribeLinksRequest { link: None, copies_groups: false }).await
    }

    pub(super) async fn describe_links(
        &self,
        request: &DescribeLinksRequest,
    ) -> Result<Vec<LinkStatus>, ClientError> {
        let within = if request.copies_groups { self.config().request_timeout } else { STATUS_WITHIN };
        let brokers = self.describe_topics(Some(&[])).await?.brokers;
        let ask = |address: String| async move {
            until(self.env().sleep(within), self.describe_at(&address, request))
                .await
                .ok_or(ClientError::Timeout)?
        };
        let asks: Vec<_> =
            brokers.iter().map(|broker| format!("{}:{}", broker.host, broker.port)).map(ask).collect();
        let responses = join_all(asks).await;
        if responses.iter().all(Result::is_err) {
            responses.first().cloned().unwrap_or(Err(ClientError::Timeout))?;
        }
        let mut views: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for view in responses.into_iter().flatten().flatten() {
            views.entry(view.0.name.clone()).or_default().push(view);
        }
        Ok(views.into_values().map(LinkStatus::merge).collect())
    }

    async fn describe_at(
        &self,
        address: &str,
        request: &DescribeLinksRequest,
    ) -> Result<Vec<(DescribedLink, Details)>, ClientError> {
        let connection = self.connect(address).await?;
        let response: DescribeLinksResponse = connection.call(ApiKey::DescribeLinks, request).await?;
        check(response.error_code, None)?;
        let inquiries: Vec<_> =
            response.links.iter().map(|link| Inquiry::Details.request(&link.name)).collect();
        let calls: Vec<_> =
            inquiries.iter().map(|inquiry| connection.call(ApiKey::ProbeLink, inquiry)).collect();
        let details = |response: Result<ProbeLinkResponse, ClientError>| {
            Ok(response?.topics.first().map(Details::of).unwrap_or_default())
        };
        response
            .links
            .into_iter()
            .zip(join_all(calls).await)
            .map(|(link, reply)| Ok((link, details(reply)?)))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lag_is_unknown_without_news_from_the_source() {
        let partition = |state: State, source_end_offset| DescribedLinkPartition {
            state: state as i8,
            end_offset: 10,
            source_end_offset,
            ..Default::default()
        };
        let following = partition(State::Following, 15);
        assert_eq!(LinkStatus::lag_of([&following, &following]), Some(10));
        for other in
            [partition(State::Starting, -1), partition(State::Stalled, -1), partition(State::Stalled, 10)]
        {
            assert_eq!(LinkStatus::lag_of([&following, &other]), None);
        }
        assert_eq!(LinkStatus::lag_ms_of([&following, &partition(State::Stalled, -1)]), None);
    }
}
