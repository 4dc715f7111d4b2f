//! A clean stop: what happens in which order.

use std::{io, sync::Arc, time::Duration};

use ottla_core::{
    env::{Env, disk::replace_file, until},
    types::BrokerEpoch,
};
use tokio::sync::watch;

use crate::{
    broker::Broker,
    storage::{
        log_dir::LogDir,
        partition::Partition,
        replicas::{CLEAN_FILE, clean_marker},
    },
};

/// Longest that a stop waits for the controller.
const LEAVE_MAX: Duration = Duration::from_secs(5);
/// The same for the last broker of a cluster. No other could lead in its place, and the controllers may have stopped already.
const LAST_LEAVE_MAX: Duration = Duration::from_secs(1);
/// Longest that a stop waits for clients to take their answers. Supervisors end a process after 10 s and more.
const LAST_ANSWERS_MAX: Duration = Duration::from_secs(3);

impl<E: Env> Broker<E> {
    /// Answers what is in flight, and leaves the directories clean. `connections` has a receiver for each open connection.
    pub(super) async fn stop(&self, connections: &watch::Sender<()>, is_recovered: bool) {
        Box::pin(self.backup.before_stop()).await;
        // A single broker needs no controlled shutdown.
        let image = self.quorum.image();
        if self.channel.epoch() != BrokerEpoch::NONE && 1 < image.brokers().count() {
            let has_heir = image.brokers().any(|broker| broker.node != self.node && broker.is_active());
            self.lifecycle.leave_cluster(if has_heir { LEAVE_MAX } else { LAST_LEAVE_MAX }).await;
        }
        self.quorum.resign_and_wait().await;
        self.end();
        // A client that does not take its answer holds up no stop.
        until(self.env.sleep(LAST_ANSWERS_MAX), connections.closed()).await;
        if 1 < self.replicas.dirs.len() || !self.replicas.offline().is_empty() {
            // A replica may be switching to another directory, or being opened.
            drop(self.taken_in.lock().await);
        }
        let mut clean = true;
        for dir in &self.replicas.dirs {
            clean &= self.leave_clean(dir, is_recovered).await;
        }
        tracing::info!(clean, "stopped");
    }

    /// Ends what this node does with others.
    pub(crate) fn end(&self) {
        self.stopping.cancel();
        self.fetchers.stop();
        self.channel.close();
        self.quorum.close();
    }

    /// Makes a directory durable, and leaves the marker by which the next start believes its checkpoints; says whether the
    /// marker is there. The checkpoints of logs that were not opened are right only if the directory `is_recovered`.
    pub(super) async fn leave_clean(&self, dir: &Arc<LogDir<E>>, is_recovered: bool) -> bool {
        // The marker says in which epoch the broker served last.
        let may_mark = is_recovered && !self.lifecycle.is_registering();
        dir.responds().await
            && dir.call(close(dir.clone(), self.replicas.all_in(dir), may_mark)).await == Some(true)
    }
}

async fn close<E: Env>(dir: Arc<LogDir<E>>, all: Vec<Arc<Partition<E>>>, may_mark: bool) -> bool {
    all.iter().for_each(|p| p.finish());
    let are_covered = || all.iter().all(|p| p.checkpoint_state().is_complete());
    // A checkpoint covers only completed writes. Those that were in flight have completed after its sync.
    let are_kept = dir.flusher.checkpoint().await
        && (are_covered() || dir.flusher.checkpoint().await)
        && dir.flusher.checkpoint_starts().await;
    let is_whole = are_kept && are_covered();
    let mark = async {
        dir.flusher.journal.remove().await?;
        super::empty_replicas::store(&dir.disk, &all).await;
        let marker = clean_marker(&dir.disk)?;
        replace_file(&dir.disk, CLEAN_FILE, marker.into()).await
    };
    let untold = |e: &io::Error| {
        tracing::error!(
            name: "clean-marker",
            "writing the clean shutdown marker failed: {e}"
        )
    };
    is_whole && may_mark && mark.await.inspect_err(untold).is_ok()
}
