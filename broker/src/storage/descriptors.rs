//! Counts the partitions of the process, and reserves a file descriptor for each.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use ottla_core::env::Env;
use parking_lot::Mutex;

use crate::common::conditions::{DESCRIPTORS_LOW, NodeConditions};

/// The descriptors of all log directories.
pub(crate) struct Descriptors<E: Env> {
    env: E,
    conditions: Arc<NodeConditions>,
    /// The number of partitions in each directory. Removed partitions count until the directory's next
    /// checkpoint.
    partitions: Mutex<BTreeMap<Option<usize>, usize>>,
    is_short: AtomicBool,
    /// The value of `ottla.lazy.partitions`. `exceeds_lazy_threshold` is set while the partition count
    /// exceeds it.
    lazy_above: usize,
    are_many: AtomicBool,
}

impl<E: Env> Descriptors<E> {
    pub(super) fn new(env: E, lazy_above: usize, conditions: Arc<NodeConditions>) -> Descriptors<E> {
        Descriptors {
            env,
            conditions,
            partitions: Mutex::default(),
            is_short: false.into(),
            lazy_above,
            are_many: false.into(),
        }
    }

    /// Updates a directory's partition count.
    pub(super) fn count(&self, dir: Option<usize>, change: impl FnOnce(usize) -> usize) {
        let mut partitions = self.partitions.lock();
        let own = partitions.entry(dir).or_default();
        *own = change(*own);
        let count = partitions.values().sum();
        self.are_many.store(self.lazy_above < count, Ordering::Relaxed);
        let is_short = !self.env.keep_descriptors(count);
        let was_short = self.is_short.swap(is_short, Ordering::Relaxed);
        if is_short != was_short {
            let cause =
                "the partitions may need more file descriptors than are left, so writes wait for each other";
            self.conditions.set(DESCRIPTORS_LOW, "", is_short.then(|| cause.to_owned()));
        }
        if is_short && !was_short {
            tracing::warn!(
                "{count} partitions may need a file descriptor each, and as many are reserved for \
                 connections: raise the open file limit (ulimit -n, LimitNOFILE), or writes will wait for \
                 each other"
            );
        }
    }

    /// Whether there are more partitions than `ottla.lazy.partitions`.
    pub(super) fn exceeds_lazy_threshold(&self) -> bool {
        self.are_many.load(Ordering::Relaxed)
    }

    /// Whether the open file limit is too low for one descriptor per partition. Partitions then close their
    /// files as soon as possible.
    pub(crate) fn is_short(&self) -> bool {
        self.is_short.load(Ordering::Relaxed)
    }
}
