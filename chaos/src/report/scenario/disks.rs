//! Why an acknowledged record of the scenario `disks` is gone.

use crate::{
    journal::{Entry, Fact},
    report::{
        culprit::number_after,
        logs::{BROKERS, Logs},
        nodes,
        step::{Cause, Kind, Step},
    },
};

/// The leader that has gone on without the record that a violation names.
pub(super) fn cause(violation: &str, journal: &[Entry]) -> Option<Cause> {
    let named = number_after(violation, "offset")?;
    let (acknowledgement, partition) = journal.iter().find_map(|entry| match &entry.fact {
        Fact::Acknowledged { partition, offset }
            if *offset == named && nodes::is_named(violation, partition) =>
        {
            Some((entry, partition.as_str()))
        }
        _ => None,
    })?;
    let logs = Logs::read(journal, BROKERS);
    let candidates = logs.records.iter().filter(|record| {
        (record.partition, record.offset) == (partition, named) && record.entry.at <= acknowledgement.at
    });
    let record = candidates.max_by_key(|record| record.is_kept).filter(|record| !record.is_kept)?;
    let (append, replacement) =
        (record.step("the record"), logs.replacement(record.entry, partition, named)?);
    let fault = nodes::faults(journal).into_iter().rfind(|step| {
        step.kind == Kind::Fault
            && step.node == replacement.node
            && (append.at..replacement.at).contains(&step.at)
    });
    let finding =
        format!("{} has led the partition with a log that lacked the acknowledged record", replacement.node);
    let acknowledgement = Step::of(acknowledgement, Kind::Client, "gets its acknowledgement");
    Cause::new(finding, [append, acknowledgement, replacement].into_iter().chain(fault))
}
