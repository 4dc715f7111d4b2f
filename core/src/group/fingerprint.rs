//! The hash of a coordinator, by which a model checker recognizes a state that it has seen.

use std::hash::{Hash, Hasher};

use super::{GroupCoordinator, Live, Stored};

/// Covers everything that a later decision can depend on, except the settings. Counts and log messages are
/// left out.
impl Hash for GroupCoordinator {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let GroupCoordinator {
            config: _,
            streams_config: _,
            stored,
            offsets,
            last_changes: _,
            open,
            groups,
            share_groups,
            last_state_epoch,
            alarms,
            next_check,
            checked,
            counts: _,
            news: _,
        } = self;
        format!("{share_groups:?}").hash(state);
        (stored, offsets, open, groups, last_state_epoch, alarms, next_check, checked).hash(state);
    }
}

impl Hash for Stored {
    fn hash<H: Hasher>(&self, state: &mut H) {
        std::mem::discriminant(self).hash(state);
        match self {
            Stored::Classic(group) => group.hash(state),
            Stored::Consumers(group) => Hash::hash(group, state),
            Stored::Streams(group) => format!("{group:?}").hash(state),
        }
    }
}

impl Hash for Live {
    fn hash<H: Hasher>(&self, state: &mut H) {
        std::mem::discriminant(self).hash(state);
        match self {
            Live::Classic(group) => group.hash(state),
            Live::Consumers(group) => group.hash(state),
            Live::Streams(group) => format!("{group:?}").hash(state),
        }
    }
}
