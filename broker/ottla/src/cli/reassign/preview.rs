//! Shows a plan before it is carried out.

use std::io::{self, Write, stdout};

use ottla_admin::reassign::{Partition, Plan};
use serde_json::{Value, json};

use crate::cli::{Output, counted, sizes::readable};

pub(super) fn print(plan: &Plan, output: Output) -> io::Result<()> {
    let mut out = stdout().lock();
    if output == Output::Json {
        let one = |p: &Partition| json!({ "topic": p.place.0, "partition": p.place.1, "from": p.before, "to": p.after, "bytes": p.bytes_to_copy() });
        return writeln!(out, "{}", plan.changes().map(one).collect::<Value>());
    }
    writeln!(out, "{:<40} {:<16} {:<16} TO COPY", "PARTITION", "FROM", "TO")?;
    for partition @ Partition { place: (topic, index), before, after, .. } in plan.changes() {
        let (name, from, to) = (format!("{topic}-{index}"), format!("{before:?}"), format!("{after:?}"));
        writeln!(out, "{name:<40} {from:<16} {to:<16} {}", readable(partition.bytes_to_copy()))?;
    }
    writeln!(out, "\n{:>6}  {:<10} {:<14} {:<14} SIZE", "BROKER", "RACK", "REPLICAS", "LEADERS")?;
    for (broker, rack) in &plan.racks {
        let load = |replicas: fn(&Partition) -> &Vec<i32>| {
            let held = plan.partitions.iter().filter(|p| replicas(p).contains(broker));
            let led = held.clone().filter(|p| replicas(p)[0] == *broker).count();
            [held.clone().count().to_string(), led.to_string(), readable(held.map(|p| p.bytes).sum::<u64>())]
        };
        let (before, after) = (load(|p| &p.before), load(|p| &p.after));
        let [replicas, leaders, size] = [0, 1, 2].map(|at| format!("{} -> {}", before[at], after[at]));
        writeln!(
            out,
            "{broker:>6}  {:<10} {replicas:<14} {leaders:<14} {size}",
            rack.as_deref().unwrap_or("-")
        )?;
    }
    let bytes: u64 = plan.changes().map(Partition::bytes_to_copy).sum();
    writeln!(out, "\n{} to change, {} to copy", counted(plan.changes().count(), "partition"), readable(bytes))
}
