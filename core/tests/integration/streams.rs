//! Streams groups under members that come, go and lose responses, and coordinators that are replaced.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use ottla_core::{
    controller::{
        Image,
        records::{Config, Partition, Record as Metadata, Topic},
    },
    group::{
        GroupCoordinator,
        messages::{Answer, Request},
        records::Record,
        streams::{
            StreamsConfig,
            messages::{Heartbeat, Status},
            stored::Tasks,
            topology::{Copartitioned, InternalTopic, Subtopology, Topology},
        },
    },
    shard::{Decision, Shard, Ticket},
};
use proptest::prelude::*;

use crate::consumers::{config, time};

const PARTITIONS: i32 = 5;

fn internal(name: &str) -> InternalTopic {
    InternalTopic {
        name: name.into(),
        configs: vec![("cleanup.policy".into(), "compact".into())],
        ..Default::default()
    }
}

/// Repartitions `in`, and joins that with `table`.
fn topology() -> Topology {
    let first = Subtopology {
        sources: vec!["in".into()],
        repartition_sinks: vec!["moved".into()],
        ..Default::default()
    };
    let second = Subtopology {
        sources: vec!["table".into()],
        repartition_sources: vec![internal("moved")],
        changelogs: vec![internal("log")],
        copartitioned: vec![Copartitioned { sources: vec![0], repartition_sources: vec![0] }],
        ..Default::default()
    };
    Topology { epoch: 0, subtopologies: [("0".into(), first), ("1".into(), second)].into() }
}

#[test]
fn internal_topics_take_the_count_of_the_topics_that_they_are_joined_with() {
    let layout = |counts: &[(&str, i32)]| {
        topology().layout(&|name| counts.iter().find(|topic| topic.0 == name).map(|topic| topic.1)).unwrap()
    };
    assert_eq!(
        layout(&[("in", 2)]).problem,
        Some((Status::MissingSourceTopics, "Source topics table are missing.".into()))
    );
    let derived = layout(&[("in", 2), ("table", 7)]);
    assert_eq!(
        Vec::from_iter(derived.missing.iter().map(|topic| (&*topic.name, topic.partitions))),
        [("log", 7), ("moved", 7)]
    );
    assert_eq!(Vec::from_iter(derived.tasks.into_values()), [2, 7]);
    assert_eq!(
        layout(&[("in", 2), ("table", 7), ("log", 3)]).problem.unwrap().0,
        Status::IncorrectlyPartitionedTopics
    );
    assert_eq!(layout(&[("in", 2), ("table", 7), ("log", 7), ("moved", 7)]).problem, None);
    assert!(layout(&[("in", 20_000), ("table", 7)]).problem.unwrap().1.contains("the limit is 20000"));
}

struct World {
    coordinator: GroupCoordinator,
    log: Vec<(Vec<u8>, Option<Vec<u8>>)>,
    image: Arc<Image>,
    now_ms: u64,
    /// The epoch and the tasks that each member knows of.
    members: BTreeMap<u8, (i32, Tasks)>,
}

fn coordinator() -> GroupCoordinator {
    let mut coordinator = GroupCoordinator::new(config());
    coordinator.set_streams_config(StreamsConfig { standbys: 1, session_ms: 10_000, ..Default::default() });
    coordinator
}

/// Members 0 and 1 share a process, and so do 2 and 3.
fn process(member: u8) -> u8 {
    member / 2
}

impl World {
    fn new() -> World {
        let mut image = Image::default();
        for name in ["in", "table", "moved", "log"] {
            let id = vec![name.as_bytes()[0]; 16];
            image.replay(&Metadata::Topic(Topic { id: id.clone(), name: name.into() }));
            for index in 0..PARTITIONS {
                image.replay(&Metadata::Partition(Partition {
                    topic_id: id.clone(),
                    index,
                    replicas: vec![1],
                    in_sync: vec![1],
                    leader: 1,
                    ..Default::default()
                }));
            }
        }
        let mut world = World {
            coordinator: coordinator(),
            log: Vec::new(),
            image: image.into(),
            now_ms: 1,
            members: BTreeMap::new(),
        };
        world.coordinator.loaded(time(1), &Default::default());
        world
    }

    fn write(&mut self, records: Vec<Record>) {
        for record in records {
            self.log.push(record.encode());
            self.coordinator.replay(&record);
        }
    }

    fn beat(&mut self, member: u8, leaves: bool, is_response_lost: bool) {
        let (epoch, owned) = self.members.get(&member).cloned().unwrap_or_default();
        let beat = Heartbeat {
            member: member.to_string(),
            epoch: if leaves { -1 } else { epoch },
            rebalance_timeout_ms: Some(60_000),
            topology: (epoch == 0).then(|| topology().into()),
            owned: Some(owned.clone()),
            process: Some(process(member).to_string()),
            endpoint: Some(("host".into(), member.into())),
            image: self.image.clone(),
            ..Default::default()
        };
        let mut decision = Decision::default();
        self.coordinator.handle(
            time(self.now_ms),
            Ticket(1),
            Request::Streams("g".into(), beat.into()),
            &mut decision,
        );
        self.write(decision.records);
        match decision.replies.pop() {
            Some((_, Answer::Streams(Ok(_)))) if !leaves && is_response_lost => {}
            Some((_, Answer::Streams(Ok(beaten)))) if !leaves => {
                _ = self.members.insert(member, (beaten.epoch, beaten.assignment.unwrap_or(owned)))
            }
            _ => _ = self.members.remove(&member),
        }
    }

    fn pass(&mut self, ms: u64) {
        self.now_ms += ms;
        while self.coordinator.next_alarm() <= time(self.now_ms).mono {
            let mut decision = Decision::default();
            self.coordinator.alarm(time(self.now_ms), &mut decision);
            self.write(decision.records);
        }
        // A member whose session has ended stops working.
        let known = self.coordinator.streams("g");
        self.members
            .retain(|member, _| known.is_some_and(|group| group.members.contains_key(&member.to_string())));
    }

    fn fail_over(&mut self) {
        let mut next = coordinator();
        self.log
            .iter()
            .for_each(|(key, value)| next.replay(&Record::decode(key, value.as_deref()).unwrap().unwrap()));
        assert_eq!(next.durable(), self.coordinator.durable());
        next.loaded(time(self.now_ms), &Default::default());
        self.coordinator = next;
    }

    /// No task runs twice, and no process has a task twice.
    fn check(&self) {
        let (mut running, mut in_process) = (BTreeSet::new(), BTreeSet::new());
        for (member, (_, tasks)) in &self.members {
            assert!(tasks.active.iter().all(|task| running.insert(task)), "{:?}", self.members);
            assert!(
                tasks
                    .active
                    .iter()
                    .chain(&tasks.standby)
                    .all(|task| in_process.insert((process(*member), task))),
                "{:?}",
                self.members
            );
        }
    }
}

#[test]
fn a_running_group_follows_its_number_of_standbys() {
    /// Kafka's resource type of a group.
    const GROUP: i32 = 32;
    let mut world = World::new();
    for (standbys, expected) in [(0, 0), (1, PARTITIONS as usize), (0, 0)] {
        Arc::make_mut(&mut world.image).replay(&Metadata::Config(Config {
            resource_type: GROUP,
            resource: "g".into(),
            name: "streams.num.standby.replicas".into(),
            value: Some(standbys.to_string()),
        }));
        for _ in 0..10 {
            [0, 2].into_iter().for_each(|member| world.beat(member, false, false));
            world.pass(1_000);
            world.check();
        }
        assert_eq!(world.coordinator.streams("g").unwrap().state(), "Stable");
        assert_eq!(world.members.values().map(|(_, tasks)| tasks.standby.len()).sum::<usize>(), expected);
    }
}

proptest! {
    #[test]
    fn a_task_never_runs_twice_and_the_group_settles_in_balance(steps in prop::collection::vec((0..12u8, 0..5u8), 0..120), count in 1..=5u8) {
        let mut world = World::new();
        for (step, member) in steps {
            match step {
                0 => world.fail_over(),
                1 | 2 => world.pass(u64::from(member) * 1_500),
                _ => world.beat(member, step == 3, step == 4),
            }
            world.check();
        }
        for _ in 0..20 {
            (0..count).for_each(|member| world.beat(member, false, false));
            world.pass(1_000);
            world.check();
        }
        world.fail_over();
        assert_eq!(world.coordinator.streams("g").unwrap().state(), "Stable");
        let all = || world.members.values().map(|(_, tasks)| tasks);
        assert_eq!(all().map(|tasks| tasks.active.len()).sum::<usize>(), 2 * PARTITIONS as usize);
        assert_eq!(all().map(|tasks| tasks.standby.len()).sum::<usize>(), if count < 3 { 0 } else { PARTITIONS as usize });
        assert!(all().all(|tasks| (1..=10usize.div_ceil(count.into())).contains(&tasks.active.len())), "{:?}", world.members);
    }
}
