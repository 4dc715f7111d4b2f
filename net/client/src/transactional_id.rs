//! What a transactional producer shares with the tasks that send its batches.

pub(crate) mod classic;

use std::sync::{
    Mutex,
    atomic::{AtomicBool, Ordering},
};

use ottla_base::{env::Env, types::ProducerId};

use crate::ClientError;

/// What all batches of a transactional producer carry, and whether one of them has failed.
pub(crate) struct Identified<E: Env> {
    pub(crate) id: String,
    state: Mutex<Identity>,
    /// Something was written in this transaction.
    is_used: AtomicBool,
    /// Present if the cluster has only the older protocol.
    pub(crate) classic: Option<tokio::sync::Mutex<classic::Enlisted<E>>>,
}

struct Identity {
    producer: (ProducerId, i16),
    failed: Option<ClientError>,
}

impl<E: Env> Identified<E> {
    pub(crate) fn new(
        id: &str,
        producer: (ProducerId, i16),
        classic: Option<classic::Enlisted<E>>,
    ) -> Identified<E> {
        let state = Mutex::new(Identity { producer, failed: None });
        Identified {
            id: id.to_owned(),
            state,
            is_used: AtomicBool::new(false),
            classic: classic.map(Into::into),
        }
    }

    /// Whether something was written in this transaction.
    pub(crate) fn was_used(&self) -> bool {
        self.is_used.load(Ordering::Relaxed)
    }

    pub(crate) fn producer(&self) -> (ProducerId, i16) {
        self.state.lock().expect(crate::NO_PANIC).producer
    }

    /// A record is about to be written.
    pub(crate) fn is_used(&self) {
        self.is_used.store(true, Ordering::Relaxed);
    }

    /// A record was given up: its transaction cannot be committed.
    pub(crate) fn fails(&self, why: &ClientError) {
        self.state.lock().expect(crate::NO_PANIC).failed.get_or_insert_with(|| why.clone());
    }

    pub(crate) fn failure(&self) -> Option<ClientError> {
        self.state.lock().expect(crate::NO_PANIC).failed.clone()
    }

    pub(crate) fn goes_on_as(&self, producer: (ProducerId, i16)) {
        *self.state.lock().expect(crate::NO_PANIC) = Identity { producer, failed: None };
        self.is_used.store(false, Ordering::Relaxed);
    }
}
