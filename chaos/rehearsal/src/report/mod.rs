//! The result of a rehearsal. Its fields are those of `--json`.

mod text;

use std::collections::{BTreeMap, BTreeSet};

use ottla_admin::shape::Shape;
use ottla_core::{collect::CollectTree, group::partition_of, types::INTERNAL_TOPICS};
use serde::Serialize;

use crate::{
    cluster::{Partition, Setup},
    effect::Effect,
    fault::Fault,
    findings::Finding,
    plan::{Harm, Plan},
    simulate::Simulated,
    supplied::Supplied,
    words::listed,
};

const OFFSETS_TOPIC: &str = INTERNAL_TOPICS[0];

/// The overall result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Answer {
    /// Nothing stops or is lost.
    Unaffected,
    /// Something stops or can be lost.
    Affected,
    /// Nothing was found, but something that matters could not be read.
    Unknown,
}

#[derive(Debug, Serialize)]
struct Struck {
    fault: String,
    harm: Harm,
    nodes: Vec<i32>,
}

#[derive(Debug, Serialize)]
struct Sizes {
    brokers: usize,
    racks: usize,
    topics: usize,
    partitions: usize,
    kinds: usize,
    runs: usize,
}

/// What the faults would do. `Display` gives the text for people.
#[derive(Debug, Serialize)]
pub struct Report {
    answer: Answer,
    cluster: Sizes,
    faults: Vec<Struck>,
    findings: Vec<Finding>,
    /// The topics with a partition that stops.
    stopped: BTreeSet<String>,
    /// The topics with a partition that can lose records.
    can_lose: BTreeSet<String>,
    /// The topics without a finding, if all that concerns them is known.
    unaffected: BTreeSet<String>,
    /// The other topics without a finding.
    undecided: BTreeSet<String>,
    /// The groups whose partition of `__consumer_offsets` stops.
    stopped_groups: Vec<String>,
    /// The longest pause of a partition that does not stop.
    pause_seconds: f64,
    unknown: Vec<String>,
    notes: Vec<String>,
    /// Why parts of the shape could not be read.
    read_errors: Vec<String>,
    kafka_differences: Vec<&'static str>,
    #[serde(skip)]
    partition_counts: BTreeMap<String, usize>,
}

impl Report {
    pub(crate) fn new(
        shape: &Shape,
        faults: &[Fault],
        supplied: &Supplied,
        setup: &Setup,
        simulated: &Simulated,
        findings: Vec<Finding>,
    ) -> Report {
        let topics_where = |is_stop: bool| -> BTreeSet<String> {
            let findings = findings.iter().filter(|finding| finding.effect.is_stop() == is_stop);
            findings.flat_map(|finding| finding.topics.keys().cloned()).collect_tree()
        };
        let (stopped, can_lose) = (topics_where(true), topics_where(false));
        let partition_counts: BTreeMap<String, usize> =
            shape.topics.iter().map(|topic| (topic.name.clone(), topic.partitions.len())).collect_tree();
        let is_lost = simulated.quorum.contains_key(&Effect::QuorumLost);
        let others =
            partition_counts.keys().filter(|name| !stopped.contains(*name) && !can_lose.contains(*name));
        let (undecided, unaffected): (BTreeSet<String>, BTreeSet<String>) = others
            .cloned()
            .partition(|name| is_lost || setup.unknown.concerns_all || setup.unknown.topics.contains(name));
        let stops = findings.iter().filter(|finding| finding.effect.is_stop());
        let coordinators: BTreeSet<i32> =
            stops.filter_map(|finding| finding.topics.get(OFFSETS_TOPIC)).flatten().copied().collect_tree();
        let count = partition_counts.get(OFFSETS_TOPIC).map_or(1, |count| (*count).max(1) as i32);
        let groups = shape.groups.iter().filter(|group| coordinators.contains(&partition_of(group, count)));
        let answer = match (findings.is_empty(), setup.unknown.sentences.is_empty()) {
            (false, _) => Answer::Affected,
            (true, false) => Answer::Unknown,
            (true, true) => Answer::Unaffected,
        };
        let struck = |(fault, nodes): (&Fault, &Vec<i32>)| Struck {
            fault: fault.text.clone(),
            harm: fault.harm,
            nodes: nodes.clone(),
        };
        Report {
            answer,
            cluster: Sizes {
                brokers: shape.brokers.len(),
                racks: setup.cluster.racks().len(),
                topics: shape.topics.len(),
                partitions: partition_counts.values().sum(),
                kinds: simulated.kinds(),
                runs: simulated.plans.len(),
            },
            faults: faults.iter().zip(&setup.hit).map(struck).collect(),
            stopped,
            can_lose,
            unaffected,
            undecided,
            stopped_groups: groups.cloned().collect(),
            pause_seconds: (simulated.pause.as_secs_f64() * 10.0).round() / 10.0,
            unknown: setup.unknown.sentences.clone(),
            notes: notes(shape, supplied, is_lost),
            read_errors: shape.errors.clone(),
            kafka_differences: kafka_differences(shape, setup, &findings),
            findings,
            partition_counts,
        }
    }

    /// The overall result.
    pub fn answer(&self) -> Answer {
        self.answer
    }

    /// Passes the number and the plan of each finding to `save`, which returns the command that replays it.
    ///
    /// # Errors
    /// Those of `save`.
    pub fn save_plans(
        &mut self,
        mut save: impl FnMut(usize, &Plan) -> Result<String, String>,
    ) -> Result<(), String> {
        for (at, finding) in self.findings.iter_mut().enumerate() {
            finding.replay = Some(save(at + 1, &finding.plan)?);
        }
        Ok(())
    }
}

fn notes(shape: &Shape, supplied: &Supplied, is_quorum_lost: bool) -> Vec<String> {
    let mut notes = Vec::new();
    if is_quorum_lost {
        notes.push(
            "Topics without a finding are undecided: their fate depends on how the quorum is restored."
                .to_owned(),
        );
    }
    if !shape.reassigning.is_empty() {
        notes
            .push(format!("Being reassigned, so rehearse again afterwards: {}.", listed(&shape.reassigning)));
    }
    if supplied.assumes_in_vain(&shape.topics) {
        notes.push("An --assume was not used, since that setting could be read. To try another value, edit a saved shape.".to_owned());
    }
    notes
}

/// Where a cluster that may be Kafka would behave otherwise than the simulated Ottla, as far as it concerns this report.
fn kafka_differences(shape: &Shape, setup: &Setup, findings: &[Finding]) -> Vec<&'static str> {
    if shape.is_ottla == Some(true) {
        return Vec::new();
    }
    let has = |effect: Effect| findings.iter().any(|finding| finding.effect == effect);
    let any_topic = |is_so: fn(&Partition) -> bool| setup.partitions.iter().any(is_so);
    let differences = [
        (true, "The simulated brokers are Ottla's, so Kafka's failover times differ."),
        (
            setup.cluster.harms.contains(&Harm::Power) && any_topic(|p| !p.settings.syncs),
            "Kafka acknowledges from the page cache by default, and was simulated so where flush.messages is above 1.",
        ),
        (
            has(Effect::Loses) || has(Effect::NeedsUncleanElection),
            "When the last in-sync replica returns without its page cache or disk, Ottla waits for an unclean election. \
             Kafka may let it lead, and lose the records without one.",
        ),
        (
            any_topic(|p| p.replicas.len() < p.settings.min_in_sync),
            "Some partitions have fewer replicas than min.insync.replicas. Ottla and Kafka 4 then need all replicas; older \
             releases of Kafka may refuse every write with acks=all.",
        ),
        (
            has(Effect::StopsAcksAll),
            "Below min.insync.replicas, older releases of Kafka still show new acks=1 records to consumers.",
        ),
        (
            setup.cluster.harms.contains(&Harm::Cut),
            "A Kafka broker that is cut off from the controller keeps leading, so it can lose more acks=1 records.",
        ),
    ];
    differences.into_iter().filter(|(applies, _)| *applies).map(|(_, sentence)| sentence).collect()
}
