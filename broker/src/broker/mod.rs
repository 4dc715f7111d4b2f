//! The parts of a broker, put together for those who answer requests.

pub(crate) mod fetch_session;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, atomic::AtomicBool},
};

use ottla_core::{
    controller::Image,
    env::Env,
    types::{ClusterId, NodeId, Uuid},
};
use tokio_util::sync::CancellationToken;

use self::fetch_session::FetchSessions;
use crate::{
    controller::{Channel, Common, Controller},
    coordinators::{groups::Groups, producer_ids::ProducerIds, transactions::Transactions},
    ground::{
        NO_PANIC,
        clock::ComparedClock,
        loggers::Loggers,
        metrics::{Metrics, Refusal},
        published::Published,
        settings::Settings,
    },
    quorum::Quorum,
    replication::{fetcher::Fetchers, in_sync::InSync, throttles::ReplicaThrottle},
    storage::replicas::ReplicaManager,
};

/// A broker that serves.
pub struct Broker<E: Env> {
    pub(crate) env: E,
    pub(crate) disk: E::Disk,
    pub(crate) settings: Arc<Published<Settings>>,
    pub(crate) node: NodeId,
    pub(crate) clock: Arc<ComparedClock>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) loggers: Loggers,
    pub(crate) replicas: Arc<ReplicaManager<E>>,
    pub(crate) quorum: Arc<Quorum<E>>,
    pub(crate) channel: Arc<Channel<E>>,
    pub(crate) fetchers: Arc<Fetchers<E>>,
    pub(crate) in_sync: Arc<InSync<E>>,
    /// Bounds what replicas that catch up fetch from this broker.
    pub(crate) throttle: ReplicaThrottle<E>,
    pub(crate) groups: Arc<Groups<E>>,
    pub(crate) transactions: Arc<Transactions<E>>,
    pub(crate) producer_ids: Arc<ProducerIds<E>>,
    pub(crate) sessions: Mutex<FetchSessions>,
    connections: Mutex<Connections>,
    /// The image that the replicas have applied last; none before they serve. A task that changes the
    /// replicas holds the lock.
    pub(crate) taken_in: tokio::sync::Mutex<Option<Arc<Image>>>,
    /// Clients are served.
    pub(crate) is_ready: AtomicBool,
    /// A registration is on its way: the controller may know a later epoch than the log directory.
    pub(crate) registers: AtomicBool,
    /// The broker is about to stop: from now on every heartbeat asks for that.
    pub(crate) is_leaving: AtomicBool,
    pub(crate) stopping: CancellationToken,
}

/// The open connections.
#[derive(Default)]
struct Connections {
    /// How many there are, by the peer's host.
    by_host: BTreeMap<String, usize>,
    /// The same by the listener's name.
    by_listener: BTreeMap<String, usize>,
    /// The connections beyond a limit among them.
    extra: usize,
}

/// Connections beyond `max.connections` for nodes that share a listener with clients, and for operators.
const EXTRA_MAX: usize = 64;

/// How a connection is let in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Admission {
    /// There is room.
    Free,
    /// A limit is reached: the connection has to show that it is a node's or an operator's.
    Extra,
    /// There are too many.
    Refused,
}

/// The parts of a broker.
pub(crate) struct Parts<E: Env> {
    pub(crate) env: E,
    pub(crate) disk: E::Disk,
    pub(crate) settings: Arc<Published<Settings>>,
    pub(crate) node: NodeId,
    /// The listener on which brokers reach each other.
    pub(crate) inter_broker: String,
    pub(crate) quorum: Arc<Quorum<E>>,
    pub(crate) replicas: Arc<ReplicaManager<E>>,
    pub(crate) stopping: CancellationToken,
}

impl<E: Env> Broker<E> {
    /// A broker that does nothing yet.
    pub(crate) fn new(parts: Parts<E>) -> Arc<Broker<E>> {
        let Parts { env, disk, settings, node, inter_broker, quorum, replicas, stopping } = parts;
        let (clock, metrics) = (Arc::<ComparedClock>::default(), Arc::new(Metrics::new()));
        let controller = Controller::new(env.clone(), quorum.clone(), settings.clone());
        let channel = Channel::new(env.clone(), node, inter_broker, quorum.clone(), controller);
        let common = Common { env, settings, clock, metrics, replicas, channel, stopping };
        let (fetchers, in_sync) = (Fetchers::new(&common), InSync::new(&common));
        let throttle = ReplicaThrottle::of_leader(&common);
        let (groups, producer_ids) =
            (Groups::new(&common), Arc::new(ProducerIds::new(common.channel.clone())));
        let transactions = Transactions::new(&common, groups.clone(), producer_ids.clone());
        let Common { env, settings, clock, metrics, replicas, channel, stopping } = common;
        let slots = settings.latest().fetch_sessions_max;
        Arc::new(Broker {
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
            fetchers,
            in_sync,
            throttle,
            groups,
            sessions: Mutex::new(FetchSessions::new(slots)),
            connections: Mutex::default(),
            taken_in: tokio::sync::Mutex::default(),
            is_ready: false.into(),
            registers: false.into(),
            is_leaving: false.into(),
            stopping,
        })
    }

    /// Lets clients change what the process logs: it began with these `directives` of `tracing`, and `apply` takes others.
    pub fn log_by(&self, directives: String, apply: impl Fn(&str) + Send + Sync + 'static) {
        self.loggers.attach(directives, Box::new(apply));
    }

    /// The cluster's id; it is known before anybody is served.
    pub(crate) fn cluster_id(&self) -> ClusterId {
        self.quorum.cluster_id().unwrap_or_else(|| Uuid::ZERO.into())
    }

    /// How far this node's wall clock is ahead of its peers' clocks, in milliseconds; negative if it is behind, `None` if there
    /// is no peer to compare it with.
    pub fn clock_skew_ms(&self) -> Option<i64> {
        self.clock.skew_ms(&self.env)
    }

    /// Lets a connection in, unless there are too many: that keeps clients out, and no node.
    pub(crate) fn admit(&self, host: &str, listener: &str, is_for_nodes: bool) -> Admission {
        let mut connections = self.connections.lock().expect(NO_PANIC);
        let all: usize = connections.by_host.values().sum();
        let mine = connections.by_host.get(host).copied().unwrap_or_default();
        let limits = self.settings.latest().connections;
        let is_full = !is_for_nodes && (limits.count_max <= all || limits.count_per_host_max <= mine);
        let admission = match is_full {
            false => Admission::Free,
            true if connections.extra < EXTRA_MAX => Admission::Extra,
            true => return Admission::Refused,
        };
        connections.extra += usize::from(is_full);
        connections.by_host.insert(host.to_owned(), mine + 1);
        *connections.by_listener.entry(listener.to_owned()).or_default() += 1;
        self.metrics.connections.inc();
        admission
    }

    /// A connection beyond the limit is a node's, and stays.
    pub(crate) fn is_extra_no_more(&self) {
        self.connections.lock().expect(NO_PANIC).extra -= 1;
    }

    /// Counts a refusal, and logs it unless the same peer's last one is fresh.
    pub(crate) fn refuse(&self, host: &str, refusal: Refusal) {
        self.metrics.refused(refusal, 1);
        if self.metrics.may_log(host, self.env.now()) {
            tracing::warn!(host, reason = refusal.reason(), "refused");
        }
    }

    /// The number of open connections, by the listener's name.
    pub(crate) fn connections(&self) -> BTreeMap<String, usize> {
        self.connections.lock().expect(NO_PANIC).by_listener.clone()
    }

    /// A connection has ended.
    pub(crate) fn leave(&self, host: &str, listener: &str, is_extra: bool) {
        let mut connections = self.connections.lock().expect(NO_PANIC);
        if let Some(count) = connections.by_listener.get_mut(listener) {
            *count -= 1;
        }
        connections.extra -= usize::from(is_extra);
        if let Some(mine) = connections.by_host.get_mut(host) {
            self.metrics.connections.dec();
            *mine -= 1;
            if *mine == 0 {
                connections.by_host.remove(host);
            }
        }
    }
}
