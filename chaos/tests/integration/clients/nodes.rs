//! A simulated cluster of three, and what the tests ask of it.

use std::{future::Future, sync::Arc, time::Duration};

use bytes::Bytes;
use ottla_chaos::serve;
use ottla_client::{
    Client, ClientConfig,
    connection::Connection,
    consumer::{Consumer, ConsumerConfig, Position},
    producer::{Producer, ProducerRecord},
};
use ottla_core::{config::BrokerConfig, env::Env};
use ottla_sim::{SimEnv, World};

pub(crate) const NODES: [&str; 3] = ["b1", "b2", "b3"];
pub(crate) const ALL: &str = "b1:9092,b2:9092,b3:9092";
/// `broker.session.timeout.ms`.
pub(crate) const SESSION: Duration = Duration::from_secs(2);

pub(crate) fn start(world: &World, node: usize, min_in_sync: usize) {
    start_with(world, node, min_in_sync, 9093, &[]);
}

/// Starts a node with more settings, in a cluster whose controllers all listen on this port.
pub(crate) fn start_with(
    world: &World,
    node: usize,
    min_in_sync: usize,
    port: u16,
    settings: &[(&str, &str)],
) {
    let env = world.boot(NODES[node - 1]);
    world.spawn(NODES[node - 1], serve(env, config(node, min_in_sync, port, settings)));
}

/// A node's settings.
pub(crate) fn config(node: usize, min_in_sync: usize, port: u16, more: &[(&str, &str)]) -> BrokerConfig {
    let name = NODES[node - 1];
    let listeners = format!("PLAINTEXT://{name}:9092,CONTROLLER://{name}:{port}");
    let mut config = BrokerConfig::default();
    for (name, value) in [
        ("node.id", &*node.to_string()),
        ("controller.quorum.voters", &*format!("1@b1:{port},2@b2:{port},3@b3:{port}")),
        ("listeners", &*listeners),
        ("log.dirs", "data"),
        ("ottla.http.listener", ""),
        ("default.replication.factor", "3"),
        ("min.insync.replicas", &*min_in_sync.to_string()),
        ("offsets.topic.num.partitions", "1"),
        ("broker.session.timeout.ms", "2000"),
        ("broker.heartbeat.interval.ms", "500"),
        ("log.retention.check.interval.ms", "1000"),
        ("offsets.retention.check.interval.ms", "1000"),
    ]
    .iter()
    .chain(more)
    {
        config.set(name, value).expect("it is legal");
    }
    config
}

/// A cluster of three with a topic `t` of six partitions, and a client of it.
pub(crate) async fn cluster(world: &World, min_in_sync: usize) -> Client<SimEnv> {
    (1..=3).for_each(|node| start(world, node, min_in_sync));
    let env = world.boot("client");
    let client = Client::new(env.clone(), ClientConfig::new(ALL));
    all_are_in(&client).await;
    let deadline = env.now() + Duration::from_secs(30);
    client.retry(deadline, || client.create_topic("t", 6, 3, &[])).await.expect("it is made");
    client
}

pub(crate) async fn all_are_in(client: &Client<SimEnv>) {
    let are_in = || async {
        let cluster = client.describe_cluster().await;
        cluster.is_ok_and(|cluster| cluster.brokers.iter().filter(|broker| !broker.is_fenced).count() == 3)
    };
    until_so(client.env(), Duration::from_secs(30), "all brokers are in", are_in).await;
}

/// The controller, a leader of some partitions of `t`, and the third node.
pub(crate) async fn roles(client: &Client<SimEnv>) -> [i32; 3] {
    let controller = controller(client).await;
    let topic = client.describe_topics(Some(&["t"])).await.expect("it answers").topics.remove(0);
    let leaders = topic.partitions.iter().map(|partition| partition.leader_id);
    let leader = leaders.filter(|node| (1..=3).contains(node) && *node != controller).min();
    let leader = leader.expect("another node than the controller leads something");
    [controller, leader, 6 - controller - leader]
}

pub(crate) async fn connect(client: &Client<SimEnv>, node: i32) -> Arc<Connection<SimEnv>> {
    let address = format!("b{node}:9092");
    Connection::open(client.env(), &address, &ClientConfig::new(&address)).await.expect("it listens")
}

pub(crate) async fn controller(client: &Client<SimEnv>) -> i32 {
    let mut known = Vec::new();
    if let Ok(quorum) = client.describe_quorum().await {
        known.push(quorum);
    }
    // A broker that reaches no controller says so: the others are asked.
    let others: &[i32] = if known.is_empty() { &[1, 2, 3] } else { &[] };
    for node in others {
        let asked = Client::new(client.env().clone(), ClientConfig::new(&format!("b{node}:9092")));
        known.extend(asked.describe_quorum().await);
    }
    let leaders = known.iter().map(|quorum| &quorum.topics[0].partitions[0]);
    leaders.max_by_key(|leader| leader.leader_epoch).expect("a broker knows a controller").leader_id
}

/// Waits until something is so, for at most `within`.
pub(crate) async fn until_so<F: Future<Output = bool>>(
    env: &SimEnv,
    within: Duration,
    what: &str,
    mut is_so: impl FnMut() -> F,
) {
    let deadline = env.now() + within;
    while !is_so().await {
        assert!(env.now() < deadline, "not within {within:?}: {what}");
        env.sleep(Duration::from_millis(50)).await;
    }
}

/// Writes a record, and returns once every replica in sync has it. The producer's tasks belong to the client's node, and end
/// with it.
pub(crate) async fn write(
    world: &World,
    producer: &Producer<SimEnv>,
    topic: &str,
    partition: i32,
    value: &str,
) {
    let (producer, (written, is_written)) = (producer.clone(), tokio::sync::oneshot::channel());
    let record = ProducerRecord {
        topic: topic.to_owned(),
        partition: Some(partition),
        value: Some(Bytes::copy_from_slice(value.as_bytes())),
        ..ProducerRecord::default()
    };
    world.spawn("client", async move {
        let _ = written.send(producer.deliver(record).await);
    });
    is_written.await.expect("the client lives").expect("it is acknowledged");
}

/// The values of a partition's records from its start on, as many as there are by now.
pub(crate) async fn read(client: &Client<SimEnv>, topic: &str, partition: i32) -> Vec<String> {
    // A new client knows no earlier leader.
    let client = Client::new(client.env().clone(), ClientConfig::new(ALL));
    let mut consumer = Consumer::new(client, ConsumerConfig::default());
    consumer.assign(topic, partition, Position::Earliest).await.expect("it has a leader");
    let mut values = Vec::new();
    while let Some(record) = consumer.next().await.expect("it can be read") {
        values.push(String::from_utf8(record.value.expect("a value").to_vec()).expect("text"));
    }
    values
}

/// The leader of each partition of a topic, -1 for none, and how many replicas are in sync.
pub(crate) async fn leaders(client: &Client<SimEnv>, topic: &str) -> Vec<(i32, usize)> {
    let Ok(mut answer) = client.describe_topics(Some(&[topic])).await else { return Vec::new() };
    let mut partitions = answer.topics.remove(0).partitions;
    partitions.sort_by_key(|partition| partition.partition_index);
    partitions.iter().map(|partition| (partition.leader_id, partition.isr_nodes.len())).collect()
}

/// Waits until all replicas of `t` are in sync.
pub(crate) async fn all_are_in_sync(client: &Client<SimEnv>) {
    let are_in_sync = || async {
        let leaders = leaders(client, "t").await;
        !leaders.is_empty() && leaders.iter().all(|(leader, in_sync)| *leader != -1 && *in_sync == 3)
    };
    until_so(client.env(), Duration::from_secs(90), "all are in sync", are_in_sync).await;
}
