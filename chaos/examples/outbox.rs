//! A service of your own in the simulator: a shop whose orders are published twice after some crashes, and the seed that shows it.
//!
//! The shop notes an order in its own file before it publishes it, and how many it has published afterwards. If it ends between
//! the two, it publishes the order again. With `ASKS_THE_TOPIC` it looks first what the topic has.
//!
//! In production the environment is `ottla_client::TokioEnv`. Outside this repository a package needs `ottla-chaos`, `ottla-sim`,
//! `ottla-client` and `ottla-core` as dependencies, by path or from a git URL, and in its `.cargo/config.toml`:
//!
//! ```toml
//! [build]
//! rustflags = ["--cfg", "madsim", "--cfg", "tokio_unstable"]
//! ```

use std::{io, time::Duration};

use ottla_chaos::serve;
use ottla_client::{
    Client, ClientConfig, ClientError,
    consumer::{Consumer, ConsumerConfig, Position},
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::{
    config::BrokerConfig,
    env::{
        Disk, Env,
        disk::{read_file, replace_file},
    },
};
use ottla_sim::{Crash, World, run};

const TOPIC: &str = "orders";
const ORDERS: u64 = 20;

/// The service. It takes its environment as a parameter: in production that is `ottla_client::TokioEnv`.
async fn shop<E: Env>(env: E, asks_the_topic: bool) -> Result<(), ClientError> {
    let disk = env.open_disk("shop").expect("there is a disk");
    disk.lock("lock").expect("nobody else has it");
    let count = |name: &str| -> io::Result<u64> {
        let digits = read_file(&disk, name)?.unwrap_or_default();
        Ok(String::from_utf8_lossy(&digits).parse().unwrap_or(0))
    };
    let client = Client::new(env.clone(), ClientConfig::new("broker:9092"));
    let producer = Producer::create(client.clone(), ProducerConfig::default())?;
    let mut published = count("published").expect("the disk reads");
    if asks_the_topic {
        published = read_all(&client).await?.len() as u64;
    }
    for number in published..ORDERS {
        // The customer is told that the order is taken once it is on the disk.
        if count("taken").expect("the disk reads") <= number {
            replace_file(&disk, "taken", (number + 1).to_string().into()).await.expect("the disk writes");
        }
        producer.deliver(ProducerRecord::new(TOPIC, number.to_string())).await?;
        replace_file(&disk, "published", (number + 1).to_string().into()).await.expect("the disk writes");
    }
    Ok(())
}

async fn read_all<E: Env>(client: &Client<E>) -> Result<Vec<String>, ClientError> {
    let (mut consumer, mut read) = (Consumer::new(client.clone(), ConsumerConfig::default()), Vec::new());
    client.retry_for(Duration::from_secs(30), || client.topic(TOPIC)).await?;
    consumer.assign(TOPIC, 0, Position::Earliest).await?;
    while !consumer.is_at_end() {
        let records = consumer.poll().await?.into_iter();
        read.extend(
            records.map(|record| String::from_utf8_lossy(&record.value.unwrap_or_default()).into_owned()),
        );
    }
    Ok(read)
}

/// One run: a broker, and a shop that is killed again and again. Returns what the topic has in the end.
fn orders(seed: u64, asks_the_topic: bool) -> Vec<String> {
    run(seed, 0, move |world: World| async move {
        let mut config = BrokerConfig::default();
        for (name, value) in [
            ("node.id", "1"),
            ("listeners", "PLAINTEXT://broker:9092,CONTROLLER://broker:9093"),
            ("controller.quorum.voters", "1@broker:9093"),
            ("ottla.http.listener", ""),
        ] {
            config.set(name, value).expect("it is legal");
        }
        world.spawn("broker", serve(world.boot("broker"), config));
        let observer = world.boot("observer");
        let client = Client::new(observer.clone(), ClientConfig::new("broker:9092"));
        client.retry_for(Duration::from_secs(30), || client.topic(TOPIC)).await.expect("the broker serves");
        for _ in 0..5 {
            let env = world.boot("shop");
            world.spawn("shop", async move {
                // The next start goes on with what fails.
                let _ = shop(env, asks_the_topic).await;
            });
            observer.sleep(Duration::from_micros(20_000 + observer.random_u64() % 40_000)).await;
            world.crash("shop", Crash::Process).await;
        }
        let env = world.boot("shop");
        shop(env, asks_the_topic).await.expect("nobody disturbs it");
        read_all(&client).await.expect("the broker serves")
    })
}

/// An order that was published twice.
fn twice(orders: &[String]) -> Option<&String> {
    orders.windows(2).find(|two| two[0] == two[1]).map(|two| &two[0])
}

#[test]
fn a_crash_repeats_an_order_unless_the_shop_asks_the_topic() {
    assert!((1..=50).any(|seed| twice(&orders(seed, false)).is_some()));
    assert!((1..=50).all(|seed| orders(seed, true).len() as u64 == ORDERS));
}

fn main() {
    let asks_the_topic = std::env::var_os("ASKS_THE_TOPIC").is_some();
    for seed in 1..=50 {
        let orders = orders(seed, asks_the_topic);
        if let Some(order) = twice(&orders) {
            println!("seed {seed}: order {order} was published twice");
            return;
        }
        assert_eq!(orders.len() as u64, ORDERS, "seed {seed}: {orders:?}");
    }
    println!("50 seeds: each order was published once");
}
