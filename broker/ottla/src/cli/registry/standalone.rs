//! `ottla registry`: the registry alone, against any Kafka cluster. It reads the properties file of Confluent's registry.

use std::{collections::BTreeMap, path::PathBuf};

use clap::Args;
use ottla_client::{Client, TokioEnv};
use ottla_core::{
    collect::CollectTree,
    env::net::{listener_address, split_listener},
};
use ottla_http::exposure::{Endpoint, Exposure};
use ottla_net::env::read_config_file;
use ottla_security::{
    Properties,
    tls::{Role, Tls},
};

use super::{
    ALLOW_ANONYMOUS, Address, DEFAULT_URL, LISTENERS, NODE_KEYS, read_config,
    runner::{Access, Plan, Runner},
};
use crate::cli::{Connect, Failure, Output, private_file, service::Foreground};

const TOPIC: &str = "kafkastore.topic";
const LEVEL: &str = "schema.compatibility.level";
const METHOD: &str = "authentication.method";
const CLIENT_AUTH: &str = "ssl.client.auth";
/// Other names of the settings, in a node's configuration and in Confluent's.
const SYNONYMS: [(&str, &str); 6] = [
    (LISTENERS, "listeners"),
    (NODE_KEYS[0], TOPIC),
    (NODE_KEYS[1], LEVEL),
    ("avro.compatibility.level", LEVEL),
    ("ssl.client.authentication", CLIENT_AUTH),
    ("bootstrap.servers", "kafkastore.bootstrap.servers"),
];

#[derive(Args)]
pub(in crate::cli) struct RegistryArguments {
    #[command(flatten)]
    pub(in crate::cli) connect: Connect,
    /// A properties file, such as the schema-registry.properties of Confluent's registry.
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,
    /// The URLs to serve, comma-separated (default: http://127.0.0.1:8081).
    #[arg(long, alias = "listeners", value_name = "URL")]
    listen: Option<String>,
    /// A setting, as name=value. Overrides the file.
    #[arg(long = "set", value_name = "NAME=VALUE")]
    settings: Vec<String>,
}

impl RegistryArguments {
    fn settings(&self) -> Result<BTreeMap<String, String>, Failure> {
        let file = self.file.as_deref().map(private_file::read_properties).transpose()?.unwrap_or_default();
        let flags = self
            .settings
            .iter()
            .map(|setting| setting.split_once('=').ok_or("--set: write NAME=VALUE"))
            .collect::<Result<Vec<_>, _>>()?;
        let given = file
            .iter()
            .map(|(key, value)| (&**key, &**value))
            .chain(flags)
            .chain(self.listen.as_deref().map(|urls| ("listeners", urls)));
        let mut settings = BTreeMap::new();
        for (key, value) in given {
            let key = SYNONYMS.iter().find(|(other, _)| *other == key).map_or(key, |(_, name)| name);
            let is_known = ["listeners", TOPIC, LEVEL, METHOD, ALLOW_ANONYMOUS, "schema.registry.group.id"]
                .contains(&key)
                || [
                    "ssl.",
                    "kafkastore.ssl.",
                    "kafkastore.sasl.",
                    "kafkastore.security.",
                    "kafkastore.bootstrap.",
                ]
                .iter()
                .any(|prefix| key.starts_with(prefix));
            let protects =
                ["extension.class", "initializor.classes", "authorizer", "authentication.roles", ".ssl."]
                    .iter()
                    .any(|part| key.contains(part));
            match (is_known, protects && !value.trim().is_empty()) {
                (true, _) => {}
                (false, true) => return Err(format!("{key}: this registry cannot apply it, and may be more open without it: remove the line, and use ssl.* and ACLs").into()),
                (false, false) => tracing::warn!("the setting {key} has no effect"),
            }
            let value = if key == CLIENT_AUTH {
                value.to_lowercase().replace("true", "required").replace("false", "none")
            } else {
                value.into()
            };
            settings.insert(key.to_owned(), value);
        }
        Ok(settings)
    }

    /// A file that names its cluster gets no credentials from the default profile. `-b` overrides its addresses.
    fn cluster(&self, settings: &BTreeMap<String, String>) -> Connect {
        let mut own: BTreeMap<String, String> = settings
            .iter()
            .filter_map(|(key, value)| Some((key.strip_prefix("kafkastore.")?.into(), value.clone())))
            .collect_tree();
        let mut connect = self.connect.clone();
        if let Some(servers) = own.remove("bootstrap.servers") {
            if let Some((protocol, _)) = split_listener(&servers) {
                own.entry("security.protocol".into()).or_insert(protocol.trim().into());
            }
            if !connect.has_given_address {
                connect.bootstrap = servers.split(',').map(listener_address).collect::<Vec<_>>().join(",");
                connect.properties.retain(|_, _| connect.has_given_properties);
            }
        }
        connect.properties.extend(own);
        connect
    }
}

async fn access(settings: &Properties, addresses: &[Address], client: &Client) -> Result<Access, String> {
    let security = client.security();
    let allows_anonymous = settings.parse(ALLOW_ANONYMOUS)? == Some(true);
    let logs_in = match settings.get(METHOD).map(str::to_uppercase).as_deref() {
        None => security.has_sasl() && !allows_anonymous,
        Some("NONE") => false,
        Some("BASIC" | "BEARER") if security.has_sasl() => true,
        Some(_) => {
            return Err(format!(
                "{METHOD}: use NONE, or BASIC with a cluster that has SASL: the registry has no users of its own"
            ));
        }
    };
    for address in addresses {
        let endpoint = Endpoint {
            is_public: address.is_public(),
            has_tls: address.has_tls,
            logs_in,
            requires_certificates: settings.get(CLIENT_AUTH) == Some("required"),
            allows_anonymous,
            cluster_has_tls: security.tls().is_some(),
            has_certificate: security.has_certificate(),
        };
        if endpoint.relies_on_certificates() {
            let asked = client.retry_for(crate::cli::LEADER_WITHIN, || client.has_authorizer()).await;
            if asked.map_err(|e| format!("it is not known whether the cluster has ACLs: {e}"))? {
                return Err(format!(
                    "listeners: the cluster has ACLs, but any trusted certificate would have full access at {address}: connect to the \
                     cluster with SASL, so that callers log in, or set {ALLOW_ANONYMOUS}=true"
                ));
            }
        }
        let remedy = "connect to the cluster with SASL, require client certificates";
        return Err(match endpoint.exposure() {
            None => continue,
            Some(Exposure::Open) => address.why_open("listeners", remedy),
            Some(Exposure::LendsCertificate) => format!(
                "listeners: every caller of {address} would act with this registry's certificate: {remedy}, or set {ALLOW_ANONYMOUS}=true"
            ),
            Some(Exposure::ClearPasswords) => {
                format!(
                    "listeners: passwords would reach {address} unencrypted: use https, or a loopback address"
                )
            }
        });
    }
    Ok(if logs_in { Access::Cluster } else { Access::Open })
}

pub(in crate::cli) async fn main(
    env: &TokioEnv,
    arguments: &RegistryArguments,
    log_format: Output,
) -> Result<(), Failure> {
    let (foreground, _levels) = Foreground::start(log_format);
    let settings = arguments.settings()?;
    let (cluster, settings): (_, Properties) = (arguments.cluster(&settings), settings.iter().collect());
    let (addresses, config) = (
        Address::list("listeners", settings.get("listeners").unwrap_or(DEFAULT_URL))?,
        read_config([TOPIC, LEVEL], |key| settings.get(key))?,
    );
    let tls = addresses
        .iter()
        .any(|address| address.has_tls)
        .then(|| Tls::load(Role::Server, &settings, &read_config_file))
        .transpose()?;
    let access = access(&settings, &addresses, &cluster.unchecked_client(env)?).await?;
    let mut runner = Runner::bind(addresses)
        .await
        .map_err(|why| format!("{why}: choose another address with --listen"))?;
    let (client, security) =
        cluster.unchecked_client(env).map(|client| (client.config().clone(), client.security().clone()))?;
    runner.start(Plan {
        config: config.clone(),
        client,
        security,
        tls: tls.map(Into::into),
        access,
        isolation: None,
    });
    let (urls, topic, bootstrap) = (&runner.urls, &config.topic, &cluster.bootstrap);
    foreground
        .wait(format!("ottla serves the schema registry on {urls}, schemas in {topic} of {bootstrap}"))
        .await
}
