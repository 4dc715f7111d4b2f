//! `--chaos`: an endless sequence of faults that depends only on a seed and the nodes.
//!
//! Every fault ends after a duration, and names its node by number or has `if any`. So the sequence needs neither a topic nor any
//! traffic, and its lines can be sent to another cluster.

use std::{
    collections::BTreeMap,
    io::{Write, stderr},
    sync::Arc,
    time::Duration,
};

use ottla_base::{collect::CollectTree, errors::ErrorCode};
use ottla_net::messages::ApiKey;
use rand_chacha::{
    ChaCha8Rng,
    rand_core::{Rng, SeedableRng},
};
use tokio::time::{Instant, sleep_until};

use super::{engine::Engine, record::Origin};
use crate::{
    fault::{Action, Fault, Step, Target, Trigger},
    proxy::{Effect, Selector},
};

/// What a client is expected to retry. Lost responses to writes are listed several times, since retrying them can repeat records.
const REQUEST_FAULTS: [(ApiKey, Effect); 17] = [
    (ApiKey::Produce, Effect::LoseResponse),
    (ApiKey::Produce, Effect::LoseResponse),
    (ApiKey::Produce, Effect::LoseResponse),
    (ApiKey::Produce, Effect::LoseResponse),
    (ApiKey::Produce, Effect::LoseRequest),
    (ApiKey::Produce, Effect::Fail(ErrorCode::NotLeaderOrFollower)),
    (ApiKey::Produce, Effect::Fail(ErrorCode::NotEnoughReplicas)),
    (ApiKey::Produce, Effect::Delay(Duration::from_millis(300))),
    (ApiKey::Fetch, Effect::LoseResponse),
    (ApiKey::Fetch, Effect::Fail(ErrorCode::NotLeaderOrFollower)),
    (ApiKey::Fetch, Effect::Delay(Duration::from_millis(300))),
    (ApiKey::OffsetCommit, Effect::LoseResponse),
    (ApiKey::OffsetCommit, Effect::Fail(ErrorCode::NotCoordinator)),
    (ApiKey::OffsetCommit, Effect::Fail(ErrorCode::CoordinatorLoadInProgress)),
    (ApiKey::Heartbeat, Effect::Fail(ErrorCode::NotCoordinator)),
    (ApiKey::EndTxn, Effect::LoseResponse),
    (ApiKey::EndTxn, Effect::Fail(ErrorCode::CoordinatorNotAvailable)),
];

/// Applies and prints the faults of a seed, until the first `heal`.
pub(super) async fn run(engine: Arc<Engine>, seed: u64, nodes: Vec<i32>) {
    let (started_at, healed) = (Instant::now(), engine.healed());
    print(&format!("# chaos with seed {seed} and --nodes {}", nodes.len()));
    let mut sequence = Sequence::new(seed, &nodes);
    loop {
        let (time, step) = sequence.generate();
        let due_at = started_at + time;
        healed.run_until_cancelled(sleep_until(due_at)).await;
        if healed.is_cancelled() {
            return print("# heal has ended the chaos");
        }
        let (applier, healed) = (engine.clone(), healed.clone());
        engine.spawn(async move {
            if healed.is_cancelled() {
                return;
            }
            print(&step.to_string());
            // The test may have given the node a fault of its own.
            if let Err(why) = applier.apply_now(&step, Origin::Chaos, Some(due_at)).await {
                print(&format!("# skipped '{step}': {}", why.replace('\n', "\n# ")));
            }
        });
    }
}

/// Writes a line at once, so that no node's message lands inside it. A closed standard error does not end the test.
fn print(line: &str) {
    let _ = stderr().write_all(format!("{line}\n").as_bytes());
}

struct Sequence {
    random: ChaCha8Rng,
    now_ms: u64,
    /// When each node will have recovered from its last fault.
    recovered_at_ms: BTreeMap<i32, u64>,
}

impl Sequence {
    fn new(seed: u64, nodes: &[i32]) -> Sequence {
        let recovered_at_ms = nodes.iter().map(|node| (*node, 0)).collect_tree();
        Sequence { random: ChaCha8Rng::seed_from_u64(seed), now_ms: 0, recovered_at_ms }
    }

    /// Returns the next step, and the time of its trigger.
    fn generate(&mut self) -> (Duration, Step) {
        self.now_ms += if self.now_ms == 0 { self.between_ms(100, 400) } else { self.between_ms(200, 1_000) };
        let recovered = self.recovered_at_ms.iter().filter(|(_, at_ms)| **at_ms <= self.now_ms);
        let healthy: Vec<i32> = recovered.map(|(node, _)| *node).collect();
        // A majority stays healthy. One or two nodes have none to spare, so they only get longer to recover.
        let count = self.recovered_at_ms.len();
        let has_spare_node = count < 2 * healthy.len().saturating_sub(1);
        let fault = if (has_spare_node || healthy.len() == count) && self.pick(&[true, true, false]) {
            self.node_fault(&healthy, has_spare_node)
        } else {
            self.request_fault()
        };
        let time = Duration::from_millis(self.now_ms);
        (time, Step { trigger: Some(Trigger::Time(time)), fault })
    }

    fn node_fault(&mut self, healthy: &[i32], has_spare_node: bool) -> Fault {
        let actions = [Action::Kill, Action::Kill, Action::Pause, Action::FillDisk, Action::Isolate];
        let is_alone = self.recovered_at_ms.len() == 1;
        let action = self.pick(&actions[..actions.len() - usize::from(is_alone)]);
        let node = self.pick(healthy);
        let (duration_ms, recovery_ms) = if has_spare_node {
            (self.between_ms(300, 3_000), 1_000)
        } else {
            (self.between_ms(200, 1_000), 3_000)
        };
        self.recovered_at_ms.insert(node, self.now_ms + duration_ms + recovery_ms);
        Fault::Node { action, target: Target::Node(node), duration: Some(Duration::from_millis(duration_ms)) }
    }

    fn request_fault(&mut self) -> Fault {
        let (api, effect) = self.pick(&REQUEST_FAULTS);
        let duration = Some(Duration::from_millis(self.between_ms(100, 400)));
        Fault::Requests {
            selector: Selector { api, topic: None, client_id: None },
            effect,
            times: None,
            duration,
            is_optional: true,
        }
    }

    fn pick<T: Copy>(&mut self, all: &[T]) -> T {
        all[(self.random.next_u64() % all.len() as u64) as usize]
    }

    /// Returns a multiple of 50 ms, which is easy to read.
    fn between_ms(&mut self, min_ms: u64, max_ms: u64) -> u64 {
        min_ms + 50 * (self.random.next_u64() % ((max_ms - min_ms) / 50 + 1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{fault::parse, proxy::Proxy};

    fn steps(seed: u64, count: i32) -> Vec<(Duration, Step)> {
        let mut sequence = Sequence::new(seed, &(1..=count).collect::<Vec<_>>());
        (0..200).map(|_| sequence.generate()).collect()
    }

    #[test]
    fn the_proxy_honours_every_request_fault_and_clients_may_retry_it() {
        for (api, effect) in REQUEST_FAULTS {
            assert_eq!(Proxy::check(&Selector { api, topic: None, client_id: None }, Some(&effect)), Ok(()));
            assert!(!matches!(effect, Effect::Fail(code) if !code.is_retriable()), "{effect:?}");
        }
    }

    #[test]
    fn a_seed_gives_valid_lines_that_leave_a_majority() {
        assert_eq!(steps(7, 3), steps(7, 3));
        assert_ne!(steps(7, 3), steps(8, 3));
        for (seed, count) in (0..20).zip((1..=5).cycle()) {
            let (steps, mut ends) = (steps(seed, count), BTreeMap::new());
            assert!(steps[0].0 < Duration::from_secs(1));
            for (time, step) in steps {
                assert_eq!(parse(&step.to_string()), Ok(vec![step.clone()]));
                let Fault::Node { action, target: Target::Node(node), duration } = step.fault else {
                    continue;
                };
                assert!(action != Action::Isolate || 1 < count);
                ends.retain(|_, end| time <= *end);
                assert_eq!(ends.insert(node, time + duration.unwrap()), None, "seed {seed}: {step}");
                assert!(ends.len() as i32 <= ((count - 1) / 2).max(1), "seed {seed}: {step}");
            }
            assert!(!ends.is_empty(), "seed {seed} has faults on nodes");
        }
    }
}
