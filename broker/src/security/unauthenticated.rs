//! The memory and CPU time that all unauthenticated connections share.
//!
//! When the memory is used up, the oldest connection of the address that uses the most is closed. A new client is never
//! refused, so a flood displaces mainly itself.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use ottla_core::env::Env;
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

const BUDGET_BYTES: usize = 64 << 20;
/// What a connection costs before it has sent anything.
const CONNECTION_BYTES: usize = 8 << 10;

pub(crate) struct Unauthenticated {
    ledger: Mutex<Ledger>,
    turns: tokio::sync::Semaphore,
}

#[derive(Default)]
struct Ledger {
    /// By address and age.
    connections: BTreeMap<(Arc<str>, u64), Entry>,
    by_address: BTreeMap<Arc<str>, usize>,
    by_usage: BTreeSet<(usize, Arc<str>)>,
    bytes: usize,
    last_id: u64,
}

struct Entry {
    bytes: usize,
    listener: String,
    evicted: CancellationToken,
}

/// One connection's part of the budget, until it is dropped.
pub(crate) struct Ticket {
    all: Arc<Unauthenticated>,
    key: (Arc<str>, u64),
    /// Cancelled when the connection has to make room.
    pub(crate) evicted: CancellationToken,
}

impl Unauthenticated {
    pub(crate) fn new(cores: usize) -> Arc<Unauthenticated> {
        Arc::new(Unauthenticated { ledger: Mutex::default(), turns: tokio::sync::Semaphore::new(cores) })
    }

    pub(crate) fn enter(self: &Arc<Self>, address: &str, listener: &str) -> Ticket {
        let (mut ledger, evicted) = (self.ledger.lock(), CancellationToken::new());
        ledger.last_id += 1;
        let key = (address.into(), ledger.last_id);
        ledger
            .connections
            .insert(key.clone(), Entry { bytes: 0, listener: listener.into(), evicted: evicted.clone() });
        ledger.charge(&key, CONNECTION_BYTES);
        Ticket { all: self.clone(), key, evicted }
    }

    /// Closes one connection, of `address` and `listener` where they are given. Returns whether there was one.
    pub(crate) fn evict(&self, address: Option<&str>, listener: Option<&str>) -> bool {
        self.ledger.lock().evict(address.map(Arc::from), listener)
    }

    pub(crate) fn count(&self) -> usize {
        self.ledger.lock().connections.len()
    }

    /// Waits for the turn to do one step of cryptography. Few such steps are runnable at a time, and all other tasks of the core
    /// run between them.
    pub(crate) async fn turn(&self, env: &impl Env) {
        let _turn = self.turns.acquire().await;
        env.yield_now().await;
    }
}

impl Ticket {
    pub(crate) fn charge(&self, bytes: usize) {
        self.all.ledger.lock().charge(&self.key, bytes);
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        self.all.ledger.lock().remove(&self.key);
    }
}

impl Ledger {
    fn charge(&mut self, key: &(Arc<str>, u64), bytes: usize) {
        let Some(own) = self.connections.get_mut(key) else { return };
        own.bytes += bytes;
        self.account(&key.0, |used| used + bytes);
        while BUDGET_BYTES < self.bytes && self.evict(None, None) {}
    }

    fn evict(&mut self, address: Option<Arc<str>>, listener: Option<&str>) -> bool {
        let oldest_of = |address: &Arc<str>| {
            let mut own = self.connections.range((address.clone(), 0)..(address.clone(), u64::MAX));
            own.find(|(_, entry)| listener.is_none_or(|name| name == entry.listener))
                .map(|(key, _)| key.clone())
        };
        let oldest = match &address {
            Some(address) => oldest_of(address),
            None => self.by_usage.iter().rev().find_map(|(_, address)| oldest_of(address)),
        };
        oldest.and_then(|key| self.remove(&key)).inspect(CancellationToken::cancel).is_some()
    }

    fn remove(&mut self, key: &(Arc<str>, u64)) -> Option<CancellationToken> {
        let Entry { bytes, evicted, .. } = self.connections.remove(key)?;
        self.account(&key.0, |used| used - bytes);
        Some(evicted)
    }

    fn account(&mut self, address: &Arc<str>, change: impl Fn(usize) -> usize) {
        let before = self.by_address.remove(address).unwrap_or(0);
        self.by_usage.remove(&(before, address.clone()));
        self.bytes = change(self.bytes);
        if let after @ 1.. = change(before) {
            self.by_address.insert(address.clone(), after);
            self.by_usage.insert((after, address.clone()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_displaces_its_own_oldest_connections() {
        let all = Unauthenticated::new(1);
        let client = all.enter("10.0.0.1", "A");
        let flood: Vec<Ticket> = (0..1_000)
            .map(|_| all.enter("10.0.0.2", "B"))
            .inspect(|ticket| ticket.charge(512 << 10))
            .collect();
        assert!(all.ledger.lock().bytes <= BUDGET_BYTES);
        assert_eq!(
            [&client, &flood[0], &flood[999]].map(|ticket| ticket.evicted.is_cancelled()),
            [false, true, false]
        );
        assert!(!all.evict(None, Some("C")) && all.evict(None, Some("A")) && client.evicted.is_cancelled());
        drop((client, flood));
        let ledger = all.ledger.lock();
        assert_eq!((ledger.bytes, ledger.by_usage.len(), ledger.connections.len()), (0, 0, 0));
    }
}
