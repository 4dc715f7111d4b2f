//! The host names of a run.

use crate::plan::Plan;

/// The operator's node.
pub(crate) const OPERATOR: &str = "operator";

pub(crate) fn name(node: usize) -> String {
    format!("b{node}")
}

pub(crate) fn member_name(member: usize) -> String {
    format!("m{member}")
}

pub(crate) fn reader_name(reader: usize) -> String {
    format!("r{reader}")
}

/// The clients that write transactions, and the one that copies them.
pub(crate) fn transactional_names(plan: &Plan) -> Vec<String> {
    let copier = (0 < plan.writers()).then(|| "copier".to_owned());
    (0..plan.writers()).map(|at| format!("t{at}")).chain(copier).collect()
}

pub(crate) fn auditor_name(auditor: usize) -> String {
    format!("a{auditor}")
}

pub(crate) fn client_name(client: usize) -> String {
    format!("c{client}")
}

/// Parses a broker's node id from its host name.
pub(crate) fn broker(node: &str) -> Option<usize> {
    node.strip_prefix('b')?.parse().ok()
}

/// The host of a second process that runs on a clone of a node's disk.
pub(crate) fn copy_name(node: usize) -> String {
    format!("x{node}")
}
