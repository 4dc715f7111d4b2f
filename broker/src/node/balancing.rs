//! Drives the balancer. Each broker moves replicas between its own disks, and the active controller between brokers.

use std::sync::Arc;

use ottla_core::{
    controller::{
        Image,
        balancer::{BLOCKED, Balancer, BalancerSettings, INTERVAL, Move},
        health,
        health_view::HealthView,
        records::Record,
    },
    env::{Disk, Env},
    health::{Condition, directory::DirState, report::DirUsage},
    types::PartitionIndex,
};

use crate::broker::Broker;

/// Reports the broker's usage, and relieves its disks, until it stops.
pub(super) async fn run_on_broker<E: Env>(broker: Arc<Broker<E>>) {
    let Broker { env, replicas, stopping, .. } = &*broker;
    let mut moved_at = env.now();
    while stopping.run_until_cancelled(env.next_tick(INTERVAL)).await.is_some() {
        let Some(settings) = broker.settings.latest().balancer else { continue };
        let mut usage = replicas.usage().await;
        let own = broker.health.describe().brokers.remove(&broker.node.0).unwrap_or_default();
        for slow in own.directories.iter().filter(|dir| dir.state() == DirState::Slow) {
            usage.iter_mut().filter(|dir| dir.path == slow.path).for_each(|dir| dir.is_available = false);
        }
        let is_due =
            env.now().since(moved_at) >= settings.settling_time() && !settings.pauses(&replicas.image());
        if !replicas.pending_moves().is_empty() || is_due && relieve(&broker, &settings, &usage).await {
            moved_at = env.now();
        }
        // The next interval brings another.
        let _ = broker.health.report(usage).await;
    }
}

/// Begins the moves that relieve one directory, and returns whether there are any.
async fn relieve<E: Env>(broker: &Broker<E>, settings: &BalancerSettings, usage: &[DirUsage]) -> bool {
    let mut plans = usage.iter().map(|dir| (dir, settings.local_moves(dir, usage)));
    let Some((from, moves)) = plans.find(|(_, moves)| !moves.is_empty()) else { return false };
    let _turn = broker.taken_in.lock().await;
    for (replica, to) in moves {
        if broker.replicas.request_move(&replica.topic, PartitionIndex(replica.index), &to.path).is_ok() {
            tracing::warn!(
                "the balancer moves {}-{} to {}, because {} is more than {}% full",
                replica.topic,
                replica.index,
                to.path,
                from.path,
                settings.disk_percent
            );
        }
    }
    true
}

/// Starts reassignments whenever this node is the active controller, until it stops.
pub(super) async fn run_on_controller<E: Env>(broker: Arc<Broker<E>>) {
    let Broker { env, quorum, channel, stopping, .. } = &*broker;
    let supervisor = &channel.local.supervisor;
    let mut term = None;
    while stopping.run_until_cancelled(env.next_tick(INTERVAL)).await.is_some() {
        let usage = supervisor.take_usage();
        let earlier = term.take();
        let image = quorum.image();
        let Some(epoch) = quorum.controller.epoch().filter(|_| HealthView::of(&image).is_tracked()) else {
            continue;
        };
        let mut planned = Ok(Vec::new());
        if let Some(settings) = supervisor.settings().balancer {
            let now = env.now();
            let mut balancer = earlier
                .filter(|(of, _)| *of == epoch)
                .map_or_else(|| Balancer::new(now), |(_, balancer)| balancer);
            usage.into_iter().for_each(|(node, (at, dirs))| balancer.receive(at, node, dirs));
            (planned, term) = broker
                .disk
                .run_blocking(move || (balancer.step(now, &image, &settings), Some((epoch, balancer))))
                .await;
        }
        // If another node has taken over, it plans again.
        let _ = quorum.command(|image, _, _| (records_of(image, &planned), ())).await;
    }
}

fn records_of(image: &Image, planned: &Result<Vec<Move>, Condition>) -> Vec<Record> {
    let stored = HealthView::of(image).stored().find(|condition| condition.id == BLOCKED);
    let moves = match planned {
        Ok(moves) => moves,
        Err(condition) if stored == Some(condition) => return Vec::new(),
        Err(condition) => {
            tracing::warn!("{condition}");
            return vec![health::raise(condition)];
        }
    };
    let begin = |planned: &Move| {
        let record = planned.begin(image)?;
        let topic = &image.topic_by_id(planned.id.topic)?.name;
        tracing::warn!(
            "the balancer reassigns {topic}-{} to the brokers {:?}, because {}",
            planned.id.index,
            planned.after,
            planned.reason
        );
        Some(record)
    };
    moves.iter().filter_map(begin).chain(stored.map(health::clear)).collect()
}
