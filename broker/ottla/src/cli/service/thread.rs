//! A thread for an HTTP service. Parsing, searching and rendering can take long, which must not delay a broker's heartbeats.

use std::{pin::Pin, thread};

use ottla_core::env::{Env, Listener, Network, net::join_address};
use ottla_net::env::{TokioEnv, TokioListener};
use tokio::sync::oneshot;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::Address;

/// Parsers and decoders of nested data recurse.
const STACK_BYTES: usize = 16 << 20;

/// Bound listeners. Their addresses have the real ports.
pub(in crate::cli) type Listeners = Vec<(Address, TokioListener)>;

type Task = Pin<Box<dyn Future<Output = ()>>>;

/// Runs `main` on a new thread with a runtime of its own.
pub(in crate::cli) fn spawn_runtime(
    name: &str,
    main: Box<dyn FnOnce(TokioEnv) -> Task + Send>,
) -> Result<(), String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime =
        runtime.map_err(|e| format!("cannot create an event queue ({e}): raise the open file limit"))?;
    let run = move || {
        runtime.block_on(async { main(TokioEnv::current().expect("the thread has a runtime")).await })
    };
    let thread = thread::Builder::new().name(name.into()).stack_size(STACK_BYTES);
    thread.spawn(run).map(drop).map_err(|e| format!("cannot start a thread: {e}"))
}

/// A service that has its ports. It stops when this is dropped.
pub(in crate::cli) struct ServiceThread {
    /// With the real ports.
    pub(in crate::cli) addresses: Vec<Address>,
    _stop: DropGuard,
}

impl ServiceThread {
    /// Binds the addresses on a new thread, and calls `prepare` there. The task that it returns runs until the token is cancelled.
    pub(in crate::cli) async fn start(
        name: &str,
        addresses: Vec<Address>,
        prepare: impl FnOnce(TokioEnv, Listeners, CancellationToken) -> Result<Task, String> + Send + 'static,
    ) -> Result<ServiceThread, String> {
        let ((report, reported), stopping) = (oneshot::channel(), CancellationToken::new());
        let stop = stopping.clone().drop_guard();
        let main = async move |env: TokioEnv| {
            let started = listen(&env, addresses).await.and_then(|listeners| {
                let bound = listeners.iter().map(|(address, _)| address.clone()).collect();
                Ok((bound, prepare(env, listeners, stopping.clone())?))
            });
            // A caller that has given up has cancelled the token too.
            match started {
                Err(why) => _ = report.send(Err(why)),
                Ok((bound, task)) => {
                    _ = report.send(Ok(bound));
                    stopping.run_until_cancelled(task).await;
                }
            }
        };
        spawn_runtime(name, Box::new(|env| Box::pin(main(env))))?;
        let addresses = reported.await.map_err(|_| format!("the thread {name} has ended"))??;
        Ok(ServiceThread { addresses, _stop: stop })
    }
}

async fn listen(env: &TokioEnv, addresses: Vec<Address>) -> Result<Listeners, String> {
    let mut listeners = Vec::new();
    for address in addresses {
        let listener = env.network().listen(&join_address(&address.host, address.port)).await;
        let listener = listener.map_err(|e| format!("cannot listen on {address}: {e}"))?;
        listeners.push((Address { port: listener.port(), ..address }, listener));
    }
    Ok(listeners)
}
