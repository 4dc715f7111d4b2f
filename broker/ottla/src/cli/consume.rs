//! `ottla consume`: prints records.

use std::{
    collections::BTreeMap,
    io::{self, Write},
    ops::Range,
    time::Duration,
};

use base64::{Engine, prelude::BASE64_STANDARD};
use bytes::Bytes;
use clap::{Args, ValueEnum};
use ottla_client::{
    Client, ClientError,
    consumer::{Consumer, ConsumerConfig, ConsumerRecord, Position},
    group::{GroupConfig, GroupConsumer, Protocol},
};
use ottla_core::{
    env::{Env, until},
    errors::ErrorCode,
    types::Mono,
};
use ottla_net::{env::TokioEnv, messages::generated::metadata::response::MetadataResponsePartition};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use serde_json::json;
use tokio::signal::unix::{SignalKind, signal};

use super::{
    Connect, Failure, LEADER_WITHIN, Output, SAID_AFTER, check_partition, name_unreachable, offset_at,
    printer::Printer, topic::missing,
};

#[derive(Args)]
pub(super) struct ConsumeArguments {
    #[command(flatten)]
    pub(super) connect: Connect,
    /// The topic.
    topic: String,
    /// The partition; all if absent.
    #[arg(long, short)]
    partition: Option<i32>,
    /// Where to begin: beginning, latest, an offset, or @ and a time in milliseconds since 1970. A group that has committed
    /// offsets goes on there.
    #[arg(long, default_value = "beginning", allow_hyphen_values = true)]
    from: String,
    /// Leaves out the records of aborted transactions, and waits for open ones to end.
    #[arg(long)]
    read_committed: bool,
    /// Waits for more at the end.
    #[arg(long, short)]
    follow: bool,
    /// Ends after so many records.
    #[arg(long, short = 'n')]
    count: Option<u64>,
    /// Reads as a member of this group, and commits what was printed. A pipe may hold lines that its reader never
    /// takes: give -n instead of `| head`.
    #[arg(long, short, conflicts_with = "partition")]
    group: Option<String>,
    /// How the group shares out: by its members, or by the coordinator (KIP-848).
    #[arg(long, value_enum, default_value_t = GroupProtocol::Classic, requires = "group")]
    group_protocol: GroupProtocol,
    /// The parts of a record that are printed.
    #[arg(long, value_enum, default_value_t = Format::Value)]
    format: Format,
    /// The text that is printed for a missing value, such as a tombstone's; `produce --null` reads it.
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
    null: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum GroupProtocol {
    /// One of the members assigns.
    Classic,
    /// The coordinator assigns.
    Consumer,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Format {
    /// The value.
    Value,
    /// Key, tab, value.
    KeyValue,
    /// Partition, offset, timestamp, key, value.
    Full,
}

/// Times that are meant as seconds since 1970: from 2001 on, up to 2096.
const SECONDS: Range<i64> = 1_000_000_000..4_000_000_000;
/// The pause after a read that failed.
const AGAIN_AFTER: Duration = Duration::from_millis(100);
/// How often one that follows a topic looks for new partitions.
const GROWN_WITHIN: Duration = Duration::from_secs(2);
/// How long a member waits for partitions: longer than the session of one that is lost (45 s).
const GIVEN_WITHIN: Duration = Duration::from_secs(60);

/// Records that a member prints before it commits them.
const PRINTED_AT_ONCE: usize = 500;
/// How long a member that is told to stop waits for the reader of its pipe.
const PRINTED_WITHIN: Duration = Duration::from_secs(1);

/// How long a failure may last. Damage is soon read from another copy, if there is one.
fn patience_with(e: &ClientError) -> Duration {
    let is_damage = matches!(e, ClientError::Broker(ErrorCode::CorruptMessage, _));
    if is_damage { LEADER_WITHIN / 3 } else { LEADER_WITHIN }
}

/// Warns of a time that looks like seconds. `flag` is what stands before it on the command line.
pub(super) fn warn_of_seconds(flag: &str, time: i64) {
    if SECONDS.contains(&time) {
        // The reader of standard error may be gone.
        let _ = writeln!(io::stderr(), "{flag}{time} is in 1970: give milliseconds, {flag}{time}000");
    }
}

fn position(text: &str) -> Result<Position, Failure> {
    let wrong =
        || format!("--from {text}: give beginning, latest, an offset, or @ and milliseconds since 1970");
    Ok(match text {
        "beginning" | "earliest" => Position::Earliest,
        "latest" | "end" => Position::Latest,
        _ => match text.strip_prefix('@') {
            Some(time) => {
                let time = time.parse().map_err(|_| wrong())?;
                warn_of_seconds("--from @", time);
                Position::Timestamp(time)
            }
            None => Position::Offset(text.parse().ok().filter(|offset| 0 <= *offset).ok_or_else(wrong)?),
        },
    })
}

pub(super) async fn main(env: TokioEnv, arguments: ConsumeArguments, output: Output) -> Result<(), Failure> {
    let client = arguments.connect.client(&env).await?;
    name_unreachable(&client);
    let from = position(&arguments.from)?;
    let topic = &arguments.topic;
    let all = partitions(&client, topic).await??;
    if let Some(group) = &arguments.group {
        return consume_in_group(client, group, from, &arguments, output).await;
    }
    if let Some(partition) = arguments.partition {
        check_partition(topic, partition, all.len())?;
    }
    let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
    // This command says what it waits for.
    consumer.set_patience(Duration::ZERO);
    if arguments.read_committed {
        consumer.read_committed();
    }
    // Where the partitions end that are read.
    let mut ends = BTreeMap::new();
    let is_wanted = |place: &Place| arguments.partition.is_none_or(|partition| partition == place.partition);
    let (led, mut away): (Vec<Place>, Vec<Place>) =
        all.into_iter().filter(is_wanted).partition(|place| place.is_led);
    for Place { partition, .. } in led {
        let end = offset_at(&client, topic, partition, -1).await.map_err(|e| missing(topic, e))?;
        // Other partitions may be as long as that.
        let is_short = matches!(from, Position::Offset(offset) if end < offset);
        let from = if is_short { Position::Offset(end) } else { from };
        consumer.assign(topic, partition, from).await.map_err(|e| missing(topic, e))?;
        ends.insert(partition, end);
    }
    if let (Position::Offset(offset), Some((partition, farthest))) =
        (from, ends.iter().max_by_key(|(_, end)| **end))
        && *farthest < offset
        && away.is_empty()
    {
        let what = if ends.len() == 1 { format!("{topic}-{partition}") } else { topic.clone() };
        return Err(format!("--from {offset}: {what} ends at {farthest}").into());
    }
    if !away.is_empty() {
        // The reader of standard error may be gone.
        let _ = writeln!(io::stderr(), "{}; it is waited for", leaderless(topic, &away));
    }
    let away_until = env.now() + LEADER_WITHIN;
    let mut left = arguments.count.unwrap_or(u64::MAX);
    let mut out = io::BufWriter::with_capacity(64 * 1024, io::stdout().lock());
    let (mut failed_by, mut said_by, mut looked_at) = (None, None, env.now());
    let mut held = HeldUp::new(&arguments, env.now());
    loop {
        if is_unread() {
            return Ok(());
        }
        let may_grow = arguments.follow && arguments.partition.is_none();
        if (may_grow || !away.is_empty()) && looked_at + GROWN_WITHIN <= env.now() {
            looked_at = env.now();
            // While no broker answers, the poll says so.
            let all = partitions(&client, topic).await.and_then(|all| Ok(all?)).unwrap_or_default();
            for Place { partition, .. } in all.into_iter().filter(|place| place.is_led && is_wanted(place)) {
                let was_away = away.iter().any(|place| place.partition == partition);
                let is_new = was_away || may_grow && !ends.contains_key(&partition);
                // A partition that was added is read whole.
                let from = if was_away { from } else { Position::Earliest };
                if is_new
                    && let Ok(end) = client.list_offset(topic, partition, -1).await
                    && consumer.assign(topic, partition, from).await.is_ok()
                {
                    ends.insert(partition, end);
                    away.retain(|place| place.partition != partition);
                }
            }
        }
        let at_end = |(p, end): (&i32, &i64)| consumer.position(topic, *p).is_none_or(|at| *end <= at);
        let is_read = !arguments.follow && ends.iter().all(at_end);
        if left == 0 || is_read && away.is_empty() {
            break;
        }
        if is_read && away_until <= env.now() {
            return Err(leaderless(topic, &away).into());
        }
        if ends.is_empty() {
            env.sleep(AGAIN_AFTER).await;
            continue;
        }
        let records = match consumer.poll().await {
            // Another broker leads soon, or has a good copy.
            Err(e)
                if e.is_retriable()
                    && env.now() < *failed_by.get_or_insert(env.now() + patience_with(&e)) =>
            {
                if *said_by.get_or_insert(env.now() + SAID_AFTER) <= env.now() {
                    said_by = Some(Mono::NEVER);
                    let within = patience_with(&e).as_secs();
                    // The reader of standard error may be gone.
                    let _ = writeln!(io::stderr(), "waiting: {} (for {within} s at most)", missing(topic, e));
                }
                env.sleep(AGAIN_AFTER).await;
                continue;
            }
            records => records.map_err(|e| missing(topic, e))?,
        };
        (failed_by, said_by) = (None, None);
        held.look(records.is_empty() && away.is_empty(), env.now());
        let is_due = |record: &ConsumerRecord| arguments.follow || record.offset < ends[&record.partition];
        for record in records.into_iter().filter(is_due) {
            if left == 0 {
                break;
            }
            left -= 1;
            if let Err(e) = print(&mut out, &record, &arguments, output) {
                // The reader of a pipe has seen enough.
                return if e.kind() == io::ErrorKind::BrokenPipe { Ok(()) } else { Err(e.into()) };
            }
        }
        out.flush()?;
    }
    out.flush()?;
    Ok(())
}

/// Tells once that an open transaction keeps a reader of committed records from the end of its topic.
struct HeldUp {
    /// When that is told if no record comes before; `None` if it is not to be told.
    told_at: Option<Mono>,
}

impl HeldUp {
    fn new(arguments: &ConsumeArguments, now: Mono) -> HeldUp {
        HeldUp { told_at: (arguments.read_committed && !arguments.follow).then_some(now + SAID_AFTER) }
    }

    /// Takes the result of a poll that began before the end.
    fn look(&mut self, is_idle: bool, now: Mono) {
        if !is_idle {
            self.told_at = self.told_at.map(|_| now + SAID_AFTER);
        } else if self.told_at.take_if(|at| *at <= now).is_some() {
            // The reader of standard error may be gone.
            let _ = writeln!(
                io::stderr(),
                "waiting for an open transaction to end: see `ottla txn list` and `find-hanging`"
            );
        }
    }
}

/// Whether standard output is a pipe whose reader has ended: it has seen enough.
fn is_unread() -> bool {
    let out = io::stdout();
    let mut watched = [PollFd::new(&out, PollFlags::empty())];
    poll(&mut watched, Some(&Timespec::default())).is_ok() && watched[0].revents().contains(PollFlags::ERR)
}

/// A partition of the topic.
struct Place {
    partition: i32,
    /// The partition has a leader.
    is_led: bool,
}

/// Says which partitions cannot be read, and what helps.
fn leaderless(topic: &str, away: &[Place]) -> String {
    let names: Vec<String> = away.iter().map(|place| format!("{topic}-{}", place.partition)).collect();
    format!("no broker leads {}: start those that hold it (see ottla cluster status)", names.join(", "))
}

/// The partitions of a topic, or that there is none.
async fn partitions(client: &Client<TokioEnv>, name: &str) -> Result<Result<Vec<Place>, String>, Failure> {
    let metadata = client.describe_topics(Some(&[name])).await?;
    let topic = metadata.topics.first().ok_or("the broker did not answer for the topic")?;
    let found = ottla_client::check(topic.error_code, topic.name.as_ref()).map_err(|e| missing(name, e));
    let place = |partition: &MetadataResponsePartition| Place {
        partition: partition.partition_index,
        is_led: 0 <= partition.leader_id,
    };
    Ok(found.map(|()| topic.partitions.iter().map(place).collect()))
}

/// Reads as a member of a group, which it leaves however it ends: a member that is gone without a word keeps its partitions
/// until its session is over.
async fn consume_in_group(
    client: Client<TokioEnv>,
    group: &str,
    from: Position,
    arguments: &ConsumeArguments,
    output: Output,
) -> Result<(), Failure> {
    let protocol = match arguments.group_protocol {
        GroupProtocol::Classic => Protocol::Classic,
        GroupProtocol::Consumer => Protocol::Consumer,
    };
    let config = GroupConfig { from, protocol, ..GroupConfig::new(group, &[&arguments.topic]) };
    let mut consumer = GroupConsumer::new(client.clone(), config, Box::new(|_| {}));
    if arguments.read_committed {
        consumer.read_committed();
    }
    let mut printer = Printer::new()?;
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    let told = until(async { interrupt.recv().await.unwrap_or(()) }, terminate.recv());
    let read = read_in_group(&client, &mut consumer, &mut printer, arguments, output);
    let result = until(async { told.await.unwrap_or(Some(())).unwrap_or(()) }, read).await;
    let is_printed = until(client.env().sleep(PRINTED_WITHIN), printer.written()).await;
    match result {
        // The reader of the pipe has not taken all.
        None if !matches!(is_printed, Some(Ok(()))) => Ok(consumer.leave_uncommitted().await?),
        // Records that were not printed are not committed. This failure says more than another one in leaving.
        Some(Err(e)) => {
            let _ = consumer.leave_uncommitted().await;
            Err(e)
        }
        _ => Ok(consumer.leave().await?),
    }
}

/// Prints what the group gives this member, until the ends that there were when it got its partitions.
async fn read_in_group(
    client: &Client<TokioEnv>,
    consumer: &mut GroupConsumer<TokioEnv>,
    printer: &mut Printer,
    arguments: &ConsumeArguments,
    output: Output,
) -> Result<(), Failure> {
    let mut left = arguments.count.unwrap_or(u64::MAX);
    let mut ends: (i32, BTreeMap<i32, i64>) = (-1, BTreeMap::new());
    // The partitions of a member that was lost are free once its session is over.
    let (joined_by, given_by) = (client.env().now() + LEADER_WITHIN, client.env().now() + GIVEN_WITHIN);
    let (mut has_joined, mut said_by) = (false, Some(client.env().now() + SAID_AFTER));
    let mut troubled = (client.env().now() + SAID_AFTER, false);
    let (mut failed_by, mut asked_by) = (None, client.env().now() + SAID_AFTER);
    let mut held = HeldUp::new(arguments, client.env().now());
    while 0 < left && !is_unread() {
        let mut lines = Vec::new();
        for record in
            consumer.poll_up_to(usize::try_from(left).unwrap_or(usize::MAX).min(PRINTED_AT_ONCE)).await?
        {
            left -= 1;
            print(&mut lines, &record, arguments, output)?;
        }
        // A follower waits for ever: say why.
        if consumer.last_retriable_error().is_none() {
            troubled = (client.env().now() + SAID_AFTER, false);
        } else if has_joined && !troubled.1 && troubled.0 <= client.env().now() {
            troubled.1 = true;
            let why = consumer.last_retriable_error().map(ToString::to_string).unwrap_or_default();
            // The reader of standard error may be gone.
            let _ = writeln!(io::stderr(), "waiting: {why}");
        }
        // A partition whose only copy is damaged or away holds up the others no longer than a reader without a group.
        match consumer
            .last_retriable_error()
            .filter(|_| lines.is_empty() && consumer.is_in() && !arguments.follow)
        {
            None => failed_by = None,
            Some(e)
                if *failed_by.get_or_insert(client.env().now() + patience_with(e)) <= client.env().now() =>
            {
                return Err(e.to_string().into());
            }
            Some(_) => {}
        }
        let is_idle = lines.is_empty();
        if !is_idle {
            until(consumer.stay(), printer.write(lines)).await.expect("a member stays until it is done")?;
        }
        has_joined |= consumer.is_in();
        // A join waits for the session of a member that was lost.
        let is_held = matches!(
            consumer.last_retriable_error(),
            Some(ClientError::Broker(ErrorCode::RequestTimedOut, _))
        );
        let joined_by = if is_held { given_by } else { joined_by };
        if let Some(trouble) = consumer.last_retriable_error()
            && !has_joined
            && joined_by <= client.env().now()
        {
            return Err(format!("the group cannot be joined: {trouble}").into());
        }
        let partitions = consumer.assignment().get(&arguments.topic).cloned().unwrap_or_default();
        if !partitions.is_empty() && consumer.last_retriable_error().is_none() {
            asked_by = client.env().now() + SAID_AFTER;
        } else if asked_by <= client.env().now() {
            asked_by = client.env().now() + SAID_AFTER;
            // A group waits for ever for a topic that was deleted. A broker that cannot tell now is asked again.
            if let Ok(found) = self::partitions(client, &arguments.topic).await {
                found?;
            }
        }
        if !partitions.is_empty() {
            said_by = Some(client.env().now() + SAID_AFTER);
        } else if said_by.is_some_and(|at| at <= client.env().now()) {
            said_by = None;
            let why = match consumer.last_retriable_error() {
                None => "other members have them, and one that was lost keeps its own for 45 s".to_owned(),
                Some(ClientError::Broker(ErrorCode::RebalanceInProgress, _)) => {
                    "the group is rebalancing".to_owned()
                }
                Some(trouble) => trouble.to_string(),
            };
            // The reader of standard error may be gone.
            let _ = writeln!(io::stderr(), "waiting for partitions: {why}");
        }
        if !consumer.is_in() || arguments.follow {
            continue;
        }
        if partitions.is_empty() {
            if given_by <= client.env().now() {
                return Err(
                    "other members of the group have all partitions: stop them, or wait with --follow".into(),
                );
            }
            continue;
        }
        if ends.0 != consumer.generation() {
            ends = (consumer.generation(), BTreeMap::new());
        }
        let mut is_read = true;
        for partition in &partitions {
            // A partition without a leader has no position yet.
            let Some(at) = consumer.position(&arguments.topic, *partition) else {
                is_read = false;
                continue;
            };
            let end = match ends.1.get(partition) {
                Some(end) => *end,
                None => offset_at(client, &arguments.topic, *partition, -1).await?,
            };
            ends.1.insert(*partition, end);
            is_read &= end <= at;
        }
        if is_read {
            break;
        }
        held.look(is_idle && consumer.last_retriable_error().is_none(), client.env().now());
    }
    Ok(())
}

/// A record as JSON. Bytes that are no text stand a second time, in base64.
fn json_of(record: &ConsumerRecord) -> serde_json::Value {
    let text = |bytes: &Option<Bytes>| bytes.as_ref().map(|b| String::from_utf8_lossy(b).into_owned());
    let raw = |bytes: &Option<Bytes>| {
        bytes.as_ref().filter(|b| std::str::from_utf8(b).is_err()).map(|b| BASE64_STANDARD.encode(b))
    };
    let header = |(name, value): &(Bytes, Option<Bytes>)| {
        let name = String::from_utf8_lossy(name);
        match raw(value) {
            None => json!([name, text(value)]),
            Some(raw) => json!([name, text(value), raw]),
        }
    };
    let headers: Vec<_> = record.headers.iter().map(header).collect();
    let mut json = json!({ "partition": record.partition, "offset": record.offset, "timestamp": record.timestamp,
                           "key": text(&record.key), "value": text(&record.value), "headers": headers });
    for (name, bytes) in [("key_base64", &record.key), ("value_base64", &record.value)] {
        if let Some(raw) = raw(bytes) {
            json[name] = raw.into();
        }
    }
    json
}

fn print(
    out: &mut impl Write,
    record: &ConsumerRecord,
    arguments: &ConsumeArguments,
    output: Output,
) -> io::Result<()> {
    let null = arguments.null.as_deref().unwrap_or_default().as_bytes();
    let (key, value) = (record.key.as_deref().unwrap_or_default(), record.value.as_deref().unwrap_or(null));
    if output == Output::Json {
        return writeln!(out, "{}", json_of(record));
    }
    match arguments.format {
        Format::Value => {}
        Format::KeyValue => {
            out.write_all(key)?;
            out.write_all(b"\t")?;
        }
        Format::Full => {
            write!(out, "{}\t{}\t{}\t", record.partition, record.offset, record.timestamp)?;
            out.write_all(key)?;
            out.write_all(b"\t")?;
        }
    }
    out.write_all(value)?;
    out.write_all(b"\n")
}
