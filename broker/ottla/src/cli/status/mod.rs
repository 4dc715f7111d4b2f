//! `ottla cluster status`: how a cluster stands, and its problems.

mod copies;
pub(super) mod health;

use std::{
    collections::BTreeMap,
    fmt::Write as _,
    io::{Write as _, stdout},
    time::Duration,
};

use clap::Args;
use ottla_client::{Client, ClientConfig, ClientError};
use ottla_core::{env::Env, errors::ErrorCode, types::Mono};
use ottla_net::{
    env::TokioEnv,
    messages::{
        ApiKey,
        generated::{
            describe_cluster::response::DescribeClusterBroker,
            describe_log_dirs::{
                DescribeLogDirsRequest, DescribeLogDirsResponse, response::DescribeLogDirsResult,
            },
            describe_quorum::{
                DescribeQuorumResponse,
                response::{PartitionData, ReplicaState},
            },
            metadata::{
                MetadataResponse,
                response::{MetadataResponsePartition, MetadataResponseTopic},
            },
        },
    },
};
use serde_json::json;

use super::{Connect, Failure, Output, client_at, configuration, counted, partitions_that};

/// How long a controller may not have fetched the metadata without being missed. It fetches twice a second.
const SILENCE_MAX: Duration = Duration::from_secs(5);
/// A broker refuses records when its disk has about so much room left.
const FULL_BELOW_BYTES: i64 = 4 * 1024 * 1024;
/// How long a controller has to answer: an election takes less, and so does a broker's answer that it reaches none.
const CONTROLLER_MAX: Duration = Duration::from_secs(10);
/// Partitions that a line names.
const NAMED_MAX: usize = 10;
/// How often a cluster is asked that is waited for.
const EVERY: Duration = Duration::from_secs(1);

#[derive(Args)]
pub(super) struct StatusArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    /// Waits up to this many seconds for the cluster to become healthy, and fails if it does not.
    #[arg(long, value_name = "SECONDS")]
    wait: Option<u64>,
}

pub(super) async fn main(env: &TokioEnv, arguments: &StatusArguments, output: Output) -> Result<(), Failure> {
    let client = match arguments.wait {
        None => arguments.connect.client(env).await?,
        // Brokers that do not answer yet are waited for, too.
        Some(_) => {
            let client = arguments.connect.unchecked_client(env)?;
            client.reconfigured(ClientConfig { request_timeout: SILENCE_MAX, ..client.config().clone() })
        }
    };
    let deadline = arguments.wait.map(|seconds| env.now() + Duration::from_secs(seconds));
    let is_time_left = |deadline: Mono| env.now() + EVERY < deadline;
    let (mut began_ms, mut voters) = (None, 0);
    loop {
        let asked = Status::ask(&client).await;
        let mut is_well = matches!(&asked, Ok((status, None)) if status.is_well());
        if let (Some(_), Ok((status, None))) = (deadline, &asked) {
            // A controller that has just gone is missed only after a while: who waits wants to go on to the next one. Who does not
            // wait has one look.
            let is_only_look = began_ms.is_none() && !deadline.is_some_and(is_time_left);
            let began_ms = *began_ms.get_or_insert(status.heard_ms.1);
            is_well &= status.voters < 2 || began_ms < status.heard_ms.0 || is_only_look;
            // A node with a new disk gives its old vote up before it takes a new one.
            voters = status.voters.max(voters);
            is_well &= voters == status.voters;
        }
        if !is_well && deadline.is_some_and(is_time_left) {
            env.sleep(EVERY).await;
            continue;
        }
        let (status, unled) = asked?;
        match output {
            Output::Text => write!(stdout(), "{}", status.text())?,
            Output::Json => writeln!(stdout(), "{}", status.json())?,
        }
        if matches!(output, Output::Text)
            && unled.is_none()
            && status.is_well()
            && let Err(why) = health::check_groups(&client, &status).await
        {
            writeln!(stdout(), "{why}")?;
        }
        return match (unled, deadline) {
            (Some(why), _) => Err(format!("this status may be out of date: {why}").into()),
            (None, Some(_)) if !is_well => Err("the cluster is unhealthy".into()),
            (None, _) => Ok(()),
        };
    }
}

/// A broker of the cluster.
#[derive(Default)]
struct BrokerStatus {
    address: String,
    rack: String,
    is_fenced: bool,
    leads: usize,
    holds: usize,
    in_sync: usize,
}

/// How a cluster stands.
#[derive(Default)]
pub(super) struct Status {
    cluster: String,
    controller: i32,
    brokers: BTreeMap<i32, BrokerStatus>,
    topics: usize,
    partitions: usize,
    /// The names of the partitions without a leader.
    without_leader: Vec<String>,
    under_replicated: usize,
    /// The topic of groups exists.
    has_offsets: bool,
    /// Partitions that their leaders cannot read or write.
    offline: usize,
    /// Partitions with damaged copies, on brokers that run.
    damaged: usize,
    /// Partitions of the cluster's own topics that have one replica.
    single: usize,
    /// Partitions that refuse records of acks=all: fewer replicas are in sync than min.insync.replicas.
    below_min_in_sync: Vec<String>,
    /// Topics with fewer replicas than their `min.insync.replicas`, and that value.
    too_few_replicas: BTreeMap<String, usize>,
    /// The version of each node that reports one.
    versions: BTreeMap<i32, String>,
    /// Brokers whose disk is full.
    full: Vec<i32>,
    /// Brokers that do not answer where they say that they are, and why.
    unreachable: BTreeMap<i32, String>,
    /// How many controllers vote about the metadata.
    voters: usize,
    /// When the quorum's leader has heard of the voters: of the one that it heard of first, and last, in ms since 1970.
    heard_ms: (i64, i64),
    /// The controllers that do not follow, and why.
    missing: BTreeMap<i32, &'static str>,
}

impl Status {
    /// How the cluster stands as a broker knows it; and why that may be out of date, if no controller leads.
    pub(super) async fn ask(client: &Client<TokioEnv>) -> Result<(Status, Option<String>), Failure> {
        let cluster = client.describe_cluster().await?;
        let mut status = Status {
            cluster: cluster.cluster_id.to_string(),
            controller: -1,
            brokers: cluster.brokers.iter().map(broker).collect(),
            ..Status::default()
        };
        let metadata = client.describe_topics(None).await?;
        status.count(&metadata);
        let minimums =
            configuration::of_topics(client, &metadata, "min.insync.replicas").await.unwrap_or_default();
        for topic in &metadata.topics {
            let name = topic.name.as_deref().unwrap_or_default();
            let least = minimums.get(name).and_then(|least| least.parse().ok()).unwrap_or(0);
            status.below_min_in_sync.extend(below_min_in_sync(topic, least));
            // Kafka's default for this topic is 2, which a single broker did not ask for.
            let is_default = name == "__transaction_state" && status.brokers.len() == 1;
            if !is_default && topic.partitions.iter().any(|p| p.replica_nodes.len() < least) {
                status.too_few_replicas.insert(name.to_owned(), least);
            }
        }
        for (node, broker) in status.brokers.iter().filter(|(_, broker)| !broker.is_fenced) {
            // Each broker knows its own state best.
            let client = client_at(client, &broker.address);
            let own = match client.describe_topics(None).await {
                Ok(own) => own,
                Err(e) => {
                    status.unreachable.insert(*node, e.to_string());
                    continue;
                }
            };
            status
                .versions
                .extend(configuration::release(&client, *node).await.map(|version| (*node, version)));
            status.offline += offline(*node, &own);
            let request = DescribeLogDirsRequest { topics: Some(Vec::new()) };
            let dirs = client.call::<_, DescribeLogDirsResponse>(ApiKey::DescribeLogDirs, &request).await;
            let is_full = |dir: &DescribeLogDirsResult| (0..FULL_BELOW_BYTES).contains(&dir.usable_bytes);
            if dirs.is_ok_and(|dirs| dirs.results.iter().any(is_full)) {
                status.full.push(*node);
            }
        }
        let config = ClientConfig { request_timeout: CONTROLLER_MAX, ..client.config().clone() };
        let unled = match client.reconfigured(config).describe_quorum().await {
            Ok(quorum) => {
                status.look_at(&quorum);
                let is_only_controller =
                    |node: &i32| !status.brokers.contains_key(node) && !status.missing.contains_key(node);
                for node in quorum.nodes.iter().filter(|node| is_only_controller(&node.node_id)) {
                    let Some(at) = node.listeners.first() else { continue };
                    let controller =
                        client_at(client, &ottla_core::env::net::join_address(&at.host, i32::from(at.port)));
                    let version = configuration::release(&controller, node.node_id).await;
                    status.versions.insert(node.node_id, version.unwrap_or("-".into()));
                }
                None
            }
            Err(why @ ClientError::Broker(ErrorCode::RequestTimedOut, _)) => Some(why.to_string()),
            Err(ClientError::Timeout) => {
                Some("no controller is responding. Check that a majority of the controllers is up".to_owned())
            }
            Err(why) => return Err(why.into()),
        };
        Ok((status, unled))
    }

    fn count(&mut self, metadata: &MetadataResponse) {
        self.topics = metadata.topics.len();
        self.has_offsets =
            metadata.topics.iter().any(|topic| topic.name.as_deref() == Some("__consumer_offsets"));
        let internal = metadata.topics.iter().filter(|topic| topic.is_internal).flat_map(|t| &t.partitions);
        self.single = internal.filter(|p| p.replica_nodes.len() == 1).count();
        for topic in &metadata.topics {
            let name = topic.name.as_deref().unwrap_or_default();
            let unled = topic.partitions.iter().filter(|p| p.leader_id < 0);
            self.without_leader.extend(unled.map(|p| format!("{name}-{}", p.partition_index)));
        }
        for p in metadata.topics.iter().flat_map(|t| &t.partitions) {
            self.partitions += 1;
            self.under_replicated += usize::from(p.isr_nodes.len() < p.replica_nodes.len());
            let is_damaged = |node| self.brokers.get(node).is_some_and(|broker| !broker.is_fenced);
            self.damaged += usize::from(p.offline_replicas.iter().any(is_damaged));
            for node in &p.replica_nodes {
                let Some(broker) = self.brokers.get_mut(node) else { continue };
                broker.holds += 1;
                broker.leads += usize::from(p.leader_id == *node);
                broker.in_sync += usize::from(p.isr_nodes.contains(node));
            }
        }
    }

    fn look_at(&mut self, quorum: &DescribeQuorumResponse) {
        let Some(partition) = quorum.topics.first().and_then(|t| t.partitions.first()) else { return };
        self.controller = partition.leader_id;
        self.voters = partition.current_voters.len();
        self.missing = missing(partition);
        let heard_ms = partition.current_voters.iter().map(|voter| voter.last_fetch_timestamp);
        self.heard_ms = (heard_ms.clone().min().unwrap_or_default(), heard_ms.max().unwrap_or_default());
    }

    /// How many brokers take part.
    pub(super) fn active(&self) -> usize {
        self.brokers.values().filter(|broker| !broker.is_fenced).count()
    }

    /// Whether all brokers and controllers take part, and every partition is led and whole.
    fn is_well(&self) -> bool {
        self.active() == self.brokers.len()
            && self.without_leader.len() + self.under_replicated == 0
            && self.problems().is_empty()
    }

    /// The gravest trouble, and what to do; `None` if all is well.
    fn gravest(&self) -> Option<String> {
        let problems = self.problems();
        let because = |what: String| match problems.first() {
            Some(why) => format!("{what}: {why}"),
            None => format!("{what}: the brokers are catching up, check again soon"),
        };
        if !self.without_leader.is_empty() {
            let what = format!(
                "{} no leader, and can be neither read nor written",
                partitions_that(self.without_leader.len(), ["has", "have"])
            );
            // That a partition refuses records says nothing of those without a leader.
            let refusing = self.refusing();
            let why = problems.iter().find(|why| Some(*why) != refusing.as_ref());
            return Some(why.map_or_else(
                || {
                    format!(
                        "{what}: see 'A partition has no leader' in docs/operations/repair.md if this \
                         persists"
                    )
                },
                |why| format!("{what}: {why}"),
            ));
        }
        if 0 < self.under_replicated && self.offline + self.below_min_in_sync.len() == 0 {
            return Some(because(format!(
                "{} replicas",
                partitions_that(self.under_replicated, ["lacks", "lack"])
            )));
        }
        problems.into_iter().next().or_else(|| self.risk())
    }

    /// What the next failure would lose or stop, if anything.
    fn risk(&self) -> Option<String> {
        if let Some(&least) = self.too_few_replicas.values().max() {
            let names: Vec<&str> = self.too_few_replicas.keys().take(NAMED_MAX).map(String::as_str).collect();
            let first = if self.active() < least { "add brokers, then " } else { "" };
            return Some(format!(
                "{} with fewer replicas than min.insync.replicas, so acks=all protects less than configured: {first}run \
                 `ottla topic alter {} --replication-factor {}`",
                counted(self.too_few_replicas.len(), "topic"),
                names.join(" "),
                least.max(self.active().min(least + 1))
            ));
        }
        let what = match self.voters {
            _ if self.brokers.len() < 3 => return None,
            1 => format!(
                "controller {} is the only voter: if it fails, no leaders can be elected",
                self.controller
            ),
            2 => "the quorum has two voters and needs both: if either fails, no leaders can be elected"
                .to_owned(),
            _ if 0 < self.single => {
                return Some(format!(
                    "{} partitions of internal topics have one replica: if its broker fails, groups and \
                     transactions become unavailable. Add replicas with `ottla topic alter NAME --replication-factor 3`",
                    self.single
                ));
            }
            _ => return None,
        };
        Some(format!("{what}. Add voters with `ottla quorum add`"))
    }

    fn refusing(&self) -> Option<String> {
        let count = self.below_min_in_sync.len();
        let why = "fewer replicas are in sync than min.insync.replicas";
        (0 < count).then(|| {
            format!("{} records with acks=all: {why}", partitions_that(count, ["refuses", "refuse"]))
        })
    }

    /// A sentence for each thing that the counts of partitions do not tell.
    fn problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        if 0 < self.offline {
            problems.push(format!(
                "{} offline: see the leaders' logs for the cause and the affected offsets",
                partitions_that(self.offline, ["is", "are"])
            ));
        }
        if 0 < self.damaged {
            problems.push(format!(
                "{} damaged replicas: see 'A partition is damaged' in docs/operations/repair.md if this \
                 persists",
                partitions_that(self.damaged, ["has", "have"])
            ));
        }
        problems.extend(self.refusing());
        for (node, _) in self.brokers.iter().filter(|(_, broker)| broker.is_fenced) {
            problems.push(format!(
                "broker {node} is fenced: it has stopped, cannot be reached, or its disk is failing. See \
                 its log"
            ));
        }
        let mut of_address = BTreeMap::new();
        for (node, broker) in self.brokers.iter().filter(|(_, broker)| !broker.is_fenced) {
            if let Some(other) = of_address.insert(&broker.address, node) {
                problems.push(format!(
                    "brokers {other} and {node} both advertise {}: check their advertised.listeners",
                    broker.address
                ));
            }
        }
        for (node, why) in &self.unreachable {
            let address = self.brokers.get(node).map_or("", |broker| &broker.address);
            // Without a controller, a broker that has stopped is not fenced.
            let cause = if self.controller < 0 {
                "and is probably down"
            } else {
                "so it has just stopped, or its advertised address (advertised.listeners) is wrong"
            };
            problems.push(format!("broker {node} cannot be reached at {address}, {cause}: {why}"));
        }
        if self.brokers.is_empty() {
            problems.push("no broker is registered: restart the brokers to register them".to_owned());
        }
        match &self.full[..] {
            [] => {}
            [node] => problems
                .push(format!("the disk of broker {node} is full: it rejects writes until space is freed")),
            nodes => problems.push(format!(
                "the disks of brokers {nodes:?} are full: they reject writes until space is freed"
            )),
        }
        for (node, why) in &self.missing {
            problems.push(format!("controller {node} is missing, one of {}: {why}", self.voters));
        }
        problems
    }

    /// The state as a table, and its problems.
    pub(super) fn text(&self) -> String {
        let controller = if self.controller < 0 { "none".to_owned() } else { self.controller.to_string() };
        let mut text = format!("cluster {}, controller {controller}\n", self.cluster);
        let width = |of: fn(&BrokerStatus) -> &str, least: usize| {
            self.brokers.values().map(|b| of(b).chars().count()).max().unwrap_or_default().max(least)
        };
        let (address_width, rack_width) = (width(|b| &b.address, 24), width(|b| &b.rack, 10));
        let mut line = |cells: [&str; 8]| {
            let [node, state, address, rack, leads, holds, in_sync, version] = cells;
            // Writing to a string cannot fail.
            let _ = writeln!(
                text,
                "{node:>5}  {state:<7} {address:<address_width$} {rack:<rack_width$} {leads:>7} {holds:>9} {in_sync:>8}  {version}"
            );
        };
        line(["NODE", "STATE", "ADDRESS", "RACK", "LEADS", "REPLICAS", "IN SYNC", "VERSION"]);
        for (node, b) in &self.brokers {
            let state = if b.is_fenced { "fenced" } else { "active" };
            let (leads, holds, in_sync) = (b.leads.to_string(), b.holds.to_string(), b.in_sync.to_string());
            line([
                &node.to_string(),
                state,
                &b.address,
                &b.rack,
                &leads,
                &holds,
                &in_sync,
                self.versions.get(node).map_or("-", String::as_str),
            ]);
        }
        for (node, version) in self.versions.iter().filter(|(node, _)| !self.brokers.contains_key(node)) {
            let _ = writeln!(text, "controller {node} has version {version}");
        }
        let _ = writeln!(
            text,
            "{}, {}, {} without a leader, {} under-replicated",
            counted(self.topics, "topic"),
            counted(self.partitions, "partition"),
            self.without_leader.len(),
            self.under_replicated
        );
        let lists =
            [("without a leader", &self.without_leader), ("too few in sync", &self.below_min_in_sync)];
        for (what, all) in lists.into_iter().filter(|(_, all)| !all.is_empty()) {
            let (named, others) = all.split_at(all.len().min(NAMED_MAX));
            let more = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
            let _ = writeln!(text, "{what}: {}{more}", named.join(", "));
        }
        if let Some(risk) = self.risk() {
            let _ = writeln!(text, "{risk}");
        } else if 2 <= self.voters && self.voters.is_multiple_of(2) {
            let (voters, fewer) = (self.voters, self.voters - 1);
            let _ = writeln!(
                text,
                "{voters} voting controllers tolerate {}, just as {fewer} would",
                counted(fewer / 2, "failure")
            );
        }
        text + &self.problems().into_iter().map(|what| what + "\n").collect::<String>()
    }

    fn json(&self) -> serde_json::Value {
        let broker = |(node, b): (&i32, &BrokerStatus)| {
            json!({ "node": node, "address": b.address, "rack": b.rack, "fenced": b.is_fenced, "leads": b.leads,
                    "replicas": b.holds, "in_sync": b.in_sync })
        };
        json!({ "cluster": self.cluster, "controller": self.controller,
                "brokers": self.brokers.iter().map(broker).collect::<Vec<_>>(), "topics": self.topics,
                "partitions": self.partitions, "without_leader": self.without_leader.len(),
                "partitions_without_leader": self.without_leader,
                "under_replicated": self.under_replicated, "offline": self.offline,
                "below_min_in_sync": self.below_min_in_sync.len(), "controllers": self.voters,
                "versions": self.versions, "too_few_replicas": self.too_few_replicas.keys().collect::<Vec<_>>(),
                "full_disks": self.full, "unreachable": self.unreachable.keys().collect::<Vec<_>>(), "missing_controllers": self.missing.keys().collect::<Vec<_>>() })
    }
}

/// Where a broker listens, as a client is told it.
pub(super) fn address(b: &DescribeClusterBroker) -> String {
    ottla_core::env::net::join_address(&b.host, b.port)
}

fn broker(b: &DescribeClusterBroker) -> (i32, BrokerStatus) {
    let status = BrokerStatus {
        address: address(b),
        rack: b.rack.as_ref().map(ToString::to_string).unwrap_or_default(),
        is_fenced: b.is_fenced,
        ..BrokerStatus::default()
    };
    (b.broker_id, status)
}

/// Names the partitions of a topic that have fewer replicas in sync than its setting asks for, with their leaders.
fn below_min_in_sync(topic: &MetadataResponseTopic, least: usize) -> Vec<String> {
    let name = topic.name.as_ref().map(ToString::to_string).unwrap_or_default();
    // A partition with fewer replicas than the setting asks for needs all of them.
    let is_short = |p: &&MetadataResponsePartition| p.isr_nodes.len() < least.min(p.replica_nodes.len());
    let short = topic.partitions.iter().filter(|p| 0 <= p.leader_id).filter(is_short);
    short.map(|p| format!("{name}-{} (led by {})", p.partition_index, p.leader_id)).collect()
}

/// How many partitions a broker leads that it says itself to be offline.
fn offline(node: i32, metadata: &MetadataResponse) -> usize {
    let partitions = metadata.topics.iter().flat_map(|t| &t.partitions);
    partitions.filter(|p| p.leader_id == node && p.offline_replicas.contains(&node)).count()
}

/// The voters that do not follow the leader of the quorum, and why.
fn missing(partition: &PartitionData) -> BTreeMap<i32, &'static str> {
    let voters = &partition.current_voters;
    let newest = voters.iter().map(|state| state.last_fetch_timestamp).max().unwrap_or_default();
    let why = |voter: &ReplicaState| {
        let (node, fetched) = (voter.replica_id, voter.last_fetch_timestamp);
        let is_successor =
            |other: &ReplicaState| other.replica_id == node && fetched < other.last_fetch_timestamp;
        if partition.observers.iter().any(is_successor) {
            Some(
                "its directory id differs from the registered voter's: see 'Replace a disk' in \
                 docs/operations/cluster.md",
            )
        } else if fetched + (SILENCE_MAX.as_millis() as i64) < newest {
            Some("it is not fetching metadata")
        } else {
            None
        }
    };
    voters.iter().filter_map(|voter| Some((voter.replica_id, why(voter)?))).collect()
}
