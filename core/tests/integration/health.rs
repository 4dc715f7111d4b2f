//! Demotion and the balancer, driven by reports as the controller receives them.

use std::{collections::BTreeMap, time::Duration};

use ottla_core::{
    config::BrokerConfig,
    controller::{
        Image, NewTopic, PartitionImage, Sessions, TopicDefaults,
        balancer::{Balancer, BalancerSettings},
        brokers::{self, Heartbeat, Registration},
        create_topics,
        demotion::{DemotionSettings, Demotions},
        health_view::HealthView,
        partitions::reroute,
        records::{Feature, Record},
    },
    health::{
        meter::Latency,
        report::{DirUsage, ReplicaSize, Report},
    },
    types::{Mono, NodeId, Uuid},
};
use proptest::prelude::*;

struct Cluster {
    image: Image,
    demotions: Demotions,
    settings: DemotionSettings,
    now: Mono,
}

impl Cluster {
    /// A broker for each rack, and the topic `t` with `min.insync.replicas=2`.
    fn new(racks: &str, replicas: &[&[i32]]) -> Cluster {
        let now = Mono(0);
        let settings =
            DemotionSettings { is_enabled: true, limit_ms: 100, recovery: Duration::from_secs(20) };
        let mut cluster = Cluster { image: Image::default(), demotions: Demotions::new(now), settings, now };
        cluster.write(vec![Record::Feature(Feature { name: Feature::VERSION.into(), level: 6, epoch: 1 })]);
        let sessions = &mut Sessions::new(&cluster.image, Duration::from_secs(9), now);
        for (node, rack) in (1..).zip(racks.chars()) {
            let id = Uuid([node as u8; 16]);
            let registration = Registration {
                node,
                incarnation: id,
                rack: Some(rack.into()),
                directories: vec![id],
                ..Registration::default()
            };
            let (records, epoch) =
                brokers::register(&cluster.image, sessions, now, &registration, node.into(), false).unwrap();
            cluster.write(records);
            let heartbeat = Heartbeat {
                node: NodeId(node),
                epoch,
                metadata_offset: 100,
                wants_fence: false,
                wants_shutdown: false,
                is_disk_full: false,
                doubted_ms: 0,
                wall: None,
                round_trip: None,
                newest_kind: 0,
                connection: 0,
            };
            cluster
                .write(brokers::heartbeat(&cluster.image, sessions, now, &heartbeat, 100, false).unwrap().0);
        }
        let topic = NewTopic {
            name: "t".into(),
            partitions: -1,
            replication_factor: -1,
            assignments: (0..).zip(replicas.iter().map(|nodes| nodes.to_vec())).collect(),
            configs: vec![("min.insync.replicas".into(), Some("2".into()))],
        };
        let defaults = TopicDefaults { partitions: 1, replication_factor: Some(1), ignores_case: false };
        cluster.write(
            create_topics(&cluster.image, &[(topic, Uuid([9; 16]))], defaults, &BrokerConfig::default()).0,
        );
        cluster
    }

    fn write(&mut self, records: Vec<Record>) {
        records.iter().for_each(|record| self.image.replay(record));
    }

    fn partitions(&self) -> &[PartitionImage] {
        &self.image.topic("t").unwrap().partitions
    }

    /// A second in which each broker's timers are late by so much. Returns the demoted brokers.
    fn second(&mut self, delays_ms: &[u32]) -> Vec<i32> {
        self.now = self.now + Duration::from_secs(1);
        let mut heard = BTreeMap::new();
        for (broker, &ms) in self.image.brokers().zip(delays_ms) {
            let mut report = Report { sequence: self.now.0, ..Report::default() };
            report.state.epoch = broker.epoch.0;
            report.latencies.process = Latency { usual_ms: ms, high_ms: ms };
            self.demotions.receive(self.now, broker.node, &report);
            heard.insert(broker.node, Duration::ZERO);
        }
        let outcome = self.demotions.step(self.now, &self.image, self.settings, &heard, &Default::default());
        self.write(outcome.records);
        self.write(reroute(&self.image, false));
        HealthView::of(&self.image).describe(None).demoted
    }
}

#[test]
fn each_relapse_doubles_the_recovery_time() {
    let mut cluster = Cluster::new("abc", &[&[1, 2, 3]]);
    for expected in [20, 40, 80] {
        assert_eq!(cluster.second(&[800, 0, 0]), [1]);
        assert_eq!(cluster.partitions()[0].leader, Some(NodeId(2)));
        assert_eq!(cluster.partitions()[0].in_sync, [2, 3]);
        assert_eq!((1..200).find(|_| cluster.second(&[0; 3]).is_empty()), Some(expected));
    }
}

#[test]
fn turning_demotion_off_ends_it_and_keeps_the_condition() {
    let mut cluster = Cluster::new("abc", &[&[1, 2, 3]]);
    assert_eq!(cluster.second(&[800, 0, 0]), [1]);
    cluster.settings.is_enabled = false;
    assert!(cluster.second(&[800, 0, 0]).is_empty());
    assert_eq!(HealthView::of(&cluster.image).describe(None).conditions[0].id, "broker-starved");
}

proptest! {
    #[test]
    fn only_outliers_are_demoted_and_enough_replicas_stay(
        replicas in prop::sample::subsequence(vec![1, 2, 3, 4, 5], 1..=5).prop_shuffle(),
        seconds in prop::collection::vec(prop::array::uniform5(prop::sample::select(vec![0, 0, 90, 300, 800, 5_000])), 1..40),
    ) {
        let mut cluster = Cluster::new("abcde", &[&replicas]);
        let mut before = Vec::new();
        for delays_ms in seconds {
            let was_in_sync = cluster.partitions()[0].in_sync.clone();
            let demoted = cluster.second(&delays_ms);
            for (node, own) in (1..).zip(delays_ms).filter(|(node, _)| !before.contains(node)) {
                let is_outlier = own >= 100 && delays_ms.iter().filter(|other| 3 * **other <= own).count() >= 3;
                prop_assert_eq!(demoted.contains(&node), is_outlier);
            }
            let PartitionImage { leader, in_sync, .. } = &cluster.partitions()[0];
            prop_assert!(was_in_sync.contains(&leader.unwrap().0));
            prop_assert!(in_sync.len() >= replicas.len().min(2));
            prop_assert!(!demoted.contains(&leader.unwrap().0) || in_sync.iter().all(|node| demoted.contains(node)));
            before = demoted;
        }
    }
}

/// Creates a topic while rack `c` is down. Returns how many replicas each of its two brokers gets.
fn placed_in_missing_rack(min_in_sync: &str) -> [usize; 2] {
    let mut cluster = Cluster::new("abcabc", &[&[1]]);
    for node in [3, 6] {
        cluster.write(brokers::fence(&cluster.image, NodeId(node), false));
    }
    let topic = NewTopic {
        name: "new".into(),
        partitions: 12,
        replication_factor: 3,
        assignments: Default::default(),
        configs: vec![("min.insync.replicas".into(), Some(min_in_sync.into()))],
    };
    let defaults = TopicDefaults { partitions: 1, replication_factor: None, ignores_case: false };
    cluster.write(
        create_topics(&cluster.image, &[(topic, Uuid([8; 16]))], defaults, &BrokerConfig::default()).0,
    );
    let partitions = &cluster.image.topic("new").unwrap().partitions;
    [3, 6].map(|node| partitions.iter().filter(|partition| partition.replicas.contains(&node)).count())
}

#[test]
fn a_rack_that_is_down_gets_its_share_unless_that_stops_writes() {
    assert_eq!(placed_in_missing_rack("2"), [6, 6]);
    assert_eq!(placed_in_missing_rack("3"), [0, 0]);
}

/// Broker 1 is away, and the others have so many free bytes of 1,000. Returns the first decision about its replica of 100 bytes.
fn rebuild(free_bytes: [u64; 3], is_paused: bool) -> Option<(u64, Result<Vec<i32>, String>)> {
    let mut cluster = Cluster::new("abba", &[&[2, 1]]);
    cluster.write(brokers::fence(&cluster.image, NodeId(1), false));
    let settings = BalancerSettings {
        is_paused,
        absent: Duration::from_secs(60),
        disk_percent: 80,
        bytes_per_s: 1_000,
        delete_delay: Duration::ZERO,
    };
    let mut balancer = Balancer::new(Mono(0));
    (0..200).step_by(10).find_map(|second| {
        let now = Mono(0) + Duration::from_secs(second);
        for (node, free_bytes) in (2..).zip(free_bytes) {
            let replicas =
                Vec::from_iter((node == 2).then(|| ReplicaSize { topic: "t".into(), index: 0, bytes: 100 }));
            balancer.receive(
                now,
                NodeId(node),
                vec![DirUsage {
                    path: "/data".into(),
                    total_bytes: 1_000,
                    free_bytes,
                    is_available: true,
                    replicas,
                }],
            );
        }
        match balancer.step(now, &cluster.image, &settings) {
            Ok(moves) => Some((second, Ok(moves.first()?.after.clone()))),
            Err(condition) => Some((second, Err(condition.id))),
        }
    })
}

#[test]
fn a_replica_is_rebuilt_where_racks_and_free_space_allow() {
    assert_eq!(rebuild([900, 900, 500], false), Some((60, Ok(vec![2, 4]))));
    assert_eq!(rebuild([900, 900, 300], false), Some((60, Ok(vec![2, 3]))));
    assert_eq!(rebuild([900, 300, 300], false), Some((60, Err("balancer-blocked".into()))));
    assert_eq!(rebuild([900, 900, 900], true), None);
}
