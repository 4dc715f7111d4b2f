//! A worker's configuration: Kafka Connect's file for distributed mode.

use std::path::PathBuf;

use ottla_base::{
    env::{Env, ReadFile},
    types::TopicName,
};
use ottla_client::ClientError;
use ottla_client::security::Properties;
use ottla_client::{Client, ClientConfig, Security};
use ottla_security::tls::Reloader;

use super::listeners::Listeners;
use crate::{Config, Error, Result, Setting, Type, secrets::Resolver};

const FILE_ROOTS: &str = "ottla.connect.file.roots";
const OVERRIDE_POLICY: &str = "connector.client.config.override.policy";
/// The settings of a task's clients that a connector may change, besides those in [`LOGIN`].
const TUNABLE: [&str; 14] = [
    "compression.type",
    "batch.size",
    "linger.ms",
    "buffer.memory",
    "delivery.timeout.ms",
    "transaction.timeout.ms",
    "group.id",
    "auto.offset.reset",
    "isolation.level",
    "max.poll.records",
    "max.poll.interval.ms",
    "session.timeout.ms",
    "fetch.max.bytes",
    "max.partition.fetch.bytes",
];
const LOGIN: [&str; 3] = ["security.protocol", "sasl.mechanism", "sasl.jaas.config"];
/// Settings that are read elsewhere than through [`WorkerConfig::settings`], and those of Kafka's that cannot matter here.
const KNOWN_PREFIXES: [&str; 18] = [
    "bootstrap.servers",
    "client.id",
    "request.timeout.ms",
    "security.protocol",
    "ssl.",
    "sasl.",
    "listeners.",
    "rest.",
    "config.",
    "offset.storage.",
    "status.storage.",
    "key.converter",
    "value.converter",
    "header.converter",
    "producer.",
    "consumer.",
    "admin.",
    "exactly.once.source.support",
];

/// The configuration of a [`Worker`](super::Worker).
#[derive(Clone)]
pub struct WorkerConfig {
    /// With defaults, and with references resolved.
    pub(crate) all: Config,
    pub(crate) resolver: Resolver,
    pub(crate) listeners: Listeners,
    client: ClientConfig,
    security: Security,
}

impl WorkerConfig {
    /// The settings of a worker, besides those of its clients and converters.
    pub fn settings() -> Vec<Setting> {
        let new = Setting::new;
        vec![
            new("group.id", Type::String, "The name that the workers of one Connect cluster share.")
                .default("connect-cluster"),
            new("config.storage.topic", Type::String, "The topic for the configurations of connectors.")
                .default("connect-configs"),
            new("offset.storage.topic", Type::String, "The topic for the offsets of sources.")
                .default("connect-offsets"),
            new("status.storage.topic", Type::String, "The topic for states.").default("connect-status"),
            new(
                "offset.storage.partitions",
                Type::Int,
                "The partitions of the offsets topic. At most so many workers get tasks.",
            )
            .default("25"),
            new("status.storage.partitions", Type::Int, "The partitions of the status topic.").default("5"),
            new("listeners", Type::List, "The URLs of the REST API.").default("http://127.0.0.1:8083"),
            new("rest.advertised.host.name", Type::String, "The host in the worker's id."),
            new(
                "session.timeout.ms",
                Type::Int,
                "How long a worker may be silent before its tasks move to the others.",
            )
            .default("10000")
            .at_least(1),
            new("offset.flush.interval.ms", Type::Long, "The default for transaction.boundary.interval.ms.")
                .default("60000")
                .at_least(0),
            new(
                "task.shutdown.graceful.timeout.ms",
                Type::Long,
                "How long a task that is stopped may take to finish its batch.",
            )
            .default("5000")
            .at_least(0),
            new(
                "topic.creation.enable",
                Type::Boolean,
                "Whether sources may create topics by their topic.creation settings.",
            )
            .default("true"),
            new(
                "topic.tracking.enable",
                Type::Boolean,
                "Whether the topics that connectors use are recorded.",
            )
            .default("true"),
            new("topic.tracking.allow.reset", Type::Boolean, "Whether that record may be reset.")
                .default("true"),
            Setting::choice(
                OVERRIDE_POLICY,
                &["All", "Principal", "None"],
                "Which client settings a connector may override: all that are supported, its login, or none.",
            ),
            new(FILE_ROOTS, Type::List, "The directories that file connectors may read and write."),
            new(
                super::listeners::ALLOW_ANONYMOUS,
                Type::Boolean,
                "Serves the REST API without authentication, even on a public address.",
            )
            .default("false"),
        ]
    }

    /// Reads and checks the settings, and the key stores that they name.
    pub fn new<E: Env>(
        env: &E,
        settings: impl IntoIterator<Item = (impl Into<String>, impl Into<String>)>,
    ) -> Result<WorkerConfig> {
        WorkerConfig::read(settings.into_iter().collect(), &|path| env.read_config_file(path))
    }

    fn read(given: Config, files: ReadFile<'_>) -> Result<WorkerConfig> {
        let resolver = Resolver::new(&given)?;
        let (all, _) = resolver.resolve(&given, files).map_err(|(name, why)| format!("{name}: {why}"))?;
        let all = all.checked(&WorkerConfig::settings())?;
        let topics = ["config", "offset", "status"].map(|name| all.text(&format!("{name}.storage.topic")));
        topics.iter().try_for_each(|topic| TopicName::new(topic).map(drop))?;
        if topics[0] == topics[1] || topics[..2].contains(&topics[2]) {
            return Err(Error::task(
                "config.storage.topic, offset.storage.topic and status.storage.topic must differ",
            ));
        }
        let properties = all.iter().collect();
        let (mut client, security) =
            (ClientConfig::from_properties(&properties)?, Security::load(&properties, files)?);
        client.check().map_err(|e| format!("bootstrap.servers: {e}"))?;
        client.client_id = all.get("client.id").unwrap_or("ottla-connect").into();
        let listeners = Listeners::read(&all, &security, files)?;
        Ok(WorkerConfig { all, resolver, listeners, client, security })
    }

    /// The names of the given settings that have no effect.
    pub fn ignored(&self) -> Vec<&str> {
        let settings = WorkerConfig::settings();
        let is_known = |name: &str| {
            settings.iter().any(|setting| setting.name == name)
                || KNOWN_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
        };
        self.all.iter().map(|(name, _)| name).filter(|name| !is_known(name)).collect()
    }

    /// The directories of `ottla.connect.file.roots`.
    pub fn file_roots(&self) -> Vec<PathBuf> {
        self.all.list(FILE_ROOTS).into_iter().map(PathBuf::from).collect()
    }

    pub(crate) fn group(&self) -> &str {
        self.all.text("group.id")
    }

    /// `kind` is `config`, `offset` or `status`.
    pub(crate) fn topic(&self, kind: &str) -> &str {
        self.all.text(&format!("{kind}.storage.topic"))
    }

    pub(crate) fn is_internal(&self, topic: &str) -> bool {
        ["config", "offset", "status"].iter().any(|kind| self.topic(kind) == topic)
    }

    pub(crate) fn client<E: Env>(&self, env: &E) -> Client<E> {
        Client::secured(env.clone(), self.client.clone(), self.security.clone())
    }

    /// The settings of a task's `producer` or `consumer`: the worker's, then the connector's overrides.
    pub(crate) fn client_settings(&self, role: &str, connector: &Config) -> Config {
        let (shared, own) =
            (self.all.under(&format!("{role}.")), connector.under(&format!("{role}.override.")));
        shared.iter().chain(own.iter().filter(|(name, _)| self.allows(name))).collect()
    }

    /// Refuses a Kerberos login that a connector has chosen. Naming a keytab or a ticket cache proves no
    /// identity, so the connector could act as any principal of the worker's machine.
    fn check_kerberos(&self, task: &Properties) -> Result<(), ClientError> {
        let mechanism = task.get("sasl.mechanism").or(task.get("sasl.mechanisms")).unwrap_or("GSSAPI");
        let has_sasl =
            task.get("security.protocol").is_some_and(|protocol| protocol.to_uppercase().starts_with("SASL"));
        let worker: Properties = self.all.iter().collect();
        let is_of_role = |role| {
            LOGIN
                .iter()
                .all(|name| task.get(name) == worker.get(&format!("{role}{name}")).or(worker.get(name)))
        };
        let is_of_worker = ["", "producer.", "consumer.", "admin."].into_iter().any(is_of_role);
        if has_sasl
            && mechanism.eq_ignore_ascii_case("GSSAPI")
            && !is_of_worker
            && worker.get(OVERRIDE_POLICY).is_none()
        {
            return Err(ClientError::Misuse(format!(
                "a connector with its own Kerberos login could use any keytab of this machine: set {OVERRIDE_POLICY} on the worker to allow that"
            )));
        }
        Ok(())
    }

    /// A client with its own connections. It logs in like the worker, unless `settings` say otherwise.
    pub(crate) fn task_client<E: Env>(&self, env: &E, id: String, settings: &Config) -> Result<Client<E>> {
        let security = match settings
            .iter()
            .any(|(name, _)| ["security.", "sasl.", "ssl."].iter().any(|prefix| name.starts_with(prefix)))
        {
            true => {
                let properties = self.all.iter().chain(settings.iter()).collect();
                self.check_kerberos(&properties)?;
                let own = Security::load(&properties, &|path| env.read_config_file(path))?;
                // A thread for each task would be too many.
                env.spawn("certificates", Reloader::default().watch(&id, own.tls()).run(env.clone()));
                own
            }
            false => self.security.clone(),
        };
        Ok(Client::secured(env.clone(), ClientConfig { client_id: id, ..self.client.clone() }, security))
    }

    fn allows(&self, name: &str) -> bool {
        let is = |policy| self.all.is(OVERRIDE_POLICY, policy);
        !is("None") && LOGIN.contains(&name) || is("All") && TUNABLE.contains(&name)
    }

    /// A connector's overrides that are not applied, each by its whole name.
    pub(crate) fn ignored_overrides<'a>(&self, connector: &'a Config) -> Vec<&'a str> {
        let is_ignored = |name: &&str| {
            ["producer", "consumer", "admin"].iter().any(|role| {
                name.strip_prefix(&format!("{role}.override.")).is_some_and(|name| !self.allows(name))
            })
        };
        connector.iter().map(|(name, _)| name).filter(is_ignored).collect()
    }

    pub(crate) fn check_overrides(&self, connector: &Config) -> Result<(), (String, String)> {
        match self.ignored_overrides(connector).first().filter(|_| !self.all.is(OVERRIDE_POLICY, "All")) {
            Some(name) => Err(((*name).into(), format!("the worker's {OVERRIDE_POLICY} does not allow it"))),
            None => Ok(()),
        }
    }
}
