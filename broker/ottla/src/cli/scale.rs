//! `ottla cluster scale`: changes the set of brokers that hold the replicas.

use std::{
    collections::BTreeSet,
    io::{Write, stdout},
    time::Duration,
};

use clap::Args;
use ottla_admin::scale::{Scaling, scale};
use ottla_core::env::{Env, until};
use ottla_net::env::TokioEnv;
use serde_json::json;

use super::{
    Connect, Failure, Output, counted, reassign,
    terminal::{interruption, note},
};

const BROKERS_MAX: i64 = 10_000;
const LINE_EVERY: Duration = Duration::from_secs(5);

#[derive(Args)]
pub(super) struct ScaleArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    /// The ids of all brokers that are to hold replicas, as in `1-5` or `1,2,7-9`.
    #[arg(long, value_name = "IDS", value_parser = ids)]
    brokers: BTreeSet<i32>,
    /// Only empties the other brokers, so that they can be stopped.
    #[arg(long)]
    drain_only: bool,
    /// Limits the copying of replicas to this many bytes per second and broker, as in 50MB.
    #[arg(long, value_name = "RATE", value_parser = reassign::rate)]
    throttle: Option<u64>,
    /// Fails after this time. The copying goes on, and the same command resumes.
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = humantime::parse_duration)]
    timeout: Duration,
}

fn ids(text: &str) -> Result<BTreeSet<i32>, String> {
    let mut ids = BTreeSet::new();
    for part in text.split(',') {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        match (first.trim().parse::<i32>(), last.trim().parse::<i32>()) {
            (Ok(first), Ok(last)) if (0..BROKERS_MAX).contains(&(i64::from(last) - i64::from(first))) => {
                ids.extend(first..=last);
            }
            _ => {
                return Err(format!(
                    "expected ids, or ascending ranges of at most {BROKERS_MAX}, as in 1-5 or 1,2,7-9"
                ));
            }
        }
    }
    Ok(ids)
}

pub(super) async fn main(env: &TokioEnv, arguments: &ScaleArguments, output: Output) -> Result<(), Failure> {
    let mut scaling = Scaling::to(arguments.brokers.clone());
    (scaling.is_drain_only, scaling.throttle, scaling.timeout) =
        (arguments.drain_only, arguments.throttle, arguments.timeout);
    // A cluster that is still starting is waited for.
    let (client, mut next_line) = (arguments.connect.unchecked_client(env)?, env.now());
    let report = |why: &str| {
        if next_line <= env.now() {
            next_line = env.now() + LINE_EVERY;
            note(format_args!("waiting: {why}"));
        }
    };
    let scaled = until(interruption()?, scale(&client, &scaling, report))
        .await
        .ok_or("interrupted. The brokers go on copying, and the same command resumes")??;
    let mut out = stdout();
    if output == Output::Json {
        let result = json!({ "brokers": scaling.brokers, "reassigned": scaled.reassigned.len(),
                             "drained": scaled.drained, "unregistered": scaled.unregistered });
        return Ok(writeln!(out, "{result}")?);
    }
    if !scaled.reassigned.is_empty() {
        writeln!(out, "reassigned {}", counted(scaled.reassigned.len(), "partition"))?;
    }
    for broker in &scaled.drained {
        writeln!(out, "broker {broker} is drained, and can be stopped")?;
    }
    for broker in &scaled.unregistered {
        writeln!(out, "broker {broker} is unregistered")?;
    }
    Ok(writeln!(out, "all replicas are on the brokers {:?}", Vec::from_iter(&scaling.brokers))?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_and_ranges_are_read_and_anything_else_is_refused() {
        assert_eq!(ids("0-2, 7"), Ok([0, 1, 2, 7].into()));
        for bad in ["", "3-1", "-1", "1,", "a", "0-2000000000", "1--3"] {
            assert!(ids(bad).is_err(), "{bad}");
        }
    }
}
