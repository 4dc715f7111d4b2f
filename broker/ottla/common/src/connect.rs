//! How a command finds the brokers.

use std::{
    collections::BTreeMap,
    env,
    io::{self, Write},
    path::PathBuf,
    time::Duration,
};

use clap::{Args, parser::ValueSource};
use ottla_client::{Client, ClientConfig, ClientError, ErrorCode, Security};
use ottla_core::env::{Env, until};
use ottla_net::{env::TokioEnv, messages::ApiKey};

use super::{CLUSTER_DIR, Failure, SAID_AFTER, private_file, profiles};

const VARIABLE: &str = "OTTLA_BOOTSTRAP";
const LOCAL: &str = "127.0.0.1:9092";
/// How long a broker may take to start.
const STARTED_WITHIN: Duration = Duration::from_secs(3);

/// How long a broker may take for its first answer.
const ANSWERED_WITHIN: Duration = Duration::from_secs(8);

/// Where the brokers are.
#[derive(Args, Clone, Default)]
pub struct Connect {
    /// Bootstrap broker addresses, comma-separated. The default port is 9092.
    #[arg(long, short = 'b', global = true, env = VARIABLE, default_value = LOCAL)]
    pub bootstrap: String,
    /// The contents of the profile or the client properties file.
    #[arg(skip)]
    pub properties: BTreeMap<String, String>,
    /// The command line has `-b`.
    #[arg(skip)]
    pub has_given_address: bool,
    /// The command line names a profile or a file.
    #[arg(skip)]
    pub has_given_properties: bool,
}

impl Connect {
    /// Chooses the properties: the `named` profile, a `file`, or the default profile unless addresses are given, so that its
    /// credentials go to no other cluster. `-b` overrides their addresses.
    pub fn resolve(
        &mut self,
        source: Option<ValueSource>,
        named: Option<String>,
        file: Option<PathBuf>,
    ) -> Result<(), Failure> {
        (self.has_given_address, self.has_given_properties) =
            (source == Some(ValueSource::CommandLine), named.is_some() || file.is_some());
        let is_given = matches!(source, Some(ValueSource::CommandLine | ValueSource::EnvVariable));
        let file = file.or_else(|| {
            env::var_os("OTTLA_COMMAND_CONFIG")
                .filter(|path| !path.is_empty() && named.is_none())
                .map(PathBuf::from)
        });
        if let Some(file) = file {
            self.properties = private_file::resolve_references(&file, private_file::read_properties(&file)?)?;
        } else if let Some(name) = named.or_else(|| profiles::current().filter(|_| !is_given)) {
            self.properties = profiles::read(&name)?;
            if source != Some(ValueSource::CommandLine) && !self.properties.contains_key(profiles::SERVERS) {
                return Err(format!("the profile {name} has no {}", profiles::SERVERS).into());
            }
        }
        self.read_jaas_file()?;
        if let Some(servers) =
            self.properties.get(profiles::SERVERS).filter(|_| source != Some(ValueSource::CommandLine))
        {
            self.bootstrap = servers.clone();
        }
        Ok(())
    }

    /// Takes the login from the entry `KafkaClient` of the JAAS file in `KAFKA_OPTS`, if the properties have none.
    fn read_jaas_file(&mut self) -> Result<(), String> {
        let get = |key: &str| self.properties.get(key).map_or("", |value| value.trim());
        let has_login = ["sasl.jaas.config", "sasl.password", "sasl.kerberos.keytab"]
            .iter()
            .any(|key| !get(key).is_empty());
        if has_login || !get("security.protocol").to_uppercase().starts_with("SASL") {
            return Ok(());
        }
        let options = env::var(ottla_core::jaas::VARIABLE).unwrap_or_default();
        let file = ottla_core::jaas::File::named_in(&options, &ottla_net::env::read_config_file)?;
        let mechanism =
            [get("sasl.mechanism"), get("sasl.mechanisms")].into_iter().find(|name| !name.is_empty());
        if let Some(module) = file.and_then(|file| file.client(mechanism.unwrap_or("GSSAPI"))) {
            self.properties.insert("sasl.jaas.config".into(), module.to_setting().expose().clone());
        }
        Ok(())
    }

    /// Chooses the properties for a command line that a shell is completing, and that cannot be parsed yet.
    pub(crate) fn of_unfinished_line() -> Result<Connect, Failure> {
        let words: Vec<String> = env::args_os().map(|word| word.to_string_lossy().into_owned()).collect();
        // Bash makes words of the colon in an address and of the equals sign after a flag.
        let line = words.join(" ").replace(" : ", ":").replace('=', " ");
        let after = |flags: &[&str]| {
            line.split_whitespace().skip_while(|word| !flags.contains(word)).nth(1).map(str::to_owned)
        };
        let (source, bootstrap) = match (after(&["-b", "--bootstrap"]), env::var(VARIABLE)) {
            (Some(given), _) => (ValueSource::CommandLine, given),
            (None, Ok(given)) => (ValueSource::EnvVariable, given),
            (None, Err(_)) => (ValueSource::DefaultValue, LOCAL.into()),
        };
        let mut connect = Connect { bootstrap, ..Connect::default() };
        connect
            .resolve(Some(source), after(&["--profile"]), after(&["--command-config"]).map(PathBuf::from))
            .map(|()| connect)
    }

    /// Whether no other cluster than the local one is named.
    pub fn is_default(&self) -> bool {
        self.bootstrap == LOCAL
    }

    /// A client that has not tried to reach a broker yet.
    pub fn unchecked_client(&self, env: &TokioEnv) -> Result<Client<TokioEnv>, Failure> {
        // A system takes a number for an address: 9092 is 0.0.35.132.
        let is_number = |address: &&str| !address.is_empty() && address.bytes().all(|b| b.is_ascii_digit());
        if let Some(port) = self.bootstrap.split(',').map(str::trim).find(is_number) {
            return Err(format!("-b {port}: include the host, as in 127.0.0.1:{port}").into());
        }
        if let Some(host) = ["http://", "https://"].iter().find_map(|web| self.bootstrap.strip_prefix(web)) {
            return Err(format!("-b {}: Kafka's protocol is not HTTP: use {host}", self.bootstrap).into());
        }
        let config = ClientConfig {
            bootstrap: ClientConfig::new(&self.bootstrap).bootstrap,
            ..ClientConfig::from_properties(&self.properties.iter().collect())?
        };
        if config.bootstrap.iter().all(|address| address.contains("://")) {
            config.check().map_err(|e| format!("-b: {e} in a --command-config file"))?;
        }
        Ok(Client::secured(env.clone(), config, Security::from_properties(&self.properties)?))
    }

    /// A client of the brokers. One that was started in the line before gets a moment.
    ///
    /// # Errors
    /// No broker can be reached, or brokers take connections and do not answer.
    pub async fn client(&self, env: &TokioEnv) -> Result<Client<TokioEnv>, Failure> {
        self.client_of(env, false).await
    }

    /// The same for a command that `asks_controllers` at their own port too.
    pub async fn client_of(
        &self,
        env: &TokioEnv,
        asks_controllers: bool,
    ) -> Result<Client<TokioEnv>, Failure> {
        let client = self.unchecked_client(env)?;
        let reached = client.retry_for(STARTED_WITHIN, || client.describe_topics(Some(&[])));
        match until(env.sleep(ANSWERED_WITHIN), reached).await {
            Some(Err(e @ ClientError::Connect(_))) => {
                // A plain `ottla` beside a local cluster would begin an empty one on the port of its first node.
                let start = match std::path::Path::new(CLUSTER_DIR).is_dir() {
                    true => {
                        "the cluster of this directory with `ottla cluster`, or its node 1 with `ottla cluster start 1`"
                    }
                    false => "one with `ottla`",
                };
                let is_default = !self.has_given_address && !self.has_given_properties;
                let profile = profiles::current().filter(|name| {
                    is_default && profiles::read(name).is_ok_and(|own| own == self.properties)
                });
                let profile = profile.map_or(String::new(), |name| {
                    format!(". The default profile {name} is in use: see `ottla profile`")
                });
                Err(format!(
                    "{e}. Specify a running broker with -b or OTTLA_BOOTSTRAP, or start {start}{profile}"
                )
                .into())
            }
            Some(Err(ClientError::Unsupported(ApiKey::Metadata))) if !asks_controllers => Err(format!(
                "{}: this is a controller port: use the client port, 9092 by default",
                self.bootstrap
            )
            .into()),
            Some(Err(ClientError::Disconnected)) => Err(format!(
                "{}: the program on that port closed the connection: use the client port, 9092 by default",
                self.bootstrap
            )
            .into()),
            Some(Err(
                e @ (ClientError::Misuse(_)
                | ClientError::Broker(
                    ErrorCode::SaslAuthenticationFailed | ErrorCode::UnsupportedSaslMechanism,
                    _,
                )),
            )) => {
                let advice = if self.properties.is_empty() {
                    ". Give such settings with --command-config FILE or --profile NAME"
                } else {
                    ""
                };
                Err(format!("{e}{advice}").into())
            }
            // The command itself tells what else is wrong.
            Some(_) => Ok(client),
            None => Err(format!(
                "no response from {} within {} s. A broker that is waiting for its controllers accepts \
                 connections but does not respond: check its log, or /readyz on its ottla.http.listener",
                self.bootstrap,
                ANSWERED_WITHIN.as_secs()
            )
            .into()),
        }
    }
}

/// Names, after a while, the brokers that cannot be reached where they say: a client tries them for long before it gives up.
pub fn name_unreachable(client: &Client<TokioEnv>) {
    let client = client.clone();
    client.env().clone().spawn("name-unreachable", async move {
        client.env().sleep(SAID_AFTER).await;
        let Ok(cluster) = client.describe_cluster().await else { return };
        for broker in cluster.brokers.iter().filter(|broker| !broker.is_fenced) {
            let (node, address) = (broker.broker_id, format!("{}:{}", broker.host, broker.port));
            if let Err(e) = client.connection_to(&address).await {
                // The reader of standard error may be gone.
                let _ = writeln!(
                    io::stderr(),
                    "node {node} cannot be reached at {address}, its advertised address \
                     (advertised.listeners): {e}"
                );
            }
        }
    });
}
