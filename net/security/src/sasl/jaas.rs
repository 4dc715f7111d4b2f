//! The value of `sasl.jaas.config`: `MODULE required name="value" ...;`. It is only data: no module is ever loaded.

use std::{collections::BTreeMap, str::FromStr};

use ottla_base::secret::Secret;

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
            .collect()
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
        let module = word(&mut text).unwrap_or_default();
        if !module
            .rsplit_once("org.apache.kafka.common.security.")
            .is_some_and(|(_, name)| MODULES.contains(&name))
        {
            return Err(format!(
                "the login module must be org.apache.kafka.common.security.{}",
                MODULES.join(" or ")
            ));
        }
        if !word(&mut text).is_some_and(|flag| {
            ["required", "requisite", "sufficient", "optional"].contains(&&*flag.to_lowercase())
        }) {
            return Err("write `required` after the login module".into());
        }
        let mut options = BTreeMap::new();
        while text.trim() != ";" {
            if text.trim().is_empty() {
                return Err("the final semicolon is missing. If the value has several lines, end each but the last with a backslash".into());
            }
            let option = word(&mut text).and_then(|name| {
                text = text.trim_start().strip_prefix('=')?;
                Some((name, word(&mut text)?))
            });
            let (name, value) = option
                .ok_or_else(|| format!("option {} is not of the form name=\"value\"", options.len() + 1))?;
            options.insert(name, value.into());
        }
        Ok(Jaas(options))
    }
}

/// Takes a bare or quoted word from the front.
fn word(text: &mut &str) -> Option<String> {
    let start = text.trim_start();
    let mut chars = start.chars();
    let Some(quote) = chars.next().filter(|c| matches!(c, '"' | '\'')) else {
        let (word, rest) = start.split_at(
            start.find(|c: char| c.is_whitespace() || "=;\"'“”".contains(c)).unwrap_or(start.len()),
        );
        *text = rest;
        return (!word.is_empty()).then(|| word.to_owned());
    };
    let mut word = String::new();
    loop {
        word.push(match chars.next()? {
            '\\' => match chars.next()? {
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                other => other,
            },
            c if c == quote => break,
            c => c,
        });
    }
    *text = chars.as_str();
    Some(word)
}
