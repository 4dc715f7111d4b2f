//! Asks the brokers where a group stands, with a few requests for each broker.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_client::{
    Client, ClientError, Env, ErrorCode,
    cluster_admin::Place,
    consumer::{Consumer, ConsumerConfig, Position},
    group_admin::{GroupDescription, GroupMember, Offsets},
    messages::{
        ApiKey,
        generated::list_transactions::{ListTransactionsRequest, ListTransactionsResponse},
    },
};
use ottla_core::{collect::CollectTree, env::until};

use super::{Ahead, GroupLag, OpenTransaction, Progress, Watch, name_of};
use crate::leaders::Leaders;

/// Once any record is found, a larger lag is taken to have one, until it has lasted long enough to blame a consumer.
const MARKERS_MAX: i64 = 16;
/// The most partitions that are read to tell records from markers.
const READ_MAX: usize = 500;
/// The time for each of the two questions that refine a cause.
const REFINE_WITHIN: Duration = Duration::from_secs(1);

/// The topics that a group is assigned or has committed in.
pub fn topics_of<'a>(group: &'a GroupDescription, committed: &'a Offsets) -> Vec<&'a str> {
    let mut topics: BTreeSet<&str> = committed.keys().map(|place| place.0.as_str()).collect_tree();
    for member in &group.members {
        topics.extend(member.assigned.keys().map(String::as_str));
    }
    topics.into_iter().collect()
}

impl GroupLag {
    /// Looks at a group. `leaders` has the [group's topics](topics_of). What cannot be asked stays unknown.
    pub async fn measure<E: Env>(
        leaders: &Leaders<'_, E>,
        group: &GroupDescription,
        committed: &Offsets,
        watch: &Watch,
    ) -> GroupLag {
        let (starts, stable, ends) = leaders.stable_bounds().await;
        let mut lag =
            GroupLag { state: group.state.clone(), members: group.members.len(), ..GroupLag::default() };
        for (place, member) in members(leaders, group, committed) {
            let last_stable = stable.get(&place).copied();
            lag.partitions.push(Progress {
                committed: committed.get(&place).copied(),
                start: starts.get(&place).copied(),
                last_stable,
                end: last_stable.and(ends.get(&place).copied()),
                member_id: member.map(|member| member.id.clone()),
                member: member.map(name_of),
                place,
                ..Progress::default()
            });
        }
        watch.annotate(&mut lag);

        let client = &leaders.nodes.client;
        until(client.env().sleep(REFINE_WITHIN), Box::pin(lag.refine(client))).await;
        if let Some((place, offset)) = lag.transaction_start() {
            let found =
                until(client.env().sleep(REFINE_WITHIN), Box::pin(identify(leaders, &place, offset))).await;
            let (id, open_ms) = found.flatten().unzip();
            lag.transaction = Some(OpenTransaction { id, place, open_ms });
        }
        lag
    }

    async fn refine<E: Env>(&mut self, client: &Client<E>) -> Result<(), ClientError> {
        read_ahead(client, &mut self.partitions, false).await?;
        while let Some(index) = self.next_to_read() {
            read_ahead(client, &mut self.partitions[index..=index], true).await?;
        }
        Ok(())
    }

    /// A partition to read while no record has been found, since a lag of any size can be an aborted transaction.
    pub(super) fn next_to_read(&self) -> Option<usize> {
        let index =
            self.partitions.iter().position(|p| p.ahead == Ahead::Unknown && p.stable_gap() > Some(0));
        index.filter(|_| !self.has_record())
    }

    /// Where an open transaction begins at which the group has stopped. One that has lasted is preferred.
    fn transaction_start(&self) -> Option<(Place, i64)> {
        let waiting =
            self.partitions.iter().filter(|p| p.is_at_transaction()).min_by_key(|p| !p.is_blocked())?;
        Some((waiting.place.clone(), waiting.last_stable?))
    }
}

/// The group's partitions with their members, apart from those of deleted topics.
fn members<'a, E: Env>(
    leaders: &Leaders<'_, E>,
    group: &'a GroupDescription,
    committed: &Offsets,
) -> BTreeMap<Place, Option<&'a GroupMember>> {
    let mut members: BTreeMap<Place, Option<&GroupMember>> =
        committed.keys().map(|place| (place.clone(), None)).collect_tree();
    let mut deleted = BTreeSet::new();
    for topic in leaders.topics {
        let name = topic.name.as_deref().unwrap_or_default();
        if topic.error_code == ErrorCode::UnknownTopicOrPartition.code() {
            deleted.insert(name);
        } else if committed.range((name.to_owned(), 0)..=(name.to_owned(), i32::MAX)).next().is_some() {
            members.extend(topic.partitions.iter().map(|p| ((name.to_owned(), p.partition_index), None)));
        }
    }
    for member in &group.members {
        for (topic, partitions) in &member.assigned {
            members.extend(partitions.iter().map(|index| ((topic.clone(), *index), Some(member))));
        }
    }
    members.retain(|place, _| !deleted.contains(place.0.as_str()));
    members
}

impl Progress {
    /// Whether the cause depends on what lies ahead. Offsets alone do not tell a record from a marker or an aborted record.
    pub(super) fn needs_reading(&self) -> bool {
        self.stable_gap().is_some_and(|gap| gap > 0 && (gap <= MARKERS_MAX || self.is_overdue()))
    }
}

/// Finds the next record of all partitions, or of those that need it. An overdue record ends the search, since it is the cause.
async fn read_ahead<E: Env>(
    client: &Client<E>,
    partitions: &mut [Progress],
    reads_all: bool,
) -> Result<(), ClientError> {
    let config = ConsumerConfig {
        max_wait: Duration::from_millis(50),
        max_bytes: 1 << 20,
        partition_max_bytes: 16 << 10,
        ..ConsumerConfig::default()
    };
    let mut consumer = Consumer::new(client.clone(), config);
    let mut unread: BTreeMap<Place, usize> = BTreeMap::new();
    for (index, partition) in partitions.iter().enumerate() {
        if unread.len() < READ_MAX && (reads_all || partition.needs_reading()) {
            let from = Position::Offset(partition.position().unwrap_or(0));
            consumer.assign(&partition.place.0, partition.place.1, from).await?;
            unread.insert(partition.place.clone(), index);
        }
    }
    let mut is_overdue = false;
    while !unread.is_empty() && !is_overdue {
        for record in consumer.poll().await? {
            let Some(index) = unread.remove(&(record.topic.to_string(), record.partition)) else { continue };
            let partition = &mut partitions[index];
            let is_new = Some(record.offset) >= partition.last_stable;
            partition.ahead = if is_new { Ahead::Nothing } else { Ahead::Record(record.offset) };
            is_overdue |= partition.is_overdue();
            consumer.unassign_one(&record.topic, record.partition);
        }
        unread.retain(|place, index| {
            let is_read = consumer.position(&place.0, place.1) >= partitions[*index].last_stable;
            if is_read {
                partitions[*index].ahead = Ahead::Nothing;
                consumer.unassign_one(&place.0, place.1);
            }
            !is_read
        });
    }
    Ok(())
}

/// The transactional id and the age of the transaction that begins at an offset.
async fn identify<E: Env>(leaders: &Leaders<'_, E>, place: &Place, offset: i64) -> Option<(String, i64)> {
    let client = &leaders.nodes.client;
    let producers = client.describe_producers(&place.0, place.1).await.ok()?;
    let producer = producers.iter().find(|producer| producer.current_txn_start_offset == offset)?.producer_id;
    let request = ListTransactionsRequest {
        producer_id_filters: vec![producer],
        duration_filter: -1,
        ..Default::default()
    };
    for address in leaders.brokers.values() {
        let response: Result<ListTransactionsResponse, ClientError> =
            leaders.nodes.call(address, ApiKey::ListTransactions, &request).await;
        let all = response.map(|response| response.transaction_states).unwrap_or_default();
        let Some(listed) = all.into_iter().find(|listed| listed.producer_id == producer) else { continue };
        let state = client.describe_transaction(&listed.transactional_id).await.ok()?;
        let open_ms = client.env().wall().0.saturating_sub(state.transaction_start_time_ms).max(0);
        return (state.transaction_state == "Ongoing")
            .then(|| (listed.transactional_id.to_string(), open_ms));
    }
    None
}
