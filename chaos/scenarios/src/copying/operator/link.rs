//! An operator runs a link, and switches between the two clusters with and without a plan.

use std::time::Duration;

use ottla_client::{
    ClientError, ErrorCode,
    group_admin::Offsets,
    link::{Link, LinkStatus, State, lag, settings},
};
use ottla_sim::{SimEnv, World, draw::Stream};

use super::{
    STEPS,
    actions::{Action, disturb},
    model::{self, Snapshot},
    workload::{self, Cluster, EVENTS, KEYS, TOPICS},
};
use crate::{
    Counts,
    cluster::{eventually, insist},
    copying::{Clusters, GROUP},
};

/// A group that reads a lost cluster to its end, and never runs on the other.
const LEFT_BEHIND: &str = "left-behind";

/// Why a partition may stop, apart from a source that was recreated, or has deleted records that were not read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Excuse {
    None,
    /// Compaction may have removed a marker, or tombstones while the partition was copied again.
    Interruption,
    ForcedSwitch,
}

struct Run {
    world: World,
    clusters: Clusters,
    is_reversed: bool,
    draws: Stream,
    counts: Counts,
}

pub(in crate::copying) async fn main(world: World) -> Result<Counts, String> {
    let mut draws = world.draws("link-operator");
    let clusters = Clusters::boot(&world, if draws.below(3) == 0 { 3 } else { 1 }).await?;
    for topic in TOPICS {
        workload::create(&clusters.source, topic, 1 + draws.below(2) as i32).await?;
    }
    workload::write(&clusters.source, KEYS, Duration::from_secs(3)).await?;
    workload::commit(&clusters.source, GROUP, 2).await?;
    let mut run = Run { world, clusters, is_reversed: false, draws, counts: Counts::new() };
    run.create_link(Excuse::None).await?;
    for _ in 0..STEPS {
        match run.draws.below(5) {
            0 => run.switch().await?,
            1 => run.switch_by_force().await?,
            _ => run.act().await?,
        }
    }
    Ok(run.counts)
}

impl Run {
    /// The source and the target.
    fn sides(&self) -> [Cluster; 2] {
        let Clusters { source, target, .. } = &self.clusters;
        if self.is_reversed { [target, source] } else { [source, target] }.map(Clone::clone)
    }

    fn link(&self) -> Link<SimEnv> {
        let [_, target] = self.sides();
        Link::new(target, "standby")
    }

    fn count(&mut self, what: &'static str) {
        *self.counts.entry(what).or_default() += 1;
    }

    async fn act(&mut self) -> Result<(), String> {
        let (action, [source, target]) = (Action::draw(&mut self.draws), self.sides());
        let is_paused = 0 < self.draws.below(3);
        self.clusters.separate(&self.world, is_paused);
        action.apply([&source, &target], "", &mut self.counts).await?;
        self.clusters.separate(&self.world, false);
        disturb(&self.clusters.processes, &source, &mut self.draws, &mut self.counts).await?;
        self.settle(Excuse::Interruption).await
    }

    async fn switch(&mut self) -> Result<(), String> {
        let ([source, target], link) = (self.sides(), self.link());
        let new = format!("new-{}", self.draws.bits() % 1_000_000);
        workload::create(&source, &new, 1).await?;
        workload::commit(&source, GROUP, self.draws.below(20) as i64).await?;
        insist(source.env(), "promoting", || link.promote_all(Duration::from_secs(20), |_| {})).await?;
        let snapshot = Snapshot::take([&source, &target], "").await?;
        snapshot.check_records()?;
        snapshot
            .check_group(GROUP, &insist(source.env(), "fetching offsets", || source.committed(GROUP)).await?)
            .await?;
        if let Err(e) = target.list_offset(&new, 0, -1).await {
            return Err(format!("the promotion has left {new} behind: {e}"));
        }
        self.count("planned switches");
        self.reverse().await?;
        self.create_link(Excuse::None).await
    }

    async fn switch_by_force(&mut self) -> Result<(), String> {
        let ([source, target], link) = (self.sides(), self.link());
        self.clusters.separate(&self.world, true);
        let uncopied = if self.draws.below(2) == 0 { Action::Compact } else { Action::Write { lag: 0 } };
        uncopied.apply([&source, &target], "", &mut self.counts).await?;
        workload::commit(&source, LEFT_BEHIND, 0).await?;
        let promote = || async {
            let topics = link.status().await?.partitions.into_keys().map(|(topic, _)| topic.to_string());
            link.promote_now(&Vec::from_iter(topics)).await
        };
        insist(source.env(), "promoting", promote).await?;
        let shared = workload::ends(&target).await?;
        self.count("forced switches");
        self.reverse().await?;
        self.clusters.separate(&self.world, false);
        self.create_link(Excuse::ForcedSwitch).await?;
        self.check_left_behind(shared).await
    }

    /// The group has read nothing that was written after the switch, from the offsets `shared` on.
    async fn check_left_behind(&self, mut shared: Offsets) -> Result<(), String> {
        let [source, target] = self.sides();
        let env = source.env();
        let committed = insist(env, "fetching offsets", || target.committed(LEFT_BEHIND)).await?;
        shared.retain(|place, _| committed.contains_key(place));
        let snapshot = Snapshot::take([&source, &target], "").await?;
        eventually(env, async || snapshot.check_group(LEFT_BEHIND, &shared).await).await?;
        match target.delete_group(LEFT_BEHIND).await {
            Ok(()) | Err(ClientError::Broker(ErrorCode::GroupIdNotFound, _)) => Ok(()),
            Err(e) => Err(format!("deleting {LEFT_BEHIND}: {e}")),
        }
    }

    /// Removes the link, and uses the promoted cluster for a while.
    async fn reverse(&mut self) -> Result<(), String> {
        let link = self.link();
        insist(&self.clusters.env, "removing the link", || link.remove()).await?;
        self.is_reversed = !self.is_reversed;
        let [source, target] = self.sides();
        Action::draw_for_records(&mut self.draws).apply([&source, &target], "", &mut self.counts).await
    }

    async fn create_link(&mut self, excuse: Excuse) -> Result<(), String> {
        let ([source, target], link) = (self.sides(), self.link());
        let given =
            [(settings::SOURCE, source.config().bootstrap.join(",")), (settings::TOPICS, ".*".into())]
                .map(|(name, value)| (name.into(), value.into()))
                .into();
        let create = async || match link.create(&given).await {
            // Nothing of such a topic had been copied before the switch.
            Err(ClientError::Broker(ErrorCode::TopicAlreadyExists, why))
                if excuse == Excuse::ForcedSwitch =>
            {
                for topic in TOPICS.into_iter().filter(|topic| why.contains(topic)) {
                    workload::delete(&target, topic).await?;
                }
                Err(why)
            }
            created => created.map_err(|e| format!("creating the link: {e}")),
        };
        eventually(source.env(), create).await?;
        self.settle(excuse).await
    }

    /// Follows the status's remedies until it is healthy and has no lag, and then checks the copy.
    async fn settle(&mut self, excuse: Excuse) -> Result<(), String> {
        let ([source, target], link) = (self.sides(), self.link());
        // The link notices a deleted topic with its next response.
        self.world.sleep(Duration::from_secs(2)).await;
        let is_healthy = async || {
            let (ends, status) =
                (workload::ends(&source).await?, link.status().await.map_err(|e| e.to_string())?);
            self.remedy(&status, excuse).await?;
            if let Some(why) = status.problem() {
                return Err(why);
            }
            let is_behind = |((topic, index), end): &(&(String, i32), &i64)| {
                status.partitions.get(&(topic.as_str().into(), *index)).is_none_or(|partition| {
                    (State::of(partition), partition.source_end_offset, lag(partition))
                        != (State::Following, **end, 0)
                })
            };
            ends.iter()
                .find(is_behind)
                .map_or(Ok(()), |end| Err(format!("the source has {end:?}: {status:?}")))
        };
        eventually(source.env(), is_healthy).await?;
        model::check([&source, &target], "").await
    }

    async fn remedy(&mut self, status: &LinkStatus, excuse: Excuse) -> Result<(), String> {
        let ([source, target], link) = (self.sides(), self.link());
        let mut decisions = Vec::new();
        for partition in status.partitions.values().filter(|partition| State::Stalled < State::of(partition))
        {
            let (topic, why) = (&*partition.topic, &partition.problem);
            let is_excused = match (State::of(partition), excuse) {
                (State::Recreated, _) => {
                    self.count("stopped partitions");
                    return workload::delete(&target, topic).await.and(Err(why.to_string()));
                }
                (_, Excuse::ForcedSwitch) => true,
                (_, Excuse::None) => false,
                (State::Overtaken, _) => {
                    topic == EVENTS && !model::is_consumed(&source, topic, partition.index).await?
                }
                _ => why.contains("marker") || why.contains("key"),
            };
            if !is_excused {
                return Err(format!("{topic}-{} has stopped without cause: {why}", partition.index));
            }
            decisions
                .push((partition.clone(), link.resync_offset(partition).await.map_err(|e| e.to_string())?));
            self.count("stopped partitions");
        }
        if decisions.is_empty() { Ok(()) } else { link.resync(&decisions).await.map_err(|e| e.to_string()) }
    }
}
