//! To whom a log directory belongs: `meta.properties`.
//!
//! `ottla restore` draws a new `ottla.founder`, and writes `ottla.restored` beside it until the first start. Clusters of earlier
//! releases have no founder.
//!
//! The founder is the directory id of the first controller, and keeps apart two clusters with one `cluster.id`.

use std::{collections::BTreeMap, io};

use ottla_core::{
    collect::CollectTree,
    config::{BrokerConfig, ZOOKEEPER, parse_properties, print_property},
    env::{
        Disk, Env, OpenMode,
        disk::{read_file, replace_file},
        net::is_loopback,
    },
    log::checkpoint::{self, Offsets},
    types::{ClusterId, NodeId, PartitionIndex, Uuid},
};

use crate::{
    common::{
        StartError,
        files::{EPOCH_FILE, LOCK_FILE, META_FILE},
        topology::Topology,
    },
    quorum::{ELECTION_FILE, METADATA_TOPIC},
    storage::{
        original,
        replicas::{PARTITION_FILE, directory, split},
    },
};

/// The setting that lets a start format an empty directory.
pub(super) const FORMAT_SETTING: &str = "ottla.format.directory";

/// To whom a directory belongs.
pub(crate) struct Directory {
    /// The cluster, if it is known.
    pub(crate) cluster: Option<ClusterId>,
    /// Whether the cluster's id is written down in the directory.
    pub(crate) is_kept: bool,
    /// The log directory of the cluster's first controller, if that is written down.
    pub(crate) founder: Option<Uuid>,
    /// `ottla restore` has made it, and no node has started with it yet.
    pub(crate) is_restored: bool,
    /// The directory's id.
    pub(crate) id: Uuid,
}

/// The files that `kafka-storage format` leaves in a directory.
const FORMATTED_BY_KAFKA: [&str; 2] = ["bootstrap.checkpoint", META_FILE];

/// The name under which `meta.properties` has the cluster's founder.
const FOUNDER: &str = "ottla.founder";

/// The name under which `meta.properties` says that a restored directory has never been started.
pub(super) const RESTORED: &str = "ottla.restored";

/// Stands in `meta.properties` for the version while a directory is being restored.
pub(super) const UNFINISHED: &str = "1, unfinished: run ottla restore again";

/// The name under which `meta.properties` says that another directory has the node's metadata.
pub(super) const SECONDARY: &str = "ottla.secondary";

pub(super) fn parse_meta(file: &[u8]) -> Option<BTreeMap<String, String>> {
    Some(parse_properties(str::from_utf8(file).ok()?).ok()?.into_iter().collect_tree())
}

/// Whether a directory with these names has no data.
pub(super) fn is_blank(names: &[String]) -> bool {
    names.iter().all(|name| name.starts_with('.') || name.ends_with(".tmp") || name == "lost+found")
}

/// Reads the `meta.properties` of a secondary directory. Returns `None` if it is damaged.
///
/// # Errors
/// The directory belongs to another node or release.
pub(super) fn read_secondary(
    values: &BTreeMap<String, String>,
    node: NodeId,
    dir: &str,
) -> Result<Option<Directory>, StartError> {
    if let Some(version) = values.get("version").filter(|version| *version != "1") {
        return Err(of_another_release(dir, version));
    }
    let owner = values.get("node.id").and_then(|id| id.parse().ok()).map(NodeId);
    let Some((owner, id)) = owner.zip(values.get("directory.id").and_then(|id| id.parse().ok())) else {
        return Ok(None);
    };
    let cluster = values.get("cluster.id").map(|id| ClusterId::from(id.as_str()));
    // The node id may change until the directory has joined a cluster.
    if owner != node && cluster.is_some() {
        return Err(of_another_node(dir, &owner.to_string(), node));
    }
    let (founder, is_restored) = (founder_of(values), values.contains_key(RESTORED));
    Ok(Some(Directory { is_kept: cluster.is_some(), cluster, founder, is_restored, id }))
}

pub(super) fn secondary_properties(
    cluster: Option<&ClusterId>,
    founder: Option<Uuid>,
    node: NodeId,
    directory: Uuid,
) -> String {
    meta_properties(cluster, founder, node, directory) + &print_property(SECONDARY, "true")
}

fn of_another_release(dir: &str, version: &str) -> StartError {
    StartError::Refused(format!("{dir} was written by another release (meta.properties version {version})"))
}

fn of_another_node(dir: &str, owner: &str, node: NodeId) -> StartError {
    StartError::Refused(format!(
        "node.id: {dir} belongs to node {owner}, not {node}: use node.id={owner} or another directory in log.dirs"
    ))
}

/// Keeps other processes out of a directory, which is created if it is missing.
///
/// # Errors
/// Another process has it, or the disk refuses.
pub(super) fn lock<D: Disk>(disk: &D, dir: &str) -> Result<(), StartError> {
    disk.lock(LOCK_FILE).map_err(|e| match e.kind() {
        io::ErrorKind::WouldBlock => StartError::Refused(format!(
            "log.dirs: {dir} is in use by another process: stop it, or use another directory"
        )),
        io::ErrorKind::PermissionDenied => StartError::Refused(format!(
            "log.dirs: this user cannot write to {dir}: create it and make this user its owner with chown"
        )),
        _ => StartError::disk(&format!("locking {dir}"), e),
    })
}

pub(super) fn founder_of(values: &BTreeMap<String, String>) -> Option<Uuid> {
    values.get(FOUNDER)?.parse().ok()
}

pub(crate) fn meta_properties(
    cluster: Option<&ClusterId>,
    founder: Option<Uuid>,
    node: NodeId,
    directory: Uuid,
) -> String {
    let founder = founder.map_or(String::new(), |id| format!("{FOUNDER}={id}\n"));
    let cluster = cluster.map_or(String::new(), |id| print_property("cluster.id", &id.to_string()));
    format!("version=1\n{cluster}node.id={node}\ndirectory.id={directory}\n{founder}")
}

/// The cluster that this node is to belong to, if its settings say so.
pub(crate) fn given_cluster(config: &BrokerConfig) -> Option<ClusterId> {
    config.get("cluster.id").filter(|given| !given.is_empty()).map(ClusterId::from)
}

/// Checks the path of a directory that is to be made.
///
/// # Errors
/// A shell would have made another path of it.
pub(crate) fn check_path(dir: &str) -> Result<(), StartError> {
    if dir.contains("${") || dir.contains("{{") {
        return Err(StartError::Refused(format!(
            "log.dirs: {dir} contains an unexpanded variable: use the full path"
        )));
    }
    if let Some((path, _)) = dir.split_once(" #") {
        return Err(StartError::Refused(format!(
            "log.dirs: the comment after {path} becomes part of the path: put it on its own line"
        )));
    }
    if dir
        .split_once(':')
        .is_some_and(|(drive, _)| drive.len() == 1 && drive.starts_with(char::is_alphabetic))
    {
        return Err(StartError::Refused(format!(
            "log.dirs: {dir} is a Windows path: use a local path, such as /var/lib/ottla"
        )));
    }
    match ["~", "\"", "'"].into_iter().find(|sign| dir.starts_with(sign)) {
        None => Ok(()),
        Some(sign) => Err(StartError::Refused(format!(
            "log.dirs: {dir} begins with {sign}, which only a shell understands: use the full path, \
             without quotes"
        ))),
    }
}

/// Checks to whom the directory belongs; `None` is one that this node may format. Nothing is changed on the
/// disk.
pub(crate) fn find_directory<D: Disk>(
    disk: &D,
    topology: &Topology,
    config: &BrokerConfig,
    dir: &str,
) -> Result<Option<Directory>, StartError> {
    let (node, given) = (topology.node, given_cluster(config));
    let reading = |e| StartError::disk(&format!("reading log.dirs {dir}"), e);
    let names = match disk.list("") {
        Err(e) if e.kind() == io::ErrorKind::NotFound => Vec::new(),
        listed => listed.map_err(reading)?,
    };
    let Some(found) = read_file(disk, META_FILE).map_err(reading)? else {
        if let Some(sign) = sign_of_vote(disk).map_err(reading)? {
            return Err(of_kafka(dir, sign));
        }
        if !is_blank(&names) {
            let is_ottlas = names.contains(&directory(METADATA_TOPIC, PartitionIndex(0)));
            return Err(StartError::Refused(if is_ottlas && topology.is_standalone {
                format!(
                    "log.dirs: {dir} is missing its {META_FILE}. Write that file with the lines \
                     'version=1' and 'node.id={node}', and run `ottla restore --dir {dir}`"
                )
            } else if is_ottlas {
                format!(
                    "log.dirs: {dir} is missing its {META_FILE}. Restore the file from a backup, or start \
                     with an empty directory: see 'Replace a disk' in docs/operations/cluster.md. Keep \
                     this one: it may have the only replica of a partition"
                )
            } else {
                format!(
                    "log.dirs: {dir} is neither empty nor Ottla's (it has no {META_FILE}): use another \
                     directory"
                )
            }));
        }
        check_path(dir)?;
        if !config.boolean(FORMAT_SETTING) {
            return Err(StartError::Refused(format!(
                "log.dirs: {dir} is {}, and {FORMAT_SETTING}=false forbids formatting it: mount the disk \
                 that has this node's data, or use {FORMAT_SETTING}=true to start with no data",
                if names.is_empty() { "missing or empty" } else { "empty" }
            )));
        }
        return Ok(None);
    };
    let damaged = || {
        StartError::Refused(format!(
            "{dir}/{META_FILE} is damaged: restore it. Without a backup, remove it: the next start \
             explains how to proceed"
        ))
    };
    let text = String::from_utf8(found).map_err(|_| damaged())?;
    let values: BTreeMap<String, String> =
        parse_properties(&text).map_err(|_| damaged())?.into_iter().collect_tree();
    if values.contains_key(SECONDARY) {
        return Err(StartError::Refused(format!(
            "log.dirs: {dir} is one of several directories of its node, and lacks the metadata: list all of them"
        )));
    }
    if let Some(sign) = sign_of_kafka(disk, &text, &values).map_err(reading)? {
        // A first checkpoint of the metadata has the voters, and nothing else.
        let is_empty = |name: &String| {
            FORMATTED_BY_KAFKA.contains(&name.as_str())
                || *name == directory(METADATA_TOPIC, PartitionIndex(0))
                    && disk
                        .list(name)
                        .is_ok_and(|files| files.iter().all(|file| file.ends_with(".checkpoint")))
        };
        if names.iter().all(is_empty) {
            return Err(StartError::Refused(format!(
                "log.dirs: {dir} was formatted by Apache Kafka's kafka-storage, and holds no records. Ottla formats an empty \
                 directory itself: leave `kafka-storage format` out, and remove {}",
                names.join(" and ")
            )));
        }
        return Err(of_kafka(dir, sign));
    }
    let value = |name: &str| values.get(name).cloned().ok_or_else(damaged);
    if value("version")? != "1" {
        return Err(of_another_release(dir, &value("version")?));
    }
    let is_other = value("node.id")? != node.to_string();
    // A directory that no cluster has let in yet belongs to nobody: its node id may have been taken.
    if is_other
        && !values.contains_key("cluster.id")
        && read_file(disk, EPOCH_FILE).map_err(reading)?.is_none()
    {
        return Ok(None);
    }
    if is_other {
        return Err(of_another_node(dir, &value("node.id")?, node));
    }
    let cluster = values.get("cluster.id").map(|id| ClusterId::from(id.as_str()));
    if let (Some(own), Some(given)) = (&cluster, &given)
        && own != given
    {
        return Err(StartError::Refused(format!(
            "cluster.id: {dir} belongs to cluster {own}, not {given}: use cluster.id={own}, none, or \
             another directory"
        )));
    }
    let id = value("directory.id")?.parse().map_err(|()| damaged())?;
    // Without its metadata this node would begin a new cluster, in which none of its partitions exists.
    let metadata = directory(METADATA_TOPIC, PartitionIndex(0));
    let is_partition =
        |name: &&String| disk.open(&format!("{name}/{PARTITION_FILE}"), OpenMode::Existing).is_ok();
    if !names.contains(&metadata)
        && let Some(partition) = names.iter().find(is_partition)
    {
        let way_out = match topology.is_standalone {
            true => format!(
                "restore that from a backup, and make the others agree with it with `ottla restore --dir \
                 {dir}`; or use an empty directory"
            ),
            // `ottla restore` would make a cluster of its own of it.
            false => "use an empty directory, and keep this one: it may have the only replica of a partition"
                .to_owned(),
        };
        return Err(StartError::Refused(format!(
            "log.dirs: {dir} has partitions ({partition}), but not the metadata log {metadata}: {way_out}"
        )));
    }
    Ok(Some(Directory {
        is_kept: cluster.is_some(),
        cluster: cluster.or(given),
        founder: founder_of(&values),
        is_restored: values.contains_key(RESTORED),
        id,
    }))
}

/// Whether a directory has names of logs beside that of the metadata, or cannot be listed.
pub(crate) fn may_have_partitions<D: Disk>(disk: &D) -> bool {
    let is_log = |name: &String| split(name).is_some_and(|(topic, _)| topic != METADATA_TOPIC);
    disk.list("").map_or(true, |names| names.iter().any(is_log))
}

/// Settings that only a cluster of several nodes has above 1.
const OF_SEVERAL: [&str; 4] = [
    "default.replication.factor",
    "min.insync.replicas",
    "offsets.topic.replication.factor",
    "transaction.state.log.replication.factor",
];

/// Refuses to begin a cluster of one node where the settings are those of several that found each other by ZooKeeper: records
/// would go to one or another.
pub(crate) fn check_alone(config: &BrokerConfig, topology: &Topology, dir: &str) -> Result<(), StartError> {
    if topology.is_standalone && !config.boolean("ottla.form.cluster") {
        return Err(StartError::Refused(format!(
            "ottla.form.cluster: {dir} has no data, and this node has no cluster to join: mount the disk that has \
             its data, or use ottla.form.cluster=true to start an empty cluster"
        )));
    }
    let hosts = config.list(ZOOKEEPER);
    // Kafka's samples for a node alone have this host and one of these ids.
    let is_several =
        |name: &&str| config.given(name).and_then(|n| n.parse().ok()).is_some_and(|n: i32| 1 < n);
    let is_alone = topology.node <= NodeId(1)
        && hosts.iter().all(|host| is_loopback(host))
        && !OF_SEVERAL.iter().any(is_several);
    let lists = ["controller.quorum.voters", "controller.quorum.bootstrap.servers"];
    if let Some(empty) = lists.iter().find(|name| config.given(name).is_some())
        && topology.is_standalone
        && OF_SEVERAL.iter().any(is_several)
    {
        return Err(StartError::Refused(format!(
            "{empty}: the list is empty, so this node would form its own cluster: list the controllers, or \
             remove the setting"
        )));
    }
    if !topology.is_standalone || hosts.is_empty() || is_alone {
        return Ok(());
    }
    Err(StartError::Refused(format!(
        "{ZOOKEEPER}: there is no ZooKeeper, and without it this node would form its own cluster in {dir}. \
         Connect the nodes of a cluster with controller.quorum.bootstrap.servers and a CONTROLLER listener \
         ('Start a cluster' in docs/operations/cluster.md); for a single node, remove {ZOOKEEPER}"
    )))
}

fn of_kafka(dir: &str, sign: &str) -> StartError {
    StartError::Refused(format!(
        "log.dirs: {dir} belongs to Apache Kafka ({sign}). It was left as it is: Ottla cannot serve Kafka's directories. Give \
         Ottla an empty directory, and copy the topics from the running Kafka with `ottla link create` (docs/operations/migration.md)"
    ))
}

/// Kafka's vote is JSON.
pub(super) fn sign_of_vote<D: Disk>(disk: &D) -> io::Result<Option<&'static str>> {
    let is_kafkas = read_file(disk, ELECTION_FILE)?.is_some_and(|vote| vote.starts_with(b"{"));
    Ok(is_kafkas.then_some("its quorum-state is Kafka's"))
}

/// The sign that Apache Kafka wrote a directory, if there is one. Both write the same fields into `meta.properties`; but
/// Kafka's vote is JSON, and before Ottla has voted there is nothing but that file, as Ottla prints it. Kafka may keep its
/// metadata elsewhere (`metadata.log.dir`), or in ZooKeeper.
fn sign_of_kafka<D: Disk>(
    disk: &D,
    text: &str,
    values: &BTreeMap<String, String>,
) -> io::Result<Option<&'static str>> {
    if values.contains_key("broker.id") {
        return Ok(Some("meta.properties has a broker.id"));
    }
    if let Some(sign) = sign_of_vote(disk)? {
        return Ok(Some(sign));
    }
    let has_voted = read_file(disk, ELECTION_FILE)?.is_some();
    let printed = || {
        let cluster = values.get("cluster.id").map(|id| ClusterId::from(id.as_str()));
        let id = values.get("directory.id")?.parse().ok()?;
        let node = values.get("node.id")?.parse().ok()?;
        Some(meta_properties(cluster.as_ref(), founder_of(values), NodeId(node), id))
    };
    let is_unfinished = values.get("version").is_some_and(|version| version == UNFINISHED);
    let is_ottlas = has_voted || is_unfinished || printed().as_deref() == Some(text);
    Ok((!is_ottlas).then_some("its meta.properties is Kafka's, and it has no Ottla metadata"))
}

/// Makes an empty directory this node's. A node of a cluster writes the cluster's id down when it has joined.
pub(crate) async fn format_directory<E: Env>(
    env: &E,
    disk: &E::Disk,
    topology: &Topology,
    given: Option<ClusterId>,
) -> Result<Directory, StartError> {
    let draw = || Uuid::from_random(|| env.random_u64());
    let cluster = topology.is_standalone.then(|| given.clone().unwrap_or_else(|| draw().into()));
    let directory = Directory {
        cluster: cluster.clone().or(given),
        is_kept: cluster.is_some(),
        founder: None,
        is_restored: false,
        id: draw(),
    };
    format(disk, meta_properties(cluster.as_ref(), None, topology.node, directory.id)).await?;
    Ok(directory)
}

/// Writes the files that every log directory has.
pub(super) async fn format<D: Disk>(disk: &D, meta: String) -> Result<(), StartError> {
    let written = async {
        replace_file(disk, META_FILE, meta.into()).await?;
        // The file is there from the beginning, so that a start knows whether somebody has removed it.
        replace_file(disk, checkpoint::LOG_START_FILE, checkpoint::print(&Offsets::new()).into()).await
    };
    written.await.map_err(|e| StartError::disk("formatting the log directory", e))
}

/// Makes a restored directory an original, wherever it was moved or copied since. It gets a new id: a second copy of it must not
/// have the vote of this one.
pub(crate) async fn adopt_restored<E: Env>(
    env: &E,
    disk: &E::Disk,
    node: NodeId,
    restored: Directory,
) -> Result<Directory, StartError> {
    mark_restored(disk).await?;
    let directory = Directory { id: Uuid::from_random(|| env.random_u64()), is_restored: false, ..restored };
    let text = meta_properties(directory.cluster.as_ref(), directory.founder, node, directory.id);
    let written = replace_file(disk, META_FILE, text.into()).await;
    written.map_err(|e| StartError::disk("writing meta.properties", e))?;
    Ok(directory)
}

/// Makes a restored directory an original, if all of it is there.
pub(super) async fn mark_restored<D: Disk>(disk: &D) -> Result<(), StartError> {
    let missing =
        missing_in_restored(disk).map_err(|e| StartError::disk("reading the restored directory", e))?;
    if let Some(name) = missing {
        return Err(StartError::Refused(format!(
            "log.dirs: the restored directory lacks {name}: wait until the copy is complete, or copy it \
             again"
        )));
    }
    original::mark(disk).await
}

/// Names something that the restore has written and the directory lacks. The checkpoints tell how long each log must be: without
/// them, a log that has not arrived would pass for an empty one.
fn missing_in_restored<D: Disk>(disk: &D) -> io::Result<Option<String>> {
    let mut named = Offsets::new();
    for file in [EPOCH_FILE, checkpoint::LOG_START_FILE, checkpoint::RECOVERY_POINT_FILE] {
        let Some(bytes) = read_file(disk, file)?.filter(|bytes| !bytes.is_empty()) else {
            return Ok(Some(file.to_owned()));
        };
        named.extend(str::from_utf8(&bytes).ok().and_then(checkpoint::parse).unwrap_or_default());
    }
    let mut logs = named.keys().map(|(topic, index)| directory(topic, *index));
    Ok(logs.find(|log| disk.list(log).unwrap_or_default().is_empty()))
}
