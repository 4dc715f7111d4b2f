//! The cluster and the topic that clients work on.

use std::time::Duration;

use ottla_client::{ClientConfig, consumer::ConsumerConfig};
use ottla_net::messages::ApiKey;

use crate::{
    common::settings::{remembers_producers, topic_configs},
    plan::{
        ClientPlan, Event, Fate, Fault, OddFile, Oracle, Plan, Replicas, Setting, TieringPlan, Timestamps,
        Topic,
    },
};

/// The history topic, whose records are compared with the clients' histories.
pub const TOPIC: &str = Topic::History.name();

/// The topic in which group coordinators store their state.
pub(crate) const OFFSETS_TOPIC: &str = Topic::Offsets.name();

/// The number of partitions of each topic of the transactional clients.
pub(crate) const PARTITIONS: i32 = 2;

/// The cluster and the topic that clients use, and the parts of the plan that affect them.
#[derive(Clone)]
pub(crate) struct Target {
    pub(crate) bootstrap: String,
    pub(crate) partitions: i32,
    /// The replication factor, or -1 for the default.
    pub(crate) replicas: i16,
    /// The brokers of each partition, unless the controller chooses them.
    pub(crate) assignment: Vec<Replicas>,
    /// How many brokers must be active before the topic is created. Counting losses needs the topic spread
    /// over all of them, whereas a search for bugs benefits from any placement.
    pub(crate) brokers: usize,
    /// The topic's settings.
    pub(crate) settings: Vec<(String, String)>,
    /// The controller may refuse `settings` while the broker with a differing configuration file is the only
    /// one that has reported its retention defaults.
    pub(crate) may_refuse_settings: bool,
    /// The size of a value that exceeds the topic's initial `max.message.bytes`.
    pub(crate) oversized_bytes: usize,
    /// No configuration change in the plan lets the topic accept such a value.
    pub(crate) always_rejects_oversized: bool,
    /// Clients cancel calls at random times.
    pub(crate) drops_futures: bool,
    /// Producers with `acks=all` find their leader as librdkafka does in the worst case.
    pub(crate) has_sticky_producers: bool,
    /// The shared topic has a producer whose sequence numbers wrap around.
    pub(crate) has_wrapping_sequences: bool,
    /// No fault of the plan may lose a record that was acknowledged with `acks=all`.
    pub(crate) keeps_acknowledged: bool,
    /// The operator changes the policy and the retention of the shared topic.
    pub(crate) changes_cleanup: bool,
    /// The operator adds a partition to the shared topic.
    pub(crate) adds_partition: bool,
    pub(crate) request_timeout: Duration,
    pub(crate) group_session: Duration,
    pub(crate) fetch_bytes: i32,
    /// The longest latency of a link.
    pub(crate) latency: Duration,
    /// A transaction marker may arrive after its retry, which only version 2 of the transaction protocol survives (KAFKA-19446).
    pub(crate) has_late_markers: bool,
    /// A partition remembers an idle producer, and with it the epoch of its coordinator, for the whole run.
    pub(crate) remembers_producers: bool,
    /// For how long a transactional id must be idle before its coordinator may forget it.
    pub(crate) transactional_id_expiry: Duration,
    pub(crate) tiering: Option<TieringPlan>,
    /// The topics that are tiered at some time, with their numbers of partitions.
    pub(crate) tiered: Vec<(Topic, i32)>,
}

fn delays_markers(fault: &Fault) -> bool {
    let (Fault::Message { api, response: false, fate, .. }
    | Fault::NextMessage { api, response: false, fate, .. }) = fault
    else {
        return false;
    };
    api.0 == ApiKey::WriteTxnMarkers && matches!(fate, Fate::Delay(_) | Fate::Repeat(_))
}

/// Returns the shortest idle time after which a transactional id may expire. Clocks drift a little, and each
/// clock jump may age an id by its size.
fn transactional_id_expiry(plan: &Plan) -> Duration {
    let Some(ms) = plan.setting("transactional.id.expiration.ms") else { return Duration::MAX };
    let jumps_ms = plan.events.iter().map(|event| match event.fault {
        Fault::Jump { by_ms, .. } | Fault::WrongClock { by_ms, .. } => by_ms.unsigned_abs(),
        _ => 0,
    });
    Duration::from_millis(jumps_ms.fold(ms - ms / 100, u64::saturating_sub))
}

impl Target {
    pub(crate) fn client_config(&self) -> ClientConfig {
        ClientConfig { request_timeout: self.request_timeout, ..ClientConfig::new(&self.bootstrap) }
    }

    pub(crate) fn consumer_config(&self) -> ConsumerConfig {
        ConsumerConfig { partition_max_bytes: self.fetch_bytes, ..ConsumerConfig::default() }
    }

    /// Derives the target from a plan.
    pub(crate) fn of(plan: &Plan) -> Target {
        let all: Vec<String> = plan.brokers().map(|node| format!("b{node}:9092")).collect();
        let first_brokers = all.len() - usize::from(plan.added_node().is_some());
        let mut settings = vec![
            ("segment.ms".to_owned(), plan.segment_ms.to_string()),
            ("max.message.bytes".to_owned(), plan.message_bytes.to_string()),
        ];
        if 0 < plan.retained_bytes {
            settings.push(("retention.bytes".to_owned(), plan.retained_bytes.to_string()));
        }
        let is_old = |client: &ClientPlan| matches!(client.timestamps, Timestamps::Past | Timestamps::Mixed);
        match plan.retained_ms {
            // At default settings, records with timestamps from years ago must be retained without this
            // override.
            0 if plan.clients.iter().any(is_old) && plan.defaults.is_none() => {
                settings.push(("retention.ms".to_owned(), "-1".to_owned()))
            }
            0 => {}
            ms => settings.push(("retention.ms".to_owned(), ms.to_string())),
        }
        let oversized_bytes = plan.message_bytes as usize + 1_000;
        let is_too_little = |event: &Event| match &event.fault {
            Fault::Configure { setting: Setting::MessageBytes(bytes) } => *bytes < oversized_bytes as u64,
            _ => true,
        };
        let has_odd_file = plan.defaults.is_some_and(|defaults| defaults.odd_file != OddFile::Same);
        let tiering = plan.tiering;
        let tiered = [
            Some((Topic::History, plan.partitions)),
            plan.shared.filter(|shared| !shared.compact).map(|shared| (Topic::Shared, shared.partitions)),
            (0 < plan.writers()).then_some((Topic::Written, PARTITIONS)),
        ];
        Target {
            bootstrap: all.join(","),
            partitions: plan.partitions,
            replicas: if plan.defaults.is_some() { -1 } else { plan.replicas() as i16 },
            assignment: plan.assignment.clone(),
            brokers: if plan.oracle == Oracle::Everything || !plan.assignment.is_empty() {
                first_brokers
            } else {
                1
            },
            settings: topic_configs(tiering, TOPIC, settings),
            may_refuse_settings: tiering.is_some() && has_odd_file,
            oversized_bytes,
            always_rejects_oversized: plan.events.iter().all(is_too_little),
            drops_futures: plan.drops_futures,
            has_sticky_producers: plan.erratic.sticky_producers,
            has_wrapping_sequences: plan.erratic.wrapping_sequences,
            keeps_acknowledged: plan.oracle == Oracle::Promise && !plan.unclean,
            changes_cleanup: plan.changes_cleanup(),
            adds_partition: plan.adds_partition(),
            request_timeout: Duration::from_millis(plan.timeout_ms),
            group_session: Duration::from_millis(plan.group_session_ms),
            fetch_bytes: plan.fetch_bytes,
            latency: Duration::from_millis(plan.latency_ms),
            remembers_producers: remembers_producers(plan),
            transactional_id_expiry: transactional_id_expiry(plan),
            has_late_markers: plan.events.iter().any(|event| delays_markers(&event.fault)),
            tiering,
            tiered: tiered.into_iter().flatten().filter(|_| tiering.is_some()).collect(),
        }
    }
}
