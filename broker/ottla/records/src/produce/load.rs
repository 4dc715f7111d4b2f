//! Sends the records of an input, and accounts for each in the input's order, so that a load that stops can say where to resume.

use std::{
    collections::VecDeque,
    future::poll_fn,
    io::{Write, stdout},
    pin::{Pin, pin},
    task::Poll,
    time::Duration,
};

use indicatif::{ProgressBar, ProgressDrawTarget};
use ottla_admin::words::counted;
use ottla_cli_common::{
    Failure, Output, SAID_AFTER,
    terminal::{interruption, note},
    topics::check_partition,
};
use ottla_client::{
    Client, ClientError,
    producer::{Delivery, Producer, ProducerConfig, ProducerRecord, Receipt},
    transaction::TransactionalProducer,
};
use ottla_core::{
    env::{Env, ready, until},
    record::{BatchBuilder, Codec, HEADER_BYTES},
};
use ottla_input::time;
use ottla_net::env::TokioEnv;
use serde_json::json;

use super::{
    DELIVERED_WITHIN, ProduceArguments,
    feed::{Entry, Feed, Origin},
    partitions,
};

/// Reading pauses while this many records wait for their acknowledgements.
const IN_FLIGHT_MAX: usize = 65_536;

/// Returns the size of the largest batch that a topic takes. One that does not exist yet, or that the user may not describe, has
/// no known limit.
pub(super) async fn batch_limit(client: &Client<TokioEnv>, topic: &str) -> usize {
    let configs = client.topic_configs(topic).await.unwrap_or_default();
    let limit = configs.iter().find(|config| &*config.name == "max.message.bytes");
    limit.and_then(|config| config.value.as_deref()?.parse().ok()).unwrap_or(usize::MAX)
}

enum Sender {
    Plain(Producer),
    Transaction(Box<TransactionalProducer>),
}

enum Stop {
    /// Nothing after this place was sent.
    Clean(String),
    /// A record failed while later ones may have been in flight.
    Failed(String),
}

enum Event {
    Interrupted,
    Acknowledged(Result<Delivery, ClientError>),
    Read(Option<Result<Vec<Entry>, String>>),
}

pub(super) struct Load<'a> {
    client: &'a Client<TokioEnv>,
    arguments: &'a ProduceArguments,
    output: Output,
    sender: Sender,
    codec: Codec,
    bar: ProgressBar,
    timestamp: Option<i64>,
    in_flight: VecDeque<(Origin, Receipt)>,
    /// The records that were acknowledged, with none missing before them.
    written: u64,
}

impl<'a> Load<'a> {
    pub(super) async fn begin(
        client: &'a Client<TokioEnv>,
        config: ProducerConfig,
        arguments: &'a ProduceArguments,
        output: Output,
    ) -> Result<Load<'a>, Failure> {
        let env = client.env();
        let timestamp = arguments.timestamp.as_ref().map(|text| time::parse_argument(text, env.wall().0));
        let timestamp = timestamp.transpose().map_err(|why| format!("--timestamp: {why}"))?;
        let sender = if arguments.transaction {
            let id = arguments
                .transactional_id
                .clone()
                .unwrap_or_else(|| format!("ottla-produce-{:016x}", env.random_u64()));
            let timeout = Duration::from_secs(arguments.transaction_timeout.into());
            let mut producer =
                TransactionalProducer::create_with_timeout(client.clone(), &id, config, timeout).await?;
            producer.begin()?;
            Sender::Transaction(Box::new(producer))
        } else {
            let producer = Producer::create(client.clone(), config)?;
            env.spawn("explain-wait", explain_wait(producer.clone(), env.clone()));
            Sender::Plain(producer)
        };
        Ok(Load {
            client,
            arguments,
            output,
            sender,
            codec: config.codec,
            bar: ProgressBar::hidden(),
            timestamp,
            in_flight: VecDeque::new(),
            written: 0,
        })
    }

    /// Returns the number of records written.
    pub(super) async fn run(mut self, mut feed: Feed) -> Result<u64, Failure> {
        if self.arguments.print_offsets {
            feed.bar.set_draw_target(ProgressDrawTarget::hidden());
        }
        self.bar = feed.bar.clone().with_message("0 records");
        let mut result = self.send_all(&mut feed, interruption()?).await;
        feed.bar.finish_and_clear();
        if !matches!(result, Err(Stop::Failed(_))) {
            let drained = until(interruption()?, self.drain()).await;
            result = drained.unwrap_or_else(|| Err(Stop::Failed("interrupted".into()))).and(result);
        }
        let resume = format!(
            "{} written to {}; resume with --skip {} and the same format options",
            counted(self.written, "record"),
            self.arguments.topic,
            self.arguments.skip + self.written
        );
        let why = match (self.sender, result) {
            (Sender::Plain(_), Ok(())) => return Ok(self.written),
            (Sender::Transaction(mut producer), Ok(())) => {
                return Ok(producer.commit().await.map(|()| self.written)?);
            }
            (Sender::Transaction(mut producer), Err(Stop::Clean(why) | Stop::Failed(why))) => match producer
                .abort()
                .await
            {
                Ok(()) => format!("{why}. The transaction was aborted"),
                Err(e) => format!("{why}. The transaction was not committed, and ends at its timeout: {e}"),
            },
            (Sender::Plain(_), Err(Stop::Failed(why))) if !self.in_flight.is_empty() => {
                format!("{why}. {resume}. Later lines may have been written, and would then be repeated")
            }
            (Sender::Plain(_), Err(Stop::Clean(why) | Stop::Failed(why))) if self.written == 0 => why,
            (Sender::Plain(_), Err(Stop::Clean(why) | Stop::Failed(why))) => format!("{why}. {resume}"),
        };
        Err(why.into())
    }

    async fn send_all(&mut self, feed: &mut Feed, interrupted: impl Future<Output = ()>) -> Result<(), Stop> {
        let (mut interrupted, mut known) = (pin!(interrupted), None);
        loop {
            let event = poll_fn(|cx| {
                if interrupted.as_mut().poll(cx).is_ready() {
                    return Poll::Ready(Event::Interrupted);
                }
                match self.in_flight.front_mut().map(|(_, receipt)| Pin::new(receipt).poll(cx)) {
                    Some(Poll::Ready(result)) => Poll::Ready(Event::Acknowledged(result)),
                    _ if IN_FLIGHT_MAX <= self.in_flight.len() => Poll::Pending,
                    _ => feed.chunks.poll_recv(cx).map(Event::Read),
                }
            });
            match event.await {
                Event::Interrupted => return Err(Stop::Clean("interrupted".into())),
                Event::Acknowledged(result) => {
                    self.account(result)?;
                    while let Some(result) =
                        self.in_flight.front_mut().and_then(|(_, receipt)| ready(receipt))
                    {
                        self.account(result)?;
                    }
                    feed.bar.set_message(counted(self.written, "record"));
                }
                Event::Read(None) => return Ok(()),
                Event::Read(Some(chunk)) => {
                    let (entries, topic) = (chunk.map_err(Stop::Clean)?, &self.arguments.topic);
                    // Only a record creates a topic: an input that is empty or wrong leaves nothing behind.
                    let (count, limit) = match &mut known {
                        Some(known) => known,
                        None => {
                            let count = partitions(self.client, topic)
                                .await
                                .map_err(|e| Stop::Clean(e.to_string()))?;
                            known.insert((count, batch_limit(self.client, topic).await))
                        }
                    };
                    let now_ms = self.client.env().wall().0;
                    for entry in entries {
                        let origin = entry.origin;
                        let sent = self.send(entry, now_ms, *count, *limit).await;
                        sent.map_err(|why| {
                            Stop::Clean(format!("{} was not written: {why}", self.name(origin)))
                        })?;
                    }
                    // A file always has more, so let the producer's tasks run.
                    self.client.env().yield_now().await;
                }
            }
        }
    }

    async fn send(
        &mut self,
        entry: Entry,
        now_ms: i64,
        partitions: usize,
        limit: usize,
    ) -> Result<(), Failure> {
        let (Entry { origin, key, value, timestamp, partition, mut headers }, arguments) =
            (entry, self.arguments);
        let (topic, key) = (arguments.topic.clone(), arguments.key.clone().or(key));
        let partition = match (arguments.keep_partitions, partition) {
            (true, Some(partition)) => {
                check_partition(&topic, partition, partitions).map(|()| Some(partition))?
            }
            (true, None) => {
                return Err("--keep-partitions needs the output of `ottla consume --format json`".into());
            }
            (false, _) => arguments.partition,
        };
        headers.extend_from_slice(&arguments.headers);
        // The broker would refuse the record too, but only after later ones have been sent.
        let borrowed: Vec<_> = headers.iter().map(|(name, value)| (&name[..], value.as_deref())).collect();
        let mut bytes = HEADER_BYTES + BatchBuilder::size_of(key.as_deref(), value.as_deref(), &borrowed);
        if limit < bytes {
            let mut alone = BatchBuilder::new(self.codec);
            alone.push(now_ms, key.as_deref(), value.as_deref(), &borrowed);
            bytes = alone.build().len();
        }
        if limit < bytes {
            return Err(format!("it needs {bytes} bytes, but the topic's max.message.bytes is {limit}: raise that, or use --compression").into());
        }
        let timestamp = self.timestamp.or(timestamp).unwrap_or(now_ms);
        let record = ProducerRecord { topic, partition, timestamp: Some(timestamp), key, value, headers };
        let receipt = match &self.sender {
            Sender::Plain(producer) => producer.post(record).await,
            Sender::Transaction(producer) => producer.post(record).await,
        };
        receipt.refusal().map_or(Ok(()), Err)?;
        self.in_flight.push_back((origin, receipt));
        Ok(())
    }

    async fn drain(&mut self) -> Result<(), Stop> {
        while let Some((_, receipt)) = self.in_flight.front_mut() {
            let result = receipt.await;
            self.account(result)?;
        }
        Ok(())
    }

    /// Takes the result of the oldest record in flight.
    fn account(&mut self, result: Result<Delivery, ClientError>) -> Result<(), Stop> {
        let (origin, _) = self.in_flight.pop_front().expect("a record is in flight");
        let Delivery { partition, offset } = result.map_err(|why| {
            let fate = if why.may_be_stored() { "may have been written or not" } else { "was not written" };
            Stop::Failed(format!("{} {fate}: {why}", self.name(origin)))
        })?;
        self.written += 1;
        let printed = match self.output {
            _ if !self.arguments.print_offsets => Ok(()),
            Output::Text => {
                writeln!(stdout(), "{}: partition {partition}, offset {offset}", self.name(origin))
            }
            Output::Json => writeln!(
                stdout(),
                "{}",
                json!({ "line": origin.line, "partition": partition, "offset": offset })
            ),
        };
        printed.map_err(|e| Stop::Failed(format!("cannot print an offset: {e}")))
    }

    fn name(&self, Origin { file, line }: Origin) -> String {
        self.arguments
            .files
            .get(file)
            .map_or(format!("line {line}"), |file| format!("{}: line {line}", file.display()))
    }
}

/// Says once why records wait, when they have waited for a while.
async fn explain_wait(producer: Producer, env: TokioEnv) {
    let mut last_healthy = env.now();
    loop {
        env.sleep(Duration::from_secs(1)).await;
        match producer.last_retriable_error() {
            None => last_healthy = env.now(),
            Some(why) if SAID_AFTER <= env.now().since(last_healthy) => {
                return note(format!("records wait, for {} s at most: {why}", DELIVERED_WITHIN.as_secs()));
            }
            Some(_) => {}
        }
    }
}
