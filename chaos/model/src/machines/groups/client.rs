//! A consumer of either protocol, with its own view of its membership and its partitions.

use std::sync::Arc;

use bytes::Bytes;
use ottla_core::{
    collect::CollectTree,
    controller::Image,
    errors::ErrorCode,
    group::{
        messages::{Answer, Heartbeat, Identity, Join, Joined, Request, Sync},
        stored::AWAY,
        subscription::{Named, read_assignment, write_assignment},
    },
    types::{PartitionId, PartitionIndex},
};

use crate::machines::{
    metadata::{TOPIC, TOPIC_ID},
    shards::{GROUP, SESSION_MS, TICK_MS},
};

/// A set of partitions, with one bit for each.
pub(super) type Partitions = u8;

pub(super) fn indexes(partitions: Partitions) -> impl Iterator<Item = i32> {
    (0..8).filter(move |index| partitions & (1_u8 << *index) != 0)
}

fn set_of(indexes: impl Iterator<Item = i32>) -> Partitions {
    indexes.fold(0, |set, index| set | (1 << index))
}

/// The next request of a classic consumer.
#[derive(Clone, Copy, Default, PartialEq, Hash)]
pub(super) enum Phase {
    #[default]
    Join,
    Sync,
    Heartbeat,
}

#[derive(Clone, Default, Hash)]
pub(super) struct Client {
    pub(super) name: char,
    pub(super) is_classic: bool,
    pub(super) is_static: bool,
    /// How many member ids its processes have used.
    ids: u8,
    /// Empty while a classic consumer has none.
    pub(super) id: String,
    /// The generation, or the member epoch.
    pub(super) epoch: i32,
    /// The partitions that it reads.
    pub(super) owned: Partitions,
    /// The partitions of its last assignment. It gives up the others when the schedule says so.
    pub(super) assigned: Partitions,
    pub(super) phase: Phase,
    /// The members that a classic leader must assign to.
    followers: Vec<String>,
    /// Its last heartbeat got a response, so the next one has only what has changed.
    is_known: bool,
    /// The partitions that it last reported.
    reported: Partitions,
    /// A JoinGroup or SyncGroup request waits for its response.
    pub(super) is_waiting: bool,
    /// How many requests it has given up waiting for. Their responses are dropped.
    pub(super) abandoned: u8,
}

impl Client {
    pub(super) fn new(name: char, is_classic: bool, is_static: bool) -> Client {
        let mut client = Client { name, is_classic, is_static, ..Client::default() };
        client.restart();
        client
    }

    /// Replaces the process with a new one, which knows nothing.
    pub(super) fn restart(&mut self) {
        self.give_up();
        let Client { name, is_classic, is_static, ids, abandoned, .. } = *self;
        *self = Client { name, is_classic, is_static, ids, abandoned, ..Client::default() };
        if !is_classic {
            self.id = self.next_id();
        }
    }

    /// Stops waiting for a response.
    pub(super) fn give_up(&mut self) {
        self.abandoned += u8::from(self.is_waiting);
        (self.is_waiting, self.is_known) = (false, false);
    }

    fn next_id(&mut self) -> String {
        self.ids += 1;
        format!("{}{}", self.name, self.ids)
    }

    fn instance(&self) -> Option<String> {
        self.is_static.then(|| self.name.to_string())
    }

    pub(super) fn identity(&self) -> Identity {
        Identity { member: self.id.clone(), instance: self.instance(), generation: self.epoch }
    }

    /// Returns the next request, and begins to wait for its response.
    pub(super) fn request(&mut self, image: &Arc<Image>) -> Request {
        self.is_waiting = true;
        let Identity { member, instance, generation } = self.identity();
        match self.phase {
            _ if !self.is_classic => self.heartbeat(self.epoch, image),
            Phase::Join => {
                let join = Join {
                    new_id: if member.is_empty() { self.next_id() } else { String::new() },
                    member,
                    instance,
                    session_timeout_ms: SESSION_MS,
                    rebalance_timeout_ms: TICK_MS,
                    protocol_type: "consumer".into(),
                    protocols: vec![("range".into(), subscription())],
                    knows_member_ids: true,
                    skips_assignment: true,
                    image: image.clone(),
                    ..Join::default()
                };
                Request::Join(GROUP.into(), join)
            }
            Phase::Sync => {
                let (assignments, image) = (assign(&self.followers, image), image.clone());
                let sync = Sync {
                    generation,
                    member,
                    instance,
                    protocol_type: None,
                    protocol: None,
                    assignments,
                    image,
                };
                Request::Sync(GROUP.into(), sync)
            }
            Phase::Heartbeat => Request::Heartbeat(GROUP.into(), self.identity(), image.clone()),
        }
    }

    /// Returns what the consumer sends when it is closed. A static classic consumer sends nothing.
    pub(super) fn leave_request(&mut self, image: &Arc<Image>) -> Option<Request> {
        match (self.is_classic, self.is_static) {
            (true, true) => None,
            (true, false) => Some(Request::Leave(GROUP.into(), vec![(self.id.clone(), None)])),
            (false, is_static) => Some(self.heartbeat(if is_static { AWAY } else { -1 }, image)),
        }
    }

    fn heartbeat(&mut self, epoch: i32, image: &Arc<Image>) -> Request {
        let is_full = !self.is_known;
        let partitions =
            indexes(self.owned).map(|index| PartitionId { topic: TOPIC_ID, index: PartitionIndex(index) });
        let request = Heartbeat {
            member: self.id.clone(),
            epoch,
            instance: self.instance(),
            rack: None,
            client_id: String::new(),
            client_host: String::new(),
            rebalance_timeout_ms: if is_full { TICK_MS } else { -1 },
            topics: is_full.then(|| [TOPIC.to_owned()].into()),
            regex: None,
            assignor: None,
            owned: (is_full || self.reported != self.owned).then(|| partitions.collect_tree()),
            classic: None,
            requester: None,
            image: image.clone(),
        };
        self.reported = self.owned;
        Request::Consumer(GROUP.into(), Box::new(request))
    }

    /// Takes the response that the consumer waits for, and returns its error code.
    pub(super) fn on_response(&mut self, response: Answer) -> ErrorCode {
        self.is_waiting = false;
        let code = match response {
            Answer::Consumer(Ok(accepted)) => {
                (self.epoch, self.is_known) = (accepted.epoch, true);
                if let Some(assignment) = accepted.assignment {
                    self.assigned = set_of(assignment.iter().map(|partition| partition.index.0));
                    self.owned |= self.assigned;
                }
                ErrorCode::None
            }
            Answer::Consumer(Err(refused)) => {
                (self.epoch, self.is_known) = (0, false);
                refused.code
            }
            Answer::Join(joined) => self.joined(joined),
            Answer::Sync(synced) => {
                let named = read_assignment(&synced.assignment).expect("a leader has written the assignment");
                self.assigned = set_of(named.into_iter().flat_map(|(_, indexes)| indexes));
                (self.owned, self.phase) = (self.assigned, Phase::Heartbeat);
                self.followers.clear();
                synced.code
            }
            Answer::Heartbeat(code) => code,
            other => panic!("{other:?} is no response to a consumer"),
        };
        if code != ErrorCode::None {
            (self.owned, self.assigned, self.phase) = (0, 0, Phase::Join);
        }
        if self.is_classic && matches!(code, ErrorCode::UnknownMemberId | ErrorCode::FencedInstanceId) {
            self.restart();
        }
        code
    }

    fn joined(&mut self, joined: Joined) -> ErrorCode {
        if matches!(joined.code, ErrorCode::None | ErrorCode::MemberIdRequired) {
            self.id = joined.member;
        }
        if joined.code == ErrorCode::None {
            (self.epoch, self.phase) = (joined.generation, Phase::Sync);
            let assigns = joined.leader == self.id && !joined.skip_assignment;
            self.followers = joined.members.into_iter().filter(|_| assigns).map(|(id, ..)| id).collect();
        }
        joined.code
    }
}

/// A subscription of version 1 to the topic, without user data or partitions that the consumer keeps.
fn subscription() -> Bytes {
    let length = (TOPIC.len() as i16).to_be_bytes();
    let fields: [&[u8]; 5] = [&[0, 1, 0, 0, 0, 1], &length, TOPIC.as_bytes(), &[255; 4], &[0; 4]];
    fields.concat().into()
}

/// Deals the partitions to `members` in turn.
fn assign(members: &[String], image: &Image) -> Vec<(String, Bytes)> {
    let count = image.partition_count() as i32;
    let share = |(first, id): (i32, &String)| {
        let named: Named = vec![(TOPIC.to_owned(), (first..count).step_by(members.len()).collect())];
        (id.clone(), write_assignment(1, &named))
    };
    (0..).zip(members).map(share).collect()
}
