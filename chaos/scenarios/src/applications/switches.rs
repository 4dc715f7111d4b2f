//! Moves the applications to another cluster over a link.

use std::time::Duration;

use futures_util::future::try_join;
use ottla_client::{ErrorCode, link::State};

use super::{
    operator::{LOSSES, Operator, new_site},
    workload::Workload,
};
use crate::{
    cluster::{eventually, insist_once},
    features::Features,
    site::{Site, follow, switch, unlink},
};

async fn start_site(operator: &Operator, name: &'static str) -> Result<Site, String> {
    let site = new_site(&operator.run, name);
    site.boot_all();
    site.replicated().await.map(|_| site)
}

/// Makes a planned switch, after which `other` is the earlier cluster.
async fn switch_to(operator: &mut Operator, other: &mut Site) -> Result<(), String> {
    let faults = async {
        if operator.run.plan().is_on("faults") {
            operator.sleep_ms(operator.below(3_000)).await;
            [&operator.site, &*other][operator.below(2) as usize].disturb().await?;
        }
        Ok(())
    };
    Box::pin(try_join(switch(&other.client(), &operator.site.bootstrap(), ".*"), faults)).await?;
    std::mem::swap(&mut operator.site, other);
    // Retention has its turn before a worker comes.
    operator.sleep_ms(if operator.workloads().contains(&Workload::Queue) { 3_000 } else { 0 }).await;
    Ok(())
}

/// Each switch leaves records that are not processed yet, and letters that are not sent back.
pub(super) async fn switch_and_return(operator: &mut Operator) -> Result<(), String> {
    let mut other = start_site(operator, "west").await?;
    for is_return in [false, true] {
        operator.write().await?;
        operator.stop_applications().await?;
        operator.write().await?;
        switch_to(operator, &mut other).await?;
        if !is_return {
            operator.start_applications();
            operator.settle().await?;
        }
    }
    other.crash_all().await;
    Ok(())
}

/// The cluster is lost while its applications work.
pub(super) async fn force(operator: &mut Operator) -> Result<(), String> {
    let standby = start_site(operator, "west").await?;
    let client = standby.client();
    let link = follow(&client, &operator.site.bootstrap(), ".*").await?;
    eventually(client.env(), async || {
        let status = link.refresh().await.map_err(|e| e.to_string())?;
        let follows = status.partitions.values().all(|partition| State::of(partition) == State::Following);
        if follows && status.problems.is_empty() { Ok(()) } else { Err("the link does not follow".into()) }
    })
    .await?;
    let copied = operator.number;
    operator.write().await?;
    (operator.is_durable, operator.causes) = (false, LOSSES);
    operator.sleep_ms(operator.below(1_000)).await;
    operator.site.crash_all().await;
    operator.crash_applications().await;
    unlink(&client, &link).await?;
    operator.site = standby;
    operator.site.replicated().await?;
    operator.excuse_letters().await?;
    operator.inputs.may_lose_after(copied);
    Ok(())
}

/// Moves away from a cluster that may have lost records. A promotion is refused while a group has read some of those.
pub(super) async fn move_on(operator: &mut Operator) -> Result<(), String> {
    operator.stop_applications().await?;
    let mut other = start_site(operator, "north").await?;
    let link = follow(&other.client(), &operator.site.bootstrap(), ".*").await?;
    let promoted = Box::pin(link.promote_all(Duration::from_secs(10), |_| {})).await;
    if promoted.is_err() {
        operator.run.count("refused promotions", 1);
        operator.start_applications();
        operator.settle().await?;
        operator.stop_applications().await?;
        let client = operator.client();
        for group in operator.abandoned_groups() {
            insist_once(client.env(), "deleting a group", ErrorCode::GroupIdNotFound, || {
                client.delete_group(group)
            })
            .await?;
        }
    }
    switch_to(operator, &mut other).await?;
    other.crash_all().await;
    Ok(())
}
