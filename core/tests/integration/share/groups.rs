//! Share groups in the group coordinator, by the scripts in `core/tests/share-group`.
//!
//! `work` shows what the driver would do in the share coordinator, and `done` reports that work as done. `crash` replaces the
//! coordinator by the replay of its log. A topic that is created again has a `'` behind its name.

use std::{collections::BTreeMap, fmt::Write, sync::Arc};

use ottla_core::{
    controller::{
        Image,
        records::{Partition, Record as Metadata, RemoveTopic, Topic},
    },
    group::{
        GroupCoordinator,
        messages::{Answer, Commit, Identity, Join, Request},
        records::{CommittedOffset, Record},
        share::{Heartbeat, Progress, Work},
    },
    shard::{Decided, Decision, Shard, Ticket},
    share::config::{OffsetReset, ShareGroupConfig},
    types::{Offset, PartitionId, PartitionIndex, Timestamp, Uuid},
};

use crate::{
    consumers::{config, time},
    golden::{self, Line},
};

const MEMBERS_MAX: usize = 3;

type Encoded = (Vec<u8>, Option<Vec<u8>>);

struct Stage {
    coordinator: GroupCoordinator,
    log: Vec<Encoded>,
    image: Arc<Image>,
    /// The metadata before the last change of a topic.
    old_image: Arc<Image>,
    /// How often each topic was deleted.
    deletions: BTreeMap<String, u8>,
    work: Work,
    out: String,
}

fn replayed(log: &[Encoded]) -> GroupCoordinator {
    let mut coordinator = GroupCoordinator::new(config());
    for (key, value) in log {
        coordinator.replay(&Record::decode(key, value.as_deref()).unwrap().unwrap());
    }
    coordinator
}

fn name(topic: Uuid) -> String {
    format!("{}{}", char::from(topic.0[0]), "'".repeat(topic.0[1].into()))
}

fn show(partition: &PartitionId) -> String {
    format!("{}-{}", name(partition.topic), partition.index)
}

impl Stage {
    fn new() -> Stage {
        let mut coordinator = replayed(&[]);
        coordinator.loaded(time(0), &Default::default());
        let (image, old_image, deletions) = Default::default();
        Stage {
            coordinator,
            log: Vec::new(),
            image,
            old_image,
            deletions,
            work: Work::default(),
            out: String::new(),
        }
    }

    fn say(&mut self, text: impl std::fmt::Display) {
        writeln!(self.out, "  {text}").unwrap();
    }

    fn id(&self, topic: &str) -> Uuid {
        let mut id = Uuid([topic.as_bytes()[0]; 16]);
        id.0[1] = self.deletions.get(topic).copied().unwrap_or(0);
        id
    }

    fn set_topic(&mut self, name: &str, count: i32) {
        let id = self.id(name).0.to_vec();
        self.old_image = self.image.clone();
        let image = Arc::make_mut(&mut self.image);
        let have = image.topic(name).map_or(0, |topic| topic.partitions.len() as i32);
        if count == 0 {
            *self.deletions.entry(name.to_owned()).or_default() += 1;
            return image.replay(&Metadata::RemoveTopic(RemoveTopic { id }));
        }
        if have == 0 {
            image.replay(&Metadata::Topic(Topic { id: id.clone(), name: name.to_owned() }));
        }
        for index in have..count {
            let (topic_id, replicas, in_sync) = (id.clone(), vec![1], vec![1]);
            let partition =
                Partition { topic_id, index, replicas, in_sync, leader: 1, ..Partition::default() };
            image.replay(&Metadata::Partition(partition));
        }
    }

    fn store(&mut self, decision: Decided<GroupCoordinator>) {
        for record in &decision.records {
            self.log.push(record.encode());
            self.coordinator.replay(record);
        }
        assert!(self.coordinator.stores_the_same_as(&replayed(&self.log)), "after {:?}", decision.records);
        decision.replies.into_iter().for_each(|(_, answer)| self.print(answer));
    }

    fn print(&mut self, answer: Answer) {
        match answer {
            Answer::Share(Ok(beaten), _) => {
                let partitions = beaten.assignment.map(|all| Vec::from_iter(all.iter().map(show)).join(" "));
                self.say(format!(
                    "epoch {}{}",
                    beaten.epoch,
                    partitions.map_or(String::new(), |all| format!(" [{all}]"))
                ));
            }
            Answer::Share(Err(refused), _) | Answer::Accepted(Err(refused)) => self.say(refused.code.name()),
            Answer::Accepted(Ok(topics)) => {
                self.say(format!("accepted [{}]", Vec::from_iter(topics.into_iter().map(name)).join(" ")));
            }
            Answer::Work(work) => {
                for (partition, due) in &work.initialize {
                    self.say(format!(
                        "initialize {} with state epoch {}: {:?}",
                        show(partition),
                        due.state_epoch,
                        due.start
                    ));
                }
                for (topic, due) in &work.delete {
                    self.say(format!(
                        "delete {} partitions of {} below state epoch {}",
                        due.partitions,
                        name(*topic),
                        due.state_epoch
                    ));
                }
                work.verify.iter().for_each(|partition| self.say(format!("verify {}", show(partition))));
                self.work = work;
            }
            Answer::Groups(groups) => {
                groups
                    .iter()
                    .for_each(|group| self.say(format!("{} {} {}", group.group, group.kind, group.state)));
            }
            Answer::Join(joined) => self.say(joined.code.name()),
            Answer::Commit(codes) => self.say(codes[0].name()),
            Answer::Delete(code) => self.say(code.name()),
            Answer::Consumers(Err(refused)) => self.say(refused.why),
            other => panic!("{other:?}"),
        }
    }

    fn progress(&self, line: &Line<'_>) -> Progress {
        let mut progress = Progress::default();
        let initialized =
            self.work.initialize.iter().map(|(partition, due)| (*partition, due.state_epoch)).collect();
        match line.number("fenced-by", 0) {
            0 => progress.initialized = initialized,
            epoch => (progress.fenced, progress.highest_stored_epoch) = (initialized, epoch),
        }
        progress.deleted = self.work.delete.iter().map(|(topic, due)| (*topic, due.state_epoch)).collect();
        let missing = self.work.verify.iter().copied().take(line.number("missing", 0)).collect();
        progress.missing = (!self.work.verify.is_empty()).then_some(missing);
        progress
    }

    fn request(&self, line: &Line<'_>) -> Request {
        let group = line.text("group").unwrap_or("g").to_owned();
        let image = if line.has("stale") { self.old_image.clone() } else { self.image.clone() };
        let topic = self.id(line.text("topic").unwrap_or("t"));
        match line.verb {
            "beat" => {
                let session_ms = config().share_session_ms;
                let mut config =
                    ShareGroupConfig { session_timeout_ms: session_ms, ..ShareGroupConfig::default() };
                if line.has("earliest") {
                    config.offset_reset = OffsetReset::Earliest;
                }
                let mut beat =
                    Heartbeat::new(line.who.to_owned(), line.number("epoch", 0), image, config, MEMBERS_MAX);
                beat.topics = line.text("topics").map(|names| names.split(',').map(str::to_owned).collect());
                Request::Share(group, Box::new(beat))
            }
            "work" => Request::AdvanceShare(group, Progress::default(), image),
            "done" => Request::AdvanceShare(group, self.progress(line), image),
            "alter" => {
                let partition = PartitionId { topic, index: PartitionIndex(line.number("partition", 0)) };
                Request::AlterShareOffsets(
                    group,
                    [(partition, Some(Offset(line.number("offset", 0))))].into(),
                    image,
                )
            }
            "delete-offsets" => Request::DeleteShareOffsets(group, [topic].into()),
            "delete" => Request::Delete(group),
            "list" => Request::List,
            "describe-consumers" => Request::DescribeConsumers(group),
            "join-classic" => Request::Join(group, Join::default()),
            "commit" => {
                let offset = CommittedOffset {
                    offset: 1,
                    leader_epoch: -1,
                    metadata: String::new(),
                    committed: Timestamp(0),
                    expires: None,
                    topic_id: topic,
                };
                let (who, offsets) = (
                    Identity { generation: -1, ..Identity::default() },
                    vec![("t".to_owned(), PartitionIndex(0), offset)],
                );
                Request::Commit(Commit { group, who, offsets, knows_epochs: true, within: None })
            }
            verb => panic!("there is no verb {verb}"),
        }
    }
}

impl golden::Stage for Stage {
    fn run(&mut self, line: &str) {
        let line = Line::read(line);
        let now = time(line.at_ms);
        while self.coordinator.next_alarm() <= now.mono {
            let mut decision = Decision::default();
            self.coordinator.alarm(now, &mut decision);
            self.store(decision);
        }
        match line.verb {
            "topic" => self.set_topic(line.place(), line.number("partitions", 0)),
            "crash" => {
                self.coordinator = replayed(&self.log);
                self.coordinator.loaded(now, &Default::default());
            }
            _ => {
                let (request, mut decision) = (self.request(&line), Decision::default());
                self.coordinator.handle(now, Ticket(0), request, &mut decision);
                self.store(decision);
            }
        }
    }

    fn out(&mut self) -> &mut String {
        &mut self.out
    }
}

#[test]
fn golden_scripts() {
    golden::perform_all("share-group", Stage::new);
}
