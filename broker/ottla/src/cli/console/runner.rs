//! The console's thread. Searching and rendering can take long, which must not delay a broker's heartbeats.

use std::{sync::Arc, thread, time::Duration};

use ottla_client::TokioEnv;
use ottla_console::{Console, ConsoleConfig};
use ottla_core::env::{Env, Listener, Network, net::join_address};
use ottla_http::server::Server;
use ottla_security::tls::Tls;
use tokio::sync::oneshot;
use tokio_util::sync::{CancellationToken, DropGuard};

/// Decoders of nested data recurse.
const STACK_BYTES: usize = 16 << 20;
/// Longer than any page takes.
const REQUEST_MAX: Duration = Duration::from_secs(20);
const BODY_MAX_BYTES: usize = 2 << 20;
const CERTIFICATES_INTERVAL: Duration = Duration::from_secs(60);

/// Runs `main` on a new thread with a runtime of its own.
pub(super) fn spawn<F: Future<Output = ()>>(
    main: impl FnOnce(TokioEnv) -> F + Send + 'static,
) -> Result<(), String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|e| format!("cannot create an event queue: {e}"))?;
    let run = move || {
        runtime.block_on(async { main(TokioEnv::current().expect("the thread has a runtime")).await })
    };
    let thread = thread::Builder::new().name("ottla-console".into()).stack_size(STACK_BYTES);
    thread.spawn(run).map(drop).map_err(|e| format!("cannot start a thread: {e}"))
}

/// A console with a port of its own. It stops when this is dropped.
pub(in crate::cli) struct Runner {
    pub(in crate::cli) url: String,
    _stop: DropGuard,
}

impl Runner {
    /// `log` receives the console's events in place of the process's log.
    pub(super) async fn start(
        mut config: ConsoleConfig,
        (host, port): (String, u16),
        tls: Option<Arc<Tls>>,
        log: Option<tracing::Dispatch>,
    ) -> Result<Runner, String> {
        config.has_tls = tls.is_some();
        let ((report, reported), stopping) = (oneshot::channel(), CancellationToken::new());
        let stop = stopping.clone().drop_guard();
        spawn(move |env| async move {
            let _log = log.as_ref().map(tracing::dispatcher::set_default);
            let (address, mut server) = (join_address(&host, port), Server::new(&host));
            server.names = config.hosts.clone();
            let listener =
                env.network().listen(&address).await.map_err(|e| format!("cannot listen on {address}: {e}"));
            let (listener, console) =
                match listener.and_then(|listener| Ok((listener, Console::new(&env, config)?))) {
                    Ok(started) => started,
                    Err(why) => return drop(report.send(Err(why))),
                };
            let _ = report.send(Ok(super::url(tls.is_some(), &host, listener.port())));
            if let Some(tls) = &tls {
                env.spawn("certificates", reload(env.clone(), tls.clone()));
            }

            (server.tls, server.keep_alive, server.body_max_bytes) = (tls, Some(REQUEST_MAX), BODY_MAX_BYTES);
            server.run(env, listener, Arc::new(console), stopping).await;
        })?;
        Ok(Runner { url: reported.await.map_err(|_| "the console's thread has ended")??, _stop: stop })
    }
}

async fn reload(env: TokioEnv, tls: Arc<Tls>) {
    loop {
        env.sleep(CERTIFICATES_INTERVAL).await;
        if let Err(why) = tls.reload(&|path| env.read_config_file(path)) {
            tracing::warn!("the console keeps its previous certificate: {why}");
        }
    }
}
