//! A link follows a topic while both clusters crash and are cut off. In two of three runs the source also loses the end of a
//! log in an unclean election, and in the others its topic may be compacted. Then the link is resynced and promoted.
//!
//! That is the workload of one seed in three. The others have an [`operator`].

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::join;
use ottla_client::{
    ClientError, ErrorCode,
    link::{Link, LinkStatus, State, settings},
};
use ottla_core::env::Env;
use ottla_sim::{Crash, SimEnv, World};

use super::{Clusters, FAULTS_LAST, GROUP, PARTITIONS, TOPIC, operator, producers};
use crate::{
    Counts, Scenario,
    cluster::insist,
    logs::{Record, read},
};

pub(crate) const SCENARIO: Scenario = Scenario {
    name: "link",
    about: "a linked topic is a prefix of its source, or the link has stopped and says why, whatever an operator does",
    bugs: &["link/trusts-the-source", "link/keeps-foreign-producers", "link/misses-tombstones"],
    unconverted: Some(|world| Box::pin(main(world))),
    ..crate::DEFAULT
};

const UNCLEAN: [(&str, &str); 2] = [("unclean.leader.election.enable", "true"), ("min.insync.replicas", "1")];
const COMPACTED: [(&str, &str); 3] =
    [("cleanup.policy", "compact"), ("segment.ms", "1000"), ("min.cleanable.dirty.ratio", "0.01")];
/// Why a link stops if the source has compacted the start of a transaction that is still open in the copy.
const LOST_MARKER: &str = "may have removed the marker";
/// The time from the crash of a follower until its leader has lost records.
const ELECTION_LASTS: Duration = Duration::from_secs(20);

struct Run {
    clusters: Clusters,
    link: Link<SimEnv>,
    is_compacted: bool,
}

async fn main(world: World) -> Result<Counts, String> {
    if 0 < world.draws("workload").below(3) {
        return operator::link::main(world).await;
    }
    let mut draws = world.draws("link");
    let (is_unclean, is_compacted, is_forced) =
        (0 < draws.below(3), draws.below(2) == 0, draws.below(3) == 0);
    let is_compacted = is_compacted && !is_unclean;
    let configs: &[_] = if is_unclean {
        &UNCLEAN
    } else if is_compacted {
        &COMPACTED
    } else {
        &[]
    };
    let clusters = Clusters::start(&world, if is_unclean { 2 } else { 3 }, configs).await?;
    let run = Run { link: Link::new(clusters.target.clone(), "old"), clusters, is_compacted };
    let Clusters { env, processes, source, .. } = &run.clusters;
    let given = [(settings::SOURCE, "s1,s2,s3"), (settings::TOPICS, TOPIC)]
        .map(|(name, value)| (name.into(), value.into()))
        .into();
    insist(env, "creating the link", || run.link.create(&given)).await?;

    let end = env.now() + FAULTS_LAST + if is_unclean { ELECTION_LASTS } else { Duration::ZERO };
    let faults = async {
        let first = processes.disturb(FAULTS_LAST / 2).await;
        if is_unclean {
            run.elect_uncleanly(&world).await?;
        }
        Ok::<_, String>(first + processes.disturb(FAULTS_LAST / 2).await)
    };
    let faults = join(faults, producers::run(source, end)).await.0?;
    insist(env, "ending the last transaction", || producers::begin(source)).await?;

    let stopped = run.check_prefix().await?;
    if let Some(partition) = stopped.iter().find(|problem| !is_unclean && !problem.contains(LOST_MARKER)) {
        return Err(format!("the link has stopped although the source has lost nothing: {partition:?}"));
    }
    if !stopped.is_empty() {
        run.resync().await?;
        if let Some(partition) = run.check_prefix().await?.first() {
            return Err(format!("the link stays stopped after a resync: {partition:?}"));
        }
    }
    if is_forced {
        run.promote_by_force().await?
    } else {
        run.promote().await?
    }
    let records = run.check_writable().await?;
    Ok(Counts::from([
        ("faults", faults),
        ("records", records),
        ("unclean elections", is_unclean.into()),
        ("stopped partitions", stopped.len() as u64),
        ("compacted", is_compacted.into()),
        ("forced promotions", is_forced.into()),
    ]))
}

impl Run {
    /// Lets the leader of partition 0 write alone for a while, and then has its follower lead.
    async fn elect_uncleanly(&self, world: &World) -> Result<(), String> {
        let Clusters { processes, source, .. } = &self.clusters;
        let replicas = async || {
            let described = source.describe_topics(Some(&[TOPIC])).await.map_err(|e| e.to_string())?;
            let partition = described.topics[0]
                .partitions
                .iter()
                .find(|p| p.partition_index == 0 && 0 < p.leader_id)
                .ok_or("no leader")?;
            let follower = partition
                .replica_nodes
                .iter()
                .find(|node| **node != partition.leader_id)
                .ok_or("no follower")?;
            Ok([partition.leader_id, *follower].map(|node| format!("s{node}")))
        };
        let [leader, follower] = self.clusters.eventually(replicas).await?;
        world.crash(&follower, Crash::Process).await;
        world.sleep(ELECTION_LASTS * 2 / 5).await;
        world.crash(&leader, Crash::Process).await;
        processes.boot(&follower);
        world.sleep(ELECTION_LASTS * 3 / 5).await;
        processes.boot(&leader);
        Ok(())
    }

    /// Waits until each partition has caught up or stopped.
    async fn settled(&self) -> Result<LinkStatus, String> {
        let check = async || {
            let status = self.link.status().await.map_err(|e| e.to_string())?;
            for index in 0..PARTITIONS {
                let partition =
                    status.partitions.get(&(TOPIC.into(), index)).ok_or("the status lacks a partition")?;
                let end =
                    self.clusters.source.list_offset(TOPIC, index, -1).await.map_err(|e| e.to_string())?;
                match State::of(partition) {
                    State::Following if partition.end_offset == end => {}
                    State::Diverged if partition.source_end_offset == end => {}
                    _ => return Err(format!("the source ends at {end}: {partition:?}")),
                }
            }
            Ok(status)
        };
        self.clusters.eventually(check).await
    }

    /// Compares the partitions that follow with the source, and returns the problems of the others.
    async fn check_prefix(&self) -> Result<Vec<String>, String> {
        // A stop that was a false alarm ends with the next attempt.
        self.clusters.env.sleep(Duration::from_secs(12)).await;
        let (status, mut stopped) = (self.settled().await?, Vec::new());
        for partition in status.partitions.values() {
            if State::of(partition) == State::Following {
                self.compare(partition.index).await?;
            } else if partition.problem.contains(LOST_MARKER) {
                self.check_compacted(partition.index, partition.open_since).await?;
                stopped.push(partition.problem.to_string());
            } else if [partition.end_offset, partition.source_end_offset]
                .iter()
                .all(|end| partition.problem.contains(&format!(" {end}")))
            {
                stopped.push(partition.problem.to_string());
            } else {
                return Err(format!("the problem does not name both offsets: {partition:?}"));
            }
        }
        Ok(stopped)
    }

    async fn check_compacted(&self, index: i32, offset: i64) -> Result<(), String> {
        let log =
            self.clusters.eventually(async || read(&self.clusters.source, TOPIC, index, false).await).await?;
        if !self.is_compacted || offset < 0 || log.iter().any(|record| record.offset == offset) {
            return Err(format!(
                "partition {index} blames compaction, which has not removed offset {offset}"
            ));
        }
        Ok(())
    }

    async fn compare(&self, index: i32) -> Result<(), String> {
        let Clusters { source, target, .. } = &self.clusters;
        for read_committed in [true, false] {
            let both = async || {
                Ok([
                    read(source, TOPIC, index, read_committed).await?,
                    read(target, TOPIC, index, read_committed).await?,
                ])
            };
            let mut logs = self.clusters.eventually(both).await?;
            if self.is_compacted {
                // Each side compacts on its own, so only the latest committed value of each key is comparable.
                let latest = |log: Vec<Record>| {
                    log.into_iter()
                        .filter(|_| read_committed)
                        .map(|r| (r.key.clone(), r))
                        .collect::<BTreeMap<_, _>>()
                };
                logs = logs.map(|log| latest(log).into_values().collect());
            }
            if let Some(at) =
                (0..logs[0].len().max(logs[1].len())).find(|at| logs[0].get(*at) != logs[1].get(*at))
            {
                return Err(format!(
                    "partition {index} follows, but the source has {:.300} where it has {:.300}",
                    format!("{:?}", logs[0].get(at)),
                    format!("{:?}", logs[1].get(at))
                ));
            }
        }
        let place = (TOPIC.into(), index);
        match insist(&self.clusters.env, "verifying", || self.link.verify(&place)).await? {
            verified if verified.differs_at.is_some() || verified.digests[0] != verified.digests[1] => {
                Err(format!("verify finds a difference in equal logs: {verified:?}"))
            }
            _ => Ok(()),
        }
    }

    async fn resync(&self) -> Result<(), String> {
        let resync = async || {
            let mut decisions = Vec::new();
            for partition in
                self.link.status().await?.partitions.into_values().filter(|p| State::of(p) == State::Diverged)
            {
                let offset = self.link.resync_offset(&partition).await?;
                decisions.push((partition, offset));
            }
            self.link.resync(&decisions).await
        };
        insist(&self.clusters.env, "resyncing", resync).await?;
        // The truncation must survive whatever strikes right after it.
        self.clusters.processes.disturb(Duration::from_secs(1)).await;
        Ok(())
    }

    async fn promote(&self) -> Result<(), String> {
        let (Clusters { env, source, target, .. }, topics) = (&self.clusters, [TOPIC.into()]);
        let refused = producers::create(target).deliver(producers::record(env)).await;
        if !matches!(refused, Err(ClientError::Broker(ErrorCode::PolicyViolation, _))) {
            return Err(format!("a linked topic is not read-only: {refused:?}"));
        }
        insist(env, "committing", || producers::commit(source, 0)).await?;
        insist(env, "promoting", || self.link.promote(&topics, Duration::from_secs(10), |_| {})).await?;
        let theirs = insist(env, "fetching offsets", || source.committed(GROUP)).await?;
        match insist(env, "fetching offsets", || target.committed(GROUP)).await? {
            ours if ours == theirs => Ok(()),
            ours => {
                Err(format!("the group is at {theirs:?} in the source, and at {ours:?} after the promotion"))
            }
        }
    }

    /// Promotes while a transaction is open.
    async fn promote_by_force(&self) -> Result<(), String> {
        let (Clusters { env, source, .. }, topics) = (&self.clusters, [TOPIC.into()]);
        let mut producer = insist(env, "opening a transaction", || producers::begin(source)).await?;
        producer.begin().map_err(|e| e.to_string())?;
        _ = producer.post(producers::record(env)).await.await;
        self.settled().await?;
        insist(env, "promoting", || self.link.promote_now(&topics)).await
    }

    /// After a promotion and more faults, no producer of the source is left to be confused with a new one, and no transaction
    /// is open. Returns the number of committed records.
    async fn check_writable(&self) -> Result<u64, String> {
        let Clusters { env, target, processes, .. } = &self.clusters;
        processes.disturb(Duration::from_secs(2)).await;
        let mut count = 0;
        for index in 0..PARTITIONS {
            count +=
                self.clusters.eventually(async || read(target, TOPIC, index, true).await).await?.len() as u64;
            if let Some(left) =
                insist(env, "describing producers", || target.describe_producers(TOPIC, index)).await?.first()
            {
                return Err(format!("partition {index} remembers a producer of the source: {left:?}"));
            }
        }
        let (producer, record) = (producers::create(target), producers::record(env));
        let written = insist(env, "writing after the promotion", || producer.deliver(record.clone())).await?;
        let log =
            self.clusters.eventually(async || read(target, TOPIC, written.partition, true).await).await?;
        match log.last() {
            Some(last) if (last.offset, &last.value) == (written.offset, &record.value) => Ok(count),
            last => Err(format!("a record was acknowledged at {written:?}, but the log ends with {last:?}")),
        }
    }
}
