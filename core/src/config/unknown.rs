//! Names that are no settings: misspelt ones, and those that Kafka had once.

use super::{
    ConfigError, OTTLA_BROKER, Scope, broker_setting, has_effect, kafka, protection::is_protective,
    topic_setting,
};

/// All that can be said of a name that resembles no other.
pub(super) const NO_SUCH: &str = "there is no such setting";

/// Settings that belong to a part of a name: a listener's, or a remote storage's.
pub(super) fn is_of_a_part(name: &str) -> bool {
    ["listener.name.", "rsm.config.", "rlmm.config."].iter().any(|prefix| name.starts_with(prefix))
}

/// Why a name is no setting, and which one was meant or took its place; `None` if it is a setting.
///
/// Kafka starts with names that it does not know, so settings files have them.
pub(super) fn unknown(name: &str) -> Option<ConfigError> {
    if broker_setting(name).is_some() || is_of_a_part(name) {
        return None;
    }
    if let Some(default) = topic_setting(name).and_then(|setting| setting.synonyms.first()) {
        let why = format!("{NO_SUCH} for a broker, only for a topic; did you mean '{default}'?");
        return Some(ConfigError { name: name.into(), why });
    }
    let why =
        match (gone(name), nearest(name).or_else(|| protection_like(name)).or_else(|| removal_like(name))) {
            (Some(instead), _) => format!("Kafka no longer has this setting: {instead}"),
            // Such a character may be invisible, so that both names look the same.
            (None, Some(near)) if !name.is_ascii() => {
                let sign = name.chars().find(|sign| !sign.is_ascii()).unwrap_or_default();
                format!(
                    "{NO_SUCH}, as the name has the character U+{:04X}; did you mean '{near}'?",
                    u32::from(sign)
                )
            }
            (None, Some(near))
                if unit(name).is_some_and(|own| unit(near).is_some_and(|other| own != other)) =>
            {
                format!("{NO_SUCH}; did you mean '{near}'? Then convert the value, because the unit differs")
            }
            (None, Some(near)) => format!("{NO_SUCH}; did you mean '{near}'?"),
            (None, None) if is_for_a_listener(name) => {
                format!(
                    "{NO_SUCH}; a listener's setting begins with 'listener.name.' and the listener's name"
                )
            }
            (None, None) => NO_SUCH.into(),
        };
    Some(ConfigError { name: name.into(), why })
}

/// Whether a name that is no setting was meant to protect the cluster.
pub(super) fn is_meant_to_protect(name: &str) -> bool {
    // Images of Kafka always set the mechanisms, which protect nothing by themselves.
    is_protective(name)
        || [nearest(name), protection_like(name)]
            .into_iter()
            .flatten()
            .any(|near| is_protective(near) && !near.contains("mechanism"))
        || is_for_a_listener(name)
}

/// Whether a name that is no setting is a slip for one: a topic's setting, or a broker's with other separators or a few wrong
/// letters. Starting without it would apply a default that the file was written to change.
pub(super) fn is_near_miss(name: &str) -> bool {
    let is_of_topics = topic_setting(name).is_some_and(|setting| !setting.synonyms.is_empty());
    gone(name).is_none()
        && (is_of_topics || nearest(name).or_else(|| removal_like(name)).is_some_and(has_effect))
}

/// The words of a name, whatever separates them, without the prefix that Kafka's settings have in other programs.
fn words(name: &str) -> Vec<String> {
    let all = name.split(['.', '_', '-']).map(str::to_lowercase);
    all.skip_while(|word| word == "kafka").collect()
}

/// The protective setting from which a name differs only in its separators, or by one word that is missing or added.
fn protection_like(name: &str) -> Option<&'static str> {
    similar(name, is_protective)
}

/// The same among the settings that remove data, and there also for another unit.
fn removal_like(name: &str) -> Option<&'static str> {
    let removes =
        |own: &str| ["retention", "cleanup.policy", "compaction.lag"].iter().any(|word| own.contains(word));
    let stem = words(name).split_last().map(|(_, stem)| stem.join("."));
    let with_unit = |unit| broker_setting(&format!("{}.{unit}", stem.as_ref()?)).map(|setting| setting.name);
    let is_size = name.to_lowercase().ends_with('b') || name.ends_with("size");
    let units = if is_size { ["bytes", "bytes"] } else { ["ms", "minutes"] };
    similar(name, removes).or_else(|| units.into_iter().filter_map(with_unit).find(|own| removes(own)))
}

fn similar(name: &str, is_candidate: fn(&str) -> bool) -> Option<&'static str> {
    let lacks_one = |short: &[String], long: &[String]| {
        1 < short.len() && (0..long.len()).any(|at| [&long[..at], &long[at + 1..]].concat() == short)
    };
    let given = words(name);
    // A word in front names another program or a plugin, as in `zookeeper.ssl.protocol`.
    let is_like = |own: &[String]| {
        own == given || lacks_one(&given, own) || lacks_one(own, &given) && own.first() == given.first()
    };
    let all = Scope::Broker.keys().map(|key| key.setting.name);
    all.filter(|own| is_candidate(own)).find(|own| is_like(&words(own)))
}

/// Whether a name is a listener's `ssl.*` or `sasl.*` setting with a misspelt `listener.name.`.
fn is_for_a_listener(name: &str) -> bool {
    let words = words(name);
    let is_setting = |at: usize| {
        broker_setting(&words[at..].join("."))
            .is_some_and(|setting| is_protective(setting.name) || setting.name.ends_with(".reauth.ms"))
    };
    words.first().is_some_and(|first| strsim::levenshtein(first, "listener") <= 2)
        && (1..words.len()).any(is_setting)
}

/// The advice about a setting of Kafka 2 or 3 that Kafka 4 lacks.
fn gone(name: &str) -> Option<&'static str> {
    Some(match name {
        "host.name" => "it no longer restricts where the broker listens: specify the address in listeners",
        "port" => "specify the address in listeners",
        "advertised.host.name" | "advertised.port" => "specify the address in advertised.listeners",
        "broker.id.generation.enable" | "reserved.broker.max.id" => "set a unique node.id on each node",
        "control.plane.listener.name" => "give controller.listener.names",
        "delegation.token.master.key" => "remove it, as delegation tokens are not supported",
        "inter.broker.protocol.version" | "log.message.format.version" => {
            "remove it, as the nodes negotiate versions automatically"
        }
        "log.message.downconversion.enable" => "remove it, as there is only one record format",
        "log.message.timestamp.difference.max.ms" => {
            "use log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms"
        }
        "offsets.commit.required.acks" => "remove it, as a commit waits for all in-sync replicas",
        "quota.consumer.default" | "quota.producer.default" => "use `ottla quota set --default-client-id`",
        "auto.include.jmx.reporter" => "remove it, as metrics are served on ottla.http.listener",
        "controlled.shutdown.max.retries"
        | "controlled.shutdown.retry.backoff.ms"
        | "eligible.leader.replicas.enable"
        | "group.coordinator.new.enable"
        | "group.share.enable"
        | "leader.imbalance.per.broker.percentage" => "remove it, as it has no effect",
        _ if name.starts_with("zookeeper.") => {
            "there is no ZooKeeper. Nodes find each other by controller.quorum.bootstrap.servers; without that, each is a \
             cluster of its own"
        }
        _ if name.starts_with("password.encoder.") => "remove it, as it was for passwords in ZooKeeper",
        _ => return None,
    })
}

/// The last part of a name, if it is a unit.
fn unit(name: &str) -> Option<&str> {
    const UNITS: [&str; 12] =
        ["ms", "s", "sec", "secs", "seconds", "minutes", "hours", "days", "bytes", "kb", "mb", "gb"];
    name.rsplit('.').next().filter(|last| UNITS.contains(last))
}

/// The setting whose name is nearest, if one is near.
fn nearest(name: &str) -> Option<&'static str> {
    // Text from a web page is often indented with no-break spaces.
    let name = name.trim_matches(|c: char| !c.is_ascii());
    // In a short name, few letters make another word.
    let most = ((name.len() + 1) / 4).min(3);
    let all = kafka::BROKER.iter().chain(kafka::NEWER_BROKER).chain(OTTLA_BROKER).map(|s| s.name);
    let all = all.chain(["super.users", "allow.everyone.if.no.acl.found"]);
    all.filter(|n| n.len().abs_diff(name.len()) <= most)
        .map(|n| (strsim::levenshtein(n, name), n))
        .min()
        .filter(|(d, _)| *d <= most)
        .map(|(_, n)| n)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_that_is_no_setting_comes_with_the_one_to_give() {
        let said = |name| unknown(name).map(|e| e.to_string()).unwrap_or_default();
        let meant = |name, near| {
            assert_eq!(said(name), format!("{name}: there is no such setting; did you mean '{near}'?"));
        };
        meant("listners", "listeners");
        meant("log.retenion.ms", "log.retention.ms");
        meant("node_id", "node.id");
        meant("Num.Partitions", "num.partitions");
        assert_eq!(said("confluent.license"), "confluent.license: there is no such setting");
        assert!(said("retention.ms").ends_with("only for a topic; did you mean 'log.retention.ms'?"));
        assert!(said("\u{a0}log.retention.hours").contains("has the character U+00A0; did you mean"));
        assert!(said("\u{a0}\u{a0}\u{a0}\u{a0}node.id").ends_with("U+00A0; did you mean 'node.id'?"));
        assert!(said("log.retention.days").ends_with("because the unit differs"));
        assert_eq!(said("x"), "x: there is no such setting");
        assert_eq!(
            said("zookeeper.connect"),
            "zookeeper.connect: Kafka no longer has this setting: there is no ZooKeeper. Nodes find each other by \
             controller.quorum.bootstrap.servers; without that, each is a cluster of its own"
        );
        for name in ["listeners", "ottla.cores", "super.users", "listener.name.external.ssl.client.auth"] {
            assert_eq!(unknown(name), None);
        }
    }

    #[test]
    fn a_misspelt_protection_is_known_for_one() {
        for name in [
            "autorizer.class.name",
            "super.user",
            "authorizer.class",
            "kafka.authorizer.class.name",
            "SSL_CLIENT_AUTH",
            "allow.everyone.if.no.acl",
            "listeners.name.client.ssl.client.auth",
            "listener.client.plain.sasl.jaas.config",
            "ssl.key.location",
            "sasl.mechanisms",
            "\u{a0}\u{a0}super.users",
        ] {
            assert!(unknown(name).is_some() && is_meant_to_protect(name), "{name}");
        }
        for name in [
            "listners",
            "confluent.license",
            "zookeeper.connect",
            "x",
            "security.protocol",
            "zookeeper.ssl.protocol",
            "confluent.metrics.reporter.ssl.truststore.location",
        ] {
            assert!(!is_meant_to_protect(name), "{name}");
        }
    }

    #[test]
    fn a_near_miss_is_told_from_a_setting_of_another_program() {
        for name in "log.retention.hour retention.ms log.retention.days log.retention.seconds log.retention.gb log.retention \
            LOG_RETENTION_HOURS kafka.log.retention.hours log-retention-ms cleanup.policy offsets.retention.hours listners \
            min.insync.replica default.replication.facter"
            .split_whitespace()
        {
            assert!(unknown(name).is_some() && is_near_miss(name), "{name}");
        }
        for name in "confluent.license confluent.tier.local.hotset.ms confluent.metrics.reporter.topic.retention.ms port \
            zookeeper.connect cruise.control.metrics.topic.retention.ms kafka.metrics.reporters advertised.port"
            .split_whitespace()
        {
            assert!(!is_near_miss(name), "{name}");
        }
    }

    // The settings of Kafka 2.8.2 and 3.9.1 that 4.3.1 lacks, but for internal ones.
    #[test]
    fn each_setting_that_is_gone_has_a_sentence() {
        for name in "advertised.host.name advertised.port auto.include.jmx.reporter broker.id.generation.enable \
            control.plane.listener.name controlled.shutdown.max.retries controlled.shutdown.retry.backoff.ms \
            delegation.token.master.key eligible.leader.replicas.enable group.coordinator.new.enable \
            group.share.enable host.name inter.broker.protocol.version leader.imbalance.per.broker.percentage \
            log.message.downconversion.enable log.message.format.version log.message.timestamp.difference.max.ms \
            offsets.commit.required.acks password.encoder.iterations password.encoder.secret port \
            quota.consumer.default quota.producer.default reserved.broker.max.id zookeeper.connect \
            zookeeper.session.timeout.ms zookeeper.set.acl zookeeper.ssl.client.enable zookeeper.sync.time.ms"
            .split_whitespace()
        {
            assert!(broker_setting(name).is_none() && gone(name).is_some(), "{name}");
        }
    }
}
