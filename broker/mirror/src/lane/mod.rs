//! A lane copies an eighth of a flow's partitions.
//!
//! It opens a writer, which fences the lane's earlier owner, reads the positions that were committed, and then copies in
//! transactions. After any failure of the target it starts over in the same way, so it has no other path of recovery.

mod common_end;
mod copier;
mod key_check;
mod partition;
pub(crate) mod positions;
mod problems;
mod rebatch;
mod starts;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use ottla_base::env::Env;
use ottla_client::{ClientError, ErrorCode, batches::Place, partitioner::murmur2};
use tokio_util::sync::CancellationToken;

use self::{copier::Copier, positions::Stored, problems::Problems};
use crate::flow::{Flow, LANES, Progress};

/// The lane of a partition of the source. It must be the same in every release.
fn lane_of(place: &Place) -> i32 {
    ((murmur2(place.0.as_bytes()) & 0xffff) as i32 + place.1) % LANES
}

/// Says that MirrorMaker copies the same direction, unless it is known not to.
pub(crate) async fn mirror_maker<E: Env>(flow: &Flow<E>) -> Result<Option<String>, ClientError> {
    let name = &flow.config().mirror_maker_group;
    match flow.target.describe_group(name).await {
        Ok(group) => Ok((!group.members.is_empty())
            .then(|| format!("MirrorMaker runs this flow too (its group {name} has members): stop it"))),
        Err(ClientError::Broker(ErrorCode::GroupIdNotFound, _)) => Ok(None),
        Err(ClientError::Broker(ErrorCode::GroupAuthorizationFailed, _)) => Ok(Some(format!(
            "it is not known whether MirrorMaker runs this flow too: allow Describe on the target's group {name}"
        ))),
        Err(e) => Err(e),
    }
}

/// What a lane keeps while it is owned.
struct Lane<E: Env> {
    flow: Arc<Flow<E>>,
    index: i32,
    stopping: CancellationToken,
    problems: Problems,
    /// The partitions of `--resume` that have gone on. The operator has not accepted a further loss.
    resumed: BTreeSet<Place>,
    /// The partitions whose keys may be wrong.
    unverified: Problems,
    /// The partitions whose copies have turned out to lack records, and have not begun again yet.
    shortened: BTreeSet<Place>,
    /// The source's end offsets of the partitions whose records the target has refused, for their lag.
    refused: BTreeMap<Place, i64>,
}

/// Copies until `stopping` is cancelled, and then commits what it has.
pub(crate) async fn run<E: Env>(
    flow: Arc<Flow<E>>,
    stored: Arc<tokio::sync::Mutex<Stored<E>>>,
    index: i32,
    stopping: CancellationToken,
) {
    let mut lane = Lane {
        flow,
        index,
        stopping: stopping.clone(),
        problems: Problems::default(),
        resumed: BTreeSet::new(),
        unverified: Problems::default(),
        shortened: BTreeSet::new(),
        refused: BTreeMap::new(),
    };
    let env = lane.flow.env().clone();
    while !stopping.is_cancelled() {
        let has_partitions = lane.flow.topics().map(|topics| {
            topics.iter().any(|(name, topic)| {
                (0..topic.partitions).any(|partition| lane_of(&(name.clone(), partition)) == index)
            })
        });
        let retry_at = match has_partitions {
            Some(true) => match Copier::run(&mut lane, &stored).await {
                Ok(()) => return,
                Err(why) => lane.problems.note(None, why, false, env.now()),
            },
            Some(false) => {
                (lane.problems, lane.unverified) = Default::default();
                lane.publish(|progress| {
                    *progress = Progress { is_known: true, is_lag_exact: true, ..Default::default() }
                });
                env.now() + copier::LOOK_EVERY
            }
            None => lane.problems.note(None, "the topics have not been listed yet".into(), false, env.now()),
        };
        lane.publish(|progress| {
            progress.lag += env.now().since(progress.at) * u32::from(0 < progress.partitions)
        });
        stopping.run_until_cancelled(env.sleep_until(retry_at)).await;
    }
}

impl<E: Env> Lane<E> {
    /// Updates what the flow reports about this lane, and logs new problems.
    fn publish(&self, update: impl FnOnce(&mut Progress)) {
        let now = self.flow.env().now();
        let (problems, mut lanes) =
            ([self.problems.lasting(now), self.unverified.lasting(now)].concat(), self.flow.lanes.lock());
        for why in problems.iter().filter(|why| lanes.values().all(|lane| !lane.problems.contains(why))) {
            tracing::warn!("{}: {why}", self.flow.config().name());
        }
        if let Some(progress) = lanes.get_mut(&self.index).filter(|_| !self.stopping.is_cancelled()) {
            update(progress);
            (progress.at, progress.problems) = (now, problems);
        }
    }
}
