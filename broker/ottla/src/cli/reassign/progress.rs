//! Reassignments that are under way: listing them, and waiting for them.

use std::{
    io::{Write, stdout},
    time::Duration,
};

use ottla_client::{Client, ClientError, Env, cluster_admin::Place};
use ottla_net::{
    env::TokioEnv, messages::generated::list_partition_reassignments::response::OngoingPartitionReassignment,
};
use serde_json::json;

use crate::cli::{
    Failure, LEADER_WITHIN, Output, counted,
    sizes::{Sizes, readable},
    terminal::{note, progress},
};

const POLL_EVERY: Duration = Duration::from_millis(500);
/// How often a line of progress goes to a log, where there is no bar.
const LINE_EVERY: Duration = Duration::from_secs(10);

struct Ongoing {
    place: Place,
    state: OngoingPartitionReassignment,
    bytes_left: u64,
}

async fn ongoing(client: &Client<TokioEnv>) -> Result<Vec<Ongoing>, ClientError> {
    let all = client.reassignments().await?;
    let sizes = if all.is_empty() { Sizes::default() } else { Sizes::ask(client).await? };
    let one = |(place, state): (Place, OngoingPartitionReassignment)| Ongoing {
        bytes_left: sizes.left_to_copy(&place, &state.adding_replicas),
        place,
        state,
    };
    Ok(all.into_iter().map(one).collect())
}

pub(super) async fn list(client: &Client<TokioEnv>, output: Output) -> Result<(), Failure> {
    let all = ongoing(client).await?;
    if output == Output::Json {
        let one = |Ongoing { place: (topic, index), state, bytes_left }| {
            json!({ "topic": topic, "partition": index, "replicas": state.replicas, "adding": state.adding_replicas,
                    "removing": state.removing_replicas, "bytes_left": bytes_left })
        };
        return Ok(writeln!(stdout(), "{}", all.into_iter().map(one).collect::<serde_json::Value>())?);
    }
    writeln!(stdout(), "{:<40} {:<16} {:<12} {:<12} LEFT", "PARTITION", "REPLICAS", "ADDING", "REMOVING")?;
    for Ongoing { place: (topic, index), state, bytes_left } in all {
        let [replicas, adding, removing] =
            [state.replicas, state.adding_replicas, state.removing_replicas].map(|ids| format!("{ids:?}"));
        let name = format!("{topic}-{index}");
        writeln!(stdout(), "{name:<40} {replicas:<16} {adding:<12} {removing:<12} {}", readable(bytes_left))?;
    }
    Ok(())
}

/// Returns when no reassignment is left in the cluster.
pub(super) async fn wait(client: &Client<TokioEnv>) -> Result<(), ClientError> {
    let (env, bar, mut total) = (client.env(), progress(Some(0)), 0);
    let mut next_line = env.now() + LINE_EVERY;
    while let all = client.retry_for(LEADER_WITHIN, || ongoing(client)).await?
        && !all.is_empty()
    {
        let (left, partitions) =
            (all.iter().map(|one| one.bytes_left).sum::<u64>(), counted(all.len(), "partition"));
        if bar.is_hidden() && next_line <= env.now() {
            next_line = env.now() + LINE_EVERY;
            note(format_args!("{} left to copy in {partitions}", readable(left)));
        }
        total = left.max(total);
        bar.set_length(total);
        bar.set_position(total - left);
        bar.set_message(partitions);
        env.sleep(POLL_EVERY).await;
    }
    Ok(())
}
