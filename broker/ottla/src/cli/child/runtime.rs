//! The child's side: limits its own resources, and serves the parent's requests until the parent has gone.

use std::{
    collections::BTreeMap,
    io,
    os::{fd::AsFd, unix},
    process::ExitCode,
    sync::Arc,
};

use futures_util::future::BoxFuture;
use ottla_client::{Env, TokioEnv};
use ottla_core::env::until;
use ottla_http::{Peer, Request, Response};
use ottla_net::platform;
use ottla_registry::access::User;
use parking_lot::Mutex;
use rustix::process::{Resource, Rlimit, Signal, setrlimit};
use serde::de::DeserializeOwned;
use tokio::{
    io::{AsyncRead, BufReader},
    net::UnixStream,
    sync::mpsc::{self, UnboundedSender},
};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::{
    log,
    protocol::{Frame, Headers, Kind, RequestHead, Start, ToChild, ToParent, read_body, read_message},
    users::ParentUsers,
};
use crate::cli::service::{abort_on_panic, spawn_runtime};

/// The service in a child. The user is the one whom the parent has authenticated.
pub(in crate::cli) type Handler =
    Box<dyn Fn(Request, Peer, Option<Arc<dyn User>>) -> BoxFuture<'static, Response>>;

/// Creates the service from the configuration that the parent has given to its `ChildService`.
type Create<C> = fn(&TokioEnv, C) -> Result<Handler, String>;

/// The `main` of a child.
pub(in crate::cli) fn run<C: DeserializeOwned + 'static>(kind: Kind, create: Create<C>) -> ExitCode {
    // The closed socket ends a child too, but not one that is stuck.
    platform::signal_at_parent_death(Signal::KILL);
    platform::name_process(&format!("ottla-{}", kind.argument()));
    // A panic must not leave its request without a response.
    abort_on_panic();
    let (end, ended) = std::sync::mpsc::channel();
    let main = move |env| async move { drop(end.send(serve(env, create).await)) };
    let result = spawn_runtime(&format!("ottla-{}", kind.argument()), Box::new(|env| Box::pin(main(env))))
        .map_err(io::Error::other)
        .and_then(|()| ended.recv().map_err(io::Error::other)?);
    match result {
        Err(e) if e.kind() != io::ErrorKind::UnexpectedEof => {
            eprintln!("{e}");
            ExitCode::FAILURE
        }
        _ => ExitCode::SUCCESS,
    }
}

/// Limits the heap and the stacks. A limit that the parent has inherited stays if it is lower.
fn limit_memory(bytes: u64) -> io::Result<()> {
    platform::limit_memory(bytes)?;
    // A core dump would delay the restart, and store users' passwords.
    Ok(setrlimit(Resource::Core, Rlimit { current: Some(0), maximum: Some(0) })?)
}

async fn serve<C: DeserializeOwned>(env: TokioEnv, create: Create<C>) -> io::Result<()> {
    let socket = unix::net::UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    socket.local_addr().map_err(|_| io::Error::other("only a node starts this command"))?;
    socket.set_nonblocking(true)?;
    let (from, mut to) = UnixStream::from_std(socket)?.into_split();
    let mut from = BufReader::new(from);
    let (start, len) = read_message::<Start>(&mut from).await?;
    let config = serde_json::from_slice(&read_body(&mut from, len).await?)?;
    limit_memory(start.memory_max_bytes)?;
    let (outbox, mut queued) = mpsc::unbounded_channel::<Frame>();
    log::forward(outbox.clone(), start.is_verbose);
    env.spawn("to-parent", async move {
        // The reader notices a closed socket too.
        while let Some(frame) = queued.recv().await
            && frame.write(&mut to).await.is_ok()
        {}
    });
    let handler = create(&env, config).map_err(io::Error::other)?;
    let users = ParentUsers::new(outbox.clone());
    Requests { env, handler, outbox, users, running: Arc::default() }.receive(from).await
}

struct Requests {
    env: TokioEnv,
    handler: Handler,
    outbox: UnboundedSender<Frame>,
    users: Arc<ParentUsers>,
    /// By id. Removing an entry cancels its request.
    running: Arc<Mutex<BTreeMap<u64, DropGuard>>>,
}

impl Requests {
    async fn receive(&self, mut from: impl AsyncRead + Unpin) -> io::Result<()> {
        loop {
            let (message, len) = read_message(&mut from).await?;
            let body = read_body(&mut from, len).await?;
            match message {
                ToChild::Request(head) => self.begin(head, body)?,
                ToChild::Cancel(id) => drop(self.running.lock().remove(&id)),
                ToChild::Answer { question, allowed } => self.users.answered(question, allowed),
                ToChild::Ping => drop(self.outbox.send(Frame::of(&ToParent::Pong))),
            }
        }
    }

    fn begin(&self, head: RequestHead, body: Vec<u8>) -> io::Result<()> {
        let (id, mut request) = (head.id, Request::new(body.into()));
        *request.method_mut() = head.method.parse().map_err(io::Error::other)?;
        *request.uri_mut() = head.uri.parse().map_err(io::Error::other)?;
        *request.headers_mut() = head.headers.into_map()?;
        let user = head.has_user.then(|| self.users.user(id));
        let responding = (self.handler)(request, Peer::new(head.peer_host, head.peer_subject), user);
        let (cancelled, outbox, running) =
            (CancellationToken::new(), self.outbox.clone(), self.running.clone());
        running.lock().insert(id, cancelled.clone().drop_guard());
        self.env.spawn("request", async move {
            let Some(response) = until(cancelled.cancelled(), responding).await else { return };
            running.lock().remove(&id);
            let (head, body) = response.into_parts();
            let head =
                ToParent::Response { id, status: head.status.as_u16(), headers: Headers::of(&head.headers) };
            // Without its parent, the child is about to end.
            let _ = outbox.send(Frame::with_body(&head, body));
        });
        Ok(())
    }
}
