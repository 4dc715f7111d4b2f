//! The registry in a child process: what the parent passes on, and what the child runs.

use std::{collections::BTreeMap, mem::take, path::Path, process::ExitCode, sync::Arc};

use ottla_broker::SharedSecurity;
use ottla_client::{Client, ClientConfig, Security, TokioEnv};
use ottla_core::config::BrokerConfig;
use ottla_http::{Parts, Peer, Request, Response, StatusCode, header::HeaderValue, server::Service};
use ottla_net::env::read_config_file;
use ottla_registry::{Gate, Level, RegistryConfig, access::User, real::RealRegistry};
use ottla_security::tls::Reloader;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::cli::{
    child::{self, ChildService, ClientConfigFields, Handler, Kind},
    private_file,
};

pub(super) const SECURITY_LISTENER: &str = "schema.registry.security.listener";

/// Tells the child, for its metrics, which requests the parent has refused since the previous one: `STATUS=COUNT`.
const REFUSED: &str = "ottla-refused";

/// The credentials with which the registry connects to the cluster.
#[derive(Serialize, Deserialize)]
pub(super) enum Login {
    /// Client properties.
    Client(BTreeMap<String, String>),
    /// A file with client properties. Each child reads it, and so finds a new password.
    File(String),
    /// The settings of a node. The registry connects as that node does to other brokers.
    Node(BTreeMap<String, String>),
}

impl Login {
    fn load(self) -> Result<Security, String> {
        match self {
            Login::Client(properties) => {
                Security::from_properties(&properties).map_err(|why| why.to_string())
            }
            Login::File(path) => Login::Client(private_file::read_properties(Path::new(&path))?).load(),
            Login::Node(settings) => {
                let mut config = BrokerConfig::default();
                for (name, value) in &settings {
                    config.set(name, value).map_err(|why| why.to_string())?;
                }
                let shared = SharedSecurity::load(&config, SECURITY_LISTENER, &read_config_file);
                shared.map_err(|why| why.to_string())?.client
            }
        }
    }
}

#[derive(Serialize, Deserialize)]
struct Config {
    topic: String,
    group: String,
    level: Level,
    #[serde(with = "ClientConfigFields")]
    client: ClientConfig,
    login: Login,
}

/// What a registry needs to run in a child process.
pub(super) struct Isolation {
    pub(super) login: Login,
    pub(super) memory_max_bytes: u64,
}

/// Stands for the registry in the parent. A request that fails authentication never reaches the child.
pub(super) struct ChildRegistry {
    gate: Gate,
    child: ChildService,
    /// By status, the refused requests that the child has not been told of.
    refused: Mutex<BTreeMap<u16, u64>>,
}

impl ChildRegistry {
    pub(super) fn new(
        env: &TokioEnv,
        RegistryConfig { topic, group, level, .. }: RegistryConfig,
        client: ClientConfig,
        gate: Gate,
        Isolation { login, memory_max_bytes }: Isolation,
    ) -> ChildRegistry {
        let config = Config { topic, group, level, client, login };
        ChildRegistry {
            gate,
            child: ChildService::new(env, Kind::Registry, &config, memory_max_bytes),
            refused: Mutex::default(),
        }
    }
}

impl Service for ChildRegistry {
    type User = (Peer, Option<Arc<dyn User>>);

    async fn authenticate(&self, head: &Parts, peer: &Peer) -> Result<Self::User, Response> {
        let count =
            |refusal: &Response| *self.refused.lock().entry(refusal.status().as_u16()).or_default() += 1;
        Ok((peer.clone(), self.gate.authenticate(head, peer).await.inspect_err(count)?))
    }

    async fn respond(&self, mut request: Request, (peer, user): Self::User) -> Response {
        request.headers_mut().remove(REFUSED);
        for (status, count) in take(&mut *self.refused.lock()) {
            let value = format!("{status}={count}").parse().expect("digits are valid in a header");
            request.headers_mut().append(REFUSED, value);
        }
        let result = self.child.respond(request, peer, user).await;
        result.unwrap_or_else(|why| self.refusal(StatusCode::SERVICE_UNAVAILABLE, &why))
    }

    fn refusal(&self, status: StatusCode, why: &str) -> Response {
        Gate::refusal(status, why)
    }
}

fn create(env: &TokioEnv, given: Config) -> Result<Handler, String> {
    let security = given.login.load()?;
    Reloader::default().watch("the schema registry", security.tls()).spawn(env);
    let mut config = RegistryConfig::default();
    (config.topic, config.group, config.level) = (given.topic, given.group, given.level);
    let registry =
        Arc::new(RealRegistry::new(&Client::secured(env.clone(), given.client, security), config, None));
    Ok(Box::new(move |request, _, user| {
        let parse = |value: &HeaderValue| {
            let (status, count) = value.to_str().ok()?.split_once('=')?;
            Some((status.parse().ok()?, count.parse().ok()?))
        };
        for (status, count) in request.headers().get_all(REFUSED).iter().filter_map(parse) {
            registry.count_refusals(status, count);
        }
        let registry = registry.clone();
        Box::pin(async move { registry.respond(request, user).await })
    }))
}

pub(in crate::cli) fn main() -> ExitCode {
    child::run(Kind::Registry, create)
}
