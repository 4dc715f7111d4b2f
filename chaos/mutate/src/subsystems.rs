//! The files that get mutants, and the plans that exercise them.

/// A scenario's name, or `None` for the broker's own plans.
pub(crate) type Plans = Option<&'static str>;

pub(crate) struct Area {
    /// The beginning of its files' paths.
    prefix: &'static str,
    pub(crate) subsystem: &'static str,
    /// A search divides its time equally among these.
    pub(crate) plans: &'static [Plans],
}

const fn area(prefix: &'static str, subsystem: &'static str, plans: &'static [Plans]) -> Area {
    Area { prefix, subsystem, plans }
}

const BROKER: &[Plans] = &[None];
const BACKUP: &[Plans] = &[None, Some("backup")];
const HEALTH: &[Plans] = &[Some("health"), Some("placement")];
const LINK: &[Plans] = &[Some("link")];
const QUEUES: &[Plans] = &[None, Some("queues")];

/// The first one that fits a file counts.
const AREAS: &[Area] = &[
    area("core/src/log/linked", "log", LINK),
    area("core/src/log/upload", "log", BACKUP),
    area("core/src/log/", "log", BROKER),
    area("core/src/raft/", "raft", BROKER),
    area("broker/src/quorum/", "raft", BROKER),
    area("core/src/health/", "health", HEALTH),
    area("broker/src/health/", "health", HEALTH),
    area("core/src/controller/health", "health", HEALTH),
    area("core/src/controller/demotion", "health", HEALTH),
    area("core/src/controller/diagnosis", "health", HEALTH),
    area("core/src/controller/access", "controller", &[Some("security")]),
    area("core/src/controller/balancer", "controller", HEALTH),
    area("core/src/controller/link", "controller", LINK),
    area("core/src/controller/placement", "controller", &[None, Some("placement")]),
    area("core/src/controller/planner", "controller", &[None, Some("placement")]),
    area("core/src/controller/racks", "controller", &[None, Some("placement")]),
    area("core/src/controller/restore", "controller", BACKUP),
    area("core/src/controller/store", "controller", BACKUP),
    area("core/src/controller/tiering", "controller", BACKUP),
    area("core/src/controller/", "controller", BROKER),
    area("broker/src/controller/", "controller", BROKER),
    area("core/src/replica/", "replication", BROKER),
    area("broker/src/replication/", "replication", BROKER),
    area("core/src/share/", "queues", QUEUES),
    area("core/src/group/share", "queues", QUEUES),
    area("broker/src/coordinators/share", "queues", QUEUES),
    area("broker/src/queues/", "queues", QUEUES),
    area("core/src/group/streams", "coordinators", &[Some("streams")]),
    area("core/src/group/", "coordinators", BROKER),
    area("core/src/transaction/", "coordinators", BROKER),
    area("broker/src/coordinators/", "coordinators", BROKER),
    area("broker/src/storage/", "storage", &[None, Some("disks")]),
];

/// The area of a file, by its path in the repository. Tests and injected bugs have none.
pub(crate) fn area_of(path: &str) -> Option<&'static Area> {
    let is_product = |part: &str| {
        !["tests", "examples", "mutants", "streams_model"].contains(&part.strip_suffix(".rs").unwrap_or(part))
    };
    AREAS.iter().find(|area| {
        path.starts_with(area.prefix) && path.ends_with(".rs") && path.split('/').all(is_product)
    })
}

#[cfg(test)]
mod tests {
    use std::{fs, path::Path};

    use super::*;

    #[test]
    fn each_area_has_a_file_and_is_not_hidden_by_an_earlier_one() {
        for Area { prefix, .. } in AREAS {
            let (folder, name) = prefix.rsplit_once('/').unwrap();
            let mut files = fs::read_dir(Path::new(crate::scratch::REPOSITORY).join(folder)).unwrap();
            assert!(
                files.any(|file| file.unwrap().file_name().to_str().unwrap().starts_with(name)),
                "{prefix}"
            );
            assert_eq!(area_of(&format!("{prefix}x.rs")).unwrap().prefix, *prefix);
        }
    }
}
