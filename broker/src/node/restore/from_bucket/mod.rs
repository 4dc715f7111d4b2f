//! Builds a new cluster from a bucket alone (`ottla restore --from`).
//!
//! 1. The plan chooses a restore point, and where each partition starts and ends. It changes nothing.
//! 2. `meta.properties` of each directory says that it is being restored: no broker starts with it.
//! 3. The new cluster becomes the prefix's owner, and commits every manifest as planned. The manifests as they were stay
//!    in the bucket as copies, so a later run can choose again.
//! 4. Each directory gets logs that begin at their manifests' ends, and the metadata.
//! 5. `meta.properties` names the new cluster.
//!
//! A run that was interrupted is repeated from its beginning.

mod directories;
mod groups;
mod metadata;
mod plan;
mod points;
mod publish;
mod report;
mod uploads;

use std::collections::BTreeSet;

use ottla_core::controller::store::{self, Binding};
use ottla_core::{
    collect::CollectTree,
    config::BrokerConfig,
    env::{Env, objects::StoreConfig},
    remote::Owner,
    types::{ClusterId, Timestamp},
};

pub use self::report::{Report, TopicReport};
use self::{directories::Directories, plan::Plan, points::Points};
use super::refused;
use crate::{
    common::StartError,
    remote::bucket::{Bucket, BucketError},
};

/// The partitions whose requests are under way at once.
const PARTITIONS_AT_ONCE: usize = 16;

/// What to restore, and where to.
#[derive(Clone, Debug)]
pub struct Options {
    /// The original cluster's store.
    pub from: StoreConfig,
    /// An unused prefix to which the records are copied. The original then stays as it is.
    pub to: Option<StoreConfig>,
    /// The log directory of each node, which must be empty or missing.
    pub dirs: Vec<String>,
    /// The node id for each directory. Without any, they are the original's if it had as many, and else 1, 2, and so on.
    pub nodes: Vec<i32>,
    /// The time to go back to.
    pub until: Option<Timestamp>,
    /// The new cluster's id, which is otherwise random.
    pub cluster: Option<ClusterId>,
    /// Whether to take the prefix over even if the original may be running.
    pub takes_over: bool,
    /// Whether to go on although the plan names losses.
    pub accepts_loss: bool,
    /// Whether to stop after the plan.
    pub is_dry_run: bool,
}

impl Options {
    /// Restores the newest state.
    pub fn new(from: StoreConfig, dirs: Vec<String>) -> Options {
        Options {
            from,
            to: None,
            dirs,
            nodes: Vec::new(),
            until: None,
            cluster: None,
            takes_over: false,
            accepts_loss: false,
            is_dry_run: false,
        }
    }

    fn check(&self) -> Result<(), StartError> {
        let (dirs, nodes) = (self.dirs.len(), self.nodes.len());
        if dirs == 0 || self.dirs.iter().collect_tree::<BTreeSet<_>>().len() < dirs {
            return refused("--dir: specify a different directory for each node".to_owned());
        }
        let valid = self.nodes.iter().filter(|node| 0 <= **node).collect_tree::<BTreeSet<_>>().len();
        if 0 < nodes && (nodes != dirs || valid < nodes) {
            return refused("--node-ids: specify a different id, from 0 on, for each --dir".to_owned());
        }
        if self.to.is_none() && !self.takes_over && !self.is_dry_run {
            let discards =
                if self.until.is_some() { ", and --until discards what was written there since" } else { "" };
            return refused(format!(
                "the new cluster would take {} from the original{discards}: confirm that with --take-over, or restore into \
                 another prefix with --to",
                self.from.url()
            ));
        }
        Ok(())
    }
}

impl From<BucketError> for StartError {
    fn from(error: BucketError) -> StartError {
        StartError::Refused(error.to_string())
    }
}

/// Restores a cluster. `progress` gets text for the operator, and the plan before anything is changed.
///
/// # Errors
/// A directory is not empty; the store fails, or has no restore point; the original cluster is running; uploaded records
/// would be lost without [`Options::accepts_loss`]; or a disk refuses.
pub async fn restore<E: Env>(
    env: &E,
    config: &BrokerConfig,
    options: &Options,
    progress: &mut (dyn FnMut(&str) + Send),
) -> Result<Report, StartError> {
    options.check()?;
    let directories = Directories::inspect(env, options)?;
    let source = Bucket::open(env, &options.from)?;
    let copy = options.to.as_ref().map(|to| Bucket::open(env, to)).transpose()?;
    let target = copy.as_ref().unwrap_or(&source);
    let points = Points::list(&source).await?;
    let previous = target.owner().await?;
    let is_repeated = previous.as_ref().is_some_and(|owner| owner.founder == Some(directories.founder));
    if copy.is_some() && !is_repeated && (previous.is_some() || !target.list_folders("").await?.is_empty()) {
        return refused(format!("--to: {} is in use: specify an empty prefix", target.url()));
    }
    let mut plan = Plan::make(&source, &points, options, env.wall()).await?;
    let mut report = Report::of(&plan, options);
    progress(&report.to_string());
    if options.is_dry_run {
        return Ok(report);
    }
    check_losses(&plan, options)?;
    target.probe().await?;
    let mut locked = directories.begin(&plan.nodes).await?;
    // The owner's document may have been lost, and the generation must still exceed that of everything else.
    let generation = previous.map_or(0, |owner| owner.generation).max(match copy {
        Some(_) => 0,
        None => points.newest().generation,
    });
    let owner = Owner::new(locked.cluster.clone(), Some(locked.founder), generation + 1);
    target.commit_owner(&owner).await?;
    let binding =
        Binding { store: target.ensure_id().await?, generation: owner.generation, founder: locked.founder };
    let logs = loop {
        let published = match &copy {
            Some(copy) => Some(publish::copy(env, &source, copy, &plan, owner.generation).await?),
            None => publish::take_over(env, &source, &plan, owner.generation).await?,
        };
        if let Some(logs) = published {
            break logs;
        }
        let same_nodes = Options { nodes: plan.nodes.clone(), ..options.clone() };
        plan = Plan::make(&source, &Points::list(&source).await?, &same_nodes, env.wall()).await?;
        report = Report::of(&plan, options);
        progress(&format!(
            "The original cluster was still uploading, and is now fenced. The new plan:\n{report}"
        ));
        check_losses(&plan, options)?;
    };
    publish::write_point(env, target, &plan, owner.generation).await?;
    if store::is_tracked(&plan.image) {
        plan.image.replay(&binding.record());
    }
    if options.until.is_some() {
        super::pause_deletion(&mut plan.image);
    }
    locked.finish(env, config, &plan, &logs, &source).await?;
    report.cluster = Some(owner.cluster.to_string());
    Ok(report)
}

fn check_losses(plan: &Plan, options: &Options) -> Result<(), StartError> {
    match plan.losses.first().filter(|_| !options.accepts_loss) {
        Some(first) => {
            refused(format!("{first}. To restore with the losses that the plan names, add --accept-loss"))
        }
        None => Ok(()),
    }
}
