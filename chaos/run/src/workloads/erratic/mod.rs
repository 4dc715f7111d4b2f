//! Clients that break the protocol's rules, to reach the code that well-behaved ones never do.

mod members;
mod offsets;
mod refusals;

use std::time::Duration;

use ottla_client::Client;
use ottla_core::env::Env;
use ottla_sim::{SimEnv, World};

use super::{notebook::Notebook, target::Target};
use crate::plan::ErraticPlan;

/// The group of the erratic members. They replace each other and misreport their partitions, so the checkers
/// cannot rely on their sessions and reports.
pub(crate) const GROUP: &str = "erratic";
const MEMBERS: usize = 3;

/// The node of these clients, if the plan has any.
pub(crate) fn host(plan: ErraticPlan) -> Option<&'static str> {
    (plan.members || plan.operator).then_some("erratic")
}

/// Starts the clients. They work until their node goes down.
pub(crate) fn boot(world: &World, plan: ErraticPlan, to: &Target, notebook: &Notebook) {
    let Some(host) = host(plan) else { return };
    let env = world.boot(host);
    let client = || Client::new(env.clone(), to.client_config());
    if plan.members {
        for _ in 0..MEMBERS {
            world.spawn(host, members::run(client()));
        }
    }
    if plan.operator {
        world.spawn(host, offsets::run(client(), notebook.named(host)));
        world.spawn(host, refusals::run(client(), notebook.named(host)));
    }
}

fn random_below(env: &SimEnv, below: u64) -> u64 {
    env.random_u64() % below
}

fn pick<T: Copy>(env: &SimEnv, all: &[T]) -> T {
    all[random_below(env, all.len() as u64) as usize]
}

async fn pause(env: &SimEnv) {
    env.sleep(Duration::from_millis(20 + random_below(env, 300))).await;
}
