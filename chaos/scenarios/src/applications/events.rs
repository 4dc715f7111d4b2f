//! What happens to the applications' cluster, each as the manual describes it.

use std::collections::BTreeSet;

use ottla_client::{
    ErrorCode,
    acl::{Acl, AclFilter, Operation, Permission, ResourceType},
    quota::{Entity, QuotaKind, Selector},
};
use ottla_core::collect::FromItems;

use super::{
    operator::{LOSSES, OPERATOR, Operator},
    switches,
};
use crate::{
    cluster::{eventually, insist, insist_once},
    features::Features,
};

/// What the message of a stop says after a new topic of the same name, and after added partitions.
const RECREATIONS: &[&str] = &["created again"];
const ADDITIONS: &[&str] = &["partitions"];

/// The applications may be stopped afterwards.
pub(super) async fn carry_out(operator: &mut Operator, event: &str) -> Result<(), String> {
    match event {
        "quota" => limit(operator).await,
        "revoke" => revoke(operator).await,
        "partitions" => add_partitions(operator).await,
        "recreate" => recreate(operator).await,
        "unclean" => elect_uncleanly(operator).await,
        "switch" => switches::switch_and_return(operator).await,
        "forced-switch" => switches::force(operator).await,
        _ => restore(operator, event == "restore").await,
    }
}

async fn stop_if_planned(operator: &mut Operator) -> Result<(), String> {
    if operator.run.plan().is_on("stopped") { operator.stop_applications().await } else { Ok(()) }
}

async fn limit(operator: &mut Operator) -> Result<(), String> {
    stop_if_planned(operator).await?;
    let client = operator.client();
    for (client_id, rate) in [(Selector::Named(OPERATOR.into()), 1e12), (Selector::Default, 2_000.0)] {
        let (entity, rates) = (
            Entity { client_id, ..Entity::default() },
            [QuotaKind::Produce, QuotaKind::Fetch].map(|kind| (kind, Some(rate))),
        );
        insist(client.env(), "setting a quota", || client.alter_quotas(&entity, &rates)).await?;
    }
    operator.write().await
}

async fn revoke(operator: &mut Operator) -> Result<(), String> {
    let (client, mut acls) = (operator.client(), Vec::new());
    for workload in operator.workloads() {
        let allow = |operation| Acl::allow("User:ANONYMOUS", operation, ResourceType::Topic, workload.name());
        acls.extend([allow(Operation::All), Acl { permission: Permission::Deny, ..allow(Operation::Read) }]);
    }
    insist(client.env(), "denying", || client.create_acls(&acls)).await?;
    operator.write().await?;
    operator.sleep_ms(10_000).await;
    let all = [AclFilter::default()];
    insist(client.env(), "allowing", || client.delete_acls(&all)).await?;
    operator.sleep_ms(2_000).await;
    if operator.run.plan().is_on("streams") || operator.run.plan().is_on("stopped") {
        operator.stop_applications().await?;
    }
    operator.forget_stops(&["AUTHORIZATION_FAILED"]);
    Ok(())
}

async fn add_partitions(operator: &mut Operator) -> Result<(), String> {
    stop_if_planned(operator).await?;
    let client = operator.client();
    for workload in operator.workloads() {
        let add = || client.create_partitions(workload.name(), 3);
        insist_once(client.env(), "adding partitions", ErrorCode::InvalidPartitions, add).await?;
    }
    operator.causes = ADDITIONS;
    // As in Kafka, a group that is running looks for new partitions every five minutes.
    let is_slow = operator.run.plan().is_on("sink") && !operator.run.plan().is_on("stopped");
    operator.sleep_ms(if is_slow { 200_000 } else { 1_000 }).await;
    Ok(())
}

async fn recreate(operator: &mut Operator) -> Result<(), String> {
    stop_if_planned(operator).await?;
    let client = operator.client();
    for workload in operator.workloads() {
        let delete = || client.delete_topic(workload.name());
        insist_once(client.env(), "deleting", ErrorCode::UnknownTopicOrPartition, delete).await?;
    }
    operator.causes = RECREATIONS;
    operator.inputs.may_lose_after(0);
    operator.sleep_ms(1_000).await;
    operator.create_inputs().await
}

/// Has the applications process records that the event is about to lose.
async fn write_in_vain(operator: &mut Operator) -> Result<(), String> {
    let last_durable = operator.number;
    operator.is_durable = false;
    operator.write().await?;
    operator.settle().await?;
    if operator.run.plan().word("victim") == "input" {
        operator.inputs.may_lose_after(last_durable);
    }
    stop_if_planned(operator).await?;
    operator.causes = LOSSES;
    Ok(())
}

/// Broker 2 leads the victims alone for a while, and then broker 3 does.
async fn elect_uncleanly(operator: &mut Operator) -> Result<(), String> {
    let (client, victim) = (operator.client(), operator.run.plan().word("victim"));
    let (env, mut moves) = (client.env(), Vec::new());
    for topic in
        BTreeSet::from_items(operator.workloads().into_iter().flat_map(|workload| workload.topics(victim)))
    {
        insist(env, "lowering min.insync.replicas", || {
            client.alter_topic_config(topic, "min.insync.replicas", Some("1"))
        })
        .await?;
        moves.push(((topic.to_owned(), 0), Some(vec![2, 3])));
        operator.site.brokers.excuse_unclean(format!("{topic}-0"));
    }
    insist(env, "reassigning", || client.reassign(&moves)).await?;
    eventually(env, async || match client.reassignments().await {
        Ok(moving) if moving.is_empty() => Ok(()),
        _ => Err("the reassignment does not end".into()),
    })
    .await?;
    operator.site.replicated().await?;
    operator.site.crash(3).await;
    operator.sleep_ms(5_000).await;
    write_in_vain(operator).await?;
    operator.site.crash(2).await;
    operator.site.boot(3);
    operator.sleep_ms(8_000).await;
    let places = Vec::from_iter(moves.into_iter().map(|(place, _)| place));
    insist(env, "electing", || client.elect(Some(&places), true)).await?;
    operator.site.boot(2);
    operator.site.replicated().await.map(drop)
}

async fn restore(operator: &mut Operator, is_from_bucket: bool) -> Result<(), String> {
    let (world, last) = (operator.run.world().clone(), operator.site.host(operator.site.nodes.len()));
    let files = world.copy_files(&last);
    if is_from_bucket {
        operator.site.backed_up().await?;
        operator.site.bucket.set_outage(Some(ottla_sim::objects::Outage::Refused));
    } else {
        // The copy lacks the leader epochs that these restarts begin. A restore that only counted on would reach the last of them.
        for _ in 0..2 {
            operator.site.crash_all().await;
            operator.site.boot_all();
            operator.site.replicated().await?;
        }
    }
    write_in_vain(operator).await?;
    operator.site.crash_all().await;
    operator.sleep_ms(5_000).await;
    if is_from_bucket {
        operator.site.bucket.set_outage(None);
        operator.site.restore().await?;
    } else {
        world.put_disks(&last, files);
        operator.site.restore_last_broker().await?;
    }
    operator.site.boot_all();
    operator.site.replicated().await.map(drop)
}
