//! Creates topics.

use ottla_base::env::Env;
use ottla_client::{Client, ClientError, ErrorCode, check};

/// MirrorMaker's default replication factors for copies and for its own topics.
pub(crate) const COPY_REPLICAS: usize = 2;
const INTERNAL_REPLICAS: usize = 3;

/// Creates a topic unless another instance has. Without a `factor` it gets `default` replicas, or one on each broker.
pub(crate) async fn create<E: Env>(
    client: &Client<E>,
    name: &str,
    partitions: i32,
    (factor, default): (Option<i16>, usize),
    configs: &[(String, String)],
) -> Result<(), ClientError> {
    let factor = match factor {
        Some(factor) => factor,
        // Brokers that are down count too, where the cluster lists them.
        None => match client.describe_cluster().await {
            Err(ClientError::Unsupported(_)) => client.describe_topics(Some(&[])).await?.brokers.len(),
            cluster => cluster?.brokers.len(),
        }
        .clamp(1, default) as i16,
    };
    match client.create_topic(name, partitions, factor, configs).await {
        Err(ClientError::Broker(ErrorCode::TopicAlreadyExists, _)) => Ok(()),
        created => created,
    }
}

/// Creates a compacted topic if it is missing. Its segments are small, because only full ones are compacted and a new instance
/// reads them all.
pub(crate) async fn ensure<E: Env>(
    client: &Client<E>,
    name: &str,
    partitions: i32,
    factor: Option<i16>,
) -> Result<(), ClientError> {
    let described = client.describe_topics(Some(&[name])).await?;
    match check(described.topics.first().ok_or(ClientError::Decode)?.error_code, Some(&name.into())) {
        Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _)) => {
            let configs = [
                ("cleanup.policy", "compact"),
                ("segment.bytes", "16777216"),
                ("unclean.leader.election.enable", "false"),
            ];
            create(
                client,
                name,
                partitions,
                (factor, INTERNAL_REPLICAS),
                &configs.map(|(name, value)| (name.into(), value.into())),
            )
            .await
        }
        found => found,
    }
}
