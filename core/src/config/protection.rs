//! Kafka's settings that protect a cluster, and have no effect in this release. A broker that ignored one would be open to
//! all, so it does not start.

use super::{BrokerConfig, default_of};

/// Settings that choose how a listener with SASL authenticates. Without such a listener they protect nothing, and images of
/// Kafka always set them.
const MECHANISMS: [&str; 3] =
    ["sasl.enabled.mechanisms", "sasl.mechanism.controller.protocol", "sasl.mechanism.inter.broker.protocol"];

/// Returns the feature that a setting asks for and this release lacks, if the setting protects something.
pub(super) fn lacks(name: &str) -> Option<&'static str> {
    if MECHANISMS.contains(&name) {
        return None;
    }
    // A setting of one listener stands behind that listener's name.
    let of_listener = name.strip_prefix("listener.name.").and_then(|rest| rest.split_once('.'));
    let own = of_listener.map_or(name, |(_, own)| own);
    // Some settings of a listener stand behind a mechanism, too: `plain.sasl.jaas.config`.
    let own = match own.split_once(".sasl.") {
        Some(_) if of_listener.is_some() => "sasl.of.a.mechanism",
        _ => own,
    };
    match own {
        "authorizer.class.name"
        | "super.users"
        | "allow.everyone.if.no.acl.found"
        | "principal.builder.class" => Some("access control"),
        "alter.config.policy.class.name" | "create.topic.policy.class.name" => Some("topic policies"),
        "client.quota.callback.class" => Some("quotas"),
        "max.connections.per.ip.overrides" => Some("limits per host"),
        "max.connections" | "max.connections.per.ip" if of_listener.is_some() => Some("limits per listener"),
        "max.connection.creation.rate" => Some("limit on the connection rate"),
        "delegation.token.master.key" | "delegation.token.secret.key" => Some("authentication"),
        "security.inter.broker.protocol" | "security.providers" => Some("encryption and authentication"),
        own if own.starts_with("sasl.") => Some("authentication"),
        own if own.starts_with("ssl.") => Some("encryption"),
        _ => None,
    }
}

impl BrokerConfig {
    /// A sentence for each setting that was given to protect the cluster, and would not.
    pub fn unprotected(&self) -> Vec<String> {
        let is_open = |name: &str, value: &str| name == "allow.everyone.if.no.acl.found" && value == "true";
        let is_default = |name: &str, value: &str| {
            default_of(name).is_some_and(|default| default.eq_ignore_ascii_case(value))
        };
        let is_given = |(name, value): &(&String, &String)| {
            !value.is_empty() && !is_default(name, value) && !is_open(name, value)
        };
        let sentence = |(name, _): (&String, &String)| {
            let missing = lacks(name)?;
            let may =
                if missing.starts_with("limit") { "connect without that limit" } else { "do everything" };
            Some(format!(
                "{name}: this release has no {missing}. Remove the setting only where every client that reaches the broker \
                 may {may}"
            ))
        };
        self.0.iter().filter(is_given).filter_map(sentence).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_protects_is_named_and_what_changes_nothing_is_not() {
        let mut config = BrokerConfig::default();
        for (name, value) in [
            ("num.io.threads", "16"),
            ("authorizer.class.name", "a.B"),
            ("client.quota.callback.class", "a.B"),
            ("ssl.client.auth", "none"),
            ("ssl.endpoint.identification.algorithm", "HTTPS"),
            ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256"),
            ("super.users", "User:admin"),
            ("ssl.keystore.location", "/etc/kafka/keystore.jks"),
            ("listener.name.external.sasl.enabled.mechanisms", "SCRAM-SHA-512"),
            ("listener.name.external.plain.sasl.jaas.config", "secret"),
            ("security.inter.broker.protocol", "SASL_SSL"),
            ("allow.everyone.if.no.acl.found", "true"),
            ("max.connections", "100"),
            ("listener.name.external.max.connections", "100"),
            ("max.connection.creation.rate", "10"),
        ] {
            config.set(name, value).unwrap();
        }
        let said = config.unprotected();
        let starts = [
            "authorizer.class.name: this release has no access control",
            "client.quota.callback.class: this release has no ",
            "listener.name.external.max.connections: this release has no limits per listener",
            "listener.name.external.plain.sasl.jaas.config: this release has no authentication",
            "listener.name.external.sasl.enabled.mechanisms: this release has no authentication",
            "max.connection.creation.rate: this release has no limit on the connection rate",
            "security.inter.broker.protocol: this release has no encryption and authentication",
            "ssl.keystore.location: this release has no encryption",
            "super.users: this release has no access control",
        ];
        assert_eq!(said.len(), starts.len(), "{said:?}");
        assert!(said.iter().zip(starts).all(|(line, start)| line.starts_with(start)), "{said:?}");
    }
}
