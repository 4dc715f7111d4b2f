//! Reads of records that are only in the object store: fetches, lookups and queues, also while the store fails.

use std::{ops::Range, time::Duration};

use futures_util::future::join_all;
use ottla_client::{
    Client, ClientConfig, ErrorCode,
    acl::{Acl, Operation, Permission, ResourceType},
    batches::visible,
    producer::{Producer, ProducerConfig, ProducerRecord},
    share::{ShareConfig, ShareConsumer},
    tiers::TierStatus,
    transaction::TransactionalProducer,
};
use ottla_core::{
    env::{Env, until},
    record::batch::batches,
};
use ottla_net::messages::{
    ApiKey,
    generated::fetch::{
        FetchRequest, FetchResponse,
        request::{FetchPartition, FetchTopic},
        response::PartitionData,
    },
};
use ottla_sim::{
    SimEnv,
    objects::{Outage, SimBucket},
};

use super::nodes::{ALL, all_are_in, all_are_in_sync, connect, leaders, read, start_with, until_so};
use crate::simulate;

const WITHIN: Duration = Duration::from_secs(120);
const URL: &str = "file:///bucket";
const SETTINGS: [(&str, &str); 8] = [
    ("remote.log.storage.system.enable", "true"),
    ("ottla.remote.storage.url", URL),
    ("ottla.remote.upload.max.delay.ms", "5000"),
    ("ottla.remote.backup.interval.ms", "3600000"),
    ("ottla.remote.backup.all.topics", "false"),
    ("share.coordinator.state.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
    ("replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector"),
];
const TIERED: [(&str, &str); 3] =
    [("remote.storage.enable", "true"), ("local.retention.bytes", "0"), ("retention.ms", "-1")];

/// Three nodes, each in a rack of its name, with a tiered topic `t` of one partition.
struct Tiered {
    client: Client<SimEnv>,
    bucket: SimBucket,
    leader: i32,
}

fn with_tiered<F: Future<Output = ()> + Send + 'static>(
    more: &'static [(&'static str, &'static str)],
    main: impl FnOnce(Tiered) -> F + Send + 'static,
) {
    simulate(1, 0, move |world| async move {
        for node in 1..=3 {
            let rack = node.to_string();
            start_with(&world, node, 2, 9093, &[&SETTINGS[..], more, &[("broker.rack", &*rack)]].concat());
        }
        let client = Client::new(world.boot("client"), ClientConfig::new(ALL));
        all_are_in(&client).await;
        let configs = TIERED.map(|(name, value)| (name.to_owned(), value.to_owned()));
        client.retry_for(WITHIN, || client.create_topic("t", 1, 3, &configs)).await.unwrap();
        all_are_in_sync(&client).await;
        let leader = leaders(&client, "t").await[0].0;
        let (done, is_done) = tokio::sync::oneshot::channel();
        let main = main(Tiered { client, bucket: world.bucket(URL), leader });
        world.spawn("client", async move {
            main.await;
            done.send(()).expect("the test waits");
        });
        is_done.await.expect("it ends");
    });
}

fn value(offset: i64) -> String {
    format!("{offset:0100}")
}

fn request(partitions: &[(&str, i64)]) -> FetchRequest {
    let topic = |&(name, fetch_offset): &(&str, i64)| FetchTopic {
        topic: name.into(),
        partitions: vec![FetchPartition { fetch_offset, partition_max_bytes: 400, ..Default::default() }],
        ..Default::default()
    };
    FetchRequest {
        max_wait_ms: 500,
        min_bytes: 1,
        topics: partitions.iter().map(topic).collect(),
        ..Default::default()
    }
}

fn records(data: &PartitionData) -> &[u8] {
    data.records.as_deref().unwrap_or_default()
}

impl Tiered {
    /// Writes a batch of one record for each timestamp, from `offset` on.
    async fn produce(&self, offset: i64, timestamps: impl IntoIterator<Item = i64>) {
        let producer = Producer::create(self.client.clone(), ProducerConfig::default()).unwrap();
        for (offset, timestamp) in (offset..).zip(Vec::from_iter(timestamps)) {
            let record =
                ProducerRecord { timestamp: Some(timestamp), ..ProducerRecord::new("t", value(offset)) };
            producer.deliver(record).await.unwrap();
        }
    }

    /// Writes segments of `size` records, whose timestamps are their offsets, and waits until they have left the leader's disk.
    async fn upload(&self, segments: i64, size: i64) {
        for start in (0..segments).map(|segment| segment * size) {
            self.produce(start, start..start + size).await;
            self.until_local_start(start + size).await;
        }
    }

    async fn until_local_start(&self, least: i64) {
        let is_so = || async { self.client.list_offset("t", 0, -4).await.is_ok_and(|start| least <= start) };
        until_so(self.client.env(), WITHIN, "the records are only remote", is_so).await;
    }

    async fn fetch(&self, node: i32, request: &FetchRequest) -> Vec<PartitionData> {
        let response: FetchResponse =
            connect(&self.client, node).await.call_version(ApiKey::Fetch, 12, request).await.unwrap();
        response.responses.into_iter().flat_map(|topic| topic.partitions).collect()
    }

    /// Fetches `offsets` of `t` in small steps, and returns the first offsets of the batches that the consumer may use. An error
    /// comes with the offset that has met it.
    async fn scan(
        &self,
        node: i32,
        offsets: Range<i64>,
        is_committed: bool,
    ) -> Result<Vec<i64>, (i64, ErrorCode)> {
        let (mut from, mut found, env) = (offsets.start, Vec::new(), self.client.env());
        let deadline = env.now() + WITHIN;
        while from < offsets.end {
            assert!(env.now() < deadline, "the reader is stuck at offset {from}");
            let (isolation_level, rack_id) = (is_committed.into(), node.to_string().into());
            let data = self
                .fetch(node, &FetchRequest { isolation_level, rack_id, ..request(&[("t", from)]) })
                .await
                .remove(0);
            if data.error_code != 0 {
                return Err((from, ErrorCode::from_code(data.error_code)));
            }
            let aborted = data.aborted_transactions.clone().unwrap_or_default();
            found.extend(visible(records(&data), aborted).map(|(batch, _)| batch.base_offset().0));
            assert!(batches(records(&data)).all(|(_, batch)| batch.is_intact()));
            from = batches(records(&data)).last().map_or(from, |(_, batch)| batch.last_offset().0 + 1);
        }
        found.retain(|offset| offsets.contains(offset));
        Ok(found)
    }

    async fn look_up(&self, timestamps: &[i64]) -> Vec<i64> {
        let mut offsets = Vec::new();
        for timestamp in timestamps {
            offsets.push(self.client.list_offset("t", 0, *timestamp).await.unwrap());
        }
        offsets
    }

    async fn status(&self) -> TierStatus {
        self.client.describe_tiers(None).await.unwrap().partitions.pop_first().unwrap().1.unwrap()
    }

    async fn until_no_problem(&self) {
        until_so(self.client.env(), WITHIN, "no problem", || async { self.status().await.problem.is_none() })
            .await;
    }

    fn key(&self, extension: &str) -> String {
        self.bucket
            .objects("topics/")
            .into_iter()
            .map(|(key, _)| key)
            .find(|key| key.ends_with(extension))
            .unwrap()
    }
}

#[test]
fn a_sequential_reader_needs_few_requests_and_a_follower_serves_too() {
    with_tiered(&[], |tiered| async move {
        tiered.upload(8, 60).await;
        let (all, before) = (Vec::from_iter(0..480), tiered.bucket.counts().gets);
        assert_eq!(tiered.scan(tiered.leader, 0..480, false).await, Ok(all.clone()));
        // Each segment has an index and 15 blocks.
        let gets = tiered.bucket.counts().gets - before;
        assert!((16..32).contains(&gets), "{gets} requests");
        assert_eq!(tiered.scan(tiered.leader % 3 + 1, 0..480, true).await, Ok(all));
        tiered.produce(480, [480]).await;
        assert_eq!(read(&tiered.client, "t", 0).await, Vec::from_iter((0..481).map(value)));
        let status = tiered.status().await;
        // A segment may be closed in the middle of a round.
        let segments = tiered.bucket.objects("").iter().filter(|(key, _)| key.ends_with(".log")).count();
        assert_eq!(
            (status.local_start, status.uploaded_end, status.remote_segments),
            (480, Some(480), Some(segments.try_into().unwrap()))
        );
        assert!(status.oldest_pending_timestamp.is_some() && status.problem.is_none(), "{status:?}");
    });
}

#[test]
fn many_readers_share_a_cache_that_holds_one_block() {
    with_tiered(&[("ottla.remote.cache.bytes", "1000")], |tiered| async move {
        tiered.upload(6, 40).await;
        let before = tiered.bucket.counts().gets;
        let mut readers = Vec::new();
        for reader in 0..12 {
            readers.push(tiered.scan(tiered.leader, 20 * reader..20 * reader + 20, reader % 2 == 0));
        }
        let found: Vec<i64> = join_all(readers).await.into_iter().flat_map(Result::unwrap).collect();
        assert_eq!(found, Vec::from_iter(0..240));
        // There are 60 blocks, and no index fits into the cache.
        let gets = tiered.bucket.counts().gets - before;
        assert!(gets < 180, "{gets} requests");
    });
}

#[test]
fn a_client_that_keeps_seeking_starves_no_reader() {
    with_tiered(&[("ottla.remote.cache.bytes", "0")], |tiered| async move {
        tiered.upload(5, 60).await;
        let env = tiered.client.env();
        let seeker = async {
            for block in (4..75i64).cycle() {
                let once = FetchRequest { max_wait_ms: 0, ..request(&[("t", 4 * block)]) };
                tiered.fetch(tiered.leader, &once).await;
                env.sleep(Duration::from_millis(200)).await;
            }
        };
        let reader = async {
            env.sleep(Duration::from_secs(20)).await;
            tiered.scan(tiered.leader, 0..12, false).await
        };
        assert_eq!(until(seeker, reader).await, Some(Ok(Vec::from_iter(0..12))));
    });
}

#[test]
fn the_rate_of_downloads_is_limited() {
    with_tiered(&[("remote.log.manager.fetch.max.bytes.per.second", "1000")], |tiered| async move {
        tiered.upload(1, 100).await;
        let (env, bytes) = (tiered.client.env(), tiered.status().await.remote_bytes.unwrap());
        let began = env.now();
        assert_eq!(tiered.scan(tiered.leader, 0..100, false).await, Ok(Vec::from_iter(0..100)));
        let simulated_ms = env.now().since(began).as_millis() as u64;
        assert!((bytes - 2_000..bytes + 2_000).contains(&simulated_ms), "{bytes} bytes in {simulated_ms} ms");
    });
}

#[test]
fn a_silent_store_delays_no_other_partition_and_then_gives_a_retriable_error() {
    with_tiered(&[], |tiered| async move {
        let (client, env) = (&tiered.client, tiered.client.env());
        tiered.upload(1, 10).await;
        client.create_topic("local", 1, 3, &[]).await.unwrap();
        let producer = Producer::create(client.clone(), ProducerConfig::default()).unwrap();
        producer.deliver(ProducerRecord::new("local", "recent")).await.unwrap();
        env.sleep(Duration::from_secs(2)).await;
        tiered.bucket.set_outage(Some(Outage::Silent));

        let rack_id = tiered.leader.to_string().into();
        let both = FetchRequest { max_wait_ms: 20_000, rack_id, ..request(&[("t", 0), ("local", 0)]) };
        let began = env.now();
        let found = tiered.fetch(tiered.leader, &both).await;
        assert_eq!((found[0].error_code, found[0].high_watermark, records(&found[0]).len()), (0, 10, 0));
        assert!(!records(&found[1]).is_empty() && env.now().since(began) < Duration::from_millis(400));
        assert_eq!(tiered.fetch(tiered.leader, &request(&[("t", 0)])).await[0].error_code, 0);
        assert!(env.now().since(began) < Duration::from_secs(1), "a fetch waits no longer than it asks");

        assert_eq!(tiered.scan(tiered.leader, 0..10, false).await, Err((0, ErrorCode::KafkaStorageError)));
        assert!(tiered.status().await.problem.is_some_and(|why| why.contains("unavailable")));
        tiered.bucket.heal();
        tiered.until_no_problem().await;
        assert_eq!(tiered.scan(tiered.leader, 0..10, false).await, Ok(Vec::from_iter(0..10)));
    });
}

#[test]
fn damage_stops_a_reader_at_its_block_and_the_status_names_the_object() {
    with_tiered(&[], |tiered| async move {
        tiered.upload(1, 40).await;
        let index = tiered.key(".index");
        let body = tiered.bucket.remove(&index).unwrap();
        assert_eq!(tiered.scan(tiered.leader, 0..40, false).await, Err((0, ErrorCode::KafkaStorageError)));
        assert!(tiered.client.list_offset("t", 0, 5).await.is_err());
        let problem = tiered.status().await.problem.unwrap();
        assert!(problem.contains(&index) && problem.contains("missing"), "{problem}");

        // The base offset of the record at offset 22, which no checksum of its batch covers.
        let log = tiered.key(".log");
        let whole = tiered.bucket.object(&log).unwrap();
        let (position, _) = batches(&whole).nth(22).unwrap();
        assert!(tiered.bucket.corrupt(&log, position as u64 + 7));
        tiered.bucket.overwrite(&index, body);
        tiered.until_no_problem().await;
        assert_eq!(tiered.scan(tiered.leader, 0..40, false).await, Err((20, ErrorCode::CorruptMessage)));
        assert_eq!(tiered.scan(tiered.leader, 24..40, false).await, Ok(Vec::from_iter(24..40)));
        let problem = tiered.status().await.problem.unwrap();
        assert!(problem.contains(&log) && problem.contains("damaged"), "{problem}");
        tiered.bucket.overwrite(&log, whole);
        tiered.until_no_problem().await;
        assert_eq!(tiered.scan(tiered.leader, 0..40, false).await, Ok(Vec::from_iter(0..40)));
    });
}

#[test]
fn an_abort_hides_its_records_wherever_its_marker_is() {
    with_tiered(&[], |tiered| async move {
        let (client, env) = (&tiered.client, tiered.client.env());
        let mut producer =
            TransactionalProducer::create(client.clone(), "id", ProducerConfig::default()).await.unwrap();
        producer.begin().unwrap();
        producer.send(ProducerRecord::new("t", "aborted")).await.unwrap();
        env.sleep(Duration::from_secs(1)).await;
        tiered.produce(1, [1]).await;
        // The segment is closed meanwhile, so the marker at offset 2 begins the next one.
        env.sleep(Duration::from_secs(10)).await;
        producer.abort().await.unwrap();
        producer.begin().unwrap();
        producer.send(ProducerRecord::new("t", "committed")).await.unwrap();
        producer.commit().await.unwrap();
        tiered.until_local_start(2).await;
        assert_eq!(client.list_offset("t", 0, -4).await, Ok(2));
        assert_eq!(tiered.scan(tiered.leader, 0..5, true).await, Ok(vec![1, 3]));
        tiered.until_local_start(5).await;
        env.sleep(Duration::from_secs(10)).await;
        // The follower has nothing in its cache.
        let follower = tiered.leader % 3 + 1;
        assert_eq!(tiered.scan(follower, 0..5, true).await, Ok(vec![1, 3]));
        assert_eq!(tiered.scan(follower, 3..5, true).await, Ok(vec![3]));
        assert_eq!(tiered.scan(follower, 0..5, false).await, Ok(vec![0, 1, 3]));
    });
}

#[test]
fn offsets_are_looked_up_across_both_tiers() {
    with_tiered(&[], |tiered| async move {
        let client = &tiered.client;
        tiered.produce(0, [10, 900, 30, 40, 50, 60, 800, 80]).await;
        assert_eq!(tiered.look_up(&[-4, -5, -6]).await, [0, -1, 0]);
        tiered.until_local_start(8).await;
        tiered.produce(8, [100, 700, 700, 120]).await;
        tiered.until_local_start(12).await;
        assert_eq!(tiered.look_up(&[-2, -3, -4, -5, -6]).await, [0, 1, 12, 11, -1]);
        assert_eq!(tiered.look_up(&[0, 11, 900, 901]).await, [0, 1, 1, -1]);
        for (start, latest, at_45) in [(2, 6, 4), (7, 9, 7)] {
            client.delete_records("t", 0, start).await.unwrap();
            assert_eq!(tiered.look_up(&[-2, -3, 45]).await, [start, latest, at_45]);
        }
        tiered.produce(12, [700]).await;
        assert_eq!(tiered.look_up(&[-3, -6]).await, [9, 12]);
        tiered.produce(13, [750]).await;
        assert_eq!(tiered.look_up(&[-3, 701, 700]).await, [13, 13, 9]);
        assert_eq!(tiered.scan(tiered.leader, 6..8, false).await, Err((6, ErrorCode::OffsetOutOfRange)));
    });
}

#[test]
fn a_queue_starts_in_the_remote_tier_and_copies_a_dead_letter_from_there() {
    with_tiered(&[], |tiered| async move {
        let (client, env) = (&tiered.client, tiered.client.env());
        let now = env.wall().0;
        tiered.produce(0, (0..30).map(|offset| if offset < 5 { 0 } else { now })).await;
        tiered.until_local_start(30).await;
        client
            .create_topic("dlq.t", 1, 3, &[("errors.deadletterqueue.group.enable".into(), "true".into())])
            .await
            .unwrap();
        let settings = [
            ("share.auto.offset.reset", Some("by_duration:PT1H")),
            ("errors.deadletterqueue.topic.name", Some("dlq.t")),
            ("errors.deadletterqueue.copy.record.enable", Some("true")),
            ("ottla.share.delay.header", Some("due")),
        ];
        client.retry_for(WITHIN, || client.alter_group_configs("g", &settings)).await.unwrap();
        let mut worker = ShareConsumer::join(client.clone(), ShareConfig::new("g", &["t"])).unwrap();
        let (mut offsets, deadline) = (Vec::new(), env.now() + WITHIN);
        while offsets.len() < 25 {
            assert!(env.now() < deadline, "only {offsets:?} have come");
            for record in worker.poll().await.unwrap() {
                offsets.push(record.offset);
                if record.offset == 7 { worker.reject(&record) } else { worker.accept(&record) }
            }
        }
        assert_eq!((offsets, worker.close().await.check()), (Vec::from_iter(5..30), Ok(())));
        until_so(env, WITHIN, "the dead letter", || async { read(client, "dlq.t", 0).await == [value(7)] })
            .await;
    });
}

#[test]
fn a_problem_is_explained_only_to_those_who_may_describe_the_cluster() {
    // Several nodes would need an identity other than the client's.
    const ALONE: [(&str, &str); 4] = [
        ("controller.quorum.voters", "1@b1:9093"),
        ("default.replication.factor", "1"),
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("allow.everyone.if.no.acl.found", "true"),
    ];
    simulate(1, 0, |world| async move {
        start_with(&world, 1, 1, 9093, &[&SETTINGS[..], &ALONE[..]].concat());
        let client = Client::new(world.boot("client"), ClientConfig::new("b1:9092"));
        let configs = TIERED.map(|(name, value)| (name.to_owned(), value.to_owned()));
        client.retry_for(WITHIN, || client.create_topic("t", 1, 1, &configs)).await.unwrap();
        let tiered = Tiered { client, bucket: world.bucket(URL), leader: 1 };
        let (client, env) = (&tiered.client, tiered.client.env());
        tiered.upload(1, 4).await;
        let log = tiered.key(".log");
        tiered.bucket.remove(&log);
        assert!(tiered.scan(tiered.leader, 0..4, false).await.is_err());
        assert!(tiered.status().await.problem.is_some_and(|why| why.contains(&log)));

        let all_but_describe = |kind: ResourceType, name: &str| {
            let mut denied = Acl::allow("User:ANONYMOUS", Operation::Describe, kind, name);
            denied.permission = Permission::Deny;
            [Acl::allow("User:ANONYMOUS", Operation::All, kind, name), denied]
        };
        client.create_acls(&all_but_describe(ResourceType::Cluster, "kafka-cluster")).await.unwrap();
        env.sleep(Duration::from_secs(2)).await;
        assert!(tiered.status().await.problem.is_some_and(|why| !why.contains(URL) && !why.contains(&log)));
        client.create_acls(&all_but_describe(ResourceType::Topic, "t")).await.unwrap();
        env.sleep(Duration::from_secs(2)).await;
        for topics in [None, Some(&["t"][..])] {
            let tiers = client.describe_tiers(topics).await.unwrap();
            assert!(tiers.partitions.is_empty() && tiers.brokers.values().all(Result::is_ok), "{tiers:?}");
        }
    });
}
