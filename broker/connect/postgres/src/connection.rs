//! Connects to a server, with TLS as libpq's `sslmode` asks, and explains its errors.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::{error::Error as _, future, io, time::Duration};

use bytes::BytesMut;
use futures_util::future::BoxFuture;
use ottla_base::{
    env::{Env, Network, Stream, net::join_address, until},
    secret::Secret,
};
use ottla_connect::{Config, Error, Result};
use ottla_security::{
    Properties,
    tls::{self, Role, Tls, Transport},
};
use tokio_postgres::{
    Client, NoTls, Row, SimpleQueryMessage,
    config::SslMode,
    types::{ToSql, Type},
};
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::io::{Adapter, send};

pub(crate) const SSL_MODES: [&str; 6] = ["prefer", "disable", "allow", "require", "verify-ca", "verify-full"];
pub(crate) const CONNECT_WITHIN: Duration = Duration::from_secs(10);
pub(crate) const APPLICATION: &str = "ottla-connect";

/// The forms of values that `types` parses. With `row_security` off, a policy is an error instead of a silent filter.
pub(crate) const SESSION: [(&str, &str); 13] = [
    ("client_encoding", "UTF8"),
    ("DateStyle", "ISO"),
    ("TimeZone", "UTC"),
    ("IntervalStyle", "iso_8601"),
    ("bytea_output", "hex"),
    ("extra_float_digits", "3"),
    ("lc_monetary", "C"),
    ("search_path", "pg_catalog"),
    ("row_security", "off"),
    ("client_min_messages", "warning"),
    ("jit", "off"),
    ("statement_timeout", "0"),
    ("idle_in_transaction_session_timeout", "0"),
];

/// Where a database is, and how to log in.
#[derive(Clone)]
pub(crate) struct Server {
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) database: String,
    pub(crate) user: String,
    pub(crate) password: Secret,
    /// `sslmode`, `sslrootcert`, `sslcert`, `sslkey` and `sslpassword`.
    pub(crate) ssl: Config,
    /// The settings of the address and of the login, for messages.
    pub(crate) settings: [&'static str; 2],
}

impl Server {
    fn tls<E: Env>(&self, env: &E) -> Result<Tls, String> {
        let (ssl, mut properties, files) =
            (&self.ssl, Properties::default(), |path: &str| env.read_config_file(path));
        let read = |name| {
            ssl.get(name).map(|path| files(path).map_err(|e| format!("{name}: {path}: {e}"))).transpose()
        };
        let names = [
            ("sslrootcert", "ssl.truststore.certificates"),
            ("sslcert", "ssl.keystore.certificate.chain"),
            ("sslkey", "ssl.keystore.key"),
        ];
        for (name, property) in names {
            read(name)?.iter().for_each(|pem| properties.set(property, &String::from_utf8_lossy(pem)));
        }
        ssl.given("sslpassword").iter().for_each(|password| properties.set("ssl.key.password", password));
        properties.set(
            "ssl.endpoint.identification.algorithm",
            if ssl.is("sslmode", "verify-full") { "https" } else { "" },
        );
        match ssl.text("sslmode").to_lowercase().starts_with("verify") || ssl.get("sslrootcert").is_some() {
            true => Tls::load(Role::Client, &properties, &files),
            false => Tls::load_unverified(&properties, &files),
        }
    }

    /// Replaces the names of Kafka's settings in a message about TLS.
    fn in_own_terms(&self, message: &str) -> String {
        let prefix = if self.settings[0].starts_with("database.") { "database." } else { "" };
        let names = [
            ("truststore.location", "sslrootcert"),
            ("truststore.certificates", "sslrootcert"),
            ("keystore.certificate.chain", "sslcert"),
            ("keystore.location", "sslcert"),
            ("keystore.key", "sslkey"),
            ("key.password", "sslpassword"),
            ("endpoint.identification.algorithm", "sslmode"),
        ];
        names.iter().fold(message.into(), |message, (kafka, own)| {
            message.replace(&format!("ssl.{kafka}"), &format!("{prefix}{own}"))
        })
    }

    /// Returns a connection on which the startup message comes next.
    pub(crate) async fn open<E: Env>(&self, env: &E) -> Result<Transport<<E::Network as Network>::Stream>> {
        let stream = env
            .network()
            .connect(&join_address(&self.host, self.port))
            .await
            .map_err(|e| self.unreachable(e))?;
        if self.ssl.is("sslmode", "disable") {
            return Ok(Transport::plaintext(stream));
        }
        let mut bytes = BytesMut::with_capacity(8);
        postgres_protocol::message::frontend::ssl_request(&mut bytes);
        send(&stream, bytes.split().freeze()).await.map_err(|e| self.unreachable(e))?;
        bytes.reserve(1);
        // Exactly one byte: whatever follows it must not bypass TLS.
        stream.recv(&mut bytes, 1).await.map_err(|e| self.unreachable(e))?;
        match &bytes[..] {
            b"S" => {
                let transport = self
                    .tls(env)
                    .map_err(|why| self.in_own_terms(&why))?
                    .wrap(stream, &[], &self.host, env.wall())
                    .map_err(Error::task)?;
                let explain = |e: io::Error| {
                    format!(
                        "TLS to PostgreSQL has failed: {}",
                        self.in_own_terms(&tls::explain(&e).unwrap_or_else(|| e.to_string()))
                    )
                };
                transport.handshake(|_| future::ready(())).await.map_err(explain)?;
                Ok(transport)
            }
            b"N" if ["", "prefer", "allow"].iter().any(|mode| self.ssl.is("sslmode", mode)) => {
                Ok(Transport::plaintext(stream))
            }
            b"N" => Err(Error::task("the server does not offer TLS: set ssl=on there, or change sslmode")),
            _ => Err(self.unreachable("the server does not speak its protocol")),
        }
    }

    pub(crate) fn unreachable(&self, why: impl std::fmt::Display) -> Error {
        Error::task(format_args!(
            "PostgreSQL at {} is unreachable ({why}): check that it runs, and {}",
            join_address(&self.host, self.port),
            self.settings[0]
        ))
    }

    /// Puts an error of the server into words, with its remedy. Data and constraint errors are those of a record.
    pub(crate) fn refusal(&self, code: &str, message: &str) -> Error {
        let remedy = match code {
            "28P01" => format!(": correct {}", self.settings[1]),
            "28000" => format!(": check {}, and the server's pg_hba.conf", self.settings[1]),
            "3D000" => format!(": correct {}", self.settings[0]),
            "22001" | "22003" => ": widen the column".into(),
            "42501" if message.contains("row-level security") => {
                format!(": give the role {} BYPASSRLS", self.user)
            }
            "42501" => format!(": grant that to the role {}", self.user),
            "23503" => ": change events skip foreign keys with target.triggers=auto, if the role may set \
                        session_replication_role"
                .into(),
            "23505" => ": if the source has that constraint too, skip such records and then run \
                        `ottla connect repair`"
                .into(),
            "42P10" => ": give the table a primary key on the record's key fields".into(),
            "55006" => ": give each connector its own slot.name".into(),
            _ => String::new(),
        };
        let why = format!("PostgreSQL reports: {message} [{code}]{remedy}");
        if ["21", "22", "23", "54"].iter().any(|class| code.starts_with(class)) {
            Error::Record(why)
        } else {
            Error::Task(why)
        }
    }

    fn explain(&self, e: tokio_postgres::Error) -> Error {
        match (e.as_db_error(), e.source().map(ToString::to_string)) {
            (Some(refusal), _) => self.refusal(refusal.code().code(), refusal.message()),
            (None, Some(cause)) if cause.contains("password") => self.refusal("28P01", &cause),
            (None, cause) => self.unreachable(cause.unwrap_or_else(|| e.to_string())),
        }
    }

    /// Opens a connection for statements, each of which may take `timeout`.
    pub(crate) async fn connect<E: Env>(&self, env: &E, timeout: Duration) -> Result<Session> {
        let mut config = tokio_postgres::Config::new();
        // The transport has TLS already.
        config
            .user(&self.user)
            .dbname(&self.database)
            .application_name(APPLICATION)
            .ssl_mode(SslMode::Disable);
        if !self.password.expose().is_empty() {
            config.password(self.password.expose());
        }
        let connect = async {
            config.connect_raw(Adapter::new(self.open(env).await?), NoTls).await.map_err(|e| self.explain(e))
        };
        let (client, connection) = until(env.sleep(CONNECT_WITHIN), Box::pin(connect))
            .await
            .ok_or_else(|| self.unreachable("no response"))??;
        let (closed, timer) = (CancellationToken::new(), env.clone());
        let _close = closed.clone().drop_guard();
        // The next statement reports why the connection has ended.
        env.spawn("postgres", async move { drop(closed.run_until_cancelled(connection).await) });
        Ok(Session {
            client,
            system_id: None,
            server: self.clone(),
            local_settings: String::new(),
            is_in_transaction: false.into(),
            timeout,
            sleep: Box::new(move |time| Box::pin(timer.sleep(time))),
            _close,
        })
    }
}

pub(crate) type Parameters<'a> = &'a [&'a (dyn ToSql + Sync)];
pub(crate) type TypedParameters<'a> = &'a [(&'a (dyn ToSql + Sync), Type)];

/// A connection for statements.
pub(crate) struct Session {
    pub(crate) client: Client,
    /// The server's system identifier, if it has been read.
    pub(crate) system_id: Option<i64>,
    server: Server,
    /// If there are any, each transaction begins with these statements, and none relies on the session. A
    /// pooler may give each transaction another server connection.
    local_settings: String,
    is_in_transaction: AtomicBool,
    timeout: Duration,
    sleep: Box<dyn Fn(Duration) -> BoxFuture<'static, ()> + Send + Sync>,
    _close: DropGuard,
}

impl Session {
    /// Waits for a call of the client, but not for ever.
    pub(crate) async fn wait<T>(
        &self,
        call: impl Future<Output = Result<T, tokio_postgres::Error>>,
    ) -> Result<T> {
        let late = || {
            Error::task(format_args!(
                "PostgreSQL has not responded within {:?}: look for a lock in pg_stat_activity, and check the network",
                self.timeout
            ))
        };
        until((self.sleep)(self.timeout), call).await.ok_or_else(late)?.map_err(|e| self.server.explain(e))
    }

    /// Applies a setting to all later transactions.
    pub(crate) fn set_local(&mut self, name: &str, value: &str) {
        let value = postgres_protocol::escape::escape_literal(value);
        self.local_settings += if self.local_settings.is_empty() { "SELECT " } else { ", " };
        self.local_settings += &format!("pg_catalog.set_config('{name}', {value}, true)");
    }

    /// Begins a transaction whose commit waits until it is on disk, and that reads the catalog as it is after
    /// each statement.
    pub(crate) async fn begin(&self) -> Result<()> {
        self.is_in_transaction.store(true, Relaxed);
        self.run(&format!(
            "BEGIN ISOLATION LEVEL READ COMMITTED; {}; SELECT pg_catalog.set_config('synchronous_commit',
             replace(pg_catalog.current_setting('synchronous_commit'), 'off', 'on'), true)",
            self.local_settings
        ))
        .await
    }

    /// Ends that transaction with `COMMIT` or `ROLLBACK`.
    pub(crate) async fn end(&self, how: &str) -> Result<()> {
        self.is_in_transaction.store(false, Relaxed);
        self.wait(self.client.batch_execute(how)).await
    }

    /// Gives a call of one round trip a transaction with the local settings, unless it is in one. All is sent
    /// at once.
    async fn with_settings<T>(
        &self,
        call: impl Future<Output = Result<T, tokio_postgres::Error>>,
    ) -> Result<T> {
        if self.local_settings.is_empty() || self.is_in_transaction.load(Relaxed) {
            return self.wait(call).await;
        }
        let begin = format!("BEGIN; {}", self.local_settings);
        let all = futures_util::future::join3(
            self.client.batch_execute(&begin),
            call,
            self.client.batch_execute("COMMIT"),
        );
        self.wait(Box::pin(async {
            let (began, result, committed) = all.await;
            began.and(result).and_then(|value| committed.map(|()| value))
        }))
        .await
    }

    /// Runs a query without a named statement, which a pooler could not follow.
    pub(crate) async fn query_typed(&self, sql: &str, parameters: TypedParameters<'_>) -> Result<Vec<Row>> {
        self.with_settings(self.client.query_typed(sql, parameters)).await
    }

    /// The same for a query whose result is one `bigint`.
    pub(crate) async fn number(&self, sql: &str) -> Result<u64> {
        Ok(self.query_typed(sql, &[]).await?.remove(0).get::<_, i64>(0) as u64)
    }

    /// The same for a statement without a result. Returns how many rows it has changed.
    pub(crate) async fn execute(&self, sql: &str, parameters: TypedParameters<'_>) -> Result<u64> {
        self.with_settings(self.client.execute_typed(sql, parameters)).await
    }

    /// Runs a query as a named statement, and without the local settings.
    pub(crate) async fn query(&self, sql: &str, parameters: Parameters<'_>) -> Result<Vec<Row>> {
        self.wait(self.client.query(sql, parameters)).await
    }

    /// Whether any of these statements returns a row. They run without the local settings.
    pub(crate) async fn has_rows(&self, sql: &str) -> Result<bool> {
        let messages = self.wait(self.client.simple_query(sql)).await?;
        Ok(messages.iter().any(|message| matches!(message, SimpleQueryMessage::Row(_))))
    }

    /// Makes the server print values as `types` parses them.
    pub(crate) async fn use_known_formats(&self) -> Result<()> {
        self.run(&SESSION.map(|(name, value)| format!("SET {name} = '{value}';")).concat()).await
    }

    pub(crate) async fn sleep(&self, time: Duration) {
        (self.sleep)(time).await;
    }

    pub(crate) async fn run(&self, sql: &str) -> Result<()> {
        self.with_settings(self.client.batch_execute(sql)).await
    }
}
