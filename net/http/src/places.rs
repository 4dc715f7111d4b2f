//! The open connections of a server. When there are too many, the one nearest its deadline makes room, so that connections
//! that hang cannot keep a probe out.

use std::sync::{
    Arc, Weak,
    atomic::{AtomicU64, Ordering::Relaxed},
};

use ottla_base::{env::Env, types::Mono};
use tokio_util::sync::CancellationToken;

#[derive(Default)]
pub(crate) struct Places(Vec<Weak<Place>>);

/// One connection's right to stay open.
pub(crate) struct Place {
    deadline: AtomicU64,
    displaced: CancellationToken,
}

impl Places {
    pub(crate) fn take(&mut self, most: usize, deadline: Mono, stopping: &CancellationToken) -> Arc<Place> {
        self.0.retain(|place| 0 < place.strong_count());
        if most <= self.0.len()
            && let Some(at) = (0..self.0.len())
                .min_by_key(|at| self.0[*at].upgrade().map(|place| place.deadline.load(Relaxed)))
            && let Some(place) = self.0.swap_remove(at).upgrade()
        {
            place.displaced.cancel();
        }
        let place = Arc::new(Place { deadline: deadline.0.into(), displaced: stopping.child_token() });
        self.0.push(Arc::downgrade(&place));
        place
    }
}

impl Place {
    /// Moves the deadline without touching a timer, which would cost more than many a request.
    pub(crate) fn extend(&self, deadline: Mono) {
        self.deadline.fetch_max(deadline.0, Relaxed);
    }

    /// Waits until the connection has to close.
    pub(crate) async fn lost(&self, env: &impl Env) {
        self.displaced
            .run_until_cancelled(async {
                while let deadline = Mono(self.deadline.load(Relaxed))
                    && env.now() < deadline
                {
                    env.sleep_until(deadline).await;
                }
            })
            .await;
    }
}
