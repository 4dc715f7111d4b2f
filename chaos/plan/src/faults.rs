//! Generates faults that target a kind of request, a step or a file, and long-lasting disk faults.

use ottla_client::messages::ApiKey;
use ottla_sim::{Crash, draw::Stream};

use super::{Api, Damage, Fate, Fault, File, Harm, Operations, Plan, Point, Setting, Step, Topic, Who};

/// The APIs that nodes send to each other.
const BETWEEN_NODES: [ApiKey; 14] = [
    ApiKey::Fetch,
    ApiKey::Fetch,
    ApiKey::AlterPartition,
    ApiKey::AlterPartition,
    ApiKey::AlterPartition,
    ApiKey::BrokerHeartbeat,
    ApiKey::BrokerRegistration,
    ApiKey::Vote,
    ApiKey::BeginQuorumEpoch,
    ApiKey::FetchSnapshot,
    ApiKey::AllocateProducerIds,
    ApiKey::Envelope,
    ApiKey::WriteTxnMarkers,
    ApiKey::AddPartitionsToTxn,
];

/// The APIs that clients send.
const OF_CLIENTS: [ApiKey; 15] = [
    ApiKey::Produce,
    ApiKey::Produce,
    ApiKey::Produce,
    ApiKey::Metadata,
    ApiKey::InitProducerId,
    ApiKey::EndTxn,
    ApiKey::EndTxn,
    ApiKey::TxnOffsetCommit,
    ApiKey::OffsetCommit,
    ApiKey::OffsetFetch,
    ApiKey::JoinGroup,
    ApiKey::SyncGroup,
    ApiKey::Heartbeat,
    ApiKey::ConsumerGroupHeartbeat,
    ApiKey::DeleteRecords,
];

/// The files that are replaced by renaming a new version over them, or are renamed before they are deleted.
const RENAMED: [File; 12] = [
    File::Segment,
    File::Compacted,
    File::Compacted,
    File::ProducerSnapshot,
    File::LeaderEpochs,
    File::RecoveryPoints,
    File::LogStarts,
    File::HighWatermarks,
    File::CleanerOffsets,
    File::MetadataSnapshot,
    File::Vote,
    File::Other,
];

/// The number of fault kinds that [`Plan::aimed_faults`] can generate.
pub(super) const KINDS: u64 = 17;

pub(super) fn pick<T: Copy>(draw: &mut Stream, all: &[T]) -> T {
    all[draw.below(all.len() as u64) as usize]
}

/// Generates a duration of up to `most_ms`. Short, medium and long durations are equally likely.
fn time_ms(draw: &mut Stream, most_ms: u64) -> u64 {
    let most_ms = pick(draw, &[most_ms / 16, most_ms / 4, most_ms]).max(20);
    draw.range(most_ms / 4, most_ms)
}

impl Plan {
    /// Generates a group of related faults of one kind, each with its delay after the first. Some may be
    /// invalid for this plan.
    pub(super) fn aimed_faults(&self, kind: u64, draw: &mut Stream) -> Vec<(u64, Fault)> {
        let node = draw.range(1, self.nodes as u64) as usize;
        let (any_node, for_ms) = (pick(draw, &[0, 0, node]), time_ms(draw, 4_000));
        let first = match kind {
            0..=2 => self.message_fault(draw, any_node),
            3 | 4 => {
                let (point, by_ms) = (pick(draw, &Point::ALL).0, time_ms(draw, 4_000));
                Fault::Stall { node: any_node, point, by_ms, for_ms: draw.range(500, 4_000) }
            }
            5..=8 => {
                let harms = [Harm::Power, Harm::Power, Harm::Power, Harm::Process, Harm::Pause, Harm::Cut];
                let (step, harm, times) = (self.step(draw), pick(draw, &harms), pick(draw, &[1, 1, 2, 3]));
                Fault::AtStep { node: any_node, step, harm, for_ms, times }
            }
            9 => {
                let fails = pick(draw, &[Operations::Reads, Operations::Writes, Operations::Syncs]);
                Fault::FailingDisk { node, fails, one_in: pick(draw, &[1, 5, 50]), for_ms: 2 * for_ms }
            }
            10 => {
                let damage = pick(draw, &[Damage::Flip, Damage::Flip, Damage::Empty, Damage::Remove]);
                Fault::Corrupt { node, file: pick(draw, &File::ALL), damage, for_ms: for_ms / 4 }
            }
            11 => {
                let topics =
                    [Topic::Shared, Topic::Shared, Topic::Written, Topic::Offsets, Topic::Transactions];
                Fault::Move {
                    topic: pick(draw, &topics),
                    partition: draw.below(2) as i32,
                    drawn: draw.bits(),
                }
            }
            12 => Fault::TrimShared { partition: draw.below(2) as i32 },
            13 if !self.members.is_empty() => return self.interrupted_rebalance(draw),
            14 => return self.slow_operation(draw),
            15 if 1 < self.nodes => return self.outdated_metadata(draw),
            _ => Fault::SideTopic { for_ms: time_ms(draw, 1_000) },
        };
        // Many steps and requests occur only when leaders or in-sync sets change.
        let count = if kind < 9 { draw.below(3) } else { draw.below(2) };
        let disruptions = (0..count).map(|_| (draw.below(1_500), self.disruption(draw)));
        [(0, first)].into_iter().chain(disruptions).collect()
    }

    /// A member restarts, and the coordinator fails during the rebalance, so that the next coordinator has to
    /// load that intermediate state.
    fn interrupted_rebalance(&self, draw: &mut Stream) -> Vec<(u64, Fault)> {
        let (member, for_ms) = (draw.below(self.members.len() as u64) as usize, time_ms(draw, 8_000));
        let responses = [ApiKey::JoinGroup, ApiKey::SyncGroup, ApiKey::ConsumerGroupHeartbeat];
        let step = match draw.below(2) {
            0 => Step::Point(Point::CoordinatorCommitted),
            _ => Step::Response(Api(pick(draw, &responses))),
        };
        let crash = Fault::AtStep { node: 0, step, harm: Harm::Process, for_ms: 50, times: draw.range(1, 4) };
        vec![(0, Fault::MemberDown { member, for_ms }), (for_ms + draw.below(1_000), crash)]
    }

    /// An operator changes something while commits are slow.
    fn slow_operation(&self, draw: &mut Stream) -> Vec<(u64, Fault)> {
        let stall = Fault::Stall { node: 0, point: Point::Synced, by_ms: time_ms(draw, 500), for_ms: 500 };
        let operation = match draw.below(4) {
            0 => Fault::Reassign { partition: 0, drawn: draw.bits() },
            1 => Fault::Configure { setting: Setting::SegmentMs(draw.range(300, 3_000)) },
            2 => Fault::TrimShared { partition: 0 },
            _ => Fault::Trim { partition: 0 },
        };
        vec![(0, stall), (draw.below(200), operation)]
    }

    /// Nodes apply metadata late and lose the controller's responses, while a follower keeps leaving and joining in-sync sets.
    fn outdated_metadata(&self, draw: &mut Stream) -> Vec<(u64, Fault)> {
        let (away_ms, by_ms) = (self.lag_ms.min(self.session_ms) * 3 / 2 + 100, draw.range(200, 1_500));
        let who = Who::Follower(0, 0);
        let (api, for_ms) = (Api(ApiKey::AlterPartition), draw.range(100, 1_000));
        let node = draw.range(0, self.nodes as u64) as usize;
        vec![
            (0, Fault::At { who, harm: Harm::Pause, for_ms: away_ms }),
            (away_ms, Fault::Stall { node, point: Point::MetadataReplayed, by_ms, for_ms: 1_000 }),
            (
                away_ms,
                Fault::Message {
                    api,
                    response: true,
                    node: 0,
                    one_in: draw.range(1, 2),
                    fate: Fate::Drop,
                    for_ms,
                },
            ),
            (away_ms + draw.below(500), Fault::At { who, harm: Harm::Pause, for_ms: by_ms }),
        ]
    }

    /// Generates a short fault that changes a leader or an in-sync set.
    pub(super) fn disruption(&self, draw: &mut Stream) -> Fault {
        let for_ms = time_ms(draw, 4_000);
        if self.nodes == 1 {
            return Fault::Down {
                node: 1,
                how: pick(draw, &[Crash::Process, Crash::Power]),
                for_ms: for_ms / 4,
            };
        }
        let partition = draw.below(self.partitions as u64) as i32;
        let who = pick(draw, &[Who::Leader(partition), Who::Follower(partition, 0), Who::Controller]);
        let harms =
            [Harm::Process, Harm::Process, Harm::Power, Harm::Cut, Harm::Cut, Harm::Pause, Harm::Disk];
        match draw.below(8) {
            0 => Fault::Elect,
            1 => Fault::Reassign { partition, drawn: draw.bits() },
            _ => Fault::At { who, harm: pick(draw, &harms), for_ms },
        }
    }

    fn api(&self, draw: &mut Stream) -> Api {
        Api(if self.nodes == 1 || draw.below(3) == 0 {
            pick(draw, &OF_CLIENTS)
        } else {
            pick(draw, &BETWEEN_NODES)
        })
    }

    fn message_fault(&self, draw: &mut Stream, node: usize) -> Fault {
        let (api, by_ms, mut response) = (self.api(draw), time_ms(draw, 6_000), draw.below(2) == 0);
        let fate = match draw.below(4) {
            0 => Fate::Drop,
            1 if Api::REPEATABLE.contains(&api.0) => {
                response = false;
                Fate::Repeat(by_ms)
            }
            _ => Fate::Delay(by_ms),
        };
        let is_frequent = matches!(api.0, ApiKey::Produce | ApiKey::Fetch);
        let one_in = if is_frequent { pick(draw, &[5, 30, 200]) } else { pick(draw, &[1, 1, 3]) };
        Fault::Message { api, response, node, one_in, fate, for_ms: draw.range(500, 5_000) }
    }

    fn step(&self, draw: &mut Stream) -> Step {
        let any = pick(draw, &File::ALL);
        let file = pick(draw, &[File::Segment, File::MetadataSegment, any, any]);
        match draw.below(12) {
            0 => Step::Write(file),
            1 => Step::Sync(file),
            2 => Step::Synced(file),
            3..=5 => Step::Rename(pick(draw, &RENAMED)),
            6 => Step::Remove(pick(
                draw,
                &[File::Segment, File::ProducerSnapshot, File::MetadataSnapshot, File::Other],
            )),
            7 => Step::Truncate(pick(draw, &[File::Segment, File::Segment, File::MetadataSegment])),
            8 if 1 < self.nodes => Step::Request(Api(pick(draw, &BETWEEN_NODES))),
            8..=10 => Step::Response(self.api(draw)),
            _ => Step::Point(pick(draw, &Point::ALL).0),
        }
    }
}
