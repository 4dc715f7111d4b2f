//! Reads as a member of a consumer group.

use std::{collections::BTreeMap, io, time::Duration};

use ottla_cli_common::{
    Failure, SAID_AFTER,
    terminal::{interruption, note},
    topics::LEADER_WITHIN,
};
use ottla_client::{
    Client, ClientError, Str,
    consumer::{ConsumerRecord, Position},
    group::{GroupConfig, GroupConsumer, Protocol},
    offsets::LATEST,
};
use ottla_core::{
    env::{Env, until},
    errors::ErrorCode,
};
use ottla_net::env::TokioEnv;

use super::{
    ConsumeArguments, HeldUp,
    arguments::GroupProtocol,
    format::Renderer,
    is_unread, patience_with,
    printer::{Printer, is_pipe},
    selection::Selection,
};

/// How long a member waits for partitions: longer than the session of one that is lost (45 s).
const GIVEN_WITHIN: Duration = Duration::from_secs(60);

/// Records that a member prints before it commits them.
const PRINTED_AT_ONCE: u64 = 500;

/// The first records go into a pipe one at a time, so that `head` takes no more than it prints. Doing so for all would be slow.
const PRINTED_SINGLY: u64 = 100;

/// How long a member that is told to stop waits for the reader of its pipe.
const PRINTED_WITHIN: Duration = Duration::from_secs(1);

/// Reads as a member of a group, which it leaves however it ends: a member that is gone without a word keeps its partitions
/// until its session is over.
pub(super) async fn consume_in_group(
    client: Client<TokioEnv>,
    group: &str,
    from: Position,
    arguments: &ConsumeArguments,
    selection: &Selection<'_>,
    renderer: &Renderer,
) -> Result<(), Failure> {
    let protocol = match arguments.group_protocol {
        GroupProtocol::Classic => Protocol::Classic,
        GroupProtocol::Consumer => Protocol::Consumer,
    };
    let found = selection.find(&client).await??;
    let mut topics: Vec<&str> = found.keys().map(|(topic, _)| topic.as_str()).collect();
    topics.dedup();
    let config = GroupConfig { from, protocol, ..GroupConfig::new(group, &topics) };
    let mut consumer = GroupConsumer::new(client.clone(), config, Box::new(|_| {}));
    if arguments.read_uncommitted {
        consumer.read_uncommitted();
    }
    let mut printer = Printer::new(is_pipe())?;
    let read = read_in_group(&client, &mut consumer, &mut printer, arguments, selection, renderer);
    let result = until(interruption()?, read).await;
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

/// The ends that a member's partitions had when it got them.
#[derive(Default)]
struct Ends {
    generation: i32,
    offsets: BTreeMap<(Str, i32), i64>,
    /// A partition that was short of its end at the last check. While it still is, the others need no check.
    behind: Option<((Str, i32), i64)>,
}

impl Ends {
    async fn are_reached(
        &mut self,
        client: &Client<TokioEnv>,
        consumer: &GroupConsumer<TokioEnv>,
    ) -> Result<bool, ClientError> {
        if self.generation != consumer.generation() {
            *self = Ends { generation: consumer.generation(), ..Ends::default() };
        }
        let position = |place: &(Str, i32)| consumer.position(&place.0, place.1);
        let is_behind = |place: &(Str, i32), end: i64| position(place).is_some_and(|at| at < end);
        if self.behind.as_ref().is_some_and(|(place, end)| is_behind(place, *end)) {
            return Ok(false);
        }
        let mut places: Vec<(Str, i32)> = Vec::new();
        for (topic, indexes) in consumer.assignment() {
            let topic = Str::from(topic.as_str());
            places.extend(indexes.iter().map(|index| (topic.clone(), *index)));
        }
        // A partition without a leader has no position yet.
        let have_positions = places.iter().all(|place| position(place).is_some());
        places.retain(|place| position(place).is_some() && !self.offsets.contains_key(place));
        let found = client.retry_for(LEADER_WITHIN, || client.list_offsets(&places, LATEST)).await?;
        self.offsets.extend(found);
        // The last partition is usually the last to be read.
        let last = self.offsets.iter().rfind(|(place, end)| is_behind(place, **end));
        self.behind = last.map(|(place, end)| (place.clone(), *end));
        Ok(have_positions && self.behind.is_none())
    }
}

/// Commits what came before `unread`, the records that the reader of the pipe has not taken.
async fn commit_before(
    consumer: &mut GroupConsumer<TokioEnv>,
    unread: &[ConsumerRecord],
) -> Result<(), ClientError> {
    for record in unread.iter().rev() {
        consumer.seek(&record.topic, record.partition, Position::Offset(record.offset)).await?;
    }
    consumer.commit().await
}

/// Prints what the group gives this member, until the ends that there were when it got its partitions.
async fn read_in_group(
    client: &Client<TokioEnv>,
    consumer: &mut GroupConsumer<TokioEnv>,
    printer: &mut Printer,
    arguments: &ConsumeArguments,
    selection: &Selection<'_>,
    renderer: &Renderer,
) -> Result<(), Failure> {
    let mut left = arguments.count.unwrap_or(u64::MAX);
    let mut singly = if is_pipe() { PRINTED_SINGLY } else { 0 };
    let mut ends = Ends::default();
    // The partitions of a member that was lost are free once its session is over.
    let (joined_by, given_by) = (client.env().now() + LEADER_WITHIN, client.env().now() + GIVEN_WITHIN);
    let (mut has_joined, mut said_by) = (false, Some(client.env().now() + SAID_AFTER));
    let mut troubled = (client.env().now() + SAID_AFTER, false);
    let (mut failed_by, mut asked_by) = (None, client.env().now() + SAID_AFTER);
    let mut held = HeldUp::new(arguments, client.env().now());
    while 0 < left && !is_unread() {
        let at_once = if singly > 0 { 1 } else { left.min(PRINTED_AT_ONCE) };
        let records = consumer.poll_up_to(at_once as usize).await?;
        let is_idle = records.is_empty();
        let mut lines = Vec::new();
        for record in &records {
            let printed = u64::from(renderer.render(&mut lines, record).await?);
            left -= printed;
            singly = singly.saturating_sub(printed);
        }
        // A follower waits for ever: say why.
        if consumer.last_retriable_error().is_none() {
            troubled = (client.env().now() + SAID_AFTER, false);
        } else if has_joined && !troubled.1 && troubled.0 <= client.env().now() {
            troubled.1 = true;
            let why = consumer.last_retriable_error().map(ToString::to_string).unwrap_or_default();
            note(format_args!("waiting: {why}"));
        }
        // A partition whose only copy is damaged or away holds up the others no longer than a reader without a group.
        match consumer.last_retriable_error().filter(|_| is_idle && consumer.is_in() && !arguments.follow) {
            None => failed_by = None,
            Some(e)
                if *failed_by.get_or_insert(client.env().now() + patience_with(e)) <= client.env().now() =>
            {
                return Err(e.to_string().into());
            }
            Some(_) => {}
        }
        if !lines.is_empty() {
            let written =
                until(consumer.stay(), printer.write(lines)).await.expect("a member stays until it is done");
            if written.as_ref().is_err_and(|e| e.kind() == io::ErrorKind::BrokenPipe) {
                // If this fails, the next member reads more records again.
                let _ = commit_before(consumer, &records).await;
            }
            written?;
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
        let has_partitions = consumer.assignment().values().any(|indexes| !indexes.is_empty());
        if has_partitions && consumer.last_retriable_error().is_none() {
            asked_by = client.env().now() + SAID_AFTER;
        } else if asked_by <= client.env().now() {
            asked_by = client.env().now() + SAID_AFTER;
            // A group waits for ever for a topic that was deleted. A broker that cannot tell now is asked again.
            if let Ok(found) = selection.find(client).await {
                found?;
            }
        }
        if has_partitions {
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
            note(format_args!("waiting for partitions: {why}"));
        }
        if !consumer.is_in() || arguments.follow {
            continue;
        }
        if !has_partitions {
            if given_by <= client.env().now() {
                return Err(
                    "other members of the group have all partitions: stop them, or wait with --follow".into(),
                );
            }
            continue;
        }
        if ends.are_reached(client, consumer).await? {
            break;
        }
        held.look(is_idle && consumer.last_retriable_error().is_none(), client.env().now());
    }
    Ok(())
}
