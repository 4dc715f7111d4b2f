//! Names of topics and groups for a shell's completion.

use std::time::Duration;

use clap_complete::{ArgValueCandidates, CompletionCandidate};
use ottla_client::{Client, ClientError, Env};
use ottla_core::env::until;
use ottla_net::env::TokioEnv;

use super::Connect;

/// The variable by which a shell asks the program for completions.
pub const VARIABLE: &str = "_OTTLA_COMPLETE";
const WITHIN: Duration = Duration::from_secs(1);

/// The names of the cluster's topics, for a shell's completion.
pub fn topics() -> ArgValueCandidates {
    ArgValueCandidates::new(|| {
        from_cluster(async |client| {
            Ok(client
                .describe_topics(None)
                .await?
                .topics
                .iter()
                .flat_map(|topic| &topic.name)
                .map(ToString::to_string)
                .collect())
        })
    })
}

/// The ids of the cluster's groups, for a shell's completion.
pub fn groups() -> ArgValueCandidates {
    ArgValueCandidates::new(|| {
        from_cluster(async |client| {
            Ok(client.list_groups().await?.iter().map(|group| group.group_id.to_string()).collect())
        })
    })
}

/// Asks the cluster that the unfinished command line names. Any failure gives no names.
fn from_cluster(
    list: impl AsyncFn(&Client<TokioEnv>) -> Result<Vec<String>, ClientError>,
) -> Vec<CompletionCandidate> {
    let names = TokioEnv::run(1, async |env| {
        let client = Connect::of_unfinished_line().ok()?.unchecked_client(&env).ok()?;
        until(env.sleep(WITHIN), list(&client)).await?.ok()
    });
    // Clients choose the names of groups, and a shell inserts them without quotes.
    let is_plain = |name: &String| name.chars().all(|c| c.is_alphanumeric() || "._-".contains(c));
    names.into_iter().flatten().filter(is_plain).map(CompletionCandidate::new).collect()
}
