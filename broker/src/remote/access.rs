//! Decides whether this broker may use the bucket: the store must work, honour conditional writes and belong to this cluster.
//!
//! After a failed check, every caller gets that failure at once, and only [`Access::watch`] asks the store again. An outage
//! therefore costs one log line and one request at a time, however many partitions wait.

use std::{sync::Arc, time::Duration};

use ottla_core::{
    env::{Env, objects::StoreConfig},
    types::{ClusterId, Mono, Uuid},
};
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::{
    bucket::{Bucket, BucketError, BucketErrorKind},
    status::{Problem, StoreStatus},
};
use crate::quorum::Quorum;

/// How long a check of the owner allows writes.
const CHECK_LIFETIME: Duration = Duration::from_secs(60);
/// The first and the longest pause between the checks of a store that fails.
const RETRY_PAUSES: [Duration; 2] = [Duration::from_millis(500), Duration::from_secs(10)];
/// The pause between the checks of a prefix that belongs to another cluster.
const FENCED_PAUSE: Duration = Duration::from_secs(60);

#[derive(Default)]
struct State {
    /// The generation in which this cluster owns the prefix, or last owned it.
    generation: Option<u32>,
    /// When the last successful check began, unless a request has failed since.
    checked_at: Option<Mono>,
    /// Why the last check failed.
    failure: Option<BucketError>,
}

/// A broker's bucket, and the result of its last check.
pub(super) struct Access<E: Env> {
    env: E,
    quorum: Arc<Quorum<E>>,
    pub(super) bucket: Arc<Bucket<E>>,
    state: Mutex<State>,
    /// Held during a check, so that callers share it.
    checking: tokio::sync::Mutex<()>,
    has_failed: Notify,
}

impl<E: Env> Access<E> {
    /// Opens the store, without a request.
    pub(super) fn open(
        env: &E,
        quorum: Arc<Quorum<E>>,
        config: &StoreConfig,
    ) -> Result<Access<E>, BucketError> {
        Ok(Access {
            env: env.clone(),
            quorum,
            bucket: Arc::new(Bucket::open(env, config)?),
            state: Mutex::default(),
            checking: tokio::sync::Mutex::default(),
            has_failed: Notify::new(),
        })
    }

    pub(super) fn status(&self) -> StoreStatus {
        let failure = self.state.lock().failure.clone();
        let is_fenced = failure.as_ref().is_some_and(|error| error.kind() == BucketErrorKind::OtherOwner);
        let is_unchecked = failure.is_none() && self.state.lock().generation.is_none();
        StoreStatus { is_fenced, is_unchecked, problem: failure.map(Problem::from) }
    }

    /// Whether the last check failed.
    pub(super) fn is_failing(&self) -> bool {
        self.state.lock().failure.is_some()
    }

    /// Returns this cluster's generation if it may write.
    pub(super) async fn writable(&self) -> Result<u32, Problem> {
        self.checked_since(Mono(self.env.now().0.saturating_sub(CHECK_LIFETIME.as_nanos() as u64))).await
    }

    /// Does the same by a check that began at `since` or later. Whatever was listed before then is this cluster's.
    pub(super) async fn checked_since(&self, since: Mono) -> Result<u32, Problem> {
        if let Some(known) = self.known(since) {
            return known;
        }
        let _checking = self.checking.lock().await;
        match self.known(since) {
            Some(known) => known,
            None => self.check().await,
        }
    }

    /// Returns the generation whose manifests describe this cluster's logs. Reading them needs no right to write.
    pub(super) async fn generation(&self) -> Result<u32, Problem> {
        let known = self.state.lock().generation;
        if let Some(generation) = known {
            return Ok(generation);
        }
        let problem = match self.writable().await {
            Ok(generation) => return Ok(generation),
            Err(problem) => problem,
        };
        let kind = self.state.lock().failure.as_ref().map(BucketError::kind);
        if kind == Some(BucketErrorKind::OtherOwner) {
            return Err(problem);
        }
        let (cluster, founder) = self.identity()?;
        let owner = self.bucket.owner().await?;
        let owner =
            owner.filter(|owner| owner.cluster == cluster && owner.founder == founder).ok_or(problem)?;
        self.state.lock().generation = Some(owner.generation);
        Ok(owner.generation)
    }

    /// Has the next writer check the store first, if this error may concern more than one partition.
    pub(super) fn note(&self, error: &BucketError) {
        use BucketErrorKind::{Denied, Invalid, NoBucket, OtherOwner, Outage};
        if matches!(error.kind(), Denied | Invalid | NoBucket | OtherOwner | Outage) {
            self.state.lock().checked_at = None;
        }
    }

    /// Checks the store once, and after a failure until it works again. Never returns.
    pub(super) async fn watch(&self) {
        self.writable().await.ok();
        loop {
            while !self.is_failing() {
                self.has_failed.notified().await;
            }
            let mut pause = RETRY_PAUSES[0];
            while self.is_failing() {
                let is_fenced = self.status().is_fenced;
                self.env.sleep(if is_fenced { FENCED_PAUSE } else { pause }).await;
                pause = RETRY_PAUSES[1].min(2 * pause);
                let _checking = self.checking.lock().await;
                self.check().await.ok();
            }
        }
    }

    fn known(&self, since: Mono) -> Option<Result<u32, Problem>> {
        let state = self.state.lock();
        match &state.failure {
            Some(error) => Some(Err(error.clone().into())),
            None => state.generation.filter(|_| Some(since) <= state.checked_at).map(Ok),
        }
    }

    fn identity(&self) -> Result<(ClusterId, Option<Uuid>), Problem> {
        let image = self.quorum.image();
        let unknown =
            || Problem::new("this broker does not know its cluster yet", "wait until it has started");
        Ok((image.cluster_id().ok_or_else(unknown)?, image.founder()))
    }

    async fn check(&self) -> Result<u32, Problem> {
        let ((cluster, founder), began) = (self.identity()?, self.env.now());
        let is_probed = self.state.lock().checked_at.is_some();
        let probed = if is_probed { Ok(()) } else { self.bucket.probe().await };
        let claimed = match probed {
            Ok(()) => self.bucket.claim(&cluster, founder).await,
            Err(error) => Err(error),
        };
        self.record(began, &claimed);
        claimed.map_err(Problem::from)
    }

    fn record(&self, began: Mono, claimed: &Result<u32, BucketError>) {
        let mut state = self.state.lock();
        let before = state.failure.as_ref().map(BucketError::kind);
        match claimed {
            Ok(generation) => {
                if before.is_some() {
                    tracing::info!("the object store {} can be used again", self.bucket.url());
                }
                *state = State { generation: Some(*generation), checked_at: Some(began), failure: None };
            }
            // An outage does not give a prefix back.
            Err(error)
                if before == Some(BucketErrorKind::OtherOwner) && error.kind() == BucketErrorKind::Outage => {
            }
            Err(error) => {
                match error.kind() {
                    kind if before == Some(kind) => {}
                    BucketErrorKind::Outage => {
                        tracing::warn!("uploads are paused, and records stay on the disk: {error}")
                    }
                    _ => {
                        tracing::error!(
                            name: "store-access",
                            "this broker writes and deletes nothing in its object store: {error}"
                        )
                    }
                }
                (state.checked_at, state.failure) = (None, Some(error.clone()));
                self.has_failed.notify_one();
            }
        }
    }
}
