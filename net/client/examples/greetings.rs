//! A producer, a consumer with manually assigned partitions, and a group consumer.

use ottla_client::{
    Client, ClientError,
    consumer::{Consumer, ConsumerConfig, Position},
    group::GroupConsumer,
    producer::{Producer, ProducerConfig, ProducerRecord},
};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), ClientError> {
    let client = Client::to(&std::env::var("OTTLA_BOOTSTRAP").unwrap_or("127.0.0.1:9092".into()))?;
    let producer = Producer::create(client.clone(), ProducerConfig::default())?;
    producer.deliver(ProducerRecord::new("greetings", "hello").with_key("Ada")).await?;

    let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
    for partition in 0..client.partitions("greetings").await? {
        consumer.assign("greetings", partition, Position::Earliest).await?;
    }
    while !consumer.is_at_end() {
        for record in consumer.poll().await? {
            println!("offset {}: {:?}", record.offset, record.value);
        }
    }

    let mut member = GroupConsumer::join(client, "readers", &["greetings"]);
    let mut greeted = 0;
    while greeted == 0 {
        for record in member.poll().await? {
            println!("{:?} says {:?}", record.key, record.value);
            greeted += 1;
        }
    }
    member.leave().await
}
