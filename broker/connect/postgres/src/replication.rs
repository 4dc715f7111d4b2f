//! A connection for replication, or for the rows of a snapshot, which share the buffers in which they arrive.
//!
//! `pgwire-replication` encodes and parses its messages. That crate's own client is not used: it opens its own socket, its TLS
//! needs a second cryptography library, and it holds the whole result of a query in memory.

use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use ottla_base::env::{Env, Network, Stream, until};
use ottla_connect::{Error, Result, async_trait};
use ottla_security::tls::Transport;
use pgwire_replication::{
    Lsn,
    protocol::{
        messages::{ErrorFields, parse_auth_request},
        replication::{
            ReplicationCopyData, encode_standby_status_update, parse_copy_data, unix_to_pg_timestamp,
        },
    },
};
use postgres_protocol::{
    authentication::{
        md5_hash,
        sasl::{ChannelBinding, SCRAM_SHA_256, ScramSha256},
    },
    message::frontend,
};

use crate::{
    connection::{APPLICATION, CONNECT_WITHIN, SESSION, Server},
    io::send,
};

const READ_BYTES: usize = 256 << 10;
/// The largest row or change.
const MESSAGE_MAX_BYTES: usize = 256 << 20;

pub(crate) enum Message {
    /// A row of a query's result.
    Row(Bytes),
    /// The query has ended.
    Ready,
    /// The server has begun to stream.
    Streaming,
    /// A message of `pgoutput`.
    Output { lsn: u64, data: Bytes },
    /// Every transaction that has committed before `lsn` has been sent.
    KeepAlive { lsn: u64, wants_reply: bool },
    /// The publication did not exist at the time of a change. Since version 18 the server only warns, and skips the change.
    MissingPublication,
}

#[async_trait]
pub(crate) trait Replication: Send {
    /// Begins a query or a replication command.
    async fn begin(&mut self, command: &str) -> Result<()>;

    /// The next message, if it has arrived.
    fn next(&mut self) -> Result<Option<Message>>;

    /// Waits for more bytes, and returns whether any came in time.
    async fn receive(&mut self, within: Duration) -> Result<bool>;

    /// Lets the server forget the transactions that have committed before `lsn`.
    async fn confirm(&mut self, lsn: u64, wants_reply: bool) -> Result<()>;
}

pub(crate) struct Wire<E: Env> {
    env: E,
    server: Server,
    transport: Transport<<E::Network as Network>::Stream>,
    arrived: BytesMut,
}

fn malformed(why: impl std::fmt::Display) -> Error {
    Error::task(format_args!("a message of PostgreSQL's protocol is invalid: {why}"))
}

/// Whether an error or a warning says so. Its text depends on the server's language, and the name of its function does not.
fn is_about_missing_publication(body: &[u8]) -> bool {
    let routine = ErrorFields::parse(body).routine.unwrap_or_default();
    ["LoadPublications", "get_publication_oid", "GetPublicationByName"].contains(&&*routine)
}

impl<E: Env> Wire<E> {
    pub(crate) async fn connect(env: &E, server: &Server, is_replication: bool) -> Result<Wire<E>> {
        let connect = async {
            let mut wire = Wire {
                env: env.clone(),
                server: server.clone(),
                transport: server.open(env).await?,
                arrived: BytesMut::new(),
            };
            wire.log_in(is_replication).await.map(|()| wire)
        };
        until(env.sleep(CONNECT_WITHIN), Box::pin(connect))
            .await
            .ok_or_else(|| server.unreachable("no response"))?
    }

    async fn send(&self, write: impl FnOnce(&mut BytesMut) -> std::io::Result<()>) -> Result<()> {
        let mut bytes = BytesMut::new();
        write(&mut bytes).map_err(malformed)?;
        let sent = until(self.env.sleep(CONNECT_WITHIN), send(&self.transport, bytes.freeze())).await;
        sent.ok_or_else(|| self.server.unreachable("no response"))?.map_err(|e| self.server.unreachable(e))
    }

    async fn log_in(&mut self, is_replication: bool) -> Result<()> {
        let (server, mut scram) = (self.server.clone(), None::<ScramSha256>);
        let (user, password) = (&*server.user, server.password.expose().as_bytes());
        let login = [("user", user), ("database", &server.database), ("application_name", APPLICATION)];
        let mode = is_replication.then_some(("replication", "database"));
        self.send(|out| frontend::startup_message(login.into_iter().chain(mode).chain(SESSION), out)).await?;
        loop {
            let (code, data) = match &self.frame()? {
                Some((b'R', body)) => {
                    parse_auth_request(body).map(|(code, data)| (code, data.to_vec())).map_err(malformed)?
                }
                Some((b'Z', _)) if scram.is_none() => return Ok(()),
                Some(_) => continue,
                None => {
                    self.receive(CONNECT_WITHIN).await?;
                    continue;
                }
            };
            match (code, &mut scram) {
                (0, None) => {}
                (3, None) => self.send(|out| frontend::password_message(password, out)).await?,
                (5, None) if let Ok(salt) = data[..].try_into() => {
                    self.send(|out| {
                        frontend::password_message(md5_hash(user.as_bytes(), password, salt).as_bytes(), out)
                    })
                    .await?
                }
                (10, None) => {
                    let scram = scram.insert(ScramSha256::new(password, ChannelBinding::unsupported()));
                    self.send(|out| frontend::sasl_initial_response(SCRAM_SHA_256, scram.message(), out))
                        .await?;
                }
                (11, Some(scram)) => {
                    self.send(|out| {
                        scram.update(&data).and_then(|()| frontend::sasl_response(scram.message(), out))
                    })
                    .await?
                }
                (12, Some(_)) => {
                    scram.take().map_or(Ok(()), |mut scram| scram.finish(&data)).map_err(malformed)?
                }
                _ => {
                    return Err(Error::task(
                        "the server's method of authentication is not supported: use scram-sha-256, md5, password or cert in pg_hba.conf",
                    ));
                }
            }
        }
    }

    /// The tag and the body of the next message. It shares the buffer in which it has arrived.
    fn frame(&mut self) -> Result<Option<(u8, Bytes)>> {
        let Some(mut head) = self.arrived.get(..5) else { return Ok(None) };
        let (tag, length) = (head.get_u8(), head.get_u32() as usize);
        if !(4..=MESSAGE_MAX_BYTES).contains(&length) {
            return Err(Error::task(format_args!(
                "a row has {length} bytes, and the limit is {MESSAGE_MAX_BYTES}: leave its table out of the publication"
            )));
        } else if self.arrived.len() <= length {
            return Ok(None);
        }
        self.arrived.advance(5);
        let body = self.arrived.split_to(length - 4).freeze();
        if tag == b'E' && !is_about_missing_publication(&body) {
            let ErrorFields { code, message, .. } = ErrorFields::parse(&body);
            return Err(Error::task(
                self.server.refusal(&code.unwrap_or_default(), &message.unwrap_or_default()),
            ));
        }
        Ok(Some((tag, body)))
    }
}

#[async_trait]
impl<E: Env> Replication for Wire<E> {
    async fn begin(&mut self, command: &str) -> Result<()> {
        self.send(|out| frontend::query(command, out)).await
    }

    fn next(&mut self) -> Result<Option<Message>> {
        while let Some((tag, body)) = self.frame()? {
            return Ok(Some(match tag {
                b'D' => Message::Row(body),
                b'Z' => Message::Ready,
                b'W' => Message::Streaming,
                b'E' | b'N' if is_about_missing_publication(&body) => Message::MissingPublication,
                b'c' => return Err(self.server.unreachable("it has ended the replication")),
                b'd' => match parse_copy_data(body).map_err(malformed)? {
                    ReplicationCopyData::XLogData { wal_start, data, .. } => {
                        Message::Output { lsn: wal_start.0, data }
                    }
                    ReplicationCopyData::KeepAlive { wal_end, reply_requested, .. } => {
                        Message::KeepAlive { lsn: wal_end.0, wants_reply: reply_requested }
                    }
                },
                _ => continue,
            }));
        }
        Ok(None)
    }

    async fn receive(&mut self, within: Duration) -> Result<bool> {
        if self.arrived.capacity() - self.arrived.len() < READ_BYTES / 8 {
            self.arrived.reserve(READ_BYTES);
        }
        match until(self.env.sleep(within), self.transport.recv(&mut self.arrived, READ_BYTES)).await {
            Some(Ok(0)) => Err(self.server.unreachable("it has closed the connection")),
            Some(Err(e)) => Err(self.server.unreachable(e)),
            received => Ok(received.is_some()),
        }
    }

    async fn confirm(&mut self, lsn: u64, wants_reply: bool) -> Result<()> {
        let update = encode_standby_status_update(
            Lsn(lsn),
            unix_to_pg_timestamp(self.env.wall().0 * 1_000),
            wants_reply,
        );
        self.send(|out| frontend::CopyData::new(&update[..]).map(|message| message.write(out))).await
    }
}
