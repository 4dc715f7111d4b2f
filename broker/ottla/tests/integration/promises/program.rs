//! A program of the day of storage format 1: it uses every public item of `ottla-client` with the types that each had, and
//! is never changed, except that new items are added. That it compiles is half of the promise.
// A later release may add variants, which `_` stands for; and what reads worse today was right that day.
#![allow(unreachable_patterns, deprecated, clippy::all)]

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use ottla_client::{
    Client, ClientConfig, ClientError, TopicInfo,
    assignor::{self, Assignor, Partitions},
    backoff::Backoff,
    check,
    cluster_admin::{Outcome, Place},
    connection::Connection,
    consumer::{Consumer, ConsumerConfig, ConsumerRecord, Position},
    group::{Change, GroupConfig, GroupConsumer, Listener, Protocol},
    group_admin::{GroupDescription, GroupMember, Offsets},
    partitioner,
    producer::{Delivery, DeliveryReport, Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::{env::Env, errors::ErrorCode, record::Codec, types::Uuid};
use ottla_net::{
    env::TokioEnv,
    messages::{
        ApiKey,
        generated::{
            describe_cluster::DescribeClusterResponse,
            describe_configs::response::DescribeConfigsResourceResult,
            describe_quorum::DescribeQuorumResponse,
            list_groups::response::ListedGroup,
            list_partition_reassignments::response::OngoingPartitionReassignment,
            metadata::{MetadataRequest, MetadataResponse},
        },
    },
};

type Done = Result<(), ClientError>;

const TOPIC: &str = "program";

/// Uses a running broker at `bootstrap`.
pub(crate) async fn run(env: TokioEnv, bootstrap: &str) -> Done {
    without_a_broker();
    let mut config: ClientConfig = ClientConfig::new(bootstrap);
    let addresses: &Vec<String> = &config.bootstrap;
    assert_eq!(addresses.len(), 1);
    config.client_id = String::from("program");
    config.request_timeout = Duration::from_secs(20);
    config.retry_backoff = Duration::from_millis(10);
    config.retry_backoff_max = Duration::from_millis(200);
    let client: Client<TokioEnv> = Client::new(env, config);
    topics(&client).await?;
    let delivered: Delivery = produces(&client).await?;
    consumes(&client, delivered).await?;
    for protocol in [Protocol::Classic, Protocol::Consumer] {
        reads_in_a_group(&client, protocol).await?;
    }
    operates(&client).await?;
    calls(&client, bootstrap).await
}

fn without_a_broker() {
    let errors: [ClientError; 6] = [
        ClientError::Connect(String::from("why")),
        ClientError::Disconnected,
        ClientError::Timeout,
        ClientError::Broker(ErrorCode::NotLeaderOrFollower, String::new()),
        ClientError::Decode,
        ClientError::Unsupported(ApiKey::Fetch),
    ];
    let may_pass: Vec<bool> = errors.iter().map(ClientError::is_retriable).collect();
    assert_eq!(may_pass, [true, true, true, true, false, false]);
    let as_any: Box<dyn std::error::Error + Send + Sync> = Box::new(errors[0].clone());
    assert!(!as_any.to_string().is_empty());
    assert_eq!(check(0, None), Ok(()));
    assert!(matches!(check(6, None), Err(ClientError::Broker(ErrorCode::NotLeaderOrFollower, _))));

    let hash: u32 = partitioner::murmur2(b"21");
    assert_eq!(hash as i32, -973_932_308);
    let partition: i32 = partitioner::partition_of(b"21", 7);
    assert_eq!(partition, 3);

    let names: [&'static str; 2] = [Assignor::Range.name(), Assignor::RoundRobin.name()];
    assert_eq!(names.map(Assignor::by_name), [Some(Assignor::Range), Some(Assignor::RoundRobin)]);
    let members = BTreeMap::from([(String::from("m"), BTreeSet::from([String::from("t")]))]);
    let counts = BTreeMap::from([(String::from("t"), 2)]);
    let shared: BTreeMap<String, Partitions> = Assignor::default().assign(&members, &counts);
    let wanted: Partitions = BTreeMap::from([(String::from("t"), vec![0, 1])]);
    assert_eq!(shared["m"], wanted);
    let subscription: Bytes = assignor::subscription(&[String::from("t")]);
    let subscribed: Result<BTreeSet<String>, ClientError> = assignor::subscribed(&subscription);
    assert_eq!(subscribed, Ok(BTreeSet::from([String::from("t")])));
    let assigned: Result<Partitions, ClientError> = assignor::assigned(&assignor::assignment(&wanted));
    assert_eq!(assigned, Ok(wanted));
}

async fn topics(client: &Client<TokioEnv>) -> Done {
    let settings: [(String, String); 1] = [(String::from("segment.ms"), String::from("60000"))];
    client.create_topic(TOPIC, 1, 1, &settings).await?;
    client.create_partitions(TOPIC, 2).await?;
    client.alter_topic_config(TOPIC, "retention.ms", Some("-1")).await?;
    client.alter_topic_config(TOPIC, "segment.ms", None).await?;
    let configs: Vec<DescribeConfigsResourceResult> = client.topic_configs(TOPIC).await?;
    assert!(configs.iter().any(|c| *c.name == *"retention.ms" && c.value.as_deref() == Some("-1")));
    let described: MetadataResponse = client.describe_topics(Some(&[TOPIC])).await?;
    assert_eq!(described.topics[0].partitions.len(), 2);
    let described: MetadataResponse = client.refresh(&[TOPIC]).await?;
    let info: TopicInfo = client.topic(TOPIC).await?;
    let (id, leaders): (Uuid, Vec<(i32, i32)>) = (info.id, info.leaders);
    assert_eq!((described.topics[0].topic_id, leaders.len()), (id, 2));
    let name: Option<String> = client.topic_name(id).await?;
    assert_eq!(name.as_deref(), Some(TOPIC));
    client.create_topic("short-lived", 1, -1, &[]).await?;
    client.delete_topic("short-lived").await
}

async fn produces(client: &Client<TokioEnv>) -> Result<Delivery, ClientError> {
    let config = ProducerConfig {
        acks: -1,
        linger: Duration::ZERO,
        batch_bytes: 1_000,
        codec: Codec::Lz4,
        idempotent: true,
        delivery_timeout: Duration::from_secs(20),
        buffer_bytes: 1_000_000,
        ..ProducerConfig::default()
    };
    let producer: Producer<TokioEnv> = Producer::new(client.clone(), config);
    let record = ProducerRecord {
        topic: TOPIC.into(),
        partition: Some(1),
        timestamp: Some(1_700_000_000_000),
        key: Some(Bytes::from_static(b"key")),
        value: Some(Bytes::from_static(b"value")),
        headers: vec![(Bytes::from_static(b"header"), None)],
        ..ProducerRecord::default()
    };
    let first: DeliveryReport = producer.send(record.clone()).await?;
    let second: DeliveryReport = producer.clone().send(record).await?;
    _ = producer.flush().await;
    let reports = [first.await.expect("it is told"), second.await.expect("it is told")];
    let [first, second]: [Result<Delivery, ClientError>; 2] = reports;
    let place: (i32, i64) = (first.as_ref().unwrap().partition, first.as_ref().unwrap().offset);
    assert_eq!((place, second?.offset), ((1, 0), 1));
    first
}

async fn consumes(client: &Client<TokioEnv>, delivered: Delivery) -> Done {
    let config = ConsumerConfig {
        min_bytes: 1,
        max_wait: Duration::from_millis(100),
        max_bytes: 1_000_000,
        partition_max_bytes: 1_000_000,
        reset_to_earliest: true,
        check_crcs: true,
        ..ConsumerConfig::default()
    };
    let mut consumer: Consumer<TokioEnv> = Consumer::new(client.clone(), config);
    for (from, at) in [
        (Position::Latest, 2),
        (Position::Timestamp(1_700_000_000_000), 0),
        (Position::Offset(1), 1),
        (Position::Earliest, 0),
    ] {
        consumer.assign(TOPIC, 1, from).await?;
        let position: Option<i64> = consumer.position(TOPIC, 1);
        assert_eq!(position, Some(at), "{from:?}");
    }
    let first: Option<ConsumerRecord> = consumer.next().await?;
    let record = first.expect("a record");
    let place: (&str, i32, i64, i32) = (&record.topic, record.partition, record.offset, record.leader_epoch);
    assert_eq!((place.0, place.1, place.2), (TOPIC, delivered.partition, delivered.offset));
    let contents: (i64, Option<Bytes>, Option<Bytes>) = (record.timestamp, record.key, record.value);
    assert_eq!(contents, (1_700_000_000_000, Some("key".into()), Some("value".into())));
    let headers: Vec<(Bytes, Option<Bytes>)> = record.headers;
    assert_eq!(headers, [("header".into(), None)]);
    let rest: Vec<ConsumerRecord> = consumer.poll_up_to(10).await?;
    assert_eq!(rest.len(), 1);
    assert_eq!(consumer.poll().await?, []);
    consumer.unassign_one(TOPIC, 1);
    consumer.unassign();
    assert_eq!(consumer.position(TOPIC, 1), None);
    Ok(())
}

async fn reads_in_a_group(client: &Client<TokioEnv>, protocol: Protocol) -> Done {
    let name = format!("{protocol:?}");
    let config = GroupConfig {
        group: name.clone(),
        topics: vec![TOPIC.into()],
        pattern: None,
        protocol,
        instance: None,
        assignor: Assignor::RoundRobin,
        remote_assignor: None,
        session_timeout: Duration::from_secs(20),
        rebalance_timeout: Duration::from_secs(20),
        heartbeat_interval: Duration::from_millis(500),
        auto_commit: None,
        from: Position::Earliest,
        fetch: ConsumerConfig { max_wait: Duration::from_millis(100), ..ConsumerConfig::default() },
        ..GroupConfig::new(&name, &[TOPIC])
    };
    let changes: Arc<Mutex<Vec<&'static str>>> = Arc::default();
    let told = changes.clone();
    let listener: Listener = Box::new(move |change: Change<'_>| {
        let (what, partitions): (&'static str, &Partitions) = match change {
            Change::Assigned(partitions) => ("assigned", partitions),
            Change::Revoked(partitions) => ("revoked", partitions),
            Change::Lost(partitions) => ("lost", partitions),
            _ => return,
        };
        if !partitions.is_empty() {
            told.lock().unwrap().push(what);
        }
    });
    let mut member: GroupConsumer<TokioEnv> = GroupConsumer::new(client.clone(), config, listener);
    let mut records: Vec<ConsumerRecord> = member.poll().await?;
    while records.len() < 2 {
        records.extend(member.poll_up_to(1).await?);
    }
    let (id, generation, is_in): (&str, i32, bool) = (member.member(), member.generation(), member.is_in());
    assert!(!id.is_empty() && 0 <= generation && is_in);
    let assigned: &Partitions = member.assignment();
    assert_eq!(assigned[TOPIC].len(), 2);
    let position: Option<i64> = member.position(TOPIC, 1);
    assert_eq!(position, Some(2));
    member.commit().await?;

    let description: GroupDescription = client.describe_group(&name).await?;
    let texts: (&'static str, String, String) = (description.kind, description.state, description.protocol);
    assert_eq!((texts.0, &*texts.1), (&*name.to_lowercase(), "Stable"));
    let members: Vec<GroupMember> = description.members;
    let one = &members[0];
    let _: (&String, &Option<String>, &String) = (&one.id, &one.instance, &one.client_host);
    assert_eq!((&*one.client_id, &one.assigned), ("program", member.assignment()));
    member.leave().await?;
    assert_eq!(changes.lock().unwrap().first(), Some(&"assigned"));

    let committed: Offsets = client.committed(&name).await?;
    assert_eq!(committed.get(&(TOPIC.to_owned(), 1)), Some(&2));
    client.commit_for(&name, &BTreeMap::from([((TOPIC.to_owned(), 1), 1)])).await?;
    assert_eq!(client.committed(&name).await?[&(TOPIC.to_owned(), 1)], 1);
    let listed: Vec<ListedGroup> = client.list_groups().await?;
    assert!(listed.iter().any(|group| *group.group_id == *name));
    client.delete_group(&name).await
}

async fn operates(client: &Client<TokioEnv>) -> Done {
    let cluster: DescribeClusterResponse = client.describe_cluster().await?;
    assert_eq!(cluster.brokers.len(), 1);
    let quorum: DescribeQuorumResponse = client.describe_quorum().await?;
    assert_eq!(quorum.topics[0].partitions[0].current_voters.len(), 1);
    let refused: [Done; 2] = [
        client.add_voter(7, Uuid::ZERO, ("CONTROLLER", "127.0.0.1", 1)).await,
        client.remove_voter(7, Uuid::ZERO).await,
    ];
    assert!(refused.iter().all(|r| matches!(r, Err(ClientError::Broker(ErrorCode::InvalidRequest, _)))));
    let place: Place = (TOPIC.to_owned(), 0);
    let moved: Vec<Outcome> = client.reassign(&[(place.clone(), Some(vec![1]))]).await?;
    assert_eq!(moved, [(place.clone(), Ok(()))]);
    let moving: Vec<(Place, OngoingPartitionReassignment)> = client.reassignments().await?;
    assert!(moving.is_empty());
    let elected: Vec<Outcome> = client.elect(Some(&[place.clone()]), false).await?;
    assert_eq!(elected[0].0, place);
    let end: i64 = client.list_offset(TOPIC, 1, -1).await?;
    let start: i64 = client.delete_records(TOPIC, 1, 1).await?;
    assert_eq!((end, start), (2, 1));
    Ok(())
}

async fn calls(client: &Client<TokioEnv>, bootstrap: &str) -> Done {
    let (env, config): (&TokioEnv, &ClientConfig) = (client.env(), client.config());
    let request = MetadataRequest::default();
    let _: MetadataResponse = client.call(ApiKey::Metadata, &request).await?;
    let deadline = env.now() + Duration::from_secs(20);
    let coordinator: String = client.retry(deadline, || client.find_coordinator("anybody")).await?;
    assert_eq!(coordinator, bootstrap);

    let connection: Arc<Connection<TokioEnv>> = Connection::open(env, &coordinator, config).await?;
    let version: i16 = connection.version(ApiKey::Metadata)?;
    let _: MetadataResponse = connection.call(ApiKey::Metadata, &request).await?;
    let _: MetadataResponse = connection.call_version(ApiKey::Metadata, version, &request).await?;
    let within = Duration::from_secs(20);
    let _: MetadataResponse = connection.call_within(ApiKey::Metadata, version, &request, within).await?;
    let frame = connection.post(ApiKey::Metadata, version, &request, true)?.expect("an answer is expected");
    let frame: Bytes = frame.await.expect("it is told");
    assert!(!frame.is_empty() && !connection.is_closed());
    connection.close();
    assert!(connection.is_closed());

    let mut backoff: Backoff = Backoff::new(config);
    let pause: Duration = backoff.pause(7);
    assert!(pause <= config.retry_backoff_max);
    backoff.wait(env, env.now()).await;
    backoff.reset();
    Ok(())
}
