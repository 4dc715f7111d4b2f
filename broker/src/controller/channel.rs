//! A broker's channel to the active controller. Requests are handled in process if this node is the active
//! controller, and sent over the network otherwise.

use std::{
    collections::BTreeSet,
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
    time::Duration,
};

use ottla_client::ClientError;
use ottla_core::controller::store::Change;
use ottla_core::{
    controller::{
        FeatureChange, NewTopic, Refusal,
        brokers::{Heartbeat, HeartbeatReply, Registration},
        elections::Proposal,
        partitions::Outage,
        records::{self, Endpoint},
        retention_defaults::RetentionValues,
        version,
    },
    env::{Env, until},
    errors::ErrorCode,
    health::report::{Message as _, Report},
    types::{BrokerEpoch, NodeId, PartitionId, Uuid},
};
use ottla_net::messages::generated::change_store::{ChangeStoreRequest, ChangeStoreResponse};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            allocate_producer_ids::{AllocateProducerIdsRequest, AllocateProducerIdsResponse},
            alter_partition::{
                AlterPartitionRequest, AlterPartitionResponse,
                request::{BrokerState, PartitionData, TopicData},
            },
            assign_replicas_to_dirs::{
                AssignReplicasToDirsRequest, AssignReplicasToDirsResponse, request as dirs,
            },
            broker_heartbeat::{BrokerHeartbeatRequest, BrokerHeartbeatResponse},
            broker_registration::{
                BrokerRegistrationRequest, BrokerRegistrationResponse,
                request::{Feature, InDoubt, Listener},
            },
            create_topics::{
                CreateTopicsRequest, CreateTopicsResponse,
                request::{CreatableTopic, CreatableTopicConfig},
                response::CreatableTopicResult,
            },
            report_health::{ReportHealthRequest, ReportHealthResponse},
            update_features::{UpdateFeaturesRequest, UpdateFeaturesResponse, request::FeatureUpdateKey},
        },
    },
    wire::{Message, Str},
};

use super::{Controller, isolation::Isolation, reach::Connectivity};
use crate::{
    common::{
        peers::{ConnectionPurpose, Peers},
        topology::address,
    },
    quorum::Quorum,
    security::setup::NodeSecurity,
};

/// The directory ids by which `AssignReplicasToDirs` reports an outage. Kafka reserves the first hundred, and
/// 1 means "lost".
pub(crate) const OUTAGES: [(Outage, Uuid); 2] =
    [(Outage::UntilRestart, Uuid(1u128.to_be_bytes())), (Outage::Temporary, Uuid(99u128.to_be_bytes()))];

/// The feature with which a broker advertises the kinds of metadata record that it supports.
pub(crate) const METADATA_KINDS: &str = "ottla.metadata.records";
/// The timeout for requests to the controller.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// How often a pending request checks whether the active controller has changed.
const LEADER_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A broker's connections to the controller and other brokers, and its registration state.
pub(crate) struct Channel<E: Env> {
    pub(super) env: E,
    pub(crate) node: NodeId,
    pub(crate) quorum: Arc<Quorum<E>>,
    /// The local controller, used while it is the active one.
    pub(crate) local: Controller<E>,
    /// The connections to controllers.
    peers: Peers<E>,
    /// The connections to brokers, whose listener may have different security settings.
    pub(crate) brokers: Peers<E>,
    /// The listener on which brokers reach each other.
    pub(crate) inter_broker: String,
    /// The broker epoch, -1 before this broker is registered.
    epoch: AtomicI64,
    pub(crate) reach: Connectivity,
    pub(crate) isolation: Isolation,
}

impl<E: Env> Channel<E> {
    pub(crate) fn new(
        env: E,
        node: NodeId,
        inter_broker: String,
        quorum: Arc<Quorum<E>>,
        local: Controller<E>,
        security: &NodeSecurity,
    ) -> Arc<Channel<E>> {
        let [peers, brokers] =
            [&security.to_controllers, &security.to_brokers].map(|to| Peers::new(env.clone(), to.clone()));
        let (epoch, reach) = ((-1).into(), Connectivity::default());
        let isolation = Isolation::default();
        Arc::new(Channel { env, node, quorum, local, peers, brokers, inter_broker, epoch, reach, isolation })
    }

    /// The broker epoch, -1 before this broker is registered.
    pub(crate) fn epoch(&self) -> BrokerEpoch {
        BrokerEpoch(self.epoch.load(Ordering::Relaxed))
    }

    /// Sets the epoch in which this broker is registered.
    pub(crate) fn set_epoch(&self, epoch: BrokerEpoch) {
        self.epoch.store(epoch.0, Ordering::Relaxed);
    }

    /// Returns the inter-broker address of `node`.
    pub(crate) fn address_of(&self, node: NodeId) -> Option<String> {
        let image = self.quorum.image();
        let endpoint = image.broker(node)?.endpoint(&self.inter_broker)?;
        Some(address(&endpoint.host, endpoint.port as u16))
    }

    /// How long the last request of this broker to the controller took, if it was sent.
    pub(crate) fn round_trip(&self) -> Option<Duration> {
        let address = self.quorum.leader_address()?;
        let ms = self.peers.round_trip_ms(&address, ConnectionPurpose::Broker);
        u64::try_from(ms).ok().map(Duration::from_millis)
    }

    /// Returns once the connection to the current controller has ended; never if the controller is in this
    /// process.
    pub(crate) async fn disconnected(&self) {
        let address = self.quorum.leader_address().filter(|_| !self.quorum.controller.is_active());
        match address.and_then(|address| self.peers.latest(&address, ConnectionPurpose::Broker)) {
            Some(connection) => connection.closed().await,
            None => std::future::pending().await,
        }
    }

    /// Closes the connection for registrations and heartbeats, so that the next request opens a new one.
    pub(crate) fn reconnect(&self) {
        let address = self.quorum.leader_address();
        if let Some(connection) = address.and_then(|at| self.peers.latest(&at, ConnectionPurpose::Broker)) {
            connection.close();
        }
    }

    /// Stops sending requests.
    pub(crate) fn close(&self) {
        self.peers.close();
        self.brokers.close();
    }

    /// The controller, if it is active in this process.
    fn active_here(&self) -> Option<&Controller<E>> {
        self.quorum.controller.is_active().then_some(&self.local)
    }

    /// Sends a request to the active controller on another node.
    ///
    /// # Errors
    /// No controller is known, or the controller does not respond.
    pub(crate) async fn ask<Q: Message, A: Message>(
        &self,
        key: ApiKey,
        request: &Q,
        purpose: ConnectionPurpose,
    ) -> Result<A, ClientError> {
        let not_known = || ClientError::Broker(ErrorCode::NotController, "the quorum has no leader".into());
        let address = self.quorum.leader_address().ok_or_else(not_known)?;
        self.peers.ask(&address, purpose, key, request, REQUEST_TIMEOUT).await
    }

    /// Forwards a client's request to the active controller. If `is_restricted` is set, the request is not
    /// sent to a controller whose release would ignore ACLs.
    pub(crate) async fn forward<Q: Message, A: Message>(
        &self,
        envelope: &Q,
        is_restricted: bool,
    ) -> Result<A, ClientError> {
        let address = self
            .quorum
            .leader_address()
            .ok_or_else(|| ClientError::Connect("the quorum has no leader".into()))?;
        if is_restricted {
            self.peers
                .serves(&address, ConnectionPurpose::Forward, ApiKey::CreateAcls, REQUEST_TIMEOUT)
                .await?;
        }
        self.peers
            .ask(&address, ConnectionPurpose::Forward, ApiKey::Envelope, envelope, REQUEST_TIMEOUT)
            .await
    }

    /// Sends a request to another broker. `Api::is_sent_by_nodes` must list the API, or that broker treats
    /// the connection as a client's.
    ///
    /// # Errors
    /// The broker is unknown or unreachable, or the request times out.
    pub(crate) async fn ask_broker<Q: Message, A: Message>(
        &self,
        node: NodeId,
        purpose: ConnectionPurpose,
        key: ApiKey,
        request: &Q,
        within: Duration,
    ) -> Result<A, ClientError> {
        let not_known = || ClientError::Connect(format!("broker {node} is not known"));
        let address = self.address_of(node).ok_or_else(not_known)?;
        self.brokers.ask(&address, purpose, key, request, within).await
    }

    /// Sends a request to the controller, and abandons it if another controller is elected. A controller that
    /// has lost power never responds, and its successor would fence this broker during the wait.
    async fn ask_as_broker<Q: Message, A: Message>(&self, key: ApiKey, request: &Q) -> Result<A, ErrorCode> {
        self.unless_replaced(self.ask(key, request, ConnectionPurpose::Broker)).await
    }

    async fn unless_replaced<A>(
        &self,
        call: impl Future<Output = Result<A, ClientError>>,
    ) -> Result<A, ErrorCode> {
        let asked = self.quorum.leader().1;
        let replaced = async {
            while self.quorum.leader().1.is_none_or(|leader| Some(leader) == asked) {
                self.env.sleep(LEADER_POLL_INTERVAL).await;
            }
        };
        until(replaced, call).await.and_then(Result::ok).ok_or(ErrorCode::NotController)
    }

    /// Registers this broker; returns its epoch.
    ///
    /// # Errors
    /// The controller rejects the registration or is unreachable.
    pub(crate) async fn register(&self, registration: &Registration) -> Result<BrokerEpoch, ErrorCode> {
        if let Some(local) = self.active_here() {
            return local.register(registration).await;
        }
        let listener = |e: &Endpoint| Listener {
            name: Str::from(e.listener.clone()),
            host: Str::from(e.host.clone()),
            port: e.port as u16,
            security_protocol: e.security_protocol as i16,
        };
        let doubted = registration.in_doubt.iter().zip(&registration.damaged);
        let in_doubt = doubted.map(|((topic_id, partitions), (_, damaged))| InDoubt {
            topic_id: *topic_id,
            partitions: partitions.clone(),
            damaged: damaged.clone(),
        });
        let cluster = self.quorum.cluster_id().map(|id| id.to_string());
        let request = BrokerRegistrationRequest {
            broker_id: registration.node,
            cluster_id: Str::from(cluster.unwrap_or_default()),
            incarnation_id: registration.incarnation,
            listeners: registration.endpoints.iter().map(listener).collect(),
            rack: registration.rack.clone().map(Str::from),
            log_dirs: registration.directories.clone(),
            previous_broker_epoch: registration.previous_epoch.0,
            in_doubt: in_doubt.collect(),
            founder: self.quorum.founder(),
            features: vec![
                Feature {
                    name: Str::from(METADATA_KINDS),
                    min_supported_version: 1,
                    max_supported_version: registration.newest_kind as i16,
                },
                Feature {
                    name: Str::from(records::Feature::VERSION),
                    min_supported_version: 1,
                    max_supported_version: records::Feature::VERSION_MAX,
                },
            ],
            ..Default::default()
        };
        let response: BrokerRegistrationResponse =
            self.ask_as_broker(ApiKey::BrokerRegistration, &request).await?;
        check(response.error_code)?;
        Ok(BrokerEpoch(response.broker_epoch))
    }

    /// Sends this broker's heartbeat to the controller.
    ///
    /// # Errors
    /// The controller does not know this registration, or is unreachable.
    pub(crate) async fn heartbeat(&self, beat: &Heartbeat) -> Result<HeartbeatReply, ErrorCode> {
        let retention = RetentionValues::stated_in(&self.local.given_config());
        if let Some(local) = self.active_here() {
            return local.heartbeat(beat, Some(&retention)).await;
        }
        let request = BrokerHeartbeatRequest {
            broker_id: beat.node.0,
            broker_epoch: beat.epoch.0,
            current_metadata_offset: beat.metadata_offset,
            want_fence: beat.wants_fence,
            want_shut_down: beat.wants_shutdown,
            is_disk_full: beat.is_disk_full,
            wall_clock_ms: beat.wall.map_or(-1, |wall| wall.0),
            doubted_ms: beat.doubted_ms,
            round_trip_ms: beat.round_trip.map_or(-1, |took| took.as_millis() as i32),
            newest_kind: beat.newest_kind,
            retention: Some(Str::from(retention.to_string())),
            ..Default::default()
        };
        let response: BrokerHeartbeatResponse = self.ask_as_broker(ApiKey::BrokerHeartbeat, &request).await?;
        check(response.error_code)?;
        Ok(HeartbeatReply {
            is_caught_up: response.is_caught_up,
            is_fenced: response.is_fenced,
            should_shut_down: response.should_shut_down,
            clock_skew_ms: Some(response.clock_skew_ms).filter(|ms| *ms != i64::MIN),
            doubted_ms: Some(response.doubted_ms).filter(|ms| 0 <= *ms),
        })
    }

    /// Reports this broker's health.
    ///
    /// # Errors
    /// The controller does not know this registration, or is unreachable.
    pub(crate) async fn report_health(&self, report: &Report) -> Result<(), ErrorCode> {
        if let Some(local) = self.active_here() {
            return local.supervisor.review(Some((self.node, report))).await;
        }
        let request = ReportHealthRequest { broker_id: self.node.0, report: report.encode_to_vec().into() };
        let response: ReportHealthResponse =
            self.unless_replaced(self.ask(ApiKey::ReportHealth, &request, ConnectionPurpose::Health)).await?;
        check(response.error_code)
    }

    /// Asks the controller to commit an object store change. The local metadata may not reflect it yet on
    /// return.
    pub(crate) async fn change_store(&self, change: &Change) -> Result<(), String> {
        if let Some(local) = self.active_here() {
            return local.change_store(change).await.map_err(|refusal| refusal.message);
        }
        let request = ChangeStoreRequest { broker_id: self.node.0, change: change.encode_to_vec().into() };
        let asked = self.ask(ApiKey::ChangeStore, &request, ConnectionPurpose::Backup).await;
        let check = |r: ChangeStoreResponse| ottla_client::check(r.error_code, r.error_message.as_ref());
        asked.and_then(check).map_err(|e| e.to_string())
    }

    /// Proposes new in-sync sets. Returns an error code for each proposal.
    ///
    /// # Errors
    /// The controller rejects the whole request or is unreachable.
    pub(crate) async fn propose(&self, proposals: &[Proposal]) -> Result<Vec<ErrorCode>, ErrorCode> {
        if let Some(local) = self.active_here() {
            let outcomes = local.propose(self.node, self.epoch(), proposals).await?;
            return Ok(outcomes
                .into_iter()
                .map(|outcome| outcome.err().unwrap_or(ErrorCode::None))
                .collect());
        }
        let mut topics: Vec<TopicData> = Vec::new();
        for proposal in proposals {
            if topics.last().is_none_or(|topic| topic.topic_id != proposal.topic) {
                topics.push(TopicData { topic_id: proposal.topic, partitions: Vec::new() });
            }
            let state = |(broker_id, broker_epoch): &(i32, BrokerEpoch)| BrokerState {
                broker_id: *broker_id,
                broker_epoch: broker_epoch.0,
            };
            topics.last_mut().expect("the topic entry was just pushed").partitions.push(PartitionData {
                partition_index: proposal.index.0,
                leader_epoch: proposal.leader_epoch.0,
                new_isr_with_epochs: proposal.in_sync.iter().map(state).collect(),
                partition_epoch: proposal.partition_epoch.0,
                ..PartitionData::default()
            });
        }
        let request = AlterPartitionRequest { broker_id: self.node.0, broker_epoch: self.epoch().0, topics };
        let response: AlterPartitionResponse = self.ask_as_broker(ApiKey::AlterPartition, &request).await?;
        check(response.error_code)?;
        let answers = response.topics.iter().flat_map(|topic| &topic.partitions);
        Ok(answers.map(|answer| ErrorCode::from_code(answer.error_code)).collect())
    }

    /// Leaves the in-sync sets of partitions whose log directory cannot be used.
    ///
    /// # Errors
    /// The controller does not know this broker, or is unreachable.
    pub(crate) async fn withdraw(
        &self,
        partitions: &BTreeSet<PartitionId>,
        outage: Outage,
    ) -> Result<(), ErrorCode> {
        if let Some(local) = self.active_here() {
            return local.withdraw(self.node, self.epoch(), partitions, outage).await;
        }
        let mut topics: Vec<dirs::TopicData> = Vec::new();
        for PartitionId { topic, index } in partitions {
            if topics.last().is_none_or(|last| last.topic_id != *topic) {
                topics.push(dirs::TopicData { topic_id: *topic, partitions: Vec::new() });
            }
            topics
                .last_mut()
                .expect("the topic entry was just pushed")
                .partitions
                .push(dirs::PartitionData { partition_index: index.0 });
        }
        let (_, id) = OUTAGES.into_iter().find(|(known, _)| *known == outage).expect("each outage has an id");
        let directories = vec![dirs::DirectoryData { id, topics }];
        let request =
            AssignReplicasToDirsRequest { broker_id: self.node.0, broker_epoch: self.epoch().0, directories };
        let response: AssignReplicasToDirsResponse =
            self.ask_as_broker(ApiKey::AssignReplicasToDirs, &request).await?;
        check(response.error_code)
    }

    /// Allocates a block of unique producer ids.
    ///
    /// # Errors
    /// The controller does not know this broker, or is unreachable.
    pub(crate) async fn producer_ids(&self) -> Result<Range<i64>, ErrorCode> {
        if let Some(local) = self.active_here() {
            return local.producer_ids(self.node, self.epoch()).await;
        }
        let request = AllocateProducerIdsRequest { broker_id: self.node.0, broker_epoch: self.epoch().0 };
        let response: AllocateProducerIdsResponse =
            self.ask_as_broker(ApiKey::AllocateProducerIds, &request).await?;
        check(response.error_code)?;
        let first = response.producer_id_start;
        Ok(first..first + i64::from(response.producer_id_len))
    }

    /// Raises `ottla.version` to the lowest level at which brokers serve.
    ///
    /// # Errors
    /// A node runs an earlier release, or the controller is unreachable.
    pub(crate) async fn raise_format(&self) -> Result<(), String> {
        let name = records::Feature::VERSION;
        let level = version::SERVED_MIN;
        if let Some(local) = self.active_here() {
            let change = FeatureChange { name: name.into(), level, may_lower: false };
            return local.update_features(&[change], false).await.map_err(|refusal| refusal.message);
        }
        let update =
            FeatureUpdateKey { feature: name.into(), max_version_level: level, ..Default::default() };
        let request = UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() };
        let asked = self.ask(ApiKey::UpdateFeatures, &request, ConnectionPurpose::Forward).await;
        let check = |r: UpdateFeaturesResponse| ottla_client::check(r.error_code, r.error_message.as_ref());
        asked.and_then(check).map_err(|e| e.to_string())
    }

    /// Creates topics, and returns a result for each.
    pub(crate) async fn create_topics(&self, new: Vec<(NewTopic, Uuid)>) -> Vec<Result<(), Refusal>> {
        if let Some(local) = self.active_here() {
            let created = local.create_topics(&new, false).await;
            return created.into_iter().map(|made| made.map(|_| ())).collect();
        }
        let topic = |(new, _): &(NewTopic, Uuid)| CreatableTopic {
            name: Str::from(new.name.clone()),
            num_partitions: new.partitions,
            replication_factor: new.replication_factor,
            configs: new.configs.iter().map(creatable_config).collect(),
            ..CreatableTopic::default()
        };
        let request = CreateTopicsRequest {
            topics: new.iter().map(topic).collect(),
            timeout_ms: 5_000,
            validate_only: false,
        };
        let asked: Result<CreateTopicsResponse, _> =
            self.ask(ApiKey::CreateTopics, &request, ConnectionPurpose::Forward).await;
        let failed = |why: String| Refusal { code: ErrorCode::NotController, message: why };
        match asked {
            Err(e) => new.iter().map(|_| Err(failed(e.to_string()))).collect(),
            Ok(response) => response.topics.into_iter().map(outcome).collect(),
        }
    }
}

fn check(error_code: i16) -> Result<(), ErrorCode> {
    match ErrorCode::from_code(error_code) {
        ErrorCode::None => Ok(()),
        code => Err(code),
    }
}

fn creatable_config((name, value): &(String, Option<String>)) -> CreatableTopicConfig {
    CreatableTopicConfig { name: Str::from(name.clone()), value: value.clone().map(Str::from) }
}

/// Converts the controller's response for one topic to a result.
fn outcome(topic: CreatableTopicResult) -> Result<(), Refusal> {
    let message = topic.error_message.map(|m| m.to_string()).unwrap_or_default();
    check(topic.error_code).map_err(|code| Refusal { code, message })
}
