//! A fetch session (KIP-227) with one broker, on a connection of its own.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem::take,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::Bytes;
use ottla_base::{
    collect::CollectTree,
    env::Env,
    errors::ErrorCode,
    record::batch::batches,
    types::{Mono, Uuid},
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::fetch::{
            FetchRequest, FetchResponse,
            request::{FetchPartition, FetchTopic},
            response::PartitionData,
        },
    },
    wire::Str,
};

use super::{Event, Fetched, Place, ReaderConfig};
use crate::{
    Client, ClientError, check,
    connection::Untaken,
    offsets::{EARLIEST, LATEST, list_at},
    soon::{Soon, soon},
};

/// The last version of Fetch that names topics by name.
const BY_NAME: i16 = 12;
/// A broker that sends nothing for this long beyond the fetch's wait is given up.
const SILENCE_MAX: Duration = Duration::from_secs(10);
/// The longest that a response may take to arrive over a slow network.
const RESPONSE_MAX: Duration = Duration::from_secs(600);
/// Sums of offsets below this cannot overflow.
const OFFSET_MAX: i64 = 1 << 62;

/// What a fetch must say about a partition, so that a broker with other metadata refuses it.
#[derive(Clone, Copy)]
pub(super) struct Route {
    pub(super) topic_id: Uuid,
    pub(super) epoch: i32,
}

/// The result of one fetch.
struct Exchange<E: Env> {
    response: FetchResponse,
    /// The start and end of each partition whose position was out of range.
    ranges: BTreeMap<Place, Result<(i64, i64), ClientError>>,
    /// It is closed when the session and its requests are gone.
    connection: Arc<Untaken<E>>,
}

pub(super) struct Session<E: Env> {
    address: String,
    connection: Option<Arc<Untaken<E>>>,
    id: i32,
    /// 0 asks for a full fetch, which follows any change of the partitions.
    epoch: i32,
    positions: BTreeMap<Place, (Route, i64)>,
    names: Arc<BTreeMap<Uuid, Str>>,
    moved: BTreeSet<Place>,
    /// Added since the pending request was sent, which may concern their earlier positions.
    added: BTreeSet<Place>,
    has_changed: bool,
    /// Rotates the partitions of full fetches, because a response may be full before its last ones.
    turn: usize,
    pending: Option<Soon<Exchange<E>>>,
    pub(super) heard_at: Option<Mono>,
}

impl<E: Env> Session<E> {
    pub(super) fn new(address: &str) -> Session<E> {
        Session {
            address: address.into(),
            connection: None,
            id: 0,
            epoch: 0,
            positions: BTreeMap::new(),
            names: Arc::default(),
            moved: BTreeSet::new(),
            added: BTreeSet::new(),
            has_changed: false,
            turn: 0,
            pending: None,
            heard_at: None,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.positions.is_empty()
    }

    pub(super) fn is_outdated(&self, place: &Place, latest: Route) -> bool {
        self.positions
            .get(place)
            .is_some_and(|(route, _)| route.epoch < latest.epoch || route.topic_id != latest.topic_id)
    }

    pub(super) fn add(&mut self, place: &Place, route: Route, offset: i64) {
        Arc::make_mut(&mut self.names).insert(route.topic_id, place.0.clone());
        self.positions.insert(place.clone(), (route, offset));
        self.added.insert(place.clone());
        self.has_changed = true;
    }

    pub(super) fn remove(&mut self, place: &Place) {
        self.positions.remove(place);
        self.has_changed = true;
    }

    pub(super) fn seek(&mut self, place: &Place, offset: i64) {
        if let Some((_, position)) = self.positions.get_mut(place).filter(|(_, position)| *position != offset)
        {
            *position = offset;
            self.moved.insert(place.clone());
        }
    }

    /// Sends a fetch, unless one is pending.
    pub(super) fn send(&mut self, client: &Client<E>, config: &ReaderConfig) {
        if self.pending.is_some() {
            return;
        }
        if take(&mut self.has_changed) {
            self.epoch = 0;
        }
        let mut places: Vec<Place> = take(&mut self.moved).into_iter().collect();
        if self.epoch == 0 {
            places = self.positions.keys().cloned().collect();
            self.turn += 1;
            places.rotate_left(self.turn % self.positions.len());
        }
        let mut topics: Vec<FetchTopic> = Vec::new();
        for run in places.chunk_by(|a, b| a.0 == b.0) {
            let partition = |place: &Place| {
                let (route, offset) = self.positions[place];
                FetchPartition {
                    partition: place.1,
                    current_leader_epoch: route.epoch,
                    fetch_offset: offset,
                    partition_max_bytes: config.partition_max_bytes,
                    ..Default::default()
                }
            };
            let (topic, topic_id) = (run[0].0.clone(), self.positions[&run[0]].0.topic_id);
            topics.push(FetchTopic { topic, topic_id, partitions: run.iter().map(partition).collect() });
        }
        let request = FetchRequest {
            wants_arrivals: true,
            max_wait_ms: config.max_wait.as_millis() as i32,
            // A new partition's state is wanted at once.
            min_bytes: take(&mut self.added).is_empty().into(),
            max_bytes: config.max_bytes,
            isolation_level: config.read_committed.into(),
            session_id: self.id,
            session_epoch: if config.uses_sessions { self.epoch } else { -1 },
            topics,
            ..Default::default()
        };
        let exchange = exchange(
            client.clone(),
            self.address.clone(),
            self.connection.clone(),
            request,
            self.names.clone(),
        );
        self.pending = Some(soon(client.env(), "batches-fetch", exchange));
    }

    pub(super) fn poll(&mut self, cx: &mut Context<'_>, now: Mono) -> Poll<Vec<(Place, Event)>> {
        let Some(pending) = &mut self.pending else { return Poll::Pending };
        let exchanged = ready!(Pin::new(pending).poll(cx)).unwrap_or(Err(ClientError::Disconnected));
        self.pending = None;
        Poll::Ready(exchanged.and_then(|exchange| self.receive(exchange, now)).unwrap_or_else(|e| {
            self.positions.keys().map(|place| (place.clone(), Event::Failed(e.clone()))).collect()
        }))
    }

    fn receive(&mut self, exchange: Exchange<E>, now: Mono) -> Result<Vec<(Place, Event)>, ClientError> {
        let Exchange { response, mut ranges, connection } = exchange;
        self.connection = Some(connection);
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::FetchSessionIdNotFound | ErrorCode::InvalidFetchSessionEpoch if self.epoch != 0 => {
                (self.id, self.epoch) = (0, 0);
                return Ok(Vec::new());
            }
            _ => check(response.error_code, None)?,
        }
        // A throttled response is empty, and says nothing about the session or the partitions.
        if 0 < response.throttle_time_ms && response.responses.is_empty() {
            self.epoch = 0;
            return Ok(Vec::new());
        }
        self.epoch = if response.session_id == 0 { 0 } else { self.epoch.checked_add(1).unwrap_or(1) };
        (self.id, self.heard_at) = (response.session_id, Some(now));
        let mut events = Vec::new();
        for topic in response.responses {
            for data in topic.partitions {
                let place = (topic.topic.clone(), data.partition_index);
                let Some(&(route, offset)) =
                    self.positions.get(&place).filter(|_| !self.added.contains(&place))
                else {
                    continue;
                };
                let event = match ranges.remove(&place) {
                    Some(range) => range.map(|(start, end)| Event::OutOfRange {
                        topic_id: route.topic_id,
                        leader_epoch: route.epoch,
                        start,
                        end,
                    }),
                    None => fetched(route, offset, data).map(Event::Fetched),
                };
                events.push((place, event.unwrap_or_else(Event::Failed)));
            }
        }
        Ok(events)
    }
}

/// Connects if necessary, and fetches. Topics are named by id where possible, so that a recreated one is never read by mistake.
async fn exchange<E: Env>(
    client: Client<E>,
    address: String,
    connection: Option<Arc<Untaken<E>>>,
    mut request: FetchRequest,
    names: Arc<BTreeMap<Uuid, Str>>,
) -> Result<Exchange<E>, ClientError> {
    let own = match connection {
        Some(own) => own,
        None => Arc::new(Untaken::new(client.connection_to(&address).await?)),
    };
    let leader = own.connection();
    let version =
        leader.version(ApiKey::Fetch)?.min(if names.contains_key(&Uuid::ZERO) { BY_NAME } else { i16::MAX });
    // Before Kafka 2.4, the leader epochs in metadata are out of date during a reassignment.
    if leader.version(ApiKey::Metadata)? < 9 {
        request
            .topics
            .iter_mut()
            .flat_map(|topic| &mut topic.partitions)
            .for_each(|partition| partition.current_leader_epoch = -1);
    }
    let silence =
        Duration::from_millis(request.max_wait_ms as u64) + SILENCE_MAX.min(client.config().request_timeout);
    let mut response: FetchResponse =
        leader.call_while_heard((ApiKey::Fetch, version), &request, silence, RESPONSE_MAX).await?;
    leader.throttled(response.throttle_time_ms);
    let mut outside = Vec::new();
    for topic in &mut response.responses {
        if BY_NAME < version {
            topic.topic = names.get(&topic.topic_id).cloned().unwrap_or_default();
        }
        let refused =
            topic.partitions.iter().filter(|data| data.error_code == ErrorCode::OffsetOutOfRange.code());
        outside.extend(refused.map(|data| (topic.topic.clone(), data.partition_index)));
    }
    let mut ranges = BTreeMap::new();
    if !outside.is_empty() {
        let (starts, ends) =
            (list_at(leader, &outside, EARLIEST).await?, list_at(leader, &outside, LATEST).await?);
        let range = |(start, end): (Result<i64, ClientError>, Result<i64, ClientError>)| Ok((start?, end?));
        ranges = outside.into_iter().zip(starts.into_iter().zip(ends).map(range)).collect_tree();
    }
    if 0 < response.throttle_time_ms {
        client.env().sleep_until(leader.heard_at().min(client.env().now() + RESPONSE_MAX)).await;
    }
    Ok(Exchange { response, ranges, connection: own })
}

/// Checks what callers rely on, and leaves out the partial batch with which a response may end.
fn fetched(route: Route, offset: i64, data: PartitionData) -> Result<Fetched, ClientError> {
    check(data.error_code, None)?;
    let records: Bytes = data.records.unwrap_or_default();
    if records.get(16).is_some_and(|magic| *magic < 2) {
        return Err(ClientError::Misuse(format!(
            "the records at offset {offset} have the format of Kafka 0.10 or earlier, which cannot be copied: delete them at the source, or let them expire"
        )));
    }
    let (mut length, mut next) = (0, 0);
    for (at, batch) in batches(&records).take_while(|(_, batch)| batch.magic() == 2) {
        if !(next..OFFSET_MAX).contains(&batch.base_offset().0) || batch.last_offset_delta() < 0 {
            return Err(ClientError::Decode);
        }
        (length, next) = (at + batch.size().ok_or(ClientError::Decode)?, batch.last_offset().0 + 1);
    }
    if !(0..OFFSET_MAX).contains(&data.high_watermark) {
        return Err(ClientError::Decode);
    }
    Ok(Fetched {
        arrived_ms: Some(data.arrived_ms).filter(|ms| *ms >= 0),
        late_range: data.late_range.clone(),
        topic_id: route.topic_id,
        leader_epoch: route.epoch,
        offset,
        records: records.slice(..length),
        start: data.log_start_offset,
        high_watermark: data.high_watermark,
        last_stable: data.last_stable_offset,
        aborted: data.aborted_transactions.unwrap_or_default(),
    })
}
