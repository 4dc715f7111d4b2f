//! A worker with a source that counts, one number a second. Create it with `ottla connect create numbers
//! connector.class=Counter topic=numbers`.

use std::time::Duration;

use ottla_client::{Env, TokioEnv};
use ottla_connect::{
    Connector, Plugins, Result, Setting, Source, SourceBatch, Type, Worker, WorkerConfig, async_trait,
    data::{Data, Record, Value},
};
use serde_json::json;

struct Counter {
    env: TokioEnv,
    topic: String,
    next: i64,
}

#[async_trait]
impl Source for Counter {
    async fn poll(&mut self, batch: &mut SourceBatch) -> Result<()> {
        self.env.sleep(Duration::from_secs(1)).await;
        batch.records.push(Record::new(&*self.topic, Data::schemaless(Value::Int(self.next))));
        self.next += 1;
        // The worker commits this offset together with the record.
        batch.set_offset(&json!({"counter": 0}), json!({"next": self.next}));
        Ok(())
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let env = TokioEnv::current().expect("main has a runtime");
    let config = WorkerConfig::new(&env, [("bootstrap.servers", "127.0.0.1:9092")])?;
    let (mut plugins, own) = (Plugins::standard(&env, &config), env.clone());
    let settings = vec![Setting::new("topic", Type::String, "The topic for the numbers.").required()];
    plugins.add_connector(Connector::source("Counter", settings, move |context| {
        let next = context.offset(&json!({"counter": 0})).and_then(|offset| offset["next"].as_i64());
        let topic = context.config.text("topic").into();
        std::future::ready(Ok(Counter { env: own.clone(), topic, next: next.unwrap_or(0) }))
    }));
    let (worker, stopping) = (Worker::new(&env, config, plugins), Default::default());
    println!("listening on {}", worker.listen(&stopping).await?.join(", "));
    worker.run(&stopping).await
}
