//! The active controller's state, and how it appends its decisions to the metadata log. Its image includes
//! uncommitted records.

use std::time::Duration;

use bytes::BytesMut;
use ottla_core::{
    controller::{
        Image, Sessions, brokers, elections::rebalance, health, health_view::HealthView, records::Record,
    },
    env::Env,
    errors::ErrorCode,
    record::{BatchBuilder, Codec},
    types::{LeaderEpoch, Mono, NodeId, Offset},
};

use super::{Quorum, decisions};

/// The maximum number of preferred leader elections in one batch, as in Kafka.
const ELECTIONS_MAX: usize = 1_000;

/// The state that a node holds while it is the active controller.
pub(super) struct Active {
    pub(super) epoch: LeaderEpoch,
    /// The metadata up to the local log end offset, including uncommitted records.
    pub(super) image: Image,
    /// The end offset of `image`.
    pub(super) end: Offset,
    pub(super) sessions: Sessions,
    /// The time of the next automatic preferred leader election.
    pub(super) rebalance_at: Mono,
}

impl<E: Env> Quorum<E> {
    /// Whether this node is the active controller.
    pub(crate) fn is_active(&self) -> bool {
        self.active.lock().is_some()
    }

    /// The epoch in which this node is the active controller, if it is.
    pub(crate) fn active_epoch(&self) -> Option<LeaderEpoch> {
        self.active.lock().as_ref().map(|active| active.epoch)
    }

    /// Runs `decide` on the leader's image and appends the resulting records. `decide` also receives the
    /// offset that its first record will have.
    ///
    /// Returns the reply once those records, and all that `decide` could see, are committed and applied
    /// locally.
    ///
    /// # Errors
    /// This node is not the active controller, or lost leadership while waiting. In the second case the
    /// records may still be committed.
    pub(crate) async fn command<T>(
        &self,
        decide: impl FnOnce(&Image, &mut Sessions, i64) -> (Vec<Record>, T),
    ) -> Result<T, ErrorCode> {
        let mut appended_at = None;
        let (reply, end, epoch) = {
            let mut active = self.active.lock();
            let active = active.as_mut().ok_or(ErrorCode::NotController)?;
            let (records, reply) = decide(&active.image, &mut active.sessions, active.end.0);
            if !records.is_empty() {
                self.append(active, &records)?;
                appended_at = Some(self.env.now());
            }
            (reply, active.end, active.epoch)
        };
        self.changed.notify_one();
        ottla_core::planted!(
            "controller/answers-no-ops-before-commit",
            if appended_at.is_none() {
                return Ok(reply);
            }
        );
        self.wait_applied_as_leader(end, epoch).await?;
        // After a step-down, the offset may have been reached with another leader's records.
        if self.active_epoch() != Some(epoch) {
            return Err(ErrorCode::NotController);
        }
        if let Some(at) = appended_at {
            self.counts.commits.inc();
            self.counts.commit_ns.inc_by(self.env.now().since(at).as_nanos() as u64);
        }
        Ok(reply)
    }

    /// Appends `records` as one batch and applies them to the leader's image.
    pub(super) fn append(&self, active: &mut Active, records: &[Record]) -> Result<(), ErrorCode> {
        // Replay before appending, so that a record that is inconsistent with the image crashes only this
        // process, once. In the log, it would crash every node that replays it, on every start.
        let mut image = active.image.clone();
        records.iter().for_each(|record| image.replay(record));
        // Record the data loss condition in the same batch, so that it commits atomically with the unclean
        // election.
        let is_tracked = HealthView::of(&image).is_tracked();
        ottla_core::planted!("health/hides-unclean-elections": is_tracked = false);
        let losses = records.iter().filter(|_| is_tracked).filter_map(|record| {
            decisions::Decision { record, first: &records[0], before: &active.image, after: &image }.loss()
        });
        let losses = Vec::from_iter(losses.map(|loss| health::raise(&loss)));
        losses.iter().for_each(|record| image.replay(record));
        let mut builder = BatchBuilder::new(Codec::None);
        let now = self.env.wall();
        records
            .iter()
            .chain(&losses)
            .for_each(|record| builder.push(now.0, None, Some(&record.encode()), &[]));
        let batch = BytesMut::from(&builder.build()[..]);
        let appended = self.partition.append_own(batch, active.epoch, now, None)?;
        assert_eq!(appended.base, active.end, "RAFT-7");
        for record in records {
            let decision =
                decisions::Decision { record, first: &records[0], before: &active.image, after: &image };
            self.env.trace(format_args!("decides {decision}"));
            decision.count(&self.counts);
            decision.log();
        }
        (active.image, active.end) = (image, appended.end);
        self.env
            .remark(format_args!("quorum: appends up to offset {} in epoch {}", active.end, active.epoch));
        self.wake.notify_one();
        Ok(())
    }

    /// Fences brokers whose sessions have expired, and runs the preferred leader election if it is due.
    /// Returns the next deadline.
    pub(crate) fn run_timers(&self) -> Mono {
        let now = self.env.now();
        let mut active = self.active.lock();
        let Some(active) = active.as_mut() else { return Mono::NEVER };
        for node in active.sessions.overdue(&active.image, now) {
            tracing::warn!(
                %node, "fencing a broker: no heartbeat within broker.session.timeout.ms, or since its connection ended"
            );
            let records = brokers::fence(
                &active.image,
                node,
                active.image.default_unclean().unwrap_or(self.settings.unclean),
            );
            if self.append(active, &records).is_err() {
                return Mono::NEVER;
            }
        }
        if active.rebalance_at <= now {
            active.rebalance_at = self.next_rebalance();
            for records in rebalance(&active.image).chunks(ELECTIONS_MAX) {
                if self.append(active, records).is_err() {
                    return Mono::NEVER;
                }
            }
        }
        active.sessions.deadline(&active.image).min(active.rebalance_at)
    }

    /// Schedules the next preferred leader election within `time`, unless automatic elections are disabled.
    pub(crate) fn rebalance_within(&self, time: Duration) {
        if let Some(active) = self.active.lock().as_mut().filter(|_| self.settings.rebalance_every.is_some())
        {
            active.rebalance_at = active.rebalance_at.min(self.env.now() + time);
            self.changed.notify_one();
        }
    }

    pub(super) fn next_rebalance(&self) -> Mono {
        self.settings.rebalance_every.map_or(Mono::NEVER, |every| self.env.now() + every)
    }

    /// Handles the loss of a connection on which a broker registered or sent heartbeats.
    pub(crate) fn lost_broker(&self, node: NodeId, connection: u64) {
        if let Some(active) = self.active.lock().as_mut() {
            active.sessions.lost(node, connection, self.env.now());
            self.changed.notify_one();
        }
    }
}
