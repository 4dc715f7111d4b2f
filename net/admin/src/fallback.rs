//! Tells whether removing a setting or a broker would let a default delete data.

use ottla_client::{Client, ClientError, Env};
use ottla_core::{config::BrokerConfig, controller::retention_defaults};
use ottla_net::messages::{ApiKey, generated::describe_configs::DescribeConfigsRequest};

use crate::{
    configuration::{TOPIC, entries, of_broker, request},
    health,
};

/// Kafka's numbers for the sources of values.
const OF_TOPIC: i8 = 1;
const OF_BROKER: i8 = 2;
const OF_ALL_BROKERS: i8 = 3;

/// Whose settings are removed.
#[derive(Clone, Copy)]
pub enum Subject<'a> {
    /// A topic's.
    Topic(&'a str),
    /// The dynamic ones of one broker, or of all.
    Brokers(Option<i32>),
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
    for (broker_key, topic_key) in retention_defaults::SETTINGS {
        let (own_key, source) = match (subject, topic_key) {
            (Subject::Topic(_), Some(key)) => (key, OF_TOPIC),
            (Subject::Topic(_), None) => continue,
            (Subject::Brokers(Some(_)), _) => (broker_key, OF_BROKER),
            (Subject::Brokers(None), _) => (broker_key, OF_ALL_BROKERS),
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
        if let Some(new) = retention_defaults::lowered(broker_key, &old, &defaults) {
            let whose =
                if let Subject::Topic(name) = subject { format!(" of {name}") } else { String::new() };
            return Ok(Some(format!(
                "{own_key} would change from {old} to the default {new}, which removes data{whose}"
            )));
        }
    }
    Ok(None)
}

/// Describes what may be removed once `node` is unregistered, and its settings no longer count.
///
/// # Errors
/// The client may not describe the cluster, or no broker responds.
pub async fn risk_without<E: Env>(client: &Client<E>, node: i32) -> Result<Option<String>, ClientError> {
    let (conditions, own) = (health::of_controller(client).await?, format!("broker {node}"));
    let other =
        conditions.iter().find(|found| found.id == retention_defaults::DIFFERS && found.subject != own);
    Ok(other.map(|found| {
        format!("{}. Without node {node}, its value may apply to all and remove data", found.cause)
    }))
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
        Subject::Brokers(node) => of_broker(client, node, key).await?,
    };
    let synonyms = entry.into_iter().flat_map(|entry| entry.synonyms);
    Ok(synonyms.filter_map(|one| Some((one.source, one.name.to_string(), one.value?.to_string()))).collect())
}
