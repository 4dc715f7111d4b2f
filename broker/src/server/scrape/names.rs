//! Removes the names that ACLs may hide from the metrics, for a scraper that has not logged in.

use std::collections::BTreeSet;

/// The ends of the labels whose values are names.
const LABELS: [&str; 6] = ["topic=\"", "group=\"", "link=\"", "user=\"", "principal=\"", "client_id=\""];

/// Returns the metrics without the series of single topics, groups, links and clients. Conditions stay, so that their alerts
/// still fire, but only brokers and the cluster are named as their subjects.
pub(in crate::server) fn without_names(metrics: &[u8]) -> String {
    let (mut shown, mut conditions) = (String::new(), BTreeSet::new());
    for line in String::from_utf8_lossy(metrics).split_inclusive('\n') {
        if let Some(line) = anonymous_condition(line) {
            shown.extend(conditions.insert(line.clone()).then_some(line));
        } else if !LABELS.iter().any(|label| line.contains(label)) {
            shown.push_str(line);
        }
    }
    shown
}

fn anonymous_condition(line: &str) -> Option<String> {
    let (id, rest) = line.strip_prefix("ottla_condition{")?.split_once(",subject=\"")?;
    let (subject, severity) = rest.rsplit_once("\",severity=")?;
    let subject = if subject == "cluster" || subject.starts_with("broker") { subject } else { "" };
    Some(format!("ottla_condition{{{id},subject=\"{subject}\",severity={severity}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conditions_stay_without_their_partitions() {
        let condition = |subject: &str| {
            format!("ottla_condition{{id=\"a\",subject=\"{subject}\",severity=\"loss\"}} 1\n")
        };
        let all = [condition("partition x-0"), condition("partition x-1"), condition("broker 2")].concat()
            + "lag{consumergroup=\"g\"} 1\nup 1\n";
        assert_eq!(without_names(all.as_bytes()), condition("") + &condition("broker 2") + "up 1\n");
    }
}
