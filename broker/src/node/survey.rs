//! Which of the configured directories is the primary one, and what the others hold. Nothing is changed on the disks.
//!
//! A directory is known by its contents, so the order of `log.dirs` matters only at the first start.

use std::{collections::BTreeMap, io, path::Path};

use ottla_core::{
    config::BrokerConfig,
    env::{Disk, Env, disk::read_file},
    types::PartitionIndex,
};

use super::{
    directory::{Directory, SECONDARY, find_directory, is_blank, parse_meta, read_secondary},
    probing,
};
use crate::{
    common::{StartError, files::META_FILE, topology::Topology},
    quorum::METADATA_TOPIC,
    storage::{replicas::directory, sync_state},
};

const METADATA_DIR: &str = "metadata.log.dir";

/// A directory that the settings name.
#[derive(Clone)]
pub(crate) struct Configured {
    pub(crate) name: String,
    /// Whether it is in `log.dirs`, rather than only in `metadata.log.dir`.
    pub(crate) takes_replicas: bool,
}

/// What a directory other than the primary one holds.
pub(super) enum Contents {
    /// Nothing, so it can be formatted.
    Blank,
    Secondary(Directory),
    /// It cannot be told, for this reason.
    Unreadable(String),
}

/// The directories of a node.
pub(super) struct Survey {
    pub(super) primary: Configured,
    pub(super) others: Vec<(Configured, Contents)>,
}

fn refused<T>(why: String) -> Result<T, StartError> {
    Err(StartError::Refused(why))
}

/// `metadata.log.dir`, if a new node would keep its metadata there. Earlier releases ignored it beside a single log directory.
fn metadata_dir(config: &BrokerConfig) -> Option<&str> {
    config.given(METADATA_DIR).filter(|dir| !dir.is_empty() && 1 < config.log_dirs().len())
}

/// The directories of the settings. The first is where a new node keeps its metadata.
///
/// # Errors
/// There is none, or one is inside another.
pub(crate) fn configured(config: &BrokerConfig) -> Result<Vec<Configured>, StartError> {
    let mut dirs: Vec<_> =
        config.log_dirs().into_iter().map(|name| Configured { name, takes_replicas: true }).collect();
    if let Some(name) = metadata_dir(config) {
        let listed = dirs.iter().position(|dir| Path::new(&dir.name) == Path::new(name));
        let first =
            listed.map_or(Configured { name: name.to_owned(), takes_replicas: false }, |at| dirs.remove(at));
        dirs.insert(0, first);
    }
    for (at, Configured { name, .. }) in dirs.iter().enumerate() {
        let is_around = |(other_at, other): &(usize, &Configured)| {
            *other_at != at && Path::new(name).starts_with(&other.name)
        };
        match dirs.iter().enumerate().find(is_around) {
            Some((_, other)) if Path::new(name) == Path::new(&other.name) => {
                return refused(format!("log.dirs: {name} is listed twice: list each directory once"));
            }
            Some((_, other)) => {
                return refused(format!(
                    "log.dirs: {name} is inside {}: use separate directories",
                    other.name
                ));
            }
            None => {}
        }
    }
    if dirs.is_empty() {
        return refused("log.dirs: the list is empty: name a directory, such as /var/lib/ottla".to_owned());
    }
    Ok(dirs)
}

/// Finds the primary directory among `dirs`, or the one that is to become it. The `hung` ones are not touched.
///
/// # Errors
/// The directories do not belong to this node, or not together.
pub(super) fn survey<E: Env>(
    env: &E,
    config: &BrokerConfig,
    topology: &Topology,
    mut dirs: Vec<Configured>,
    hung: &[String],
) -> Result<Survey, StartError> {
    let unlisted = config
        .given(METADATA_DIR)
        .filter(|name| dirs.iter().all(|dir| Path::new(&dir.name) != Path::new(name)));
    if let Some(name) = unlisted.filter(|name| has_metadata(env, name) && !has_metadata(env, &dirs[0].name)) {
        dirs.insert(0, Configured { name: name.to_owned(), takes_replicas: false });
    }
    if dirs.len() == 1 {
        if let Some(name) = unlisted.filter(|name| !name.is_empty()) {
            warn_of_unused(name, &dirs[0].name);
        }
        return Ok(Survey { primary: dirs.remove(0), others: Vec::new() });
    }
    let (mut primary, mut others) = (None::<Configured>, Vec::new());
    for dir in dirs {
        if hung.contains(&dir.name) {
            others.push((
                dir,
                Contents::Unreadable(format!(
                    "its disk has not responded for {} s",
                    probing::GIVE_UP_AFTER.as_secs()
                )),
            ));
            continue;
        }
        match (contents(env, config, topology, &dir.name)?, &primary) {
            (Some(contents), _) => others.push((dir, contents)),
            (None, None) => primary = Some(dir),
            (None, Some(first)) => {
                return refused(format!(
                    "log.dirs: both {} and {} have a node's metadata: list only one of them, and empty directories beside it",
                    first.name, dir.name
                ));
            }
        }
    }
    let primary =
        primary.map_or_else(|| choose_primary(is_sole_controller(config, topology), &mut others), Ok)?;
    if let Some(wanted) = metadata_dir(config).filter(|wanted| Path::new(wanted) != Path::new(&primary.name))
    {
        // The node began with one entry in `log.dirs`, and now gets another.
        let Some(unused) = others
            .iter()
            .position(|(dir, contents)| !dir.takes_replicas && matches!(contents, Contents::Blank))
        else {
            return refused(format!(
                "{METADATA_DIR}: this node keeps its metadata in {}, not in {wanted}: name that directory, or remove the setting",
                primary.name
            ));
        };
        others.remove(unused);
        warn_of_unused(wanted, &primary.name);
    }
    let ids: Vec<_> = secondaries(&others).collect();
    for (at, (name, found)) in ids.iter().enumerate() {
        if let Some((same, _)) = ids[..at].iter().find(|(_, other)| other.id == found.id) {
            return refused(format!(
                "log.dirs: {same} and {name} have the same directory.id: remove the copy from the list"
            ));
        }
    }
    Ok(Survey { primary, others })
}

fn has_metadata<E: Env>(env: &E, name: &str) -> bool {
    let names = if name.is_empty() {
        Vec::new()
    } else {
        env.open_disk(name).and_then(|disk| disk.list("")).unwrap_or_default()
    };
    [&*directory(METADATA_TOPIC, PartitionIndex(0)), sync_state::FILE]
        .iter()
        .all(|wanted| names.iter().any(|name| name == wanted))
}

fn warn_of_unused(name: &str, primary: &str) {
    tracing::warn!(
        "{METADATA_DIR}: {name} is not used, because this node keeps its metadata in {primary} (docs/operations/disks.md)"
    );
}

fn secondaries(dirs: &[(Configured, Contents)]) -> impl Iterator<Item = (&str, &Directory)> {
    dirs.iter().filter_map(|(dir, contents)| match contents {
        Contents::Secondary(found) => Some((&*dir.name, found)),
        _ => None,
    })
}

/// Whether the settings name no other node from which this one could fetch the metadata.
fn is_sole_controller(config: &BrokerConfig, topology: &Topology) -> bool {
    topology.is_standalone || topology.is_controller && config.list("controller.quorum.voters").len() == 1
}

/// Takes the first blank directory for a node that has no metadata.
fn choose_primary(
    is_sole_controller: bool,
    dirs: &mut Vec<(Configured, Contents)>,
) -> Result<Configured, StartError> {
    for (dir, contents) in dirs.iter() {
        if let Contents::Unreadable(why) = contents {
            let doing = format!("reading log.dirs {}, which may have this node's metadata,", dir.name);
            return Err(StartError::Failed { doing, source: io::Error::other(why.clone()) });
        }
    }
    let blank = dirs.iter().position(|(_, contents)| matches!(contents, Contents::Blank));
    let used = secondaries(dirs).next().map(|(name, _)| name.to_owned());
    match (blank, used) {
        // This node would begin a new cluster, in which none of its partitions exists.
        (_, Some(used)) if is_sole_controller => refused(format!(
            "log.dirs: {used} belongs to this node, but no directory has the node's metadata: mount that disk and list its \
             directory, or restore it from a backup (docs/operations/disks.md)"
        )),
        (Some(at), _) => Ok(dirs.remove(at).0),
        (None, _) => refused(
            "log.dirs: no directory has this node's metadata: list the one that has it, or an empty directory in its place \
             ('Replace a disk' in docs/operations/disks.md)"
                .to_owned(),
        ),
    }
}

/// Returns `None` for a primary directory.
fn contents<E: Env>(
    env: &E,
    config: &BrokerConfig,
    topology: &Topology,
    name: &str,
) -> Result<Option<Contents>, StartError> {
    let read = env.open_disk(name).and_then(|disk| {
        let names = match disk.list("") {
            Err(e) if e.kind() == io::ErrorKind::NotFound => Vec::new(),
            listed => listed?,
        };
        Ok((read_file(&disk, META_FILE)?, names, disk))
    });
    let (meta, names, disk) = match read {
        Ok(read) => read,
        Err(e) => return Ok(Some(Contents::Unreadable(e.to_string()))),
    };
    let has_metadata = names.contains(&directory(METADATA_TOPIC, PartitionIndex(0)));
    let damaged = || Contents::Unreadable(format!("its {META_FILE} is damaged or missing"));
    let has_node = |values: &BTreeMap<String, String>| values.contains_key("node.id");
    match meta.as_deref().map(parse_meta) {
        None if is_blank(&names) => Ok(Some(Contents::Blank)),
        Some(Some(values)) if values.contains_key(SECONDARY) => {
            Ok(Some(read_secondary(&values, topology.node, name)?.map_or_else(damaged, Contents::Secondary)))
        }
        // Kafka's directories and those of other programs have no such file.
        values
            if !has_metadata
                && names.iter().any(|name| name == sync_state::FILE)
                && !values.iter().flatten().any(has_node) =>
        {
            Ok(Some(damaged()))
        }
        _ => find_directory(&disk, topology, config, name).map(|_| None),
    }
}
