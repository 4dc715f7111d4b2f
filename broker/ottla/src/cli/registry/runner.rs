//! Serves the registry's ports on a thread of its own. The registry runs on that thread, or in a child process.

use std::sync::Arc;

use ottla_client::{Client, ClientConfig, Security, TokioEnv};
use ottla_core::env::Env;
use ottla_http::server::Service;
use ottla_registry::{
    Gate, RegistryConfig,
    access::{ClusterUsers, Users},
    real::RealRegistry,
};
use ottla_security::tls::{Reloader, Tls};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use super::child::{ChildRegistry, Isolation};
use crate::cli::service::{Address, Listeners, ServiceThread};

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
    /// Without it, the registry runs in this process, and loads its topic before the first request.
    pub(super) isolation: Option<Isolation>,
}

/// A registry that has its ports. Connections wait until it gets its plan, and it stops when this is dropped.
pub(in crate::cli) struct Runner {
    pub(in crate::cli) urls: String,
    plan: Option<oneshot::Sender<Plan>>,
    _thread: ServiceThread,
}

impl Runner {
    pub(super) async fn bind(addresses: Vec<Address>) -> Result<Runner, String> {
        let (plan, planned) = oneshot::channel();
        let thread = ServiceThread::start("ottla-registry", addresses, |env, listeners, stopping| {
            Ok(Box::pin(async move {
                if let Ok(plan) = planned.await {
                    serve(env, listeners, plan, &stopping).await;
                }
            }))
        })
        .await?;
        let urls = thread.addresses.iter().map(Address::to_string).collect::<Vec<_>>().join(", ");
        Ok(Runner { urls, plan: Some(plan), _thread: thread })
    }

    pub(super) fn start(&mut self, plan: Plan) {
        self.plan.take().and_then(|sender| sender.send(plan).ok()).expect("the thread waits for one plan");
    }
}

async fn serve(env: TokioEnv, listeners: Listeners, plan: Plan, stopping: &CancellationToken) {
    // A node reloads its own certificate, and a child process that of its client.
    let own = plan.tls.iter().filter(|_| !matches!(plan.access, Access::Node(_)));
    let has_client = plan.isolation.is_none() || matches!(plan.access, Access::Cluster);
    let watched = own.chain(plan.security.tls().filter(|_| has_client));
    Reloader::default().watch("the schema registry", watched).spawn(&env);
    let client = || Client::secured(env.clone(), plan.client.clone(), plan.security.clone());
    let users: Option<Box<dyn Users>> = match plan.access {
        Access::Open => None,
        Access::Cluster => Some(Box::new(ClusterUsers::new(client()))),
        Access::Node(users) => Some(users),
    };
    if let Some(isolation) = plan.isolation {
        let registry = ChildRegistry::new(&env, plan.config, plan.client, Gate::new(users), isolation);
        accept(&env, listeners, plan.tls, &Arc::new(registry), stopping);
    } else {
        let registry = Arc::new(RealRegistry::new(&client(), plan.config, users));
        accept(&env, listeners, plan.tls, &registry, stopping);
        // The registry logs a failure, and tries again with the next request.
        let _ = registry.load().await;
    }
    stopping.cancelled().await;
}

fn accept(
    env: &TokioEnv,
    listeners: Listeners,
    tls: Option<Arc<Tls>>,
    registry: &Arc<impl Service>,
    stopping: &CancellationToken,
) {
    for (Address { has_tls, host, .. }, listener) in listeners {
        let server = Gate::server(&host, tls.clone().filter(|_| has_tls));
        env.spawn("registry", server.run(env.clone(), listener, registry.clone(), stopping.clone()));
    }
}
