//! Admin calls for topics, configuration and offsets.
//!
//! ```no_run
//! # use ottla_client::{Client, ClientError};
//! # async fn example(client: &Client) -> Result<(), ClientError> {
//! // Six partitions, three replicas, and one week of retention.
//! client.create_topic("orders", 6, 3, &[]).await?;
//! client.alter_topic_config("orders", "retention.ms", Some("604800000")).await?;
//! # Ok(())
//! # }
//! ```

use std::{collections::BTreeMap, time::Duration};

use ottla_base::env::{Env, net::join_address};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            create_partitions::{
                CreatePartitionsRequest, CreatePartitionsResponse, request::CreatePartitionsTopic,
            },
            create_topics::{
                CreateTopicsRequest, CreateTopicsResponse,
                request::{CreatableTopic, CreatableTopicConfig},
            },
            delete_records::{
                DeleteRecordsRequest, DeleteRecordsResponse,
                request::{DeleteRecordsPartition, DeleteRecordsTopic},
            },
            delete_topics::{DeleteTopicsRequest, DeleteTopicsResponse, request::DeleteTopicState},
            describe_configs::{
                DescribeConfigsRequest, DescribeConfigsResponse, request::DescribeConfigsResource,
                response::DescribeConfigsResourceResult,
            },
            incremental_alter_configs::{
                IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
                request::{AlterConfigsResource, AlterableConfig},
            },
            list_offsets::{
                ListOffsetsRequest, ListOffsetsResponse,
                request::{ListOffsetsPartition, ListOffsetsTopic},
            },
            metadata::{MetadataRequest, MetadataResponse},
        },
    },
    wire::Str,
};

use crate::{Client, ClientError, check, metadata::about, outlined::outlined};

const TIMEOUT: Duration = Duration::from_secs(30);
/// Kafka's numbers for what settings are of.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const GROUP: i8 = 32;

impl<E: Env> Client<E> {
    /// Creates a topic. Pass -1 as the partition count or replication factor to use the broker's default.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError, ErrorCode};
    /// # async fn deploy(client: &Client) -> Result<(), ClientError> {
    /// // Create the topic unless it exists: 12 partitions, 3 replicas, one week of retention.
    /// let configs = [("retention.ms".to_owned(), "604800000".to_owned())];
    /// match client.create_topic("orders", 12, 3, &configs).await {
    ///     Err(ClientError::Broker(ErrorCode::TopicAlreadyExists, _)) => println!("orders already exists"),
    ///     created => created?,
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The broker rejects the request or is unreachable.
    pub async fn create_topic(
        &self,
        name: &str,
        partitions: i32,
        replication_factor: i16,
        configs: &[(String, String)],
    ) -> Result<(), ClientError> {
        let configs = configs.iter().map(|(name, value)| CreatableTopicConfig {
            name: Str::from(name.as_str()),
            value: Some(Str::from(value.as_str())),
        });
        let topic = CreatableTopic {
            name: Str::from(name),
            num_partitions: partitions,
            replication_factor,
            assignments: Vec::new(),
            configs: configs.collect(),
        };
        let request = CreateTopicsRequest {
            topics: vec![topic],
            timeout_ms: TIMEOUT.as_millis() as i32,
            validate_only: false,
        };
        let response: CreateTopicsResponse = self.call(ApiKey::CreateTopics, &request).await?;
        self.forget(name);
        response.topics.iter().try_for_each(|t| check(t.error_code, t.error_message.as_ref()))
    }

    /// Deletes a topic.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError, ErrorCode};
    /// # async fn clean_up(client: &Client) -> Result<(), ClientError> {
    /// // Clean up a test environment, ignoring a topic that does not exist.
    /// match client.delete_topic("orders-of-branch-117").await {
    ///     Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _)) => {}
    ///     deleted => deleted?,
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The broker rejects the request or is unreachable.
    pub async fn delete_topic(&self, name: &str) -> Result<(), ClientError> {
        let state = DeleteTopicState { name: Some(Str::from(name)), ..Default::default() };
        let request = DeleteTopicsRequest {
            topics: vec![state],
            topic_names: vec![Str::from(name)],
            timeout_ms: TIMEOUT.as_millis() as i32,
        };
        let response: DeleteTopicsResponse = self.call(ApiKey::DeleteTopics, &request).await?;
        self.forget(name);
        response.responses.iter().try_for_each(|t| check(t.error_code, t.error_message.as_ref()))
    }

    /// Increases a topic's partition count to `count`.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn widen(client: &Client) -> Result<(), ClientError> {
    /// // Scale to 24 consumers. An existing key may map to a different partition afterwards.
    /// if client.partitions("orders").await? < 24 {
    ///     client.create_partitions("orders", 24).await?;
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The broker rejects the request or is unreachable.
    pub async fn create_partitions(&self, name: &str, count: i32) -> Result<(), ClientError> {
        let topic = CreatePartitionsTopic { name: Str::from(name), count, assignments: None };
        let request = CreatePartitionsRequest {
            topics: vec![topic],
            timeout_ms: TIMEOUT.as_millis() as i32,
            validate_only: false,
        };
        let response: CreatePartitionsResponse = self.call(ApiKey::CreatePartitions, &request).await?;
        self.forget(name);
        response.results.iter().try_for_each(|t| check(t.error_code, t.error_message.as_ref()))
    }

    /// Returns the metadata of the named topics, or of all topics if `names` is `None`.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn check_copies(client: &Client) -> Result<(), ClientError> {
    /// // Look for under-replicated partitions before restarting a broker.
    /// for topic in client.describe_topics(None).await?.topics {
    ///     let name = topic.name.unwrap_or_default();
    ///     for partition in topic.partitions.iter().filter(|p| p.isr_nodes.len() < p.replica_nodes.len()) {
    ///         println!("{name}-{} has {} in-sync replicas", partition.partition_index, partition.isr_nodes.len());
    ///     }
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// No broker can be reached.
    pub async fn describe_topics(&self, names: Option<&[&str]>) -> Result<MetadataResponse, ClientError> {
        outlined(async move {
            let every =
                MetadataRequest { topics: None, allow_auto_topic_creation: false, ..Default::default() };
            let request = names.map_or(every, |names| about(names.iter().copied(), false));
            self.call(ApiKey::Metadata, &request).await
        })
        .await
    }

    /// Returns a topic's configuration.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn audit(client: &Client) -> Result<(), ClientError> {
    /// // Look up the retention time.
    /// let configs = client.topic_configs("payments").await?;
    /// if let Some(kept) = configs.iter().find(|config| config.name == "retention.ms") {
    ///     println!("payments are kept for {} ms", kept.value.as_deref().unwrap_or("?"));
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The topic does not exist, or no broker can be reached.
    pub async fn topic_configs(&self, name: &str) -> Result<Vec<DescribeConfigsResourceResult>, ClientError> {
        self.configs_of_topics(&[name]).await?.pop().ok_or(ClientError::Decode)?
    }

    /// Returns the configurations of several topics from one request, in the order of their names.
    ///
    /// # Errors
    /// No broker can be reached. A topic that cannot be described has its own error.
    pub async fn configs_of_topics(
        &self,
        names: &[&str],
    ) -> Result<Vec<Result<Vec<DescribeConfigsResourceResult>, ClientError>>, ClientError> {
        let resource = |name: &&str| DescribeConfigsResource {
            resource_type: TOPIC,
            resource_name: Str::from(*name),
            configuration_keys: None,
        };
        let mut results = BTreeMap::new();
        // A broker limits the size of a response.
        for some in names.chunks(2_000) {
            let resources = some.iter().map(resource).collect();
            let request = DescribeConfigsRequest { resources, ..Default::default() };
            let response: DescribeConfigsResponse = self.call(ApiKey::DescribeConfigs, &request).await?;
            for result in response.results {
                results.insert(result.resource_name.clone(), result);
            }
        }
        let configs = |name: &&str| {
            let result = results.remove(*name).ok_or(ClientError::Decode)?;
            check(result.error_code, result.error_message.as_ref()).map(|()| result.configs)
        };
        Ok(names.iter().map(configs).collect())
    }

    /// Changes one setting of a topic. `None` removes the override, so that the broker's default applies.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn make_room(client: &Client) -> Result<(), ClientError> {
    /// // Shorten retention to one hour to free disk space.
    /// client.alter_topic_config("debug-logs", "retention.ms", Some("3600000")).await?;
    /// // Later, go back to the default.
    /// client.alter_topic_config("debug-logs", "retention.ms", None).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The broker rejects the request or is unreachable.
    pub async fn alter_topic_config(
        &self,
        topic: &str,
        name: &str,
        value: Option<&str>,
    ) -> Result<(), ClientError> {
        self.alter_topic_configs(topic, &[(name, value)]).await
    }

    /// Changes several settings of a topic atomically.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn archive(client: &Client) -> Result<(), ClientError> {
    /// // Changing only the policy would let the default retention of seven days delete old prices.
    /// let changes = [("cleanup.policy", Some("delete")), ("retention.ms", Some("-1"))];
    /// client.alter_topic_configs("prices", &changes).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The broker rejects one of the changes or is unreachable.
    pub async fn alter_topic_configs(
        &self,
        topic: &str,
        changes: &[(&str, Option<&str>)],
    ) -> Result<(), ClientError> {
        self.send_configs(TOPIC, topic, changes, false).await
    }

    /// Changes a dynamic setting of one broker, or the cluster-wide default if no broker is given.
    ///
    /// A value of `None` removes the dynamic override.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn prepare(client: &Client) -> Result<(), ClientError> {
    /// // Set the default retention to one day on all brokers.
    /// client.alter_broker_config(None, "log.retention.ms", Some("86400000")).await?;
    /// // Lower the connection limit on broker 3 only.
    /// client.alter_broker_config(Some(3), "max.connections", Some("500")).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The broker or setting does not exist, the setting is read only at startup, or no broker can be reached.
    pub async fn alter_broker_config(
        &self,
        broker: Option<i32>,
        name: &str,
        value: Option<&str>,
    ) -> Result<(), ClientError> {
        self.alter_broker_configs(broker, &[(name, value)]).await
    }

    /// Atomically changes several dynamic settings of one broker, or the cluster-wide defaults.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn limit(client: &Client) -> Result<(), ClientError> {
    /// // Retain 10 GB per partition, regardless of age.
    /// let changes = [("log.retention.bytes", Some("10000000000")), ("log.retention.ms", Some("-1"))];
    /// client.alter_broker_configs(None, &changes).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// See [`Client::alter_broker_config`].
    pub async fn alter_broker_configs(
        &self,
        broker: Option<i32>,
        changes: &[(&str, Option<&str>)],
    ) -> Result<(), ClientError> {
        let broker = broker.map_or(String::new(), |id| id.to_string());
        self.send_configs(BROKER, &broker, changes, false).await
    }

    /// Returns the settings of a group, with the broker's defaults. The group need not exist.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn show(client: &Client) -> Result<(), ClientError> {
    /// for setting in client.group_configs("mailers").await? {
    ///     println!("{}={}", setting.name, setting.value.unwrap_or_default());
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The broker rejects the request or is unreachable.
    pub async fn group_configs(
        &self,
        group: &str,
    ) -> Result<Vec<DescribeConfigsResourceResult>, ClientError> {
        let resource = DescribeConfigsResource {
            resource_type: GROUP,
            resource_name: Str::from(group),
            configuration_keys: None,
        };
        let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
        let mut response: DescribeConfigsResponse = self.call(ApiKey::DescribeConfigs, &request).await?;
        let result = response.results.pop().ok_or(ClientError::Decode)?;
        check(result.error_code, result.error_message.as_ref()).map(|()| result.configs)
    }

    /// Changes several settings of a group atomically. `None` returns to the broker's default. The group need not exist.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn prepare(client: &Client) -> Result<(), ClientError> {
    /// // The share group is to deliver the records from before its first member too.
    /// client.alter_group_configs("mailers", &[("share.auto.offset.reset", Some("earliest"))]).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The broker rejects one of the changes or is unreachable.
    pub async fn alter_group_configs(
        &self,
        group: &str,
        changes: &[(&str, Option<&str>)],
    ) -> Result<(), ClientError> {
        self.send_configs(GROUP, group, changes, false).await
    }

    /// Changes the settings of a resource of any type, or only validates that.
    ///
    /// # Errors
    /// The broker rejects one of the changes or is unreachable.
    #[doc(hidden)]
    pub async fn send_configs(
        &self,
        resource_type: i8,
        resource: &str,
        changes: &[(&str, Option<&str>)],
        validate_only: bool,
    ) -> Result<(), ClientError> {
        outlined(async move {
            // Only the broker itself can check the files of its key stores and trust stores.
            let own_address =
                match resource_type == BROKER && changes.iter().any(|(name, _)| name.contains(".ssl.")) {
                    true => {
                        let brokers = self.ask_metadata(about([].into_iter(), false)).await?.brokers;
                        let own = brokers.iter().find(|broker| resource.parse() == Ok(broker.node_id));
                        own.map(|broker| join_address(&broker.host, broker.port))
                    }
                    false => None,
                };
            let (set, delete) = (0, 1);
            let configs = changes.iter().map(|&(name, value)| AlterableConfig {
                name: Str::from(name),
                config_operation: if value.is_some() { set } else { delete },
                value: value.map(Str::from),
            });
            let resource = AlterConfigsResource {
                resource_type,
                resource_name: Str::from(resource),
                configs: configs.collect(),
            };
            let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only };
            let response: IncrementalAlterConfigsResponse = match own_address {
                Some(address) => {
                    self.connect(&address).await?.call(ApiKey::IncrementalAlterConfigs, &request).await?
                }
                None => self.call(ApiKey::IncrementalAlterConfigs, &request).await?,
            };
            response.responses.iter().try_for_each(|r| check(r.error_code, r.error_message.as_ref()))
        })
        .await
    }

    /// Returns the offset of the first record at or after `timestamp`, or -1 if there is none.
    ///
    /// Kafka's special timestamps are supported: -1 for the latest offset, -2 for the earliest, and -3 for the record
    /// with the largest timestamp.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn count(client: &Client, midnight: i64) -> Result<(), ClientError> {
    /// // Count the readings since midnight.
    /// let first = client.list_offset("readings", 0, midnight).await?;
    /// let end = client.list_offset("readings", 0, -1).await?;
    /// println!("{} readings today", if first < 0 { 0 } else { end - first });
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The partition does not exist, or its leader cannot be reached.
    pub async fn list_offset(&self, topic: &str, partition: i32, timestamp: i64) -> Result<i64, ClientError> {
        self.ask_for_offset(topic, partition, timestamp, false).await
    }

    /// For a reader of what `is_committed`, a partition ends where its first open transaction begins.
    pub(crate) async fn ask_for_offset(
        &self,
        topic: &str,
        partition: i32,
        timestamp: i64,
        is_committed: bool,
    ) -> Result<i64, ClientError> {
        let (connection, _) = self.leader(topic, partition).await?;
        let current_leader_epoch = self.leadership(topic, partition).map_or(-1, |(_, epoch)| epoch);
        let asked = ListOffsetsPartition {
            partition_index: partition,
            timestamp,
            current_leader_epoch,
            ..Default::default()
        };
        let topics = vec![ListOffsetsTopic { name: Str::from(topic), partitions: vec![asked] }];
        let request = ListOffsetsRequest {
            replica_id: -1,
            isolation_level: is_committed.into(),
            topics,
            ..Default::default()
        };
        let asked = connection.call(ApiKey::ListOffsets, &request).await;
        let answered = asked.and_then(|response: ListOffsetsResponse| {
            let answer =
                response.topics.first().and_then(|t| t.partitions.first()).ok_or(ClientError::Decode)?;
            check(answer.error_code, None)?;
            Ok(answer.offset)
        });
        self.doubt(topic, answered)
    }

    /// The same for a reader, whose poll may be dropped meanwhile: the next one takes the answer.
    pub(crate) async fn find_offset(
        &self,
        topic: &str,
        partition: i32,
        timestamp: i64,
        is_committed: bool,
    ) -> Result<i64, ClientError> {
        outlined(async move {
            let (client, asked) = (self.clone(), topic.to_owned());
            let call =
                || async move { client.ask_for_offset(&asked, partition, timestamp, is_committed).await };
            self.0.offsets.ask(self.env(), (topic.to_owned(), partition, timestamp, is_committed), call).await
        })
        .await
    }

    /// Deletes the records before `offset` and returns the new log start offset.
    ///
    /// An `offset` of -1 stands for the high watermark.
    ///
    /// ```no_run
    /// # use ottla_client::{Client, ClientError};
    /// # async fn free(client: &Client, archived: i64) -> Result<(), ClientError> {
    /// // Delete the records that have been archived.
    /// let start = client.delete_records("visits", 0, archived).await?;
    /// println!("visits-0 begins at offset {start}");
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// The partition's leader rejects the request or is unreachable.
    pub async fn delete_records(&self, topic: &str, partition: i32, offset: i64) -> Result<i64, ClientError> {
        let (connection, _) = self.leader(topic, partition).await?;
        let partitions = vec![DeleteRecordsPartition { partition_index: partition, offset }];
        let topics = vec![DeleteRecordsTopic { name: Str::from(topic), partitions }];
        let request = DeleteRecordsRequest { topics, timeout_ms: TIMEOUT.as_millis() as i32 };
        let asked = connection.call(ApiKey::DeleteRecords, &request).await;
        let answered = asked.and_then(|response: DeleteRecordsResponse| {
            let answer =
                response.topics.first().and_then(|t| t.partitions.first()).ok_or(ClientError::Decode)?;
            check(answer.error_code, None)?;
            Ok(answer.low_watermark)
        });
        self.doubt(topic, answered)
    }
}
