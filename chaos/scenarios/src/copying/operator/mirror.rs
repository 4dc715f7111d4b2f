//! An operator runs a mirror: into copies with a prefix, or as the way back after a link was promoted.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use ottla_client::link::{Link, State, lag, settings};
use ottla_core::env::Env;
use ottla_mirror::flows_into;
use ottla_sim::{Crash, World, draw::Stream};
use parking_lot::Mutex;

use super::{
    STEPS,
    actions::{Action, disturb},
    model,
    workload::{self, Cluster, EVENTS, KEYS, LATE_KEYS, TOPICS},
};
use crate::{
    Counts,
    cluster::{eventually, insist},
    copying::{Clusters, GROUP, instance},
};

const PROCESS: &str = "m1";
const WAY_BACK: [(&str, &str); 2] =
    [("replication.policy.class", "IdentityReplicationPolicy"), ("ottla.start.at", "target.end")];
/// The mirror finds a changed topic and reports within this time.
const NOTICED_WITHIN: Duration = Duration::from_secs(7);

struct Run {
    world: World,
    clusters: Clusters,
    /// The source and the target.
    sides: [Cluster; 2],
    copy_prefix: &'static str,
    /// The settings of the mirror's next start.
    file: Arc<Mutex<BTreeMap<String, String>>>,
    draws: Stream,
    counts: Counts,
}

pub(in crate::copying) async fn main(world: World) -> Result<Counts, String> {
    let mut draws = world.draws("mirror-operator");
    let clusters = Clusters::boot(&world, if draws.below(3) == 0 { 3 } else { 1 }).await?;
    for topic in TOPICS {
        workload::create(&clusters.source, topic, 1 + draws.below(2) as i32).await?;
    }
    workload::write(&clusters.source, KEYS, Duration::from_secs(3)).await?;
    workload::commit(&clusters.source, GROUP, 2).await?;
    let sides = [clusters.source.clone(), clusters.target.clone()];
    let mut run =
        Run { world, clusters, sides, copy_prefix: "A.", file: Arc::default(), draws, counts: Counts::new() };
    if run.draws.below(2) == 0 {
        run.migrate().await?;
    }
    let mut file = instance::file(&run.sides[0], &run.sides[1], &TOPICS.join(","));
    for task in ["refresh.topics", "sync.group.offsets"] {
        file.insert(format!("{task}.interval.seconds"), "2".into());
    }
    // A copy would keep a short retention until the next round of configuration, and delete more than its source.
    file.insert("config.properties.exclude".into(), "retention.ms".into());
    file.extend(
        WAY_BACK.into_iter().filter(|_| run.is_way_back()).map(|(name, value)| (name.into(), value.into())),
    );
    *run.file.lock() = file;
    let file = run.file.clone();
    run.clusters.processes.start(PROCESS.into(), move |env| instance::run(env, file.lock().clone()));
    run.settle().await?;
    for _ in 0..STEPS {
        run.act().await?;
    }
    Ok(run.counts)
}

impl Run {
    fn is_way_back(&self) -> bool {
        self.copy_prefix.is_empty()
    }

    /// Moves to the other cluster by a link, and uses it for a while. A forgotten producer may go on writing to the first.
    async fn migrate(&mut self) -> Result<(), String> {
        let [old, new] = self.sides.clone();
        let (env, link, topics) = (old.env(), Link::new(new.clone(), "move"), TOPICS.map(String::from));
        let given =
            [(settings::SOURCE, old.config().bootstrap.join(",")), (settings::TOPICS, topics.join(","))]
                .map(|(name, value)| (name.into(), value.into()))
                .into();
        insist(env, "creating the link", || link.create(&given)).await?;
        if self.draws.below(2) == 0 {
            insist(env, "promoting", || link.promote(&topics, Duration::from_secs(20), |_| {})).await?;
        } else {
            let has_caught_up = async || match link.status().await.map_err(|e| e.to_string())? {
                status
                    if status
                        .partitions
                        .values()
                        .all(|p| State::of(p) == State::Following && lag(p) == 0) =>
                {
                    Ok(())
                }
                status => Err(format!("{status:?}")),
            };
            env.sleep(Duration::from_secs(3)).await;
            eventually(env, has_caught_up).await?;
            insist(env, "promoting", || link.promote_now(&topics)).await?;
            env.sleep(Duration::from_secs(1)).await;
            workload::write(&old, LATE_KEYS, Duration::from_secs(1)).await?;
        }
        insist(env, "removing the link", || link.remove()).await?;
        (self.sides, self.copy_prefix) = ([new, old], "");
        self.counts.insert("ways back", 1);
        Action::draw_for_records(&mut self.draws).apply(self.sides.each_ref(), "", &mut self.counts).await
    }

    async fn act(&mut self) -> Result<(), String> {
        let (action, is_paused) = (Action::draw(&mut self.draws), 0 < self.draws.below(3));
        if is_paused {
            self.world.crash(PROCESS, Crash::Process).await;
        }
        action.apply(self.sides.each_ref(), self.copy_prefix, &mut self.counts).await?;
        if is_paused {
            self.clusters.processes.boot(PROCESS);
        }
        disturb(&self.clusters.processes, &self.sides[0], &mut self.draws, &mut self.counts).await?;
        self.settle().await
    }

    /// Follows the status's remedies until it is healthy and has no lag, and then checks the copy.
    async fn settle(&mut self) -> Result<(), String> {
        let [source, target] = self.sides.clone();
        self.world.sleep(NOTICED_WITHIN).await;
        let (since_ms, partitions) = (source.env().wall().0, workload::ends(&source).await?.len());
        let is_healthy = async || {
            let flow =
                flows_into(&target).await.map_err(|e| e.to_string())?.pop().ok_or("there is no status")?;
            if let Some(why) = flow.problems.iter().find(|why| why.contains("--resume")) {
                self.remedy(why).await?;
            }
            let is_current = since_ms < flow.at_ms && flow.partitions == partitions;
            match is_current && flow.problems.is_empty() && (flow.lag_records, flow.lag_seconds) == (0, 0.0) {
                true => Ok(()),
                false => Err(format!("the status is {flow:?}")),
            }
        };
        eventually(source.env(), is_healthy).await?;
        model::check([&source, &target], self.copy_prefix).await
    }

    async fn remedy(&mut self, why: &str) -> Result<(), String> {
        let [source, target] = self.sides.each_ref();
        let (topic, rest) = why.split_once('-').ok_or(why)?;
        let index = rest.split([':', ' ']).next().and_then(|index| index.parse().ok()).ok_or(why)?;
        *self.counts.entry("stopped partitions").or_default() += 1;
        if why.contains("created again") {
            workload::delete(target, &format!("{}{topic}", self.copy_prefix)).await?;
        } else {
            let is_needless = self.is_way_back() && model::is_consumed(source, topic, index).await?;
            let setting = match topic {
                // The mirror asks if a copy was not empty at its start, which an aborted transaction can cause.
                _ if why.contains("--repair") => "ottla.repair.topics",
                EVENTS if why.contains("has deleted offsets") && !is_needless => "ottla.resume.topics",
                _ => return Err(format!("the mirror has stopped without cause: {why}")),
            };
            self.world.crash(PROCESS, Crash::Process).await;
            self.file.lock().insert(setting.into(), topic.into());
            self.clusters.processes.boot(PROCESS);
            self.file.lock().remove(setting);
        }
        self.world.sleep(2 * NOTICED_WITHIN).await;
        Ok(())
    }
}
