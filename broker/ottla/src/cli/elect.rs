//! `ottla elect`: preferred and unclean leader elections, and giving up lost partitions.

use std::io::{IsTerminal as _, Write as _, stdin, stdout};

use clap::Args;
use ottla_admin::{
    elections::{self, Election},
    outcomes::PartitionPlan,
};
use ottla_client::cluster_admin::Outcome;
use ottla_net::env::TokioEnv;
use serde_json::json;

use super::{Connect, Failure, Output, consent::review, terminal::print_json};

pub(super) const NOTHING: &str = "nothing to do";

#[derive(Args)]
pub(super) struct ElectArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    /// Elects an out-of-sync replica where no other is available. The records that it lacks are lost.
    #[arg(long)]
    unclean: bool,
    /// Gives up partitions whose replicas are all in missing log directories, and starts them empty.
    #[arg(long, conflicts_with = "unclean")]
    empty: bool,
    /// Skips the confirmation of `--unclean` or `--empty` for all partitions. Without a terminal, only `--empty` needs it.
    #[arg(long)]
    yes: bool,
    /// The partitions (default: all).
    #[arg(value_name = "TOPIC-PARTITION")]
    partitions: Vec<String>,
}

pub(super) async fn elect(env: TokioEnv, arguments: ElectArguments, output: Output) -> Result<(), Failure> {
    let client = arguments.connect.client(&env).await?;
    let (election, success) = match (arguments.empty, arguments.unclean) {
        (true, _) => (Election::Empty, "started empty"),
        (false, true) => (Election::Unclean, "done"),
        (false, false) => (Election::Preferred, "done"),
    };
    // Programs that call for an unclean election have asked already.
    let yes = arguments.yes || (arguments.unclean && !stdin().is_terminal());
    let change = elections::elect(&client, &arguments.partitions, election)?;
    apply_each(change, yes, output, success, NOTHING).await.map(drop)
}

/// Reviews and applies a plan, and prints what became of each partition, or `idle` if there was none.
pub(super) async fn apply_each<T>(
    change: PartitionPlan<T>,
    yes: bool,
    output: Output,
    success: &str,
    idle: &str,
) -> Result<T, Failure> {
    review(&change.plan, yes)?;
    let result = change.plan.apply().await;
    let outcomes = change.outcomes.take();
    if result.is_ok() || !outcomes.is_empty() {
        print_outcomes(&outcomes, output, success, idle)?;
    }
    Ok(result?)
}

fn print_outcomes(outcomes: &[Outcome], output: Output, success: &str, idle: &str) -> Result<(), Failure> {
    if output == Output::Json {
        let one = |((topic, index), outcome): &Outcome| {
            let error = outcome.as_ref().err().map(ToString::to_string);
            json!({ "topic": topic, "partition": index, "error": error })
        };
        return print_json(outcomes.iter().map(one).collect());
    }
    if outcomes.is_empty() {
        writeln!(stdout(), "{idle}")?;
    }
    for ((topic, index), outcome) in outcomes {
        let what = outcome.as_ref().map_or_else(ToString::to_string, |()| success.to_owned());
        writeln!(stdout(), "{topic}-{index}: {what}")?;
    }
    Ok(())
}
