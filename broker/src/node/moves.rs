//! Carries out the requested moves of replicas between log directories, one at a time.

use std::{io, sync::Arc, time::Duration};

use ottla_core::{env::Env, types::Uuid};

use crate::{broker::Broker, storage::partition::Partition};

/// The pause before interrupted moves are tried again.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

impl<E: Env> Broker<E> {
    /// Moves replicas for as long as the broker serves.
    pub(super) async fn run_moves(self: Arc<Self>) {
        while !self.stopping.is_cancelled() {
            let mut must_retry = false;
            for (partition, to) in self.replicas.pending_moves() {
                let (topic, index) = (&partition.topic, partition.index);
                match self.move_replica(&partition, to).await {
                    Ok(()) => {}
                    Err(e) if e.kind() == io::ErrorKind::Interrupted => {
                        tracing::debug!("the move of {topic}-{index} was interrupted: {e}");
                        must_retry = true;
                    }
                    Err(e) => {
                        tracing::error!(
                            name: "move-replica",
                            "{topic}-{index} cannot be moved to another log directory: {e}"
                        );
                        let _turn = self.taken_in.lock().await;
                        self.replicas.cancel_move(&partition, to).await;
                    }
                }
            }
            if must_retry {
                self.env.sleep(RETRY_PAUSE).await;
            } else {
                self.stopping.run_until_cancelled(self.replicas.moves.requested.notified()).await;
            }
        }
    }

    async fn move_replica(self: &Arc<Self>, partition: &Arc<Partition<E>>, to: Uuid) -> io::Result<()> {
        let stops = || io::Error::new(io::ErrorKind::Interrupted, "the broker is stopping");
        let mut moving = self.replicas.begin_move(partition.clone(), to)?;
        self.stopping.run_until_cancelled(moving.catch_up()).await.ok_or_else(stops)??;
        let taken_in = self.taken_in.lock().await;
        let image = taken_in.as_ref().filter(|_| !self.stopping.is_cancelled()).ok_or_else(stops)?;
        let moved = moving.switch(image).await?;
        self.settle(std::slice::from_ref(&moved), image);
        self.in_sync.enqueue(&moved);
        Ok(())
    }
}
