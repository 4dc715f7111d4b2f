//! Settings that are meant to protect a cluster. A node that ignored one would be more open than its operator thinks, so it
//! does not start.

use super::{
    BrokerConfig, Kind, default_of,
    listener::{self, Override},
};

/// Whether a name, which may be misspelt, belongs to security.
pub(super) fn is_protective(name: &str) -> bool {
    let own = Override::parse(name).map_or(name, |found| found.setting.name);
    let begins = |prefix| {
        own.starts_with(prefix) || own.starts_with(listener::PREFIX) && own.contains(&format!(".{prefix}"))
    };
    ["ssl.", "sasl."].into_iter().any(begins)
        || matches!(
            own,
            "allow.everyone.if.no.acl.found"
                | "alter.config.policy.class.name"
                | "authorizer.class.name"
                | "client.quota.callback.class"
                | "create.topic.policy.class.name"
                | "delegation.token.master.key"
                | "delegation.token.secret.key"
                | "max.connection.creation.rate"
                | "max.connections.per.ip.overrides"
                | "ottla.audit.file"
                | "ottla.http.security.listener"
                | "ottla.node.principal"
                | "principal.builder.class"
                | "schema.registry.security.listener"
                | "security.inter.broker.protocol"
                | "security.providers"
                | "super.users"
        )
}

/// The classes of Kafka whose behaviour Ottla has built in, by the setting that names them.
fn built_in_classes(name: &str) -> &'static [&'static str] {
    match name {
        "authorizer.class.name" => &[
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "kafka.security.authorizer.AclAuthorizer",
        ],
        "sasl.server.callback.handler.class" => &[
            "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
            "org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
        ],
        "sasl.login.callback.handler.class" => &[
            "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
            "org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerLoginCallbackHandler",
        ],
        "sasl.oauthbearer.jwt.validator.class" => {
            &["org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator"]
        }
        "sasl.oauthbearer.jwt.retriever.class" => &[
            "org.apache.kafka.common.security.oauthbearer.ClientCredentialsJwtRetriever",
            "org.apache.kafka.common.security.oauthbearer.FileJwtRetriever",
        ],
        _ => &[],
    }
}

impl BrokerConfig {
    /// A sentence for each setting that was given to protect the cluster, and would not.
    pub fn unprotected(&self) -> Vec<String> {
        let given = self.all_given().filter(|(_, value)| !value.is_empty());
        given
            .filter_map(|(name, value)| Some(format!("{name}: {}", self.why_ineffective(name, value)?)))
            .collect()
    }

    fn why_ineffective(&self, name: &str, value: &str) -> Option<String> {
        let Some(setting) = listener::definition(name) else {
            return is_protective(name).then(|| "there is no such setting: check its spelling".into());
        };
        let own = setting.name;
        if own != name && own.starts_with("max.connections.per.ip") {
            return Some("this limit cannot be set for one listener: remove the prefix".into());
        }
        if !is_protective(own) || default_of(own).is_some_and(|default| default.eq_ignore_ascii_case(value)) {
            return None;
        }
        if own != name
            && setting.kind != Kind::Class
            && !["ssl.", "sasl.", "max."].iter().any(|prefix| own.starts_with(prefix))
        {
            return Some("this cannot be set for one listener: remove the prefix".into());
        }
        if setting.kind == Kind::Class
            || matches!(own, "authorizer.class.name" | "security.providers" | "ssl.provider")
        {
            let classes = built_in_classes(own);
            let remedy = classes
                .first()
                .map_or("Remove the setting if the cluster is safe without it".into(), |class| {
                    format!("Use {class}, which is built in")
                });
            return (!classes.contains(&value))
                .then(|| format!("Ottla cannot load the Java code {value}. {remedy}"));
        }
        let has_authorizer = self.given("authorizer.class.name").is_some_and(|class| !class.is_empty());
        let is_malformed = |principal: &str| {
            let kinds = ["User:", "Group:"];
            let principal = principal.trim();
            !principal.is_empty() && !kinds.iter().any(|kind| principal.starts_with(kind))
                || kinds.iter().map(|kind| principal.matches(kind).count()).sum::<usize>() > 1
        };
        Some(match own {
            "delegation.token.secret.key" => {
                "delegation tokens are not supported: use SCRAM or OAUTHBEARER".into()
            }
            "allow.everyone.if.no.acl.found" if value.eq_ignore_ascii_case("true") => return None,
            "allow.everyone.if.no.acl.found" if !value.eq_ignore_ascii_case("false") => {
                format!("'{value}' is neither true nor false")
            }
            "allow.everyone.if.no.acl.found" | "super.users" | "ottla.node.principal" if !has_authorizer => {
                format!(
                    "without an authorizer every client may do everything: set authorizer.class.name={}",
                    built_in_classes("authorizer.class.name")[0]
                )
            }
            "super.users" if value.split(';').any(is_malformed) => {
                "write principals with semicolons between them, as in User:alice;User:bob".into()
            }
            "ottla.node.principal"
                if is_malformed(value)
                    || value.starts_with("Group:")
                    || value.matches("{id}").count() != 1 =>
            {
                "write a principal with {id} in place of the node id, as in User:CN=node-{id}".into()
            }
            "max.connections.per.ip.overrides" => return self.connection_overrides().err(),
            _ => return None,
        })
    }

    /// The limits of `max.connections.per.ip.overrides`, by address.
    ///
    /// # Errors
    /// An entry is not an IP address with a number.
    pub fn connection_overrides(&self) -> Result<Vec<(String, usize)>, String> {
        let parse = |entry: &str| {
            let (host, count) = entry.rsplit_once(':')?;
            let ip: core::net::IpAddr = host.trim_matches(['[', ']', ' ']).parse().ok()?;
            Some((ip.to_canonical().to_string(), count.trim().parse().ok()?))
        };
        let entries = self.list("max.connections.per.ip.overrides");
        entries
            .iter()
            .map(|entry| {
                parse(entry).ok_or_else(|| {
                    format!("'{entry}' is not an IP address with a limit, such as 10.0.0.7:200")
                })
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusals(name: &str, value: &str) -> String {
        let mut config = BrokerConfig::default();
        config.set(name, value).map_or_else(|e| e.to_string(), |()| config.unprotected().concat())
    }

    #[test]
    fn cve_2023_25194_settings_never_name_code_to_load() {
        for name in [
            "authorizer.class.name",
            "client.quota.callback.class",
            "create.topic.policy.class.name",
            "principal.builder.class",
            "security.providers",
            "ssl.engine.factory.class",
            "listener.name.sasl_ssl.plain.sasl.server.callback.handler.class",
        ] {
            assert!(
                refusals(name, "a.B").starts_with(&format!("{name}: Ottla cannot load the Java code a.B")),
                "{name}"
            );
        }
        assert_eq!(refusals("authorizer.class.name", built_in_classes("authorizer.class.name")[0]), "");
    }

    #[test]
    fn cve_2023_30450_a_protection_that_cannot_work_is_refused() {
        for (name, value, why) in [
            ("super.users", "User:admin", "without an authorizer"),
            ("allow.everyone.if.no.acl.found", "no", "neither true nor false"),
            ("listener.name.a.ssl.client.auth", "true", "not one of"),
            ("listener.name.a.ssl.clientauth", "required", "no such setting"),
            ("listener.name.a.max.connections.per.ip", "1", "remove the prefix"),
            ("max.connections.per.ip.overrides", "host:1", "not an IP address"),
        ] {
            assert!(refusals(name, value).contains(why), "{name}");
        }
        assert_eq!(refusals("allow.everyone.if.no.acl.found", "true"), "");
    }
}
