//! The parts of a broker, put together for those who answer requests.

pub(crate) mod fetch_session;
pub(crate) mod format_wait;
pub(crate) mod lifecycle;
pub(crate) mod pages;
pub(crate) mod session_tracking;

use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::AtomicBool},
};

use ottla_core::{
    controller::Image,
    env::{Disk, Env},
    types::{NodeId, PartitionId},
};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use self::fetch_session::FetchSessions;
use crate::{
    backup::{Backup, Member},
    common::{
        clock::ComparedClock,
        conditions::NodeConditions,
        connections::Connections,
        loggers::Loggers,
        metrics::{Metrics, Refusal},
        published::Published,
        settings::Settings,
        timing::Timed,
    },
    controller::{Channel, Common, Controller},
    coordinators::{
        groups::Groups, producer_ids::ProducerIds, share_groups::ShareGroups, share_state::StateClient,
        transactions::Transactions,
    },
    health::Reporter,
    links::{Links, QueueStore},
    queues::Queues,
    quorum::Quorum,
    remote::{Remote, read::Reads},
    replication::{fetcher::Fetchers, in_sync::InSync, throttles::ReplicaThrottle},
    schema_ids::SchemaIds,
    security::{audit::Audit, meters::Usage, setup::NodeSecurity, unauthenticated::Unauthenticated},
    storage::replicas::ReplicaManager,
};

/// A broker that serves.
pub struct Broker<E: Env> {
    pub(crate) env: E,
    /// The primary log directory.
    pub(crate) disk: E::Disk,
    pub(crate) settings: Arc<Published<Settings>>,
    pub(crate) node: NodeId,
    pub(crate) clock: Arc<ComparedClock>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) loggers: Loggers,
    pub(crate) replicas: Arc<ReplicaManager<E>>,
    pub(crate) quorum: Arc<Quorum<E>>,
    pub(crate) channel: Arc<Channel<E>>,
    pub(crate) remote: Arc<Remote<E>>,
    pub(crate) reads: Arc<Reads<E>>,
    pub(crate) backup: Arc<Backup<E>>,
    pub(crate) health: Arc<Reporter<E>>,
    /// The lost partitions that an operator has given up, until they have been started empty.
    pub(crate) abandoned: Mutex<BTreeSet<PartitionId>>,
    pub(crate) fetchers: Arc<Fetchers<E>>,
    pub(crate) in_sync: Arc<InSync<E>>,
    /// Bounds what replicas that catch up fetch from this broker.
    pub(crate) throttle: ReplicaThrottle<E>,
    pub(crate) groups: Arc<Groups<E>>,
    pub(crate) share_states: Arc<StateClient<E>>,
    pub(crate) share_groups: Arc<ShareGroups<E>>,
    pub(crate) transactions: Arc<Transactions<E>>,
    pub(crate) producer_ids: Arc<ProducerIds<E>>,
    pub(crate) links: Links<E>,
    pub(crate) queues: Queues<E>,
    pub(crate) schema_ids: Arc<SchemaIds<E>>,
    pub(crate) sessions: Mutex<FetchSessions>,
    pub(crate) connections: Connections,
    pub(crate) security: Arc<NodeSecurity>,
    pub(crate) unauthenticated: Arc<Unauthenticated>,
    pub(crate) audit: Audit,
    pub(crate) usage: Usage,
    /// The image that the replicas have applied last; none before they serve. A task that changes the
    /// replicas holds the lock.
    pub(crate) taken_in: tokio::sync::Mutex<Option<Arc<Image>>>,
    /// What serves the other paths of the HTTP port.
    pub(crate) pages: std::sync::OnceLock<Box<dyn pages::HttpPages>>,
    /// Clients are served.
    pub(crate) is_ready: AtomicBool,
    pub(crate) format_wait: format_wait::FormatWait,
    pub(crate) lifecycle: Arc<lifecycle::Lifecycle<E>>,
    /// Notified when a secondary log directory has gone offline.
    pub(crate) wake_withdrawals: Arc<Notify>,
    pub(crate) stopping: CancellationToken,
}

/// The parts of a broker.
pub(crate) struct Parts<E: Env> {
    pub(crate) env: E,
    pub(crate) disk: E::Disk,
    pub(crate) settings: Arc<Published<Settings>>,
    pub(crate) node: NodeId,
    /// The listener on which brokers reach each other.
    pub(crate) inter_broker: String,
    pub(crate) security: Arc<NodeSecurity>,
    pub(crate) quorum: Arc<Quorum<E>>,
    pub(crate) replicas: Arc<ReplicaManager<E>>,
    pub(crate) stopping: CancellationToken,
}

impl<E: Env> Broker<E> {
    /// A broker that does nothing yet.
    pub(crate) fn new(parts: Parts<E>) -> Arc<Broker<E>> {
        let Parts { env, disk, settings, node, inter_broker, security, quorum, replicas, stopping } = parts;
        let (clock, metrics) =
            (Arc::<ComparedClock>::default(), Arc::new(Metrics::new(&replicas.node_wide().times)));
        let ignores_case = disk
            .list(&format!("{}-0", ottla_core::types::METADATA_TOPIC.to_ascii_uppercase()))
            .is_ok_and(|files| !files.is_empty());
        let controller = Controller::new(env.clone(), quorum.clone(), settings.clone(), ignores_case);
        let channel = Channel::new(env.clone(), node, inter_broker, quorum.clone(), controller, &security);
        let common = Common { env, settings, clock, metrics, replicas, channel, stopping };
        let remote = Remote::new(&common);
        let (fetchers, in_sync) = (Fetchers::new(&common, remote.clone()), InSync::new(&common));
        let throttle = ReplicaThrottle::of_leader(&common);
        let (groups, producer_ids) =
            (Groups::new(&common), Arc::new(ProducerIds::new(common.channel.clone())));
        let transactions = Transactions::new(&common, groups.clone(), producer_ids.clone());
        let share_states = StateClient::new(&common);
        let share_groups = ShareGroups::new(&common, groups.clone(), share_states.clone());
        let reads = Reads::new(&common, remote.clone());
        let queue_store = QueueStore {
            groups: groups.clone(),
            share_groups: share_groups.clone(),
            states: share_states.clone(),
        };
        let links = Links::new(&common, queue_store, reads.clone());
        let queues = Queues::new(&common, share_states.clone(), reads.clone(), security.policy.clone());
        let health = Reporter::new(&common, &security);
        let lifecycle = lifecycle::Lifecycle::new(&common, disk.clone(), node);
        let schema_ids = SchemaIds::new(&common);
        let backup = Backup::new(Member {
            common: common.clone(),
            remote: remote.clone(),
            groups: groups.clone(),
            share_states: share_states.clone(),
            transactions: transactions.clone(),
        });
        let Common { env, settings, clock, metrics, replicas, channel, stopping } = common;
        let slots = settings.latest().fetch_sessions_max;
        let connections = Connections::new(settings.clone(), metrics.clone());
        let (usage, audit_clock) = (Usage::new(&settings.latest().config), env.clone());
        usage.update(quorum.image().access().quotas());
        Arc::new(Broker {
            audit: Audit::new(security.is_audited, move || audit_clock.now()),
            unauthenticated: Unauthenticated::new(env.cores()),
            security,
            usage,
            env,
            disk,
            settings,
            node,
            clock,
            metrics,
            loggers: Loggers::default(),
            replicas,
            quorum,
            transactions,
            producer_ids,
            channel,
            remote,
            reads,
            backup,
            health,
            abandoned: Mutex::default(),
            fetchers,
            in_sync,
            throttle,
            groups,
            share_states,
            share_groups,
            links,
            queues,
            schema_ids,
            sessions: Mutex::new(FetchSessions::new(slots)),
            connections,
            taken_in: tokio::sync::Mutex::default(),
            pages: std::sync::OnceLock::new(),
            is_ready: false.into(),
            format_wait: format_wait::FormatWait::default(),
            lifecycle,
            wake_withdrawals: Arc::default(),
            stopping,
        })
    }

    /// Lets clients change what the process logs: it began with these `directives` of `tracing`, and `apply` takes others.
    pub fn log_by(&self, directives: String, apply: impl Fn(&str) + Send + Sync + 'static) {
        self.loggers.attach(directives, Box::new(apply));
    }

    /// Gives the timed requests of clients to `trace`, which must not wait. Only the first call counts.
    pub fn trace_by(&self, trace: impl Fn(&Timed<'_>) + Send + Sync + 'static) {
        self.metrics.requests.tracer.get_or_init(|| Box::new(trace));
    }

    /// Where the program around the broker reports its own problems to `ottla health`.
    pub fn conditions(&self) -> &Arc<NodeConditions> {
        &self.replicas.node_wide().conditions
    }

    /// How far this node's wall clock is ahead of its peers' clocks, in milliseconds; negative if it is behind, `None` if there
    /// is no peer to compare it with.
    pub fn clock_skew_ms(&self) -> Option<i64> {
        self.clock.skew_ms(&self.env)
    }

    /// Counts a refusal, and logs it unless the same peer's last one is fresh.
    pub(crate) fn refuse(&self, host: &str, refusal: Refusal) {
        self.metrics.refused(refusal, 1);
        if self.metrics.may_log(host, self.env.now()) {
            tracing::warn!(host, reason = refusal.reason(), "refused{}", refusal.advice());
        }
    }
}
