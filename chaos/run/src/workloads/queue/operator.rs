//! The operator of a queue. It configures the group, resets its offsets, resolves blocked records, and
//! finally waits until the queue is drained.

use std::{collections::BTreeMap, time::Duration};

use ottla_chaos_check::queue::Place;
use ottla_client::{Client, ClientError, ErrorCode, group_admin::Offsets, share::Resolution};
use ottla_core::{
    collect::CollectTree,
    env::Env,
    share::config::{BLOCK_ON_FAILURE, ORDERED},
};
use ottla_sim::SimEnv;

use super::{DEAD_LETTER_TOPIC, DUE_HEADER, GROUP, IDLE_GROUP, PAUSE, Queue, TOPIC, happens};
use crate::{
    plan::{DeadLetters, Order, QueuePlan},
    workloads::target::Target,
};

const DELAY_SETTING: &str = "ottla.share.delay.header";
/// How long a start offset may stand still while the queue is drained, beyond the time of a lock, a backoff and a delay.
const STANDSTILL_MAX: Duration = Duration::from_secs(30);
/// The longest wait for a queue whose start offsets keep advancing.
const DRAIN_MAX: Duration = Duration::from_secs(10);

struct Operator {
    client: Client<SimEnv>,
    queue: Queue,
    to: Target,
}

/// Works until the queue is drained.
pub(crate) async fn operate(env: SimEnv, queue: Queue, to: Target) {
    let operator = Operator { client: Client::new(env.clone(), to.client_config()), queue, to };
    if operator.queue.plan.order == Order::Blocking {
        env.spawn("resolve-blocked", resolve_blocked(operator.client.clone(), operator.queue.clone()));
    }
    let (Operator { client, queue, .. }, plan) = (&operator, operator.queue.plan);
    let settings = group_settings(&plan);
    let changes: Vec<_> = settings.iter().map(|(name, value)| (*name, Some(value.as_str()))).collect();
    operator.retry_until_ok(|| client.alter_group_configs(GROUP, &changes)).await;
    queue.board().is_configured = true;
    // A straggler is not a group member, so it would not pause for a reset.
    for node in queue.cut_nodes.iter().filter(|_| plan.order != Order::Off && plan.reset_ms == 0) {
        let client = Client::new(env.clone(), operator.to.client_config());
        env.spawn("straggler", super::straggler::straggle(client, queue.clone(), *node));
    }
    if plan.dead_letters == DeadLetters::On {
        operator.create_dead_letter_topic().await;
    }
    let idle: Offsets = [((TOPIC.to_owned(), 0), 0)].into();
    operator.retry_until_ok(|| client.alter_share_offsets(IDLE_GROUP, &idle)).await;
    queue.board().has_idle_group = true;
    if 0 < plan.reset_ms {
        let at = Duration::from_millis(plan.reset_ms);
        queue.until(&env, |board| board.is_draining || at <= env.world().elapsed()).await;
        operator.reset().await;
    }
    queue.until(&env, |board| board.is_draining).await;
    if plan.dead_letters == DeadLetters::Late {
        operator.create_dead_letter_topic().await;
    }
    let drained = operator.drain().await;
    queue.board().drained = Some(drained);
}

/// Retries or skips each blocked record, after it has blocked its key for a while.
async fn resolve_blocked(client: Client<SimEnv>, queue: Queue) {
    let env = client.env();
    let places = Vec::from_iter((0..queue.partitions).map(|partition| (TOPIC.to_owned(), partition)));
    while queue.board().drained.is_none() {
        env.sleep(5 * PAUSE).await;
        for ((_, partition), status) in client.describe_queues(GROUP, &places).await {
            for offset in status.map(|status| status.blocked_offsets).unwrap_or_default() {
                let resolution = if happens(env, 2) { Resolution::Retry } else { Resolution::Skip };
                queue.board().resolved.entry(Place { partition, offset }).or_insert(env.world().elapsed());
                // The next round finds the record again if this fails.
                let _ = client.resolve_blocked(GROUP, TOPIC, partition, &[offset], resolution).await;
            }
        }
    }
}

fn group_settings(plan: &QueuePlan) -> Vec<(&'static str, String)> {
    let mut all = vec![
        ("share.auto.offset.reset", if plan.from_latest { "latest" } else { "earliest" }.to_owned()),
        ("share.record.lock.duration.ms", plan.lock_ms.to_string()),
        ("share.delivery.count.limit", plan.delivery_limit.to_string()),
        ("share.partition.max.record.locks", plan.record_locks.to_string()),
    ];
    all.extend(plan.read_committed.then(|| ("share.isolation.level", "read_committed".to_owned())));
    all.extend(plan.has_delays().then(|| (DELAY_SETTING, DUE_HEADER.to_owned())));
    all.extend((plan.order != Order::Off).then(|| (ORDERED, "true".to_owned())));
    all.extend((plan.order == Order::Blocking).then(|| (BLOCK_ON_FAILURE, "true".to_owned())));
    if plan.dead_letters == DeadLetters::Off {
        all.push(("errors.deadletterqueue.topic.name", String::new()));
    } else {
        all.push(("errors.deadletterqueue.topic.name", DEAD_LETTER_TOPIC.to_owned()));
        all.push(("errors.deadletterqueue.copy.record.enable", "true".to_owned()));
    }
    if 0 < plan.backoff_ms {
        let mode = if plan.exponential { "exponential" } else { "fixed" };
        all.push(("share.release.backoff.mode", mode.to_owned()));
        all.push(("share.release.backoff.ms", plan.backoff_ms.to_string()));
        all.push(("share.release.backoff.max.ms", (4 * plan.backoff_ms).to_string()));
    }
    all
}

impl Operator {
    fn now(&self) -> Duration {
        self.client.env().world().elapsed()
    }

    /// Repeats a request until it succeeds.
    async fn retry_until_ok<T, F>(&self, mut request: impl FnMut() -> F) -> T
    where
        F: Future<Output = Result<T, ClientError>>,
    {
        loop {
            match request().await {
                Ok(result) => return result,
                Err(e) => self.client.env().remark(format_args!("operator: tries again after: {e}")),
            }
            self.client.env().sleep(PAUSE).await;
        }
    }

    async fn create_dead_letter_topic(&self) {
        let configs = [("errors.deadletterqueue.group.enable", "true"), ("retention.ms", "-1")];
        let configs = configs.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let create = || async {
            match self.client.create_topic(DEAD_LETTER_TOPIC, 1, self.to.replicas, &configs).await {
                Err(ClientError::Broker(ErrorCode::TopicAlreadyExists, _)) => Ok(()),
                created => created,
            }
        };
        self.retry_until_ok(create).await;
    }

    /// Looks up the earliest (-2) or the latest (-1) offset of each partition.
    async fn offsets(&self, which: i64) -> BTreeMap<i32, i64> {
        let mut offsets = BTreeMap::new();
        for partition in 0..self.queue.partitions {
            offsets.insert(
                partition,
                self.retry_until_ok(|| self.client.list_offset(TOPIC, partition, which)).await,
            );
        }
        offsets
    }

    /// Stops the workers, and moves the group to a random offset of each partition.
    async fn reset(&self) {
        let env = self.client.env();
        self.queue.board().is_paused = true;
        self.queue.until(env, |board| board.joined.is_empty()).await;
        let (starts, mut targets) = (self.offsets(-2).await, self.offsets(-1).await);
        for (partition, target) in &mut targets {
            *target -= (env.random_u64() % ((*target - starts[partition]).max(0) as u64 + 1)) as i64;
        }
        let offsets: Offsets = targets.iter().map(|(at, to)| ((TOPIC.to_owned(), *at), *to)).collect_tree();
        let alter = || async {
            let asked = self.now();
            let altered = self.client.alter_share_offsets(GROUP, &offsets).await;
            // The client itself may have sent the request again after a timeout.
            let is_answered = self.now() < asked + self.to.request_timeout
                && matches!(altered, Ok(()) | Err(ClientError::Broker(ErrorCode::NonEmptyGroup, _)));
            self.queue.board().may_reset_again |= !is_answered;
            altered
        };
        self.retry_until_ok(alter).await;
        let mut board = self.queue.board();
        (board.reset_to, board.is_paused) = (Some(targets), false);
    }

    /// Waits until each start offset has passed the present end of its log.
    async fn drain(&self) -> Result<(), String> {
        let plan = self.queue.plan;
        let lock_ms = if plan.has_long_locks() { 0 } else { plan.lock_ms };
        let timeout = STANDSTILL_MAX + Duration::from_millis(lock_ms + 5 * plan.backoff_ms + plan.delay_ms);
        let lifts_delays =
            plan.has_delays() && (0 < plan.tomorrow_one_in || self.queue.board().delays_until < self.now());
        let (mut ends, began) = (self.offsets(-1).await, self.now());
        let mut moved: BTreeMap<i32, (Option<i64>, Duration)> = BTreeMap::new();
        while !ends.is_empty() {
            // This is repeated, because a delayed duplicate of the first request could set the header again.
            if lifts_delays {
                self.queue.board().delays_until = Duration::ZERO;
                self.retry_until_ok(|| self.client.alter_group_configs(GROUP, &[(DELAY_SETTING, None)]))
                    .await;
            }
            self.client.env().sleep(PAUSE).await;
            let (offsets, now) = (self.client.share_offsets(GROUP).await, self.now());
            for (partition, end) in ends.clone() {
                let place = (TOPIC.to_owned(), partition);
                let start = offsets.as_ref().ok().and_then(|offsets| offsets.get(&place)?.start);
                let (highest, since) = moved.entry(partition).or_insert((start, now));
                let has_moved = *highest < start;
                if Some(end) <= start || has_moved && began + DRAIN_MAX < now {
                    ends.remove(&partition);
                } else if has_moved {
                    (*highest, *since) = (start, now);
                } else if *since + timeout < now {
                    let statuses = self.client.describe_queues(GROUP, &[place]).await;
                    let state = offsets.as_ref().map(|_| statuses.into_values().next());
                    return Err(format!(
                        "STUCK: the share group's start in {TOPIC}-{partition} stays below offset {end} for {timeout:?}, although its workers accept every record: {state:?}"
                    ));
                }
            }
        }
        Ok(())
    }
}
