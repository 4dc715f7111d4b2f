//! Where a broker's settings come from: flags win over the environment, the environment over the file.

use std::collections::BTreeMap;

use ottla_base::{
    jaas,
    providers::{self, Providers},
};

use super::{
    BrokerConfig, OTTLA_BROKER, ZOOKEEPER, decode_properties, has_effect, kafka, parse_properties,
    slips::slip,
    unknown::{NO_SUCH, is_meant_to_protect, is_near_miss, unknown},
};
use crate::{
    collect::CollectTree,
    env::{ReadFile, net::split_listener},
};

/// The prefix of the environment's variables.
pub const VARIABLE_PREFIX: &str = "OTTLA_";
/// The variables of the command line's clients, which are not settings of a broker.
const OF_CLIENTS: [&str; 4] = ["OTTLA_BOOTSTRAP", "OTTLA_COMMAND_CONFIG", "OTTLA_CONNECT", "OTTLA_REGISTRY"];

/// The variable of a setting.
fn variable(name: &str) -> String {
    let plain = name.strip_prefix("ottla.").unwrap_or(name);
    format!("{VARIABLE_PREFIX}{}", plain.replace(['.', '-'], "_").to_uppercase())
}

/// The settings that were read.
#[derive(Debug, Default)]
pub struct Read {
    /// The settings, without those that are wrong.
    pub config: BrokerConfig,
    /// A sentence for what the file has and no release knows: Kafka starts with such files.
    pub warnings: Vec<String>,
    /// A sentence for each mistake. A setting that would protect the cluster, and has no effect yet, is one.
    pub mistakes: Vec<String>,
    /// Where each given setting came from: a flag, a variable or the file.
    pub origins: BTreeMap<String, String>,
}

impl BrokerConfig {
    /// Reads the settings of a file, given with its name, of the environment and of flags in the form `name=value`.
    /// References such as `${file:PATH:KEY}`, and the JAAS file that `KAFKA_OPTS` names, are read through `files`.
    pub fn read(
        file: Option<(&str, &[u8])>,
        environment: impl IntoIterator<Item = (String, String)>,
        flags: &[String],
        files: ReadFile<'_>,
    ) -> Read {
        let mut config = BrokerConfig::default();
        let (mut warnings, mut mistakes) = (Vec::new(), Vec::new());
        let environment: BTreeMap<String, String> = environment.into_iter().collect_tree();
        if let Some((file, bytes)) = file {
            config.read_file(file, bytes, &environment, files, &mut warnings, &mut mistakes);
        }
        config.read_environment(&environment, &mut warnings, &mut mistakes);
        for flag in flags {
            let set = match flag.split_once('=') {
                Some((name, value)) => config.set(name.trim(), value).map_err(|e| format!("--set {e}")),
                None => Err(format!("--set {flag}: expected name=value")),
            };
            mistakes.extend(set.err());
        }
        let has_automatic_roles = config.has_automatic_roles();
        mistakes.extend(config.resolve_roles().err());
        mistakes.extend(config.resolve_advertised().err());
        let jvm_options = environment.get(jaas::VARIABLE).map_or("", String::as_str);
        let of_jaas_file = config.read_jaas_file(jvm_options, files, &mut warnings).unwrap_or_else(|why| {
            mistakes.push(why);
            Vec::new()
        });
        mistakes.extend(config.unprotected());
        mistakes.extend(config.remote_config().err().map(|mistake| mistake.to_string()));
        if config.number("log.flush.interval.messages") != 1 {
            warnings.push(
                "log.flush.interval.messages: records are acknowledged before they are on the disk. A loss of power can lose \
                 them, unless another replica has them"
                    .to_owned(),
            );
        }
        let has_others =
            ["controller.quorum.voters", "controller.quorum.bootstrap.servers", super::ZOOKEEPER]
                .iter()
                .any(|name| config.given(name).is_some());
        if 1 < config.number("default.replication.factor") && !has_others {
            let why = "default.replication.factor needs several nodes, but \
                 controller.quorum.bootstrap.servers is not set: a new node forms its own cluster";
            warnings.push(why.to_owned());
        }
        if config.list("process.roles") == ["broker"] && !has_automatic_roles {
            let by_use = "it applies only to auto-created topics; other topics use the controllers' value";
            let idle = "only controllers use it: set it on the controllers";
            for (name, why) in [
                ("default.replication.factor", by_use),
                ("num.partitions", by_use),
                ("min.insync.replicas", "the controllers' value applies: set it there too"),
                ("delete.topic.enable", idle),
                ("unclean.leader.election.enable", idle),
            ] {
                if config.given(name).is_some() {
                    warnings.push(format!("{name}: {why}"));
                }
            }
        }
        if config.given("listener.security.protocol.map").is_none() {
            let listeners = config.list("listeners");
            let names = listeners.iter().filter_map(|listener| Some(split_listener(listener)?.0));
            // With a name that promises protection the node does not start.
            let promises =
                |name: &str| ["SSL", "TLS", "SASL"].iter().any(|word| name.to_uppercase().contains(word));
            let is_known = |name: &&str| {
                *name == "PLAINTEXT"
                    || promises(name)
                    || config.list("controller.listener.names").iter().any(|n| n == name)
            };
            for name in names.filter(|name| !is_known(name)) {
                warnings.push(format!(
                    "listeners: {name} is served without encryption and authentication, as listener.security.protocol.map does \
                     not name it"
                ));
            }
        }
        let origin = |name: &str| match variable(name) {
            _ if flags.iter().any(|flag| flag.split('=').next().map(str::trim) == Some(name)) => {
                "--set".to_owned()
            }
            _ if of_jaas_file.iter().any(|own| own == name) => format!("the JAAS file in {}", jaas::VARIABLE),
            variable if environment.contains_key(&variable) => variable,
            _ => file.map_or("the environment", |(file, _)| file).to_owned(),
        };
        let origins = config.all_given().map(|(name, _)| (name.to_owned(), origin(name))).collect_tree();
        Read { config, warnings, mistakes, origins }
    }

    fn read_file(
        &mut self,
        file: &str,
        bytes: &[u8],
        environment: &BTreeMap<String, String>,
        files: ReadFile<'_>,
        warnings: &mut Vec<String>,
        mistakes: &mut Vec<String>,
    ) {
        let text = match decode_properties(bytes) {
            Ok(text) => text,
            Err(why) => {
                mistakes.push(format!("--config {file}: {why}"));
                return;
            }
        };
        let found = match parse_properties(&text) {
            Ok(found) => found,
            Err(line) => {
                mistakes.push(format!("--config {file}: line {line}: \\u needs four hexadecimal digits"));
                return;
            }
        };
        if found.is_empty() {
            warnings.push(format!("--config {file}: it has no settings"));
        }
        let last: BTreeMap<&str, usize> = found.iter().map(|(name, _)| name.as_str()).zip(0..).collect_tree();
        let mut strange = Vec::new();
        let providers = Providers::new(&found, environment, files);
        for (at, (name, value)) in found.iter().enumerate() {
            let counts = last[name.as_str()];
            if has_effect(name) && value.trim() != found[counts].1.trim() {
                let [value, counts] =
                    [value, &found[counts].1].map(|value| super::printable(name, value.trim()));
                warnings.push(format!(
                    "--config {file}: {name} is set more than once: using '{counts}', not '{value}'"
                ));
            }
            if counts != at || providers::is_about(name) {
                continue;
            }
            let value = &match providers.resolve(value) {
                Ok(value) => value,
                Err(why) => {
                    mistakes.push(format!("--config {file}: {name}: {why}"));
                    continue;
                }
            };
            match unknown(name) {
                Some(mistake) if is_meant_to_protect(name) || is_near_miss(name) => {
                    mistakes.push(format!("--config {file}: {mistake}"));
                }
                Some(mistake) if mistake.why == NO_SUCH => strange.push(name.as_str()),
                Some(mistake) => {
                    warnings.push(format!("--config {file}: {mistake}"));
                    if name == ZOOKEEPER {
                        self.0.insert(name.clone(), value.clone());
                    }
                }
                None => match (self.set(name, value), slip(name, value)) {
                    (Ok(()), None) => {}
                    (Ok(()), Some(slip)) => warnings.push(format!("--config {file}: {name}: {slip}")),
                    (Err(e), None) => mistakes.push(format!("--config {file}: {e}")),
                    (Err(e), Some(slip)) => mistakes.push(format!("--config {file}: {e}; {slip}")),
                },
            }
        }
        if !strange.is_empty() {
            // A long word may be a line of a PEM key that lacks its continuation mark.
            let is_text = |name: &str| {
                name.len() <= if name.contains('.') { 100 } else { 40 } && !name.contains(char::is_control)
            };
            let shown: Vec<&str> =
                strange.into_iter().map(|name| if is_text(name) { name } else { "(unreadable)" }).collect();
            warnings.push(format!("--config {file}: there are no such settings: {}", shown.join(", ")));
        }
    }

    fn read_environment(
        &mut self,
        environment: &BTreeMap<String, String>,
        warnings: &mut Vec<String>,
        mistakes: &mut Vec<String>,
    ) {
        let settings = kafka::BROKER.iter().chain(kafka::NEWER_BROKER).chain(OTTLA_BROKER);
        let names: BTreeMap<String, &str> = settings.map(|s| (variable(s.name), s.name)).collect_tree();
        for (variable, value) in environment {
            // Images of Kafka read them under these names.
            let of_kafka = variable.strip_prefix("KAFKA_CFG_").or_else(|| variable.strip_prefix("KAFKA_"));
            let own = of_kafka.map(|rest| format!("{VARIABLE_PREFIX}{rest}"));
            let overridden = |rest: &str| {
                Some(super::Override::parse(&rest.to_lowercase().replace('_', "."))?.setting.name)
            };
            if let Some(own) = own
                && let Some(name) = names.get(&own).copied().or_else(|| overridden(of_kafka?))
            {
                let said = format!("{variable} is ignored: rename it to {own}");
                // Nodes without TLS have always started with such a variable for a listener.
                let applies = names.contains_key(&own)
                    || self.0.keys().any(|key| key.contains("ssl.keystore."))
                    || environment
                        .keys()
                        .any(|key| key.starts_with(VARIABLE_PREFIX) && key.contains("SSL_KEYSTORE_"));
                if applies && protects_listeners(name, value) {
                    mistakes.push(format!(
                        "{said}. It is a security setting, and without it this broker would be open to \
                         everyone"
                    ));
                } else {
                    warnings.push(said);
                }
            }
            if !variable.starts_with(VARIABLE_PREFIX) {
                continue;
            }
            let plain = variable[VARIABLE_PREFIX.len()..].to_lowercase().replace('_', ".");
            let name = names.get(variable).copied();
            if !OF_CLIENTS.contains(&&**variable) && (name.is_some() || !is_of_a_service(&plain, value)) {
                let set = self.set(name.unwrap_or(&plain), value);
                mistakes.extend(set.err().map(|e| format!("{variable}: {e}")));
            }
        }
    }
}

/// Whether a broker's setting keeps strangers out. Programs that are clients have variables for `ssl.*` and `sasl.*`, too.
pub(super) fn protects_listeners(name: &str, value: &str) -> bool {
    let is_protocol = matches!(
        name,
        "listener.security.protocol.map"
            | "security.inter.broker.protocol"
            | "listeners"
            | "advertised.listeners"
    );
    matches!(name, "authorizer.class.name" | "super.users") && !value.is_empty()
        || name == "ssl.client.auth" && matches!(value, "required" | "requested")
        || is_protocol && ["SSL", "SASL"].iter().any(|protocol| value.contains(protocol))
}

/// Whether a variable comes from Kubernetes, which tells each pod the addresses of all services: of one that is named
/// `ottla` in `OTTLA_SERVICE_HOST`, `OTTLA_PORT` and others.
fn is_of_a_service(name: &str, value: &str) -> bool {
    let of_port = |protocol: &str| name.contains(&format!(".{protocol}")) || name.ends_with(protocol);
    let parts: Vec<&str> = name.split('.').collect();
    parts.windows(2).any(|pair| matches!(pair, ["service", "host" | "port"]))
        || (name.ends_with("port") && value.contains("://"))
        || (parts.windows(2).any(|pair| pair[0] == "port" && pair[1].parse::<u16>().is_ok())
            && ["tcp", "udp", "sctp"].into_iter().any(of_port))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(
        file: &str,
        environment: &[(&str, &str)],
        flags: &[&str],
    ) -> Result<(BrokerConfig, String), String> {
        let environment = environment.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned()));
        let flags: Vec<String> = flags.iter().map(|flag| (*flag).to_owned()).collect();
        let file = (!file.is_empty()).then_some(("f", file.as_bytes()));
        let read =
            BrokerConfig::read(file, environment, &flags, &|_| Err(std::io::ErrorKind::Unsupported.into()));
        if read.mistakes.is_empty() {
            Ok((read.config, read.warnings.join("\n")))
        } else {
            Err(read.mistakes.join("\n"))
        }
    }

    #[test]
    fn flags_win_over_the_environment_and_that_over_the_file() {
        let file = "num.partitions=0\nnum.partitions: 2\nbroker.rack a\nlog.dirs=x";
        let environment = [("OTTLA_NUM_PARTITIONS", "3"), ("OTTLA_BROKER_RACK", "b"), ("OTTLA_CORES", "1")];
        let (config, warnings) = read(file, &environment, &["num.partitions=4"]).expect("no mistake");
        let value = |name| config.given(name).expect("it was given");
        assert_eq!(
            ["num.partitions", "broker.rack", "log.dirs", "ottla.cores"].map(value),
            ["4", "b", "x", "1"]
        );
        assert_eq!(warnings, "--config f: num.partitions is set more than once: using '2', not '0'");
    }

    #[test]
    fn a_name_that_nobody_knows_is_a_warning_in_a_file_and_a_mistake_elsewhere() {
        let file = "confluent.license=b\nzookeeper.connect=c\nmine=d";
        let (_, warnings) = read(file, &[], &[]).expect("it starts");
        let warnings: Vec<&str> = warnings.lines().collect();
        assert_eq!(warnings.len(), 2, "{warnings:?}");
        assert!(read("listners=a", &[], &[]).unwrap_err().ends_with("did you mean 'listeners'?"));
        assert!(warnings[0].contains("there is no ZooKeeper"), "{warnings:?}");
        assert!(warnings[1].ends_with("no such settings: confluent.license, mine"), "{warnings:?}");

        let environment = [("OTTLA_LOG_RETENTION_MSX", "1"), ("OTTLA_PORT", "9092")];
        let mistakes = read("autorizer.class.name=a", &environment, &["mine=d", "mine"]).unwrap_err();
        let culprits = [
            "--config f: autorizer.class.name: ",
            "OTTLA_LOG_RETENTION_MSX: log.retention.msx: there is no such setting; did you mean 'log.retention.ms'?",
            "OTTLA_PORT: port: Kafka no longer has this setting: specify the address in listeners",
            "--set mine: there is no such setting",
            "--set mine: expected name=value",
        ];
        assert_eq!(mistakes.lines().count(), culprits.len(), "{mistakes}");
        assert!(mistakes.lines().zip(culprits).all(|(line, start)| line.starts_with(start)), "{mistakes}");
    }

    #[test]
    fn a_line_that_is_read_otherwise_than_it_was_meant_is_named() {
        let file =
            "log.retention.hours=720\nbroker.rack=a # west\nnode.id=1\nnode.id=1\nlog.retention.hours=168";
        let (_, warnings) = read(file, &[], &[]).expect("it starts");
        let warnings: Vec<&str> = warnings.lines().collect();
        assert_eq!(warnings.len(), 2, "{warnings:?}");
        assert!(warnings[0].ends_with("is set more than once: using '168', not '720'"), "{warnings:?}");
        assert!(warnings[1].contains("broker.rack: a trailing comment"), "{warnings:?}");
        let mistakes = read("num.partitions=\"3\"", &[], &[]).unwrap_err();
        assert!(mistakes.ends_with("number; quotes become part of the value: remove them"), "{mistakes}");
    }

    #[test]
    fn a_variable_of_kafka_that_would_protect_stops_the_start() {
        let map = "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP";
        let (_, warnings) = read("", &[(map, "A:PLAINTEXT"), ("KAFKA_SSL_KEY_PASSWORD", "a")], &[]).unwrap();
        assert_eq!(warnings.lines().count(), 2, "{warnings}");
        let mistakes = read("", &[(map, "A:PLAINTEXT,B:SASL_SSL")], &[]).unwrap_err();
        assert!(mistakes.starts_with(&format!("{map} is ignored: rename it to OTTLA_")), "{mistakes}");
    }

    #[test]
    fn a_file_takes_values_from_the_environment() {
        let file =
            "config.providers=env\nconfig.providers.env.class=a.EnvVarConfigProvider\nlog.dirs=${env:DIR}/a";
        let (config, warnings) = read(file, &[("DIR", "/data")], &[]).expect("no mistake");
        assert_eq!((config.given("log.dirs"), &*warnings), (Some("/data/a"), ""));
        assert_eq!(
            read(file, &[], &[]).unwrap_err(),
            "--config f: log.dirs: ${env:DIR}: the variable DIR is not set"
        );
    }

    #[test]
    fn a_service_named_ottla_does_not_stop_the_start() {
        let environment = [
            ("OTTLA_BOOTSTRAP", "127.0.0.1:9092"),
            ("OTTLA_SERVICE_HOST", "10.0.0.11"),
            ("OTTLA_SERVICE_PORT", "9092"),
            ("OTTLA_SERVICE_PORT_KAFKA", "9092"),
            ("OTTLA_PORT", "tcp://10.0.0.11:9092"),
            ("OTTLA_PORT_9092_TCP", "tcp://10.0.0.11:9092"),
            ("OTTLA_PORT_9092_TCP_PROTO", "tcp"),
            ("OTTLA_PORT_9092_TCP_PORT", "9092"),
            ("OTTLA_PORT_9092_TCP_ADDR", "10.0.0.11"),
            ("OTTLA_EXTERNAL_0_SERVICE_HOST", "10.0.0.12"),
            ("OTTLA_EXTERNAL_0_PORT_9644_TCP_ADDR", "10.0.0.12"),
        ];
        let (config, warnings) = read("", &environment, &[]).expect("it starts");
        assert_eq!((config, &*warnings), (BrokerConfig::default(), ""));
    }
}
