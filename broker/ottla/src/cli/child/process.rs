//! One child process, as its parent sees it. The parent's memory and time never depend on the child's good behaviour.

use std::{
    collections::BTreeMap,
    io,
    os::{
        fd::OwnedFd,
        unix::{self, process::CommandExt},
    },
    process::{Child, Command, ExitStatus, Stdio},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use bytes::Bytes;
use futures_util::future::{BoxFuture, select_all};
use ottla_client::{Env, TokioEnv};
use ottla_core::env::until;
use ottla_http::{Peer, Request, Response, StatusCode};
use ottla_net::platform;
use ottla_registry::access::User;
use parking_lot::Mutex;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, BufReader},
    net::UnixStream,
    sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc, oneshot},
};
use tokio_util::sync::CancellationToken;

use super::{
    log,
    protocol::{Frame, Headers, Kind, RequestHead, Right, ToChild, ToParent, read_body, read_message},
};

/// The most bytes of responses that the parent holds for one service.
pub(super) const RESPONSES_MAX_BYTES: usize = 256 << 20;
const QUEUED_MAX: usize = 64;
/// A child that has work is pinged at this interval, and killed after so many intervals of silence.
const PING_INTERVAL: Duration = Duration::from_secs(1);
const SILENT_INTERVALS_MAX: u32 = 15;
/// How much of the child's standard error is logged. It has only the message of a panic or of a failed allocation.
const LAST_WORDS_MAX_BYTES: u64 = 2 << 10;
/// The time that a child has for its own exit, whose status says more than SIGKILL.
const EXIT_WITHIN: Duration = Duration::from_secs(1);
const EXIT_POLL: Duration = Duration::from_millis(10);

type Reply = oneshot::Sender<Result<Response, String>>;

pub(super) struct Process {
    env: TokioEnv,
    kind: Kind,
    outbox: mpsc::Sender<Frame>,
    responses: Arc<Semaphore>,
    next_id: AtomicU64,
    /// By the id of the request.
    replies: Mutex<BTreeMap<u64, Reply>>,
    users: Mutex<BTreeMap<u64, Arc<dyn User>>>,
    has_work: Notify,
    /// Whether a message has come since the last ping.
    was_heard: AtomicBool,
    ended: CancellationToken,
}

/// Cancels a request whose sender has stopped waiting.
struct Waiting<'a>(&'a Process, u64);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        if self.0.replies.lock().remove(&self.1).is_some() {
            // If the queue is full, the child responds in vain.
            let _ = self.0.outbox.try_send(Frame::of(&ToChild::Cancel(self.1)));
        }
    }
}

/// A body that counts against [`RESPONSES_MAX_BYTES`] until it is dropped.
struct Counted {
    body: Vec<u8>,
    _permit: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.body
    }
}

/// A connected pair of sockets: one for this process, and one for the child.
fn channel() -> io::Result<(UnixStream, Stdio)> {
    let (own, other) = unix::net::UnixStream::pair()?;
    own.set_nonblocking(true)?;
    Ok((UnixStream::from_std(own)?, OwnedFd::from(other).into()))
}

impl Process {
    pub(super) fn start(
        env: &TokioEnv,
        kind: Kind,
        first: Frame,
        responses: Arc<Semaphore>,
    ) -> io::Result<Arc<Process>> {
        let ((socket, stdin), (errors, stderr)) = (channel()?, channel()?);
        // In a group of its own, the child does not get the terminal's signals.
        let child = Command::new(platform::own_program())
            .arg0("ottla")
            .args(["child", kind.argument()])
            .process_group(0)
            .stdin(stdin)
            .stdout(Stdio::null())
            .stderr(stderr)
            .spawn()?;
        tracing::info!("{} runs in the process {}", kind.name(), child.id());
        let (outbox, queued) = mpsc::channel(QUEUED_MAX);
        outbox.try_send(first).expect("a new queue has space");
        let process = Arc::new(Process {
            env: env.clone(),
            kind,
            outbox,
            responses,
            next_id: AtomicU64::default(),
            replies: Mutex::default(),
            users: Mutex::default(),
            has_work: Notify::new(),
            was_heard: AtomicBool::default(),
            ended: CancellationToken::new(),
        });
        env.spawn("child", process.clone().supervise(child, socket, errors, queued));
        Ok(process)
    }

    pub(super) fn has_ended(&self) -> bool {
        self.ended.is_cancelled()
    }

    pub(super) async fn respond(
        &self,
        request: Request,
        peer: Peer,
        user: Option<Arc<dyn User>>,
    ) -> Result<Response, String> {
        let exchange = async {
            let slot = self.outbox.reserve().await.ok()?;
            let (id, (reply, replied), (head, body)) =
                (self.next_id.fetch_add(1, Relaxed), oneshot::channel(), request.into_parts());
            let head = RequestHead {
                id,
                method: head.method.to_string(),
                uri: head.uri.to_string(),
                headers: Headers::of(&head.headers),
                peer_host: peer.host,
                peer_subject: peer.subject,
                has_user: user.is_some(),
            };
            self.users.lock().extend(user.map(|user| (id, user)));
            self.replies.lock().insert(id, reply);
            let _waiting = Waiting(self, id);
            slot.send(Frame::with_body(&ToChild::Request(head), body));
            self.has_work.notify_one();
            replied.await.ok()
        };
        until(self.ended.cancelled(), exchange).await.flatten().unwrap_or_else(|| {
            Err(format!(
                "the process of {} has ended, and starts again with the next request. A change may have taken effect. \
                 The server's log has the cause",
                self.kind.name()
            ))
        })
    }

    /// Runs until the child has failed, and logs why.
    async fn supervise(
        self: Arc<Self>,
        mut child: Child,
        mut socket: UnixStream,
        errors: UnixStream,
        queued: mpsc::Receiver<Frame>,
    ) {
        let (from, to) = socket.split();
        let tasks: [BoxFuture<'_, io::Result<()>>; 3] =
            [Box::pin(self.receive(from)), Box::pin(send(to, queued)), Box::pin(self.watch())];
        let failure = select_all(tasks).await.0.err();
        self.ended.cancel();
        self.users.lock().clear();
        let has_closed = |e: &io::Error| {
            use io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
            matches!(e.kind(), UnexpectedEof | BrokenPipe | ConnectionReset)
        };
        let failure = failure.filter(|e| !has_closed(e));
        let own = match failure {
            None => until(self.env.sleep(EXIT_WITHIN), self.exit(&mut child)).await,
            Some(_) => None,
        };
        if own.is_none() {
            // It may have ended meanwhile.
            let _ = child.kill();
            let _ = self.exit(&mut child).await;
        }
        let mut said = Vec::new();
        // The exit status is logged in any case.
        let _ = errors.take(LAST_WORDS_MAX_BYTES).read_to_end(&mut said).await;
        let cause = match (failure, own) {
            (Some(e), _) | (_, Some(Err(e))) => format!("was killed, because {e}"),
            (_, Some(Ok(status))) => format!("has ended ({status})"),
            (None, None) => "was killed, because it has closed its connection".into(),
        };
        log::failure(self.kind, &cause, &String::from_utf8_lossy(&said));
    }

    async fn exit(&self, child: &mut Child) -> io::Result<ExitStatus> {
        loop {
            match child.try_wait()? {
                Some(status) => return Ok(status),
                None => self.env.sleep(EXIT_POLL).await,
            }
        }
    }

    /// Fails if the child's only thread is stuck. An idle child is not pinged.
    async fn watch(&self) -> io::Result<()> {
        loop {
            if self.replies.lock().is_empty() {
                self.has_work.notified().await;
            }
            // Intervals are counted, so that a pause of the whole machine is not taken for silence.
            self.env.sleep(PING_INTERVAL).await;
            self.was_heard.store(false, Relaxed);
            let mut intervals = 0;
            while !self.was_heard.load(Relaxed) {
                if SILENT_INTERVALS_MAX <= intervals {
                    let silence = (PING_INTERVAL * intervals).as_secs();
                    return Err(io::Error::other(format!("it has not responded for {silence} s")));
                }
                // A full queue has other messages that the child would respond to.
                let _ = self.outbox.try_send(Frame::of(&ToChild::Ping));
                self.env.sleep(PING_INTERVAL).await;
                intervals += 1;
            }
        }
    }

    async fn receive(self: &Arc<Self>, from: impl AsyncRead + Unpin) -> io::Result<()> {
        let mut from = BufReader::new(from);
        loop {
            let (message, body_len) = read_message(&mut from).await?;
            self.was_heard.store(true, Relaxed);
            let user = |id| self.users.lock().get(&id).cloned();
            match message {
                ToParent::Response { id, status, headers } => {
                    let mut response = self.read_response(&mut from, body_len).await?.map(Response::new);
                    if let Ok(response) = &mut response {
                        *response.status_mut() = StatusCode::from_u16(status).map_err(io::Error::other)?;
                        *response.headers_mut() = headers.into_map()?;
                    }
                    let reply = self.replies.lock().remove(&id);
                    if let Some(reply) = reply {
                        // The client may have gone.
                        let _ = reply.send(response);
                    }
                }
                ToParent::Question { question, user: id, permissions } => {
                    let (process, user) = (self.clone(), user(id));
                    self.env.spawn("child-question", async move {
                        let allowed = decide(user, permissions).await;
                        // This fails only if the child has ended.
                        let _ = process.outbox.send(Frame::of(&ToChild::Answer { question, allowed })).await;
                    });
                }
                ToParent::Denied { user: id, permission } => {
                    user(id).iter().zip(&permission.permission()).for_each(|(user, what)| user.denied(what));
                }
                ToParent::Changed { user: id, resource, detail, error } => {
                    user(id).iter().for_each(|user| user.changed(&resource, &detail, &error));
                }
                ToParent::Release(id) => drop(self.users.lock().remove(&id)),
                ToParent::Audit(fields) => log::audit(&fields),
                ToParent::Log { level, message } => log::event(self.kind, &level, &message),
                ToParent::Pong => {}
            }
        }
    }

    /// Reads a body, or skips it if the parent has no memory to spare for it.
    async fn read_response(
        &self,
        from: &mut (impl AsyncRead + Unpin),
        len: usize,
    ) -> io::Result<Result<Bytes, String>> {
        let permit =
            u32::try_from(len).ok().and_then(|len| self.responses.clone().try_acquire_many_owned(len).ok());
        if let Some(permit) = permit {
            return Ok(Ok(Bytes::from_owner(Counted { body: read_body(from, len).await?, _permit: permit })));
        }
        tokio::io::copy(&mut from.take(len as u64), &mut tokio::io::sink()).await?;
        Ok(Err(format!(
            "the responses in progress would exceed {} MiB: ask for less, or try again",
            RESPONSES_MAX_BYTES >> 20
        )))
    }
}

async fn send(mut to: impl AsyncWrite + Unpin, mut queued: mpsc::Receiver<Frame>) -> io::Result<()> {
    while let Some(frame) = queued.recv().await {
        frame.write(&mut to).await?;
    }
    Ok(())
}

/// Whether the user has each of the permissions.
async fn decide(user: Option<Arc<dyn User>>, permissions: Vec<Right>) -> Result<Vec<bool>, String> {
    let user = user.ok_or("the request has no user")?;
    let permissions: Vec<_> = permissions.into_iter().map(Right::permission).collect();
    loop {
        let allowed = permissions.iter().map(|one| one.as_ref().is_some_and(|one| user.may(one))).collect();
        if !user.learn().await.map_err(|why| why.to_string())? {
            return Ok(allowed);
        }
    }
}
