//! The value of `sasl.jaas.config`: `MODULE required name="value" ...;`. It is only data: no module is ever loaded.

use std::{collections::BTreeMap, str::FromStr};

use ottla_base::{
    collect::CollectTree,
    jaas::{Module, is_at_end},
    secret::Secret,
};

/// The options of a login module.
#[derive(Clone, Default)]
pub struct Jaas(BTreeMap<String, Secret>);

const MODULES: [&str; 3] =
    ["plain.PlainLoginModule", "scram.ScramLoginModule", "oauthbearer.OAuthBearerLoginModule"];

impl Jaas {
    /// The value of an option.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(|value| value.expose().as_str())
    }

    /// The options as settings. Kafka takes the `ssl.*` settings for a token issuer from here.
    pub fn properties(&self) -> crate::Properties {
        self.0.iter().map(|(name, value)| (name, value.expose())).collect()
    }

    /// The options whose names begin with `prefix`, without it.
    pub fn with_prefix(&self, prefix: &str) -> BTreeMap<String, Secret> {
        self.0
            .iter()
            .filter_map(|(name, value)| Some((name.strip_prefix(prefix)?.to_owned(), value.clone())))
            .collect_tree()
    }

    /// The value with which a client authenticates by SCRAM.
    pub fn scram_login(user: &str, password: &Secret) -> Secret {
        let [user, password] =
            [user, password.expose()].map(|text| text.replace('\\', "\\\\").replace('"', "\\\""));
        format!(
            "org.apache.kafka.common.security.{} required username=\"{user}\" password=\"{password}\";",
            MODULES[1]
        )
        .into()
    }
}

/// Errors quote nothing, because any word may be part of a password.
impl FromStr for Jaas {
    type Err = String;

    fn from_str(mut text: &str) -> Result<Jaas, String> {
        if text
            .split_once('{')
            .is_some_and(|(name, _)| name.trim().ends_with("KafkaServer") || name.trim() == "KafkaClient")
        {
            return Err("write only what is between the braces of the JAAS entry".into());
        }
        let module = Module::take(&mut text)?;
        if !["PLAIN", "SCRAM-SHA-256", "OAUTHBEARER", "GSSAPI"]
            .iter()
            .any(|mechanism| module.is_for(mechanism))
        {
            return Err(format!(
                "the login module must be org.apache.kafka.common.security.{}, or Java's Krb5LoginModule",
                MODULES.join(" or ")
            ));
        }
        if !is_at_end(&mut text) {
            return Err("text follows the final semicolon: give one login module".into());
        }
        Ok(Jaas(module.options))
    }
}
