//! A consumer of a queue: a member of a share group (KIP-932).
//!
//! Any number of workers can share a partition. The broker locks each record for one worker, which then accepts, releases or
//! rejects it. A record that is not acknowledged before its lock expires is delivered again.
//!
#![doc = concat!("```no_run\n", include_str!("../../examples/queue.rs"), "```\n")]

mod acquired;
pub mod admin;
mod blocked;
mod config;
mod locks;
mod member;
mod record;
mod report;
mod requests;
mod router;
mod session;
mod state;

use std::{fmt, sync::Arc};

use ottla_base::env::{Env, until};

use self::state::{Demand, Shared, State};
pub use self::{
    blocked::Resolution,
    config::{AcquireMode, ShareConfig},
    record::{Acknowledgement, ShareRecord},
    report::{AcknowledgedRange, CommitReport, Outcome},
};
use crate::{Client, ClientError, TokioEnv, assignor::Partitions};

/// A member of a share group.
///
/// It never accepts a record by itself. Acknowledgements are sent with the next fetch, by [`commit`](Self::commit), or after
/// 100 ms. Tasks in the background send the heartbeats, and follow the coordinator and the leaders to other brokers.
///
/// All methods are cancel-safe. Dropping the consumer closes it in the background, if the runtime goes on.
///
/// ```no_run
/// # use ottla_client::{Client, ClientError, share::{ShareConfig, ShareConsumer}};
/// # async fn mail(client: Client) -> Result<(), ClientError> {
/// let mut worker = ShareConsumer::join(client, ShareConfig::new("mailers", &["mails"]))?;
/// loop {
///     for mail in worker.poll().await? {
///         println!("sending {:?}", mail.value);
///         worker.accept(&mail);
///     }
/// }
/// # }
/// ```
pub struct ShareConsumer<E: Env = TokioEnv> {
    shared: Arc<Shared<E>>,
}

impl<E: Env> fmt::Debug for ShareConsumer<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Shared { group, member_id, .. } = &*self.shared;
        f.debug_struct("ShareConsumer")
            .field("group", group)
            .field("member_id", member_id)
            .finish_non_exhaustive()
    }
}

impl<E: Env> ShareConsumer<E> {
    /// Creates a consumer, which joins its group in the background. Records are fetched only by a poll.
    ///
    /// ```
    /// # use ottla_client::{Client, ClientError, share::{ShareConfig, ShareConsumer}};
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), ClientError> {
    /// # let client = Client::to("127.0.0.1:9092")?;
    /// let refused = ShareConsumer::join(client, ShareConfig::new("mailers", &[])).unwrap_err();
    /// assert_eq!(refused.to_string(), "a share consumer needs at least one topic");
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The configuration is invalid.
    pub fn join(client: Client<E>, config: ShareConfig) -> Result<ShareConsumer<E>, ClientError> {
        config.check()?;
        let shared = Arc::new(Shared::new(client, config));
        shared.client.env().spawn("share-member", member::run(shared.clone()));
        shared.client.env().spawn("share-router", router::run(shared.clone()));
        Ok(ShareConsumer { shared })
    }

    /// Returns the id by which the group knows this member.
    pub fn member_id(&self) -> &str {
        &self.shared.member_id
    }

    /// Returns the partitions that the consumer fetches from. Other members may have the same ones.
    ///
    /// ```no_run
    /// # fn probe(worker: &ottla_client::share::ShareConsumer) {
    /// let is_ready = !worker.assignment().is_empty();
    /// # }
    /// ```
    pub fn assignment(&self) -> Partitions {
        let mut partitions = Partitions::new();
        for ((_, index), route) in &self.shared.state().routes {
            partitions.entry(route.topic.to_string()).or_default().push(*index);
        }
        partitions
    }

    /// Returns the next records, or none after [`ShareConfig::max_wait`].
    ///
    /// Records of earlier polls may still be unacknowledged. Each leader is asked for [`ShareConfig::max_records`]; the consumer
    /// hands back those that no poll takes within half of their lock. With Apache Kafka it renews their locks instead.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, share::ShareConsumer};
    /// # async fn work(worker: &mut ShareConsumer) -> Result<(), ClientError> {
    /// let mails = tokio::select! {
    ///     mails = worker.poll() => mails?,
    ///     _ = tokio::signal::ctrl_c() => return Ok(()),
    /// };
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// A broker refuses the consumer, the coordinator or a leader has been unavailable for 10 s, or a batch cannot be read. The
    /// records of such a batch are released. After any error the consumer keeps trying, and can be polled again.
    pub async fn poll(&mut self) -> Result<Vec<ShareRecord>, ClientError> {
        self.poll_up_to(match self.shared.config.acquire_mode {
            AcquireMode::WholeBatches => usize::MAX,
            AcquireMode::RecordLimit => self.shared.config.max_records as usize,
        })
        .await
    }

    /// Works like [`poll`](Self::poll), but asks for and returns at most `max` records.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, share::ShareConsumer};
    /// # async fn work(worker: &mut ShareConsumer, idle_threads: usize) -> Result<(), ClientError> {
    /// for video in worker.poll_up_to(idle_threads).await? {
    ///     println!("encoding {:?}", video.key);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// See [`poll`](Self::poll). `max` must not be zero.
    pub async fn poll_up_to(&mut self, max: usize) -> Result<Vec<ShareRecord>, ClientError> {
        if max == 0 {
            return Err(ClientError::Misuse("a poll must ask for at least one record".into()));
        }
        let shared = &*self.shared;
        let deadline = shared.now() + shared.config.max_wait;
        let records_max = i32::try_from(max.min(shared.config.max_records as usize)).unwrap_or(i32::MAX);
        let take = |state: &mut State| {
            let now = shared.now();
            let polled = state.take_polled(max, now);
            if state.locks.has_due(now) {
                shared.work.notify_waiters();
            }
            polled
        };
        {
            let mut state = shared.state();
            if let Some(polled) = take(&mut state) {
                return polled;
            }
            let first = state.locks.passed_over.pop_front().filter(|leader| state.has_route_to(*leader));
            state.demand = Some(Demand { first, poll_id: state.next_id(), until: deadline, records_max });
            state.active_at = deadline;
        }
        shared.work.notify_waiters();
        let polled =
            until(shared.client.env().sleep_until(deadline), shared.wait(&shared.progress, take)).await;
        polled.unwrap_or(Ok(Vec::new()))
    }

    /// Says that a record was processed, so that it is not delivered again.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, share::ShareConsumer};
    /// # async fn work(worker: &mut ShareConsumer) -> Result<(), ClientError> {
    /// for mail in worker.poll().await? {
    ///     println!("sent {:?}", mail.key);
    ///     worker.accept(&mail);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn accept(&self, record: &ShareRecord) {
        self.acknowledge(record, Acknowledgement::Accept);
    }

    /// Gives a record back for another attempt, by any member. At the group's delivery limit this rejects it.
    ///
    /// ```no_run
    /// # use ottla_client::share::{ShareConsumer, ShareRecord};
    /// # fn work(worker: &ShareConsumer, mail: &ShareRecord, is_mail_server_down: bool) {
    /// if is_mail_server_down {
    ///     worker.release(mail);
    /// }
    /// # }
    /// ```
    pub fn release(&self, record: &ShareRecord) {
        self.acknowledge(record, Acknowledgement::Release);
    }

    /// Says that a record can never be processed. It goes to the group's dead-letter topic, if there is one.
    ///
    /// ```no_run
    /// # use ottla_client::share::{ShareConsumer, ShareRecord};
    /// # fn work(worker: &ShareConsumer, mail: &ShareRecord) {
    /// if mail.key.is_none() {
    ///     // It has no recipient.
    ///     worker.reject(mail);
    /// }
    /// # }
    /// ```
    pub fn reject(&self, record: &ShareRecord) {
        self.acknowledge(record, Acknowledgement::Reject);
    }

    /// Gives back a record that the worker has not begun with. See [`Acknowledgement::HandBack`].
    ///
    /// ```no_run
    /// # use ottla_client::share::{ShareConsumer, ShareRecord};
    /// # fn stop(worker: &ShareConsumer, untouched: &[ShareRecord]) {
    /// untouched.iter().for_each(|mail| worker.hand_back(mail));
    /// # }
    /// ```
    pub fn hand_back(&self, record: &ShareRecord) {
        self.acknowledge(record, Acknowledgement::HandBack);
    }

    /// Waits for the fetches that earlier polls have begun, and returns whether records wait for the next poll. On a slow link, a poll
    /// can end while its records are on their way.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, share::ShareConsumer};
    /// # async fn drain(worker: &mut ShareConsumer) -> Result<(), ClientError> {
    /// let mails = worker.poll().await?;
    /// let is_drained = mails.is_empty() && !worker.await_fetches().await;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn await_fetches(&mut self) -> bool {
        self.shared
            .wait(&self.shared.progress, |state| {
                let has_ready = state.locks.has_ready();
                (has_ready || state.fetching.is_empty()).then_some(has_ready)
            })
            .await
    }

    /// Starts a record's lock again. The record must still be accepted, released or rejected.
    ///
    /// ```no_run
    /// # use ottla_client::share::{ShareConsumer, ShareRecord};
    /// # async fn work(worker: &ShareConsumer, video: &ShareRecord, encode: impl Future<Output = ()>) {
    /// let mut encode = std::pin::pin!(encode);
    /// while tokio::time::timeout(video.lock_duration / 3, &mut encode).await.is_err() {
    ///     worker.renew(video);
    /// }
    /// worker.accept(video);
    /// # }
    /// ```
    pub fn renew(&self, record: &ShareRecord) {
        self.acknowledge(record, Acknowledgement::Renew);
    }

    /// Queues an acknowledgement. The next [`commit`](Self::commit) reports its outcome.
    ///
    /// ```no_run
    /// # use ottla_client::share::{Acknowledgement, ShareConsumer, ShareRecord};
    /// # fn work(worker: &ShareConsumer, call: &ShareRecord, http_status: u16) {
    /// worker.acknowledge(call, match http_status {
    ///     200..300 => Acknowledgement::Accept,
    ///     400..500 => Acknowledgement::Reject,
    ///     _ => Acknowledgement::Release,
    /// });
    /// # }
    /// ```
    pub fn acknowledge(&self, record: &ShareRecord, acknowledgement: Acknowledgement) {
        let (now, mut state) = (self.shared.now(), self.shared.state());
        state.active_at = now;
        let is_first = state.locks.acknowledge(record, acknowledgement, now);
        drop(state);
        if is_first {
            self.shared.work.notify_waiters();
        }
    }

    /// Sends the waiting acknowledgements, and returns the outcomes of all since the previous report.
    ///
    /// Nothing is retried: when a session is lost, so are its locks. The call can take as long as the client's request timeout.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, share::ShareConsumer};
    /// # async fn work(worker: &mut ShareConsumer) -> Result<(), ClientError> {
    /// for mail in worker.poll().await? {
    ///     worker.accept(&mail);
    /// }
    /// worker.commit().await.check()
    /// # }
    /// ```
    pub async fn commit(&mut self) -> CommitReport {
        let shared = &*self.shared;
        shared.state().locks.flush();
        shared.work.notify_waiters();
        shared.wait(&shared.progress, |state| state.locks.report()).await
    }

    /// Commits, releases the records that are not acknowledged, and leaves the group.
    ///
    /// Those records are available at once, and the deliveries count of those that a poll has returned.
    ///
    /// ```no_run
    /// # use ottla_client::{ClientError, share::ShareConsumer};
    /// # async fn stop(worker: ShareConsumer) -> Result<(), ClientError> {
    /// worker.close().await.check()
    /// # }
    /// ```
    pub async fn close(self) -> CommitReport {
        let shared = &*self.shared;
        shared.begin_closing();
        shared.wait(&shared.progress, |state| if state.is_closed { state.locks.report() } else { None }).await
    }
}

impl<E: Env> Drop for ShareConsumer<E> {
    fn drop(&mut self) {
        self.shared.begin_closing();
    }
}
