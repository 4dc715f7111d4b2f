//! Writes the log directories of the new cluster.

use std::{collections::BTreeMap, future::poll_fn, io};

use bytes::{Bytes, BytesMut};
use ottla_core::record::batch::batches;
use ottla_core::{
    collect::CollectTree,
    config::{BrokerConfig, is_tiered, print_property},
    controller::{
        TopicImage,
        restore::{Copies, NewCluster, restore, skip_producer_ids},
        snapshot,
    },
    env::{
        Disk, Env,
        disk::{read_file, replace_file},
    },
    log::late_arrivals::Arrival,
    log::{
        Log,
        checkpoint::Offsets,
        journal::Recovered,
        local_start::{LOCAL_START_FILE, LocalStart},
    },
    raft::{LogEnd, Membership},
    record::{BatchBuilder, Codec},
    types::{
        BrokerEpoch, ClusterId, LeaderEpoch, NodeId, Offset, PartitionId, PartitionIndex, Timestamp, Uuid,
    },
};

use super::plan::PartitionPlan;
use super::{Options, metadata::partitions_of, plan::Plan, publish::LocalStarts};
use crate::remote::bucket::BucketError;
use crate::remote::bucket::{Bucket, SCANNED_BLOCKS};
use crate::{
    common::{
        StartError,
        files::{LOCK_FILE, META_FILE},
    },
    node::{
        directory::{RESTORED, UNFINISHED, founder_of, is_blank, meta_properties, parse_meta},
        restore::{Source, UNFINISHED_CLUSTER, refused, step},
    },
    storage::{
        original,
        replicas::{PARTITION_FILE, directory, metadata_file},
    },
};

/// Names the new founder in `meta.properties` while a directory is being restored from a bucket. Such a directory has
/// nothing but what this command wrote, so another run may empty it.
const UNFINISHED_FOUNDER: &str = "restore.founder";
/// Where the new metadata log begins, and the broker epoch that marks the restored directories.
const FIRST_SNAPSHOT: LogEnd = LogEnd { epoch: LeaderEpoch(1), offset: Offset(2) };
const MARK: BrokerEpoch = BrokerEpoch(1);
/// A batch of group offsets or schemas ends before it exceeds this size.
const BATCH_BYTES: usize = 256 << 10;

/// The directories, which are empty or were left by an interrupted run.
pub(super) struct Directories<D: Disk> {
    disks: Vec<(String, D)>,
    cluster: ClusterId,
    pub(super) founder: Uuid,
}

/// The directories while they are being restored.
pub(super) struct Locked<D: Disk> {
    nodes: Vec<Source<D>>,
    pub(super) cluster: ClusterId,
    pub(super) founder: Uuid,
}

/// What a new replica holds.
#[derive(Default)]
struct Content<'a> {
    local_start: Option<&'a LocalStart>,
    batches: Vec<Bytes>,
    /// The records of a topic without tiering, which go back to the disk.
    download: Option<&'a PartitionPlan>,
}

impl<D: Disk> Directories<D> {
    /// Checks the directories without changing them. The new cluster keeps the identity of an interrupted run.
    pub(super) fn inspect<E: Env<Disk = D>>(
        env: &E,
        options: &Options,
    ) -> Result<Directories<D>, StartError> {
        let (mut disks, mut used) = (Vec::new(), Vec::new());
        for path in &options.dirs {
            let disk = step("opening the log directory", path, env.open_disk(path))?;
            if !is_blank(&list(&disk, path)?) {
                let file = step("reading meta.properties", path, read_file(&disk, META_FILE))?;
                used.push((path, file.and_then(|file| parse_meta(&file)).unwrap_or_default()));
            }
            disks.push((path.clone(), disk));
        }
        let unfinished = used.iter().find_map(|(_, values)| {
            let founder: Uuid = values.get(UNFINISHED_FOUNDER)?.parse().ok()?;
            Some((ClusterId::from(values.get(UNFINISHED_CLUSTER)?.as_str()), founder))
        });
        for (path, values) in &used {
            // The last step may have been interrupted between two directories.
            let is_sibling = values.contains_key(RESTORED)
                && unfinished.as_ref().is_some_and(|(_, founder)| founder_of(values) == Some(*founder));
            if !values.contains_key(UNFINISHED_FOUNDER) && !is_sibling {
                return refused(format!("--dir: {path} is not empty: specify an empty or a new directory"));
            }
        }
        let draw = || Uuid::from_random(|| env.random_u64());
        let (cluster, founder) = unfinished.unwrap_or_else(|| (draw().into(), draw()));
        Ok(Directories { disks, cluster: options.cluster.clone().unwrap_or(cluster), founder })
    }

    /// Locks the directories, marks them as unfinished, and removes what an interrupted run has written.
    pub(super) async fn begin(self, nodes: &[i32]) -> Result<Locked<D>, StartError> {
        let Directories { disks, cluster, founder } = self;
        for (path, disk) in &disks {
            disk.lock(LOCK_FILE).map_err(|e| match e.kind() {
                io::ErrorKind::WouldBlock => StartError::Refused(format!(
                    "--dir: {path} is in use by another process, or is specified twice"
                )),
                _ => StartError::disk(&format!("locking {path}"), e),
            })?;
        }
        let mut sources = Vec::new();
        for ((path, disk), node) in disks.into_iter().zip(nodes) {
            let (names, new) =
                (list(&disk, &path)?, print_property(UNFINISHED_CLUSTER, &cluster.to_string()));
            if !is_blank(&names) {
                // Somebody may have used the directory since it was inspected.
                let file = step("reading meta.properties", &path, read_file(&disk, META_FILE))?;
                let values = file.and_then(|file| parse_meta(&file)).unwrap_or_default();
                if !values.contains_key(UNFINISHED_FOUNDER) && !values.contains_key(RESTORED) {
                    return refused(format!("--dir: {path} is no longer empty: specify another directory"));
                }
            }
            let marked =
                format!("version={UNFINISHED}\nnode.id={node}\n{new}{UNFINISHED_FOUNDER}={founder}\n");
            step("writing meta.properties", &path, replace_file(&disk, META_FILE, marked.into()).await)?;
            for name in
                names.iter().filter(|name| *name != META_FILE && !is_blank(std::slice::from_ref(name)))
            {
                step("removing what an earlier run has written", &path, disk.remove(name))?;
            }
            sources.push(empty_source(path, disk, NodeId(*node)));
        }
        Ok(Locked { nodes: sources, cluster, founder })
    }
}

impl<D: Disk> Locked<D> {
    /// Writes the logs and the metadata, and makes the directories usable.
    pub(super) async fn finish<E: Env<Disk = D>>(
        &mut self,
        env: &E,
        config: &BrokerConfig,
        plan: &Plan,
        starts: &LocalStarts,
        bucket: &Bucket<E>,
    ) -> Result<(), StartError> {
        let mut image = plan.image.clone();
        image.replay(&skip_producer_ids(&image, env.random_u64()));
        let config = config.changed([image.broker_configs(None)]).0;
        let mut copies = Copies::new();
        let now = env.wall();
        for (id, content) in contents(plan, starts, now)? {
            let topic = image.topic_by_id(id.topic).expect("the plan has only partitions of its metadata");
            let replicas = &topic.partitions[id.index.0 as usize].replicas;
            for node in &mut self.nodes {
                if replicas.contains(&node.node.0) {
                    let end = write_log(env, &config, node, (topic, id.index), &content, bucket, now).await?;
                    copies.entry(id).or_default().insert(node.node.0, end);
                }
            }
        }
        let new = NewCluster {
            id: self.cluster.clone(),
            founder: self.founder,
            epoch: MARK,
            renews_epochs_at: None,
        };
        let (restored, _) = restore(&image, &new, &plan.nodes.iter().copied().collect_tree(), &copies);
        let bytes = snapshot::write(&restored, &Membership::default(), FIRST_SNAPSHOT, env.wall());
        for node in &self.nodes {
            step("writing the metadata", &node.path, node.give_metadata(FIRST_SNAPSHOT, &bytes, MARK).await)?;
            original::mark(&node.disk).await?;
        }
        for node in &self.nodes {
            let id = Uuid::from_random(|| env.random_u64());
            let text = meta_properties(Some(&self.cluster), Some(self.founder), node.node, id)
                + &print_property(RESTORED, "true");
            node.write_meta(text).await?;
        }
        Ok(())
    }
}

fn list<D: Disk>(disk: &D, path: &str) -> Result<Vec<String>, StartError> {
    match disk.list("") {
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        listed => step("listing the log directory", path, listed),
    }
}

fn empty_source<D: Disk>(path: String, disk: D, node: NodeId) -> Source<D> {
    Source {
        path,
        disk,
        node,
        secondary: None,
        cluster: None,
        founder: None,
        unfinished: None,
        log_starts: Offsets::new(),
        recovery_points: Offsets::new(),
        states: Default::default(),
        journal: Recovered::default(),
        kept_starts: Offsets::new(),
        kept_points: Offsets::new(),
        quorum_epoch: LeaderEpoch(0),
        metadata_end: Offset(0),
        broker_epoch: BrokerEpoch::NONE,
    }
}

/// What every partition holds. Empty ones get a log too, since electing a replica without one counts as unclean.
fn contents<'a>(
    plan: &'a Plan,
    starts: &'a LocalStarts,
    now: Timestamp,
) -> Result<BTreeMap<PartitionId, Content<'a>>, StartError> {
    let all = plan.image.topics().flat_map(partitions_of);
    let mut contents: BTreeMap<_, _> = all.map(|id| (id, Content::default())).collect_tree();
    for (id, start) in starts.iter().filter(|(_, start)| Offset(0) < start.offset) {
        let content = contents.entry(*id).or_default();
        if start.log_start == start.offset
            || plan.image.topic_by_id(id.topic).is_some_and(|topic| is_tiered(&topic.configs))
        {
            content.local_start = Some(start);
        } else {
            content.download = plan.partitions.get(id);
        }
    }
    for (id, records) in plan.groups.records(&plan.image, now)? {
        let mut batches = Batches::default();
        for (key, value) in records {
            batches.push(now.0, key.as_deref(), value.as_deref());
        }
        contents.entry(id).or_default().batches = batches.finish();
    }
    if let Some(topic) =
        plan.image.topic(&plan.catalog.schemas_topic).filter(|topic| !is_tiered(&topic.configs))
    {
        let mut batches = Batches::default();
        for record in &plan.catalog.schemas {
            batches.push(record.timestamp, Some(&record.key), record.value.as_deref());
        }
        let id = PartitionId { topic: topic.id, index: PartitionIndex(0) };
        contents.entry(id).or_default().batches = batches.finish();
    }
    Ok(contents)
}

/// Packs records into batches.
#[derive(Default)]
struct Batches {
    full: Vec<Bytes>,
    open: Option<BatchBuilder>,
}

impl Batches {
    fn push(&mut self, timestamp: i64, key: Option<&[u8]>, value: Option<&[u8]>) {
        let full =
            self.open.take_if(|open| BATCH_BYTES < open.size() + BatchBuilder::size_of(key, value, &[]));
        self.full.extend(full.map(|batch| batch.build()));
        self.open.get_or_insert_with(|| BatchBuilder::new(Codec::None)).push(timestamp, key, value, &[]);
    }

    fn finish(mut self) -> Vec<Bytes> {
        self.full.extend(self.open.map(|batch| batch.build()));
        self.full
    }
}

/// Writes one replica. All replicas of a partition get the same batches, in the epoch that the plan has reserved.
async fn write_log<E: Env>(
    env: &E,
    config: &BrokerConfig,
    node: &mut Source<E::Disk>,
    (topic, index): (&TopicImage, PartitionIndex),
    content: &Content<'_>,
    bucket: &Bucket<E>,
    now: Timestamp,
) -> Result<LogEnd, StartError> {
    let (name, path) = (topic.name.as_str(), node.path.clone());
    let (dir, key) = (directory(name, index), (name.to_owned(), index));
    let doing = format!("writing {dir}");
    let (log_start, offset) =
        content.local_start.map_or((Offset(0), Offset(0)), |start| (start.log_start, start.offset));
    step(
        &doing,
        &path,
        Log::create(node.disk.clone(), &dir, config.log_config(&topic.configs), offset, now).map(drop),
    )?;
    let id_file = format!("{dir}/{PARTITION_FILE}");
    step(&doing, &path, replace_file(&node.disk, &id_file, metadata_file(topic.id).into()).await)?;
    if let Some(start) = content.local_start.filter(|_| log_start < offset) {
        let file = format!("{dir}/{LOCAL_START_FILE}");
        step(&doing, &path, replace_file(&node.disk, &file, start.to_file().into()).await)?;
    }
    node.log_starts.insert(key.clone(), log_start);
    let opened = node.open_log(env, config, name, index, (&topic.configs, LeaderEpoch(0)), false);
    let (mut log, _) =
        opened.map_err(|why| StartError::Refused(format!("{path}/{dir} cannot be opened: {why}")))?;
    let epoch = topic.partitions[index.0 as usize].leader_epoch;
    if let Some(plan) = content.download {
        let id = PartitionId { topic: topic.id, index };
        download(bucket, id, plan, &mut log, now)
            .await
            .map_err(|why| StartError::Refused(match why.downcast_ref::<BucketError>().filter(|error| error.is_loss()) {
Some(error) => format!("{doing} failed: {}. Put an intact copy there, or delete that object to give its records up. Then run this \
                     command again", error.cause()),
None => format!("{doing} in {path} failed: {why}"),
}))?;
    }
    // The coordinators of the transactions that are open at the end are gone, and so are their other partitions' records.
    step(&doing, &path, log.abort_open(epoch, now))?;
    for batch in &content.batches {
        step(&doing, &path, log.stage(BytesMut::from(&batch[..]), epoch, now))?;
    }
    step(&doing, &path, log.submit())?;
    step(&doing, &path, poll_fn(|cx| log.poll_writes(cx)).await)?;
    node.keep(key, &mut log).await
}

/// Fills an empty log with a partition's restored records.
async fn download<E: Env>(
    bucket: &Bucket<E>,
    id: PartitionId,
    plan: &PartitionPlan,
    log: &mut Log<E::Disk>,
    now: Timestamp,
) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
    let offsets = &plan.offsets;
    for entry in &plan.uploads.entries {
        if entry.end <= offsets.start || offsets.end <= entry.start {
            continue;
        }
        for blocks in bucket.index(id, entry).await?.blocks.chunks(SCANNED_BLOCKS) {
            let records = bucket.blocks(id, entry, blocks).await?;
            for (at, batch) in batches(&records) {
                if !offsets.contains(&batch.last_offset()) {
                    continue;
                }
                if log.log_end() == Offset(0) && (Offset(1)..=offsets.start).contains(&batch.base_offset()) {
                    log.restart_at(batch.base_offset(), now)?;
                }
                let staged = log.stage_fetched(
                    records.slice(at..at + batch.size().unwrap_or(0)),
                    batch.leader_epoch(),
                    now,
                )?;
                staged.map_err(|why| {
                    format!("the uploaded batch at offset {} does not fit ({why:?})", batch.base_offset())
                })?;
                if let Some(at) = entry.arrived_at {
                    log.note_late_arrival(batch.base_offset(), Arrival::at(at));
                }
            }
            log.submit()?;
            poll_fn(|cx| log.poll_writes(cx)).await?;
            log.close_idle();
        }
    }
    if log.log_end() != offsets.end {
        return Err(
            format!("the uploaded batches end at offset {}, before {}", log.log_end(), offsets.end).into()
        );
    }
    log.advance_start(offsets.start);
    Ok(())
}
