//! Applies faults to a cluster: those that are sent to the control routes, and those of `--chaos`.

mod chaos;
mod engine;
mod fencing;
mod lookup;
mod nodes;
mod record;
mod routes;

use std::{sync::Arc, time::Duration};

use ottla_base::env::{Env, Listener, Network};
use ottla_http::server::Server;
use ottla_net::env::TokioEnv;
use tokio_util::sync::CancellationToken;

use crate::cluster::Cluster;
use engine::Engine;
use routes::Routes;

const HOST: &str = "127.0.0.1";
const BODY_MAX_BYTES: usize = 256 << 10;
/// A response is sent only when the faults have been applied, and `heal` may take long.
const REQUEST_TIME_MAX: Duration = Duration::from_secs(60 * 60);

/// The control server of a cluster. Dropping it stops the server, the triggers and the timers.
pub struct Control {
    engine: Arc<Engine>,
    port: u16,
    stopping: CancellationToken,
}

impl Control {
    /// Listens on a free loopback port. The times of `chaos` count from now.
    pub async fn start(env: &TokioEnv, cluster: Cluster, chaos: Option<u64>) -> Result<Control, String> {
        let listener = env.network().listen(&format!("{HOST}:0")).await;
        let listener = listener.map_err(|e| format!("cannot listen for faults on {HOST}: {e}"))?;
        let (port, stopping) = (listener.port(), CancellationToken::new());
        let nodes = cluster.nodes();
        let engine = Arc::new(Engine::new(cluster, stopping.clone()));
        let mut server = Server::new(HOST);
        (server.body_max_bytes, server.keep_alive) = (BODY_MAX_BYTES, Some(REQUEST_TIME_MAX));
        let routes = Arc::new(Routes(engine.clone()));
        env.spawn("control", server.run(env.clone(), listener, routes, stopping.clone()));
        if let Some(seed) = chaos {
            engine.spawn(chaos::run(engine.clone(), seed, nodes));
        }
        Ok(Control { engine, port, stopping })
    }

    /// The URL whose route `/faults` takes faults.
    pub fn url(&self) -> String {
        format!("http://{HOST}:{}", self.port)
    }

    /// Whether a random fault has hit a node or a request.
    pub fn has_applied_chaos(&self) -> bool {
        self.engine.record().has_applied_chaos()
    }

    /// Returns one message for each fault that is still waiting, has failed, or has hit nothing.
    pub fn finish(self) -> Vec<String> {
        self.engine.record().complaints()
    }
}

impl Drop for Control {
    fn drop(&mut self) {
        self.stopping.cancel();
    }
}
