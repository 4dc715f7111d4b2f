//! The parts with the `rdkafka` crate, in the way that is fastest with it.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use rdkafka::{
    ClientConfig, ClientContext, Message, Offset, TopicPartitionList,
    consumer::{BaseConsumer, Consumer},
    error::{KafkaError, RDKafkaErrorCode},
    producer::{
        BaseRecord, DeliveryResult, FutureProducer, FutureRecord, Producer, ProducerContext, ThreadedProducer,
    },
};

use crate::{BATCH_BYTES, LINGER, PARTITIONS, Work, tell, tell_wake_ups, timed};

/// Counts the records that are stored.
#[derive(Clone, Default)]
struct Stored(Arc<AtomicUsize>);

impl ClientContext for Stored {}

impl ProducerContext for Stored {
    type DeliveryOpaque = ();

    fn delivery(&self, result: &DeliveryResult<'_>, (): ()) {
        assert!(result.is_ok(), "it is stored");
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

fn config(work: Work<'_>) -> ClientConfig {
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", work.address).set("enable.idempotence", "true");
    config
}

pub fn produce(work: Work<'_>) {
    let stored = Stored::default();
    let mut config = config(work);
    config.set("linger.ms", LINGER.as_millis().to_string()).set("batch.size", BATCH_BYTES.to_string());
    config.set("batch.num.messages", "1000000");
    let producer: ThreadedProducer<Stored> = config.create_with_context(stored.clone()).expect("it is valid");
    let (topic, value) = (work.topic(), vec![b'x'; work.value_bytes]);
    for n in 0..work.records() {
        let record = BaseRecord::<(), [u8]>::to(&topic).partition(n as i32 % PARTITIONS).payload(&value);
        let mut left = Some(record);
        while let Some(record) = left.take() {
            match producer.send(record) {
                Ok(()) => {}
                Err((KafkaError::MessageProduction(RDKafkaErrorCode::QueueFull), record)) => {
                    std::thread::sleep(Duration::from_millis(1));
                    left = Some(record);
                }
                Err((e, _)) => panic!("{e}"),
            }
        }
    }
    producer.flush(Duration::from_secs(60)).expect("all is sent");
    assert_eq!(stored.0.load(Ordering::Relaxed), work.records());
    tell(work.records(), Vec::new());
}

pub fn consume(work: Work<'_>) {
    let mut config = config(work);
    config.remove("enable.idempotence");
    let consumer: BaseConsumer = config.set("group.id", "nobody").create().expect("it is valid");
    let mut places = TopicPartitionList::new();
    for partition in 0..PARTITIONS {
        places.add_partition_offset(&work.topic(), partition, Offset::Beginning).expect("it is new");
    }
    consumer.assign(&places).expect("it is there");
    let (mut count, mut bytes) = (0, 0);
    while count < work.records() {
        let Some(record) = consumer.poll(Duration::from_secs(1)) else { continue };
        count += 1;
        bytes += record.expect("it is read").payload().map_or(0, <[u8]>::len);
    }
    assert!(work.value_bytes * work.records() <= bytes);
    tell(count, Vec::new());
}

pub async fn single(work: Work<'_>) {
    let producer: FutureProducer = config(work).set("linger.ms", "0").create().expect("it is valid");
    let (topic, value) = (work.topic(), vec![b'x'; work.value_bytes]);
    let times = timed(async || {
        let record = FutureRecord::<(), [u8]>::to(&topic).payload(&value);
        producer.send(record, Duration::from_secs(10)).await.expect("it is stored");
    });
    let times = times.await;
    tell(times.len(), times);
}

pub async fn idle(work: Work<'_>) {
    let (producer, topic): (FutureProducer, _) = (config(work).create().expect("it is valid"), work.topic());
    let record = FutureRecord::<(), str>::to(&topic).payload("last");
    producer.send(record, Duration::from_secs(10)).await.expect("it is stored");
    let mut config = config(work);
    config.remove("enable.idempotence");
    let member: BaseConsumer = config.set("group.id", "idle-rdkafka").create().expect("it is valid");
    member.subscribe(&[&topic]).expect("it is a name");
    while member.assignment().expect("it is known").count() == 0 {
        member.poll(Duration::from_millis(100));
    }
    tell_wake_ups().await;
}
