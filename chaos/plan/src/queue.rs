//! The share group that consumes the shared topic as a queue.

use ottla_client::messages::ApiKey;
use ottla_sim::draw::{Draws, Stream};
use serde::{Deserialize, Serialize};

use super::{
    Api, Event, Fate, Fault, Harm, Plan, Point, SharedPlan, Step, Topic, faults::pick, section::Section,
};

/// The APIs that workers use, and those that brokers use on their behalf.
const APIS: [ApiKey; 8] = [
    ApiKey::ShareFetch,
    ApiKey::ShareAcknowledge,
    ApiKey::ShareAcknowledge,
    ApiKey::ShareGroupHeartbeat,
    ApiKey::InitializeShareGroupState,
    ApiKey::ReadShareGroupState,
    ApiKey::WriteShareGroupState,
    ApiKey::WriteShareGroupState,
];

/// A share group and its workers. Where a field ends in `one_in` or `ms`, 0 turns it off, except for `lock_ms`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct QueuePlan {
    /// The number of workers.
    pub workers: usize,
    /// Whether `share.auto.offset.reset` is `latest`, and not `earliest`.
    pub from_latest: bool,
    /// Whether `share.isolation.level` is `read_committed`.
    pub read_committed: bool,
    /// Whether `max_records` is exact, and not rounded up to whole batches.
    pub record_limit: bool,
    /// How many records a worker asks for.
    pub max_records: u32,
    /// `share.record.lock.duration.ms`.
    pub lock_ms: u64,
    /// `share.delivery.count.limit`.
    pub delivery_limit: i16,
    /// `share.partition.max.record.locks`.
    pub record_locks: u64,
    /// Where rejected and exhausted records go.
    pub dead_letters: DeadLetters,
    /// Whether each key's records are delivered in order.
    pub order: Order,
    /// `share.release.backoff.ms`.
    pub backoff_ms: u64,
    /// Whether the backoff doubles with each delivery.
    pub exponential: bool,
    /// One record in four is due up to this long after it was sent.
    pub delay_ms: u64,
    /// One in this many records is due the next day.
    pub tomorrow_one_in: u64,
    /// One in this many deliveries is released.
    pub release_one_in: u64,
    /// One in this many deliveries is rejected.
    pub reject_one_in: u64,
    /// One in this many records is released at every delivery.
    pub poison_one_in: u64,
    /// After one in this many polls, a worker stalls until about the time when its locks expire.
    pub stall_one_in: u64,
    /// After one in this many polls, a worker renews its locks and works for longer than the lock duration.
    pub renew_one_in: u64,
    /// A worker closes, crashes or loses power after about this long, and restarts.
    pub restart_ms: u64,
    /// At this time an operator stops the workers, and resets the group's offsets.
    pub reset_ms: u64,
}

/// The dead-letter topic of a queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeadLetters {
    /// The group has none.
    Off,
    /// It is created at the start.
    On,
    /// The group names it, but it is missing until the faults are over.
    Late,
}

/// The order of a queue's records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Order {
    /// Records are delivered in any order.
    Off,
    /// A record waits for the earlier ones with its key.
    Key,
    /// A failed record also blocks its key, until the operator retries or skips it.
    Blocking,
}

impl Default for QueuePlan {
    fn default() -> QueuePlan {
        QueuePlan {
            workers: 2,
            from_latest: false,
            read_committed: false,
            record_limit: false,
            max_records: 500,
            lock_ms: 2_000,
            delivery_limit: 5,
            record_locks: 2_000,
            dead_letters: DeadLetters::Off,
            order: Order::Off,
            backoff_ms: 0,
            exponential: false,
            delay_ms: 0,
            tomorrow_one_in: 0,
            release_one_in: 0,
            reject_one_in: 0,
            poison_one_in: 0,
            stall_one_in: 0,
            renew_one_in: 0,
            restart_ms: 0,
            reset_ms: 0,
        }
    }
}

impl Section for QueuePlan {
    const NAME: &'static str = "queue";
    const NOUN: &'static str = "a queue";
    const ALWAYS_LISTED: &'static str = "workers";
}

impl QueuePlan {
    /// Whether locks last too long to expire during a run. An unacknowledged record is then released only
    /// when its worker's session ends.
    pub fn has_long_locks(&self) -> bool {
        30_000 < self.lock_ms
    }

    /// Whether records have due times.
    pub fn has_delays(&self) -> bool {
        0 < self.delay_ms || 0 < self.tomorrow_one_in
    }

    fn generate(draw: &mut Stream, seconds: u64) -> QueuePlan {
        QueuePlan {
            workers: draw.range(1, 4) as usize,
            from_latest: draw.below(3) == 0,
            read_committed: draw.below(2) == 0,
            record_limit: draw.below(2) == 0,
            max_records: pick(draw, &[2, 10, 500]),
            lock_ms: pick(draw, &[1_000, 1_000, 1_500, 3_000, 600_000]),
            delivery_limit: pick(draw, &[2, 3, 5, 10]),
            record_locks: pick(draw, &[100, 2_000]),
            dead_letters: pick(
                draw,
                &[DeadLetters::Off, DeadLetters::On, DeadLetters::On, DeadLetters::Late],
            ),
            backoff_ms: pick(draw, &[0, 0, 100, 600]),
            exponential: draw.below(2) == 0,
            delay_ms: pick(draw, &[0, 0, 1_500]),
            tomorrow_one_in: pick(draw, &[0, 0, 0, 0, 0, 40]),
            release_one_in: pick(draw, &[0, 3, 10]),
            reject_one_in: pick(draw, &[0, 5, 30]),
            poison_one_in: pick(draw, &[0, 0, 30]),
            stall_one_in: pick(draw, &[0, 15, 60]),
            renew_one_in: pick(draw, &[0, 0, 30]),
            restart_ms: pick(draw, &[0, 1_500, 5_000]),
            reset_ms: if draw.below(5) == 0 { draw.range(1, 1_000 * seconds) } else { 0 },
            order: pick(draw, &[Order::Off, Order::Off, Order::Off, Order::Key, Order::Blocking]),
        }
    }
}

impl Plan {
    /// Returns the plan with a queue generated from its seed, and with faults that target the queue. A plan
    /// that already has a queue is unchanged. A plan without a shared topic also gets that topic.
    pub fn with_queue(mut self) -> Plan {
        if self.queue.is_some() {
            return self;
        }
        let draws = Draws::new(self.seed);
        self.queue = Some(QueuePlan::generate(&mut draws.stream("queue", 0), self.seconds.max(1)));
        let draw = &mut draws.stream("queue settings", 0);
        let (partitions, every_ms) = (draw.range(1, 2) as i32, self.latency_ms.clamp(60, 1_000));
        let shared = SharedPlan { partitions, every_ms, members: 0, compact: false, ..SharedPlan::default() };
        self.shared.get_or_insert(shared);
        for (name, values) in [
            ("share.coordinator.snapshot.update.records.per.snapshot", ["0", "2", "500"]),
            ("share.coordinator.state.topic.num.partitions", ["1", "1", "3"]),
            ("share.coordinator.write.timeout.ms", ["1500", "5000", "5000"]),
        ] {
            let value = pick(draw, &values);
            if self.setting(name).is_none() {
                self.settings.push((name.into(), value.into()));
            }
        }
        // A single long fault tests progress, which is not required while a second fault is active.
        if self.events.len() != 1 {
            self.add_queue_faults(&mut draws.stream("queue faults", 0));
        }
        self
    }

    /// Gives a queue to a quarter of the plans that have a shared topic.
    pub(super) fn with_queue_by_chance(self) -> Plan {
        let is_chosen = Draws::new(self.seed).stream("has queue", 0).below(4) == 0;
        let mut plan = if is_chosen && self.shared.is_some() { self.with_queue() } else { self };
        // Isolation is hardest where the transactions of several producers interleave.
        if plan.queue.is_some_and(|queue| queue.read_committed)
            && let Some(shared) = &mut plan.shared
        {
            shared.transactional = shared.transactional.max(2);
        }
        plan
    }

    fn add_queue_faults(&mut self, draw: &mut Stream) {
        for _ in 0..draw.below(4) {
            let (api, response) = (Api(pick(draw, &APIS)), draw.below(2) == 0);
            let (at_ms, for_ms) = (draw.below(1_000 * self.seconds.max(1)), draw.range(50, 2_000));
            let partition = draw.below(2) as i32;
            let fault = match draw.below(8) {
                0..=2 => {
                    let fate = Fate::Delay(draw.range(20, 3_000));
                    let (fate, one_in) = (pick(draw, &[fate, fate, Fate::Drop]), pick(draw, &[1, 3, 10]));
                    Fault::Message { api, response, node: 0, one_in, fate, for_ms }
                }
                3 | 4 => {
                    let step = if response { Step::Response(api) } else { Step::Request(api) };
                    let harm = pick(draw, &[Harm::Power, Harm::Process, Harm::Pause, Harm::Cut]);
                    Fault::AtStep { node: 0, step, harm, for_ms, times: draw.range(1, 2) }
                }
                5 => {
                    let point = pick(draw, &[Point::CoordinatorCommitted, Point::MetadataReplayed]);
                    Fault::Stall { node: 0, point, by_ms: draw.range(20, 2_000), for_ms }
                }
                6 => Fault::Move { topic: Topic::Shared, partition, drawn: draw.bits() },
                _ => Fault::TrimShared { partition },
            };
            let event = Event::at(at_ms, fault);
            self.events.extend(self.validate_fault(&event).is_ok().then_some(event));
        }
        self.events.sort_by_key(|event| event.at_ms);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fifth_of_the_seeds_have_a_queue_and_any_can_get_one() {
        let has_queue = |seed: &u64| Plan::from_seed(*seed).queue.is_some();

        assert!((75..125).contains(&(0..500).filter(has_queue).count()));
        for seed in 50..150 {
            let plain = Plan::from_seed(seed);
            let plan = plain.with([("queue", "Generated")]).expect("every plan can have a queue");
            assert!(plan.queue.is_some() && plain.events.iter().all(|event| plan.events.contains(event)));
            assert_eq!(plan.clone().with_queue(), plan);
            assert_eq!(Plan::parse(&plan.to_string()), Ok(plan));
        }
    }

    #[test]
    fn fields_are_set_by_name_and_mistakes_are_named() {
        let plain = Plan { shared: Some(SharedPlan::default()), ..Plan::short(3) };
        let plan = plain.with([("queue.dead_letters", "Late"), ("queue.lock_ms", "1000")]).expect("both fit");
        let expected = QueuePlan { dead_letters: DeadLetters::Late, lock_ms: 1_000, ..QueuePlan::default() };
        assert_eq!((plan.queue, plan.settings.len()), (Some(expected), 0));
        assert_eq!(plan.with([("queue", "None")]), Ok(plain));
        assert_eq!(plan.with([("shared", "None")]), Ok(Plan::short(3)));
        for (field, value, named) in [
            ("queue", "true", "Generated or None"),
            ("queue.worker", "1", "it has workers, "),
            ("queue.workers", "0", "queue.workers is 0"),
            ("queue.workers", "1,lock_ms:5", "one word"),
            ("queue.dead_letters", "true", "queue.dead_letters=true"),
            ("settings", r#"[("queue.lock", "1")]"#, "no field lock"),
        ] {
            let why = plan.with([(field, value)]).expect_err("it is refused");
            assert!(why.contains(named), "{why}");
        }
        let why = Plan::short(3).with([("queue.workers", "1")]).expect_err("there is no topic");
        assert!(why.contains("shared"), "{why}");
    }
}
