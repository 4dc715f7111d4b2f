//! Runs the console on a thread and a port of its own.

use std::{sync::Arc, time::Duration};

use ottla_client::TokioEnv;
use ottla_console::ConsoleConfig;
use ottla_http::server::{Server, Service};
use ottla_security::tls::{Reloader, Tls};

use crate::cli::service::{Address, ServiceThread};

pub(super) const THREAD: &str = "ottla-console";
/// Longer than any page takes.
const REQUEST_MAX: Duration = Duration::from_secs(20);
const BODY_MAX_BYTES: usize = 2 << 20;

/// A running console. It stops when this is dropped.
pub(in crate::cli) struct Runner {
    pub(in crate::cli) url: String,
    _thread: ServiceThread,
}

impl Runner {
    /// `log` receives the console's events in place of the process's log. `create` makes the console, here or in a child process.
    pub(super) async fn start<S: Service>(
        mut config: ConsoleConfig,
        (host, port): (String, u16),
        tls: Option<Arc<Tls>>,
        log: Option<tracing::Dispatch>,
        create: impl FnOnce(&TokioEnv, ConsoleConfig) -> Result<S, String> + Send + 'static,
    ) -> Result<Runner, String> {
        config.has_tls = tls.is_some();
        let address = Address { has_tls: tls.is_some(), host, port };
        let thread = ServiceThread::start(THREAD, vec![address], |env, mut listeners, stopping| {
            let (address, listener) = listeners.pop().expect("the console has one address");
            let mut server = Server::new(&address.host);
            server.checks_origin = false;
            Reloader::default().watch("the console", &tls).spawn(&env);
            (server.names, server.tls) = (config.hosts.clone(), tls);
            (server.keep_alive, server.body_max_bytes) = (Some(REQUEST_MAX), BODY_MAX_BYTES);
            let console = Arc::new(create(&env, config)?);
            Ok(Box::pin(async move {
                let _log = log.as_ref().map(tracing::dispatcher::set_default);
                server.run(env, listener, console, stopping).await;
            }))
        })
        .await?;
        let Address { has_tls, host, port } = &thread.addresses[0];
        Ok(Runner { url: super::url(*has_tls, host, *port), _thread: thread })
    }
}
