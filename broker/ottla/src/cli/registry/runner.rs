//! The registry's thread. Parsing and comparing schemas can take long, which must not delay a broker's heartbeats.

use std::{sync::Arc, thread, time::Duration};

use ottla_client::{Client, ClientConfig, Security, TokioEnv};
use ottla_core::env::{Env, Listener, Network, net::join_address};
use ottla_registry::{
    Registry, RegistryConfig,
    access::{ClusterUsers, Users},
};
use ottla_security::tls::Tls;
use tokio::sync::oneshot;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::Address;

const STACK_BYTES: usize = 8 << 20;
const CERTIFICATES_INTERVAL: Duration = Duration::from_secs(60);

/// Who may use the registry.
pub(super) enum Access {
    Open,
    /// The users that can log in to the cluster.
    Cluster,
    Node(Box<dyn Users>),
}

pub(super) struct Plan {
    pub(super) config: RegistryConfig,
    pub(super) client: ClientConfig,
    pub(super) security: Security,
    pub(super) tls: Option<Arc<Tls>>,
    pub(super) access: Access,
    /// Whether to connect before the first request.
    pub(super) preloads: bool,
}

/// A registry that has its ports. Connections wait until it gets its plan, and it stops when this is dropped.
pub(in crate::cli) struct Runner {
    pub(in crate::cli) urls: String,
    plan: Option<oneshot::Sender<Plan>>,
    _stop: DropGuard,
}

type Bound = Vec<(Address, <<TokioEnv as Env>::Network as Network>::Listener)>;

impl Runner {
    pub(super) async fn bind(addresses: Vec<Address>) -> Result<Runner, String> {
        let ((report, reported), (plan, planned), stopping) =
            (oneshot::channel(), oneshot::channel(), CancellationToken::new());
        let stop = stopping.clone().drop_guard();
        let main = async move {
            let env = TokioEnv::current().expect("the thread has a runtime");
            let bound = listen(&env, addresses).await;
            let urls = |bound: &Bound| {
                bound.iter().map(|(address, _)| address.to_string()).collect::<Vec<_>>().join(", ")
            };
            if let (Ok(()), Ok(bound), Ok(plan)) =
                (report.send(bound.as_ref().map(urls).map_err(String::clone)), bound, planned.await)
            {
                stopping.run_until_cancelled(serve(env, bound, plan, &stopping)).await;
            }
        };
        let run = || {
            tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .build()
                .map(|runtime| runtime.block_on(main))
        };
        thread::Builder::new()
            .name("ottla-registry".into())
            .stack_size(STACK_BYTES)
            .spawn(run)
            .map_err(|e| format!("cannot start a thread: {e}"))?;
        Ok(Runner {
            urls: reported.await.map_err(|_| "cannot create an event queue: raise the open file limit")??,
            plan: Some(plan),
            _stop: stop,
        })
    }

    pub(super) fn start(&mut self, plan: Plan) {
        self.plan.take().and_then(|sender| sender.send(plan).ok()).expect("the thread waits for one plan");
    }
}

async fn listen(env: &TokioEnv, addresses: Vec<Address>) -> Result<Bound, String> {
    let mut bound = Vec::new();
    for address in addresses {
        let listener = env
            .network()
            .listen(&join_address(&address.host, address.port))
            .await
            .map_err(|e| format!("cannot listen on {address}: {e}"))?;
        bound.push((Address { port: listener.port(), ..address }, listener));
    }
    Ok(bound)
}

async fn serve(env: TokioEnv, bound: Bound, plan: Plan, stopping: &CancellationToken) {
    // A node reloads its own certificate.
    let own = plan.tls.iter().filter(|_| !matches!(plan.access, Access::Node(_)));
    let watched: Vec<Arc<Tls>> = own.chain(plan.security.tls()).cloned().collect();
    let client = Client::secured(env.clone(), plan.client, plan.security);
    let users: Option<Box<dyn Users>> = match plan.access {
        Access::Open => None,
        Access::Cluster => Some(Box::new(ClusterUsers::new(client.clone()))),
        Access::Node(users) => Some(users),
    };
    let registry = Registry::new(&client, plan.config, users);
    for (Address { has_tls, host, .. }, listener) in bound {
        env.spawn(
            "registry",
            registry.clone().serve(listener, host, plan.tls.clone().filter(|_| has_tls), stopping.clone()),
        );
    }
    if plan.preloads {
        // The registry logs a failure, and tries again with the next request.
        let _ = registry.load().await;
    }
    while !watched.is_empty() {
        env.sleep(CERTIFICATES_INTERVAL).await;
        for why in watched.iter().filter_map(|tls| tls.reload(&|path| env.read_config_file(path)).err()) {
            tracing::warn!("the schema registry keeps its previous certificates: {why}");
        }
    }
    stopping.cancelled().await;
}
