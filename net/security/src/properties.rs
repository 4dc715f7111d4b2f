//! The security settings of one listener or one client.

use std::{collections::BTreeMap, fmt, str::FromStr};

use ottla_base::{collect::CollectTree, secret::Secret};

/// Settings by Kafka's keys. Some are passwords, so the type cannot be printed.
#[derive(Clone, Default, PartialEq)]
pub struct Properties(BTreeMap<String, Secret>);

impl Properties {
    /// The value of a key, even if it is empty.
    pub fn given(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(|value| value.expose().trim())
    }

    /// The value of a key, unless it is empty.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.given(key).filter(|value| !value.is_empty())
    }

    /// The comma-separated items of a value.
    pub fn list(&self, key: &str) -> Vec<&str> {
        self.get(key).unwrap_or_default().split(',').map(str::trim).filter(|item| !item.is_empty()).collect()
    }

    /// Parses the value of a key that is not secret.
    ///
    /// # Errors
    /// The value is malformed.
    pub fn parse<T: FromStr<Err: fmt::Display>>(&self, key: &str) -> Result<Option<T>, String> {
        self.get(key).map(|value| value.parse().map_err(|e| format!("{key}: {e}"))).transpose()
    }

    /// These settings, with those that `is_taken` selects replaced by the ones in `other`.
    pub(crate) fn with(&self, other: &Properties, is_taken: fn(&str) -> bool) -> Properties {
        let kept = self.0.iter().filter(|(key, _)| !is_taken(key));
        let taken = other.0.iter().filter(|(key, _)| is_taken(key));
        Properties(kept.chain(taken).map(|(key, value)| (key.clone(), value.clone())).collect_tree())
    }

    /// Sets a value.
    pub fn set(&mut self, key: &str, value: &str) {
        self.0.insert(key.into(), value.into());
    }
}

/// Later values replace earlier ones.
impl<K: AsRef<str>, V: AsRef<str>> FromIterator<(K, V)> for Properties {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(pairs: I) -> Properties {
        let mut properties = Properties::default();
        pairs.into_iter().for_each(|(key, value)| properties.set(key.as_ref(), value.as_ref()));
        properties
    }
}

/// Kafka's security protocols, with their numbers on the wire.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum Protocol {
    #[default]
    Plaintext = 0,
    Ssl = 1,
    SaslPlaintext = 2,
    SaslSsl = 3,
}

impl Protocol {
    /// Whether connections are encrypted.
    pub fn has_tls(self) -> bool {
        matches!(self, Protocol::Ssl | Protocol::SaslSsl)
    }

    /// Whether clients authenticate with SASL.
    pub fn has_sasl(self) -> bool {
        matches!(self, Protocol::SaslPlaintext | Protocol::SaslSsl)
    }
}

impl fmt::Display for Protocol {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"][*self as usize])
    }
}

impl FromStr for Protocol {
    type Err = String;

    fn from_str(name: &str) -> Result<Protocol, String> {
        [Protocol::Plaintext, Protocol::Ssl, Protocol::SaslPlaintext, Protocol::SaslSsl]
            .into_iter()
            .find(|protocol| protocol.to_string().eq_ignore_ascii_case(name))
            .ok_or_else(|| {
                format!("'{name}' is not a security protocol: use PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL")
            })
    }
}
