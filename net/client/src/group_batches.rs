//! Reads and commits the offsets of thousands of groups in a few round trips.
//!
//! A request names many groups where the broker allows that, as Kafka does from 3.0 on. Otherwise requests are pipelined.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use ottla_base::{collect::CollectTree, env::Env, errors::ErrorCode};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse},
            offset_fetch::{
                OffsetFetchRequest, OffsetFetchResponse, request::OffsetFetchRequestGroup,
                response::OffsetFetchResponseGroup,
            },
        },
    },
    wire::{Message, Str},
};

use crate::{
    Client, ClientError,
    api::{Response, UpTo},
    check,
    connection::Connection,
    coordinator::commit_error,
    group_admin::{
        Commits, Offsets, OffsetsWithMetadata, commit_request, fetch_request, fetched_offsets, offsets_in,
        without_epochs,
    },
};

const GROUPS_AT_ONCE: usize = 500;
/// The most requests in flight on a connection.
const WINDOW: usize = 256;
/// The first versions that name several groups.
const FINDS_MANY: i16 = 4;
const FETCHES_MANY: i16 = 8;

/// A result for each group.
pub type ByGroup<T> = BTreeMap<String, Result<T, ClientError>>;

impl<E: Env> Client<E> {
    /// Works like [`Client::committed_with_metadata`] for many groups. One that does not exist has no offsets.
    pub async fn committed_of_groups(
        &self,
        groups: &[String],
        require_stable: bool,
    ) -> ByGroup<OffsetsWithMetadata> {
        let commits = self.commits_of_groups(groups, require_stable).await;
        commits.into_iter().map(|(group, commits)| (group, commits.map(without_epochs))).collect_tree()
    }

    /// Also returns the leader epochs.
    pub async fn commits_of_groups(&self, groups: &[String], require_stable: bool) -> ByGroup<Commits> {
        let (by_address, mut results) = self.groups_by_coordinator(groups).await;
        let fetch = |(address, groups): (String, Vec<String>)| async move {
            let fetched = self.fetch_at(&address, &groups, require_stable).await;
            pair(groups, fetched)
        };
        let fetches: Vec<_> = by_address.into_iter().map(fetch).collect();
        results.extend(join_all(fetches).await.into_iter().flatten());
        for result in results.values_mut() {
            if matches!(result, Err(ClientError::Broker(ErrorCode::GroupIdNotFound, _))) {
                *result = Ok(Commits::new());
            }
        }
        results
    }

    /// Returns the lowest offset that any of these groups has committed in each partition.
    ///
    /// # Errors
    /// The offsets of a group cannot be read.
    pub async fn lowest_committed(&self, groups: &[String]) -> Result<Offsets, ClientError> {
        let mut lowest = Offsets::new();
        for offsets in self.committed_of_groups(groups, false).await.into_values() {
            for (place, (offset, _)) in offsets? {
                lowest.entry(place).and_modify(|known| *known = offset.min(*known)).or_insert(offset);
            }
        }
        Ok(lowest)
    }

    /// Works like [`Client::commit_with_metadata`] for many groups.
    pub async fn commit_for_groups(&self, offsets: &BTreeMap<String, OffsetsWithMetadata>) -> ByGroup<()> {
        let (by_address, mut results) =
            self.groups_by_coordinator(&Vec::from_iter(offsets.keys().cloned())).await;
        for (address, groups) in by_address {
            let requests: Vec<_> =
                groups.iter().map(|group| commit_request(group, &offsets[group])).collect();
            let commit = async {
                let connection = self.connect(&address).await?;
                let responses = self.pipeline(&connection, UpTo(ApiKey::OffsetCommit, 9), &requests).await?;
                Ok(responses
                    .into_iter()
                    .map(|response| check(commit_error(&response.decode()?), None))
                    .collect())
            };
            results.extend(pair(groups, commit.await));
        }
        results
    }

    /// Returns the groups by the address of their coordinator, and the errors of those that have none.
    async fn groups_by_coordinator<T>(
        &self,
        groups: &[String],
    ) -> (BTreeMap<String, Vec<String>>, ByGroup<T>) {
        let (mut by_address, mut failures) = (BTreeMap::<_, Vec<_>>::new(), ByGroup::new());
        let found = if groups.is_empty() { Ok(Vec::new()) } else { self.find_coordinators(groups).await };
        for (group, address) in pair(groups.to_vec(), found) {
            match address {
                Ok(address) => by_address.entry(address).or_default().push(group),
                Err(e) => _ = failures.insert(group, Err(e)),
            }
        }
        (by_address, failures)
    }

    async fn find_coordinators(&self, groups: &[String]) -> Results<String> {
        let connection = self.any().await?;
        let is_batched = FINDS_MANY <= connection.version(ApiKey::FindCoordinator)?;
        let request = |some: &[String]| FindCoordinatorRequest {
            key: some[0].as_str().into(),
            coordinator_keys: some.iter().map(|group| Str::from(group.as_str())).collect(),
            ..Default::default()
        };
        let requests: Vec<_> =
            groups.chunks(if is_batched { GROUPS_AT_ONCE } else { 1 }).map(request).collect();
        let responses =
            self.pipeline(&connection, UpTo(ApiKey::FindCoordinator, FINDS_MANY), &requests).await?;
        let mut found = BTreeMap::new();
        for (request, response) in requests.into_iter().zip(responses) {
            let response: FindCoordinatorResponse = response.decode()?;
            let address = |code, why: &Option<Str>, host: &str, port| {
                check(code, why.as_ref()).map(|()| format!("{host}:{port}"))
            };
            if !is_batched {
                let FindCoordinatorResponse { error_code, error_message, host, port, .. } = &response;
                found.insert(request.key, address(*error_code, error_message, host, *port));
            }
            for one in response.coordinators {
                found.insert(one.key, address(one.error_code, &one.error_message, &one.host, one.port));
            }
        }
        Ok(in_order(groups, found))
    }

    async fn fetch_at(&self, address: &str, groups: &[String], require_stable: bool) -> Results<Commits> {
        let (connection, api) = (self.connect(address).await?, UpTo(ApiKey::OffsetFetch, FETCHES_MANY));
        if connection.version(ApiKey::OffsetFetch)? < FETCHES_MANY {
            let requests: Vec<_> = groups.iter().map(|group| fetch_request(group, require_stable)).collect();
            let responses = self.pipeline(&connection, api, &requests).await?;
            return Ok(responses.into_iter().map(|response| fetched_offsets(&response.decode()?)).collect());
        }
        let group = |name: &String| OffsetFetchRequestGroup {
            group_id: name.as_str().into(),
            topics: None,
            ..Default::default()
        };
        let request = |some: &[String]| OffsetFetchRequest {
            groups: some.iter().map(group).collect(),
            require_stable,
            ..Default::default()
        };
        let (requests, mut found) =
            (Vec::from_iter(groups.chunks(GROUPS_AT_ONCE).map(request)), BTreeMap::new());
        for response in self.pipeline(&connection, api, &requests).await? {
            let response: OffsetFetchResponse = response.decode()?;
            found.extend(response.groups.iter().map(|group| (group.group_id.clone(), offsets_of(group))));
        }
        Ok(in_order(groups, found))
    }

    async fn pipeline<Q: Message + Sync>(
        &self,
        connection: &Connection<E>,
        api: UpTo,
        requests: &[Q],
    ) -> Result<Vec<Response>, ClientError> {
        let mut responses = Vec::new();
        for window in requests.chunks(WINDOW) {
            let mut exchanges = Vec::new();
            for request in window {
                exchanges.push(connection.exchange(api, request, self.config().request_timeout));
            }
            for response in join_all(exchanges).await {
                responses.push(response?);
            }
        }
        Ok(responses)
    }
}

/// The result for each group in order, or a failure of all.
type Results<T> = Result<Vec<Result<T, ClientError>>, ClientError>;

fn pair<T>(groups: Vec<String>, results: Results<T>) -> Vec<(String, Result<T, ClientError>)> {
    match results {
        Ok(results) => groups.into_iter().zip(results).collect(),
        Err(e) => groups.into_iter().map(|group| (group, Err(e.clone()))).collect(),
    }
}

fn in_order<T: Clone>(
    groups: &[String],
    found: BTreeMap<Str, Result<T, ClientError>>,
) -> Vec<Result<T, ClientError>> {
    groups
        .iter()
        .map(|group| found.get(group.as_str()).cloned().unwrap_or(Err(ClientError::Decode)))
        .collect()
}

fn offsets_of(group: &OffsetFetchResponseGroup) -> Result<Commits, ClientError> {
    offsets_in!(group)
}
