//! Settings of a running broker, and its loggers.

use std::{
    fs::{self, File},
    process::{Command, Stdio},
};

use ottla_client::{
    Client, ClientConfig,
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_harness::{Node, port, without_settings};
use ottla_net::{
    env::TokioEnv,
    messages::{
        ApiKey,
        generated::incremental_alter_configs::{
            IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
            request::{AlterConfigsResource, AlterableConfig},
        },
    },
};

const SETTING: &str = "message.max.bytes";

/// Whether the broker takes a record of two megabytes.
async fn takes_long_records(client: &Client<TokioEnv>) -> bool {
    let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
    producer.deliver(ProducerRecord::new("long", vec![0; 2 << 20])).await.is_ok()
}

#[test]
fn a_setting_counts_at_once_for_topics_without_their_own_and_after_a_restart() {
    let (dir, at) = (tempfile::tempdir().expect("a directory"), port());
    let settings =
        [format!("log.dirs={}", dir.path().display()), format!("listeners=PLAINTEXT://127.0.0.1:{at}")];
    let client = |env: &TokioEnv| Client::new(env.clone(), ClientConfig::new(&format!("127.0.0.1:{at}")));
    let mut node = Node::start(&settings);
    node.serves();
    TokioEnv::run(1, async |env| {
        let client = client(&env);
        client.create_topic("long", 1, 1, &[]).await.expect("it is made");
        assert!(!takes_long_records(&client).await);
        for (broker, name, value) in [
            (None, SETTING, "many"),
            (None, "broker.rack", "a"),
            (None, "listeners", "PLAINTEXT://:1"),
            (Some(7), SETTING, "4000000"),
        ] {
            client.alter_broker_config(broker, name, Some(value)).await.expect_err(name);
        }
        client.alter_broker_config(None, SETTING, Some("4000000")).await.expect("it changes");
        assert!(takes_long_records(&client).await);
    });
    node.stop();
    let mut node = Node::start(&settings);
    node.serves();
    TokioEnv::run(1, async |env| {
        let client = client(&env);
        assert!(takes_long_records(&client).await, "it is kept");
        client.alter_broker_config(Some(1), SETTING, Some("1000")).await.expect("it changes");
        assert!(!takes_long_records(&client).await, "the broker's own counts");
        client.alter_broker_config(Some(1), SETTING, None).await.expect("it changes");
        client.alter_broker_config(None, SETTING, None).await.expect("it changes");
        assert!(!takes_long_records(&client).await, "the file's counts again");
    });
    node.stop();
}

#[test]
fn a_controller_without_a_minimum_of_replicas_lowers_none() {
    const MINIMUM: &str = "min.insync.replicas";
    let (dir, at) = (tempfile::tempdir().expect("a directory"), port());
    let own = [format!("log.dirs={}", dir.path().display()), format!("listeners=PLAINTEXT://127.0.0.1:{at}")];
    for (given, counts) in [(None, "1"), (Some(2), "2"), (None, "2"), (Some(1), "1")] {
        let given = given.map(|minimum| format!("{MINIMUM}={minimum}"));
        let settings: Vec<String> = own.iter().cloned().chain(given).collect();
        let mut node = Node::start(&settings);
        node.serves();
        TokioEnv::run(1, async |env| {
            let client = Client::new(env.clone(), ClientConfig::new(&format!("127.0.0.1:{at}")));
            // The topic is there from the second time on.
            let _ = client.create_topic("t", 1, 1, &[]).await;
            let described = client.topic_configs("t").await.expect("it is there");
            let minimum = described.iter().find(|config| &*config.name == MINIMUM);
            assert_eq!(minimum.and_then(|config| config.value.as_deref()), Some(counts), "{settings:?}");
        });
        node.stop();
    }
}

/// Sets the level of a logger of broker 1; without one it is as in the beginning.
async fn log(client: &Client<TokioEnv>, logger: &str, level: Option<&str>) {
    let config = AlterableConfig {
        name: logger.into(),
        config_operation: i8::from(level.is_none()),
        value: level.map(Into::into),
    };
    let resource =
        AlterConfigsResource { resource_type: 8, resource_name: "1".into(), configs: vec![config] };
    let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
    let answer: IncrementalAlterConfigsResponse =
        client.call(ApiKey::IncrementalAlterConfigs, &request).await.expect("an answer");
    assert_eq!(answer.responses[0].error_code, 0, "{answer:?}");
}

#[test]
fn a_logger_is_silent_until_it_may_speak_again() {
    let (dir, at) = (tempfile::tempdir().expect("a directory"), port());
    let file = dir.path().join("log");
    let mut command = Command::new(env!("CARGO_BIN_EXE_ottla"));
    without_settings(&mut command);
    command.args(["serve", "--set", "ottla.http.listener=", "--set"]);
    command.arg(format!("log.dirs={}", dir.path().join("data").display()));
    command.arg("--set").arg(format!("listeners=PLAINTEXT://127.0.0.1:{at}"));
    let child = command.stdout(Stdio::piped()).stderr(File::create(&file).expect("a file")).spawn();
    let mut node = Node::of(child.expect("it starts"));
    node.serves();
    TokioEnv::run(1, async |env| {
        let client = Client::new(env.clone(), ClientConfig::new(&format!("127.0.0.1:{at}")));
        let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
        for (topic, level) in [("unheard", Some("ERROR")), ("heard", None)] {
            log(&client, "ottla::retention", level).await;
            producer.deliver(ProducerRecord::new(topic, "gone soon")).await.expect("it is written");
            client.delete_records(topic, 0, -1).await.expect("they are deleted");
        }
    });
    node.stop();
    let log = fs::read_to_string(&file).expect("the log");
    assert!(log.contains("heard-0: removing") && !log.contains("unheard-0: removing"), "{log}");
}
