//! The producer of `ottla-client` against a real broker: when `flush` returns, and what is stored then.

use std::time::Duration;

use ottla_client::{
    Client, ClientConfig,
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::env::{Env, until};
use ottla_harness::{Node, port};
use ottla_net::env::TokioEnv;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};

const PARTITIONS: i32 = 3;

/// Takes records of a kilobyte, without waiting for what becomes of them.
async fn send(producer: &Producer<TokioEnv>, count: usize) {
    for n in 0..count {
        let (partition, value) = (Some(n as i32 % PARTITIONS), Some(vec![b'x'; 1_000].into()));
        let record = ProducerRecord { topic: "facts".into(), partition, value, ..Default::default() };
        assert_eq!(producer.post(record).await.refusal(), None);
    }
}

async fn stored(client: &Client<TokioEnv>) -> i64 {
    let mut stored = 0;
    for partition in 0..PARTITIONS {
        stored += client.list_offset("facts", partition, -1).await.expect("it is led");
    }
    stored
}

#[test]
fn flush_returns_once_everything_is_stored() {
    let (dir, at) = (tempfile::tempdir().expect("a directory"), port());
    let mut node = Node::start(&[
        format!("log.dirs={}", dir.path().display()),
        format!("listeners=PLAINTEXT://127.0.0.1:{at}"),
    ]);
    node.serves();
    let pid = Pid::from_child(&node.0);
    TokioEnv::run(1, async |env| {
        let client = Client::new(env.clone(), ClientConfig::new(&format!("127.0.0.1:{at}")));
        client.create_topic("facts", PARTITIONS, 1, &[]).await.expect("it is made");
        let producer = Producer::create(client.clone(), ProducerConfig::default()).expect("it can be");
        send(&producer, 5_000).await;
        until(env.sleep(Duration::from_secs(60)), producer.flush()).await.expect("it returns").unwrap();
        assert_eq!(stored(&client).await, 5_000);

        // The first is too large for the topic, and the second for the producer's buffer.
        for size in [2 << 20, 40 << 20] {
            let large = || ProducerRecord::new("facts", vec![0; size]);
            drop(producer.post(large()).await);
            assert!(producer.flush().await.is_err(), "no receipt has reported the failure");
            assert!(producer.deliver(large()).await.is_err());
            assert_eq!(producer.flush().await, Ok(()));
        }

        // With acks=0 flush waits until the records have left this process, however long the broker does not read.
        let config = ProducerConfig { acks: 0, idempotent: false, ..ProducerConfig::default() };
        // The kernel has enlarged the receive buffer of the first connection, so that it could take them all.
        let unused = Client::new(env.clone(), ClientConfig::new(&format!("127.0.0.1:{at}")));
        let producer = Producer::create(unused, config).expect("it can be");
        send(&producer, 1).await;
        producer.flush().await.unwrap();
        kill_process(pid, Signal::STOP).expect("it is there");
        waitid(WaitId::Pid(pid), WaitIdOptions::STOPPED).expect("it stops");
        send(&producer, 20_000).await;
        let early = until(env.sleep(Duration::from_millis(300)), producer.flush()).await;
        kill_process(pid, Signal::CONT).expect("it is there");
        assert!(early.is_none(), "20 MB are more than the kernel takes");
        until(env.sleep(Duration::from_secs(60)), producer.flush()).await.expect("it returns").unwrap();
        let all = async {
            while stored(&client).await < 25_001 {
                env.sleep(Duration::from_millis(20)).await;
            }
        };
        until(env.sleep(Duration::from_secs(60)), all).await.expect("they are stored");
    });
    node.stop();
}

/// The sockets to a port that a process still holds. Other tests of this process open files too, so those cannot be counted.
fn sockets_to(port: u16) -> usize {
    let (table, remote) =
        (std::fs::read_to_string("/proc/net/tcp").expect("it is there"), format!(":{port:04X}"));
    let rows = table.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
    rows.filter(|row| row[2].ends_with(&remote) && row[9] != "0").count()
}

/// A call that was cut while it connected left its connection open, and each client left tasks behind.
#[test]
fn sockets_end_with_their_clients() {
    let (dir, at) = (tempfile::tempdir().expect("a directory"), port());
    let mut node = Node::start(&[
        format!("log.dirs={}", dir.path().display()),
        format!("listeners=PLAINTEXT://127.0.0.1:{at}"),
    ]);
    node.serves();
    let pid = Pid::from_child(&node.0);
    TokioEnv::run(1, async |env| {
        let connect = || Client::new(env.clone(), ClientConfig::new(&format!("127.0.0.1:{at}")));
        connect().create_topic("facts", PARTITIONS, 1, &[]).await.expect("it is made");
        let closes = async || {
            let closed = async {
                while 0 < sockets_to(at) || 0 < tokio::runtime::Handle::current().metrics().num_alive_tasks()
                {
                    env.sleep(Duration::from_millis(20)).await;
                }
            };
            until(env.sleep(Duration::from_secs(10)), closed).await.expect("they are closed");
        };
        let held = connect();
        held.topic("facts").await.expect("it is there");
        assert!(0 < sockets_to(at), "the socket of a client is counted");
        drop(held);
        for _ in 0..1_000 {
            let producer = Producer::create(connect(), ProducerConfig::default()).expect("it can be");
            producer.deliver(ProducerRecord::new("facts", "x")).await.expect("it is stored");
        }
        closes().await;
        kill_process(pid, Signal::STOP).expect("it is there");
        for _ in 0..50 {
            let client = connect();
            let cut = until(env.sleep(Duration::from_millis(5)), client.topic("facts")).await;
            assert!(cut.is_none(), "nobody answers");
        }
        kill_process(pid, Signal::CONT).expect("it is there");
        closes().await;
    });
    node.stop();
}
