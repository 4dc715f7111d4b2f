//! Decides whether this broker may use the bucket: the store must work, honour conditional writes and belong to this cluster.
//!
//! After a failed check, every caller gets that failure at once, and only [`Access::watch`] asks the store again. An outage
//! therefore costs one log line and one request at a time, however many partitions wait.

use std::{sync::Arc, time::Duration};

use ottla_core::env::until;
use ottla_core::{
    controller::store::{Bind, Binding, Change},
    remote::keys,
};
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
use crate::controller::Channel;

/// How long a broker waits to see its cluster's binding in its own metadata, and how often it looks.
const BIND_WITHIN: Duration = Duration::from_secs(5);
const BIND_POLL: Duration = Duration::from_millis(10);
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
    channel: Arc<Channel<E>>,
    pub(super) bucket: Arc<Bucket<E>>,
    state: Mutex<State>,
    /// Held during a check, so that callers share it.
    checking: tokio::sync::Mutex<()>,
    has_failed: Notify,
    is_rebound: Notify,
}

impl<E: Env> Access<E> {
    /// Opens the store, without a request.
    pub(super) fn open(
        env: &E,
        channel: Arc<Channel<E>>,
        config: &StoreConfig,
    ) -> Result<Access<E>, BucketError> {
        Ok(Access {
            env: env.clone(),
            channel,
            bucket: Arc::new(Bucket::open(env, config)?),
            state: Mutex::default(),
            checking: tokio::sync::Mutex::default(),
            has_failed: Notify::new(),
            is_rebound: Notify::new(),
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

    /// Whether the store is, or has become, one that only an operator can give to this cluster.
    pub(super) fn needs_adoption(&self) -> bool {
        matches!(
            self.state.lock().failure.as_ref().map(BucketError::kind),
            Some(BucketErrorKind::OtherOwner | BucketErrorKind::OtherStore)
        )
    }

    /// Whether the metadata has a later generation, because an operator has adopted the store.
    pub(super) fn is_outdated(&self, generation: u32) -> bool {
        self.state.lock().generation.is_some_and(|known| generation < known)
    }

    /// Has the store checked again if the metadata binds the cluster in another generation than the last check found.
    pub(super) fn note_binding(&self, binding: Binding) {
        let mut state = self.state.lock();
        if state.generation < Some(binding.generation) {
            state.generation = state.generation.map(|_| binding.generation);
            state.checked_at = None;
            self.is_rebound.notify_waiters();
        }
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
        if self.needs_adoption() {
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
                until(
                    self.is_rebound.notified(),
                    self.env.sleep(if is_fenced { FENCED_PAUSE } else { pause }),
                )
                .await;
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
        let image = self.channel.quorum.image();
        let unknown =
            || Problem::new("this broker does not know its cluster yet", "wait until it has started");
        Ok((image.cluster_id().ok_or_else(unknown)?, image.founder()))
    }

    async fn check(&self) -> Result<u32, Problem> {
        let ((cluster, founder), began) = (self.identity()?, self.env.now());
        let is_probed = self.state.lock().checked_at.is_some();
        let probed = if is_probed { Ok(()) } else { self.bucket.probe().await };
        let claimed = match probed {
            Ok(()) => self.claim(&cluster, founder).await,
            Err(error) => Err(error),
        };
        self.record(began, &claimed);
        claimed.map_err(Problem::from)
    }

    /// Checks that the store is the one that the metadata names, and that this cluster owns it. Returns the generation.
    async fn claim(&self, cluster: &ClusterId, founder: Option<Uuid>) -> Result<u32, BucketError> {
        let image = self.channel.quorum.image();
        let bound = Binding::own(&image);
        if let Some(bound) = bound {
            let generation = self.compare(bound).await?;
            let is_known = self.state.lock().checked_at.is_some();
            if is_known && generation == u64::from(bound.generation) {
                return Ok(bound.generation);
            }
        }
        let generation = self.bucket.claim(cluster, founder).await?;
        if bound.is_none_or(|bound| bound.generation < generation) {
            self.bind(generation).await?;
        }
        Ok(generation)
    }

    /// Returns the generation of the store's owner, if it is the store of `binding`.
    async fn compare(&self, binding: Binding) -> Result<u64, BucketError> {
        let (ids, generation) = self.bucket.identity().await?;
        let lacks = |key: String| BucketError::other_store(self.bucket.url(), &key);
        if !ids.contains(&binding.store) {
            return Err(lacks(keys::store_id(binding.store)));
        }
        let least = u64::from(binding.generation);
        generation.filter(|found| *found >= least).ok_or_else(|| lacks(keys::version(keys::OWNER, least)))
    }

    /// Stores the store's id in the metadata. Fails if a broker with another store was first.
    pub(super) async fn bind(&self, generation: u32) -> Result<(), BucketError> {
        let is_unused = self.bucket.list_folders(keys::TOPICS).await?.is_empty()
            && self.bucket.list_folders(keys::BACKUP).await?.is_empty();
        let bind = Bind { store: self.bucket.ensure_id().await?.0.to_vec(), generation, is_unused };
        let unbound = |why: &str| BucketError::unbound(self.bucket.url(), why);
        self.channel
            .change_store(&Change { bind: Some(bind), ..Change::default() })
            .await
            .map_err(|why| unbound(&why))?;
        let deadline = self.env.now() + BIND_WITHIN;
        while self.env.now() < deadline {
            match Binding::own(&self.channel.quorum.image()).filter(|bound| bound.generation >= generation) {
                Some(bound) => return self.compare(bound).await.map(drop),
                None => self.env.sleep(BIND_POLL).await,
            }
        }
        Err(unbound("this broker's metadata is behind"))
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
