//! Changes the connectors through the REST API of any worker.

use std::time::Duration;

use futures_util::future::join;
use ottla_core::{env::Env, types::Mono};
use ottla_http::{client::Endpoint, header};
use ottla_sim::{SimEnv, World};
use serde_json::{Value as Json, json};

use super::{
    WORKERS,
    systems::{SHARDS, TOPIC},
};

pub(super) const CONNECTORS: [&str; 2] = ["in", "out"];

pub(super) async fn call(env: &SimEnv, method: &str, path: &str, body: Json) -> Result<Json, String> {
    let url = format!("http://w{}:8083{path}", 1 + env.random_u64() % WORKERS);
    let endpoint = Endpoint::new(&url, &Default::default(), &|_| Ok(Vec::new()))?;
    let mut request = endpoint.request(method.parse().expect("the method is valid"), body.to_string());
    request.headers_mut().insert(header::CONTENT_TYPE, header::HeaderValue::from_static("application/json"));
    let response = endpoint.send(env, request).await?;
    assert_ne!(response.status(), 409, "the API never asks to wait for a rebalance");
    let body = serde_json::from_slice(response.body()).unwrap_or_default();
    if response.status().is_success() { Ok(body) } else { Err(format!("{method} {path}: {body}")) }
}

/// Creates a connector, or gives it another number of tasks, which redistributes the shards.
pub(super) async fn configure(env: &SimEnv, name: &str) -> Result<Json, String> {
    configure_with(env, name, 1 + env.random_u64() % SHARDS as u64).await
}

async fn configure_with(env: &SimEnv, name: &str, tasks: u64) -> Result<Json, String> {
    let mut config =
        json!({"connector.class": "Database", "tasks.max": tasks, "errors.retry.delay.max.ms": 2_000});
    if name == "out" {
        (config["connector.class"], config["topics"]) = (json!("Target"), json!(TOPIC));
        config["consumer.override.max.poll.interval.ms"] = json!(3_000);
    }
    call(env, "PUT", &format!("/connectors/{name}/config"), config).await
}

/// Takes tasks from the source while a worker cannot reach the brokers. That worker learns of it late, and its tasks try to
/// commit changes that the remaining task has read again.
async fn scale_down_unnoticed(world: &World, env: &SimEnv) -> Result<Json, String> {
    configure_with(env, CONNECTORS[0], SHARDS as u64).await?;
    env.sleep(Duration::from_secs(2)).await;
    let worker = format!("w{}", 1 + env.random_u64() % WORKERS);
    let isolate = |is_blocked| {
        for broker in ["b1", "b2", "b3"] {
            world.block(&worker, broker, is_blocked);
            world.block(broker, &worker, is_blocked);
        }
    };
    isolate(true);
    let heal = async {
        env.sleep(Duration::from_millis(1_500 + env.random_u64() % 2_000)).await;
        isolate(false);
    };
    join(configure_with(env, CONNECTORS[0], 1), heal).await.0
}

/// Returns how many requests have succeeded.
pub(super) async fn meddle(world: &World, env: &SimEnv, end: Mono) -> u64 {
    let mut done = 0;
    while env.now() < end {
        env.sleep(Duration::from_millis(env.random_u64() % 6_000)).await;
        let name = CONNECTORS[usize::from(env.random_u64().is_multiple_of(3))];
        let steps: &[_] = match env.random_u64() % 8 {
            0 => &[("PUT", "/pause"), ("PUT", "/resume")],
            1 => &[("PUT", "/stop"), ("PUT", "/resume")],
            2 => &[("POST", "/restart?includeTasks=true")],
            3 => &[("DELETE", ""), ("", "")],
            4 | 5 => {
                done += u64::from(scale_down_unnoticed(world, env).await.is_ok());
                continue;
            }
            _ => &[("", "")],
        };
        for (method, rest) in steps {
            let outcome = if method.is_empty() {
                configure(env, name).await
            } else {
                call(env, method, &format!("/connectors/{name}{rest}"), Json::Null).await
            };
            done += u64::from(outcome.is_ok());
        }
    }
    done
}
