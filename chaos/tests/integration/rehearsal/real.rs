//! A rehearsal of a real cluster predicts what then happens to it.

use std::{
    collections::BTreeSet,
    fs,
    process::Command,
    time::{Duration, Instant},
};

use ottla_client::{
    Client, ClientConfig, Codec, Env, ErrorCode, TokioEnv, check,
    connection::Connection,
    messages::{
        ApiKey,
        generated::{
            create_topics::{
                CreateTopicsRequest, CreateTopicsResponse,
                request::{CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig},
            },
            produce::{
                ProduceRequest, ProduceResponse,
                request::{PartitionProduceData, TopicProduceData},
            },
        },
    },
};
use ottla_core::record::BatchBuilder;
use ottla_harness::{Server, directory, port, program, run, without_settings};
use serde_json::{Value, json};
use tempfile::{TempDir, tempdir};

const WITHIN: Duration = Duration::from_secs(60);
/// The racks of the nodes 1 to 5. Nodes 1, 3 and 5 are the voters.
const RACKS: [&str; 5] = ["a", "a", "b", "b", "c"];
/// Each topic with its `min.insync.replicas` and the replicas of its partitions.
const TOPICS: [(&str, &str, &[&[i32]]); 6] = [
    ("spread", "2", &[&[1, 3, 5], &[4, 5, 2]]),
    ("elsewhere", "2", &[&[1, 2]]),
    ("single", "1", &[&[4]]),
    ("one-rack", "2", &[&[3, 4]]),
    ("strict", "3", &[&[1, 3, 5]]),
    ("uneven", "2", &[&[2, 3, 5], &[3, 4, 1]]),
];

/// A partition, and the `acks` of a write to it.
type Write = (String, i32, i16);

fn start() -> Vec<Server> {
    let controllers = [1, 3, 5].map(|id| (id, port()));
    let voters = controllers.map(|(id, port)| format!("{id}@127.0.0.1:{port}")).join(",");
    let start = |(id, rack): (i32, &str)| {
        let controller = controllers.iter().find(|(voter, _)| *voter == id);
        let more = controller.map_or(String::new(), |(_, port)| format!(",CONTROLLER://127.0.0.1:{port}"));
        let settings = [
            ("node.id", id.to_string()),
            ("broker.rack", rack.to_owned()),
            ("process.roles", if controller.is_some() { "broker,controller" } else { "broker" }.to_owned()),
            ("listeners", format!("PLAINTEXT://127.0.0.1:{}{more}", port())),
            ("controller.quorum.voters", voters.clone()),
            ("ottla.cores", "1".to_owned()),
        ];
        Server::node(directory(), &settings.map(|(name, value)| (name.to_owned(), value)))
    };
    let starting: Vec<_> = (1..).zip(RACKS).map(start).collect();
    starting.into_iter().map(|node| node.serving()).collect()
}

async fn create_topics(client: &Client) {
    let topics = TOPICS.map(|(name, min_in_sync, partitions)| CreatableTopic {
        name: name.into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: (0..)
            .zip(partitions)
            .map(|(partition_index, ids)| CreatableReplicaAssignment {
                partition_index,
                broker_ids: ids.to_vec(),
            })
            .collect(),
        configs: vec![CreatableTopicConfig {
            name: "min.insync.replicas".into(),
            value: Some(min_in_sync.into()),
        }],
    });
    let request = CreateTopicsRequest { topics: topics.into(), timeout_ms: 20_000, validate_only: false };
    let create = || async {
        let response: CreateTopicsResponse = client.call(ApiKey::CreateTopics, &request).await?;
        let exists = ErrorCode::TopicAlreadyExists.code();
        let mut results = response.topics.iter().filter(|topic| topic.error_code != exists);
        results.try_for_each(|topic| check(topic.error_code, topic.error_message.as_ref()))
    };
    client.retry_for(WITHIN, create).await.unwrap();
}

fn all_writes() -> BTreeSet<Write> {
    let partitions =
        TOPICS.iter().flat_map(|(name, _, all)| (0..all.len() as i32).map(move |index| (name, index)));
    partitions.flat_map(|(name, index)| [-1, 1].map(|acks| ((*name).to_owned(), index, acks))).collect()
}

/// Sends each write to each node, and returns those that one has acknowledged.
async fn acknowledged(env: &TokioEnv, nodes: &[Server], writes: &BTreeSet<Write>) -> BTreeSet<Write> {
    let mut accepted = BTreeSet::new();
    for node in nodes {
        let config = ClientConfig::new(&node.address);
        let Ok(connection) = Connection::open(env, &node.address, &config).await else { continue };
        for (name, index, acks) in writes {
            let mut batch = BatchBuilder::new(Codec::None);
            batch.push(env.wall().0, None, Some(b"order".as_slice()), &[]);
            let partition_data = vec![PartitionProduceData { index: *index, records: Some(batch.build()) }];
            let topic_data =
                vec![TopicProduceData { name: name.as_str().into(), partition_data, ..Default::default() }];
            let request = ProduceRequest {
                transactional_id: None,
                acks: *acks,
                timeout_ms: 2_000,
                topic_data,
                ..Default::default()
            };
            let response = connection.call_version::<_, ProduceResponse>(ApiKey::Produce, 11, &request).await;
            if response.is_ok_and(|response| response.responses[0].partition_responses[0].error_code == 0) {
                accepted.insert((name.clone(), *index, *acks));
            }
        }
    }
    accepted
}

/// Repeats the writes until each has been acknowledged.
async fn write_all(env: &TokioEnv, nodes: &[Server], mut writes: BTreeSet<Write>) {
    let deadline = Instant::now() + WITHIN;
    while !writes.is_empty() {
        assert!(Instant::now() < deadline, "these are not acknowledged: {writes:?}");
        writes = &writes - &acknowledged(env, nodes, &writes).await;
        env.sleep(Duration::from_millis(100)).await;
    }
}

/// Whether nothing was missing or behind when a shape was read.
fn is_healthy(shape: &Value) -> bool {
    let list = |value: &Value| value.as_array().unwrap().clone();
    let partitions: Vec<Value> =
        list(&shape["topics"]).iter().flat_map(|topic| list(&topic["partitions"])).collect();
    shape["quorum"]["missing"] == json!([])
        && list(&shape["topics"]).iter().filter(|topic| topic["unclean"] == false).count() == TOPICS.len()
        && list(&shape["brokers"])
            .iter()
            .all(|broker| broker["is_fenced"] == false && broker["is_silent"] == false)
        && partitions
            .iter()
            .all(|p| p["leader"] != -1 && list(&p["in_sync"]).len() == list(&p["replicas"]).len())
}

/// Rehearses through a profile. An overloaded machine can delay a node, and the rehearsal would rightly take that into account.
fn rehearse(home: &TempDir, address: &str) -> Value {
    let ottla = |arguments: &[&str]| {
        let mut command = Command::new(program());
        without_settings(&mut command);
        command.current_dir(home).env("XDG_CONFIG_HOME", home.path()).args(arguments);
        command
    };
    run(&mut ottla(&["profile", "set", "five", "-b", address]), "");
    let deadline = Instant::now() + 2 * WITHIN;
    loop {
        let mut command = ottla(&["chaos", "rehearse", "--profile", "five", "--fault", "rack b crashes"]);
        command.args(["--acks", "all", "--runs", "1", "--json", "--save-shape", "shape.json"]);
        let ended = command.output().unwrap();
        let shape = fs::read(home.path().join("shape.json")).unwrap_or_default();
        if ended.status.code() == Some(1) && is_healthy(&serde_json::from_slice(&shape).unwrap()) {
            return serde_json::from_slice(&ended.stdout).unwrap();
        }
        assert!(Instant::now() < deadline, "{ended:?}\n{}", String::from_utf8_lossy(&shape));
    }
}

/// The writes that a report says would stop.
fn predicted(report: &Value) -> BTreeSet<Write> {
    let stops = |(topic, index, acks): &Write| {
        report["findings"].as_array().unwrap().iter().any(|finding| {
            let is_named = finding["topics"][topic].as_array().is_some_and(|all| all.contains(&json!(index)));
            let effect = &finding["effect"];
            is_named && (effect == "stops_reads_and_writes" || (effect == "stops_acks_all" && *acks == -1))
        })
    };
    all_writes().into_iter().filter(stops).collect()
}

#[test]
fn the_predicted_topics_stop_when_a_rack_is_killed_and_the_others_go_on() {
    let (home, mut nodes) = (tempdir().unwrap(), start());
    TokioEnv::run(1, async |env| {
        create_topics(&Client::new(env.clone(), ClientConfig::new(&nodes[0].address))).await;
        write_all(&env, &nodes, all_writes()).await;
    });

    let report = rehearse(&home, &nodes[0].address);
    assert_eq!(report["faults"][0]["nodes"], json!([3, 4]), "{report:#}");
    assert_eq!(report["stopped"], json!(["one-rack", "single", "strict", "uneven"]), "{report:#}");
    assert_eq!(report["unaffected"], json!(["elsewhere", "spread"]), "{report:#}");
    let stopped = predicted(&report);
    assert_eq!(stopped.len(), 6, "{report:#}");

    // Dropping a server kills its process.
    drop(nodes.drain(2..4));
    TokioEnv::run(1, async |env| {
        write_all(&env, &nodes, &all_writes() - &stopped).await;
        // The others have their new leaders by now.
        assert_eq!(acknowledged(&env, &nodes, &stopped).await, BTreeSet::new());
    });
}
