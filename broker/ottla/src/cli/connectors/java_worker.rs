//! `ottla connect java-worker`: writes the properties of Kafka's own Connect worker for this cluster.

use std::{
    collections::BTreeMap,
    io::{Write, stdout},
    path::{self, Path, PathBuf},
};

use clap::{Args, ValueEnum};
use ottla_client::TokioEnv;
use ottla_core::collect::{CollectTree, FromItems};
use serde_json::json;

use super::api::with_scheme;
use crate::cli::{Connect, Failure, Output, locate::Locate, private_file};

type Settings = BTreeMap<String, String>;

#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum Converter {
    Json,
    Avro,
    Protobuf,
    JsonSchema,
}

#[derive(Args)]
pub(super) struct JavaWorker {
    /// The file to create. Only its owner can read it, because it has the credentials of the profile.
    #[arg(value_name = "FILE")]
    path: PathBuf,
    /// The directory that has a subdirectory for each connector.
    #[arg(long, value_name = "DIRECTORY", default_value = "plugins")]
    plugins: PathBuf,
    /// The format of keys and values. All but json use the schema registry, and need Confluent's converter
    /// among the plugins.
    #[arg(long, value_enum, default_value = "json")]
    converter: Converter,
    /// The workers' group.id, with which the names of their three topics begin.
    #[arg(long, value_name = "NAME", default_value = "java-connect")]
    group: String,
    /// The address of its REST API, which asks for no login.
    #[arg(long, value_name = "URL", default_value = "http://127.0.0.1:8084")]
    listen: String,
    #[command(flatten)]
    locate: Locate,
}

/// Replaces librdkafka's names by Java's. Java also needs the type of each store, and may run in another
/// directory.
fn translate_tls(settings: &mut Settings) -> Result<(), Failure> {
    for (name, java) in [
        ("ssl.ca.location", "ssl.truststore.location"),
        ("ssl.ca.pem", "ssl.truststore.certificates"),
        ("ssl.key.pem", "ssl.keystore.key"),
        ("ssl.certificate.pem", "ssl.keystore.certificate.chain"),
    ] {
        if let Some(value) = settings.remove(name) {
            settings.insert(java.into(), value);
        }
    }
    for (name, java) in [
        ("ssl.key.location", "ssl.keystore.key"),
        ("ssl.certificate.location", "ssl.keystore.certificate.chain"),
    ] {
        if let Some(file) = settings.remove(name).filter(|_| !settings.contains_key("ssl.keystore.location"))
        {
            settings.insert(java.into(), private_file::read_text(Path::new(&file))?);
        }
    }
    for (store, text) in [("ssl.truststore", "certificates"), ("ssl.keystore", "key")] {
        let mut is_pem = settings.contains_key(&format!("{store}.{text}"));
        if let Some(file) = settings.get_mut(&format!("{store}.location")) {
            is_pem |= std::fs::read_to_string(&file).is_ok_and(|text| text.contains("-----BEGIN"));
            *file = path::absolute(&file)?.display().to_string();
        }
        settings.extend(is_pem.then(|| (format!("{store}.type"), "PEM".into())));
    }
    settings.entry("ssl.endpoint.identification.algorithm".into()).and_modify(|value| {
        if value == "none" {
            value.clear()
        }
    });
    Ok(())
}

/// A client's settings for TLS and its login, as Java reads them.
fn security(given: &Settings) -> Result<Settings, Failure> {
    let mut settings = given.clone();
    settings.retain(|name, _| ["security.", "ssl.", "sasl."].iter().any(|prefix| name.starts_with(prefix)));
    translate_tls(&mut settings)?;
    if let Some(mechanism) = settings.remove("sasl.mechanisms") {
        settings.insert("sasl.mechanism".into(), mechanism);
    }
    let mechanism = settings.get("sasl.mechanism").cloned().unwrap_or_default();
    if let [Some(user), Some(password)] = ["sasl.username", "sasl.password"].map(|name| settings.remove(name))
    {
        let module = if mechanism == "PLAIN" { "plain.Plain" } else { "scram.Scram" };
        let [user, password] = [user, password].map(|text| text.replace('\\', r"\\").replace('"', r#"\""#));
        let jaas = format!(
            r#"org.apache.kafka.common.security.{module}LoginModule required username="{user}" password="{password}";"#
        );
        settings.insert("sasl.jaas.config".into(), jaas);
    }
    if !mechanism.is_empty() && !settings.contains_key("sasl.jaas.config") {
        return Err(format!(
            "Java needs sasl.jaas.config for {mechanism}: give a Java client's file with --command-config"
        )
        .into());
    }
    Ok(settings)
}

fn prefixed<'a>(prefix: &'a str, settings: &'a Settings) -> impl Iterator<Item = (String, String)> {
    settings.iter().map(move |(name, value)| (format!("{prefix}{name}"), value.clone()))
}

/// The converters' settings for the registry, which has to respond.
async fn registry(
    env: &TokioEnv,
    connect: &Connect,
    locate: &Locate,
    security: &Settings,
) -> Result<Settings, Failure> {
    let asked = locate
        .client(env, connect)
        .await?
        .call::<serde_json::Value>("GET".parse()?, "/schemas/types", None)
        .await;
    asked.map_err(|e| crate::cli::locate::with_advice(e.into()))?;
    let mut own = locate.properties(connect)?;
    own.retain(|name, _| {
        ["schema.registry.", "basic.auth.", "bearer.auth."].iter().any(|prefix| name.starts_with(prefix))
    });
    if own.keys().any(|name| name.ends_with("basic.auth.user.info")) {
        own.insert("basic.auth.credentials.source".into(), "USER_INFO".into());
    }
    Ok(prefixed("schema.registry.", security)
        .filter(|(name, _)| name.contains(".ssl."))
        .chain(own)
        .collect_tree())
}

pub(super) async fn write(
    env: &TokioEnv,
    connect: &Connect,
    worker: &JavaWorker,
    output: Output,
) -> Result<(), Failure> {
    let JavaWorker { path, plugins, converter, group, listen, locate } = worker;
    if path.exists() {
        return Err(format!("{} exists: remove it, or choose another name", path.display()).into());
    }
    ottla_core::types::TopicName::new(&format!("{group}-configs"))
        .map_err(|why| format!("--group: {why}"))?;
    let brokers = connect.client(env).await?.describe_topics(Some(&[])).await?.brokers.len();
    let url = with_scheme(listen);
    let mut settings = Settings::from_items([
        ("bootstrap.servers".into(), ottla_client::ClientConfig::new(&connect.bootstrap).bootstrap.join(",")),
        ("group.id".into(), group.clone()),
        ("listeners".into(), url.clone()),
        ("plugin.path".into(), path::absolute(plugins)?.display().to_string()),
        ("exactly.once.source.support".into(), "enabled".into()),
        ("consumer.isolation.level".into(), "read_committed".into()),
    ]);
    for (kind, suffix) in [("config", "configs"), ("offset", "offsets"), ("status", "status")] {
        settings.insert(format!("{kind}.storage.topic"), format!("{group}-{suffix}"));
        settings.insert(format!("{kind}.storage.replication.factor"), brokers.clamp(1, 3).to_string());
    }
    let security = security(&connect.properties)?;
    for prefix in ["", "admin.", "consumer.", "producer."] {
        settings.extend(prefixed(prefix, &security));
    }
    let class = match converter {
        Converter::Json => "org.apache.kafka.connect.json.JsonConverter",
        Converter::Avro => "io.confluent.connect.avro.AvroConverter",
        Converter::Protobuf => "io.confluent.connect.protobuf.ProtobufConverter",
        Converter::JsonSchema => "io.confluent.connect.json.JsonSchemaConverter",
    };
    let registry = if *converter == Converter::Json {
        Settings::new()
    } else {
        registry(env, connect, locate, &security).await?
    };
    for part in ["key", "value"] {
        settings.insert(format!("{part}.converter"), class.into());
        settings.extend(prefixed(&format!("{part}.converter."), &registry));
    }
    private_file::write(
        path,
        &String::from_iter(settings.iter().map(|(name, value)| private_file::java_property(name, value))),
    )?;
    let file = path.display();
    Ok(match output {
        Output::Text => writeln!(
            stdout(),
            "wrote {file}\nstart the worker: connect-distributed.sh {file}\nmanage it: export OTTLA_CONNECT={url}"
        ),
        Output::Json => writeln!(stdout(), "{}", json!({"file": path, "url": url})),
    }?)
}
