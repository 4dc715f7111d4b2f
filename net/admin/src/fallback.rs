//! Tells whether removing a setting or a broker would let a default delete data.

use std::fmt;

use ottla_client::{Client, ClientError, Env};
use ottla_core::{config::BrokerConfig, controller::retention_defaults};

use crate::{configuration::Entry, health, operation::Risk};

const ACTION: &str = "let the default remove records";

/// Whose settings are removed.
#[derive(Clone, Copy)]
pub(crate) enum Subject<'a> {
    Topic(&'a str),
    /// The dynamic ones of one broker, or of all.
    Brokers(Option<i32>),
}

impl Subject<'_> {
    /// Kafka's number for the source of its values.
    fn source(self) -> i8 {
        match self {
            Subject::Topic(_) => 1,
            Subject::Brokers(Some(_)) => 2,
            Subject::Brokers(None) => 3,
        }
    }

    /// A topic's value in force. For brokers it is their dynamic one, since the one in force depends on who is asked.
    pub(crate) fn value(self, entry: &Entry) -> Option<&str> {
        if matches!(self, Subject::Topic(_)) || entry.config_source == self.source() {
            return entry.value.as_deref();
        }
        entry.synonyms.iter().find(|one| one.source == self.source())?.value.as_deref()
    }

    /// The value that applies without its own one. `entry` has its synonyms.
    pub(crate) fn inherited_value(self, entry: &Entry) -> Option<&str> {
        entry.synonyms.iter().find(|one| one.source > self.source())?.value.as_deref()
    }

    /// Whether it sets a setting itself. `entry` has its synonyms.
    pub(crate) fn has_own_value(self, entry: &Entry) -> bool {
        entry.config_source == self.source() || entry.synonyms.iter().any(|one| one.source == self.source())
    }
}

impl fmt::Display for Subject<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Subject::Topic(name) => write!(f, "the topic {name}"),
            Subject::Brokers(Some(node)) => write!(f, "broker {node}"),
            Subject::Brokers(None) => f.write_str("all brokers"),
        }
    }
}

/// The risk of removing a setting whose default keeps less. `entry` has its synonyms, with the one in force first.
pub(crate) fn risk(subject: Subject<'_>, entry: &Entry) -> Option<Risk> {
    let key: &str = &entry.name;
    let (broker_key, _) =
        retention_defaults::SETTINGS.into_iter().find(|(broker_key, topic_key)| match subject {
            Subject::Topic(_) => *topic_key == Some(key),
            Subject::Brokers(_) => *broker_key == key,
        })?;
    let at = entry.synonyms.iter().position(|one| one.source == subject.source())?;
    let old = entry.synonyms[at].value.as_deref()?;
    let mut defaults = BrokerConfig::default();
    for one in entry.synonyms[at + 1..].iter().rev() {
        if let Some(value) = one.value.as_deref() {
            // A value that this release does not take leaves the built-in default.
            let _ = defaults.set(&one.name, value);
        }
    }
    let new = retention_defaults::lowered(broker_key, old, &defaults)?;
    let whose = if let Subject::Topic(name) = subject { format!(" of {name}") } else { String::new() };
    Some(Risk::new(
        format!("{key} would change from {old} to the default {new}, which removes data{whose}"),
        ACTION,
    ))
}

/// The risk of removing a broker's setting that cannot be described.
pub(crate) fn unknown_risk(key: &str, why: impl fmt::Display) -> Option<Risk> {
    let decides_retention = retention_defaults::SETTINGS.iter().any(|(broker_key, _)| *broker_key == key);
    let harm = format!("the default of {key} is not known, and may remove data: {why}");
    decides_retention.then(|| Risk::new(harm, ACTION).known_as(key))
}

/// The risk that data is removed once `node` is unregistered, and its settings no longer count.
pub(crate) async fn risk_without<E: Env>(client: &Client<E>, node: i32) -> Result<Option<Risk>, ClientError> {
    let (conditions, own) = (health::of_controller(client).await?, format!("broker {node}"));
    let other =
        conditions.iter().find(|found| found.id == retention_defaults::DIFFERS && found.subject != own);
    Ok(other.map(|found| {
        let harm =
            format!("{}. Without node {node}, its value may apply to all and remove data", found.cause);
        Risk::new(harm, "unregister it anyway").known_as(retention_defaults::DIFFERS)
    }))
}
