//! `ottla elect`: preferred and unclean leader elections, and giving up lost partitions.

use std::io::{IsTerminal as _, Write as _, stdin, stdout};

use clap::Args;
use ottla_client::{
    Client, ClientError, ErrorCode,
    cluster_admin::{Outcome, Place},
};
use ottla_net::env::TokioEnv;
use serde_json::json;

use super::{Connect, Failure, Output};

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

pub(super) fn place(text: &str) -> Result<Place, Failure> {
    let parsed =
        text.rsplit_once('-').and_then(|(topic, index)| Some((topic.to_owned(), index.parse().ok()?)));
    parsed.ok_or_else(|| format!("{text}: give it as topic-partition").into())
}

pub(super) async fn elect(env: TokioEnv, arguments: ElectArguments, output: Output) -> Result<(), Failure> {
    let client = arguments.connect.client(&env).await?;
    let places = arguments.partitions.iter().map(|p| place(p)).collect::<Result<Vec<_>, _>>()?;
    let places = if places.is_empty() { None } else { Some(&places[..]) };
    if arguments.empty {
        return start_empty(&client, places, arguments.yes, output).await;
    }
    // Programs that call this have asked already.
    if arguments.unclean && places.is_none() && !arguments.yes && stdin().is_terminal() {
        let what = "In each partition without a leader any replica may lead from now on, and what it lacks is lost, also where \
                    a broker with all records is only starting again";
        super::confirm(what, "Go on?", "nothing was changed")?;
    }
    let attached = if arguments.unclean {
        continue_from_store(&client, places.unwrap_or_default()).await?
    } else {
        Vec::new()
    };
    let mut outcomes = client.elect(places, arguments.unclean).await?;
    outcomes
        .iter_mut()
        .filter(|(place, _)| attached.contains(place))
        .for_each(|(_, outcome)| *outcome = Ok(()));
    if outcomes.is_empty() && output == Output::Text {
        writeln!(stdout(), "nothing to do")?;
    }
    print_outcomes(&outcomes, output, "done")
}

/// The object store counts as an out-of-sync replica of a tiered partition whose disks are all missing. Returns those of
/// `places` that continue from it.
async fn continue_from_store(client: &Client, places: &[Place]) -> Result<Vec<Place>, Failure> {
    let mut tiered = Vec::new();
    for place in places {
        let configs = client.topic_configs(&place.0).await.unwrap_or_default();
        if configs
            .iter()
            .any(|entry| &*entry.name == "remote.storage.enable" && entry.value.as_deref() == Some("true"))
        {
            tiered.push(place.clone());
        }
    }
    if tiered.is_empty() {
        return Ok(tiered);
    }
    match ottla_admin::health::abandon(client, Some(&tiered)).await {
        Err(ClientError::Unsupported(_) | ClientError::Broker(ErrorCode::UnsupportedVersion, _)) => {
            Ok(Vec::new())
        }
        started => Ok(started?),
    }
}

async fn start_empty(
    client: &Client,
    places: Option<&[Place]>,
    is_confirmed: bool,
    output: Output,
) -> Result<(), Failure> {
    if places.is_none() && !is_confirmed {
        let what = "All partitions whose log directories are missing lose their records, also if a disk is only not mounted";
        super::consent(false, what, "empty them all, or name the partitions")?;
    }
    let started = ottla_admin::health::abandon(client, places).await?;
    let why = "it does not exist, or is not known to be lost: all its brokers must be running, each without its \
               log directory. Cancel any reassignment of it first";
    let outcome = |place: &Place| {
        (
            place.clone(),
            if started.contains(place) {
                Ok(())
            } else {
                Err(ClientError::Broker(ErrorCode::InvalidRequest, why.into()))
            },
        )
    };
    let outcomes = Vec::from_iter(places.unwrap_or(&started).iter().map(outcome));
    if outcomes.is_empty() && output == Output::Text {
        writeln!(stdout(), "nothing to do")?;
    }
    print_outcomes(&outcomes, output, "started empty")
}

/// Prints what became of each partition; fails if one was refused.
pub(super) fn print_outcomes(outcomes: &[Outcome], output: Output, success: &str) -> Result<(), Failure> {
    match output {
        Output::Json => {
            let one = |((topic, index), outcome): &Outcome| {
                let error = outcome.as_ref().err().map(ToString::to_string);
                json!({ "topic": topic, "partition": index, "error": error })
            };
            writeln!(stdout(), "{}", json!(outcomes.iter().map(one).collect::<Vec<_>>()))?;
        }
        Output::Text => {
            for ((topic, index), outcome) in outcomes {
                match outcome {
                    Ok(()) => writeln!(stdout(), "{topic}-{index}: {success}")?,
                    Err(e) => writeln!(stdout(), "{topic}-{index}: {e}")?,
                }
            }
        }
    }
    // A partition whose preferred replica leads is as it was wanted.
    let is_needed = |e: &&ClientError| !matches!(e, ClientError::Broker(ErrorCode::ElectionNotNeeded, _));
    let refused = outcomes.iter().filter_map(|(_, outcome)| outcome.as_ref().err()).filter(is_needed).count();
    if refused == 0 { Ok(()) } else { Err(format!("{refused} of {} were refused", outcomes.len()).into()) }
}
