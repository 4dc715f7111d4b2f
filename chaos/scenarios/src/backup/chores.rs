//! Routine procedures of the manual that change a setting, and set it back.

use std::{collections::BTreeMap, time::Duration};

use ottla_chaos_run::run::scenario::Control;
use ottla_core::{collect::FromItems, env::Env};

use super::{
    model::{LOGS, PLAIN, TABLE, TIERED},
    operator::Operator,
};
use crate::cluster::insist;

/// The time within which all brokers act on a changed setting.
const SETTLING: Duration = Duration::from_secs(5);

pub(super) async fn carry_out(run: &Control, operator: &mut Operator, chore: &str) -> Result<(), String> {
    match chore {
        "bulk-load" => bulk_load(run, operator).await?,
        "pause" => pause_compaction(run, operator).await?,
        _ => return Ok(()),
    }
    // This checks the records, and that health reports no loss.
    operator.take("none").await
}

/// Loads a topic without a sync for each write. After the reset, a power loss of all nodes must not matter.
async fn bulk_load(run: &Control, operator: &mut Operator) -> Result<(), String> {
    let client = operator.site.client();
    let topic = operator.pick(&[TIERED.0, PLAIN.0, TABLE.0, "single"]);
    let relaxed = [("flush.messages", Some("10000")), ("flush.ms", operator.pick(&[None, Some("500")]))];
    insist(run.env(), "relaxing syncs", || client.alter_topic_configs(topic, &relaxed)).await?;
    operator.write().await?;
    operator.pause(4_000).await;
    let reset = [("flush.messages", None), ("flush.ms", None)];
    insist(run.env(), "resetting syncs", || client.alter_topic_configs(topic, &reset)).await?;
    if operator.pick(&[false, false, true]) {
        operator.write().await?;
    }
    run.env().sleep(SETTLING).await;
    operator.site.crash_all().await;
    operator.site.boot_all();
    // Until the sessions have expired, the metadata may show the replicas of before the power loss.
    run.env().sleep(SETTLING).await;
    operator.site.replicated().await.map(drop)
}

/// BACKUP-5: a slow copy finds every sealed segment that it has listed, while clients write and commit.
async fn pause_compaction(run: &Control, operator: &mut Operator) -> Result<(), String> {
    const BACKOFF: &str = "log.cleaner.backoff.ms";
    let client = operator.site.client();
    operator.write().await?;
    insist(run.env(), "pausing", || client.alter_broker_config(None, BACKOFF, Some("86400000"))).await?;
    run.env().sleep(SETTLING).await;
    let node = operator.site.host(operator.pick(&operator.site.nodes));
    let mut listed = BTreeMap::<String, u64>::new();
    // Each record has the group's name, so a long one fills a segment of the coordinator's log.
    let group = "g".repeat(operator.pick(&[10, 10_000]));
    let offsets = BTreeMap::from_items(LOGS.map(|(topic, index)| ((topic.to_owned(), index), 1_i64)));
    for round in 0..120 {
        if round % 60 == 0 {
            operator.write().await?;
        }
        if round < 80 {
            insist(run.env(), "committing", || client.commit_for(&group, &offsets)).await?;
        }
        run.env().sleep(Duration::from_millis(50)).await;
        let files = BTreeMap::from_items(run.world().files(&node));
        if let Some((path, _)) = listed.iter().find(|&(path, size)| files.get(path) < Some(size)) {
            return Err(format!("BACKUP-5: {node} has replaced {path} while compaction was paused"));
        }
        for dir in ["__consumer_offsets-0/", "table-0/"] {
            let segments = files.iter().filter(|(path, _)| path.starts_with(dir) && path.ends_with(".log"));
            listed.extend(segments.rev().skip(1).map(|(path, size)| (path.clone(), *size)));
        }
    }
    insist(run.env(), "resuming", || client.alter_broker_config(None, BACKOFF, None)).await
}
