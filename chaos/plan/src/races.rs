//! Chains of aimed faults that lead through narrow windows. Each fault waits for a step that the one before causes.

use ottla_client::messages::ApiKey;
use ottla_sim::draw::Stream;

use super::{Api, BrokerSetting, Event, Fate, Fault, File, Harm, Plan, Point, Step, Who, faults::pick};

/// Generated plans have a race from this seed on.
pub(super) const FIRST_SEED: u64 = 2_000;

fn at_step(step: Step, harm: Harm, for_ms: u64) -> Fault {
    Fault::AtStep { node: 0, step, harm, for_ms, times: 1 }
}

impl Plan {
    /// Adds the faults of one race from `at_ms` on. Some may not fit the plan.
    pub(super) fn add_race(&mut self, at_ms: u64, draw: &mut Stream) {
        let faults = self.race(draw);
        self.events.extend(faults.into_iter().map(|(after, fault)| Event { at_ms: at_ms + after, fault }));
    }

    /// Generates the faults of one race, each with its time after the first.
    fn race(&self, draw: &mut Stream) -> Vec<(u64, Fault)> {
        let (for_ms, harm) =
            (draw.range(300, 3_500), pick(draw, &[Harm::Cut, Harm::Power, Harm::Process, Harm::Pause]));
        let hit = |who, harm| Fault::At { who, harm, for_ms };
        let partition = draw.below(self.partitions.max(1) as u64) as i32;
        match draw.below(if self.nodes == 1 { 2 } else { 7 }) {
            // Compaction has more keys than its table holds.
            0 => vec![(0, Fault::ConfigureBrokers { node: 0, setting: BrokerSetting::CleanerBytes(0) })],
            // A coordinator fails between the steps that end a transaction, and perhaps its successor too.
            1 => {
                let steps = [
                    Step::Response(Api(ApiKey::EndTxn)),
                    Step::Request(Api(ApiKey::WriteTxnMarkers)),
                    Step::Point(Point::MarkersWritten),
                ];
                [0, draw.below(500)].map(|after| (after, at_step(pick(draw, &steps), harm, for_ms))).into()
            }
            // A controller keeps records that nobody else has, and its successor fails before it has committed any.
            2 => {
                let steps = [Step::Request(Api(ApiKey::BeginQuorumEpoch)), Step::Response(Api(ApiKey::Vote))];
                vec![
                    (0, at_step(Step::Write(File::MetadataSegment), Harm::Cut, for_ms)),
                    (1, Fault::SideTopic { for_ms: 100 }),
                    (2, at_step(pick(draw, &steps), harm, draw.range(50, 2_000))),
                ]
            }
            // Two leaders in a row keep records that nobody else has.
            3 => {
                let second = self.session_ms.min(for_ms) + draw.below(500);
                vec![
                    (0, hit(Who::Leader(partition), Harm::Cut)),
                    (second, hit(Who::Leader(partition), Harm::Cut)),
                ]
            }
            // A follower returns, and somebody fails while its leader proposes it as in sync.
            4 => {
                let steps = [
                    Step::Point(Point::Proposed),
                    Step::Point(Point::ProposalDecided),
                    Step::Response(Api(ApiKey::AlterPartition)),
                ];
                let back = for_ms - 1;
                vec![
                    (0, hit(Who::Follower(partition, 0), Harm::Process)),
                    (back, at_step(pick(draw, &steps), harm, for_ms)),
                ]
            }
            // The same, but the leader loses the response and applies the decision late.
            5 => {
                let (api, by_ms) = (Api(ApiKey::AlterPartition), draw.range(100, 600));
                vec![
                    (0, hit(Who::Follower(partition, 0), Harm::Process)),
                    (for_ms, Fault::Stall { node: 0, point: Point::MetadataReplayed, by_ms, for_ms: 3_000 }),
                    (
                        for_ms,
                        Fault::Message {
                            api,
                            response: true,
                            node: 0,
                            one_in: 2,
                            fate: Fate::Drop,
                            for_ms: 3_000,
                        },
                    ),
                ]
            }
            // A partition's replicas fail one by one, so that eligible ones remain, and return in the same order.
            _ => {
                let gap = draw.range(100, 1_000);
                let who = [Who::Follower(partition, 0), Who::Leader(partition), Who::LastInSync(partition)];
                (0..).zip(who).map(|(number, who)| (number * gap, hit(who, Harm::Process))).collect()
            }
        }
    }
}
