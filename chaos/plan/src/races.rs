//! Chains of targeted faults that hit narrow timing windows. Each fault waits for a step that the previous
//! one causes.

use ottla_client::messages::ApiKey;
use ottla_sim::{Crash, draw::Stream};

use super::{
    Api, BrokerSetting, Event, Fate, Fault, File, Harm, Plan, Point, Setting, Step, Who, faults::pick,
};

/// The number of races.
const KINDS: u64 = 13;

fn at_step(step: Step, harm: Harm, for_ms: u64) -> Fault {
    Fault::AtStep { node: 0, step, harm, for_ms, times: 1 }
}

impl Plan {
    /// Adds a race that starts at `at_ms`. Some of its faults may be invalid for this plan.
    pub(super) fn add_race(&mut self, at_ms: u64, draw: &mut Stream) {
        let faults = self.race(draw);
        self.events.extend(faults.into_iter().map(|(after, fault)| Event::at(at_ms + after, fault)));
    }

    /// Generates the faults of one race, each with its delay after the first.
    fn race(&self, draw: &mut Stream) -> Vec<(u64, Fault)> {
        let (for_ms, harm) =
            (draw.range(300, 3_500), pick(draw, &[Harm::Cut, Harm::Power, Harm::Process, Harm::Pause]));
        let hit = |who, harm| Fault::At { who, harm, for_ms };
        let partition = draw.below(self.partitions.max(1) as u64) as i32;
        match draw.below(if self.nodes == 1 { 2 } else { KINDS }) {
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
            // A controller keeps records that no other node has, and its successor fails before it has committed any.
            2 => {
                let steps = [Step::Request(Api(ApiKey::BeginQuorumEpoch)), Step::Response(Api(ApiKey::Vote))];
                vec![
                    (0, at_step(Step::Write(File::MetadataSegment), Harm::Cut, for_ms)),
                    (1, Fault::SideTopic { for_ms: 100 }),
                    (2, at_step(pick(draw, &steps), harm, draw.range(50, 2_000))),
                ]
            }
            // Two leaders in a row keep records that no other node has.
            3 => {
                let second = self.session_ms.min(for_ms) + draw.below(500);
                vec![
                    (0, hit(Who::Leader(partition), Harm::Cut)),
                    (second, hit(Who::Leader(partition), Harm::Cut)),
                ]
            }
            // A follower returns, and a node fails while its leader proposes it as in sync.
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
            6 => {
                let gap = draw.range(100, 1_000);
                let who = [Who::Follower(partition, 0), Who::Leader(partition), Who::LastInSync(partition)];
                (0..).zip(who).map(|(number, who)| (number * gap, hit(who, Harm::Process))).collect()
            }
            // `min.insync.replicas` rises, a follower becomes eligible, and the setting falls again.
            7 => {
                let is_of_topic = draw.below(2) == 0;
                let set = |min| match is_of_topic {
                    true => Fault::Configure { setting: Setting::MinInSync(min) },
                    false => Fault::ConfigureBrokers { node: 0, setting: BrokerSetting::MinInSync(min) },
                };
                let down = Fault::At { who: Who::Follower(partition, 0), harm: Harm::Process, for_ms: 2_000 };
                vec![(0, set(self.replicas())), (300, down), (draw.range(600, 1_500), set(self.min_in_sync))]
            }
            // A leader reopens its log while its proposal is in flight, and the follower is down again.
            8 => {
                let (follower, nodes) = (draw.below(self.nodes as u64) as usize, self.nodes);
                let leader = (follower + draw.range(1, nodes as u64 - 1) as usize) % nodes;
                let down = |for_ms| Fault::Down { node: follower + 1, how: Crash::Process, for_ms };
                vec![
                    (0, down(500)),
                    (
                        500,
                        Fault::Stall { node: leader + 1, point: Point::Proposed, by_ms: 2_000, for_ms: 500 },
                    ),
                    (1_000, down(2_000)),
                    (1_020, Fault::TakenRoom { node: leader + 1, one_in: 1, for_ms: 300 }),
                ]
            }
            // An operator changes a partition that lacks a replica, and then its leader fails.
            9 => {
                let moved = Fault::Reassign { partition, drawn: draw.below(1_000) };
                let changes =
                    [moved, moved, Fault::GiveUp { partition }, Fault::Trim { partition }, Fault::Elect];
                vec![
                    (0, hit(Who::Follower(partition, 0), Harm::Process)),
                    (draw.range(100, 300), pick(draw, &changes)),
                    (draw.range(300, 600), pick(draw, &changes)),
                    (draw.range(300, 1_000), hit(Who::Leader(partition), harm)),
                ]
            }
            // Replicas fail while transactions have written their records but have not ended yet.
            10 => {
                let (api, fate) = (Api(ApiKey::EndTxn), Fate::Delay(300));
                vec![
                    (0, Fault::Message { api, response: false, node: 0, one_in: 1, fate, for_ms: 1_500 }),
                    (draw.range(400, 700), hit(Who::Follower(partition, 0), Harm::Process)),
                    (draw.range(600, 1_200), hit(Who::Leader(partition), harm)),
                ]
            }
            // A former controller returns with the longer log, just after its successor has failed.
            11 => {
                let away_ms = self.setting("controller.quorum.fetch.timeout.ms").unwrap_or(2_000) + 2_000;
                vec![
                    (0, Fault::At { who: Who::Controller, harm: Harm::Cut, for_ms: away_ms }),
                    (away_ms - 200, hit(Who::Controller, Harm::Process)),
                ]
            }
            // A node misses some metadata, and the controller fails just before it returns.
            _ => {
                let node = draw.range(1, self.voters() as u64) as usize;
                vec![
                    (0, Fault::Down { node, how: Crash::Process, for_ms: 1_000 }),
                    (200, Fault::SideTopic { for_ms: 100 }),
                    (draw.range(850, 1_000), hit(Who::Controller, Harm::Process)),
                ]
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::Plan;

    #[test]
    fn plans_of_races_are_valid() {
        for seed in 0..200 {
            let plan = Plan::of_races(seed);
            assert_eq!(plan.validate(), Ok(()), "{plan}");
        }
    }
}
