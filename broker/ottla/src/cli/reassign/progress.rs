//! Reassignments that are under way: listing them, and waiting for them.

use std::{
    io::{Write, stdout},
    time::Duration,
};

use ottla_admin::reassign::progress::{self as reassignments, Progress};
use ottla_client::{Client, ClientError, Env};
use ottla_net::env::TokioEnv;
use serde_json::json;

use crate::cli::{
    Failure, Output, counted,
    sizes::readable,
    terminal::{note, progress},
};

/// How often a line of progress goes to a log, where there is no bar.
const LINE_EVERY: Duration = Duration::from_secs(10);

pub(super) async fn list(client: &Client<TokioEnv>, output: Output) -> Result<(), Failure> {
    let all = reassignments::list(client).await?;
    if output == Output::Json {
        let one = |Progress { place: (topic, index), state, bytes_left }| {
            json!({ "topic": topic, "partition": index, "replicas": state.replicas, "adding": state.adding_replicas,
                    "removing": state.removing_replicas, "bytes_left": bytes_left })
        };
        return Ok(writeln!(stdout(), "{}", all.into_iter().map(one).collect::<serde_json::Value>())?);
    }
    writeln!(stdout(), "{:<40} {:<16} {:<12} {:<12} LEFT", "PARTITION", "REPLICAS", "ADDING", "REMOVING")?;
    for Progress { place: (topic, index), state, bytes_left } in all {
        let [replicas, adding, removing] =
            [state.replicas, state.adding_replicas, state.removing_replicas].map(|ids| format!("{ids:?}"));
        let name = format!("{topic}-{index}");
        writeln!(stdout(), "{name:<40} {replicas:<16} {adding:<12} {removing:<12} {}", readable(bytes_left))?;
    }
    Ok(())
}

/// Shows the progress until no reassignment is left in the cluster.
pub(super) async fn wait(client: &Client<TokioEnv>, rate: Option<u64>) -> Result<(), ClientError> {
    reassignments::wait(client, rate, reporter(client.env())).await
}

/// Returns a function that shows the progress of the reassignments that it is given.
pub(super) fn reporter(env: &TokioEnv) -> impl FnMut(&[Progress]) {
    let bar = progress(Some(0));
    let mut total = 0;
    let mut next_line = env.now() + LINE_EVERY;
    move |all: &[Progress]| {
        let left = reassignments::total_left(all);
        let partitions = counted(all.len(), "partition");
        if bar.is_hidden() && next_line <= env.now() {
            next_line = env.now() + LINE_EVERY;
            let amount = left.map_or("an unknown amount".to_owned(), readable);
            note(format_args!("{amount} left to copy in {partitions}"));
        }
        if let Some(left) = left {
            total = left.max(total);
            bar.set_length(total);
            bar.set_position(total - left);
        }
        bar.set_message(partitions);
    }
}
