//! The clients of the shared topic: producers with and without transactions, and a group that reads committed records.

mod members;
mod producers;
mod transactions;
mod wrapping;

use std::time::Duration;

use ottla_client::{Client, ClientError, ErrorCode};
use ottla_core::env::Env;
use ottla_sim::{SimEnv, World};

use super::{notebook::Notebook, queue::Queue, target::Target};
use crate::{
    common::settings::topic_configs,
    plan::{SharedPlan, Topic},
};

const TOPIC: &str = Topic::Shared.name();
/// The name under which the members' progress is counted together, because a single member may have no
/// partition.
pub(crate) const GROUP: &str = "the group of the shared topic";
/// The name under which the members' progress is also counted in a partition that the operator has added.
pub(crate) const GROUP_IN_ADDED: &str = "the group of the shared topic in its new partition";

/// The nodes of a plan's producers, of its transactional producers, and of its members.
pub(crate) fn names(plan: &SharedPlan) -> [Vec<String>; 3] {
    let names = |kind: char, count: usize| (0..count).map(|at| format!("{kind}{at}")).collect();
    [names('s', plan.producers), names('w', plan.transactional), names('g', plan.members)]
}

/// Starts all clients. They work until their nodes go down.
pub(crate) fn boot(world: &World, plan: SharedPlan, queue: Option<&Queue>, to: &Target, notebook: &Notebook) {
    let [producers, writers, members] = names(&plan);
    let client = |name: &str| Client::new(world.boot(name), to.client_config());
    for (at, name) in producers.iter().enumerate() {
        let client = client(name);
        if at == 0 && to.has_wrapping_sequences {
            let second = Client::new(client.env().clone(), to.client_config());
            let notebook = notebook.named(wrapping::NAME);
            world.spawn(name, wrapping::produce(second, plan, queue.cloned(), to.clone(), notebook));
        }
        world
            .spawn(name, producers::produce(client, plan, queue.cloned(), at, to.clone(), notebook.of(name)));
    }
    for name in &writers {
        world.spawn(
            name,
            transactions::write(client(name), plan, queue.cloned(), to.clone(), notebook.of(name)),
        );
    }
    for name in &members {
        world.spawn(
            name,
            members::consume(client(name), plan, queue.cloned(), to.clone(), notebook.of(GROUP)),
        );
    }
}

/// Returns once the topic exists.
async fn create_topic(client: &Client<SimEnv>, plan: &SharedPlan, queue: Option<&Queue>, to: &Target) {
    if let Some(queue) = queue {
        queue.until_configured(client.env()).await;
    }
    let configs = topic_configs(to.tiering, TOPIC, plan.configs());
    loop {
        match client.create_topic(TOPIC, plan.partitions, to.replicas, &configs).await {
            Ok(()) | Err(ClientError::Broker(ErrorCode::TopicAlreadyExists, _)) => return,
            Err(_) => client.env().sleep(Duration::from_millis(100)).await,
        }
    }
}

fn random_below(env: &SimEnv, below: u64) -> u64 {
    env.random_u64() % below
}
