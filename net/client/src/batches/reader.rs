//! Routes partitions to their leaders' fetch sessions.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::poll_fn,
    mem::take,
    pin::Pin,
    task::Poll,
    time::Duration,
};

use ottla_base::{
    collect::CollectTree,
    env::{Env, until},
    errors::ErrorCode,
    types::Mono,
};
use ottla_net::{messages::generated::metadata::MetadataResponse, wire::Str};

use super::{
    Event, Place, ReaderConfig,
    session::{Route, Session},
};
use crate::{
    Client, ClientError, TokioEnv, check,
    metadata::about,
    soon::{Soon, soon},
};

/// How often all leaders are looked up. One that is cut off from its cluster may not know that it was replaced.
const LOOK_UP_EVERY: Duration = Duration::from_secs(10);

/// Fetches the batches of many partitions. An idle partition costs nothing but its share of a periodic metadata request.
pub struct BatchReader<E: Env = TokioEnv> {
    client: Client<E>,
    config: ReaderConfig,
    /// The partitions whose leader is not known yet, with their positions.
    unrouted: BTreeMap<Place, i64>,
    leaders: BTreeMap<Place, i32>,
    sessions: BTreeMap<i32, Session<E>>,
    /// A metadata request, and the topics that it names.
    lookup: Option<(BTreeSet<Str>, Soon<MetadataResponse>)>,
    look_up_at: Mono,
}

impl<E: Env> BatchReader<E> {
    /// Creates a reader without partitions.
    pub fn new(client: Client<E>, config: ReaderConfig) -> BatchReader<E> {
        let (unrouted, leaders, sessions) = Default::default();
        BatchReader { client, config, unrouted, leaders, sessions, lookup: None, look_up_at: Mono(0) }
    }

    /// Begins to fetch a partition from `offset`.
    pub fn assign(&mut self, place: &Place, offset: i64) {
        self.unassign(place);
        self.unrouted.insert(place.clone(), offset);
    }

    /// Moves the position of the partition of an event, before the next [`send`](Self::send) or [`poll`](Self::poll).
    /// Otherwise the same batches are fetched again.
    pub fn seek(&mut self, place: &Place, offset: i64) {
        if let Some(session) = self.leaders.get(place).and_then(|leader| self.sessions.get_mut(leader)) {
            session.seek(place, offset);
        }
    }

    /// Stops fetching a partition.
    pub fn unassign(&mut self, place: &Place) {
        self.unrouted.remove(place);
        if let Some(session) = self.leaders.remove(place).and_then(|leader| self.sessions.get_mut(&leader)) {
            session.remove(place);
        }
    }

    /// When the partition's leader last responded, if the partition is being fetched.
    pub fn heard_at(&self, place: &Place) -> Option<Mono> {
        self.sessions.get(self.leaders.get(place)?)?.heard_at
    }

    /// Sends the next requests without waiting, so that brokers work while the caller does.
    pub fn send(&mut self) {
        let now = self.client.env().now();
        let is_due = self.look_up_at <= now;
        if self.lookup.is_none() && (is_due || !self.unrouted.is_empty()) {
            let routed = self.leaders.keys().take(if is_due { usize::MAX } else { 0 });
            let topics: BTreeSet<Str> =
                routed.chain(self.unrouted.keys()).map(|(topic, _)| topic.clone()).collect_tree();
            if is_due {
                self.look_up_at = now + LOOK_UP_EVERY;
            }
            let (client, request) = (self.client.clone(), about(topics.iter().map(|topic| &**topic), false));
            self.lookup = (!topics.is_empty()).then(|| {
                (
                    topics,
                    soon(
                        self.client.env(),
                        "batches-metadata",
                        async move { client.ask_now(&request).await },
                    ),
                )
            });
        }
        self.sessions.retain(|_, session| !session.is_empty());
        self.sessions.values_mut().for_each(|session| session.send(&self.client, &self.config));
    }

    /// Waits for the next response, and returns its events, of which there may be none. This is cancel-safe.
    pub async fn poll(&mut self) -> Vec<(Place, Event)> {
        self.send();
        let is_idle = self.leaders.is_empty() || self.lookup.is_some();
        let alarm = self.client.env().sleep_until(if is_idle {
            self.client.env().now() + LOOK_UP_EVERY
        } else {
            self.look_up_at
        });
        let next = poll_fn(|cx| {
            if let Some((topics, lookup)) = &mut self.lookup
                && let Poll::Ready(response) = Pin::new(lookup).poll(cx)
            {
                let topics = take(topics);
                self.lookup = None;
                return Poll::Ready(self.route(&topics, response.unwrap_or(Err(ClientError::Disconnected))));
            }
            // The session that was served longest ago goes first, or a busy one would starve the others.
            let mut in_turn: Vec<_> = self.sessions.values_mut().collect();
            in_turn.sort_by_key(|session| session.heard_at);
            let now = self.client.env().now();
            in_turn
                .into_iter()
                .map(|session| session.poll(cx, now))
                .find(Poll::is_ready)
                .unwrap_or(Poll::Pending)
        });
        let events = until(alarm, next).await.unwrap_or_default();
        for (place, _) in events.iter().filter(|(_, event)| matches!(event, Event::Failed(_))) {
            self.unassign(place);
        }
        events
    }

    /// Gives partitions to the sessions of their leaders, and fails those whose leader has changed.
    fn route(
        &mut self,
        topics: &BTreeSet<Str>,
        response: Result<MetadataResponse, ClientError>,
    ) -> Vec<(Place, Event)> {
        let routes = response.map(|response| Routes::of(&response));
        let find =
            |place: &Place| routes.as_ref().map_err(Clone::clone).and_then(|routes| routes.find(place));
        let mut events = Vec::new();
        for (place, leader) in self.leaders.iter().filter(|(place, _)| topics.contains(&place.0)) {
            if find(place).is_ok_and(|(.., route)| self.sessions[leader].is_outdated(place, route)) {
                events.push((
                    place.clone(),
                    Event::Failed(ClientError::Broker(ErrorCode::NotLeaderOrFollower, String::new())),
                ));
            }
        }
        for (place, offset) in self.unrouted.extract_if(.., |place, _| topics.contains(&place.0)) {
            match find(&place) {
                Ok((leader, address, route)) => {
                    self.sessions
                        .entry(leader)
                        .or_insert_with(|| Session::new(address))
                        .add(&place, route, offset);
                    self.leaders.insert(place, leader);
                }
                Err(e) => events.push((place, Event::Failed(e))),
            }
        }
        events
    }
}

/// A metadata response, indexed.
struct Routes {
    addresses: BTreeMap<i32, String>,
    errors: BTreeMap<Str, i16>,
    partitions: BTreeMap<Place, (i32, Route)>,
}

impl Routes {
    fn of(response: &MetadataResponse) -> Routes {
        let named = || response.topics.iter().filter_map(|topic| Some((topic.name.as_ref()?, topic)));
        let partitions = named().flat_map(|(name, topic)| {
            topic.partitions.iter().map(|partition| {
                let route = Route { topic_id: topic.topic_id, epoch: partition.leader_epoch };
                ((name.clone(), partition.partition_index), (partition.leader_id, route))
            })
        });
        Routes {
            addresses: response
                .brokers
                .iter()
                .map(|broker| (broker.node_id, format!("{}:{}", broker.host, broker.port)))
                .collect_tree(),
            errors: named().map(|(name, topic)| (name.clone(), topic.error_code)).collect_tree(),
            partitions: partitions.collect_tree(),
        }
    }

    fn find(&self, place: &Place) -> Result<(i32, &str, Route), ClientError> {
        check(self.errors.get(&place.0).copied().unwrap_or(0), None)?;
        let failed = |code| ClientError::Broker(code, String::new());
        let (leader, route) = self.partitions.get(place).ok_or(failed(ErrorCode::UnknownTopicOrPartition))?;
        Ok((*leader, self.addresses.get(leader).ok_or(failed(ErrorCode::LeaderNotAvailable))?, *route))
    }
}
