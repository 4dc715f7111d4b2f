//! What each application is started with, and how it reads its input.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use ottla_client::{Client, consumer::ConsumerRecord, position::LogPosition};
use ottla_sim::SimEnv;
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use crate::logs::read;

/// What outlives an application's process: its database, and the reason why it has stopped.
#[derive(Default)]
pub(super) struct Outside {
    /// The numbers of the records that it has, by partition and offset.
    pub(super) rows: Vec<((i32, i64), u64)>,
    pub(super) positions: BTreeMap<i32, LogPosition>,
    /// How often each job has succeeded, and the jobs that have failed once.
    pub(super) runs: BTreeMap<u64, u32>,
    pub(super) rejected: BTreeSet<u64>,
    /// The poll in which each job has first arrived, and the number of polls.
    pub(super) arrivals: BTreeMap<u64, u64>,
    pub(super) polls: u64,
    pub(super) stop: Option<String>,
}

/// What an application's process is started with.
#[derive(Clone)]
pub(super) struct Process {
    pub(super) client: Client<SimEnv>,
    pub(super) input: &'static str,
    pub(super) outside: Arc<Mutex<Outside>>,
    pub(super) stopping: CancellationToken,
}

/// The committed records of all partitions.
pub(super) async fn read_all(client: &Client<SimEnv>, topic: &str) -> Result<Vec<ConsumerRecord>, String> {
    let mut records = Vec::new();
    for index in 0..client.partitions(topic).await.map_err(|e| format!("{topic}: {e}"))? {
        records.extend(read(client, topic, index, true).await?);
    }
    Ok(records)
}

/// A record's value is its number in JSON, with spaces after it.
pub(super) fn number_of(record: &ConsumerRecord) -> u64 {
    serde_json::from_slice(record.value.as_deref().unwrap_or_default()).expect("the operator has written it")
}
