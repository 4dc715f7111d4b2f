//! Topic settings, as far as clients need to know them.

/// Whether a setting concerns the replicas and disks of one cluster, so that a link leaves it alone.
pub fn is_local(name: &str) -> bool {
    matches!(name, "min.insync.replicas" | "unclean.leader.election.enable")
        || name.ends_with(".replication.throttled.replicas")
        || ["flush.", "remote.", "local.retention."].iter().any(|prefix| name.starts_with(prefix))
}
