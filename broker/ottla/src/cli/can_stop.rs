//! `ottla cluster can-stop`: waits until a node can stop without harm.

use std::time::Duration;

use clap::Args;
use ottla_admin::stopping::Impact;
use ottla_client::{ClientConfig, ClientError};
use ottla_core::env::{Env, until};
use ottla_net::env::TokioEnv;
use serde_json::json;

use super::{
    Connect, Failure, Output,
    terminal::{note, print_result},
};

const PAUSE: Duration = Duration::from_millis(500);
/// The time for one request, after which another broker is tried.
const REQUEST_MAX: Duration = Duration::from_secs(5);
/// The time for one check. The command can outlast `--wait` by this much.
const CHECK_MAX: Duration = Duration::from_secs(10);

#[derive(Args)]
pub(super) struct CanStopArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    /// The id of a broker or controller.
    #[arg(env = "OTTLA_NODE_ID")]
    node: i32,
    /// Checks again until the node can stop, for at most this long, as in 60s or 5m.
    #[arg(long, value_name = "DURATION", default_value = "0s", value_parser = humantime::parse_duration)]
    wait: Duration,
    /// Fails before the end of --wait if no broker or no controller responds for this long, as when all nodes are stopping.
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    outage_timeout: Option<Duration>,
}

pub(super) async fn main(
    env: &TokioEnv,
    arguments: &CanStopArguments,
    output: Output,
) -> Result<(), Failure> {
    let (node, began) = (arguments.node, env.now());
    let client = arguments.connect.unchecked_client(env)?;
    let client =
        client.reconfigured(ClientConfig { request_timeout: REQUEST_MAX, ..client.config().clone() });
    let (mut reported, mut responded_at) = (Vec::new(), began);
    let (obstacles, unavoidable) = loop {
        let checked = until(env.sleep(CHECK_MAX), Impact::of(&client, node)).await;
        let has_responded = matches!(checked, Some(Ok(_)));
        if has_responded {
            responded_at = env.now();
        }
        let (obstacles, unavoidable) = match checked.unwrap_or(Err(ClientError::Timeout)) {
            Ok(impact) if !impact.is_known => {
                return Err(format!("the cluster has no node {node}: see `ottla cluster status`").into());
            }
            Ok(impact) => (impact.obstacles, impact.unavoidable),
            Err(e) if e.is_retriable() => (vec![format!("the cluster's state is unknown: {e}")], Vec::new()),
            Err(e) => return Err(e.into()),
        };
        let is_down = !has_responded
            && arguments.outage_timeout.is_some_and(|timeout| timeout < env.now().since(responded_at));
        if obstacles.is_empty() || is_down || arguments.wait <= env.now().since(began) {
            break (obstacles, unavoidable);
        }
        if obstacles != reported {
            note(format_args!("waiting: {}", obstacles.join("; ")));
            reported = obstacles;
        }
        env.sleep(PAUSE).await;
    };
    let can_stop = obstacles.is_empty();
    if can_stop || output == Output::Json {
        let limits: String = unavoidable.iter().map(|what| "\nbut ".to_owned() + what).collect();
        let json =
            json!({ "node": node, "can_stop": can_stop, "obstacles": obstacles, "unavoidable": unavoidable });
        print_result(output, format!("node {node} can stop{limits}"), json)?;
    }
    if !can_stop {
        return Err(format!("node {node} cannot stop now: {}", obstacles.join("; ")).into());
    }
    Ok(())
}
