//! Calls as requests of the keys 83 to 87. Each call is one topic entry with one partition, and the response keeps the order.
//!
//! Some values of Ottla's own have no field in Kafka's messages, and travel as entries that Kafka never sends:
//!
//! - Each of the [`Extras`] is a state batch with a delivery state from 100 on, and its value in both offsets.
//! - An entry of the epoch history looks like the writer's epoch, with its start as the last offset and a delivery count of 1.
//!   The entries come before the writer's epoch, so a node that does not know them ends up with the right value.
//! - Likewise, the totals come before the count of skipped offsets, and look like it with a delivery count of 1.
//! - The state epoch that limits a deletion is the partition of a last topic entry, whose id is zero.
//! - The leader epoch of an initialization is the partition of a topic entry behind it, whose id is zero.

use std::time::Duration;

use ottla_client::ClientError;
use ottla_core::share::state::Totals;
use ottla_core::{
    env::Env,
    errors::ErrorCode,
    share::{
        Refusal,
        state::{DeliveryState, EpochHistory, Reply, ShareKey, StateBatch, StoredState, Summary},
    },
    types::{LeaderEpoch, NodeId, Offset, Uuid},
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            delete_share_group_state as delete, initialize_share_group_state as initialize,
            read_share_group_state as read, read_share_group_state_summary as summary,
            write_share_group_state as write,
        },
    },
    wire::{Message, Str},
};

use super::call::{Call, Outcome};
use crate::{common::peers::ConnectionPurpose, controller::Channel};

// The delivery states of the batches that carry the fields of `Extras`.
const SKIPPED: i8 = 100;
const WRITER_EPOCH: i8 = 101;
const TRUNCATE_TO: i8 = 102;
/// The delivery count that marks an entry of the epoch history or of the totals.
const LIST_ENTRY: i16 = 1;

/// A state batch as the protocol has it: first offset, last offset, state and delivery count.
pub(crate) type WireBatch = (i64, i64, i8, i16);

/// The fields of [`StoredState`] and of a write that Kafka's messages lack.
#[derive(Clone, Default)]
pub(crate) struct Extras {
    pub(crate) skipped: i64,
    pub(crate) writer_epoch: Option<LeaderEpoch>,
    pub(crate) truncate_to: Option<Offset>,
    pub(crate) history: EpochHistory,
    pub(crate) totals: Totals,
}

/// Returns the batches of a message.
pub(crate) fn encode_batches(batches: &[StateBatch], extras: Extras) -> impl Iterator<Item = WireBatch> {
    let Extras { skipped, writer_epoch, truncate_to, history, totals } = extras;
    let history: Vec<_> = history
        .entries()
        .iter()
        .map(|(epoch, start)| (i64::from(epoch.0), start.0, WRITER_EPOCH, LIST_ENTRY))
        .collect();
    let own = [
        (SKIPPED, Some(skipped).filter(|count| *count != 0 || totals != Totals::default())),
        (WRITER_EPOCH, writer_epoch.map(|epoch| i64::from(epoch.0))),
        (TRUNCATE_TO, truncate_to.map(|offset| offset.0)),
    ];
    let own = own.into_iter().filter_map(|(state, value)| value.map(|value| (value, value, state, 0)));
    batches
        .iter()
        .map(|batch| (batch.first.0, batch.last.0, batch.state as i8, batch.delivery_count))
        .chain(history)
        .chain(totals.values().map(|count| (count, count, SKIPPED, LIST_ENTRY)))
        .chain(own)
}

/// Reads the batches of a message.
///
/// # Errors
/// A batch has an unknown state.
pub(crate) fn decode_batches(
    wire: impl Iterator<Item = WireBatch>,
) -> Result<(Vec<StateBatch>, Extras), Refusal> {
    let (mut batches, mut history, mut extras) = (Vec::new(), Vec::new(), Extras::default());
    let mut totals = Vec::new();
    for (first, last, state, delivery_count) in wire {
        match (DeliveryState::of(state), state) {
            (Some(state), _) => {
                batches.push(StateBatch { first: Offset(first), last: Offset(last), state, delivery_count })
            }
            (None, SKIPPED) if delivery_count == LIST_ENTRY => totals.push(first),
            (None, SKIPPED) => extras.skipped = first,
            (None, WRITER_EPOCH) if delivery_count == LIST_ENTRY => {
                history.extend(i32::try_from(first).map(|epoch| (LeaderEpoch(epoch), Offset(last))));
            }
            (None, WRITER_EPOCH) => extras.writer_epoch = i32::try_from(first).ok().map(LeaderEpoch),
            (None, TRUNCATE_TO) => extras.truncate_to = Some(Offset(first)),
            (None, _) => {
                let message = "A state batch has an unknown delivery state: use 0 to 4.";
                return Err(Refusal { code: ErrorCode::InvalidRequest, message });
            }
        }
    }
    extras.history = history.into_iter().collect();
    extras.totals = extras.totals.raised_to(totals);
    Ok((batches, extras))
}

/// Returns a start offset as the protocol has it.
pub(crate) fn encode_start(start: Option<Offset>) -> i64 {
    start.map_or(-1, |start| start.0)
}

/// Reads a start offset.
pub(crate) fn decode_start(start: i64) -> Option<Offset> {
    (start != -1).then_some(Offset(start))
}

/// Whether two calls can be in one request.
pub(super) fn go_together((a, first): &(ShareKey, Call), (b, second): &(ShareKey, Call)) -> bool {
    a.group == b.group
        && match (first, second) {
            (Call::Delete { below: first }, Call::Delete { below: second }) => first == second,
            _ => std::mem::discriminant(first) == std::mem::discriminant(second),
        }
}

/// A connection to another broker's share coordinators.
pub(super) struct Line<'a, E: Env> {
    pub(super) channel: &'a Channel<E>,
    pub(super) node: NodeId,
    pub(super) number: u8,
    pub(super) within: Duration,
}

impl<E: Env> Line<'_, E> {
    /// Sends calls that [go together](go_together), and returns their outcomes.
    ///
    /// # Errors
    /// The broker does not respond.
    pub(super) async fn send(&self, calls: &[(ShareKey, Call)]) -> Result<Vec<Outcome>, ClientError> {
        let Some((key, first)) = calls.first() else { return Ok(Vec::new()) };
        let group_id = Str::from(&*key.group);
        let mut outcomes = Vec::with_capacity(calls.len());
        match first {
            Call::Initialize { .. } => {
                let topics = calls.iter().flat_map(initialize_entries).collect();
                let request = initialize::InitializeShareGroupStateRequest { group_id, topics };
                let response: initialize::InitializeShareGroupStateResponse =
                    self.ask(ApiKey::InitializeShareGroupState, &request).await?;
                let results = response.results.iter().flat_map(|topic| &topic.partitions);
                outcomes.extend(results.map(|result| check(result.error_code).map(|()| Reply::Done)));
            }
            Call::Read(_) => {
                let topics = calls.iter().filter_map(read_entry).collect();
                let request = read::ReadShareGroupStateRequest { group_id, topics };
                let response: read::ReadShareGroupStateResponse =
                    self.ask(ApiKey::ReadShareGroupState, &request).await?;
                outcomes.extend(response.results.iter().flat_map(|topic| &topic.partitions).map(state_of));
            }
            Call::Write(..) => {
                let topics = calls.iter().filter_map(write_entry).collect();
                let request = write::WriteShareGroupStateRequest { group_id, topics };
                let response: write::WriteShareGroupStateResponse =
                    self.ask(ApiKey::WriteShareGroupState, &request).await?;
                let results = response.results.iter().flat_map(|topic| &topic.partitions);
                outcomes.extend(results.map(|result| check(result.error_code).map(|()| Reply::Done)));
            }
            Call::Delete { below } => {
                let request =
                    delete::DeleteShareGroupStateRequest { group_id, topics: delete_entries(calls, *below) };
                let response: delete::DeleteShareGroupStateResponse =
                    self.ask(ApiKey::DeleteShareGroupState, &request).await?;
                let results = response.results.iter().flat_map(|topic| &topic.partitions);
                outcomes.extend(results.map(|result| check(result.error_code).map(|()| Reply::Done)));
            }
            Call::Summarize => {
                let topics = calls.iter().map(summary_entry).collect();
                let request = summary::ReadShareGroupStateSummaryRequest { group_id, topics };
                let response: summary::ReadShareGroupStateSummaryResponse =
                    self.ask(ApiKey::ReadShareGroupStateSummary, &request).await?;
                outcomes.extend(response.results.iter().flat_map(|topic| &topic.partitions).map(summary_of));
            }
        }
        Ok(outcomes)
    }

    async fn ask<Q: Message, A: Message>(&self, api: ApiKey, request: &Q) -> Result<A, ClientError> {
        self.channel
            .ask_broker(self.node, ConnectionPurpose::ShareState(self.number), api, request, self.within)
            .await
    }
}

fn check(code: i16) -> Result<(), Refusal> {
    match ErrorCode::from_code(code) {
        ErrorCode::None => Ok(()),
        code => Err(Refusal { code, message: "The share coordinator has refused the request." }),
    }
}

fn initialize_entries((key, call): &(ShareKey, Call)) -> Vec<initialize::request::InitializeStateData> {
    let Call::Initialize { state_epoch, start, leader_epoch } = *call else { return Vec::new() };
    let start_offset = encode_start(start);
    let entry = |(topic_id, partition): (Uuid, i32)| initialize::request::InitializeStateData {
        topic_id,
        partitions: vec![initialize::request::PartitionData { partition, state_epoch, start_offset }],
    };
    let epoch = leader_epoch.map(|epoch| (Uuid::ZERO, epoch.0));
    [(key.partition.topic, key.partition.index.0)].into_iter().chain(epoch).map(entry).collect()
}

fn read_entry((key, call): &(ShareKey, Call)) -> Option<read::request::ReadStateData> {
    let Call::Read(epoch) = call else { return None };
    let partitions =
        vec![read::request::PartitionData { partition: key.partition.index.0, leader_epoch: epoch.0 }];
    Some(read::request::ReadStateData { topic_id: key.partition.topic, partitions })
}

fn write_entry((key, call): &(ShareKey, Call)) -> Option<write::request::WriteStateData> {
    let Call::Write(changes, history, totals) = call else { return None };
    let extras = Extras {
        skipped: changes.skipped,
        truncate_to: changes.truncate_to,
        writer_epoch: None,
        history: history.clone(),
        totals: *totals,
    };
    let batch = |(first_offset, last_offset, delivery_state, delivery_count): WireBatch| {
        write::request::StateBatch { first_offset, last_offset, delivery_state, delivery_count }
    };
    let partitions = vec![write::request::PartitionData {
        partition: key.partition.index.0,
        state_epoch: changes.state_epoch,
        leader_epoch: changes.leader_epoch.0,
        start_offset: encode_start(changes.start),
        // The coordinator counts the finished records itself.
        delivery_complete_count: -1,
        state_batches: encode_batches(&changes.batches, extras).map(batch).collect(),
    }];
    Some(write::request::WriteStateData { topic_id: key.partition.topic, partitions })
}

fn delete_entries(calls: &[(ShareKey, Call)], below: Option<i32>) -> Vec<delete::request::DeleteStateData> {
    let partitions = calls.iter().map(|(key, _)| (key.partition.topic, key.partition.index.0));
    let entry = |(topic_id, partition): (Uuid, i32)| delete::request::DeleteStateData {
        topic_id,
        partitions: vec![delete::request::PartitionData { partition }],
    };
    partitions.chain(below.map(|epoch| (Uuid::ZERO, epoch))).map(entry).collect()
}

fn summary_entry((key, _): &(ShareKey, Call)) -> summary::request::ReadStateSummaryData {
    let partitions =
        vec![summary::request::PartitionData { partition: key.partition.index.0, leader_epoch: 0 }];
    summary::request::ReadStateSummaryData { topic_id: key.partition.topic, partitions }
}

fn state_of(result: &read::response::PartitionResult) -> Outcome {
    check(result.error_code)?;
    let wire = result
        .state_batches
        .iter()
        .map(|b| (b.first_offset, b.last_offset, b.delivery_state, b.delivery_count));
    let (batches, Extras { skipped, writer_epoch, history, totals, .. }) = decode_batches(wire)?;
    let start = decode_start(result.start_offset);
    let state = StoredState { state_epoch: result.state_epoch, start, batches, skipped, writer_epoch };
    Ok(Reply::State(state, history, totals))
}

/// The count of skipped offsets is not part of this response.
fn summary_of(result: &summary::response::PartitionResult) -> Outcome {
    check(result.error_code)?;
    Ok(Reply::Summary(Summary {
        state_epoch: result.state_epoch,
        leader_epoch: Some(LeaderEpoch(result.leader_epoch)),
        start: decode_start(result.start_offset),
        finished: (result.delivery_complete_count >= 0).then_some(i64::from(result.delivery_complete_count)),
        ..Summary::default()
    }))
}
