//! Moves replicas between the disks of their brokers, whatever fails meanwhile.

use std::{collections::BTreeMap, time::Duration};

use ottla_admin::{
    log_dirs::{self, LogDir},
    nodes::Nodes,
};

use ottla_chaos_run::run::scenario::Control;
use ottla_client::cluster_admin::Place;
use ottla_sim::{SimEnv, draw::Stream};

use super::ledger::Ledger;

pub(super) struct Mover<'a> {
    run: &'a Control,
    ledger: &'a Ledger,
    nodes: Nodes<SimEnv>,
    draws: Stream,
    /// Where each broker has agreed to move a replica. `None` if a request without a response, or a second one, may have changed that.
    targets: BTreeMap<(usize, Place), Option<Target>>,
}

struct Target {
    path: String,
    asked_at: Duration,
}

impl<'a> Mover<'a> {
    pub(super) fn new(run: &'a Control, ledger: &'a Ledger) -> Mover<'a> {
        let (nodes, draws) = (Nodes::new(&ledger.client), run.world().draws("mover"));
        Mover { run, ledger, nodes, draws, targets: BTreeMap::new() }
    }

    /// Asks for one move. It goes back to the replica's present directory at times, which cancels an earlier one.
    pub(super) async fn step(&mut self) {
        self.run.world().sleep(Duration::from_millis(self.draws.range(50, 900))).await;
        let broker = self.draws.range(1, self.run.plan().nodes as u64) as usize;
        let address = self.run.bootstrap(broker..broker + 1);
        let dirs = log_dirs::describe(&self.nodes, &address).await.unwrap_or_default();
        let places = Vec::from_iter(dirs.iter().flat_map(|dir| dir.replicas.keys()));
        if places.is_empty() {
            return;
        }
        let place = places[self.draws.below(places.len() as u64) as usize].clone();
        let path = dirs[self.draws.below(dirs.len() as u64) as usize].path.clone();
        if self.draws.below(2) == 0 {
            // A replica that is away misses the deletion, and may lead before it has learned of it.
            self.ledger.trim(&place, place.0 == "single").await;
        }
        let asked_at = self.run.world().elapsed();
        let outcomes = log_dirs::move_replicas(&self.nodes, &address, &[(place.clone(), path.clone())]).await;
        let is_accepted = outcomes.is_ok_and(|all| all.iter().all(|(_, outcome)| outcome.is_ok()));
        if is_accepted {
            self.run.note(
                &format!("b{broker}"),
                format_args!("agrees to move {}-{} to {path}", place.0, place.1),
            );
            self.run.count("moves during faults", 1);
        }
        self.targets
            .entry((broker, place))
            .and_modify(|target| *target = None)
            .or_insert(is_accepted.then_some(Target { path, asked_at }));
    }

    /// Checks that the moves have ended where they should, by the directories of each broker.
    pub(super) fn check(&self, all: &BTreeMap<usize, Vec<LogDir>>) -> Result<(), String> {
        for ((broker, place), target) in &self.targets {
            // A move whose target fails is given up.
            if let Some(Target { path, asked_at }) = target
                && !self.run.had_failed_writes(*broker, *asked_at)
                && !all[broker].iter().any(|dir| dir.path == *path && dir.replicas.contains_key(place))
            {
                return Err(format!(
                    "DIRS-4: b{broker} has agreed to move {}-{} to {path}, and has not",
                    place.0, place.1
                ));
            }
        }
        Ok(())
    }
}
