//! Reads as a member of a consumer group.

use std::{collections::BTreeMap, time::Duration};

use ottla_cli_common::{
    Failure, SAID_AFTER,
    terminal::{interruption, note},
    topics::{LEADER_WITHIN, offset_at},
};
use ottla_client::{
    Client, ClientError,
    consumer::Position,
    group::{GroupConfig, GroupConsumer, Protocol},
};
use ottla_core::{
    env::{Env, until},
    errors::ErrorCode,
};
use ottla_net::env::TokioEnv;

use super::{
    ConsumeArguments, HeldUp, arguments::GroupProtocol, format::Renderer, is_unread, patience_with,
    printer::Printer, selection::Selection,
};

/// How long a member waits for partitions: longer than the session of one that is lost (45 s).
const GIVEN_WITHIN: Duration = Duration::from_secs(60);

/// Records that a member prints before it commits them.
const PRINTED_AT_ONCE: usize = 500;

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
    let mut printer = Printer::new(false)?;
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
    let mut ends = (-1, BTreeMap::new());
    // The partitions of a member that was lost are free once its session is over.
    let (joined_by, given_by) = (client.env().now() + LEADER_WITHIN, client.env().now() + GIVEN_WITHIN);
    let (mut has_joined, mut said_by) = (false, Some(client.env().now() + SAID_AFTER));
    let mut troubled = (client.env().now() + SAID_AFTER, false);
    let (mut failed_by, mut asked_by) = (None, client.env().now() + SAID_AFTER);
    let mut held = HeldUp::new(arguments, client.env().now());
    while 0 < left && !is_unread() {
        let (mut lines, mut is_idle) = (Vec::new(), true);
        for record in
            consumer.poll_up_to(usize::try_from(left).unwrap_or(usize::MAX).min(PRINTED_AT_ONCE)).await?
        {
            is_idle = false;
            left -= u64::from(renderer.render(&mut lines, &record).await?);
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
        let assignment = consumer.assignment();
        let partitions: Vec<_> = assignment
            .iter()
            .flat_map(|(topic, all)| all.iter().map(|index| (topic.clone(), *index)))
            .collect();
        if !partitions.is_empty() && consumer.last_retriable_error().is_none() {
            asked_by = client.env().now() + SAID_AFTER;
        } else if asked_by <= client.env().now() {
            asked_by = client.env().now() + SAID_AFTER;
            // A group waits for ever for a topic that was deleted. A broker that cannot tell now is asked again.
            if let Ok(found) = selection.find(client).await {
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
            note(format_args!("waiting for partitions: {why}"));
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
        for place @ (topic, partition) in &partitions {
            // A partition without a leader has no position yet.
            let Some(at) = consumer.position(topic, *partition) else {
                is_read = false;
                continue;
            };
            let end = match ends.1.get(place) {
                Some(end) => *end,
                None => offset_at(client, topic, *partition, -1).await?,
            };
            ends.1.insert(place.clone(), end);
            is_read &= end <= at;
        }
        if is_read {
            break;
        }
        held.look(is_idle && consumer.last_retriable_error().is_none(), client.env().now());
    }
    Ok(())
}
