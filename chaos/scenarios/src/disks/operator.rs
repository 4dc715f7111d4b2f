//! What happens to the disks, one step at a time. Each step begins with a healthy cluster.

use std::{collections::BTreeMap, time::Duration};

use ottla_admin::{
    log_dirs::{self, LogDir},
    nodes::Nodes,
};
use ottla_chaos_run::run::scenario::Control;
use ottla_client::cluster_admin::Place;
use ottla_sim::{Crash, SimEnv, World, disk::DiskFaults, draw::Stream, media::Disks};

use super::{DIRS, ledger::Ledger};
use crate::{
    cluster::{PATIENCE, eventually, insist},
    faults::pick,
    features::Features,
};

/// The time for a producer to write past a bad disk, beside a broker's session: leaders move, and a request times out.
const FAILOVER: Duration = Duration::from_secs(5);
/// The time for a broker to start and to take its partitions over.
const START: Duration = Duration::from_secs(6);
const ALWAYS: u64 = 1_000_000;
/// The features that allow a step. Those that are repeated are chosen more often.
const KINDS: [&str; 11] = [
    "moves", "moves", "moves", "drains", "failures", "failures", "failures", "missing", "missing", "missing",
    "images",
];

pub(super) struct Operator<'a> {
    run: &'a Control,
    world: &'a World,
    ledger: &'a Ledger,
    nodes: Nodes<SimEnv>,
    draws: Stream,
    /// How long the partitions that do not depend on a disk may wait because of it.
    failover_max: Duration,
}

/// The broker that a step strikes, and one of its directories.
struct Victim {
    broker: usize,
    name: String,
    /// Its directories before the step.
    dirs: Vec<LogDir>,
    at: usize,
}

fn address(broker: usize) -> String {
    format!("b{broker}:9092")
}

impl<'a> Operator<'a> {
    pub(super) fn new(run: &'a Control, ledger: &'a Ledger) -> Operator<'a> {
        let (world, nodes) = (run.world(), Nodes::new(&ledger.client));
        let failover_max = FAILOVER + Duration::from_millis(run.plan().session_ms);
        Operator { run, world, ledger, nodes, draws: world.draws("operator"), failover_max }
    }

    pub(super) async fn step(&mut self) -> Result<(), String> {
        let plan = self.run.plan();
        let kinds = Vec::from_iter(KINDS.into_iter().filter(|kind| plan.is_on(kind)));
        if kinds.is_empty() {
            return Ok(());
        }
        let (kind, broker) = (pick(&mut self.draws, &kinds), self.draws.range(1, plan.nodes as u64) as usize);
        let (at, failure) = (1 + self.draws.below(2) as usize, self.draws.below(4));
        let what = match (kind, failure) {
            ("moves", _) => "moves",
            ("drains", _) => "drained disks",
            ("missing", _) => "missing disks",
            ("images", _) => "old disks",
            (_, 0) => "hung disks",
            (_, 1) => "full disks",
            _ => "failed disks",
        };
        let at = if what == "hung disks" { self.draws.below(3) as usize } else { at };
        let (victim, faults) = (self.victim(broker, at).await?, DiskFaults::default());
        self.run.note(&victim.name, format_args!("meets the operator's step \"{what}\" on {}", DIRS[at]));
        self.run.count(what, 1);
        let result = match what {
            "moves" => self.move_replicas(&victim).await,
            "drained disks" => self.drain(&victim).await,
            "missing disks" => self.unmount(&victim).await,
            "old disks" => self.mount_old_copy(&victim).await,
            "hung disks" => self.strike(&victim, self.hang()).await,
            "full disks" => self.strike(&victim, DiskFaults { capacity_bytes: 0, ..faults }).await,
            _ => {
                let (sync_fails, write_fails) = if failure == 2 { (ALWAYS, 0) } else { (0, ALWAYS) };
                let result = self.strike(&victim, DiskFaults { sync_fails, write_fails, ..faults }).await;
                self.restart(&victim).await;
                result
            }
        };
        result.map_err(|why| format!("{why}, in the step \"{what}\" on {} of {}", DIRS[at], victim.name))
    }

    /// Waits until the cluster is healthy.
    async fn victim(&self, broker: usize, at: usize) -> Result<Victim, String> {
        let dirs = self.settle().await?.remove(&broker).expect("each broker was asked");
        Ok(Victim { broker, name: format!("b{broker}"), dirs, at })
    }

    /// Waits until all replicas are in sync, each in one directory, and nothing moves. Returns the directories by broker.
    pub(super) async fn settle(&self) -> Result<BTreeMap<usize, Vec<LogDir>>, String> {
        let client = &self.ledger.client;
        eventually(client.env(), async || {
            let mut all = BTreeMap::new();
            for broker in self.run.brokers() {
                let dirs =
                    log_dirs::describe(&self.nodes, &address(broker)).await.map_err(|e| e.to_string())?;
                if let Some(dir) = dirs.iter().find(|dir| dir.is_offline || !dir.incoming.is_empty()) {
                    return Err(format!("b{broker} has {dir:?}"));
                }
                all.insert(broker, dirs);
            }
            for topic in client.describe_topics(None).await.map_err(|e| e.to_string())?.topics {
                for partition in topic.partitions {
                    let place =
                        (topic.name.as_deref().unwrap_or_default().to_owned(), partition.partition_index);
                    let holders =
                        all.values().flatten().filter(|dir| dir.replicas.contains_key(&place)).count();
                    if partition.leader_id < 0
                        || [partition.isr_nodes.len(), holders] != [partition.replica_nodes.len(); 2]
                    {
                        return Err(format!("{place:?} is in {holders} directories: {partition:?}"));
                    }
                }
            }
            Ok(all)
        })
        .await
    }

    /// The faults of a disk that hangs for longer than a failover may take.
    fn hang(&self) -> DiskFaults {
        DiskFaults {
            syncs_from_ns: (self.world.elapsed() + self.failover_max).as_nanos() as u64,
            ..DiskFaults::default()
        }
    }

    async fn restart(&mut self, victim: &Victim) {
        let how = if self.draws.below(3) == 0 { Crash::Process } else { Crash::Power };
        self.restart_after(victim, how, async || {}).await
    }

    /// Crashes the broker, and starts it again after `meanwhile`.
    async fn restart_after<T>(
        &mut self,
        victim: &Victim,
        how: Crash,
        meanwhile: impl AsyncFnOnce() -> T,
    ) -> T {
        self.run.crash(victim.broker, how).await;
        let result = meanwhile().await;
        self.world.sleep(Duration::from_millis(self.draws.range(10, 3_000))).await;
        self.run.boot(victim.broker).await;
        result
    }

    /// Moves the replicas of a directory. The broker often crashes during the moves, or just after them.
    async fn move_replicas(&mut self, victim: &Victim) -> Result<(), String> {
        let from = self.draws.below(3) as usize;
        let mut moves = Vec::new();
        for place in victim.dirs[from].replicas.keys() {
            self.ledger.trim(place, true).await;
            moves.push((
                place.clone(),
                victim.dirs[(from + 1 + self.draws.below(2) as usize) % 3].path.clone(),
            ));
        }
        let outcomes = log_dirs::move_replicas(&self.nodes, &address(victim.broker), &moves).await;
        let accepted = outcomes.into_iter().flatten().filter(|(_, outcome)| outcome.is_ok());
        let accepted: Vec<Place> = accepted.map(|(place, _)| place).collect();
        self.world.sleep(Duration::from_millis(self.draws.range(0, 800))).await;
        match self.draws.below(6) {
            0 => {}
            // It is not known where each replica is meanwhile, so any may be affected.
            1 => drop(self.strike(victim, self.hang()).await),
            _ => self.restart(victim).await,
        }
        let dirs = &self.settle().await?[&victim.broker];
        for (place, path) in moves.iter().filter(|(place, _)| accepted.contains(place)) {
            if !dirs.iter().any(|dir| dir.path == *path && dir.replicas.contains_key(place)) {
                return Err(format!("DIRS-4: {}-{} has not moved to {path}", place.0, place.1));
            }
            self.run.count("moved replicas", 1);
        }
        Ok(())
    }

    /// Cordons a directory and moves its replicas away. It must then stay empty.
    async fn drain(&mut self, victim: &Victim) -> Result<(), String> {
        let (client, from) = (&self.ledger.client, &victim.dirs[victim.at]);
        let cordon = async |path: Option<&str>| {
            let alter = || client.alter_broker_config(Some(victim.broker as i32), "cordoned.log.dirs", path);
            insist(client.env(), "changing cordoned.log.dirs", alter).await?;
            let is_applied =
                async || match self.victim(victim.broker, victim.at).await?.dirs[victim.at].is_cordoned {
                    is_cordoned if is_cordoned == path.is_some() => Ok(()),
                    _ => Err(format!("{} has not applied cordoned.log.dirs={path:?}", victim.name)),
                };
            eventually(client.env(), is_applied).await
        };
        cordon(Some(&from.path)).await?;
        let moves =
            log_dirs::plan_drain(&victim.dirs, from).ok_or("DIRS-4: the other directories have no space")?;
        let (nodes, address) = (&self.nodes, address(victim.broker));
        insist(client.env(), "draining", || log_dirs::move_replicas(nodes, &address, &moves)).await?;
        self.create_late_topic().await?;
        if let Some((topic, index)) =
            self.victim(victim.broker, victim.at).await?.dirs[victim.at].replicas.keys().next()
        {
            return Err(format!("DIRS-4: {topic}-{index} is in a directory that was cordoned and drained"));
        }
        cordon(None).await
    }

    async fn create_late_topic(&self) -> Result<(), String> {
        self.ledger.create(&format!("late{}", self.ledger.places().len()), (6, 1)).await?;
        self.ledger.write_each(&self.ledger.places(), PATIENCE).await
    }

    /// The partitions that must take records without the victim's directory.
    fn unaffected(&self, victim: &Victim) -> Vec<Place> {
        // A broker needs the directory that has its metadata.
        let lost = victim.dirs.iter().enumerate().filter(|(at, _)| victim.at == 0 || *at == victim.at);
        let mut places = self.ledger.places();
        places.retain(|place| {
            place.0 == "replicated" || !lost.clone().any(|(_, dir)| dir.replicas.contains_key(place))
        });
        places
    }

    /// Gives a disk faults for as long as it takes to write to all partitions that do not depend on it.
    async fn strike(&self, victim: &Victim, faults: DiskFaults) -> Result<(), String> {
        self.run.set_faults_of_disk(victim.broker, DIRS[victim.at], faults).await;
        let written = self.ledger.write_each(&self.unaffected(victim), self.failover_max).await;
        self.run.set_faults_of_disk(victim.broker, DIRS[victim.at], DiskFaults::default()).await;
        // A sync that hangs is done when it was due.
        self.world
            .sleep(Duration::from_nanos(faults.syncs_from_ns).saturating_sub(self.world.elapsed()))
            .await;
        written
    }

    /// Lets the broker run for a while with another disk in the victim's place, or with an empty one.
    async fn run_with(&mut self, victim: &Victim, other: Option<Disks>) -> Result<(), String> {
        let (run, world, dir) = (self.run, self.world, DIRS[victim.at]);

        let replace = async || {
            run.impair(victim.broker).await;
            world.replace_disk(&victim.name, dir, other)
        };
        let own = self.restart_after(victim, Crash::Power, replace).await;
        world.sleep(START).await;
        let written = self.ledger.write_each(&self.unaffected(victim), self.failover_max).await;
        // A broker that takes one of these for its partition's next record has lost the earlier ones.
        _ = self.ledger.write_each(&self.ledger.places(), Duration::from_secs(1)).await;
        self.restart_after(victim, Crash::Power, async || world.replace_disk(&victim.name, dir, Some(own)))
            .await;
        written
    }

    /// Leaves a disk out at one start, soon after it has got new replicas.
    async fn unmount(&mut self, victim: &Victim) -> Result<(), String> {
        if self.draws.below(2) == 0 {
            return self.run_with(victim, None).await;
        }
        self.create_late_topic().await?;
        let victim = self.victim(victim.broker, victim.at).await?;
        self.run_with(&victim, None).await
    }

    /// Puts an image of a disk in its place, which was made before the broker's last start.
    async fn mount_old_copy(&mut self, victim: &Victim) -> Result<(), String> {
        let world = self.world;
        let old = self.restart_after(victim, Crash::Power, async || world.copy_disks(&victim.name)).await;
        self.settle().await?;
        self.ledger.write_each(&self.ledger.places(), self.failover_max).await?;
        self.run_with(victim, Some(old)).await
    }
}
