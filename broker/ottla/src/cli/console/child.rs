//! The console in a child process: what the parent passes on, and what the child runs.

use std::{collections::BTreeMap, process::ExitCode, sync::Arc};

use ottla_client::{ClientConfig, TokioEnv};
use ottla_console::{Access, ConsoleConfig, ServiceUrl, real::RealConsole};
use ottla_http::{Parts, Peer, Request, Response, StatusCode, server::Service, text};
use serde::{Deserialize, Serialize};

use crate::cli::child::{self, ChildService, ClientConfigFields, Handler, Kind};

/// A [`ConsoleConfig`].
#[derive(Serialize, Deserialize)]
struct Config {
    #[serde(with = "ClientConfigFields")]
    client: ClientConfig,
    properties: BTreeMap<String, String>,
    /// The mechanisms of the sign-in. Without one, visitors share the credentials in `properties`.
    sign_in: Option<Vec<String>>,
    is_read_only: bool,
    hosts: Vec<String>,
    has_tls: bool,
    registry: Option<Url>,
    connect: Option<Url>,
}

#[derive(Serialize, Deserialize)]
enum Url {
    Given(String),
    Guessed(String),
}

impl Config {
    fn of(config: ConsoleConfig) -> Config {
        let url = |url| match url {
            ServiceUrl::Given(url) => Some(Url::Given(url)),
            ServiceUrl::Guessed(url) => Some(Url::Guessed(url)),
            _ => None,
        };
        Config {
            client: config.client,
            properties: config.properties,
            sign_in: match config.access {
                Access::Shared => None,
                Access::SignIn(mechanisms) => Some(mechanisms.iter().map(|one| one.name().into()).collect()),
            },
            is_read_only: config.is_read_only,
            hosts: config.hosts,
            has_tls: config.has_tls,
            registry: url(config.registry),
            connect: url(config.connect),
        }
    }

    fn restore(self) -> Result<ConsoleConfig, String> {
        let url = |url| match url {
            Some(Url::Given(url)) => ServiceUrl::Given(url),
            Some(Url::Guessed(url)) => ServiceUrl::Guessed(url),
            None => ServiceUrl::None,
        };
        let mut config = ConsoleConfig::new(self.client, self.properties);
        if let Some(names) = self.sign_in {
            config.access = Access::SignIn(names.iter().map(|name| name.parse()).collect::<Result<_, _>>()?);
        }
        (config.is_read_only, config.hosts, config.has_tls) = (self.is_read_only, self.hosts, self.has_tls);
        (config.registry, config.connect) = (url(self.registry), url(self.connect));
        Ok(config)
    }
}

/// Stands for the console in the parent.
pub(super) struct ChildConsole(ChildService);

impl ChildConsole {
    pub(super) fn new(env: &TokioEnv, config: ConsoleConfig, memory_max_bytes: u64) -> ChildConsole {
        ChildConsole(ChildService::new(env, Kind::Console, &Config::of(config), memory_max_bytes))
    }
}

impl Service for ChildConsole {
    type User = Peer;

    /// The console signs its users in by itself.
    async fn authenticate(&self, _: &Parts, peer: &Peer) -> Result<Peer, Response> {
        Ok(peer.clone())
    }

    async fn respond(&self, request: Request, peer: Peer) -> Response {
        let result = self.0.respond(request, peer, None).await;
        result.unwrap_or_else(|why| text(StatusCode::SERVICE_UNAVAILABLE, why + "\n"))
    }
}

fn create(env: &TokioEnv, config: Config) -> Result<Handler, String> {
    let console = Arc::new(RealConsole::new(env, config.restore()?)?);
    Ok(Box::new(move |request, peer, _| {
        let console = console.clone();
        Box::pin(async move { console.handle(request, peer).await })
    }))
}

pub(in crate::cli) fn main() -> ExitCode {
    child::run(Kind::Console, create)
}
