//! Removes the schema that has the highest id, and lets compaction take its record. A registry that starts afterwards must not give
//! that id again.

use std::time::Duration;

use ottla_client::{
    Bytes, Client,
    producer::{Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::env::Env;
use ottla_serde::Method;
use ottla_sim::SimEnv;
use serde_json::json;

use super::{TOPIC, changes::delete, requests::Registries};
use crate::{cluster::eventually, features::Features, logs};

const SUBJECT: &str = "newest";
const PAUSE: Duration = Duration::from_millis(700);
/// The maximum number of pauses while waiting for compaction.
const ROUNDS: usize = 15;

/// The key of a record in the topic that has the subject's schema, if one is left.
async fn stored_key(admin: &Client<SimEnv>) -> Result<Option<Bytes>, String> {
    let records = eventually(admin.env(), async || logs::read(admin, TOPIC, 0, false).await).await?;
    let mut keys =
        records.into_iter().filter(|record| record.value.is_some()).filter_map(|record| record.key);
    Ok(keys.find(|key| [SUBJECT, "SCHEMA"].iter().all(|part| String::from_utf8_lossy(key).contains(part))))
}

pub(super) async fn remove_newest(at: &Registries, admin: &Client<SimEnv>) -> Result<(), String> {
    let (plan, path) = (at.run.plan(), format!("/subjects/{SUBJECT}"));
    if plan.word("removal") == "none" || at.register_new(SUBJECT).await?.is_none() {
        return Ok(());
    }
    if plan.word("removal") == "request" {
        _ = delete(at, &path, false).await? && delete(at, &path, true).await?;
    } else if let Some(key) = stored_key(admin).await? {
        let producer =
            Producer::create(admin.clone(), ProducerConfig::default()).map_err(|e| e.to_string())?;
        at.run.note("clients", format_args!("writes a tombstone for the subject {SUBJECT}"));
        _ = producer.deliver(ProducerRecord::tombstone(TOPIC, key)).await;
    }
    for _ in (0..ROUNDS).filter(|_| plan.is_on("compaction")) {
        let is_gone = stored_key(admin).await?.is_none();
        // A change that needs no id lets the log roll. The last pause lets the other replicas compact too.
        at.call(at.any(), (Method::PUT, "/config/filler"), Some(json!({ "compatibility": "NONE" })), &[])
            .await?;
        admin.env().sleep(PAUSE).await;
        if is_gone {
            at.run.count("highest ids that were compacted away", 1);
            break;
        }
    }
    Ok(())
}
