//! The state of a streams group that is not durable.

use std::{collections::BTreeMap, time::Duration};

use super::{stored::Stored, topology::Layout};
use crate::{shard::Now, types::Mono};

/// Deadlines, and state that is derived from the records and the topic metadata.
#[derive(Clone, Debug, Default)]
pub struct Live {
    /// When each member is removed, unless it sends a heartbeat.
    pub(super) sessions: BTreeMap<String, Mono>,
    /// The deadline by which each member must have revoked its tasks.
    pub(super) revocations: BTreeMap<String, Mono>,
    /// The end of the initial rebalance delay.
    pub(super) delayed_until: Option<Mono>,
    pub(super) derived: Option<Derived>,
    /// The member that requested a shutdown of the application.
    pub(super) shut_down_by: Option<String>,
    pub(super) endpoints_epoch: i32,
    alarm: Option<Mono>,
}

/// State that is derived from one version of the topic metadata.
#[derive(Clone, Debug)]
pub(super) struct Derived {
    pub(super) topics_version: u64,
    pub(super) hash: i64,
    pub(super) layout: Layout,
}

pub(super) fn after(now: Now, ms: i64) -> Mono {
    now.mono + Duration::from_millis(ms.max(0) as u64)
}

impl Live {
    /// Rebuilds the state of a loaded group. All session and revocation timeouts restart.
    pub(in crate::group) fn restore(stored: &Stored, session_ms: i64, now: Now) -> Live {
        // Derive the endpoints epoch from the clock, so that members do not mistake it for the previous
        // coordinator's.
        let mut live =
            Live { endpoints_epoch: (now.wall.0 & i64::from(i32::MAX >> 1)) as i32, ..Live::default() };
        for id in stored.members.keys().chain(stored.currents.keys()) {
            live.sessions.insert(id.clone(), after(now, session_ms));
        }
        for (id, member) in stored.members.iter().filter(|(id, _)| !stored.current(id).revoking.is_empty()) {
            live.revocations.insert(id.clone(), after(now, member.rebalance_timeout_ms.into()));
        }
        live.rearm();
        live
    }

    /// Returns when the group's timer fires. This may be earlier than the next deadline.
    pub(in crate::group) fn alarm(&self) -> Mono {
        self.alarm.unwrap_or(Mono::NEVER)
    }

    pub(super) fn wake_by(&mut self, at: Mono) {
        self.alarm = Some(self.alarm().min(at));
    }

    pub(super) fn rearm(&mut self) {
        self.alarm =
            self.sessions.values().chain(self.revocations.values()).chain(&self.delayed_until).min().copied();
    }

    pub(super) fn endpoints_change(&mut self) {
        self.endpoints_epoch = self.endpoints_epoch.checked_add(1).unwrap_or(1);
    }
}
