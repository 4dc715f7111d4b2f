//! Topic settings, as far as clients need to know them.

/// Whether a setting concerns the replicas, disks or schema registry of one cluster, so that a link leaves it alone.
pub fn is_local(name: &str) -> bool {
    matches!(name, "min.insync.replicas" | "unclean.leader.election.enable")
        || name.ends_with(".replication.throttled.replicas")
        || ["flush.", "remote.", "local.retention."].iter().any(|prefix| name.starts_with(prefix))
        || is_schema_validation(name)
}

/// Whether a setting belongs to the validation of schema ids. A copy of the topic must not get it, because the subjects of its
/// records may be missing from the other cluster's registry.
pub fn is_schema_validation(name: &str) -> bool {
    let own = name.strip_prefix("confluent.key.").or_else(|| name.strip_prefix("confluent.value."));
    matches!(own, Some("schema.validation" | "subject.name.strategy"))
}

/// The settings that decide which records a topic keeps. A copy needs them even if its source only inherits
/// them, because its own cluster may have other defaults.
#[doc(hidden)]
pub const RETENTION: [&str; 5] =
    ["cleanup.policy", "delete.retention.ms", "min.compaction.lag.ms", "retention.bytes", "retention.ms"];
