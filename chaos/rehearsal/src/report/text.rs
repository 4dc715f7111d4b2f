//! A report as text.

use std::fmt::{self, Formatter};

use ottla_admin::words::counted;
use ottla_core::types::INTERNAL_TOPICS;

use super::{Answer, OFFSETS_TOPIC, Report, Struck};
use crate::{
    findings::Finding,
    plan::Harm,
    words::{listed, printable},
};

/// The number of partitions or reassignments that a line spells out.
const SPELLED_MAX: usize = 6;
/// What stops with each of the [`INTERNAL_TOPICS`], and what is lost with it.
const DEPENDENTS: [(&str, &str); 3] = [
    ("groups on these partitions cannot commit offsets or rebalance", "committed offsets can be lost"),
    (
        "transactional ids on these partitions cannot begin or end transactions",
        "transactions can be forgotten",
    ),
    (
        "share groups on these partitions cannot acknowledge records",
        "acknowledgements of share groups can be lost",
    ),
];

fn row(f: &mut Formatter<'_>, label: &str, text: &str) -> fmt::Result {
    writeln!(f, "  {label:<8}{}", printable(text))
}

impl fmt::Display for Struck {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let harm = match self.harm {
            Harm::Restart => "controlled shutdown of",
            Harm::Crash => "process crash on",
            Harm::Power => "power loss on",
            Harm::Disk => "loss of all disks of",
            Harm::Pause => "frozen process on",
            Harm::Isolate => "no other node and no client reaches",
            Harm::Cut => "clients, but no other nodes, reach",
        };
        let noun = if self.nodes.len() == 1 { "node" } else { "nodes" };
        write!(f, "{}: {harm} {noun} {}", printable(&self.fault), listed(&self.nodes))
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let sizes = &self.cluster;
        writeln!(
            f,
            "{} in {}, {} with {}; simulated as {} of partition in {}",
            counted(sizes.brokers, "broker"),
            counted(sizes.racks, "rack"),
            counted(sizes.topics, "topic"),
            counted(sizes.partitions, "partition"),
            counted(sizes.kinds, "kind"),
            counted(sizes.runs, "run")
        )?;
        self.faults.iter().try_for_each(|fault| writeln!(f, "{fault}"))?;
        self.findings.iter().try_for_each(|finding| self.write_finding(f, finding))?;
        if !self.unknown.is_empty() {
            writeln!(f, "\nUNKNOWN")?;
            self.unknown.iter().try_for_each(|sentence| writeln!(f, "  {sentence}"))?;
        }
        if !self.notes.is_empty() {
            writeln!(f, "\nNotes")?;
            self.notes.iter().try_for_each(|note| writeln!(f, "  {note}"))?;
        }
        if !self.read_errors.is_empty() {
            writeln!(f, "\nCould not be read")?;
            self.read_errors.iter().try_for_each(|error| writeln!(f, "  {}", printable(error)))?;
        }
        if !self.kafka_differences.is_empty() {
            writeln!(f, "\nIf this cluster is Kafka")?;
            self.kafka_differences.iter().try_for_each(|sentence| writeln!(f, "  {sentence}"))?;
        }
        writeln!(f)?;
        self.write_summary(f)
    }
}

impl Report {
    fn write_finding(&self, f: &mut Formatter<'_>, finding: &Finding) -> fmt::Result {
        writeln!(f, "\n{}", finding.effect.heading())?;
        let topics = finding.topics.iter().map(|(name, partitions)| {
            let all = self.partition_counts.get(name).copied().unwrap_or_default();
            match partitions.len() {
                count if count == all => name.clone(),
                1 => format!("{name} (partition {})", partitions[0]),
                ..=SPELLED_MAX => format!("{name} (partitions {})", listed(partitions)),
                count => format!("{name} ({count} of {all} partitions)"),
            }
        });
        if !finding.topics.is_empty() {
            row(f, "topics", &listed(topics))?;
        }
        for (topic, (stop, loss)) in INTERNAL_TOPICS.into_iter().zip(DEPENDENTS) {
            if finding.topics.contains_key(topic) {
                row(f, "so", &format!("{topic}: {}", if finding.effect.is_stop() { stop } else { loss }))?;
            }
        }
        row(f, "why", &finding.cause)?;
        let remedy = match (finding.remedy.join("; "), finding.remedy_confirmed) {
            (steps, _) if steps.is_empty() => {
                "none in this cluster: it needs brokers outside the fault".to_owned()
            }
            (steps, true) => format!("{steps} (confirmed by simulation)"),
            (steps, false) => format!("{steps} (NOT enough in the simulation)"),
        };
        row(f, "remedy", &remedy)?;
        match finding.reassignments.split_at_checked(SPELLED_MAX) {
            _ if finding.reassignments.is_empty() => {}
            Some((first, rest)) if !rest.is_empty() => {
                row(
                    f,
                    "",
                    &format!("ottla reassign move {}  # {} more with --json", first.join(" "), rest.len()),
                )?;
            }
            _ => row(f, "", &format!("ottla reassign move {}", finding.reassignments.join(" ")))?,
        }
        finding.replay.iter().try_for_each(|command| row(f, "plan", command))
    }

    fn write_summary(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let lists = [
            ("stopped", &self.stopped),
            ("can lose", &self.can_lose),
            ("undecided", &self.undecided),
            ("unaffected", &self.unaffected),
        ];
        for (label, topics) in lists.into_iter().filter(|(_, topics)| !topics.is_empty()) {
            writeln!(f, "{label:<12}{}", listed(topics))?;
        }
        if !self.stopped_groups.is_empty() {
            writeln!(f, "{:<12}{} stop with {OFFSETS_TOPIC}", "groups", listed(&self.stopped_groups))?;
        }
        // The clients write twice a second, so shorter pauses cannot be measured.
        if 1.5 <= self.pause_seconds {
            writeln!(f, "{:<12}up to {:.0} s for partitions that do not stop", "pause", self.pause_seconds)?;
        }
        match self.answer {
            Answer::Unaffected => writeln!(f, "nothing stops, and no acknowledged record is lost"),
            Answer::Unknown => writeln!(f, "nothing was found, but the answer depends on what is unknown"),
            Answer::Affected => Ok(()),
        }
    }
}
