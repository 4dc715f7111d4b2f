//! Simulates an idle week by advancing all clocks in leaps, and checks after each leap what the cluster has
//! retained.
//!
//! The continuous checks have deadlines of seconds, so they are turned off before the first leap. Assertions
//! and ERROR lines still fail the run.

use std::time::Duration;

use ottla_broker::inspect::QuorumView;
use ottla_chaos_check::Violation;
use ottla_client::group::Protocol;
use ottla_core::{controller::PartitionImage, env::until, types::NodeId};
use ottla_sim::{Crash, net::LinkFaults};

use super::Run;
use crate::{
    checks::serving::HEAL,
    plan::{BrokerSetting, DaysPlan, Fault},
    workloads::{
        idle::{IdleClients, Item, TABLE, TOPICS},
        target::Target,
    },
};

const STEP: Duration = Duration::from_millis(100);
/// Within this time every broker has checked for expired data and has persisted its clock.
const CALM: Duration = Duration::from_secs(3);

/// The hour at which producer ids and tombstones must have expired. A replica may have started their timers
/// only at the previous stop.
const MIDWEEK: u64 = 49;
/// The hours at which the leaps end: shortly before the one-day and the one-week limit, and after each of
/// them.
const STOPS: [u64; 4] = [23, MIDWEEK, 167, 169];

/// The items that must be retained for a week, and be removed after that.
const FOR_A_WEEK: [Item; 3] = [Item::OldRecords, Item::OffsetsOfEmptyGroup, Item::TransactionalId];
/// The items that must be retained for a day, and be removed after that.
const FOR_A_DAY: [Item; 2] = [Item::ProducerIds, Item::Tombstone];

/// The partitions that the week's clients need, each with its topic's name.
fn needed(view: &QuorumView) -> Vec<(&str, &PartitionImage)> {
    let mut all = Vec::new();
    for topic in view.image.topics() {
        let name = topic.name.as_str();
        if TOPICS.contains(&name) || name.starts_with("__") {
            all.extend(topic.partitions.iter().map(|partition| (name, partition)));
        }
    }
    all
}

impl Run<'_> {
    pub(super) async fn pass_days(&mut self, days: DaysPlan) -> Result<(), Violation> {
        let world = self.world;
        let mut random = world.draws("idle week");
        world.remark("plan", format_args!("end: a week passes"));
        self.checker.watch.lock().scope.is_off = true;
        // A leap waits for a moment without traffic in flight, which never comes on slow links.
        world.set_link_faults(LinkFaults { latency_max_us: 200, ..LinkFaults::default() });

        let mut clients = IdleClients::new(world.boot("idle"), Target::of(self.plan));
        self.await_healthy(None).await?;
        self.retry("creating topics", async || clients.create_topics().await).await?;
        clients.start_member(if random.below(2) == 0 { Protocol::Classic } else { Protocol::Consumer });
        self.retry("writing a key and offsets", async || clients.write_state().await).await?;
        self.use_clients(&mut clients).await?;
        let away = if days.away { self.spare_node(random.bits()) } else { None };
        self.stats.lacks_spare = days.away && away.is_none();
        if let Some(node) = away {
            world.remark("plan", format_args!("end: b{node} is away for the week"));
            self.nemesis().down(node as usize, Crash::Process).await;
            self.await_healthy(away).await?;
        }
        self.retry("deleting a key", async || clients.delete_key().await).await?;
        // A tombstone ages from the compaction that first sees it.
        self.expect_gone(&clients, &[Item::DeletedValue]).await?;
        self.await_healthy(away).await?;

        for hour in STOPS {
            let leap = Duration::from_secs(3_600 * hour) - self.stats.leaps;
            world.leap(leap).await;
            self.stats.leaps += leap;
            self.await_healthy(away).await?;
            self.check_ages(&clients, hour, away).await?;
            if days.restarts {
                let views = self.cluster.quorum();
                let node = views[random.below(views.len() as u64) as usize].0;
                self.nemesis().down(node, Crash::Process).await;
                self.cluster.boot(node);
                self.await_healthy(away).await?;
            }
        }

        if let Some(node) = away {
            self.cluster.boot(node as usize);
            self.await_healthy(None).await?;
            self.make_leader(&clients, node).await?;
            self.await_healthy(None).await?;
            // This broker does not trust the time that it has missed, so it removes no old records by itself.
            let gone = [Item::DeletedKey, Item::OffsetsOfEmptyGroup, Item::TransactionalId];
            self.expect_gone(&clients, &gone).await?;
            self.expect_retained(&clients, &[Item::YoungRecords, Item::LiveKey, Item::OffsetsOfLiveGroup])
                .await?;
        }
        self.use_clients(&mut clients).await
    }

    async fn check_ages(
        &mut self,
        clients: &IdleClients,
        hour: u64,
        away: Option<i32>,
    ) -> Result<(), Violation> {
        if hour < 24 {
            self.expect_retained(clients, &FOR_A_DAY).await?;
        } else if hour == MIDWEEK {
            self.retry("writing records", async || clients.write_young().await).await?;
            // Tombstones stay while a replica is out of sync.
            let overdue: &[Item] = if away.is_some() { &[Item::ProducerIds] } else { &FOR_A_DAY };
            self.expect_gone(clients, overdue).await?;
        }
        if hour < 7 * 24 {
            self.expect_retained(clients, &FOR_A_WEEK).await?;
        } else {
            self.expect_gone(clients, &FOR_A_WEEK).await?;
        }
        self.expect_retained(clients, &[Item::YoungRecords, Item::LiveKey, Item::OffsetsOfLiveGroup]).await?;
        self.expect_gone(clients, &[Item::DeletedKey]).await
    }

    /// Has both producers write, and waits until the group's member has read and committed.
    async fn use_clients(&mut self, clients: &mut IdleClients) -> Result<(), Violation> {
        self.retry("a transaction", async || clients.write_transaction().await).await?;
        let offset =
            clients.write_old().await.map_err(|why| self.report("STUCK", "the idle producer fails", &why))?;
        self.retry("the idle group", async || clients.has_consumed(offset).await).await
    }

    async fn expect_retained(&mut self, clients: &IdleClients, items: &[Item]) -> Result<(), Violation> {
        for &item in items {
            if !self.retry(&format!("looking for {item:?}"), async || clients.finds(item).await).await? {
                return Err(self.report("EXPIRED EARLY", "the cluster lacks", &format!("{item:?}")));
            }
        }
        Ok(())
    }

    async fn expect_gone(&mut self, clients: &IdleClients, items: &[Item]) -> Result<(), Violation> {
        let deadline = self.world.elapsed() + HEAL;
        for &item in items {
            while self.retry(&format!("looking for {item:?}"), async || clients.finds(item).await).await? {
                if self.world.elapsed() > deadline {
                    return Err(self.report("NOT EXPIRED", "the cluster still has", &format!("{item:?}")));
                }
                self.supervise(5 * STEP).await?;
            }
        }
        Ok(())
    }

    /// Makes `node` the leader of each of the week's topics that it has a replica of, so that clients read that replica.
    async fn make_leader(&mut self, clients: &IdleClients, node: i32) -> Result<(), Violation> {
        let deadline = self.world.elapsed() + HEAL;
        for topic in TOPICS {
            while let Some(partition) = self.partition_of(topic)
                && partition.replicas.contains(&node)
                && partition.leader != Some(NodeId(node))
            {
                if self.world.elapsed() > deadline {
                    return Err(self.report("STUCK", &format!("b{node} cannot lead"), topic));
                }
                let mut replicas = partition.replicas;
                replicas.sort_by_key(|replica| *replica != node);
                clients.prefer(topic, replicas).await;
                self.supervise(STEP).await?;
            }
        }
        Ok(())
    }

    /// Picks a broker with a replica of the compacted topic that can be down for the week. Returns `None` if
    /// the quorum or a partition needs each of them.
    fn spare_node(&self, drawn: u64) -> Option<i32> {
        let view = self.newest_view()?;
        let raised = self.plan.events.iter().filter_map(|event| match event.fault {
            Fault::ConfigureBrokers { setting: BrokerSetting::MinInSync(min), .. } => Some(min),
            _ => None,
        });
        let min_in_sync = raised.fold(self.plan.min_in_sync, usize::max);
        let partitions = needed(&view);
        let voters = &view.members.voters;
        let mut spare = self.partition_of(TABLE)?.replicas;
        spare.retain(|node| {
            (voters.len() >= 3 || voters.get(NodeId(*node)).is_none())
                && partitions.iter().all(|(_, p)| !p.replicas.contains(node) || p.in_sync.len() > min_in_sync)
        });
        spare.get(drawn.checked_rem(spare.len() as u64)? as usize).copied()
    }

    fn newest_view(&self) -> Option<QuorumView> {
        self.cluster.quorum().into_iter().map(|(_, view)| view).max_by_key(|view| view.replayed)
    }

    fn partition_of(&self, topic: &str) -> Option<PartitionImage> {
        let view = self.newest_view()?;
        view.image.topic(topic)?.partitions.first().cloned()
    }

    /// Returns why the cluster is unhealthy, if it is. It is healthy if every partition of the week's clients
    /// has a leader, and exactly the replicas that are not on the node `away` are in sync.
    fn disturbance(&self, away: Option<i32>) -> Option<String> {
        let views = self.cluster.quorum();
        // The metadata shows a crashed broker as in sync until its session ends, and says nothing of a dedicated controller.
        let is_down = |node: &usize| away != Some(*node as i32) && views.iter().all(|(up, _)| up != node);
        if let Some(node) = self.cluster.members().into_iter().find(is_down) {
            return Some(format!("b{node} does not serve"));
        }
        let Some((_, view)) = views.iter().find(|(_, view)| view.controls.is_some()) else {
            return Some("there is no controller".to_owned());
        };
        let is_served = |p: &PartitionImage| {
            p.leader.is_some()
                && p.replicas.iter().all(|node| p.in_sync.contains(node) != (away == Some(*node)))
        };
        let (topic, p) = needed(view).into_iter().find(|(_, p)| !is_served(p))?;
        Some(format!(
            "{topic} has the leader {:?}, and {:?} of {:?} in sync",
            p.leader, p.in_sync, p.replicas
        ))
    }

    /// Waits until the cluster has been healthy for [`CALM`] without interruption.
    async fn await_healthy(&mut self, away: Option<i32>) -> Result<(), Violation> {
        let deadline = self.world.elapsed() + HEAL;
        let mut since = self.world.elapsed();
        while self.world.elapsed() < since + CALM {
            self.supervise(STEP).await?;
            if let Some(why) = self.disturbance(away) {
                since = self.world.elapsed();
                if since > deadline {
                    return Err(self.report("STUCK", "the cluster does not recover", &why));
                }
            }
        }
        Ok(())
    }

    /// Repeats a step of the clients until it succeeds.
    async fn retry<T>(
        &mut self,
        what: &str,
        mut step: impl AsyncFnMut() -> Result<T, String>,
    ) -> Result<T, Violation> {
        let deadline = self.world.elapsed() + HEAL;
        loop {
            let why = match until(self.world.sleep(HEAL), step()).await {
                Some(Ok(result)) => return Ok(result),
                Some(Err(why)) => why,
                None => "it timed out".to_owned(),
            };
            if self.world.elapsed() > deadline {
                return Err(self.report("STUCK", &format!("{what} fails"), &why));
            }
            self.supervise(STEP).await?;
        }
    }

    /// Sleeps for `time`, restarts the processes that have exited, and fails if an unexpected ERROR line was
    /// logged.
    async fn supervise(&mut self, time: Duration) -> Result<(), Violation> {
        self.world.sleep(time).await;
        self.nemesis().restart_exited().await;
        self.checker.watch.lock().errors.unexpected.take().map_or(Ok(()), Err)
    }

    fn report(&self, id: &str, what: &str, detail: &str) -> Violation {
        format!("{id}: after {} idle hours {what}: {detail}", self.stats.leaps.as_secs() / 3_600).into()
    }
}
