//! A worker: it accepts, releases, rejects and renews records, stalls, and leaves the group.

use std::time::Duration;

use ottla_chaos_check::{
    log::{self, Response},
    queue::{self, Delivery, Kind, Place},
};
use ottla_client::{
    Client,
    share::{Acknowledgement, AcquireMode, CommitReport, Outcome, ShareConfig, ShareConsumer, ShareRecord},
};
use ottla_core::{
    env::{Env, until},
    types::Mono,
};
use ottla_net::messages::{
    ApiKey,
    generated::share_acknowledge::{ShareAcknowledgeRequest, ShareAcknowledgeResponse},
};
use ottla_sim::SimEnv;

use super::{DUE_HEADER, GROUP, PAUSE, Queue, TOPIC, contents_of, digest_of, happens, header};
use crate::{
    common::hosts::name,
    workloads::{notebook::Notebook, target::Target},
};

/// Stalls and renewals take the time of a lock, or this if the lock is longer.
const WORK_MAX: Duration = Duration::from_secs(3);

struct Worker {
    env: SimEnv,
    client: Client<SimEnv>,
    number: usize,
    queue: Queue,
    notebook: Notebook,
    /// The records whose last acknowledgement has no outcome yet, each with its index among the deliveries.
    pending: Vec<(usize, ShareRecord)>,
}

/// Works until its node goes down.
pub(crate) async fn work(env: SimEnv, number: usize, queue: Queue, to: Target, notebook: Notebook) {
    let client = Client::new(env.clone(), to.client_config());
    // Some groups subscribe before their topic exists, and others once it has records.
    env.sleep(Duration::from_millis(env.random_u64() % 1_000)).await;
    let mut worker = Worker { env, client, number, queue, notebook, pending: Vec::new() };
    loop {
        worker.queue.until(&worker.env, |board| board.is_configured && !board.is_paused).await;
        worker.queue.board().joined.insert(number);
        let consumer = ShareConsumer::join(worker.client.clone(), worker.config(&to));
        worker.consume(consumer.expect("the configuration is valid")).await;
        worker.queue.board().joined.remove(&number);
    }
}

impl Worker {
    fn now(&self) -> Duration {
        self.env.world().elapsed()
    }

    /// Decides whether the worker departs from its normal behaviour: one time in `one_in`, and never while
    /// the queue is drained.
    fn deviates(&self, one_in: u64) -> bool {
        !self.queue.board().is_draining && happens(&self.env, one_in)
    }

    fn config(&self, to: &Target) -> ShareConfig {
        let mut config = ShareConfig::new(GROUP, &[TOPIC]);
        if !self.queue.board().is_draining {
            (config.max_records, config.max_bytes) = (self.queue.plan.max_records, to.fetch_bytes);
        }
        if self.queue.plan.record_limit {
            config.acquire_mode = AcquireMode::RecordLimit;
        }
        config
    }

    /// Polls until it is time to close the consumer.
    async fn consume(&mut self, mut consumer: ShareConsumer<SimEnv>) {
        let (plan, was_draining) = (self.queue.plan, self.queue.board().is_draining);
        let closes_at = (0 < plan.restart_ms && !was_draining)
            .then(|| self.now() + Duration::from_millis(self.env.random_u64() % (4 * plan.restart_ms)));
        loop {
            let polled = consumer.poll().await;
            self.queue.board().assigned.extend(consumer.assignment().into_values().flatten());
            let Ok(records) = polled else {
                self.env.sleep(PAUSE).await;
                if self.queue.board().is_paused {
                    break;
                }
                continue;
            };
            let held: Vec<_> = records.into_iter().map(|record| (self.note(&record), record)).collect();
            let must_close = {
                let board = self.queue.board();
                board.is_paused || board.is_draining != was_draining
            };
            // Closing the session must release the records that the worker holds now.
            if must_close || closes_at.is_some_and(|at| at <= self.now()) {
                break;
            }
            if !held.is_empty() {
                self.process(&mut consumer, held).await;
            }
        }
        if self.deviates(3) {
            self.close_during_fetch(&mut consumer).await;
        }
        let report = consumer.close().await;
        self.settle(&report);
    }

    /// Closes a session over another connection, while its fetch may be waiting. That fetch must acquire nothing any more.
    async fn close_during_fetch(&self, consumer: &mut ShareConsumer<SimEnv>) {
        let polled = until(self.env.sleep(Duration::from_millis(10)), consumer.poll()).await;
        polled.into_iter().flatten().flatten().for_each(|record| _ = self.note(&record));
        let request = ShareAcknowledgeRequest {
            group_id: Some(GROUP.into()),
            member_id: Some(consumer.member_id().into()),
            share_session_epoch: -1,
            ..Default::default()
        };
        let node = self.queue.board().deliveries.last().map_or(1, |last| last.leader);
        if let Ok(leader) = self.client.connection_to(&format!("{}:9092", name(node))).await {
            let _: Result<ShareAcknowledgeResponse, _> =
                leader.call(ApiKey::ShareAcknowledge, &request).await;
            self.env.sleep(2 * PAUSE).await;
        }
    }

    /// Adds a record to the history, and returns its index there.
    fn note(&self, record: &ShareRecord) -> usize {
        let (world, now, leader) = (self.env.world(), self.now(), record.leader as usize);
        // The worker's clock drifts.
        let age = |time: Mono| self.env.now().since(time);
        let error = age(record.requested_at) / 1_000 + Duration::from_micros(10);
        let leader_wall_ms = world.true_wall_ms() + world.clock_error_ms(&name(leader));
        // A record without a readable time is never due.
        let due_ms = header(record, DUE_HEADER).map(|due| due.parse().unwrap_or(i64::MAX));
        let (offset, digest) = (record.offset, digest_of(record));
        let response = match self.queue.plan.read_committed {
            true => Response::Consumed { after: None, offset, digest },
            false => Response::Acknowledged { offset, digest, timestamp: None },
        };
        self.notebook.received(TOPIC, record.partition, None, response);
        let mut board = self.queue.board();
        let early_ms = due_ms.filter(|_| now < board.delays_until).map_or(0, |due| due - leader_wall_ms);
        let delivery = Delivery {
            worker: self.number,
            place: Place { partition: record.partition, offset },
            digest,
            contents: contents_of(record),
            key: record.key.as_deref().map(|key| log::digest(Some(key), None, std::iter::empty())),
            count: record.delivery_count,
            leader,
            requested: now.saturating_sub(age(record.requested_at) + error),
            received: now.min((now + error).saturating_sub(age(record.received_at))),
            early_by: Duration::from_millis(early_ms.max(0) as u64),
            is_after_reset: board.reset_to.is_some(),
            ..Delivery::default()
        };
        board.deliveries.push(delivery);
        board.deliveries.len() - 1
    }

    async fn process(&mut self, consumer: &mut ShareConsumer<SimEnv>, held: Vec<(usize, ShareRecord)>) {
        let (plan, env) = (self.queue.plan, self.env.clone());
        let lock = Duration::from_millis(plan.lock_ms).min(WORK_MAX);
        if self.deviates(plan.renew_one_in) {
            env.sleep(lock * 3 / 5).await;
            held.iter().for_each(|(at, record)| self.acknowledge(consumer, *at, record, Kind::Renew));
            self.settle(&consumer.commit().await);
            env.sleep(lock * 3 / 5).await;
        } else if self.deviates(plan.stall_one_in) {
            env.sleep(lock * (90 + env.random_u64() % 60) as u32 / 100).await;
        } else if self.deviates(3) {
            env.sleep(Duration::from_millis(env.random_u64() % 100)).await;
        }
        for (at, record) in &held {
            let is_poison = 0 < plan.poison_one_in && digest_of(record).is_multiple_of(plan.poison_one_in);
            let kind = if is_poison && self.deviates(1) || self.deviates(plan.release_one_in) {
                Kind::Release
            } else if self.deviates(plan.reject_one_in) {
                Kind::Reject
            } else {
                Kind::Accept
            };
            self.acknowledge(consumer, *at, record, kind);
        }
        // Without a commit, the acknowledgements go with the next fetch.
        if !self.deviates(4) {
            self.settle(&consumer.commit().await);
        }
    }

    fn acknowledge(&mut self, consumer: &ShareConsumer<SimEnv>, at: usize, record: &ShareRecord, kind: Kind) {
        let given = queue::Acknowledgement { kind, asked: self.now(), outcome: queue::Outcome::Unknown };
        self.queue.board().deliveries[at].acknowledgements.push(given);
        self.pending.push((at, record.clone()));
        let acknowledgement = match kind {
            Kind::Accept => Acknowledgement::Accept,
            Kind::Release => Acknowledgement::Release,
            Kind::Reject => Acknowledgement::Reject,
            Kind::Renew => Acknowledgement::Renew,
        };
        consumer.acknowledge(record, acknowledgement);
    }

    /// Adds the outcomes of the pending acknowledgements to the history.
    fn settle(&mut self, report: &CommitReport) {
        let (now, mut pending) = (self.now(), std::mem::take(&mut self.pending));
        let key =
            |(_, record): &(usize, ShareRecord)| (record.partition, record.offset, record.delivery_count);
        pending.sort_by_key(key);
        for same in pending.chunk_by(|a, b| key(a) == key(b)) {
            // A report cannot distinguish two deliveries with the same delivery count.
            let [(at, record)] = same else { continue };
            let outcome = match report.outcome(record) {
                Some(Outcome::Confirmed) => queue::Outcome::Confirmed(now),
                Some(Outcome::Refused(_)) => queue::Outcome::Refused,
                Some(Outcome::Unknown(_)) => continue,
                None if 0 < report.omitted => continue,
                None => {
                    let (number, offset) = (self.number, record.offset);
                    self.notebook.found(format!(
                        "STUCK: the commit of q{number} has no outcome for its acknowledgement of offset {offset}"
                    ));
                    continue;
                }
            };
            let mut board = self.queue.board();
            board.deliveries[*at].acknowledgements.last_mut().expect("the record was acknowledged").outcome =
                outcome;
        }
    }
}
