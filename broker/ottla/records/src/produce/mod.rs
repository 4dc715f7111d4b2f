//! `ottla produce`: loads files or standard input into a topic.

mod arguments;
mod encoder;
mod feed;
mod load;

use std::{
    io::{Write, stdout},
    time::Duration,
};

use ottla_admin::{topics::missing, words::counted};
use ottla_cli_common::{Failure, Output, name_unreachable, topics::check_partition};
use ottla_client::{Client, ClientError, producer::ProducerConfig};
use ottla_core::{errors::ErrorCode, record::Codec, types::is_internal};
use ottla_net::env::TokioEnv;
use serde_json::json;

pub use self::arguments::ProduceArguments;
use self::{
    feed::Feed,
    load::{Load, batch_limit},
};

/// How long a record is retried.
const DELIVERED_WITHIN: Duration = Duration::from_secs(30);
/// How long a broker may take to create a topic that a client names.
const CREATED_WITHIN: Duration = Duration::from_secs(5);
/// A partition has one batch in flight, and each waits for a sync, so large batches load faster.
const BATCH_BYTES: usize = 256 * 1024;

pub(super) async fn main(
    env: TokioEnv,
    mut arguments: ProduceArguments,
    output: Output,
) -> Result<(), Failure> {
    let (acks, codec, topic) = (acks(&arguments.acks)?, codec(&arguments.compression)?, &arguments.topic);
    if arguments.transaction && acks != -1 {
        return Err("--transaction needs --acks all".into());
    }
    if is_internal(topic) {
        return Err(format!("{topic} is an internal topic, which only the brokers write to").into());
    }
    let mut encoder = encoder::Encoder::fetch(&env, &arguments.connect, topic, &arguments.encoder).await?;
    if let (Some(encoder), Some(key)) = (&mut encoder, &mut arguments.key) {
        encoder.encode_fixed_key(key)?;
    }
    let feed = Feed::start(&arguments.files, arguments.input_options()?, arguments.skip, encoder)?;
    let client = arguments.connect.client(&env).await?;
    name_unreachable(&client);
    if let Some(partition) = arguments.partition {
        check_partition(topic, partition, partitions(&client, topic).await?)?;
    }
    let largest = batch_limit(&client, topic).await;
    let config = ProducerConfig {
        acks,
        batch_bytes: largest.min(BATCH_BYTES),
        // The longest line fits, with its headers.
        buffer_bytes: ottla_input::RECORD_MAX_BYTES + BATCH_BYTES,
        codec,
        idempotent: acks == -1,
        delivery_timeout: DELIVERED_WITHIN,
        ..ProducerConfig::default()
    };
    let count = Load::begin(&client, config, &arguments, output).await?.run(feed).await?;
    if count == 0 {
        // Without records, nothing has checked the topic's name.
        let described = client.describe_topics(Some(&[topic])).await?;
        let error = described.topics.first().map_or(0, |topic| topic.error_code);
        if error != ErrorCode::UnknownTopicOrPartition.code() {
            ottla_client::check(error, None).map_err(|e| missing(topic, e))?;
        }
    }
    match output {
        Output::Text => writeln!(stdout(), "{} written to {topic}", counted(count, "record"))?,
        Output::Json => writeln!(stdout(), "{}", json!({ "topic": topic, "records": count }))?,
    }
    Ok(())
}

/// A codec by its name.
pub(super) fn codec(name: &str) -> Result<Codec, Failure> {
    Codec::ALL
        .into_iter()
        .find(|c| c.name() == name)
        .ok_or_else(|| format!("--compression {name}: give none, gzip, snappy, lz4 or zstd").into())
}

/// The wire's number for `--acks`.
pub(super) fn acks(text: &str) -> Result<i16, Failure> {
    match text {
        "all" | "-1" => Ok(-1),
        "0" => Ok(0),
        "1" => Ok(1),
        other => Err(format!("--acks {other}: give 0, 1 or all").into()),
    }
}

/// How many partitions a topic has. One that the broker creates for this question is there a moment later.
async fn partitions(client: &Client<TokioEnv>, topic: &str) -> Result<usize, Failure> {
    match client.retry_for(CREATED_WITHIN, || client.topic(topic)).await {
        Ok(found) => Ok(found.leaders.len()),
        Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _)) => {
            Err(format!("there is no topic {topic}: create it with `ottla topic create {topic}`").into())
        }
        Err(e) => Err(missing(topic, e).into()),
    }
}
