//! Settings that change while the brokers run. A response must follow those in force.

use std::time::Duration;

use ottla_client::ErrorCode;
use ottla_core::controller::Image;
use ottla_net::messages::{
    ApiKey,
    generated::incremental_alter_configs::{
        IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
        request::{AlterConfigsResource, AlterableConfig},
    },
};

use super::{processes, producers::send_once, replicas::leader_of_three};
use crate::{
    Checked,
    checks::converge,
    session::Session,
    shape::TOPIC,
    wire::{Call, To},
};

#[derive(Clone, Copy)]
enum Scope {
    Topic,
    Cluster,
}

/// Sets or resets a setting, and waits until every broker has applied that.
async fn configure(
    session: &mut Session<'_>,
    scope: Scope,
    name: &'static str,
    value: Option<&'static str>,
) -> Checked {
    let (resource_type, resource_name) = match scope {
        Scope::Topic => (2, TOPIC.into()),
        Scope::Cluster => (4, "".into()),
    };
    let configs = vec![AlterableConfig {
        name: name.into(),
        config_operation: value.is_none().into(),
        value: value.map(Into::into),
    }];
    let resources = vec![AlterConfigsResource { resource_type, resource_name, configs }];
    let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
    let code = |response: &IncrementalAlterConfigsResponse| response.responses[0].error_code;
    session.monitor.disrupt();
    session.wire.succeed(To::AnyBroker, &Call(ApiKey::IncrementalAlterConfigs, 1, request, code)).await?;
    let stored = |image: &Image| match scope {
        Scope::Topic => image.topic(TOPIC)?.configs.get(name).cloned(),
        Scope::Cluster => image.broker_configs(None).get(name).cloned(),
    };
    let is_stored = |session: &mut Session<'_>| match stored(&session.nodes.image()).as_deref() == value {
        true => Ok(()),
        false => Err(format!("NOT DONE: {name} does not become {value:?}")),
    };
    session.eventually(is_stored).await?;
    converge(session).await?;
    // A broker applies it a moment after it has replayed it.
    session.world.sleep(Duration::from_millis(60)).await;
    converge(session).await
}

/// The leader refuses a write with `code`. After a fault, it may fail in another way.
async fn expect_refusal(session: &mut Session<'_>, code: ErrorCode, why: &str) -> Checked {
    let Some(leader) = session.wire.leader(TOPIC, 0) else { return Ok(()) };
    match send_once(session, leader, -1).await {
        told if told == Some(code) || told != Some(ErrorCode::None) && !session.wire.is_calm() => Ok(()),
        told => Err(format!("NOT REFUSED: node {leader} responds with {told:?} to a write {why}")),
    }
}

/// With `min.insync.replicas=3` and a follower that is down, the leader refuses a write.
pub(super) async fn raise_minimum(session: &mut Session<'_>) -> Checked {
    const NAME: &str = "min.insync.replicas";
    let Some(leader) = leader_of_three(session).await? else { return Ok(()) };
    processes::stop(session, leader % 3 + 1, None).await?;
    configure(session, Scope::Topic, NAME, Some("3")).await?;
    expect_refusal(session, ErrorCode::NotEnoughReplicas, "below min.insync.replicas").await?;
    configure(session, Scope::Topic, NAME, None).await
}

/// Lowers the largest size of a batch, for the topic or as the cluster's default.
pub(super) async fn limit_size(session: &mut Session<'_>) -> Checked {
    let (scope, name) =
        session.pick(&[(Scope::Topic, "max.message.bytes"), (Scope::Cluster, "message.max.bytes")]);
    configure(session, scope, name, Some("62")).await?;
    expect_refusal(session, ErrorCode::MessageTooLarge, "above the largest size").await?;
    configure(session, scope, name, None).await
}
