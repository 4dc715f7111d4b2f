//! Plans. A plan describes one simulator run, and is either generated from a seed or parsed from text.

mod absence;
mod aim;
mod cuts;
mod days;
mod defaults;
mod draw;
mod erratic;
mod event;
mod faults;
mod frozen;
mod health;
mod hold;
mod later;
mod limits;
mod machine;
mod mechanisms;
mod members;
mod mutate;
mod operator;
mod parse;
mod queue;
mod races;
mod role;
mod rules;
mod scenario;
mod section;
mod set;
mod shared;
mod table;
mod text;
mod tiering;
mod validate;
mod varied;
mod words;

use std::fmt;

pub use ottla_chaos_check::workload::{MemberPlan, Timestamps};
use ottla_core::record::Codec;
use ottla_sim::Crash;
use serde::{Deserialize, Serialize};

pub use self::{
    aim::{Api, Damage, Fate, File, Operations, Point, Step, Topic},
    days::DaysPlan,
    defaults::{DefaultsPlan, OddFile},
    erratic::ErraticPlan,
    event::{After, Event, Replicas, When},
    health::HealthPlan,
    hold::{HoldPlan, LongOperation, Meanwhile},
    machine::MachinePlan,
    mechanisms::Mechanism,
    operator::{OperatorStep, WrongVoters},
    queue::{DeadLetters, Order, QueuePlan},
    rules::Rule,
    scenario::ScenarioPlan,
    shared::SharedPlan,
    tiering::{StoreOutage, TieringPlan},
};

/// The description of a run. Nodes are numbered from 1, and clients, members and partitions from 0. Times are
/// in simulated milliseconds.
///
/// Read and write a plan with [`Plan::parse`] and `Display`. They convert the sections, from `queue` to `scenario`, which a
/// plan's text lists among its `settings`. Serde alone skips them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Plan {
    /// The seed for task scheduling and all other random choices during the run.
    pub seed: u64,
    /// How many nodes, including one that the operator adds.
    pub nodes: usize,
    /// How many of the first nodes are controllers; 0 for all.
    #[serde(default)]
    pub voters: usize,
    /// How many of the first controllers are not brokers.
    #[serde(default)]
    pub dedicated: usize,
    /// Simulated seconds under faults.
    pub seconds: u64,
    /// The number of partitions of the checked topic, `history`.
    pub partitions: i32,
    /// The replication factor, capped at the number of brokers.
    #[serde(default = "three")]
    pub replicas: usize,
    /// The brokers of each partition, with its first leader first. If this is empty, the controller places them.
    pub assignment: Vec<Replicas>,
    /// The node that is the first active controller; 0 for any.
    pub controller: usize,
    /// The historical rules with which the brokers run.
    pub rules: Vec<Rule>,
    /// `min.insync.replicas`.
    pub min_in_sync: usize,
    /// `unclean.leader.election.enable`.
    pub unclean: bool,
    /// When records are synced to disk.
    pub flush: Flush,
    /// The definition of a violation.
    pub oracle: Oracle,
    /// The number of racks, to which nodes are assigned in turn; 0 for no racks.
    pub racks: usize,
    /// `segment.ms` of the topic.
    pub segment_ms: u64,
    /// `retention.bytes` of the topic; 0 for no limit.
    pub retained_bytes: u64,
    /// `retention.ms` of the topic; 0 for no limit.
    #[serde(default)]
    pub retained_ms: u64,
    /// `max.message.bytes` of the topic.
    pub message_bytes: u64,
    /// The longest latency of a link, in milliseconds.
    #[serde(default = "one")]
    pub latency_ms: u64,
    /// One in this many network segments is lost and retransmitted, until the faults end; 0 for no loss.
    #[serde(default)]
    pub lost_one_in: u64,
    /// How many additional crash images of a disk are recovered at each power loss, besides the one that the
    /// run continues with.
    pub images: u64,
    /// The number of consumers without a group. Each reads the whole topic from its start, throughout the
    /// run.
    pub readers: usize,
    /// The producers. Producer `n` writes to partition `n`.
    pub clients: Vec<ClientPlan>,
    /// The number of transactional producers. One more client copies their committed records.
    #[serde(default)]
    pub transactional: usize,
    /// The number of additional transactional producers, of either protocol version. Their requests arrive
    /// late or twice, and they continue after being fenced.
    #[serde(default)]
    pub zombies: usize,
    /// The members of the group that reads the topic.
    pub members: Vec<MemberPlan>,
    /// Whether producers drop the futures of `send` and `flush` at random moments, and members those of
    /// `commit`. Members drop polls in any case.
    #[serde(default)]
    pub drops_futures: bool,
    /// Milliseconds between two recovery checkpoints. Each syncs the logs.
    pub checkpoint_ms: u64,
    /// `broker.session.timeout.ms`.
    pub session_ms: u64,
    /// `replica.lag.time.max.ms`.
    pub lag_ms: u64,
    /// `leader.imbalance.check.interval.seconds`.
    pub rebalance_s: u64,
    /// The quorum of the metadata log.
    pub quorum: QuorumPlan,
    /// Settings of all brokers, which replace the simulator's own.
    #[serde(default)]
    pub settings: Vec<(String, String)>,
    /// The clients' `request.timeout.ms`.
    #[serde(default = "timeout_ms")]
    pub timeout_ms: u64,
    /// `max.partition.fetch.bytes` of the readers, and of the members that read the shared topic.
    #[serde(default = "fetch_bytes")]
    pub fetch_bytes: i32,
    /// The session timeout of group members.
    #[serde(default = "group_session_ms")]
    pub group_session_ms: u64,
    /// Clients that ask any replica of any topic for records and offsets. Each response is compared with the committed log.
    #[serde(default)]
    pub auditors: usize,
    /// A second topic, whose partitions are shared by different kinds of clients.
    #[serde(default)]
    pub shared: Option<SharedPlan>,
    /// Whether a fault that would find no target, or be weakened, waits up to a few seconds until it can be
    /// injected in full.
    #[serde(default)]
    pub postpones: bool,
    /// The faults, by time.
    pub events: Vec<Event>,
    /// The share group that consumes the shared topic.
    #[serde(skip)]
    pub queue: Option<QueuePlan>,
    /// How the topics are tiered.
    #[serde(skip)]
    pub tiering: Option<TieringPlan>,
    /// The limits of the machines.
    #[serde(skip)]
    pub machine: MachinePlan,
    /// The clients that break the protocol's rules.
    #[serde(skip)]
    pub erratic: ErraticPlan,
    /// The client that checks the cluster's health.
    #[serde(skip)]
    pub health: HealthPlan,
    /// The long operation that is held half-way.
    #[serde(skip)]
    pub hold: Option<HoldPlan>,
    /// Present if the plan runs at the brokers' default settings.
    #[serde(skip)]
    pub defaults: Option<DefaultsPlan>,
    /// The steps of the operator, in their order.
    #[serde(skip)]
    pub operator: Vec<OperatorStep>,
    /// The idle week that follows the run.
    #[serde(skip)]
    pub days: Option<DaysPlan>,
    /// The subsystem's scenario that the plan runs.
    #[serde(skip)]
    pub scenario: Option<ScenarioPlan>,
}

/// The values of the fields that a plan's text leaves out.
impl Default for Plan {
    fn default() -> Plan {
        Plan {
            nodes: 3,
            seconds: 10,
            partitions: 1,
            min_in_sync: 2,
            readers: 1,
            clients: vec![ClientPlan::default()],
            checkpoint_ms: 60_000,
            session_ms: 2_000,
            lag_ms: 500,
            ..Plan::calm()
        }
    }
}

impl Default for ClientPlan {
    fn default() -> ClientPlan {
        ClientPlan {
            idempotent: true,
            acks: -1,
            codec: Codec::None,
            every_ms: 20,
            value_bytes: 20,
            oversized_one_in: 0,
            timestamps: Timestamps::Now,
        }
    }
}

fn one() -> u64 {
    1
}

/// The replication factor of a plan whose text does not give one.
fn three() -> usize {
    3
}

fn timeout_ms() -> u64 {
    2_000
}

fn fetch_bytes() -> i32 {
    1 << 20
}

fn group_session_ms() -> u64 {
    6_000
}

/// When a record is synced to disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Flush {
    /// Before it is acknowledged (`log.flush.interval.messages=1`).
    Each,
    /// Some time after it is in the page cache.
    PageCache,
}

/// The definition of a violation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Oracle {
    /// A violation is a breach of the configuration's guarantees. Faults that those guarantees do not cover
    /// are weakened: a node loses its disk, or the data in its page cache, only when the other nodes have all
    /// of that data.
    Promise,
    /// Every lost, duplicated or reordered record is a violation, regardless of the configuration. No fault
    /// is weakened.
    Everything,
}

/// How the quorum of the metadata log is set up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct QuorumPlan {
    /// Whether the initial voters are discovered through `controller.quorum.bootstrap.servers`, instead of
    /// listed in `controller.quorum.voters`.
    pub is_found: bool,
    /// `metadata.log.max.record.bytes.between.snapshots`.
    pub snapshot_bytes: u64,
    /// `metadata.max.retention.bytes`.
    pub retention_bytes: u64,
}

/// A producing client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ClientPlan {
    /// Whether the producer is idempotent.
    pub idempotent: bool,
    /// 0, 1, or -1 for all.
    pub acks: i16,
    /// The compression codec.
    #[serde(with = "text::CodecText")]
    pub codec: Codec,
    /// Milliseconds between two records.
    pub every_ms: u64,
    /// The upper bound for the random padding of a value, in bytes.
    pub value_bytes: u64,
    /// One in this many records exceeds the topic's size limit; 0 for none.
    pub oversized_one_in: u64,
    /// The timestamps of its records.
    #[serde(default)]
    pub timestamps: Timestamps,
}

/// A fault. `for_ms` is its duration, where it has one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs)]
pub enum Fault {
    /// A node goes down.
    Down {
        #[serde(with = "role")]
        node: usize,
        #[serde(with = "text::CrashText")]
        how: Crash,
        for_ms: u64,
    },
    /// All nodes go down at once, and come back one after the other.
    AllDown {
        #[serde(with = "text::CrashText")]
        how: Crash,
        for_ms: u64,
    },
    /// A node's process is suspended.
    Pause {
        #[serde(with = "role")]
        node: usize,
        for_ms: u64,
    },
    /// The link from one node to another is blocked.
    Block {
        #[serde(with = "role")]
        from: usize,
        #[serde(with = "role")]
        to: usize,
        for_ms: u64,
    },
    /// The links from a node to all others and the clients are blocked, or the links to it, or both.
    Isolate {
        #[serde(with = "role")]
        node: usize,
        outward: bool,
        inward: bool,
        for_ms: u64,
    },
    /// Every connection of a node is reset.
    Reset {
        #[serde(with = "role")]
        node: usize,
    },
    /// A node's wall clock jumps.
    Jump {
        #[serde(with = "role")]
        node: usize,
        by_ms: i64,
    },
    /// One in `one_in` syncs of a node fails for a second; the process is then restarted.
    FailedSyncs {
        #[serde(with = "role")]
        node: usize,
        one_in: u64,
    },
    /// One in `one_in` writes of a node fails for a second; the process is then restarted.
    FailedWrites {
        #[serde(with = "role")]
        node: usize,
        one_in: u64,
    },
    /// A node's disk is full for a second; the process is then restarted.
    FullDisk {
        #[serde(with = "role")]
        node: usize,
    },
    /// An operator reassigns a partition to three nodes, which `drawn` selects.
    Reassign { partition: i32, drawn: u64 },
    /// An operator reassigns a partition to these brokers. The first becomes its preferred leader.
    ReassignTo { partition: i32, replicas: Replicas },
    /// An operator cancels the reassignment of a partition.
    GiveUp { partition: i32 },
    /// An operator requests a preferred leader election.
    Elect,
    /// A node loses its disk, and comes back with an empty one.
    LoseDisk {
        #[serde(with = "role")]
        node: usize,
        for_ms: u64,
    },
    /// A node and the next one crash together, so that too few replicas are in sync. The first returns with
    /// replicas whose durable data is damaged, and the other returns two seconds later.
    Damage {
        #[serde(with = "role")]
        node: usize,
        for_ms: u64,
    },
    /// The active controller restarts while the other nodes are split into two halves that can reach only it.
    /// After it has voted for one half, it loses power, and then reaches only the other half. Later the
    /// network heals. This tests that votes are durable.
    SplitVote { for_ms: u64 },
    /// An operator removes a node from the voters.
    RemoveVoter {
        #[serde(with = "role")]
        node: usize,
    },
    /// Traffic between a node and the other nodes is blocked. Clients still reach it.
    Cut {
        #[serde(with = "role")]
        node: usize,
        for_ms: u64,
    },
    /// A rolling restart: each node in turn is shut down cleanly and started again, with `for_ms` between the
    /// steps.
    Roll { for_ms: u64 },
    /// Two nodes restart with each other's disks, and later with their own.
    SwapDisks {
        #[serde(with = "role")]
        node: usize,
        #[serde(with = "role")]
        other: usize,
        for_ms: u64,
    },
    /// A node returns with its disk as it was `age_ms` earlier, as after a restore from a backup. No
    /// guarantee covers this.
    StaleDisk {
        #[serde(with = "role")]
        node: usize,
        age_ms: u64,
    },
    /// The nodes are cut off one by one, in an order that `drawn` selects, and are reconnected in another
    /// order.
    Swizzle { drawn: u64, for_ms: u64 },
    /// An operator removes the older half of a partition's records.
    Trim { partition: i32 },
    /// An operator changes a setting of the topic, without weakening the plan's guarantees.
    Configure { setting: Setting },
    /// An operator changes a setting of a running broker, or of all of them for `node` 0.
    ConfigureBrokers {
        #[serde(with = "role")]
        node: usize,
        setting: BrokerSetting,
    },
    /// An operator creates a topic, writes to it, adds partitions and deletes it, with `for_ms` between the
    /// steps.
    SideTopic { for_ms: u64 },
    /// Applies `harm` to the node of trace event number `event`, or of the next event that belongs to a node.
    /// A crash or power loss happens before the node continues, a pause begins after its current step, and
    /// isolation begins a few milliseconds later.
    AtEvent { event: u64, harm: Harm, for_ms: u64 },
    /// A second process starts at another address with a copy of a node's disk. It runs only until the next
    /// fault of a node, because without the original it would be a node with an old disk
    /// ([`Fault::StaleDisk`]).
    Copy {
        #[serde(with = "role")]
        node: usize,
        for_ms: u64,
    },
    /// A node's wall clock jumps by `by_ms`, and later jumps back.
    WrongClock {
        #[serde(with = "role")]
        node: usize,
        by_ms: i64,
        for_ms: u64,
    },
    /// Like [`Fault::SideTopic`], for `count` topics at once.
    SideTopics { count: u64, for_ms: u64 },
    /// One in `one_in` reads of a node fails for a second; the process is then restarted.
    FailedReads {
        #[serde(with = "role")]
        node: usize,
        one_in: u64,
    },
    /// A byte of an old batch changes on a node's disk, and a client reads the partition from its start.
    Rot {
        #[serde(with = "role")]
        node: usize,
        partition: i32,
    },
    /// A sector of an old batch becomes unreadable on a node's disk, and a client reads the partition from
    /// its start.
    BadSector {
        #[serde(with = "role")]
        node: usize,
        partition: i32,
    },
    /// No sync of a node completes for `for_ms`.
    SlowSyncs {
        #[serde(with = "role")]
        node: usize,
        for_ms: u64,
    },
    /// No sync of a node completes, and each call that changes its disk blocks its thread. Node 0 is the active controller.
    FrozenDisk {
        #[serde(with = "role")]
        node: usize,
        for_ms: u64,
    },
    /// A node's disk is full until an operator frees space. The process is not restarted.
    NoRoom {
        #[serde(with = "role")]
        node: usize,
        for_ms: u64,
    },
    /// One in `one_in` writes of records runs out of disk space after the free-space check has passed, as if
    /// another program had used the space. The process is not restarted.
    TakenRoom {
        #[serde(with = "role")]
        node: usize,
        one_in: u64,
        for_ms: u64,
    },
    /// All reads fail on all nodes, as in an outage of shared storage. The processes are not restarted.
    NoReads { for_ms: u64 },
    /// A node is stopped and started twice. Disk operation number `stopping` fails during the first shutdown,
    /// and read number `starting` fails during the following start or later. 0 means no failure.
    FailedOnce {
        #[serde(with = "role")]
        node: usize,
        stopping: u64,
        starting: u64,
    },
    /// Applies `harm` to the node that has the role `who` when the fault begins.
    At { who: Who, harm: Harm, for_ms: u64 },
    /// A member of the group goes down and restarts.
    MemberDown { member: usize, for_ms: u64 },
    /// A member of the group is suspended.
    MemberPause { member: usize, for_ms: u64 },
    /// Every connection of a member is reset.
    MemberReset { member: usize },
    /// Applies `fate` to one in `one_in` requests of an API, or responses to them. It affects messages from
    /// or to `node`, or all messages if `node` is 0.
    Message {
        api: Api,
        #[serde(default)]
        response: bool,
        #[serde(default, with = "role")]
        node: usize,
        #[serde(default = "one")]
        one_in: u64,
        fate: Fate,
        for_ms: u64,
    },
    /// Applies `fate` to the next request of an API, or the next response to one. It affects a message from
    /// or to `node`, or any message if `node` is 0.
    NextMessage {
        api: Api,
        #[serde(default)]
        response: bool,
        #[serde(default, with = "role")]
        node: usize,
        fate: Fate,
    },
    /// Each task that reaches a race point is held there for `by_ms`. It affects `node`, or all nodes if
    /// `node` is 0.
    Stall {
        #[serde(default, with = "role")]
        node: usize,
        point: Point,
        by_ms: u64,
        for_ms: u64,
    },
    /// Applies `harm` to `node`, or to any node if that is 0, the next `times` times that it takes `step`.
    AtStep {
        #[serde(default, with = "role")]
        node: usize,
        step: Step,
        harm: Harm,
        for_ms: u64,
        #[serde(default = "one")]
        times: u64,
    },
    /// One in `one_in` operations of a node's disk fails, even across restarts. At the end an operator
    /// restarts the process.
    FailingDisk {
        #[serde(with = "role")]
        node: usize,
        fails: Operations,
        one_in: u64,
        for_ms: u64,
    },
    /// A node's process crashes, and one file of the given kind is damaged before it restarts.
    Corrupt {
        #[serde(with = "role")]
        node: usize,
        file: File,
        damage: Damage,
        for_ms: u64,
    },
    /// An operator reassigns a partition of any topic to as many nodes as the plan has replicas. `drawn`
    /// selects the nodes.
    Move { topic: Topic, partition: i32, drawn: u64 },
    /// An operator removes the older half of the records of a partition of the shared topic.
    TrimShared { partition: i32 },
}

impl Fault {
    /// How long the fault lasts, in milliseconds; `None` for a fault without a duration field.
    pub fn lasts_ms(&mut self) -> Option<&mut u64> {
        match self {
            Fault::Down { for_ms, .. }
            | Fault::AllDown { for_ms, .. }
            | Fault::Pause { for_ms, .. }
            | Fault::Block { for_ms, .. }
            | Fault::Isolate { for_ms, .. }
            | Fault::LoseDisk { for_ms, .. }
            | Fault::Damage { for_ms, .. }
            | Fault::SplitVote { for_ms }
            | Fault::Cut { for_ms, .. }
            | Fault::Roll { for_ms }
            | Fault::SwapDisks { for_ms, .. }
            | Fault::StaleDisk { age_ms: for_ms, .. }
            | Fault::Swizzle { for_ms, .. }
            | Fault::SideTopic { for_ms }
            | Fault::SideTopics { for_ms, .. }
            | Fault::AtEvent { for_ms, .. }
            | Fault::Copy { for_ms, .. }
            | Fault::WrongClock { for_ms, .. }
            | Fault::SlowSyncs { for_ms, .. }
            | Fault::FrozenDisk { for_ms, .. }
            | Fault::NoRoom { for_ms, .. }
            | Fault::TakenRoom { for_ms, .. }
            | Fault::NoReads { for_ms }
            | Fault::At { for_ms, .. }
            | Fault::Message { for_ms, .. }
            | Fault::Stall { for_ms, .. }
            | Fault::AtStep { for_ms, .. }
            | Fault::FailingDisk { for_ms, .. }
            | Fault::Corrupt { for_ms, .. }
            | Fault::MemberDown { for_ms, .. }
            | Fault::MemberPause { for_ms, .. } => Some(for_ms),
            _ => None,
        }
    }
}

/// A topic setting and its new value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Setting {
    /// `min.insync.replicas`: the plan's, or more.
    MinInSync(usize),
    /// `segment.ms`.
    SegmentMs(u64),
    /// `max.message.bytes`.
    MessageBytes(u64),
    /// `compression.type`: the broker recompresses the producers' batches with this codec.
    Compression(#[serde(with = "text::CodecText")] Codec),
}

/// A dynamic broker setting and its new value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BrokerSetting {
    /// `min.insync.replicas`: the plan's, or more.
    MinInSync(usize),
    /// `log.roll.ms`.
    SegmentMs(u64),
    /// `log.cleaner.dedupe.buffer.size`.
    CleanerBytes(u64),
    /// `log.cleaner.io.max.bytes.per.second`.
    CleanerRate(u64),
}

impl BrokerSetting {
    /// Returns Kafka's name for the setting, and the new value.
    pub fn named(self) -> (&'static str, u64) {
        match self {
            BrokerSetting::MinInSync(min) => ("min.insync.replicas", min as u64),
            BrokerSetting::SegmentMs(ms) => ("log.roll.ms", ms),
            BrokerSetting::CleanerBytes(bytes) => ("log.cleaner.dedupe.buffer.size", bytes),
            BrokerSetting::CleanerRate(bytes) => ("log.cleaner.io.max.bytes.per.second", bytes),
        }
    }
}

/// The node that an aimed fault hits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Who {
    /// The leader of a partition.
    Leader(i32),
    /// The partition's follower with this index, counted from 0.
    Follower(i32, usize),
    /// The one replica of a partition that is in sync, if there is only one.
    LastInSync(i32),
    /// The active controller.
    Controller,
    /// The coordinator of the group.
    Coordinator,
}

/// The effect of an aimed fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Harm {
    /// The process crashes.
    Process,
    /// The node loses power.
    Power,
    /// The disk is lost.
    Disk,
    /// The process is suspended.
    Pause,
    /// The node is cut off from the other nodes and the clients.
    Isolate,
    /// The node is cut off from the other nodes, but not from the clients.
    Cut,
}

impl Plan {
    /// A broker gives up its partitions once its disk has hung for this long.
    pub const HUNG_DISK_MS: u64 = 12_000;

    /// How many nodes are controllers at the start.
    pub fn voters(&self) -> usize {
        if self.voters == 0 { self.nodes } else { self.voters.min(self.nodes) }
    }

    /// The value of a numeric broker setting in `settings`, if it is set there.
    pub fn setting(&self, name: &str) -> Option<u64> {
        self.settings.iter().rfind(|(given, _)| given == name)?.1.parse().ok()
    }

    /// The longest time for which a client may be without service while enough nodes are healthy. It covers the election of a
    /// controller, the end of a broker's session, a change of the in-sync set, and the client's own timeouts.
    pub fn service_bound_ms(&self) -> u64 {
        let slow_links = 50 * self.latency_ms + if self.lost_one_in == 0 { 0 } else { 10_000 };
        8_000 + self.session_ms + 2 * self.lag_ms + 2 * self.timeout_ms + slow_links
    }

    /// How many replicas a partition has.
    pub fn replicas(&self) -> usize {
        self.brokers().count().min(self.replicas)
    }

    /// How many clients write transactions.
    pub fn writers(&self) -> usize {
        self.transactional + self.zombies
    }

    /// Whether a fault names a role, or waits for another fault or for the cluster.
    pub fn is_scripted(&self) -> bool {
        self.events.iter().any(|event| event.waits() || !event.fault.roles().is_empty())
    }
}

impl fmt::Display for Plan {
    /// Writes the text that [`Plan::parse`] reads, with a line for each client, member and event.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let pretty = ron::ser::PrettyConfig::new().depth_limit(2).separate_tuple_members(false);
        let listed = Plan { settings: self.listed_settings(), ..self.clone() };
        let text = ron::ser::to_string_pretty(&listed, pretty).map_err(|_| fmt::Error)?;
        writeln!(f, "{text}")
    }
}
