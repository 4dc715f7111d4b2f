//! How a cluster stands, and its problems with their remedies.

mod minimums;
mod survey;

use std::collections::BTreeMap;

pub(crate) use self::survey::missing as missing_voters;
pub use self::{
    minimums::Minimums,
    survey::{Survey, being_reassigned},
};
use crate::words::{counted, partitions_that};

/// Topics or partitions that a sentence names.
pub const NAMED_MAX: usize = 10;

/// A broker of the cluster.
#[derive(Default)]
#[non_exhaustive]
pub struct BrokerStatus {
    /// Where clients reach it.
    pub address: String,
    /// Its rack, or nothing.
    pub rack: String,
    /// Whether the controller has fenced it.
    pub is_fenced: bool,
    /// How many partitions it leads.
    pub leads: usize,
    /// How many replicas it has.
    pub holds: usize,
    /// How many of them are in sync.
    pub in_sync: usize,
}

/// How a cluster stands.
#[derive(Default)]
#[non_exhaustive]
pub struct Status {
    /// The cluster's id.
    pub cluster: String,
    /// The active controller, or -1.
    pub controller: i32,
    /// The registered brokers.
    pub brokers: BTreeMap<i32, BrokerStatus>,
    /// How many topics there are.
    pub topics: usize,
    /// How many partitions they have.
    pub partitions: usize,
    /// The names of the partitions without a leader.
    pub without_leader: Vec<String>,
    /// Partitions with a replica that is not in sync.
    pub under_replicated: usize,
    /// The topic of groups exists.
    pub has_offsets: bool,
    /// Partitions that their leaders cannot read or write.
    pub offline: usize,
    /// Partitions with damaged copies, on brokers that run.
    pub damaged: usize,
    /// Partitions of the cluster's own topics that have one replica.
    pub single: usize,
    /// Partitions that refuse records of acks=all: fewer replicas are in sync than min.insync.replicas.
    pub below_min_in_sync: Vec<String>,
    /// Topics with fewer replicas than their `min.insync.replicas`, and that value.
    pub too_few_replicas: BTreeMap<String, usize>,
    /// The version of each node that reports one.
    pub versions: BTreeMap<i32, String>,
    /// Brokers whose disk is full.
    pub full: Vec<i32>,
    /// The log directories that are offline, each with its broker.
    pub offline_dirs: Vec<(i32, String)>,
    /// Brokers that do not answer where they say that they are, and why.
    pub unreachable: BTreeMap<i32, String>,
    /// How many controllers vote about the metadata.
    pub voters: usize,
    /// When the quorum's leader has heard of the voters: of the one that it heard of first, and last, in ms since 1970.
    pub heard_ms: (i64, i64),
    /// The controllers that do not follow, and why.
    pub missing: BTreeMap<i32, &'static str>,
}

impl Status {
    /// How many brokers take part.
    pub fn active(&self) -> usize {
        self.brokers.values().filter(|broker| !broker.is_fenced).count()
    }

    /// Whether all brokers and controllers take part, and every partition is led and whole.
    pub fn is_well(&self) -> bool {
        self.active() == self.brokers.len()
            && self.without_leader.len() + self.under_replicated == 0
            && self.problems().is_empty()
    }

    /// The gravest trouble, and what to do; `None` if all is well.
    pub fn gravest(&self) -> Option<String> {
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
    pub fn risk(&self) -> Option<String> {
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
    pub fn problems(&self) -> Vec<String> {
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
        for (node, path) in &self.offline_dirs {
            problems.push(format!(
                "the log directory {} of broker {node} is offline: see that broker's log",
                path.escape_debug()
            ));
        }
        for (node, why) in &self.missing {
            problems.push(format!("controller {node} is missing, one of {}: {why}", self.voters));
        }
        problems
    }

    /// The addresses of the brokers that are active and have responded.
    pub fn responding(&self) -> BTreeMap<i32, String> {
        let is_up = |(node, broker): &(&i32, &BrokerStatus)| {
            !broker.is_fenced && !self.unreachable.contains_key(node)
        };
        self.brokers.iter().filter(is_up).map(|(node, broker)| (*node, broker.address.clone())).collect()
    }
}
