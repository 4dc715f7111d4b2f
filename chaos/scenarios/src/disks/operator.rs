//! What happens to the disks, one step at a time. Each step begins with a healthy cluster.

use std::{collections::BTreeMap, time::Duration};

use ottla_admin::{
    log_dirs::{self, LogDir},
    nodes::Nodes,
};
use ottla_client::cluster_admin::Place;
use ottla_sim::{Crash, SimEnv, World, disk::DiskFaults, draw::Stream, media::Disks};

use super::{DIRS, ledger::Ledger};
use crate::{Counts, cluster::eventually, unconverted::Processes};

/// The time for a producer to write past a bad disk: three seconds for leaders to move, and a request that times out.
const FAILOVER_MAX: Duration = Duration::from_secs(7);
/// The time for a broker to start and to take its partitions over.
const START: Duration = Duration::from_secs(6);
const ALWAYS: u64 = 1_000_000;

pub(super) struct Operator<'a> {
    world: &'a World,
    processes: &'a Processes,
    ledger: &'a Ledger,
    nodes: Nodes<SimEnv>,
    draws: Stream,
    pub(super) counts: Counts,
}

/// The broker that a step strikes, and one of its directories.
struct Victim {
    name: String,
    /// Its directories before the step.
    dirs: Vec<LogDir>,
    at: usize,
}

fn address(name: &str) -> String {
    format!("{name}:9092")
}

impl<'a> Operator<'a> {
    pub(super) fn new(
        world: &'a World,
        processes: &'a Processes,
        ledger: &'a Ledger,
        draws: Stream,
    ) -> Operator<'a> {
        Operator { world, processes, ledger, nodes: Nodes::new(&ledger.client), draws, counts: Counts::new() }
    }

    pub(super) async fn step(&mut self) -> Result<(), String> {
        let mut all = self.settle().await?;
        let name = format!("b{}", 1 + self.draws.below(3));
        let dirs = all.remove(&name).expect("each broker was asked");
        let victim = Victim { name, dirs, at: 1 + self.draws.below(2) as usize };
        let (kind, faults) = (self.draws.below(12), DiskFaults::default());
        self.world.trace("operator", format_args!("step {kind} on {} of {}", DIRS[victim.at], victim.name));
        let (what, result) = match kind {
            0..=3 => ("moves", self.move_replicas(&victim).await),
            4 => {
                let victim = Victim { at: self.draws.below(3) as usize, ..victim };
                ("hung disks", self.strike(&victim, self.hang()).await)
            }
            5 | 6 => {
                let faults = if kind == 5 {
                    DiskFaults { sync_fails: ALWAYS, ..faults }
                } else {
                    DiskFaults { write_fails: ALWAYS, ..faults }
                };
                let result = self.strike(&victim, faults).await;
                self.restart(&victim, || {}).await;
                ("failed disks", result)
            }
            7 => ("full disks", self.strike(&victim, DiskFaults { capacity_bytes: 0, ..faults }).await),
            8 | 9 => ("missing disks", self.unmount(&victim).await),
            10 => ("old disks", self.mount_old_copy(&victim).await),
            _ => {
                self.processes.disturb_with(&mut self.draws, Duration::from_secs(4)).await;
                ("crashes", Ok(()))
            }
        };
        *self.counts.entry(what).or_default() += 1;
        result.map_err(|why| format!("{what}: {why}"))
    }

    /// Waits until all replicas are in sync, each in one directory, and nothing moves. Returns the directories by broker.
    pub(super) async fn settle(&self) -> Result<BTreeMap<String, Vec<LogDir>>, String> {
        let client = &self.ledger.client;
        eventually(client.env(), async || {
            let mut all = BTreeMap::new();
            for name in ["b1", "b2", "b3"] {
                let dirs =
                    log_dirs::describe(&self.nodes, &address(name)).await.map_err(|e| e.to_string())?;
                if let Some(dir) = dirs.iter().find(|dir| dir.is_offline || !dir.incoming.is_empty()) {
                    return Err(format!("{name} has {dir:?}"));
                }
                all.insert(name.to_owned(), dirs);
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
            syncs_from_ns: (self.world.elapsed() + FAILOVER_MAX).as_nanos() as u64,
            ..DiskFaults::default()
        }
    }

    /// Crashes the broker, and starts it again after `meanwhile`.
    async fn restart<T>(&mut self, victim: &Victim, meanwhile: impl FnOnce() -> T) -> T {
        let how = if self.draws.below(3) == 0 { Crash::Process } else { Crash::Power };
        self.restart_after(victim, how, meanwhile).await
    }

    async fn restart_after<T>(&mut self, victim: &Victim, how: Crash, meanwhile: impl FnOnce() -> T) -> T {
        self.world.crash(&victim.name, how).await;
        let result = meanwhile();
        self.world.sleep(Duration::from_millis(self.draws.range(10, 3_000))).await;
        self.processes.boot(&victim.name);
        result
    }

    /// Moves the replicas of a directory. The broker often crashes during the moves, or just after them.
    async fn move_replicas(&mut self, victim: &Victim) -> Result<(), String> {
        let from = self.draws.below(3) as usize;
        let mut moves = Vec::new();
        for place in victim.dirs[from].replicas.keys() {
            self.ledger.trim(place).await;
            moves.push((
                place.clone(),
                victim.dirs[(from + 1 + self.draws.below(2) as usize) % 3].path.clone(),
            ));
        }
        let outcomes = log_dirs::move_replicas(&self.nodes, &address(&victim.name), &moves).await;
        let accepted = outcomes.into_iter().flatten().filter(|(_, outcome)| outcome.is_ok());
        let accepted: Vec<Place> = accepted.map(|(place, _)| place).collect();
        self.world.sleep(Duration::from_millis(self.draws.range(0, 800))).await;
        match self.draws.below(6) {
            0 => {}
            // It is not known where each replica is meanwhile, so any may be affected.
            1 => drop(self.strike(victim, self.hang()).await),
            _ => self.restart(victim, || {}).await,
        }
        let dirs = &self.settle().await?[&victim.name];
        for (place, path) in moves.iter().filter(|(place, _)| accepted.contains(place)) {
            if !dirs.iter().any(|dir| dir.path == *path && dir.replicas.contains_key(place)) {
                return Err(format!("{place:?} has not moved to {path} on {}", victim.name));
            }
            *self.counts.entry("moved replicas").or_default() += 1;
        }
        Ok(())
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
        self.world.set_faults_of_disk(&victim.name, DIRS[victim.at], faults);
        let written = self.ledger.write_each(&self.unaffected(victim), FAILOVER_MAX).await;
        self.world.set_faults_of_disk(&victim.name, DIRS[victim.at], DiskFaults::default());
        // A sync that hangs is done when it was due.
        self.world
            .sleep(Duration::from_nanos(faults.syncs_from_ns).saturating_sub(self.world.elapsed()))
            .await;
        written
    }

    /// Lets the broker run for a while with another disk in the victim's place, or with an empty one.
    async fn run_with(&mut self, victim: &Victim, other: Option<Disks>) -> Result<(), String> {
        let (world, dir) = (self.world, DIRS[victim.at]);
        let own =
            self.restart_after(victim, Crash::Power, || world.replace_disk(&victim.name, dir, other)).await;
        world.sleep(START).await;
        let written = self.ledger.write_each(&self.unaffected(victim), FAILOVER_MAX).await;
        // A broker that takes one of these for its partition's next record has lost the earlier ones.
        _ = self.ledger.write_each(&self.ledger.places(), Duration::from_secs(1)).await;
        self.restart_after(victim, Crash::Power, || world.replace_disk(&victim.name, dir, Some(own))).await;
        written
    }

    /// Leaves a disk out at one start, soon after it has got new replicas.
    async fn unmount(&mut self, victim: &Victim) -> Result<(), String> {
        if self.draws.below(2) == 0 {
            return self.run_with(victim, None).await;
        }
        self.ledger.create(&format!("late{}", self.ledger.places().len()), 1).await?;
        self.ledger.write_each(&self.ledger.places(), FAILOVER_MAX).await?;
        let dirs = self.settle().await?.remove(&victim.name).expect("each broker was asked");
        self.run_with(&Victim { name: victim.name.clone(), dirs, at: victim.at }, None).await
    }

    /// Puts an image of a disk in its place, which was made before the broker's last start.
    async fn mount_old_copy(&mut self, victim: &Victim) -> Result<(), String> {
        let world = self.world;
        let old = self.restart_after(victim, Crash::Power, || world.copy_disks(&victim.name)).await;
        self.settle().await?;
        self.ledger.write_each(&self.ledger.places(), FAILOVER_MAX).await?;
        self.run_with(victim, Some(old)).await
    }
}
