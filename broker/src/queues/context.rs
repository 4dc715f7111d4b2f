//! What all queues of a broker share.

use std::sync::{
    Arc,
    atomic::{AtomicU64, AtomicUsize},
};

use ottla_core::acl::Policy;
use ottla_core::{
    env::Env,
    share::{partition::Time, sessions::ShareSessions},
};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Semaphore;

use super::{counters::Counts, limits::LETTER_BATCHES_MAX};
use crate::{controller::Common, coordinators::share_state::StateClient, remote::read::Reads};

pub(super) struct Context<E: Env> {
    pub(super) common: Common<E>,
    pub(super) states: Arc<StateClient<E>>,
    pub(super) reads: Arc<Reads<E>>,
    pub(super) policy: Policy,
    pub(super) counts: Counts,
    /// The ranges and locked records of all queues.
    pub(super) size: AtomicUsize,
    /// The bytes of all queues' decoded batches.
    pub(super) decoded_bytes: Arc<AtomicUsize>,
    /// How many queues were loaded since the start.
    pub(super) loads: AtomicU64,
    /// A permit for each batch of dead letters.
    pub(super) letter_batches: Semaphore,
    sessions: Mutex<ShareSessions>,
}

impl<E: Env> Context<E> {
    pub(super) fn new(
        common: &Common<E>,
        states: Arc<StateClient<E>>,
        reads: Arc<Reads<E>>,
        policy: Policy,
    ) -> Context<E> {
        Context {
            common: common.clone(),
            states,
            reads,
            policy,
            counts: Counts::default(),
            size: AtomicUsize::new(0),
            decoded_bytes: Arc::default(),
            loads: AtomicU64::new(0),
            letter_batches: Semaphore::new(LETTER_BATCHES_MAX),
            sessions: Mutex::new(ShareSessions::new(common.settings.latest().share.sessions_max)),
        }
    }

    /// Locks the sessions. The caller may hold a queue's lock, but must not take one meanwhile.
    pub(super) fn sessions(&self) -> MutexGuard<'_, ShareSessions> {
        self.sessions.lock()
    }

    pub(super) fn now(&self) -> Time {
        let Common { env, clock, .. } = &self.common;
        let mono = env.now();
        Time { mono, wall: clock.wall_at(env, mono) }
    }

    /// Logs a warning, unless the same one was logged within the last minute.
    pub(super) fn warn(&self, sentence: &str) {
        self.common.metrics.warn_once(sentence, self.common.env.now());
    }
}
