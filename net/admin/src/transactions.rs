//! Finds hanging transactions, and aborts transactions.

use std::{collections::BTreeMap, fmt, str::FromStr};

use ottla_client::{
    Client, ClientError, Env, ErrorCode, Str,
    messages::{
        ApiKey,
        generated::{
            describe_producers::{
                DescribeProducersRequest, DescribeProducersResponse, request::TopicRequest,
            },
            describe_transactions::response::TransactionState,
            metadata::{MetadataResponse, response::MetadataResponseTopic},
        },
    },
    transaction_admin::Hanging,
};

use crate::{
    nodes::Nodes,
    operation::{Error, ErrorKind, Plan, Report},
    words::counted,
};

fn led_by(node: i32, topic: &MetadataResponseTopic) -> TopicRequest {
    let led = topic.partitions.iter().filter(|partition| partition.leader_id == node);
    TopicRequest {
        name: topic.name.clone().unwrap_or_default(),
        partition_indexes: led.map(|partition| partition.partition_index).collect(),
    }
}

/// The open transactions that no coordinator will end, in the partitions that these brokers lead. With them comes a
/// sentence if partitions were not checked, apart from those that the user may not read.
///
/// # Errors
/// A broker or a coordinator does not respond.
pub async fn hanging<E: Env>(
    nodes: &Nodes<E>,
    brokers: &BTreeMap<i32, String>,
    metadata: &MetadataResponse,
) -> Result<(Vec<Hanging>, Option<String>), ClientError> {
    let mut open = Vec::new();
    let mut unchecked: usize = metadata.topics.iter().map(|topic| topic.partitions.len()).sum();
    for (node, address) in brokers {
        for topics in metadata.topics.chunks(200) {
            let request = DescribeProducersRequest {
                topics: topics.iter().map(|topic| led_by(*node, topic)).collect(),
            };
            let response: DescribeProducersResponse =
                nodes.call(address, ApiKey::DescribeProducers, &request).await?;
            for topic in &response.topics {
                for partition in &topic.partitions {
                    // An unknown partition has been deleted in the meantime.
                    if let ErrorCode::None
                    | ErrorCode::TopicAuthorizationFailed
                    | ErrorCode::UnknownTopicOrPartition = ErrorCode::from_code(partition.error_code)
                    {
                        unchecked = unchecked.saturating_sub(1);
                    }
                    if partition.active_producers.iter().any(|one| 0 <= one.current_txn_start_offset) {
                        open.push((topic.name.clone(), partition.partition_index));
                    }
                }
            }
        }
    }
    open.sort();
    let found = nodes.client.hanging_transactions_in(&open).await?;
    let gap = format!("{} could not be checked for hanging transactions", counted(unchecked, "partition"));
    Ok((found, (unchecked > 0).then_some(gap)))
}

/// What a hanging transaction does, for a report of the cluster's health.
pub fn harm(Hanging { topic, partition, from, .. }: &Hanging) -> String {
    format!("a hanging transaction blocks read_committed consumers of {topic}-{partition} at offset {from}")
}

/// What tells a transaction from the others of its transactional id. Its text is `PRODUCER:EPOCH:START`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The producer's id.
    pub producer: i64,
    /// The producer's epoch. Older clients keep it from one transaction to the next.
    pub epoch: i16,
    /// The transaction's start, in milliseconds since 1970.
    pub started_ms: i64,
}

impl Identity {
    /// That of the open transaction, if there is one and its outcome is not decided.
    pub fn of(state: &TransactionState) -> Option<Identity> {
        (&*state.transaction_state == "Ongoing").then_some(Identity {
            producer: state.producer_id,
            epoch: state.producer_epoch,
            started_ms: state.transaction_start_time_ms,
        })
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.producer, self.epoch, self.started_ms)
    }
}

impl FromStr for Identity {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Identity, &'static str> {
        let parse = || -> Option<Identity> {
            let mut parts = text.splitn(3, ':');
            Some(Identity {
                producer: parts.next()?.parse().ok()?,
                epoch: parts.next()?.parse().ok()?,
                started_ms: parts.next()?.parse().ok()?,
            })
        };
        parse().ok_or(
            "expected the producer's id, its epoch and the start in milliseconds, as in 7:0:1767225600000",
        )
    }
}

/// Describes a transactional id.
///
/// # Errors
/// There is no such id, or its coordinator does not respond.
pub async fn describe<E: Env>(client: &Client<E>, id: &str) -> Result<TransactionState, Error> {
    client.describe_transaction(id).await.map_err(|error| explain(id, error))
}

fn explain(id: &str, error: ClientError) -> Error {
    match error {
        _ if id.is_empty() => Error::invalid("the transactional id is empty: see `ottla txn list`"),
        ClientError::Broker(ErrorCode::TransactionalIdNotFound, _) => {
            Error::missing(format!("there is no transactional id {id}: see `ottla txn list`"))
        }
        ClientError::Broker(ErrorCode::ConcurrentTransactions, _) => decided(id),
        error => error.into(),
    }
}

fn decided(id: &str) -> Error {
    let message = format!(
        "the outcome of {id} is decided, but a partition has yet to write its marker: see `ottla txn describe`"
    );
    Error::new(ErrorKind::Unavailable, message)
}

fn ended(id: &str) -> Error {
    Error::stale(format_args!("that transaction of {id} has ended"))
}

/// Plans to abort the open transaction of an id, and to fence its producer. There is no plan if nothing is open.
///
/// `shown` is the transaction that the user has chosen, if any.
///
/// # Errors
/// There is no such id, the shown transaction has ended, or the outcome is decided.
pub async fn abort<E: Env>(
    client: &Client<E>,
    id: &str,
    shown: Option<Identity>,
) -> Result<Option<Plan>, Error> {
    let state = describe(client, id).await?;
    let open = Identity::of(&state);
    if shown.is_some() && shown != open {
        return Err(ended(id));
    }
    if state.transaction_state.starts_with("Prepare") {
        return Err(decided(id));
    }
    if open.is_none() {
        return Ok(None);
    }
    let client = client.clone();
    let name = id.to_owned();
    let plan = Plan::new(format!("TransactionalId:{id}"), async move {
        if Identity::of(&describe(&client, &name).await?) != open {
            return Err(ended(&name));
        }
        client.terminate_transaction(&name).await.map_err(|error| explain(&name, error))?;
        Ok(Report::new("Aborted the transaction").with("aborted", name))
    });
    Ok(Some(plan.destroys(format!(
        "the records of the open transaction of {id} are discarded, and its producer is fenced"
    ))))
}

/// Plans to abort the hanging transaction that begins at the offset `from` of a partition.
///
/// # Errors
/// No transaction hangs there, or a coordinator is unavailable.
pub async fn abort_hanging<E: Env>(
    client: &Client<E>,
    topic: &str,
    partition: i32,
    from: i64,
) -> Result<Plan, Error> {
    let name = format!("{topic}-{partition}");
    let missing = |what: String| Error::missing(format!("{what}: see `ottla txn find-hanging`"));
    let place = [(Str::from(topic), partition)];
    let found = match client.hanging_transactions_in(&place).await {
        Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _)) => {
            return Err(missing(format!("there is no partition {name}")));
        }
        found => found?,
    };
    let Some(hanging) = found.into_iter().find(|hanging| hanging.from == from) else {
        return Err(missing(format!("no hanging transaction of {name} begins at {from}")));
    };
    let consequence = format!("the transaction's records in {name} are discarded, from offset {from} on");
    let client = client.clone();
    let plan = Plan::new(format!("Topic:{topic}"), async move {
        // The marker would end whichever transaction this producer has open there.
        if !client.hanging_transactions_in(&place).await?.contains(&hanging) {
            return Err(Error::stale(format_args!("the transaction in {name} has stopped hanging")));
        }
        client.abort_hanging(&hanging).await?;
        Ok(Report::new("Aborted the transaction").with("aborted", name))
    });
    Ok(plan.destroys(consequence))
}
