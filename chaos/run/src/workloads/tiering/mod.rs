//! The clients of tiered topics: an operator, a reader of old records, and the reader of a restored cluster.

pub(crate) mod reader;
pub(crate) mod restored;

use std::time::Duration;

use ottla_client::Client;
use ottla_core::env::Env;
use ottla_sim::{SimEnv, World};

use super::{notebook::Notebook, target::Target};
use crate::{
    common::settings::ENABLE,
    plan::{TieringPlan, Topic},
};

const OPERATOR: &str = "tiering-operator";
const READER: &str = "late-reader";
/// The nodes of these clients.
pub(crate) const HOSTS: [&str; 2] = [OPERATOR, READER];

pub(crate) fn start(world: &World, plan: TieringPlan, to: &Target, notebook: &Notebook) {
    let operator = operate(world.boot(OPERATOR), plan, to.clone());
    world.spawn(OPERATOR, operator);
    let reader = reader::read(world.boot(READER), to.clone(), notebook.of(READER));
    world.spawn(READER, reader);
}

/// Switches tiering on and off as the plan says.
pub(crate) async fn operate(env: SimEnv, plan: TieringPlan, to: Target) {
    let client = Client::new(env.clone(), to.client_config());
    let until_ms = |ms: u64| env.sleep(Duration::from_millis(ms).saturating_sub(env.world().elapsed()));
    if 0 < plan.on_at_ms {
        until_ms(plan.on_at_ms).await;
        for (topic, _) in to.tiered.iter().filter(|(topic, _)| *topic != Topic::Written) {
            switch(&client, *topic, true).await;
        }
    }
    if 0 < plan.off_at_ms {
        until_ms(plan.off_at_ms).await;
        switch(&client, Topic::Shared, false).await;
        if 0 < plan.off_ms {
            env.sleep(Duration::from_millis(plan.off_ms)).await;
            switch(&client, Topic::Shared, true).await;
        }
    }
}

async fn switch(client: &Client<SimEnv>, topic: Topic, is_on: bool) {
    let (topic, value) = (topic.name(), is_on.to_string());
    while client.alter_topic_config(topic, ENABLE, Some(&value)).await.is_err() {
        client.env().sleep(Duration::from_millis(200)).await;
    }
    client.env().trace(format_args!("{topic} has {ENABLE}={value}"));
}
