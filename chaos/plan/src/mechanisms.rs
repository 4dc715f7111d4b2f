//! Short plans that each exercise one mechanism, so that a search can inject a fault at each of their events.

use ottla_client::group::Protocol;
use ottla_sim::Crash;

use super::{Event, Fault, MemberPlan, Plan, SharedPlan, Topic};

/// A mechanism of the broker, and a short plan that exercises it.
#[derive(Clone, Copy, Debug)]
pub struct Mechanism {
    /// The name for `exhaustive --mechanism`.
    pub name: &'static str,
    /// What happens in the plan.
    pub description: &'static str,
    /// The fewest nodes that the plan needs.
    pub nodes: usize,
    build: fn(Plan) -> Plan,
}

impl Mechanism {
    /// Every mechanism.
    pub const ALL: [Mechanism; 11] = [
        mechanism("records", "producers, a reader and a classic group", 1, |short| short),
        mechanism("transactions", "transactions commit, abort, are fenced and are copied", 1, |short| Plan {
            transactional: 1,
            zombies: 1,
            ..quiet(short, 2, &[])
        }),
        mechanism("offsets", "plain and transactional offset commits mix", 1, |short| {
            shared(
                quiet(short, 2, &[]),
                SharedPlan { producers: 0, members: 0, compact: false, ..SharedPlan::default() },
            )
        }),
        mechanism("groups", "members of both protocols join and leave one group", 1, |short| {
            let classic = short.members[0];
            let members = vec![classic, MemberPlan { protocol: Protocol::Consumer, ..classic }];
            Plan { members, ..quiet(short, 3, &[(1_200, Fault::MemberReset { member: 0 })]) }
        }),
        mechanism(
            "compaction",
            "compaction removes old values, aborted records and tombstones",
            1,
            |short| {
                let topic = SharedPlan {
                    keys: 4,
                    members: 0,
                    segment_ms: 300,
                    tombstone_ms: 500,
                    ..SharedPlan::default()
                };
                shared(quiet(short, 3, &[]), topic)
            },
        ),
        mechanism("retention", "retention and an operator remove records", 1, |short| {
            let topic = SharedPlan {
                compact: false,
                retained_bytes: 1_000,
                segment_ms: 200,
                ..SharedPlan::default()
            };
            shared(quiet(short, 3, &[(1_500, Fault::TrimShared { partition: 0 })]), topic)
        }),
        mechanism("topics", "a topic is created, changed, deleted and created again", 1, |short| {
            quiet(short, 2, &[(1_000, Fault::SideTopic { for_ms: 100 })])
        }),
        mechanism("recovery", "a node loses power and recovers its logs", 1, |short| Plan {
            zombies: 1,
            ..quiet(short, 2, &[(1_200, Fault::Down { node: 1, how: Crash::Power, for_ms: 50 })])
        }),
        mechanism(
            "failover",
            "a node is cut off, is replaced as leader, and truncates its logs",
            3,
            |short| Plan { zombies: 1, ..quiet(short, 5, &[(1_200, Fault::Cut { node: 1, for_ms: 2_800 })]) },
        ),
        mechanism("reassignment", "partitions move to other brokers", 4, |short| {
            let moved = |topic, drawn| Fault::Move { topic, partition: 0, drawn };
            quiet(short, 3, &[(1_200, moved(Topic::History, 3)), (1_800, moved(Topic::History, 0))])
        }),
        mechanism("quorum", "a voter loses its disk, fetches a snapshot and votes again", 3, |short| {
            quiet(short, 4, &[(1_800, Fault::LoseDisk { node: 2, for_ms: 100 })])
        }),
    ];

    /// Returns the mechanism's plan for `nodes` nodes, or for more if it needs them.
    pub fn plan(&self, nodes: usize) -> Plan {
        (self.build)(Plan::short(nodes.max(self.nodes)))
    }
}

const fn mechanism(
    name: &'static str,
    description: &'static str,
    nodes: usize,
    build: fn(Plan) -> Plan,
) -> Mechanism {
    Mechanism { name, description, nodes, build }
}

/// Removes all clients except one slow producer, so that most events belong to the mechanism.
fn quiet(mut plan: Plan, seconds: u64, events: &[(u64, Fault)]) -> Plan {
    plan.clients.truncate(1);
    plan.clients[0].every_ms = 100;
    plan.settings.push(("log.segment.delete.delay.ms".into(), "100".into()));
    let events = events.iter().map(|&(at_ms, fault)| Event::at(at_ms, fault)).collect();
    Plan { seconds, events, partitions: 1, readers: 0, members: Vec::new(), ..plan }
}

fn shared(plan: Plan, shared: SharedPlan) -> Plan {
    Plan { shared: Some(shared), auditors: 1, ..plan }
}
