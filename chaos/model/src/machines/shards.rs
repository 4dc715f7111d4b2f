//! What the models of coordinators share: their clock, and the round trip of a record through the log.

use ottla_core::{
    group::{
        GroupConfig, GroupCoordinator,
        assignor::ASSIGNORS,
        consumer::{ConsumerConfig, Migration},
    },
    log::retention_clock::Expiry,
    shard::{LogRecord, Now},
    types::{Mono, Timestamp},
};

use crate::machine::Halt;

/// The clock of a model advances in ticks of this length.
pub(super) const TICK_MS: i32 = 1_000;
/// A silent member of a group is removed after two ticks, so that members can time out at different moments.
pub(super) const SESSION_MS: i32 = 2 * TICK_MS;
pub(super) const GROUP: &str = "readers";

/// The time after this many ticks. The wall clock stands still, so stored times do not distinguish states.
pub(super) fn time(ticks: u8) -> Now {
    let wall = Timestamp(1_000_000);
    Now { mono: Mono(u64::from(ticks) * TICK_MS as u64 * 1_000_000), wall, expiry: Expiry::by(wall) }
}

/// Returns `record` as the next coordinator reads it from the log.
pub(super) fn read_back<R: LogRecord>(record: &R) -> Result<R, Halt> {
    let (key, value) = record.encode();
    match R::decode(key.as_deref(), value.as_deref()) {
        Ok(Some(record)) => Ok(record),
        Ok(None) => Err(Halt::Violation("RELOAD: a coordinator skips a record that it has written".into())),
        Err(why) => Err(Halt::Violation(format!("RELOAD: {why}"))),
    }
}

/// Returns a group coordinator that is not loaded yet. Nothing expires in it, and it assigns without delay.
pub(super) fn group_coordinator() -> GroupCoordinator {
    const DAY_MS: u64 = 86_400_000;
    GroupCoordinator::new(GroupConfig {
        groups_max: 1,
        size_max: 100,
        initial_rebalance_delay_ms: 0,
        session_min_ms: SESSION_MS,
        session_max_ms: SESSION_MS,
        metadata_max_bytes: 0,
        retention_ms: DAY_MS as i64,
        check_interval_ms: DAY_MS,
        share_session_ms: SESSION_MS,
        consumer: ConsumerConfig {
            session_ms: SESSION_MS as u64,
            heartbeat_ms: TICK_MS,
            size_max: 100,
            assignors: ASSIGNORS.to_vec(),
            assignment_interval_ms: 0,
            migration: Migration { upgrades: true, downgrades: true },
        },
    })
}
