//! Changes the connectors through the REST API of any worker.

use std::time::Duration;

use ottla_chaos_plan::Fault;
use serde_json::{Value as Json, json};

use super::{
    systems::{DEAD_LETTERS, SHARDS, TOPIC},
    workers::Workers,
};
use crate::features::Features;

/// The source and the sink.
pub(super) const CONNECTORS: [&str; 2] = ["in", "out"];

/// Creates a connector, or gives it another number of tasks, which redistributes the shards.
async fn configure(workers: &Workers, name: &str) -> Result<Json, String> {
    let tasks = if workers.run.plan().is_on("scaling") { 1 + workers.below(SHARDS as u64) } else { 2 };
    configure_with(workers, name, tasks).await
}

async fn configure_with(workers: &Workers, name: &str, tasks: u64) -> Result<Json, String> {
    let (plan, is_source) = (workers.run.plan(), name == CONNECTORS[0]);
    let mut config =
        json!({"connector.class": "Database", "tasks.max": tasks, "errors.retry.delay.max.ms": 2_000});
    if !is_source {
        config["connector.class"] = json!("Target");
        config[if plan.is_on("pattern") { "topics.regex" } else { "topics" }] = json!(TOPIC);
        config["consumer.override.max.poll.interval.ms"] = json!(3_000);
    }
    if is_source && plan.word("boundary") == "interval" {
        (config["transaction.boundary"], config["transaction.boundary.interval.ms"]) =
            (json!("interval"), json!(700));
    }
    if is_source && plan.is_on("offsets_topic") {
        config["offsets.storage.topic"] = json!("own-offsets");
    }
    if plan.word("bad_records") == if is_source { "source" } else { "sink" } {
        config["errors.tolerance"] = json!("all");
        config["errors.deadletterqueue.topic.name"] = json!(DEAD_LETTERS);
    }
    workers.call("PUT", &format!("/connectors/{name}/config"), config).await
}

/// Makes sure that both connectors exist and are not paused.
pub(super) async fn restore(workers: &Workers) -> Result<(), String> {
    for name in CONNECTORS {
        if workers.call("PUT", &format!("/connectors/{name}/resume"), Json::Null).await.is_err() {
            configure(workers, name).await?;
        }
    }
    Ok(())
}

/// Takes tasks from the source while a worker cannot reach the brokers. That worker learns of it late, and its tasks try to
/// commit changes that the remaining task has read again.
async fn scale_down_unnoticed(workers: &Workers) -> Result<Json, String> {
    configure_with(workers, CONNECTORS[0], SHARDS as u64).await?;
    workers.run.world().sleep(Duration::from_secs(2)).await;
    workers.run.inject(Fault::Cut { node: workers.any(), for_ms: 1_500 + workers.below(2_000) });
    workers.run.world().sleep(Duration::from_millis(20)).await;
    configure_with(workers, CONNECTORS[0], 1).await
}

pub(super) async fn meddle(workers: &Workers) {
    let plan = workers.run.plan();
    let (scales, restarts) = (plan.is_on("scaling"), plan.is_on("restarts"));
    while workers.pause(4_000).await {
        let name = CONNECTORS[usize::from(workers.below(3) == 0)];
        // A sink that is at least once may get records again.
        let may_rewind = name == CONNECTORS[1] && plan.word("sink") == "group";
        let steps: &[_] = match workers.below(8) {
            0 if restarts => &[("PUT", "/pause"), ("PUT", "/resume")],
            1 if restarts && may_rewind => &[("PUT", "/stop"), ("DELETE", "/offsets"), ("PUT", "/resume")],
            1 if restarts => &[("PUT", "/stop"), ("PUT", "/resume")],
            2 if restarts => &[("POST", "/restart?includeTasks=true")],
            3 if restarts => &[("DELETE", ""), ("", "")],
            4..=6 if scales => {
                workers
                    .run
                    .count("unnoticed scale-downs", scale_down_unnoticed(workers).await.is_ok().into());
                continue;
            }
            _ if scales => &[("", "")],
            _ => continue,
        };
        for (method, rest) in steps {
            // A request may fail, and take effect all the same.
            _ = if method.is_empty() {
                configure(workers, name).await
            } else {
                workers.call(method, &format!("/connectors/{name}{rest}"), Json::Null).await
            };
        }
    }
}
