//! Follows the reassignments that are under way, and cleans up after them.

use std::time::Duration;

use ottla_client::{
    Client, ClientError, Env, cluster_admin::Place,
    messages::generated::list_partition_reassignments::response::OngoingPartitionReassignment,
};

use super::throttle;
use crate::sizes::Sizes;

const POLL_EVERY: Duration = Duration::from_millis(500);
/// How long the cluster may lack a controller during a wait.
const CONTROLLER_WITHIN: Duration = Duration::from_secs(30);

/// A reassignment that is under way.
pub struct Progress {
    /// The partition.
    pub place: Place,
    /// Its replicas, and those that are added and removed.
    pub state: OngoingPartitionReassignment,
    /// What the new replicas still have to copy, if that is known.
    pub bytes_left: Option<u64>,
}

/// The bytes that these reassignments still have to copy, if those of each are known.
pub fn total_left(all: &[Progress]) -> Option<u64> {
    all.iter().map(|one| one.bytes_left).sum()
}

/// Lists the reassignments that are under way.
///
/// # Errors
/// No broker responds, or the controller does not.
pub async fn list<E: Env>(client: &Client<E>) -> Result<Vec<Progress>, ClientError> {
    let all = client.reassignments().await?;
    let sizes = if all.is_empty() { Sizes::default() } else { Sizes::ask(client).await? };
    let one = |(place, state): (Place, OngoingPartitionReassignment)| Progress {
        bytes_left: sizes.left_to_copy(&place, &state.adding_replicas),
        place,
        state,
    };
    Ok(all.into_iter().map(one).collect())
}

/// Waits until no reassignment is left in the cluster, then removes the throttle and elects the preferred leaders. A `rate`
/// changes the throttle first. `report` gets the reassignments after each look.
///
/// # Errors
/// The controller stays unreachable, or refuses a request.
pub async fn wait<E: Env>(
    client: &Client<E>,
    rate: Option<u64>,
    mut report: impl FnMut(&[Progress]),
) -> Result<(), ClientError> {
    throttle::extend(client, Vec::new(), rate).await?;
    loop {
        let all = client.retry_for(CONTROLLER_WITHIN, || list(client)).await?;
        if all.is_empty() {
            return conclude(client).await;
        }
        report(&all);
        client.env().sleep(POLL_EVERY).await;
    }
}

/// What follows the last reassignment. A partition whose preferred leader is not in sync keeps the leader that it has.
pub(crate) async fn conclude<E: Env>(client: &Client<E>) -> Result<(), ClientError> {
    throttle::remove(client).await?;
    client.elect(None, false).await.map(drop)
}
