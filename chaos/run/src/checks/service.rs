//! Checks that clients are served during a fault, as long as enough nodes are healthy.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use ottla_broker::inspect::QuorumView;
use ottla_chaos_check::Violation;
use ottla_core::{
    collect::CollectTree,
    controller::{Image, PartitionImage, TopicImage},
    types::PartitionIndex,
};

use super::{
    Checker,
    deadlines::awaits_manifest,
    probes::Probe,
    steady::{LeaderSearch, SteadyPartitions},
};
use crate::{
    cluster::Cluster,
    common::hosts::{client_name, name, reader_name},
    excuses::{DiskFault, Elections, Relaxed},
    plan::{Oracle, Plan, Topic},
    workloads::{group::MemberEvent, operator::SIDE_TOPIC, readers::Observation, shared},
};

/// How often progress is sampled.
const SAMPLE: Duration = Duration::from_millis(250);

/// The progress of the clients.
#[derive(Default)]
pub(crate) struct Service {
    sampled: Duration,
    /// The time since which clients must be served: no fault has begun or ended, and enough nodes have been
    /// healthy.
    owed_since: Duration,
    partitions: SteadyPartitions,
    /// Each client's successes, and when the last one was seen.
    progress: BTreeMap<String, (u64, Duration)>,
    /// When the leader of each producer's partition last waited for a faulty object store.
    held_by_store: BTreeMap<String, Duration>,
}

impl Checker<'_> {
    /// Counts the successes of every client, by a name for messages. Readers and the group count for each partition.
    pub(crate) fn progress(&self) -> BTreeMap<String, u64> {
        let (plan, mut progress) = (self.plan, self.clients.notebook.notes().progress.clone());
        for (at, history) in self.clients.histories.iter().enumerate() {
            progress.insert(client_name(at), history.lock().acknowledged());
        }
        let mut count_reads = |client: &str, partitions: &mut dyn Iterator<Item = i32>| {
            let mut counts = vec![0; plan.partitions as usize];
            partitions.for_each(|partition| counts[partition as usize] += 1);
            progress.extend(
                counts
                    .into_iter()
                    .enumerate()
                    .map(|(at, count)| (format!("{client} in history-{at}"), count)),
            );
        };
        for (at, saw) in self.clients.readings.iter().enumerate() {
            let partition = |saw: &Observation| {
                if let Observation::Record(partition, ..) = saw { Some(*partition) } else { None }
            };
            count_reads(&reader_name(at), &mut saw.lock().iter().filter_map(partition));
        }
        let group = self.clients.group.lock();
        if !plan.members.is_empty() {
            let partition = |(_, event): &(usize, MemberEvent)| {
                if let MemberEvent::Read((_, index), _) = event { Some(*index) } else { None }
            };
            count_reads("the group", &mut group.iter().filter_map(partition));
            // Others commit too rarely for any bound.
            if plan.members.iter().all(|member| member.commits_one_in * member.work_ms <= 2_000) {
                let commits =
                    group.iter().filter(|(_, event)| matches!(event, MemberEvent::Committed(_))).count();
                progress.insert("the group's committer".into(), commits as u64);
            }
        }
        let transactions = self.clients.transactions.lock();
        for at in 0..plan.writers() {
            let start = format!("{}{at}-", if at < plan.transactional { 't' } else { 'z' });
            let committed = transactions.iter().filter(|written| written.is_committed == Some(true));
            let own = committed
                .filter(|written| written.records.iter().any(|(_, value)| value.starts_with(&start)));
            progress.insert(format!("t{at}"), own.count() as u64);
        }
        progress
    }

    /// Restarts the deadlines that depend on these nodes, because a fault begins or ends there.
    pub(crate) fn disturb(&mut self, nodes: &[usize]) {
        self.service.owed_since = self.world.elapsed();
        self.service.partitions.disturb(nodes);
        self.deadlines.restart();
    }

    /// The unclean elections so far.
    pub(crate) fn elections(&self) -> Elections {
        self.watch.lock().excuses.elections.clone()
    }

    pub(crate) fn is_damaged(&self, node: i32, topic: &TopicImage, index: PartitionIndex) -> bool {
        self.watch.lock().excuses.disks.is_damaged(node as usize, &format!("{}-{index}", topic.name))
    }

    /// Whether the only fault is that one node is cut off from the other nodes. All of them respond to clients then.
    fn is_one_node_isolated(&self, cluster: &Cluster<'_>, healthy: &BTreeSet<usize>) -> bool {
        let outages = &cluster.outages;
        let others: Vec<usize> =
            cluster.members().into_iter().filter(|node| !healthy.contains(node)).collect();
        let &[node] = others.as_slice() else { return false };
        let is_node = |host: &String| (1..=self.plan.nodes).any(|node| name(node) == *host);
        let serves = cluster.nodes[node].served.lock().is_some();
        serves
            && !outages.held.contains(&node)
            && !outages.slow.contains(&node)
            && !self.watch.lock().excuses.disks.is_faulty(node)
            && outages.blocks.iter().any(|(_, count)| *count > 0)
            && outages.blocks.iter().all(|((from, to), count)| *count == 0 || is_node(from) && is_node(to))
    }

    /// Whether a partition works without the controller: its in-sync replicas are healthy, and reach their leader.
    pub(super) fn is_self_sufficient(
        cluster: &Cluster<'_>,
        healthy: &BTreeSet<usize>,
        partition: &PartitionImage,
    ) -> bool {
        let Some(leader) = partition.leader.map(|leader| name(leader.0 as usize)) else { return false };
        partition.in_sync.iter().map(|node| *node as usize).all(|node| {
            let host = name(node);
            healthy.contains(&node)
                && !cluster.outages.is_blocked(&host, &leader)
                && !cluster.outages.is_blocked(&leader, &host)
        })
    }

    /// Why the cluster as a whole need not make progress now. Self-sufficient partitions still must.
    pub(super) fn excuse_of_progress(&self, cluster: &Cluster<'_>, now: Duration) -> Option<Relaxed> {
        /// A cluster without faults is serving by this time.
        const STARTED: Duration = Duration::from_secs(3);
        if !cluster.outages.disrupted.is_empty() {
            return Some(Relaxed::HeldUp);
        }
        (now > STARTED && self.healthy_quorum(cluster).is_none()).then_some(Relaxed::NoQuorum)
    }

    /// UNSERVED: a partition whose leader and in-sync replicas are healthy serves its producer, whatever fails elsewhere.
    fn check_partitions(&mut self, cluster: &Cluster<'_>, now: Duration) -> Result<(), Violation> {
        if let Some(relaxed) = self.excuse_of_progress(cluster, now) {
            self.watch.lock().excuses.note(relaxed);
        }
        let healthy = self.healthy_nodes(cluster);
        let newest = cluster.quorum().into_iter().map(|(_, view)| view).max_by_key(|view| view.replayed);
        let search = if !cluster.outages.disrupted.is_empty() || self.healthy_quorum(cluster).is_none() {
            LeaderSearch::Unbounded
        } else if self.is_one_node_isolated(cluster, &healthy) {
            LeaderSearch::AfterIsolation(self.service.owed_since)
        } else {
            LeaderSearch::Bounded
        };
        for (index, history) in (0..).map(PartitionIndex).zip(self.clients.histories.iter()) {
            let steady = newest.as_ref().and_then(|QuorumView { image, .. }| {
                let topic = image.topic(Topic::History.name())?;
                let partition = topic.partition(index)?;
                let node = partition.leader?.0 as usize;
                let leader = cluster.nodes[node].served.lock().as_ref()?.replica(topic.id, index)?;
                let is_well =
                    |node: &i32| healthy.contains(&(*node as usize)) && !self.is_damaged(*node, topic, index);
                let min_in_sync = image.min_in_sync(topic, partition.replicas.len() - partition.adding.len());
                let (outages, client) = (&cluster.outages, client_name(index.0 as usize));
                let is_reached = !outages.disrupted.contains(&client)
                    && !outages.is_blocked(&client, &name(node))
                    && !outages.is_blocked(&name(node), &client);
                // Only the controller can decide a proposal.
                let needs_controller =
                    leader.maximal_in_sync.iter().any(|node| !partition.in_sync.contains(node));
                let is_steady = leader.leads
                    && is_reached
                    && partition.in_sync.len() >= min_in_sync
                    && Self::is_self_sufficient(cluster, &healthy, partition)
                    && !(needs_controller && search == LeaderSearch::Unbounded)
                    && partition.in_sync.iter().chain(&leader.maximal_in_sync).all(is_well);
                is_steady.then_some(partition)
            });
            let was_owed = self.service.partitions.check(self.plan, now, steady, search, &history.lock())?;
            if was_owed && healthy.len() < cluster.members().len() {
                let probe = match search {
                    LeaderSearch::Unbounded => {
                        "a partition had to serve while the cluster as a whole did not"
                    }
                    _ => "a partition had to serve beside a faulty node",
                };
                self.watch.lock().probes.reach(Probe::Race(probe), now);
            }
        }
        Ok(())
    }

    /// UNSERVED: no producer or reader waits for longer than the cluster may need to work around a fault.
    pub(crate) fn check_service(&mut self, cluster: &Cluster<'_>) -> Result<(), Violation> {
        let now = self.world.elapsed();
        if self.plan.oracle == Oracle::Everything
            || cluster.outages.has_healed
            || now < self.service.sampled + SAMPLE
        {
            return Ok(());
        }
        self.service.sampled = now;
        self.check_partitions(cluster, now)?;
        for producer in self.producers_held_by_store(cluster) {
            self.service.held_by_store.insert(producer, now);
        }
        // A node that is only delayed stays in the cluster, and any client may wait for it.
        let Some(healthy) = self.enough_healthy(cluster).filter(|_| cluster.outages.disrupted.is_empty())
        else {
            self.service.owed_since = now;
            return Ok(());
        };
        let has_hung_disk =
            (1..=self.plan.nodes).any(|node| self.watch.lock().excuses.disks.has(node, DiskFault::HungDisk));
        let bound = Duration::from_millis(
            self.plan.service_bound_ms() + if has_hung_disk { Plan::HUNG_DISK_MS } else { 0 },
        );
        // A client that stalls only in the second half of the bound is noticed half a bound later.
        if now < self.service.owed_since + bound / 2 {
            self.service.progress.clear();
            return Ok(());
        }
        for (client, count) in self.progress() {
            let owed_since = self.service.owed_since;
            let (before, since) = self.service.progress.entry(client.clone()).or_insert((count, owed_since));
            if *before != count {
                (*before, *since) = (count, now);
            }
            let held_until = self.service.held_by_store.get(&client).copied().unwrap_or_default();
            let waited = now - held_until.max(*since);
            // A reader that has fallen behind needs the store.
            let is_excused = self.has_store_faults() && client.starts_with('r');
            if 0 < count
                && !is_excused
                && self.longest_pause(&client).is_some_and(|pause| bound + pause < waited)
            {
                return Err(Violation::new(format!(
                    "UNSERVED: {client} has made no progress since {:.3?}, although the nodes {healthy:?} are healthy and can serve every partition",
                    (now - waited).max(owed_since + bound / 2)
                )));
            }
        }
        Ok(())
    }

    /// The producers of the partitions whose elected leader must read its manifest first, and whose requests to the store may fail.
    fn producers_held_by_store(&self, cluster: &Cluster<'_>) -> Vec<String> {
        let mut held = Vec::new();
        if !self.has_store_faults() {
            return held;
        }
        let views = cluster.quorum();
        for (node, state) in cluster.replicas() {
            let Some((_, view)) = views.iter().find(|(of, _)| *of == node) else { continue };
            let has_remounted = self.world.has_remounted(&name(node));
            let is_store_faulty = self.watch.lock().excuses.store.affects(node);
            if !is_store_faulty || !awaits_manifest(node, &view.image, &state, has_remounted) {
                continue;
            }
            if state.topic.as_str() == Topic::History.name() {
                held.push(client_name(state.index.0 as usize));
            } else if state.topic.as_str() == Topic::Shared.name() {
                let [producers, writers, _] =
                    self.plan.shared.as_ref().map(shared::names).unwrap_or_default();
                held.extend(producers.into_iter().chain(writers));
            }
        }
        held
    }

    fn has_store_faults(&self) -> bool {
        self.watch.lock().excuses.store.affects_any()
    }

    /// How long a client may be idle by itself; `None` for one that depends on other clients, which may be down.
    fn longest_pause(&self, client: &str) -> Option<Duration> {
        let slowest = self.plan.clients.iter().map(|client| client.every_ms).max().unwrap_or(0);
        let [producers, writers, _] = self.plan.shared.as_ref().map(shared::names).unwrap_or_default();
        // Only a producer with acks=all notices that its leader was replaced. The partition of another may get no records.
        let read = client.split_once(" in history-").and_then(|(_, index)| index.parse::<usize>().ok());
        let ms = match client {
            _ if read.is_some_and(|index| self.plan.clients[index].acks != -1) => return None,
            _ if client.starts_with(['c', 'r']) => 2 * slowest,
            _ if producers.iter().any(|name| name == client) => 1_000,
            _ if writers.iter().any(|name| name == client) && !self.elections().affects_shared() => 10_000,
            _ => return None,
        };
        Some(Duration::from_millis(ms))
    }

    /// The nodes that serve, and that no fault slows down or cuts off.
    pub(super) fn healthy_nodes(&self, cluster: &Cluster<'_>) -> BTreeSet<usize> {
        let (nodes, outages, watch) = (1..=self.plan.nodes, &cluster.outages, self.watch.lock());
        let is_cut_off = |node: usize| {
            let mut others = nodes.clone().filter(|other| *other != node).map(name);
            1 < self.plan.nodes
                && (others.clone().all(|other| outages.is_blocked(&name(node), &other))
                    || others.all(|other| outages.is_blocked(&other, &name(node))))
        };
        let is_healthy = |node: &usize| {
            cluster.nodes[*node].served.lock().is_some()
                && !outages.held.contains(node)
                && !outages.slow.contains(node)
                && !outages.disrupted.contains(&name(*node))
                && !watch.excuses.disks.is_faulty(*node)
                && !is_cut_off(*node)
        };
        nodes.clone().filter(is_healthy).collect_tree()
    }

    /// The healthy nodes, if they are a majority of the voters and reach each other, with the newest metadata.
    fn healthy_quorum(&self, cluster: &Cluster<'_>) -> Option<(BTreeSet<usize>, Arc<Image>)> {
        let (nodes, views, healthy) = (1..=self.plan.nodes, cluster.quorum(), self.healthy_nodes(cluster));
        let is_impaired =
            |end: &String| nodes.clone().any(|node| !healthy.contains(&node) && name(node) == *end);
        let are_connected = cluster
            .outages
            .blocks
            .iter()
            .all(|((from, to), count)| *count == 0 || is_impaired(from) || is_impaired(to));
        let (_, newest) = views.iter().max_by_key(|(_, view)| view.replayed)?;
        let voting = views
            .iter()
            .filter(|(node, view)| healthy.contains(node) && newest.members.voters.has(view.replica));
        let has_majority = newest.members.voters.len() / 2 < voting.count();
        // A controller that is only delayed is not replaced.
        let is_hindered = views.iter().any(|(node, view)| {
            view.leader == Some(view.replica.node) && cluster.outages.disrupted.contains(&name(*node))
        });
        (has_majority && are_connected && !is_hindered).then(|| (healthy, newest.image.clone()))
    }

    /// The healthy nodes, if they form a quorum and can serve every partition.
    pub(crate) fn enough_healthy(&self, cluster: &Cluster<'_>) -> Option<BTreeSet<usize>> {
        let (healthy, image) = self.healthy_quorum(cluster)?;
        let can_serve =
            image.topics().filter(|topic| !topic.name.as_str().starts_with(SIDE_TOPIC)).all(|topic| {
                topic.indexed().all(|(index, p)| {
                    let has = |node: &&i32| {
                        healthy.contains(&(**node as usize)) && !self.is_damaged(**node, topic, index)
                    };
                    let staying: Vec<&i32> =
                        p.replicas.iter().filter(|node| !p.adding.contains(node)).collect();
                    let min = image.min_in_sync(topic, staying.len());
                    // A replica that is out of sync may need the store to catch up.
                    let can_join = |node: &&i32| !self.has_store_faults() || p.in_sync.contains(node);
                    min <= staying.into_iter().filter(has).filter(can_join).count()
                        && p.in_sync.iter().chain(&p.eligible).any(|node| has(&node))
                })
            });
        // A topic with more replicas than there are healthy nodes cannot be created meanwhile.
        let has_topics = self.plan.shared.is_none_or(|shared| shared.transactional == 0)
            || [Topic::Offsets, Topic::Transactions].iter().all(|topic| image.topic(topic.name()).is_some());
        (can_serve && has_topics).then_some(healthy)
    }
}
