//! The text of `/metrics`: the broker's own counters, and what dashboards and alert rules for Kafka ask for, under the names that
//! they know.
//!
//! The leader alone tells of a partition, the active controller of the cluster, and the coordinator of a group: a sum over all
//! brokers counts nothing twice.

mod family;
mod groups;
mod health;
mod links;
pub(super) mod names;
mod queues;
mod security;
mod share_groups;
mod tiers;

use std::time::Duration;

use bytes::Bytes;
use ottla_core::{
    env::{Disk, Env, Usage, disk::Volume},
    types::{NodeId, PartitionId},
};

use self::family::{Family, label};
use crate::{broker::Broker, common::metrics::Scraped, storage::partition::traffic::TrafficCounts};

/// Within this time of the last answer everybody gets the same: a thousand scrapes at once cost as much as one.
const SAME_FOR: Duration = Duration::from_secs(1);
/// After so many partitions or offsets the other tasks of the core get their turn.
const AT_ONCE: usize = 200;
/// The longest turn of a task is told for so long: more than one server may scrape.
const HELD_FOR: Duration = Duration::from_secs(60);

/// All metrics, in Prometheus' text format.
pub(super) async fn scrape<E: Env>(broker: &Broker<E>) -> Bytes {
    let asked = broker.env.now();
    let mut last = broker.metrics.scraped.lock().await;
    let now = broker.env.now();
    if let Some(last) = last.as_ref().filter(|last| asked < last.at + SAME_FOR) {
        return last.text.clone();
    }
    let all = broker.replicas.all();
    broker.metrics.partitions.set(all.len() as i64);
    broker
        .metrics
        .partitions_offline
        .set(all.iter().filter(|p| p.is_offline() || p.lacks_records()).count() as i64);
    let mut text = broker.metrics.text();
    security::write(broker, &mut text);
    health::write(broker, &mut text);
    let usage = broker.env.usage().unwrap_or_default();
    let (before, counts) = (last.clone().unwrap_or_default(), &broker.quorum.counts);
    let stays = usage.held_max < before.held.0 && now.since(before.held.1) < HELD_FOR;
    let now = Scraped {
        at: now,
        text: Bytes::new(),
        cpu: usage.cpu,
        metadata_end: Some(broker.quorum.ends().0),
        commits: [counts.commits.get(), counts.commit_ns.get()],
        held: if stays { before.held } else { (usage.held_max, now) },
    };
    write_process(broker, &usage, &before, &now, &mut text);
    write_counts(broker, &mut text);
    // Dashboards count brokers by these series.
    if broker.settings.latest().config.list("process.roles").iter().any(|role| role == "broker") {
        write_partitions(broker, &mut text).await;
    }
    write_cluster(broker, &mut text);
    groups::write(broker, &mut text).await;
    share_groups::write(broker, &mut text).await;
    queues::write_leader(broker, &mut text);
    links::write(broker, &mut text).await;
    tiers::write(broker, &mut text).await;
    let text = Bytes::from(text);
    *last = Some(Scraped { text: text.clone(), at: broker.env.now(), ..now });
    text
}

/// The log directories. The series of a node with several have a `dir` label.
fn write_disks<E: Env>(broker: &Broker<E>, out: &mut String) {
    let mut size = Family::gauge("ottla_disk_size_bytes", "Size of the file system of a log directory");
    let mut free = Family::gauge("ottla_disk_free_bytes", "Free space on the file system of a log directory");
    let mut full = Family::gauge("ottla_disk_full", "1 while writes are rejected because the disk is full");
    let has_several = 1 < broker.replicas.dirs.len() + broker.replicas.unusable.len();
    for dir in broker.replicas.dirs.iter().filter(|dir| dir.is_online()) {
        let Ok(Volume { total_bytes, free_bytes, .. }) = dir.disk.volume() else { continue };
        let labels = if has_several { label("dir", &dir.path) } else { String::new() };
        size.add(&labels, total_bytes);
        free.add(&labels, free_bytes);
        full.add(&labels, u64::from(dir.room().is_full()));
    }
    [size, free, full].into_iter().for_each(|family| family.write(out));
}

/// The process, and what has changed since the last answer.
fn write_process<E: Env>(broker: &Broker<E>, usage: &Usage, last: &Scraped, now: &Scraped, out: &mut String) {
    let gauge = |name, help, value: u64| Family::gauge(name, help).with("", value);
    let mut connections =
        Family::gauge("kafka_server_socket_server_metrics_connection_count", "Open connections");
    for (listener, count) in broker.connections.by_listener() {
        connections.add(&label("listener", &listener), count);
    }
    connections.write(out);
    write_disks(broker, out);
    if *usage != Usage::default() {
        for family in [
            gauge("process_open_fds", "Open file descriptors", usage.open_files),
            gauge("process_resident_memory_bytes", "Resident memory", usage.resident_bytes),
            Family::counter("process_cpu_seconds_total", "CPU time used by the process")
                .with("", usage.cpu.as_secs_f64()),
            gauge(
                "kafka_server_kafkaserver_linux_disk_read_bytes",
                "Bytes read from disks",
                usage.read_bytes,
            ),
            gauge(
                "kafka_server_kafkaserver_linux_disk_write_bytes",
                "Bytes written to disks",
                usage.written_bytes,
            ),
        ] {
            family.write(out);
        }
    }
    let elapsed = now.at.since(last.at).as_secs_f64();
    let busy = now.cpu.saturating_sub(last.cpu).as_secs_f64() / elapsed / broker.env.cores() as f64;
    let idle = (1.0 - busy).clamp(0.0, 1.0);
    let rate =
        now.metadata_end.zip(last.metadata_end).map_or(0, |(now, last)| (now - last).max(0)) as f64 / elapsed;
    let [commits, commit_ns] = [0, 1].map(|at| (now.commits[at] - last.commits[at]) as f64);
    let [appended, fetched] = if broker.quorum.controller.is_active() { [rate, 0.0] } else { [0.0, rate] };
    for (name, help, value) in [
        (
            "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent",
            "Fraction of time that the cores are idle",
            idle,
        ),
        (
            "kafka_network_socketserver_networkprocessoravgidle_percent",
            "Fraction of time that the cores are idle",
            idle,
        ),
        ("kafka_server_raftmetrics_append_records_rate", "Metadata records appended per second", appended),
        ("kafka_server_raftmetrics_fetch_records_rate", "Metadata records fetched per second", fetched),
        (
            "kafka_server_raftmetrics_commit_latency_avg",
            "Metadata commit latency in milliseconds",
            commit_ns / 1e6 / commits.max(1.0),
        ),
        (
            "ottla_core_held_max_seconds",
            "Longest recent time that a task ran without yielding its core",
            now.held.0.as_secs_f64(),
        ),
    ] {
        Family::gauge(name, help).with("", value).write(out);
    }
}

/// The decisions of this controller, and the traffic of its listener.
fn write_counts<E: Env>(broker: &Broker<E>, out: &mut String) {
    let c = &broker.quorum.counts;
    #[rustfmt::skip]
    let counters = [
        ("ottla_leader_elections_total", "Partition leader changes", &c.elections),
        ("kafka_controller_controllerstats_uncleanleaderelections_total", "Unclean leader elections", &c.unclean_elections),
        ("kafka_server_replicamanager_isrshrinks_total", "Times that an in-sync replica set shrank", &c.in_sync_shrinks),
        ("kafka_server_replicamanager_isrexpands_total", "Times that an in-sync replica set expanded", &c.in_sync_expands),
        ("kafka_server_raftchannelmetrics_request_total", "Requests to this controller", &c.requests),
        ("kafka_server_raftchannelmetrics_response_total", "Responses from this controller", &c.responses),
        ("kafka_server_raftchannelmetrics_incoming_byte_total", "Bytes of requests to this controller", &c.incoming_bytes),
        ("kafka_server_raftchannelmetrics_outgoing_byte_total", "Bytes of responses from this controller", &c.outgoing_bytes),
    ];
    counters
        .into_iter()
        .for_each(|(name, help, count)| Family::counter(name, help).with("", count.get()).write(out));
    let is_lost = broker.quorum.lost_vote().or_else(|| broker.quorum.missing_vote()).is_some();
    Family::gauge("ottla_vote_lost", "1 if this controller should be a voter but is not")
        .with("", u8::from(is_lost))
        .write(out);
}

async fn write_partitions<E: Env>(broker: &Broker<E>, out: &mut String) {
    let image = broker.quorum.image();
    let gauge = Family::gauge;
    let mut sizes = gauge("kafka_log_log_size", "Size of the partition's log on this broker in bytes");
    let mut replicas = gauge("kafka_cluster_partition_replicascount", "Replicas");
    let mut under_min = gauge(
        "kafka_cluster_partition_underminisr",
        "1 if fewer than min.insync.replicas replicas are in sync",
    );
    let mut at_min =
        gauge("kafka_cluster_partition_atminisr", "1 if exactly min.insync.replicas replicas are in sync");
    let mut ends = gauge("kafka_topic_partition_current_offset", "Offset of the next record");
    let mut starts = gauge("kafka_topic_partition_oldest_offset", "Offset of the first record");
    let mut unstable = gauge(
        "kafka_cluster_partition_laststableoffsetlag",
        "Records hidden from read_committed consumers by an open transaction",
    );
    let mut in_sync = gauge("kafka_topic_partition_in_sync_replica", "Replicas in sync");
    let mut held = gauge("kafka_topic_partition_replicas", "Replicas");
    let mut leaders = gauge("kafka_topic_partition_leader", "Broker id of the partition leader");
    let mut preferred =
        gauge("kafka_topic_partition_leader_is_preferred", "1 if the preferred replica is the leader");
    let mut behind =
        gauge("kafka_topic_partition_under_replicated_partition", "1 if replicas are missing or not in sync");
    let mut producers = 0;
    let (mut led, mut led_behind, mut led_under_min) = (0, 0, 0);
    for (at, partition) in broker.replicas.all().iter().enumerate() {
        if (at + 1).is_multiple_of(AT_ONCE) {
            broker.env.yield_now().await;
        }
        let topic = partition.topic.as_str();
        let labels = format!("{},partition=\"{}\"", label("topic", topic), partition.index);
        sizes.add(&labels, partition.size_bytes());
        producers += partition.producer_count() as u64;
        let (id, counts) = (partition.id(), partition.traffic.counts());
        broker.replicas.node_wide().topic_traffic.lock().update(topic, id, counts);
        let known = image.topic_by_id(partition.topic_id);
        let Some((of, known)) = known.and_then(|t| Some((t, t.partition(partition.index)?))) else {
            continue;
        };
        if known.leader != Some(broker.node) {
            continue;
        }
        let min = image.min_in_sync(of, known.replicas.len() - known.adding.len());
        let is_behind = known.in_sync.len() < known.replicas.len();
        led += 1;
        led_behind += u64::from(is_behind);
        led_under_min += u64::from(known.in_sync.len() < min);
        replicas.add(&labels, known.replicas.len());
        under_min.add(&labels, u8::from(known.in_sync.len() < min));
        at_min.add(&labels, u8::from(known.in_sync.len() == min));
        in_sync.add(&labels, known.in_sync.len());
        held.add(&labels, known.replicas.len());
        leaders.add(&labels, broker.node.0);
        preferred.add(&labels, u8::from(known.replicas.first() == Some(&broker.node.0)));
        behind.add(&labels, u8::from(is_behind));
        if let Ok(positions) = partition.positions() {
            ends.add(&labels, positions.high_watermark);
            starts.add(&labels, positions.log_start);
            unstable.add(&labels, positions.high_watermark - positions.last_stable);
        }
    }
    for family in [
        sizes, replicas, under_min, at_min, ends, starts, unstable, in_sync, held, leaders, preferred, behind,
    ] {
        family.write(out);
    }
    for (name, help, value) in [
        (
            "kafka_server_replicamanager_partitioncount",
            "Partitions on this broker",
            broker.replicas.all().len() as u64,
        ),
        (
            "kafka_server_replicamanager_produceridcount",
            "Producer ids in memory, counted once for each replica",
            producers,
        ),
        ("kafka_server_replicamanager_leadercount", "Partitions that this broker leads", led),
        (
            "kafka_server_replicamanager_underreplicatedpartitions",
            "Under-replicated partitions that this broker leads",
            led_behind,
        ),
        (
            "kafka_server_replicamanager_underminisrpartitioncount",
            "Partitions that this broker leads with fewer than min.insync.replicas replicas in sync",
            led_under_min,
        ),
    ] {
        gauge(name, help).with("", value).write(out);
    }
    broker.env.yield_now().await;
    write_traffic(broker, out);
}

/// The traffic of clients: of this broker, and of each topic.
fn write_traffic<E: Env>(broker: &Broker<E>, out: &mut String) {
    type Count = fn(&TrafficCounts) -> u64;
    let counters: [(&'static str, &'static str, Count); 7] = [
        ("kafka_server_brokertopicmetrics_messagesin_total", "Records from producers", |c| c.records),
        ("kafka_server_brokertopicmetrics_bytesin_total", "Bytes from producers", |c| c.written_bytes),
        ("kafka_server_brokertopicmetrics_bytesout_total", "Bytes to consumers", |c| c.read_bytes),
        (
            "kafka_server_brokertopicmetrics_totalproducerequests_total",
            "Produce requests, by partition",
            |c| c.writes,
        ),
        ("kafka_server_brokertopicmetrics_totalfetchrequests_total", "Fetch requests, by partition", |c| {
            c.reads
        }),
        ("kafka_server_brokertopicmetrics_failedproducerequests_total", "Failed produce requests", |c| {
            c.refused_writes
        }),
        ("kafka_server_brokertopicmetrics_failedfetchrequests_total", "Failed fetch requests", |c| {
            c.refused_reads
        }),
    ];
    let (all, image) = (broker.replicas.node_wide().traffic.counts(), broker.quorum.image());
    let mut topics = broker.replicas.node_wide().topic_traffic.lock();
    let is_held = |id: &PartitionId| broker.replicas.find_by_id(id.topic, id.index).is_some();
    topics.retain(|topic| image.topic(topic).is_some(), is_held);
    for (name, help, count) in counters {
        let mut family = Family::counter(name, help).with("", count(&all));
        topics.topics().for_each(|(topic, counts)| family.add(&label("topic", topic), count(counts)));
        family.write(out);
    }
}

/// The cluster as the active controller sees it, and the controllers themselves.
fn write_cluster<E: Env>(broker: &Broker<E>, out: &mut String) {
    let (image, is_active) = (broker.quorum.image(), broker.quorum.controller.is_active());
    let gauge = |name, help, value: i64| Family::gauge(name, help).with("", value);
    let partitions = || image.topics().flat_map(|topic| &topic.partitions);
    let offline = if is_active { partitions().filter(|p| p.leader.is_none()).count() } else { 0 };
    let ((epoch, leader), (end, committed)) = (broker.quorum.leader(), broker.quorum.ends());
    let leader = leader.map_or(-1, |NodeId(leader)| leader.into());
    for family in [
        gauge(
            "kafka_controller_kafkacontroller_activecontrollercount",
            "1 on the active controller",
            is_active.into(),
        ),
        gauge(
            "kafka_controller_kafkacontroller_offlinepartitionscount",
            "Partitions without a leader, reported by the active controller",
            offline as i64,
        ),
        gauge(
            "kafka_log_logmanager_offlinelogdirectorycount",
            "Log directories that are offline",
            broker.replicas.directories().iter().filter(|dir| dir.state().is_offline()).count() as i64,
        ),
        gauge(
            "ottla_write_buffer_bytes",
            "Memory that holds batches until they are written to their segments",
            broker.replicas.node_wide().pool.used_bytes() as i64,
        ),
        gauge("kafka_server_raftmetrics_current_leader", "Controller, or -1", leader),
        gauge(
            "kafka_server_raftmetrics_current_vote",
            "Node that this one voted for, or -1",
            broker.quorum.vote(),
        ),
        gauge("kafka_server_raftmetrics_current_epoch", "Epoch of the controller", epoch.0.into()),
        gauge("kafka_server_raftmetrics_high_watermark", "High watermark of the metadata log", committed.0),
        gauge(
            "kafka_server_raftmetrics_log_end_offset",
            "End offset of the metadata log on this node",
            end.0,
        ),
        Family::gauge("kafka_server_raftmetrics_current_state", "Role of this node in the quorum").with(
            &["current_state", "state"]
                .map(|name| label(name, &broker.quorum.role().to_lowercase()))
                .join(","),
            1,
        ),
    ] {
        family.write(out);
    }
    if !is_active {
        return;
    }
    let mut brokers = Family::gauge("kafka_broker_info", "1 for each registered, unfenced broker");
    let mut count = 0;
    for broker in image.brokers().filter(|broker| !broker.is_fenced) {
        let address = broker.endpoints.first().map_or(String::new(), |e| format!("{}:{}", e.host, e.port));
        brokers.add(&format!("id=\"{}\",{}", broker.node.0, label("address", &address)), 1);
        count += 1;
    }
    let mut topics = Family::gauge("kafka_topic_partitions", "Partitions of the topic");
    image.topics().for_each(|topic| topics.add(&label("topic", topic.name.as_str()), topic.partitions.len()));
    for family in [gauge("kafka_brokers", "Registered, unfenced brokers", count), brokers, topics] {
        family.write(out);
    }
}
