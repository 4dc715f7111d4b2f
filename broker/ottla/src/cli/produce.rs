//! `ottla produce`: a record for each line of standard input, without its end (LF, or CR and LF).

use std::{
    collections::VecDeque,
    fmt::Display,
    io::{self, Write, stdout},
    time::Duration,
};

use bytes::{Buf, Bytes};
use clap::Args;
use ottla_client::{
    Client, ClientError,
    producer::{Delivery, Producer, ProducerConfig, ProducerRecord},
};
use ottla_core::{
    env::{Env, ready, until},
    errors::ErrorCode,
    record::Codec,
};
use ottla_net::env::TokioEnv;
use serde_json::json;

use super::{
    Connect, Failure, Output, SAID_AFTER, check_partition, lines::Lines, name_unreachable, topic::missing,
};

#[derive(Args)]
pub(super) struct ProduceArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    /// The topic.
    topic: String,
    /// The partition; by the key if absent.
    #[arg(long, short)]
    partition: Option<i32>,
    /// The separator of key and value in a line. A shell writes a tab as $'\t'.
    #[arg(long, short)]
    key_separator: Option<String>,
    /// A value of this text is none at all: on a compacted topic it deletes its key.
    #[arg(long, allow_hyphen_values = true)]
    null: Option<String>,
    /// none, gzip, snappy, lz4 or zstd.
    #[arg(long, default_value = "none")]
    compression: String,
    /// 0, 1 or all.
    #[arg(long, default_value = "all", allow_hyphen_values = true)]
    acks: String,
}

/// How long a record is tried.
const DELIVERED_WITHIN: Duration = Duration::from_secs(30);
/// How often the command looks whether records wait.
const LOOKS_EVERY: Duration = Duration::from_secs(1);
/// How long a broker may take to create a topic that a client names.
const CREATED_WITHIN: Duration = Duration::from_secs(5);
/// How much of a wrong line an error shows.
const SHOWN_MAX_BYTES: usize = 60;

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

pub(super) async fn main(env: TokioEnv, arguments: ProduceArguments, output: Output) -> Result<(), Failure> {
    let acks = acks(&arguments.acks)?;
    let client = arguments.connect.client(&env).await?;
    name_unreachable(&client);
    let config = ProducerConfig {
        acks,
        batch_bytes: batch_bytes(&client, &arguments.topic).await,
        codec: codec(&arguments.compression)?,
        idempotent: acks == -1,
        linger: Duration::from_millis(5),
        delivery_timeout: DELIVERED_WITHIN,
        ..ProducerConfig::default()
    };
    if let Some(partition) = arguments.partition {
        let count = partitions(&client, &arguments.topic).await?;
        check_partition(&arguments.topic, partition, count)?;
    }
    let producer = Producer::create(client.clone(), config)?;
    name_hindrance(&producer, &env);
    let mut lines = Lines::of(io::stdin())?;
    let (mut reports, mut count, mut wrong) = (VecDeque::new(), 0u64, None);
    loop {
        let next = match reports.front_mut() {
            Some(oldest) if lines.is_drained() => {
                // While no line comes, the answers do: the first failure ends the command.
                let mut answer = None;
                let answered = async { answer = Some(oldest.await) };
                match until(answered, lines.next(&env)).await {
                    Some(next) => next,
                    None => {
                        taken(answer.expect("it has come"), count)?;
                        reports.pop_front();
                        count += 1;
                        continue;
                    }
                }
            }
            _ => lines.next(&env).await,
        };
        let Some(line) = next else { break };
        if count == 0 && reports.is_empty() {
            partitions(&client, &arguments.topic).await?;
        }
        let receipt = match record(line?, &arguments) {
            Ok(record) => producer.post(record).await,
            Err(why) => {
                wrong = Some(why);
                break;
            }
        };
        let is_refused = receipt.refusal().is_some();
        reports.push_back(receipt);
        if is_refused {
            break;
        }
        while lines.is_drained()
            && let Some(answer) = reports.front_mut().and_then(ready)
        {
            taken(answer, count)?;
            reports.pop_front();
            count += 1;
        }
    }
    for report in reports {
        taken(report.await, count)?;
        count += 1;
    }
    if let Some(why) = wrong {
        return Err(format!("line {}: {why}{}", count + 1, before(count)).into());
    }
    if count == 0 {
        // Without records, no answer has told of a name that no topic can have: ask for the topic.
        let described = client.describe_topics(Some(&[&arguments.topic])).await?;
        let error = described.topics.first().map_or(0, |topic| topic.error_code);
        if error != ErrorCode::UnknownTopicOrPartition.code() {
            ottla_client::check(error, None).map_err(|e| missing(&arguments.topic, e))?;
        }
    }
    match output {
        Output::Text => {
            writeln!(stdout(), "{} written to {}", super::counted(count, "record"), arguments.topic)?;
        }
        Output::Json => writeln!(stdout(), "{}", json!({ "topic": arguments.topic, "records": count }))?,
    }
    Ok(())
}

/// Says why records wait, once, when they have waited for a while.
fn name_hindrance(producer: &Producer<TokioEnv>, env: &TokioEnv) {
    let (producer, env) = (producer.clone(), env.clone());
    env.clone().spawn("name-hindrance", async move {
        let mut waited = Duration::ZERO;
        while waited < SAID_AFTER {
            env.sleep(LOOKS_EVERY).await;
            waited =
                if producer.last_retriable_error().is_some() { waited + LOOKS_EVERY } else { Duration::ZERO };
        }
        if let Some(why) = producer.last_retriable_error() {
            let within = DELIVERED_WITHIN.as_secs();
            // The reader of standard error may be gone.
            let _ = writeln!(io::stderr(), "records wait, for {within} s at most: {why}");
        }
    });
}

/// Notes what became of the line behind so many that were written.
fn taken(answer: Result<Delivery, ClientError>, written: u64) -> Result<(), Failure> {
    let Err(why) = answer else { return Ok(()) };
    let line = written + 1;
    Err(match why.may_be_stored() {
        false => unwritten(written, &why).into(),
        true => format!("line {line} may have been written or not: {why}{}", before(written)).into(),
    })
}

fn unwritten(written: u64, why: &dyn Display) -> String {
    let line = written + 1;
    format!("line {line} was not written: {why}{}. Later lines may have been written", before(written))
}

/// The sentence about the lines before one that failed, if there were any.
fn before(written: u64) -> &'static str {
    if written == 0 { "" } else { ". The lines before it were written" }
}

/// How large a batch may be: a topic may take less than usual.
async fn batch_bytes(client: &Client<TokioEnv>, topic: &str) -> usize {
    // One that is not there yet gets the usual settings.
    let configs = client.topic_configs(topic).await.unwrap_or_default();
    let most = configs.iter().find(|config| &*config.name == "max.message.bytes");
    let most = most.and_then(|config| config.value.as_ref()?.parse().ok()).unwrap_or(usize::MAX);
    most.min(ProducerConfig::default().batch_bytes)
}

/// How many partitions a topic has. One that the broker creates for this question is there a moment later.
async fn partitions(client: &Client<TokioEnv>, topic: &str) -> Result<usize, Failure> {
    match client.retry_for(CREATED_WITHIN, || client.topic(topic)).await {
        Ok(found) => Ok(found.leaders.len()),
        Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _)) => {
            Err(format!("there is no topic {topic}: create it with `ottla topic create {topic}`, which tells why if it cannot be")
                .into())
        }
        Err(e) => Err(missing(topic, e).into()),
    }
}

/// The record that a line stands for: its bytes, or a key and a value.
fn record(mut value: Bytes, arguments: &ProduceArguments) -> Result<ProducerRecord, Failure> {
    let mut key = None;
    if let Some(separator) = &arguments.key_separator {
        let separator = separator.as_bytes();
        let at = value.windows(separator.len().max(1)).position(|found| found == separator);
        let at = at.ok_or_else(|| {
            let is_long = SHOWN_MAX_BYTES < value.len();
            let begin = String::from_utf8_lossy(&value[..value.len().min(SHOWN_MAX_BYTES)]);
            let (more, separator) = (if is_long { "…" } else { "" }, String::from_utf8_lossy(separator));
            let hint = if separator == "\\t" { ". A shell writes a tab as $'\\t'" } else { "" };
            format!("'{begin}{more}' has no '{separator}' (--key-separator){hint}")
        })?;
        key = Some(value.split_to(at));
        value.advance(separator.len());
    }
    let (topic, partition) = (arguments.topic.clone(), arguments.partition);
    let is_null = arguments.null.as_ref().is_some_and(|null| value == null.as_bytes());
    let value = (!is_null).then_some(value);
    Ok(ProducerRecord { topic, partition, key, value, ..ProducerRecord::default() })
}
