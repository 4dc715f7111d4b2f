//! The group models: consumers of either protocol, or of both, that join, leave, crash and lose responses.
//!
//! A request is handled in the step that sends it. The clock advances in a bounded number of ticks.

mod client;

use std::{
    collections::BTreeMap,
    hash::{Hash, Hasher},
    sync::Arc,
};

use ottla_core::{
    controller::Image,
    errors::ErrorCode,
    group::{
        GroupCoordinator, Stored,
        messages::{Answer, Commit, Request},
        records::CommittedOffset,
    },
    shard::{Decided, Decision, Shard, Ticket},
    types::{PartitionIndex, Timestamp},
};

use self::client::{Client, Partitions, Phase, indexes};
use super::{
    metadata::{TOPIC, TOPIC_ID, with_topic},
    shards::{GROUP, group_coordinator, read_back, time},
};
use crate::{
    bounds::{Bound, Bounds},
    fingerprint::Shared,
    machine::{Checked, Halt, Machine, Notes, check, probes, stay_within},
    model::Model,
};

const fn bounds(classic: Bound, consumers: Bound, epochs: u8, ticks: u8, faults: u8) -> [Bound; 9] {
    [
        classic.within(0, 6),
        consumers.within(0, 6),
        Bound::new("static", 0, (0, 2), "how many of the consumers have a group.instance.id").within(0, 12),
        Bound::new("partitions", 2, (1, 5), "partitions of the topic").within(1, 8),
        Bound::new("epochs", epochs, (20, 60), "the highest generation or group epoch"),
        Bound::new(
            "ticks",
            ticks,
            (0, 20),
            "clock ticks; a rebalance times out after one, and a session after two",
        ),
        Bound::new("restarts", faults, (0, 6), "consumers that are closed or crash, and start again")
            .within(0, 30),
        Bound::new("losses", faults, (0, 8), "lost responses").within(0, 30),
        Bound::new("reloads", 1, (0, 5), "changes of the coordinator").within(0, 30),
    ]
}

const CLASSIC_ABOUT: &str = "consumers of the classic protocol";
const CONSUMERS_ABOUT: &str = "consumers of the consumer protocol";

pub(super) const CLASSIC: Model = Model::of::<Group>(
    "classic-group",
    "rebalances and commits in a group of the classic protocol",
    &bounds(
        Bound::new("classic", 2, (2, 4), CLASSIC_ABOUT),
        Bound::new("consumers", 0, (0, 0), CONSUMERS_ABOUT),
        3,
        2,
        0,
    ),
    PROBES,
)
.with_passes(&["classic=1 static=1 restarts=1", "classic=1 losses=1"]);

pub(super) const CONSUMER: Model = Model::of::<Group>(
    "consumer-group",
    "reconciliation and commits in a group of the consumer protocol, which classic consumers can join",
    &bounds(
        Bound::new("classic", 0, (0, 2), CLASSIC_ABOUT),
        Bound::new("consumers", 2, (1, 3), CONSUMERS_ABOUT),
        4,
        1,
        1,
    ),
    PROBES,
)
.with_passes(&[
    "classic=1 consumers=1 partitions=1 ticks=2 restarts=0 losses=0",
    "static=1 losses=0 reloads=0",
]);

probes! {
    HANDED_OVER = "a partition passes to another consumer",
    EVICTED = "a timeout removes a member",
    COMMIT_ACCEPTED = "a commit is accepted",
    COMMIT_FENCED = "a commit for a partition that has passed on is refused",
    RELOADED = "the coordinator changes while a consumer reads",
}

/// The ticket of requests whose response is ignored.
const UNREAD: Ticket = Ticket(u64::MAX);

#[derive(Clone, Copy, PartialEq)]
enum Step {
    Request {
        client: usize,
        is_lost: bool,
    },
    /// The consumer stops reading the partitions that the coordinator has revoked.
    Revoke(usize),
    /// Tests a commit for a partition that the consumer reads.
    Commit {
        client: usize,
        partition: i32,
    },
    Restart {
        client: usize,
        is_closed: bool,
    },
    Tick,
    Reload,
}

/// The topic, which never changes.
#[derive(Clone)]
struct Topic(Arc<Image>);

impl Hash for Topic {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// What may still happen.
#[derive(Clone, Hash)]
struct Budget {
    ticks: u8,
    restarts: u8,
    losses: u8,
    reloads: u8,
}

#[derive(Clone, Hash)]
struct Group {
    coordinator: Shared<GroupCoordinator>,
    /// A coordinator that only replays the log.
    standby: Shared<GroupCoordinator>,
    clients: Vec<Shared<Client>>,
    /// The consumer that was given each partition last.
    owners: Vec<Option<usize>>,
    /// Who was given a partition in a generation, in a group that has only classic consumers.
    given: Shared<BTreeMap<(i32, i32), usize>>,
    topic: Topic,
    now: u8,
    left: Budget,
    last_epoch: i32,
}

impl Group {
    fn ticket(&self, at: usize) -> Ticket {
        Ticket(at as u64 * 256 + u64::from(self.clients[at].abandoned))
    }

    fn is_member(&self, id: &str) -> bool {
        let is_classic = self
            .coordinator
            .classic(GROUP)
            .is_some_and(|group| group.members().any(|(known, _)| known == id));
        is_classic || self.coordinator.consumers(GROUP).is_some_and(|group| group.members.contains_key(id))
    }

    fn epoch(&self) -> i32 {
        let generation = self.coordinator.classic(GROUP).map(|group| group.generation());
        generation.or(self.coordinator.consumers(GROUP).map(|group| group.epoch)).unwrap_or(0)
    }

    fn handle(&mut self, ticket: Ticket, request: Request, notes: &mut Notes) -> Checked {
        let mut decision = Decision::default();
        self.coordinator.handle(time(self.now), ticket, request, &mut decision);
        self.carry_out(decision, notes)
    }

    fn run_alarms(&mut self, notes: &mut Notes) -> Checked {
        for _ in 0..100 {
            if time(self.now).mono < self.coordinator.next_alarm() {
                return Ok(());
            }
            let (mut decision, evictions) = (Decision::default(), self.coordinator.counts().evictions);
            self.coordinator.alarm(time(self.now), &mut decision);
            notes.reach_if(evictions < self.coordinator.counts().evictions, EVICTED);
            self.carry_out(decision, notes)?;
        }
        Err(Halt::Violation("STUCK: the coordinator's alarm is due again and again".into()))
    }

    fn carry_out(&mut self, decision: Decided<GroupCoordinator>, notes: &mut Notes) -> Checked {
        if let Some(news) = self.coordinator.take_news() {
            notes.log_effect(format_args!("{news}"));
        }
        for record in &decision.records {
            self.coordinator.replay(record);
            self.standby.replay(&read_back(record)?);
        }
        check!(
            self.standby.durable() == self.coordinator.durable(),
            "RELOAD",
            "the log does not give the coordinator's state"
        );
        for (ticket, response) in decision.replies {
            if let Some(at) =
                (0..self.clients.len()).find(|at| self.clients[*at].is_waiting && self.ticket(*at) == ticket)
            {
                self.respond(at, response, notes)?;
            }
        }
        Ok(())
    }

    fn respond(&mut self, at: usize, response: Answer, notes: &mut Notes) -> Checked {
        let (is_sync, before) = (matches!(response, Answer::Sync(_)), self.clients[at].owned);
        let code = self.clients[at].on_response(response);
        let client = self.clients[at].clone();
        let Client { name, epoch, owned, assigned, .. } = *client;
        if code != ErrorCode::None {
            notes.log_effect(format_args!("consumer {name} gets {code}"));
            return Ok(());
        }
        let partitions = std::fmt::from_fn(|f| f.debug_list().entries(indexes(assigned)).finish());
        notes.log_effect(format_args!(
            "consumer {name} is member {} in epoch {epoch}, with the partitions {partitions}",
            client.id
        ));
        for partition in indexes(owned & !before) {
            let last = self.owners[partition as usize].replace(at);
            notes.reach_if(last.is_some_and(|last| last != at), HANDED_OVER);
        }
        if let Some(Stored::Classic(stored)) = self.standby.durable().0.get(GROUP).filter(|_| is_sync) {
            let is_stored =
                stored.generation == epoch && stored.members.iter().any(|member| member.id == client.id);
            check!(
                is_stored,
                "NOT STORED",
                "consumer {name} has an assignment that the next coordinator will not know"
            );
        }
        // The count of generations starts again when a group changes its protocol.
        if is_sync && self.clients.iter().all(|other| other.is_classic) {
            for partition in indexes(owned) {
                let first = *self.given.entry((epoch, partition)).or_insert(at);
                check!(
                    first == at,
                    "TWO OWNERS",
                    "two consumers were given partition {partition} in generation {epoch}"
                );
            }
        }
        Ok(())
    }

    /// A commit may be accepted only from the consumer that was given the partition last.
    fn test_commit(&mut self, at: usize, partition: i32, notes: &mut Notes) -> Checked {
        let (metadata, committed) = (String::new(), Timestamp(0));
        let offset = CommittedOffset {
            offset: 1,
            leader_epoch: -1,
            metadata,
            committed,
            expires: None,
            topic_id: TOPIC_ID,
        };
        let commit = Commit {
            group: GROUP.into(),
            who: self.clients[at].identity(),
            offsets: vec![(TOPIC.into(), PartitionIndex(partition), offset)],
            knows_epochs: true,
            within: None,
        };
        let mut decision = Decision::default();
        self.coordinator.handle(time(self.now), UNREAD, Request::Commit(commit), &mut decision);
        let (is_accepted, is_owner) =
            (!decision.records.is_empty(), self.owners[partition as usize] == Some(at));
        notes.reach_if(is_accepted, COMMIT_ACCEPTED);
        notes.reach_if(!is_accepted && !is_owner, COMMIT_FENCED);
        check!(
            is_owner || !is_accepted,
            "ZOMBIE",
            "the commit is accepted, although partition {partition} has passed on"
        );
        Err(Halt::Discard)
    }

    /// No two members read one partition. A consumer that was removed cannot know that yet. Neither can a static classic one
    /// that has missed a rebalance, which it survives. Only their commits are fenced.
    fn verify_owners(&self) -> Checked {
        let mut taken: Partitions = 0;
        for client in self.clients.iter().filter(|client| !(client.is_static && client.is_classic)) {
            if client.owned != 0 && self.is_member(&client.id) {
                let both = taken & client.owned;
                check!(
                    both == 0,
                    "TWO OWNERS",
                    "consumer {} and another member read partition {}",
                    client.name,
                    both.trailing_zeros()
                );
                taken |= client.owned;
            }
        }
        Ok(())
    }
}

impl Machine for Group {
    type Step = Step;

    fn new(bounds: &Bounds) -> Result<Group, String> {
        let (consumers, fixed, partitions) =
            (bounds.get("consumers"), bounds.get("static"), bounds.get("partitions"));
        let count = consumers + bounds.get("classic");
        if count < fixed.max(1) {
            return Err("the group has too few consumers: raise `classic` or `consumers`".into());
        }
        let client =
            |at: u8| Shared::new(Client::new(char::from(b'a' + at), consumers <= at, count - fixed <= at));
        let mut coordinator = group_coordinator();
        coordinator.loaded(time(0), &Default::default());
        Ok(Group {
            coordinator: Shared::new(coordinator),
            standby: Shared::new(group_coordinator()),
            clients: (0..count).map(client).collect(),
            owners: vec![None; partitions.into()],
            given: Shared::new(BTreeMap::new()),
            topic: Topic(Arc::new(with_topic(Image::default(), partitions.into(), &[1]))),
            now: 0,
            left: Budget {
                ticks: bounds.get("ticks"),
                restarts: bounds.get("restarts"),
                losses: bounds.get("losses"),
                reloads: bounds.get("reloads"),
            },
            last_epoch: bounds.get("epochs").into(),
        })
    }

    fn steps(&self) -> Vec<Step> {
        let mut steps = Vec::new();
        for (at, client) in self.clients.iter().enumerate() {
            if !client.is_waiting {
                steps.push(Step::Request { client: at, is_lost: false });
                steps.extend((0 < self.left.losses).then_some(Step::Request { client: at, is_lost: true }));
            }
            steps.extend((client.owned != client.assigned).then_some(Step::Revoke(at)));
            steps.extend(indexes(client.owned).map(|partition| Step::Commit { client: at, partition }));
            if 0 < self.left.restarts && !client.id.is_empty() {
                steps.extend([true, false].map(|is_closed| Step::Restart { client: at, is_closed }));
            }
        }
        steps.extend((0 < self.left.ticks).then_some(Step::Tick));
        steps.extend((0 < self.left.reloads).then_some(Step::Reload));
        steps
    }

    fn is_fault(&self, step: Step) -> bool {
        matches!(step, Step::Request { is_lost: true, .. } | Step::Restart { .. } | Step::Tick | Step::Reload)
    }

    fn ends_delay(step: Step) -> bool {
        matches!(step, Step::Revoke(_))
    }

    fn describe(&self, step: Step) -> String {
        let name = |at: usize| self.clients[at].name;
        match step {
            Step::Request { client, is_lost } => {
                let api = match self.clients[client].phase {
                    _ if !self.clients[client].is_classic => "ConsumerGroupHeartbeat",
                    Phase::Join => "JoinGroup",
                    Phase::Sync => "SyncGroup",
                    Phase::Heartbeat => "Heartbeat",
                };
                format!(
                    "consumer {} sends {api}{}",
                    name(client),
                    if is_lost { "; the response is lost" } else { "" }
                )
            }
            Step::Revoke(client) => format!("consumer {} stops reading its revoked partitions", name(client)),
            Step::Commit { client, partition } => {
                format!("consumer {} commits for partition {partition}", name(client))
            }
            Step::Restart { client, is_closed: true } => {
                format!("consumer {} is closed, and starts again", name(client))
            }
            Step::Restart { client, is_closed: false } => {
                format!("consumer {} crashes, and starts again", name(client))
            }
            Step::Tick => "the clock ticks".into(),
            Step::Reload => "another coordinator loads the log".into(),
        }
    }

    fn apply(&mut self, step: Step, notes: &mut Notes) -> Checked {
        match step {
            Step::Request { client, is_lost } => {
                let (ticket, request) = (self.ticket(client), self.clients[client].request(&self.topic.0));
                if is_lost {
                    self.left.losses -= 1;
                    self.clients[client].give_up();
                }
                self.handle(ticket, request, notes)?;
            }
            Step::Revoke(at) => {
                let client = &mut *self.clients[at];
                client.owned = client.assigned;
            }
            Step::Commit { client, partition } => return self.test_commit(client, partition, notes),
            Step::Restart { client, is_closed } => {
                self.left.restarts -= 1;
                let leave_request = self.clients[client].leave_request(&self.topic.0).filter(|_| is_closed);
                self.clients[client].restart();
                if let Some(request) = leave_request {
                    self.handle(UNREAD, request, notes)?;
                }
            }
            Step::Tick => (self.now, self.left.ticks) = (self.now + 1, self.left.ticks - 1),
            Step::Reload => {
                self.left.reloads -= 1;
                notes.reach_if(self.clients.iter().any(|client| client.owned != 0), RELOADED);
                self.coordinator = self.standby.clone();
                self.coordinator.loaded(time(self.now), &Default::default());
                self.clients.iter_mut().for_each(|client| client.give_up());
            }
        }
        self.run_alarms(notes)?;
        self.verify_owners()?;
        stay_within(self.epoch() <= self.last_epoch)
    }
}
