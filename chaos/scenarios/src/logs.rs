//! Reads whole partitions with the ordinary consumer, which shares no code with what is checked.

use ottla_client::{
    Client,
    consumer::{Consumer, ConsumerConfig, ConsumerRecord, Position},
};
use ottla_core::env::Env;
use ottla_sim::SimEnv;

pub(crate) type Record = ConsumerRecord;

/// The records up to the high watermark. With `read_committed`, it fails while a transaction is open.
pub(crate) async fn read(
    client: &Client<SimEnv>,
    topic: &str,
    index: i32,
    read_committed: bool,
) -> Result<Vec<Record>, String> {
    let failed = |e| format!("reading {topic}-{index}: {e}");
    let end = client.list_offset(topic, index, -1).await.map_err(failed)?;
    let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
    if !read_committed {
        consumer.read_uncommitted();
    }
    consumer.assign(topic, index, Position::Earliest).await.map_err(failed)?;
    let (mut records, deadline) = (Vec::new(), client.env().now() + std::time::Duration::from_secs(3));
    while let Some(position) = consumer.position(topic, index).filter(|position| *position < end) {
        if deadline < client.env().now() {
            return Err(format!("{topic}-{index} cannot be read from {position} to {end}"));
        }
        records.extend(consumer.poll().await.map_err(failed)?);
    }
    Ok(records)
}
