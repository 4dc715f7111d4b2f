//! Generates plans from seeds.
//!
//! Every parameter varies, and many seeds use only a few kinds of fault, some of them repeatedly (swarm
//! testing, Groce et al., ISSTA 2012). Each concern has its own random stream, so that adding one does not
//! change what a seed generates for the others.

use ottla_client::group::Protocol;
use ottla_core::record::Codec;
use ottla_sim::{
    Crash,
    draw::{Draws, Stream},
};

use super::{
    ClientPlan, Event, Fault, Flush, Harm, MemberPlan, Oracle, Plan, QuorumPlan, Setting, Timestamps, Who,
};

impl Plan {
    /// Generates the plan for a seed, with its [variations](Plan::varied). A quarter of the seeds have one
    /// node, and the others have three to six.
    pub fn from_seed(seed: u64) -> Plan {
        let is_single = Draws::new(seed).stream("size", 0).below(4) == 0;
        if is_single { Plan::single(seed) } else { Plan::cluster(seed) }.fully_varied()
    }

    /// Returns the plan with every variation that a seed may choose. Scenarios take only those of [`Plan::varied`].
    pub fn fully_varied(self) -> Plan {
        self.varied()
            .with_frozen_disks()
            .with_targeted_cut_by_chance()
            .with_absence_by_chance()
            .with_health_checks_by_chance()
            .with_members_by_chance()
            .with_days_by_chance()
    }

    /// Generates a single-node plan from a seed.
    pub fn single(seed: u64) -> Plan {
        let mut draw = Draws::new(seed).stream("plan", 0);
        let seconds = 30 + draw.below(5);
        let mut clients: Vec<ClientPlan> =
            (0..draw.range(3, 5)).map(|_| client(&mut draw, &OF_ONE_NODE)).collect();
        vary_acks_and_sizes(&mut Draws::new(seed).stream("odd", 0), &mut clients);
        let end_ms = seconds * 1_000;
        let mut events = single_events(&mut draw, end_ms);
        let mut group = Draws::new(seed).stream("group", 0);
        // The protocols have their own stream, so that they do not affect the group's other random choices.
        let mut protocols = Draws::new(seed).stream("group-protocol", 0);
        let members = single_members(&mut group, &mut protocols);
        events.extend(member_events(&mut group, members.len(), end_ms));
        let topic = TopicOptions::of(seed, &members);
        events.extend(topic.events(seed, Cluster { nodes: 1, min_in_sync: 1 }, clients.len() as u64, end_ms));
        events.sort_by_key(|e| e.at_ms);
        Plan {
            seed,
            nodes: 1,
            seconds,
            partitions: clients.len() as i32,
            segment_ms: topic.segment_ms,
            retained_bytes: topic.retained_bytes,
            images: topic.images,
            readers: topic.readers,
            clients,
            members,
            checkpoint_ms: draw.range(200, 10_000),
            events,
            ..Plan::calm()
        }
        .with_additions()
    }

    /// A two-second plan without faults. Exhaustive searches add a fault to it at each event in turn.
    pub fn short(nodes: usize) -> Plan {
        let client = |idempotent: bool, codec: Codec| ClientPlan {
            idempotent,
            acks: -1,
            codec,
            every_ms: 25,
            value_bytes: 200,
            oversized_one_in: 0,
            timestamps: Timestamps::Now,
        };
        let member = MemberPlan {
            protocol: Protocol::Classic,
            is_static: false,
            has_pattern: false,
            takes_turns: false,
            cooperates: false,
            heartbeat_ms: 500,
            work_ms: 50,
            commits_one_in: 2,
        };
        let clients = vec![client(true, Codec::Lz4), client(false, Codec::None)];
        Plan {
            seconds: 2,
            nodes,
            partitions: 2,
            min_in_sync: nodes.min(2),
            clients,
            members: vec![member],
            segment_ms: 500,
            readers: 1,
            checkpoint_ms: 300,
            session_ms: 1_000,
            lag_ms: 500,
            quorum: QuorumPlan { is_found: false, snapshot_bytes: 1_000, retention_bytes: 1_000 },
            ..Plan::calm()
        }
    }

    /// The base for other plans: one node, without clients, group members or faults.
    pub fn calm() -> Plan {
        Plan {
            seed: 1,
            nodes: 1,
            seconds: 30,
            partitions: 0,
            replicas: 3,
            assignment: Vec::new(),
            controller: 0,
            rules: Vec::new(),
            min_in_sync: 1,
            unclean: false,
            flush: Flush::Each,
            oracle: Oracle::Promise,
            racks: 0,
            segment_ms: WEEK_MS,
            retained_bytes: 0,
            retained_ms: 0,
            message_bytes: MESSAGE_BYTES,
            latency_ms: 1,
            lost_one_in: 0,
            images: 0,
            readers: 0,
            transactional: 0,
            zombies: 0,
            drops_futures: false,
            clients: Vec::new(),
            members: Vec::new(),
            checkpoint_ms: 5_000,
            session_ms: 9_000,
            lag_ms: 30_000,
            rebalance_s: 300,
            quorum: QuorumPlan { is_found: false, snapshot_bytes: 20_000_000, retention_bytes: 100_000_000 },
            voters: 0,
            dedicated: 0,
            settings: Vec::new(),
            timeout_ms: super::timeout_ms(),
            fetch_bytes: super::fetch_bytes(),
            group_session_ms: super::group_session_ms(),
            auditors: 0,
            shared: None,
            postpones: false,
            events: Vec::new(),
            queue: None,
            tiering: None,
            machine: super::MachinePlan::default(),
            erratic: super::ErraticPlan::default(),
            health: super::HealthPlan::default(),
            hold: None,
            defaults: None,
            operator: Vec::new(),
            days: None,
            scenario: None,
        }
    }

    /// Generates a plan with three or five nodes from a seed.
    pub fn cluster(seed: u64) -> Plan {
        let mut draw = Draws::new(seed).stream("cluster", 0);
        let nodes = if draw.below(3) == 0 { 5 } else { 3 };
        let seconds = 20 + draw.below(10);
        let mut clients: Vec<ClientPlan> =
            (0..draw.range(2, 5)).map(|_| client(&mut draw, &OF_A_CLUSTER)).collect();
        vary_acks_and_sizes(&mut Draws::new(seed).stream("odd", 0), &mut clients);
        let members = members(&mut draw);
        let partitions = clients.len() as i32;
        let (checkpoint_ms, session_ms) =
            (draw.range(200, 10_000), [1_000, 3_000, 9_000][draw.below(3) as usize]);
        let lag_ms = [500, 3_000, 30_000][draw.below(3) as usize];
        let min_in_sync = if draw.below(5) == 0 { 1 } else { 2 };
        let end_ms = seconds * 1_000;
        let mut events = events(&mut draw, nodes, clients.len() as u64, end_ms);
        let rebalance_s = if draw.below(4) == 0 { 2 } else { 300 };
        let mut draw = Draws::new(seed).stream("quorum", 0);
        let quorum = quorum(&mut draw);
        let members = mix_protocols(&mut Draws::new(seed).stream("migration", 0), members);
        events.extend(quorum_events(&mut draw, nodes, end_ms));
        events.extend(damage_events(&mut Draws::new(seed).stream("damage", 0), nodes, end_ms));
        events.extend(split_votes(&mut Draws::new(seed).stream("vote", 0), end_ms));
        events.extend(member_events(&mut Draws::new(seed).stream("members", 0), members.len(), end_ms));
        events.extend(targeted_events(
            &mut Draws::new(seed).stream("aim", 0),
            partitions,
            members.len(),
            end_ms,
        ));
        let topic = TopicOptions::of(seed, &members);
        events.extend(topic.events(seed, Cluster { nodes, min_in_sync }, clients.len() as u64, end_ms));
        events.sort_by_key(|e| e.at_ms);
        let from_cache = 2 <= min_in_sync && Draws::new(seed).stream("flush", 0).below(4) == 0;
        let mut setting = Draws::new(seed).stream("setting", 0);
        let racks = [0, 0, 2, 3][setting.below(4) as usize];
        // An unclean election may also lose a group's committed offsets, and then the group cannot be
        // checked.
        let unclean = setting.below(8) == 0 && members.is_empty();
        Plan {
            seed,
            nodes,
            seconds,
            partitions,
            min_in_sync,
            unclean,
            flush: if from_cache { Flush::PageCache } else { Flush::Each },
            racks,
            segment_ms: topic.segment_ms,
            retained_bytes: topic.retained_bytes,
            images: topic.images,
            readers: topic.readers,
            clients,
            members,
            checkpoint_ms,
            session_ms,
            lag_ms,
            rebalance_s,
            quorum,
            events,
            ..Plan::calm()
        }
        .with_additions()
    }
}

/// The probabilities and ranges from which producers are generated.
struct ProducerDistribution {
    /// One in this many producers is not idempotent.
    plain_one_in: u64,
    /// One in this many producers uses `acks=1`.
    leader_one_in: u64,
    /// The range of the pause between two records.
    least_ms: u64,
    most_ms: u64,
}

const OF_ONE_NODE: ProducerDistribution =
    ProducerDistribution { plain_one_in: 3, leader_one_in: 4, least_ms: 4, most_ms: 15 };
const OF_A_CLUSTER: ProducerDistribution =
    ProducerDistribution { plain_one_in: 4, leader_one_in: 6, least_ms: 5, most_ms: 40 };

/// Generates a producer.
fn client(draw: &mut Stream, odds: &ProducerDistribution) -> ClientPlan {
    ClientPlan {
        idempotent: draw.below(odds.plain_one_in) != 0,
        acks: if draw.below(odds.leader_one_in) == 0 { 1 } else { -1 },
        codec: Codec::ALL[draw.below(5) as usize],
        every_ms: draw.range(odds.least_ms, odds.most_ms),
        value_bytes: [20, 200, 2_000][draw.below(3) as usize],
        oversized_one_in: 0,
        timestamps: Timestamps::Now,
    }
}

/// The size of a cluster, and its `min.insync.replicas`.
struct Cluster {
    nodes: usize,
    min_in_sync: usize,
}

/// The default `max.message.bytes` of a plan.
const MESSAGE_BYTES: u64 = 50_000;
/// The default `segment.ms`, which is long enough that no segment rolls because of its age.
const WEEK_MS: u64 = 604_800_000;

/// In a quarter of the seeds, makes some producers use `acks=0` or send oversized records.
fn vary_acks_and_sizes(draw: &mut Stream, clients: &mut [ClientPlan]) {
    if draw.below(4) != 0 {
        return;
    }
    for client in clients {
        match draw.below(4) {
            0 => (client.acks, client.idempotent) = (0, false),
            1 if client.acks != 0 => client.oversized_one_in = draw.range(5, 50),
            _ => {}
        }
    }
}

/// The generated segment and retention settings of the topic, and the numbers of readers and crash images.
struct TopicOptions {
    segment_ms: u64,
    retained_bytes: u64,
    readers: usize,
    images: u64,
    trims: bool,
}

impl TopicOptions {
    fn of(seed: u64, members: &[MemberPlan]) -> TopicOptions {
        let mut draw = Draws::new(seed).stream("topic", 0);
        let segment_ms = [WEEK_MS, WEEK_MS, 5_000, 500][draw.below(4) as usize];
        let has_size_limit = members.is_empty() && draw.below(4) == 0;
        let retained_bytes = if has_size_limit { draw.range(1, 100_000) } else { 0 };
        let readers = [0, 0, 1, 2][draw.below(4) as usize];
        let images = if draw.below(6) == 0 { draw.range(1, 4) } else { 0 };
        TopicOptions {
            segment_ms,
            retained_bytes,
            readers,
            images,
            trims: members.is_empty() && draw.below(4) == 0,
        }
    }

    /// For some seeds, generates administrative operations, rolling restarts, disk swaps and network
    /// partitions of one node after another.
    fn events(&self, seed: u64, cluster: Cluster, partitions: u64, end_ms: u64) -> Vec<Event> {
        let Cluster { nodes, min_in_sync } = cluster;
        let mut draw = Draws::new(seed).stream("operator", 0);
        let mut events = Vec::new();
        let mut add = |draw: &mut Stream, one_in: u64, most: u64, fault: &dyn Fn(&mut Stream) -> Fault| {
            let count = if draw.below(one_in) == 0 { draw.range(1, most) } else { 0 };
            for _ in 0..count {
                let at_ms = 3_000 + draw.below(end_ms - 4_000);
                events.push(Event::at(at_ms, fault(draw)));
            }
        };
        add(&mut draw, 6, 2, &|draw| Fault::SideTopic { for_ms: draw.range(5, 2_000) });
        add(&mut draw, 8, 1, &|draw| Fault::Roll { for_ms: draw.range(50, 2_000) });
        if self.trims {
            add(&mut draw, 1, 4, &|draw| Fault::Trim { partition: draw.below(partitions) as i32 });
        }
        let mut settings = Draws::new(seed).stream("settings", 0);
        add(&mut settings, 4, 4, &|draw| {
            let replicas = nodes.min(3) as u64;
            let setting = match draw.below(3) {
                0 => Setting::MinInSync(draw.range(min_in_sync as u64, replicas) as usize),
                1 => Setting::SegmentMs([500, 5_000, WEEK_MS][draw.below(3) as usize]),
                // The limit is large enough for a batch of a producer's backlog.
                _ => Setting::MessageBytes(draw.range(20_000, 100_000)),
            };
            Fault::Configure { setting }
        });
        if 3 <= nodes {
            add(&mut draw, 8, 2, &|draw| Fault::Swizzle {
                drawn: draw.bits(),
                for_ms: draw.range(50, 3_000),
            });
            add(&mut draw, 10, 1, &|draw| {
                let node = draw.range(1, nodes as u64) as usize;
                Fault::SwapDisks { node, other: 1 + node % nodes, for_ms: draw.range(10, 3_000) }
            });
        }
        events
    }
}

/// Generates three to five crashes, at least one of them a power loss, and up to seven other faults.
fn single_events(draw: &mut Stream, end_ms: u64) -> Vec<Event> {
    let kinds = draw.bits();
    let mut events = Vec::new();
    for n in 0..3 + draw.below(3) {
        let at_ms = 500 + draw.below(end_ms - 1_500);
        let for_ms = draw.range(5, 1_500);
        let how = if n == 0 || draw.below(2) == 0 { Crash::Power } else { Crash::Process };
        events.push(Event::at(at_ms, Fault::Down { node: 1, how, for_ms }));
    }
    for n in 0..draw.below(8) {
        let (at_ms, for_ms) = (500 + draw.below(end_ms - 1_500), draw.range(10, 3_000));
        let isolate = |outward, inward| Fault::Isolate { node: 1, outward, inward, for_ms };
        let fault = match (n + kinds) % 9 {
            0 => Fault::Pause { node: 1, for_ms },
            1 => isolate(true, false),
            2 => isolate(false, true),
            3 => isolate(true, true),
            4 => Fault::Reset { node: 1 },
            5 => Fault::Jump { node: 1, by_ms: draw.below(20_000_000) as i64 - 10_000_000 },
            6 => Fault::FailedSyncs { node: 1, one_in: draw.range(1, 20) },
            7 => Fault::FailedWrites { node: 1, one_in: draw.range(1, 50) },
            _ => Fault::FullDisk { node: 1 },
        };
        events.push(Event::at(at_ms, fault));
    }
    events
}

fn single_members(draw: &mut Stream, protocols: &mut Stream) -> Vec<MemberPlan> {
    if draw.below(2) == 0 {
        return Vec::new();
    }
    let takes_turns = draw.below(2) == 0;
    let protocol = if protocols.below(2) == 0 { Protocol::Classic } else { Protocol::Consumer };
    let count = draw.range(1, 5);
    let one = |_| MemberPlan {
        protocol,
        is_static: draw.below(4) == 0,
        has_pattern: protocols.below(4) == 0,
        takes_turns,
        cooperates: false,
        heartbeat_ms: draw.range(200, 2_000),
        work_ms: [10, 300, 3_000][draw.below(3) as usize],
        commits_one_in: draw.range(1, 6),
    };
    (0..count).map(one).collect()
}

/// Generates the faults of a group's members.
fn member_events(draw: &mut Stream, members: usize, end_ms: u64) -> Vec<Event> {
    let count = if members == 0 { 0 } else { draw.below(7) };
    let one = |_| {
        let at_ms = 500 + draw.below(end_ms - 1_500);
        let member = draw.below(members as u64) as usize;
        let fault = match draw.below(3) {
            0 => Fault::MemberDown { member, for_ms: draw.range(5, 12_000) },
            1 => Fault::MemberPause { member, for_ms: draw.range(100, 12_000) },
            _ => Fault::MemberReset { member },
        };
        Event::at(at_ms, fault)
    };
    (0..count).map(one).collect()
}

fn members(draw: &mut Stream) -> Vec<MemberPlan> {
    if draw.below(3) != 0 {
        return Vec::new();
    }
    let protocol = if draw.below(2) == 0 { Protocol::Classic } else { Protocol::Consumer };
    let takes_turns = draw.below(2) == 0;
    let member = |draw: &mut Stream| MemberPlan {
        protocol,
        is_static: draw.below(4) == 0,
        has_pattern: draw.below(4) == 0,
        takes_turns,
        cooperates: false,
        heartbeat_ms: draw.range(200, 2_000),
        work_ms: [10, 300][draw.below(2) as usize],
        commits_one_in: draw.range(1, 6),
    };
    (0..draw.range(1, 4)).map(|_| member(draw)).collect()
}

fn quorum(draw: &mut Stream) -> QuorumPlan {
    QuorumPlan {
        is_found: draw.below(3) == 0,
        snapshot_bytes: [1, 1_000, 5_000, 20_000_000][draw.below(4) as usize],
        retention_bytes: [1, 10_000, 100_000_000][draw.below(3) as usize],
    }
}

/// In a third of the groups, switches some members to the other group protocol.
fn mix_protocols(draw: &mut Stream, mut members: Vec<MemberPlan>) -> Vec<MemberPlan> {
    if draw.below(3) != 0 {
        return members;
    }
    for member in &mut members {
        if draw.below(2) == 0 {
            member.protocol = match member.protocol {
                Protocol::Classic => Protocol::Consumer,
                Protocol::Consumer => Protocol::Classic,
            };
        }
    }
    members
}

/// In half of the seeds, generates faults that change the voters: a voter is removed, or loses its disk.
fn quorum_events(draw: &mut Stream, nodes: usize, end_ms: u64) -> Vec<Event> {
    let count = if draw.below(2) == 0 { draw.range(1, 4) } else { 0 };
    let mut one = |_| {
        let at_ms = 3_000 + draw.below(end_ms - 4_000);
        let node = 1 + draw.below(nodes as u64) as usize;
        let most_ms = [300, 3_000, 12_000][draw.below(3) as usize];
        let for_ms = draw.range(10, most_ms);
        let fault =
            if draw.below(3) == 0 { Fault::RemoveVoter { node } } else { Fault::LoseDisk { node, for_ms } };
        Event::at(at_ms, fault)
    };
    (0..count).map(&mut one).collect()
}

/// In a quarter of the seeds, generates damage to the replicas of a node that is down.
fn damage_events(draw: &mut Stream, nodes: usize, end_ms: u64) -> Vec<Event> {
    let count = if draw.below(4) == 0 { draw.range(1, 3) } else { 0 };
    let mut one = |_| {
        let at_ms = 3_000 + draw.below(end_ms - 4_000);
        let node = 1 + draw.below(nodes as u64) as usize;
        Event::at(at_ms, Fault::Damage { node, for_ms: draw.range(10, 3_000) })
    };
    (0..count).map(&mut one).collect()
}

/// In a quarter of the seeds, generates split votes, in which two candidates ask the same voter across a
/// power loss.
fn split_votes(draw: &mut Stream, end_ms: u64) -> Vec<Event> {
    let count = if draw.below(4) == 0 { draw.range(1, 4) } else { 0 };
    let mut one = |_| {
        let at_ms = 3_000 + draw.below(end_ms - 4_000);
        Event::at(at_ms, Fault::SplitVote { for_ms: draw.range(500, 5_000) })
    };
    (0..count).map(&mut one).collect()
}

/// In a quarter of the seeds, generates faults that target a role, such as a leader or the controller.
fn targeted_events(draw: &mut Stream, partitions: i32, members: usize, end_ms: u64) -> Vec<Event> {
    let count = if draw.below(4) == 0 { draw.range(1, 5) } else { 0 };
    let one = |_| {
        let at_ms = 3_000 + draw.below(end_ms - 4_000);
        let partition = draw.below(partitions as u64) as i32;
        let who = match draw.below(6) {
            0 => Who::Leader(partition),
            1 => Who::Follower(partition, draw.below(2) as usize),
            2 | 3 => Who::LastInSync(partition),
            4 if 0 < members => Who::Coordinator,
            _ => Who::Controller,
        };
        let kinds = [Harm::Process, Harm::Power, Harm::Disk, Harm::Pause, Harm::Isolate, Harm::Cut];
        let harm = kinds[draw.below(6) as usize];
        let most_ms = [300, 3_000, 12_000][draw.below(3) as usize];
        Event::at(at_ms, Fault::At { who, harm, for_ms: draw.range(10, most_ms) })
    };
    (0..count).map(one).collect()
}

/// Generates the main faults of a cluster. For swarm testing, each seed uses only a few kinds, some of them
/// repeatedly.
fn events(draw: &mut Stream, nodes: usize, partitions: u64, end_ms: u64) -> Vec<Event> {
    let kinds: Vec<u64> = (0..draw.range(1, 5)).map(|_| draw.below(11)).collect();
    let mut events = Vec::new();
    for _ in 0..draw.range(2, 14) {
        let at_ms = 2_000 + draw.below(end_ms - 3_000);
        let node = 1 + draw.below(nodes as u64) as usize;
        let other = 1 + (node + draw.below(nodes as u64 - 1) as usize) % nodes;
        let most_ms = [300, 3_000, 12_000][draw.below(3) as usize];
        let for_ms = draw.range(10, most_ms);
        let how = if draw.below(2) == 0 { Crash::Process } else { Crash::Power };
        let fault = match kinds[draw.below(kinds.len() as u64) as usize] {
            0 | 1 => Fault::Down { node, how, for_ms },
            2 => Fault::AllDown { how, for_ms: for_ms.min(3_000) },
            3 => Fault::Pause { node, for_ms },
            4 => Fault::Block { from: node, to: other, for_ms },
            5 => {
                let which = draw.below(3);
                Fault::Isolate { node, outward: which != 1, inward: which != 0, for_ms }
            }
            6 => Fault::Reset { node },
            7 => Fault::Jump { node, by_ms: draw.below(20_000_000) as i64 - 10_000_000 },
            9 => Fault::Reassign { partition: draw.below(partitions) as i32, drawn: draw.bits() },
            10 if draw.below(2) == 0 => Fault::GiveUp { partition: draw.below(partitions) as i32 },
            10 => Fault::Elect,
            _ => {
                let one_in = draw.range(1, 20);
                if draw.below(2) == 0 {
                    Fault::FailedSyncs { node, one_in }
                } else {
                    Fault::FailedWrites { node, one_in }
                }
            }
        };
        events.push(Event::at(at_ms, fault));
    }
    events.sort_by_key(|e| e.at_ms);
    events
}
