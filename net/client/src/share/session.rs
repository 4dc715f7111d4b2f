//! The task that fetches from one leader and sends it the acknowledgements.
//!
//! A session has one request under way at a time, because each carries the next epoch.

use std::{collections::BTreeMap, future::pending, sync::Arc, time::Duration};

use ottla_base::{
    collect::CollectTree,
    env::{Env, until},
    errors::ErrorCode,
    types::Mono,
};
use ottla_net::{messages::generated::share_fetch::ShareFetchResponse, wire::Str};

use super::{
    acquired::Acquired,
    locks::Outgoing,
    record::{Acknowledgement, Partition, ShareRecord, Span},
    report::Outcome,
    requests::{Channel, Fetch, outcome_in, results_of},
    state::{Demand, Shared, Source},
};
use crate::{ClientError, backoff::Backoff, check};

/// The longest wait of a fetch at the leader. Acknowledgements wait behind it.
const FETCH_WAIT_MAX: Duration = Duration::from_millis(500);
/// How often the leaders are looked up while one sends no records. A leader that is cut off from the controller does not learn
/// that it was replaced.
const LOOK_WHILE_IDLE: Duration = Duration::from_secs(4);

struct Session<E: Env> {
    shared: Arc<Shared<E>>,
    leader: i32,
    channel: Option<Channel<E>>,
    /// The last poll for which a fetch was sent.
    poll_id: u64,
    /// No fetch is sent before this time.
    fetch_at: Mono,
    backoff: Backoff,
    idle_since: Mono,
}

enum Step {
    Connect,
    Fetch(Demand, BTreeMap<Partition, Str>, Option<Outgoing>),
    Acknowledge(Outgoing),
    WaitUntil(Mono),
    Close,
}

/// Runs until the consumer is closed, or needs nothing from this leader.
pub(super) async fn run<E: Env>(shared: Arc<Shared<E>>, leader: i32) {
    let mut session = Session {
        shared: shared.clone(),
        leader,
        channel: None,
        poll_id: 0,
        fetch_at: Mono(0),
        backoff: Backoff::new(shared.client.config()),
        idle_since: shared.now(),
    };
    loop {
        if session.channel.as_ref().is_some_and(Channel::is_closed) {
            session.disconnect(&ClientError::Disconnected);
        }
        let work = shared.work.notified();
        let step = session.next_step();
        match step {
            Step::Connect | Step::Fetch(..) => shared.state().fetching.insert(leader),
            _ => shared.state().fetching.remove(&leader),
        };
        // A commit may have waited for acknowledgements that need no request.
        shared.progress.notify_waiters();
        let result = match step {
            Step::Connect => session.connect().await,
            Step::Fetch(demand, topics, outgoing) => session.fetch(demand, &topics, outgoing).await,
            Step::Acknowledge(outgoing) => session.acknowledge(outgoing).await,
            Step::WaitUntil(alarm) => {
                until(session.rest(alarm), work).await;
                Ok(())
            }
            Step::Close => {
                if session.close().await {
                    return;
                }
                Ok(())
            }
        };
        if let Err(e) = result {
            session.disconnect(&e);
            session.back_off(e);
        }
    }
}

impl<E: Env> Session<E> {
    fn next_step(&self) -> Step {
        let (leader, now, mut state) = (self.leader, self.shared.now(), self.shared.state());
        let may_renew = !state.is_closing && self.shared.is_active(&state);
        let is_closing = state.is_closing;
        state.locks.return_unseen(leader, is_closing, now);
        let mut alarm = state.locks.maintain(leader, may_renew, now);
        let has_route = state.has_route_to(leader);
        let mut demand = state.demand.filter(|demand| {
            has_route
                && demand.first.is_none_or(|first| first == leader)
                && !state.locks.has_ready()
                && (now < demand.until || demand.poll_id != self.poll_id)
        });
        if demand.is_some() && now < self.fetch_at {
            (demand, alarm) = (None, alarm.min(self.fetch_at));
        }
        let is_due = demand.is_some() || state.locks.due_at(leader) <= now;
        let outgoing = if is_due { state.locks.take_outgoing(leader, now) } else { None };
        match (demand, outgoing) {
            (Some(_), None) if self.channel.is_none() => Step::Connect,
            (Some(demand), None) => Step::Fetch(demand, state.routed_to(leader), None),
            (Some(demand), Some(outgoing)) => {
                // A fetch would add a partition that is no longer assigned to the session.
                let topics = state.routed_to(leader);
                if outgoing.is_renewal
                    || outgoing.spans().iter().any(|span| !topics.contains_key(&span.partition))
                {
                    return Step::Acknowledge(outgoing);
                }
                Step::Fetch(demand, topics, Some(outgoing))
            }
            (None, Some(outgoing)) => Step::Acknowledge(outgoing),
            (None, None) if state.is_closing || !(has_route || state.locks.holds_any(leader)) => Step::Close,
            (None, None) => Step::WaitUntil(alarm.min(state.locks.due_at(leader))),
        }
    }

    /// Returns at `alarm`, or when the connection closes.
    async fn rest(&self, alarm: Mono) {
        let closed = async {
            match &self.channel {
                Some(channel) => channel.closed().await,
                None => pending().await,
            }
        };
        if alarm == Mono::NEVER {
            closed.await;
        } else {
            until(self.shared.client.env().sleep_until(alarm), closed).await;
        }
    }

    async fn connect(&mut self) -> Result<(), ClientError> {
        let shared = self.shared.clone();
        // A broker that hangs may lose its partitions before the connection times out.
        let leader = self.leader;
        let is_needless = shared
            .wait(&shared.work, |state| (state.is_closing || !state.has_route_to(leader)).then_some(()));
        self.channel = until(is_needless, Channel::connect(&shared, leader)).await.transpose()?;
        Ok(())
    }

    async fn acknowledge(&mut self, outgoing: Outgoing) -> Result<(), ClientError> {
        let channel = self.channel.as_mut().expect("locks are forgotten with their connection");
        if outgoing.is_renewal && !channel.can_renew() {
            let why = "the broker cannot renew locks, which needs Kafka 4.2 or later";
            let refused = Outcome::Refused(ClientError::Broker(ErrorCode::UnsupportedVersion, why.into()));
            self.shared.state().locks.settle(outgoing, &|_| refused.clone());
            return Ok(());
        }
        let spans = outgoing.spans();
        let results = channel.acknowledge(&self.shared, &spans, outgoing.is_renewal).await;
        self.shared.state().locks.settle(outgoing, &|partition| outcome_in(&results, partition));
        results.map(drop)
    }

    async fn fetch(
        &mut self,
        demand: Demand,
        topics: &BTreeMap<Partition, Str>,
        outgoing: Option<Outgoing>,
    ) -> Result<(), ClientError> {
        let shared = self.shared.clone();
        let channel = self.channel.as_mut().expect("locks are forgotten with their connection");
        let (requested_at, spans) =
            (shared.now(), outgoing.as_ref().map(Outgoing::spans).unwrap_or_default());
        let wait = if demand.first.is_some() {
            Duration::ZERO
        } else {
            demand.until.since(requested_at).min(FETCH_WAIT_MAX)
        };
        let wanted = Fetch {
            partitions: topics.keys().copied().collect_tree(),
            records_max: demand.records_max,
            wait,
        };
        self.poll_id = demand.poll_id;
        let response = channel.fetch(&shared, wanted, &spans).await;
        if let Some(outgoing) = outgoing {
            let results = results_of(response.as_ref());
            shared.state().locks.settle(outgoing, &|partition| outcome_in(&results, partition));
        }
        let mut fetched = self.take_in(response?, topics, requested_at);
        if shared
            .state()
            .demand
            .as_mut()
            .and_then(|demand| demand.first.take_if(|first| *first == self.leader))
            .is_some()
        {
            shared.work.notify_waiters();
        }
        shared.progress.notify_waiters();
        self.pace(&mut fetched, requested_at + wait / 2);
        if !fetched.missing.is_empty() {
            // If this is refused, the offsets come again when their locks expire.
            fetched.missing.sort_unstable_by_key(|span| (span.partition, span.first));
            let channel = self.channel.as_mut().expect("the fetch has used it");
            channel.acknowledge(&shared, &fetched.missing, false).await?;
        }
        Ok(())
    }

    /// Passes the acquired records of a response to the consumer.
    fn take_in(
        &self,
        response: ShareFetchResponse,
        topics: &BTreeMap<Partition, Str>,
        requested_at: Mono,
    ) -> Fetched {
        let (received_at, fetch_id) = (self.shared.now(), self.shared.state().next_id());
        let lock_duration = Duration::from_millis(response.acquisition_lock_timeout_ms.max(1) as u64);
        let (mut fetched, mut by_partition, mut unreadable) = (Fetched::default(), Vec::new(), None);
        for topic_response in response.responses {
            let topic_id = topic_response.topic_id;
            for p in topic_response.partitions {
                let partition = (topic_id, p.partition_index);
                let Some(topic) = topics.get(&partition) else { continue };
                if let Err(e) = check(p.error_code, p.error_message.as_ref()) {
                    fetched.failure = Some(in_partition(e, topic, partition.1));
                    continue;
                }
                fetched.has_acquired |= !p.acquired_records.is_empty();
                let Acquired { records, missing, failure } = Acquired::read(topic, partition, p);
                let delivery = |(record, delivery_count)| ShareRecord {
                    record,
                    topic_id,
                    delivery_count,
                    leader: self.leader,
                    requested_at,
                    received_at,
                    lock_duration,
                    fetch_id,
                };
                by_partition.push((partition, records.into_iter().map(delivery).collect::<Vec<_>>()));
                fetched.missing.extend(missing);
                unreadable = unreadable.or(failure);
            }
        }
        let mut state = self.shared.state();
        for (partition, records) in by_partition {
            // The locks of a leader that was replaced mean nothing to the new one.
            if state.routes.get(&partition).is_none_or(|route| route.leader == self.leader) {
                state.locks.add(records, self.channel.as_ref().is_some_and(|channel| channel.takes_back));
            }
        }
        if let Some(e) = unreadable {
            state.failures.insert(Source::Batch, e);
        }
        fetched
    }

    /// Decides when to fetch again, and whether to look up the leaders. An empty response before `early` has not waited.
    fn pace(&mut self, fetched: &mut Fetched, early: Mono) {
        let now = self.shared.now();
        if let Some(e) = fetched.failure.take() {
            self.look_up_leaders();
            self.back_off(e);
        } else {
            self.backoff.reset();
            self.shared.state().recover(Source::Leader(self.leader));
            if now < early {
                self.fetch_at = now + self.shared.client.config().retry_backoff;
            }
        }
        if fetched.has_acquired {
            (self.fetch_at, self.idle_since) = (now, now);
        } else if self.idle_since + LOOK_WHILE_IDLE <= now {
            self.look_up_leaders();
        }
    }

    fn back_off(&mut self, error: ClientError) {
        self.fetch_at = self.shared.now() + self.backoff.pause(self.shared.client.env().random_u64());
        self.shared.fail(Source::Leader(self.leader), error);
    }

    fn look_up_leaders(&mut self) {
        self.idle_since = self.shared.now();
        let topics = self.shared.state().routed_to(self.leader);
        topics.values().for_each(|topic| self.shared.client.forget(topic));
        self.shared.reroute.notify_one();
    }

    /// Gives up the connection, and with it the session and its locks.
    fn disconnect(&mut self, why: &ClientError) {
        self.channel = None;
        let why = format!(
            "the session with broker {} was lost, so the record is delivered again: {why}",
            self.leader
        );
        self.shared
            .state()
            .locks
            .lose_session(self.leader, &ClientError::Broker(ErrorCode::ShareSessionNotFound, why));
        self.look_up_leaders();
    }

    /// Closes the session. Returns whether the task ends: the leader may have got a partition meanwhile.
    async fn close(&mut self) -> bool {
        let held = self.shared.state().locks.lose_session(self.leader, &ClientError::Disconnected);
        if let Some(channel) = self.channel.take() {
            let code = Acknowledgement::Release.code();
            let release = |(partition, offset)| Span { partition, first: offset, last: offset, code };
            let releases: Vec<Span> = held.into_iter().map(release).collect();
            channel.close(&self.shared, releases).await;
        }
        let mut state = self.shared.state();
        let ends = state.is_closing || !state.has_route_to(self.leader);
        if ends {
            state.sessions.remove(&self.leader);
            state.recover(Source::Leader(self.leader));
            self.shared.progress.notify_waiters();
        }
        ends
    }
}

/// What a fetch leaves for its session to do.
#[derive(Default)]
struct Fetched {
    has_acquired: bool,
    /// Acquired offsets without a record.
    missing: Vec<Span>,
    /// The error of a partition.
    failure: Option<ClientError>,
}

/// Names the partition in an error that has no message.
fn in_partition(error: ClientError, topic: &str, partition: i32) -> ClientError {
    match error {
        ClientError::Broker(code, message) if message.is_empty() => {
            ClientError::Broker(code, format!("{topic}-{partition}"))
        }
        other => other,
    }
}
