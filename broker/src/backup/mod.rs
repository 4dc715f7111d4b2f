//! Restore points: what `ottla restore --from` needs in the bucket besides the records.
//!
//! The active broker with the lowest id writes one in each interval. Nothing depends on there being only one writer, because
//! every point has a name of its own.

mod catalog;
mod cleanup;
mod flush;
pub(crate) mod heartbeat;
mod member;
pub(crate) mod point;
mod producers;
mod progress;
mod round;
mod writer;

use std::{sync::Arc, time::Duration};

use ottla_core::env::Env;
use parking_lot::Mutex;

pub(crate) use self::member::Member;
use self::writer::Writer;

/// After this many failures in a row, the status has a problem.
const FAILURES_TOLERATED: u32 = 3;
/// The longest pause after a failure. An election usually takes less.
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(20);

/// The state of the backup, as the broker that writes it knows it.
#[derive(Clone, Debug, Default)]
pub(crate) struct BackupStatus {
    /// The time of the last restore point that this broker wrote.
    pub(crate) newest_ms: Option<i64>,
    /// The time of the newest point whose records are all uploaded.
    pub(crate) restorable_ms: Option<i64>,
    pub(crate) problem: Option<String>,
}

pub(crate) struct Backup<E: Env> {
    pub(crate) member: Member<E>,
    status: Mutex<Option<BackupStatus>>,
}

impl<E: Env> Backup<E> {
    pub(crate) fn new(member: Member<E>) -> Arc<Backup<E>> {
        Arc::new(Backup { member, status: Mutex::default() })
    }

    /// Returns `None` unless this broker writes the restore points.
    pub(crate) fn status(&self) -> Option<BackupStatus> {
        self.status.lock().clone()
    }

    /// Starts writing restore points, if the broker has a store.
    pub(crate) fn start(self: &Arc<Self>) {
        let common = &self.member.common;
        if let Some(interval) = common.settings.latest().remote.as_ref().map(|config| config.backup_interval)
        {
            let this = self.clone();
            common.env.spawn("store-heartbeats", async move {
                this.member.common.stopping.run_until_cancelled(heartbeat::run(&this.member, interval)).await;
            });
            let this = self.clone();
            // The first core carries heartbeats, and a large catalog takes a while to encode.
            common.env.spawn_on(common.env.cores() - 1, "restore-points", async move {
                this.member.common.stopping.run_until_cancelled(this.run()).await;
            });
        }
    }

    fn is_writer(&self) -> bool {
        let channel = &self.member.common.channel;
        let image = channel.quorum.image();
        let first = image.brokers().filter(|broker| broker.is_active()).map(|broker| broker.node).min();
        first == Some(channel.node) && !channel.reach.is_deposed()
    }

    async fn run(&self) {
        let common = &self.member.common;
        let (mut writer, mut failures) = (Writer::default(), 0);
        loop {
            let settings = common.settings.latest();
            let Some(config) = &settings.remote else { return };
            if !self.is_writer() {
                (writer, failures) = (Writer::default(), 0);
                *self.status.lock() = None;
                common.replicas.node_wide().conditions.note_attempt(writer::CLEANUP_TASK, None::<&String>);
                common.env.next_tick(config.backup_interval.min(RETRY_PAUSE_MAX)).await;
                continue;
            }
            self.status.lock().get_or_insert_default();
            let written = writer.write(&self.member, config).await;
            failures = if written.is_ok() { 0 } else { failures + 1 };
            let problem = written.err().filter(|_| FAILURES_TOLERATED <= failures).map(|why| {
                format!("no restore point can be written, so a restore would lose recent changes: {why}")
            });
            if let Some(problem) = problem.as_ref().filter(|_| failures == FAILURES_TOLERATED) {
                tracing::warn!("{problem}");
            }
            let problem = problem.or_else(|| writer.lateness(&common.replicas.image(), config));
            let (newest_ms, restorable_ms) = writer.times();
            *self.status.lock() = Some(BackupStatus { newest_ms, restorable_ms, problem });
            match failures {
                1..FAILURES_TOLERATED => {
                    common.env.sleep((config.backup_interval / 3).min(RETRY_PAUSE_MAX)).await
                }
                _ => common.env.next_tick(config.backup_interval).await,
            }
        }
    }
}
