//! Clients are served while a fault lasts, as long as enough nodes are healthy.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ottla_core::controller::PartitionImage;

use super::{Run, client_name, monitor::errors::Ailment, name, reader_name};
use crate::{
    NO_PANIC,
    group::Told,
    operator::SIDE_TOPIC,
    plan::{Oracle, Plan, Topic},
    readers::Saw,
    shared,
};

/// How often progress is sampled.
const SAMPLE: Duration = Duration::from_millis(250);

/// The progress of the clients.
#[derive(Default)]
pub(super) struct Service {
    sampled: Duration,
    /// Service is owed since then: no fault has begun or ended, and enough nodes have been healthy.
    pub(super) owed_since: Duration,
    /// Each client's successes, and when the last one was seen.
    progress: BTreeMap<String, (u64, Duration)>,
}

impl Run<'_> {
    /// Counts the successes of every client, by a name for messages. Readers and the group count for each partition.
    pub(super) fn progress(&self) -> BTreeMap<String, u64> {
        let (plan, mut progress) = (self.plan, self.notebook.notes().progress.clone());
        for (at, history) in self.clients.histories.iter().enumerate() {
            progress.insert(client_name(at), history.lock().expect(NO_PANIC).acknowledged());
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
            let partition =
                |saw: &Saw| if let Saw::Record(partition, ..) = saw { Some(*partition) } else { None };
            count_reads(&reader_name(at), &mut saw.lock().expect(NO_PANIC).iter().filter_map(partition));
        }
        let group = self.clients.group.lock().expect(NO_PANIC);
        if !plan.members.is_empty() {
            let partition = |(_, told): &(usize, Told)| {
                if let Told::Read((_, index), _) = told { Some(*index) } else { None }
            };
            count_reads("the group", &mut group.iter().filter_map(partition));
            // Others commit too rarely for any bound.
            if plan.members.iter().all(|member| member.commits_one_in * member.work_ms <= 2_000) {
                let commits = group.iter().filter(|(_, told)| matches!(told, Told::Committed(_))).count();
                progress.insert("the group's committer".into(), commits as u64);
            }
        }
        let transactions = self.clients.transactions.lock().expect(NO_PANIC);
        for at in 0..plan.writers() {
            let start = format!("{}{at}-", if at < plan.transactional { 't' } else { 'z' });
            let committed = transactions.iter().filter(|written| written.is_committed == Some(true));
            let own = committed
                .filter(|written| written.records.iter().any(|(_, value)| value.starts_with(&start)));
            progress.insert(format!("t{at}"), own.count() as u64);
        }
        progress
    }

    /// UNSERVED: no producer or reader waits for longer than the cluster may need to work around a fault.
    pub(super) fn check_service(&mut self) -> Result<(), String> {
        let now = self.world.elapsed();
        if self.plan.oracle == Oracle::Everything || self.has_healed || now < self.service.sampled + SAMPLE {
            return Ok(());
        }
        self.service.sampled = now;
        let Some(healthy) = self.enough_healthy() else {
            self.service.owed_since = now;
            return Ok(());
        };
        let has_hung_disk =
            (1..=self.plan.nodes).any(|node| self.monitor.watch().errors.has(node, Ailment::HungDisk));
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
            let waited = now - *since;
            // A reader that has fallen behind needs the store.
            let is_excused = self.has_store_faults() && client.starts_with('r');
            if 0 < count
                && !is_excused
                && self.longest_pause(&client).is_some_and(|pause| bound + pause < waited)
            {
                return Err(format!(
                    "UNSERVED: {client} has made no progress since {:.3?}, although the nodes {healthy:?} are healthy, and enough",
                    (now - waited).max(owed_since + bound / 2)
                ));
            }
        }
        Ok(())
    }

    fn has_store_faults(&self) -> bool {
        self.tiering.as_ref().is_some_and(|tiering| tiering.plan.has_store_faults())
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
            _ if writers.iter().any(|name| name == client) && !self.plan.unclean => 10_000,
            _ => return None,
        };
        Some(Duration::from_millis(ms))
    }

    /// The healthy nodes, if they are a majority of the voters and can serve every partition.
    pub(super) fn enough_healthy(&self) -> Option<BTreeSet<usize>> {
        let (nodes, views, watch) = (1..=self.plan.nodes, self.quorum(), self.monitor.watch());
        let is_blocked = |from: &str, to: &str| {
            self.outages.blocks.get(&(from.to_owned(), to.to_owned())).is_some_and(|count| 0 < *count)
        };
        let is_cut_off = |node: usize| {
            let mut others = nodes.clone().filter(|other| *other != node).map(name);
            1 < self.plan.nodes
                && (others.clone().all(|other| is_blocked(&name(node), &other))
                    || others.all(|other| is_blocked(&other, &name(node))))
        };
        let is_healthy = |node: &usize| {
            !self.outages.held.contains(node) && !watch.errors.is_ailing(*node) && !is_cut_off(*node)
        };
        let healthy: BTreeSet<usize> = views.iter().map(|(node, _)| *node).filter(is_healthy).collect();
        let is_impaired =
            |end: &String| nodes.clone().any(|node| !healthy.contains(&node) && name(node) == *end);
        let are_connected = self
            .outages
            .blocks
            .iter()
            .all(|((from, to), count)| *count == 0 || is_impaired(from) || is_impaired(to));
        let (_, newest) = views.iter().max_by_key(|(_, view)| view.replayed)?;
        let voting = views
            .iter()
            .filter(|(node, view)| healthy.contains(node) && newest.members.voters.has(view.replica));
        let has = |node: &&i32| healthy.contains(&(**node as usize));
        let can_serve =
            newest.image.topics().filter(|topic| !topic.name.as_str().starts_with(SIDE_TOPIC)).all(|topic| {
                topic.partitions.iter().all(|p: &PartitionImage| {
                    let staying: Vec<&i32> =
                        p.replicas.iter().filter(|node| !p.adding.contains(node)).collect();
                    let min = newest.image.min_in_sync(topic, staying.len());
                    // A replica that is out of sync may need the store to catch up.
                    let can_join = |node: &&i32| !self.has_store_faults() || p.in_sync.contains(node);
                    min <= staying.into_iter().filter(has).filter(can_join).count()
                        && p.in_sync.iter().chain(&p.eligible).any(|node| has(&node))
                })
            });
        // A topic with more replicas than there are healthy nodes cannot be created meanwhile.
        let has_topics = self.plan.shared.is_none_or(|shared| shared.transactional == 0)
            || [Topic::Offsets, Topic::Transactions]
                .iter()
                .all(|topic| newest.image.topic(topic.name()).is_some());
        let has_majority = newest.members.voters.len() / 2 < voting.count();
        (has_majority
            && are_connected
            && can_serve
            && has_topics
            && !watch.aims.hinders(self.world.elapsed()))
        .then_some(healthy)
    }
}
