//! A primary log directory that is deleted, replaced or unmounted under its broker: what is written there is lost.
//!
//! A sync looks whether the directory is in its place, so that nothing is acknowledged by mistake. This watch notices it
//! where nothing is synced. A broker alone ends then. One of several stays, and closes all connections: the controller
//! fences it at once, its clients go to others, and no supervisor restarts it in an empty directory.

use std::{io, sync::Arc};

use ottla_core::env::{Disk, Env, until};

use crate::{
    broker::Broker,
    common::StartError,
    node::{
        Running,
        disk_watch::{EVERY, find_loss},
    },
    storage::{log_dir::LogDir, replicas::watching::LogWatch},
};

impl<E: Env> Broker<E> {
    /// Returns once the directory is lost.
    async fn lost_directory(&self) -> io::Error {
        loop {
            if let Some(e) = find_loss(&self.disk) {
                return e;
            }
            self.env.next_tick(EVERY).await;
        }
    }

    /// Checks the logs of a directory in turn, on its background thread.
    pub(crate) async fn watch_logs(self: Arc<Self>, dir: Arc<LogDir<E>>) {
        let mut watch = LogWatch::new();
        while self.stopping.run_until_cancelled(self.env.next_tick(EVERY)).await.is_some() {
            watch.step(&self.replicas, &dir);
            if dir.is_primary() {
                self.quorum.schedule_repair();
            }
        }
    }

    /// Closes all connections once the log directory is lost.
    pub(crate) async fn watch_directory(self: Arc<Self>) {
        let Some(lost) = self.stopping.run_until_cancelled(self.lost_directory()).await else {
            return;
        };
        tracing::error!("log.dirs: {lost}; this broker serves no requests until it is restarted");
        // Fail them first: requests that wait are answered with an error.
        self.replicas
            .all()
            .iter()
            .chain([self.quorum.partition()])
            .for_each(|partition| partition.fail(&lost.to_string()));
        self.end();
    }
}

impl<E: Env> Running<E> {
    /// Whether the node has left the quorum because its disk has failed the metadata log: its process is about to end
    /// ([`Running::failed`]).
    pub fn has_lost_metadata(&self) -> bool {
        self.broker.quorum.has_lost_log()
    }

    /// Waits until the node cannot go on: its disk has failed or it has left the quorum, and a new process may do better; or
    /// its log directory is lost, and no other broker can serve in its stead.
    pub async fn failed(&self) -> StartError {
        let broker = &self.broker;
        let ended =
            until(broker.replicas.primary().flusher.failed.cancelled(), broker.quorum.ended.cancelled());
        let ended = async {
            ended.await;
        };
        let lost = until(ended, broker.lost_directory()).await;
        // A directory that is lost fails syncs, too.
        let Some(source) = lost.or_else(|| broker.disk.check().err()) else {
            let source = io::Error::other(match broker.quorum.ended.is_cancelled() {
                true => broker.quorum.why_ended(),
                false => "a sync has failed, so later syncs cannot be trusted: see the log".to_owned(),
            });
            return StartError::Failed { doing: "storing data on the disk".to_owned(), source };
        };
        while 1 < broker.quorum.image().brokers().count() {
            broker.env.next_tick(EVERY).await;
        }
        StartError::Failed { doing: "storing data in log.dirs".to_owned(), source }
    }
}
