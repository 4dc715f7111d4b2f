//! The broker's counters, in Prometheus' format, and the reasons for which it refuses requests.
//!
//! The log names refusals at most once a second for each client. `ottla_core_held_max_seconds` covers about the last minute.
//! `ottla_partitions_offline` also counts partitions that are served only in part.

use std::{array, collections::BTreeMap, sync::OnceLock, time::Duration};

use bytes::Bytes;
use ottla_core::types::{Mono, Offset};
use ottla_net::messages::ApiKey;
use parking_lot::Mutex;
use prometheus_client::{
    encoding::{EncodeLabelSet, text},
    metrics::{
        counter::Counter,
        family::Family,
        gauge::Gauge,
        histogram::{Histogram, exponential_buckets},
    },
    registry::{Registry, Unit},
};

use super::{
    security_metrics::SecurityMetrics,
    timing::{PHASES, Timed, latencies},
};

/// Why the broker refused something that a peer sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// A frame's length is not positive, or above `socket.request.max.bytes`.
    FrameLength,
    /// A frame is too short for a request's header.
    FrameTooShort,
    /// A request has a key that is not served.
    UnknownApi,
    /// A request has a version that is not served.
    UnknownVersion,
    /// A request is none of its API and version.
    Undecodable,
    /// A request arrives too slowly.
    TooSlow,
    /// The peer does not read its answers.
    Unread,
    /// A produce request without acknowledgement failed: closing is the only way to tell.
    Unacknowledged,
    /// `max.connections` or `max.connections.per.ip` is reached.
    TooManyConnections,
    /// Accepting more connections would leave too few descriptors for the logs.
    NoDescriptors,
    /// A record batch breaks the format's rules or the topic's.
    Batch,
    /// A record lacks a registered schema id.
    SchemaId,
    /// The broker cannot tell whether a schema id is registered.
    SchemasUnavailable,
    /// A TLS handshake or SASL exchange has failed.
    AuthenticationFailed,
    /// The peer has not authenticated in time.
    AuthenticationTimeout,
    /// A request has come before the authentication.
    Unauthenticated,
    /// An unauthenticated connection had to make room.
    TooManyUnauthenticated,
    /// A request has come after the end of the SASL session.
    SessionExpired,
    CertificateUntrusted,
    /// An ACL is missing, or denies the operation.
    Denied,
    /// The node does not have the current ACLs yet.
    AclsNotLoaded,
    /// The address has exceeded its connection rate.
    ConnectionRate,
}

impl Refusal {
    /// The usual cause of a refusal that an honest client meets.
    pub(crate) fn advice(self) -> &'static str {
        match self {
            Refusal::FrameLength => {
                ": the client speaks TLS or HTTP, or its request exceeds socket.request.max.bytes (sasl.server.max.receive.size \
                 before authentication)"
            }
            Refusal::UnknownVersion => {
                ": clients need the protocol of Kafka 2.1 or later; remove a fixed API version"
            }
            Refusal::UnknownApi => {
                ": the client needs an unsupported feature, or connected to the wrong listener"
            }
            Refusal::Unauthenticated => ": this listener requires SASL; set security.protocol on the client",
            Refusal::CertificateUntrusted => {
                "its certificate has expired, or its authority has left the trust store"
            }
            Refusal::SessionExpired => {
                ": its user was deleted, or the client did not authenticate again before its password, token or connections.max.reauth.ms ran out"
            }
            Refusal::AclsNotLoaded => {
                ": until this node has the metadata it serves only super.users, which must include the controllers"
            }
            _ => "",
        }
    }

    /// The value of the label `reason`.
    pub(crate) fn reason(self) -> &'static str {
        match self {
            Refusal::FrameLength => "frame_too_big",
            Refusal::FrameTooShort => "frame_too_short",
            Refusal::UnknownApi => "unknown_api",
            Refusal::UnknownVersion => "unknown_version",
            Refusal::Undecodable => "undecodable",
            Refusal::TooSlow => "too_slow",
            Refusal::Unread => "unread",
            Refusal::Unacknowledged => "unacknowledged",
            Refusal::TooManyConnections => "too_many_connections",
            Refusal::NoDescriptors => "no_descriptors",
            Refusal::Batch => "batch",
            Refusal::SchemaId => "schema_id",
            Refusal::SchemasUnavailable => "schemas_unavailable",
            Refusal::AuthenticationFailed => "authentication_failed",
            Refusal::AuthenticationTimeout => "authentication_timeout",
            Refusal::Unauthenticated => "unauthenticated",
            Refusal::TooManyUnauthenticated => "too_many_unauthenticated",
            Refusal::SessionExpired => "session_expired",
            Refusal::CertificateUntrusted => "certificate_untrusted",
            Refusal::Denied => "authorization_denied",
            Refusal::AclsNotLoaded => "acls_not_loaded",
            Refusal::ConnectionRate => "connection_rate",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RefusalLabels {
    reason: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ApiLabels {
    api: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct PhaseLabels {
    api: &'static str,
    phase: &'static str,
}

/// Takes the timed requests of clients, and must not wait.
pub(crate) type Tracer = Box<dyn Fn(&Timed<'_>) + Send + Sync>;

const API_KEYS: usize = ApiKey::ALL.len();

/// The place of an API among all. Ottla's own keys lie far above Kafka's.
fn slot(key: ApiKey) -> usize {
    ApiKey::ALL.binary_search(&key).expect("every key is listed in order")
}

/// How many requests of each API were answered, and how long each took.
pub(crate) struct Requests {
    durations: Family<ApiLabels, Histogram, fn() -> Histogram>,
    /// The same by the API's key, so that a request looks for no label.
    by_key: [OnceLock<Histogram>; API_KEYS],
    phases: Family<PhaseLabels, Histogram, fn() -> Histogram>,
    phases_by_key: [OnceLock<[Histogram; PHASES.len()]>; API_KEYS],
    pub(crate) tracer: OnceLock<Tracer>,
}

impl Requests {
    fn new(registry: &mut Registry) -> Requests {
        // From half a millisecond to eight seconds.
        let durations = Family::new_with_constructor(
            (|| Histogram::new(exponential_buckets(0.0005, 4.0, 8))) as fn() -> _,
        );
        let help = "Time from receiving a request to its response";
        registry.register_with_unit("request_duration", help, Unit::Seconds, durations.clone());
        let phases = Family::new_with_constructor(latencies as fn() -> _);
        registry.register_with_unit(
            "request_phase",
            "Time that sampled requests spend in each phase",
            Unit::Seconds,
            phases.clone(),
        );
        let (by_key, phases_by_key) =
            (array::from_fn(|_| OnceLock::new()), array::from_fn(|_| OnceLock::new()));
        Requests { durations, by_key, phases, phases_by_key, tracer: OnceLock::new() }
    }

    /// Counts the phases of a request.
    pub(crate) fn timed(&self, timed: &Timed<'_>) {
        let of_phase =
            |phase| self.phases.get_or_create_owned(&PhaseLabels { api: timed.key.spec().name, phase });
        let histograms = self.phases_by_key[slot(timed.key)].get_or_init(|| PHASES.map(of_phase));
        histograms
            .iter()
            .zip(timed.phases)
            .for_each(|(histogram, time)| histogram.observe(time.as_secs_f64()));
    }

    /// A request was answered after so long.
    #[inline]
    pub(crate) fn answered(&self, key: ApiKey, took: Duration) {
        let labels = || ApiLabels { api: key.spec().name };
        let durations = self.by_key[slot(key)].get_or_init(|| self.durations.get_or_create_owned(&labels()));
        durations.observe(took.as_secs_f64());
    }
}

/// An answer to Prometheus, and what the next one compares with.
#[derive(Clone, Default)]
pub(crate) struct Scraped {
    pub(crate) at: Mono,
    pub(crate) text: Bytes,
    /// The time that the process had taken of all processors.
    pub(crate) cpu: Duration,
    /// Where the metadata log ended.
    pub(crate) metadata_end: Option<Offset>,
    /// The decisions that this controller had committed, and the nanoseconds that they took.
    pub(crate) commits: [u64; 2],
    /// The longest time that a task has held its core lately, and when that was first told.
    pub(crate) held: (Duration, Mono),
}

type DirHistograms = Family<DirLabels, Histogram, fn() -> Histogram>;

/// How long the disk takes.
pub(crate) struct DiskTimes {
    pub(crate) write: Histogram,
    sync: Histogram,
    /// Takes the place of `sync` on a node with several log directories.
    sync_by_dir: Option<DirHistograms>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct DirLabels {
    dir: String,
}

/// Escapes the value of a label.
pub(crate) fn escaped(value: &str) -> String {
    value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n")
}

impl DiskTimes {
    pub(crate) fn new(has_several_dirs: bool) -> DiskTimes {
        let sync_by_dir = has_several_dirs.then(|| Family::new_with_constructor(latencies as fn() -> _));
        DiskTimes { write: latencies(), sync: latencies(), sync_by_dir }
    }

    /// The histogram for the syncs of the directory with this path.
    pub(crate) fn of_syncs(&self, path: Option<String>) -> Histogram {
        match self.sync_by_dir.as_ref().zip(path) {
            Some((all, path)) => all.get_or_create_owned(&DirLabels { dir: escaped(&path) }),
            None => self.sync.clone(),
        }
    }
}

/// The counts of a node in the quorum. Those of decisions grow on the active controller.
#[derive(Default)]
pub(crate) struct QuorumCounts {
    pub(crate) elections: Counter,
    pub(crate) unclean_elections: Counter,
    pub(crate) in_sync_shrinks: Counter,
    pub(crate) in_sync_expands: Counter,
    pub(crate) commits: Counter,
    pub(crate) commit_ns: Counter,
    /// Requests on the controllers' listener, their responses, and the bytes of both.
    pub(crate) requests: Counter,
    pub(crate) responses: Counter,
    pub(crate) incoming_bytes: Counter,
    pub(crate) outgoing_bytes: Counter,
}

/// The broker's counters.
pub(crate) struct Metrics {
    registry: Registry,
    pub(crate) requests: Requests,
    pub(crate) security: SecurityMetrics,
    refused: Family<RefusalLabels, Counter>,
    /// Open connections.
    pub(crate) connections: Gauge,
    /// Partitions that this broker holds.
    pub(crate) partitions: Gauge,
    /// Partitions whose log is offline.
    pub(crate) partitions_offline: Gauge,
    /// Logs that wait for their compaction, or are in it.
    pub(crate) compactions_due: Gauge,
    /// Logs whose last compaction has failed.
    pub(crate) compactions_failing: Gauge,
    /// When each peer's refusals were last logged.
    logged: Mutex<BTreeMap<String, Mono>>,
    /// When each sentence was last said that clients bring about again and again.
    said: Mutex<BTreeMap<String, Mono>>,
    /// The last answer to Prometheus.
    pub(crate) scraped: tokio::sync::Mutex<Option<Scraped>>,
}

/// A peer's refusals are logged at most once in this time.
const LOG_INTERVAL: Duration = Duration::from_secs(1);
/// A sentence is said at most once in this time.
const SAY_INTERVAL: Duration = Duration::from_secs(60);
/// Peers whose last refusal is remembered, and sentences.
const LOGGED_PEERS_MAX: usize = 1_024;

/// Whether something may be logged now that was logged at these times; notes it if so.
fn is_due(logged: &mut BTreeMap<String, Mono>, what: &str, now: Mono, interval: Duration) -> bool {
    let is_old = |at: &Mono| interval <= now.since(*at);
    if logged.get(what).is_some_and(|at| !is_old(at)) {
        return false;
    }
    if LOGGED_PEERS_MAX <= logged.len() {
        logged.retain(|_, at| !is_old(at));
    }
    let has_room = logged.len() < LOGGED_PEERS_MAX;
    if has_room {
        logged.insert(what.to_owned(), now);
    }
    has_room
}

impl Metrics {
    pub(crate) fn new(disk: &DiskTimes) -> Metrics {
        let mut registry = Registry::with_prefix("ottla");
        let refused = Family::<RefusalLabels, Counter>::default();
        registry.register("refused", "Input from peers that the broker rejected", refused.clone());
        let requests = Requests::new(&mut registry);
        registry.register_with_unit(
            "disk_write",
            "Duration of sampled writes to the page cache",
            Unit::Seconds,
            disk.write.clone(),
        );
        let help = "Time to sync all logs with pending writes";
        match disk.sync_by_dir.clone() {
            Some(all) => registry.register_with_unit("disk_sync", help, Unit::Seconds, all),
            None => registry.register_with_unit("disk_sync", help, Unit::Seconds, disk.sync.clone()),
        }
        let mut gauge = |name, help| {
            let gauge = Gauge::default();
            registry.register(name, help, Gauge::clone(&gauge));
            gauge
        };
        let connections = gauge("connections", "Open connections");
        let partitions = gauge("partitions", "Partition replicas on this broker");
        let partitions_offline = gauge("partitions_offline", "Partitions whose log is offline");
        let compactions_due = gauge("compactions_due", "Logs waiting for or undergoing compaction");
        let compactions_failing = gauge("compactions_failing", "Logs whose last compaction has failed");
        Metrics {
            security: SecurityMetrics::new(&mut registry),
            registry,
            requests,
            refused,
            connections,
            partitions,
            partitions_offline,
            compactions_due,
            compactions_failing,
            logged: Mutex::default(),
            said: Mutex::default(),
            scraped: tokio::sync::Mutex::default(),
        }
    }

    /// Counts refusals.
    pub(crate) fn refused(&self, refusal: Refusal, count: u64) {
        if 0 < count {
            self.refused.get_or_create(&RefusalLabels { reason: refusal.reason() }).inc_by(count);
        }
    }

    /// Whether a refusal of this peer may be logged now: each peer's at most once a second.
    pub(crate) fn may_log(&self, host: &str, now: Mono) -> bool {
        is_due(&mut self.logged.lock(), host, now, LOG_INTERVAL)
    }

    /// Warns of what clients bring about again and again, at most once a minute.
    pub(crate) fn warn_once(&self, sentence: &str, now: Mono) {
        if is_due(&mut self.said.lock(), sentence, now, SAY_INTERVAL) {
            tracing::warn!("{sentence}");
        }
    }

    /// All counters in Prometheus' text format.
    pub(crate) fn text(&self) -> String {
        let mut out = String::new();
        text::encode(&mut out, &self.registry).expect("writing to memory does not fail");
        prometheus(&out)
    }
}

/// The library writes OpenMetrics. In Prometheus' older format, which all tools read, a counter's description has the name of its
/// samples, and there are neither units nor an end.
fn prometheus(text: &str) -> String {
    let (mut out, mut help) = (String::with_capacity(text.len()), None);
    for line in text.lines() {
        let mut words = line.splitn(4, ' ').skip(1);
        match (words.next(), words.next(), words.next()) {
            (Some("HELP"), _, about) => help = about,
            (Some("TYPE"), Some(name), Some(kind)) => {
                let ending = if kind == "counter" { "_total" } else { "" };
                let help = help.take().unwrap_or_default();
                out.push_str(&format!("# HELP {name}{ending} {help}\n# TYPE {name}{ending} {kind}\n"));
            }
            (Some("UNIT" | "EOF"), ..) => {}
            _ => {
                out.push_str(line);
                out.push('\n');
            }
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_are_counted_by_reason_and_logged_once_a_second_for_each_peer() {
        let metrics = Metrics::new(&DiskTimes::new(false));
        metrics.refused(Refusal::TooSlow, 2);
        metrics.refused(Refusal::Batch, 0);
        metrics.requests.answered(ApiKey::Metadata, Duration::from_millis(1));
        let text = metrics.text();
        assert!(text.contains("ottla_request_duration_seconds_count{api=\"Metadata\"} 1"), "{text}");
        assert!(text.contains("ottla_refused_total{reason=\"too_slow\"} 2"), "{text}");
        assert!(!text.contains("batch"), "{text}");
        let second = 1_000_000_000;
        assert!(metrics.may_log("a", Mono(0)) && metrics.may_log("b", Mono(1)));
        assert!(!metrics.may_log("a", Mono(second - 1)) && metrics.may_log("a", Mono(second)));
        (0..2_000).for_each(|n| _ = metrics.may_log(&format!("peer-{n}"), Mono(second)));
        assert!(metrics.logged.lock().len() <= LOGGED_PEERS_MAX);
    }
}
