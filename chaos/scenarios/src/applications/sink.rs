//! A Connect worker with a sink that inserts rows, and stores its positions with them.

use std::{collections::BTreeMap, future::ready, time::Duration};

use futures_util::future::join;
use ottla_connect::{
    Connector, Context, Continuity, Error, LogPosition, Partition, Plugins, Result, Sink, SinkBatch,
    async_trait, data::Value,
};
use ottla_core::env::Env;
use serde_json::{Value as Json, json};

use super::process::Process;
use crate::connect::workers::{call, serve};

const URL: &str = "http://sink:8083";

struct Task {
    process: Process,
    context: Context,
    /// The offsets that this task has last read or written.
    known: BTreeMap<i32, Option<i64>>,
}

#[async_trait]
impl Sink for Task {
    async fn put(&mut self, batch: SinkBatch<'_>) -> Result<()> {
        let mut outside = self.process.outside.lock();
        let positions = batch.positions(batch.ends);
        if positions.keys().any(|(_, index)| {
            self.known.get(index) != Some(&outside.positions.get(index).map(|at| at.offset))
        }) {
            return Err(Error::task("another task has written meanwhile"));
        }
        for record in batch.records {
            let Value::Int(number) = record.value.value else { panic!("a record has changed: {record:?}") };
            outside.rows.push(((0, 0), number as u64));
        }
        for ((_, index), position) in positions {
            outside.positions.insert(index, position);
            self.known.insert(index, Some(position.offset));
        }
        Ok(())
    }

    async fn resume(&mut self, partition: &Partition) -> Result<Option<i64>> {
        let mut stored = self.process.outside.lock().positions.get(&partition.1).copied();
        if let Some(position) = &mut stored {
            *position = match self.context.check_position(partition, *position).await? {
                Continuity::Same(position) | Continuity::Diverged(position) => position,
                Continuity::Gone => {
                    self.context.notes().add_recreated(&partition.0, true);
                    self.context.notes().flush().await?;
                    LogPosition::at(0)
                }
            };
            self.process.outside.lock().positions.insert(partition.1, *position);
        }
        self.known.insert(partition.1, stored.map(|position| position.offset));
        Ok(stored.map(|position| position.offset))
    }

    fn needs_whole_topics(&self) -> bool {
        true
    }
}

pub(super) async fn run(process: Process) -> Result<(), String> {
    let (env, own, mut plugins) = (process.client.env(), process.clone(), Plugins::default());
    let start = move |context| ready(Ok(Task { process: own.clone(), context, known: BTreeMap::new() }));
    plugins.add_connector(Connector::sink("Rows", Vec::new(), start));
    // The worker goes on after its task has stopped, so the cause is taken from the status.
    let watch = async {
        let config =
            json!({"connector.class": "Rows", "topics": process.input, "key.converter": "StringConverter"});
        while process.stopping.run_until_cancelled(env.sleep(Duration::from_secs(1))).await.is_some() {
            let Ok((status, reply)) = call(env, URL, "GET", "/connectors/rows/status", &Json::Null).await
            else {
                continue;
            };
            if status == 404 {
                _ = call(env, URL, "PUT", "/connectors/rows/config", &config).await;
            }
            if let Some(cause) =
                reply["tasks"][0]["trace"].as_str().filter(|cause| cause.contains("connect dismiss"))
            {
                process.outside.lock().stop = Some(cause.to_owned());
            }
        }
    };
    let bootstrap = process.client.config().bootstrap.join(",");
    let worker = async {
        let ended = serve(env, &bootstrap, URL, plugins, &process.stopping).await;
        process.stopping.cancel();
        ended
    };
    join(worker, watch).await.0
}
