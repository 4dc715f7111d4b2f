//! Tells whether removing a setting would let its default delete records.

use ottla_client::{Client, ClientError, Env};
use ottla_core::config::{BrokerConfig, topic_setting};
use ottla_net::messages::{ApiKey, generated::describe_configs::DescribeConfigsRequest};

use crate::configuration::{TOPIC, entries, of_any_broker, request};

/// The topic settings that remove records, each with the broker setting that is its default.
const SETTINGS: [(&str, &str); 3] = [
    ("retention.ms", "log.retention.ms"),
    ("retention.bytes", "log.retention.bytes"),
    ("cleanup.policy", "log.cleanup.policy"),
];

/// Kafka's numbers for the sources of values.
const OF_TOPIC: i8 = 1;
const OF_ALL_BROKERS: i8 = 3;

/// Whose settings are removed.
#[derive(Clone, Copy)]
pub enum Subject<'a> {
    /// A topic's.
    Topic(&'a str),
    /// The dynamic ones of all brokers.
    AllBrokers,
}

/// Whether the value `new` of a topic's setting removes records that `old` keeps.
pub fn keeps_less(key: &str, old: &str, new: &str) -> bool {
    // A negative limit is none.
    let limit = |text: &str| text.parse().unwrap_or(u64::MAX);
    match key {
        "cleanup.policy" => {
            ["compact", "delete"].iter().any(|part| new.contains(part) && !old.contains(part))
        }
        "retention.ms" | "retention.bytes" => limit(new) < limit(old),
        _ => false,
    }
}

/// Describes the first of the `removed` settings whose default keeps less.
///
/// # Errors
/// The settings cannot be described.
pub async fn risk<E: Env>(
    client: &Client<E>,
    subject: Subject<'_>,
    removed: &[String],
) -> Result<Option<String>, ClientError> {
    for (key, broker_key) in SETTINGS {
        let (own_key, source) = match subject {
            Subject::Topic(_) => (key, OF_TOPIC),
            Subject::AllBrokers => (broker_key, OF_ALL_BROKERS),
        };
        if !removed.iter().any(|name| name == own_key) {
            continue;
        }
        let mut sources = synonyms(client, subject, own_key).await?;
        let Some(at) = sources.iter().position(|(from, ..)| *from == source) else { continue };
        let (_, _, old) = sources.remove(at);
        let mut defaults = BrokerConfig::default();
        for (_, name, value) in sources[at..].iter().rev() {
            // A value that this release does not take leaves the built-in default.
            let _ = defaults.set(name, value);
        }
        let (new, _) = defaults.topic_default(topic_setting(key).expect("the table has it"));
        if keeps_less(key, &old, &new) {
            let whom = if let Subject::Topic(name) = subject { name } else { "topics without their own" };
            return Ok(Some(format!(
                "{own_key} would change from {old} to the default {new}, which removes records of {whom}"
            )));
        }
    }
    Ok(None)
}

/// Returns the source, name and value of everything that sets `key`, with the one in force first.
async fn synonyms<E: Env>(
    client: &Client<E>,
    subject: Subject<'_>,
    key: &str,
) -> Result<Vec<(i8, String, String)>, ClientError> {
    let entry = match subject {
        Subject::Topic(name) => {
            let request =
                DescribeConfigsRequest { include_synonyms: true, ..request(TOPIC, name, Some(key)) };
            entries(client.call(ApiKey::DescribeConfigs, &request).await?)?.pop()
        }
        Subject::AllBrokers => of_any_broker(client, key).await?,
    };
    let synonyms = entry.into_iter().flat_map(|entry| entry.synonyms);
    Ok(synonyms.filter_map(|one| Some((one.source, one.name.to_string(), one.value?.to_string()))).collect())
}
