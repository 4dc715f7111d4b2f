//! The clients of a share group that consumes the shared topic: its workers, its operator, and the reader of its final state.

pub(crate) mod ending;
pub(crate) mod operator;
mod straggler;
pub(crate) mod supervisor;
pub(crate) mod worker;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use ottla_chaos_check::{
    log::digest,
    queue::{Delivery, Place},
};
use ottla_client::{consumer::ConsumerRecord, producer::ProducerRecord};
use ottla_core::env::Env;
use ottla_sim::SimEnv;
use parking_lot::{Mutex, MutexGuard};

use crate::plan::{Event, Fault, Plan, QueuePlan, Topic};

pub(crate) const TOPIC: &str = Topic::Shared.name();
pub(crate) const GROUP: &str = "workers";
/// A group without members, whose state is written once. It must survive the truncations of the state's log.
const IDLE_GROUP: &str = "idle";
const DEAD_LETTER_TOPIC: &str = "dlq.shared";
const DUE_HEADER: &str = "due";
const NO_TIME: &str = "soon";
const DAY_MS: u64 = 86_400_000;
/// How long a client waits before it tries or looks again.
const PAUSE: Duration = Duration::from_millis(100);

/// The state that the clients of a queue share with each other and with the run.
#[derive(Default)]
pub(crate) struct QueueState {
    pub(crate) deliveries: Vec<Delivery>,
    /// When the operator first asked to retry or skip each blocked record.
    pub(crate) resolved: BTreeMap<Place, Duration>,
    /// The partitions that were assigned to any worker.
    pub(crate) assigned: BTreeSet<i32>,
    /// The workers that have a consumer.
    pub(crate) joined: BTreeSet<usize>,
    /// The group's settings have been applied.
    is_configured: bool,
    /// The workers must leave the group and wait.
    is_paused: bool,
    /// Where the operator has reset each partition to.
    pub(crate) reset_to: Option<BTreeMap<i32, i64>>,
    /// A reset request may have received no response, so it could still take effect later.
    pub(crate) may_reset_again: bool,
    /// The idle group's start offset has been set.
    has_idle_group: bool,
    /// Due times are binding before this time: no clock has jumped, and the operator has not turned delays off.
    delays_until: Duration,
    /// As in [`Ending`](ottla_chaos_check::queue::Ending).
    unreadable_due_times: BTreeMap<u64, u64>,
    /// The faults are over, and the workers accept every record.
    pub(crate) is_draining: bool,
    /// The result of the operator's wait for the queue to drain.
    pub(crate) drained: Option<Result<(), String>>,
}

/// A handle to a run's queue.
#[derive(Clone)]
pub(crate) struct Queue {
    pub(crate) plan: QueuePlan,
    pub(crate) partitions: i32,
    /// The nodes that a fault cuts off from the other nodes, but not from clients.
    cut_nodes: BTreeSet<usize>,
    board: Arc<Mutex<QueueState>>,
}

impl Queue {
    pub(crate) fn of(plan: &Plan) -> Option<Queue> {
        let jumps =
            plan.events.iter().filter(|e| matches!(e.fault, Fault::Jump { .. } | Fault::WrongClock { .. }));
        let delays_until = jumps.map(|e| Duration::from_millis(e.at_ms)).min().unwrap_or(Duration::MAX);
        let board = Arc::new(Mutex::new(QueueState { delays_until, ..QueueState::default() }));
        let cut =
            |e: &Event| if let Fault::Cut { node: node @ 1.., .. } = e.fault { Some(node) } else { None };
        let cut_nodes = plan.events.iter().filter_map(cut).filter(|node| *node <= plan.nodes).collect();
        Some(Queue { plan: plan.queue?, partitions: plan.shared?.partitions, cut_nodes, board })
    }

    pub(crate) fn board(&self) -> MutexGuard<'_, QueueState> {
        self.board.lock()
    }

    /// Waits until the group's settings are applied. The topic is created after that, so every broker that
    /// knows the topic also knows the settings.
    pub(crate) async fn until_configured(&self, env: &SimEnv) {
        self.until(env, |board| board.is_configured).await;
    }

    async fn until(&self, env: &SimEnv, holds: impl Fn(&QueueState) -> bool) {
        while !holds(&self.board()) {
            env.sleep(PAUSE).await;
        }
    }

    /// Returns the header with the due time of a new record, if it gets one. A few headers have a value that
    /// is not a valid time.
    pub(crate) fn due_header(&self, env: &SimEnv) -> Option<(Bytes, Option<Bytes>)> {
        let after = |ms: u64| (env.world().true_wall_ms() + ms as i64).to_string();
        let value = if happens(env, self.plan.tomorrow_one_in) {
            after(DAY_MS)
        } else if self.plan.delay_ms == 0 || !happens(env, 4) {
            return None;
        } else if happens(env, 20) {
            NO_TIME.to_owned()
        } else {
            after(env.random_u64() % self.plan.delay_ms)
        };
        Some((Bytes::from_static(DUE_HEADER.as_bytes()), Some(value.into())))
    }

    /// Remembers a new record if its due time is invalid. `whole` is the digest of the record with its
    /// headers.
    pub(crate) fn note_record(&self, record: &ProducerRecord, whole: u64) {
        if record.headers.iter().any(|(_, value)| value.as_deref() == Some(NO_TIME.as_bytes())) {
            let contents = digest(record.key.as_deref(), record.value.as_deref(), std::iter::empty());
            self.board().unreadable_due_times.insert(whole, contents);
        }
    }
}

/// Returns true one time in `one_in`, and never for 0.
fn happens(env: &SimEnv, one_in: u64) -> bool {
    0 < one_in && env.random_u64().is_multiple_of(one_in)
}

/// Returns the last value of a header as text.
fn header<'a>(record: &'a ConsumerRecord, name: &str) -> Option<&'a str> {
    let (_, value) = record.headers.iter().rfind(|(key, _)| key == name.as_bytes())?;
    std::str::from_utf8(value.as_deref()?).ok()
}

fn digest_of(record: &ConsumerRecord) -> u64 {
    let headers = record.headers.iter().map(|(name, value)| (&name[..], value.as_deref()));
    digest(record.key.as_deref(), record.value.as_deref(), headers)
}

/// The digest of a record's key and value.
fn contents_of(record: &ConsumerRecord) -> u64 {
    digest(record.key.as_deref(), record.value.as_deref(), std::iter::empty())
}
