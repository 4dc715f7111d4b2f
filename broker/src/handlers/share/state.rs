//! The APIs of the share coordinator, which brokers send to each other: InitializeShareGroupState, ReadShareGroupState,
//! WriteShareGroupState, DeleteShareGroupState and ReadShareGroupStateSummary.
//!
//! A response has the entries of its request, in the same order.

use std::sync::Arc;

use ottla_core::{
    env::Env,
    errors::ErrorCode,
    share::{
        Refusal,
        state::{Reply, ShareKey, StateWrite},
    },
    types::{LeaderEpoch, PartitionId, PartitionIndex, Uuid},
};
use ottla_net::{
    messages::generated::{
        delete_share_group_state as delete, initialize_share_group_state as initialize,
        read_share_group_state as read, read_share_group_state_summary as summary,
        write_share_group_state as write,
    },
    wire::Str,
};

use crate::{
    broker::Broker,
    coordinators::share_state::{
        call::{Call, Outcome},
        shards::StateShards,
        wire::{Extras, WireBatch, decode_batches, decode_start, encode_batches, encode_start},
    },
    handlers::message,
};

/// The entries of a request or a response: each topic with its partitions.
type Entries<T> = Vec<(Uuid, Vec<(i32, T)>)>;

/// The parts of a broker that these handlers use.
pub(in crate::handlers) struct ShareStateApis<'a, E: Env> {
    shards: &'a StateShards<E>,
}

impl<'a, E: Env> ShareStateApis<'a, E> {
    pub(in crate::handlers) fn of(broker: &'a Broker<E>) -> Self {
        ShareStateApis { shards: &broker.share_states.shards }
    }

    pub(in crate::handlers) async fn initialize(
        &self,
        request: &initialize::InitializeShareGroupStateRequest,
    ) -> initialize::InitializeShareGroupStateResponse {
        let (mut entries, mut topics) = (Entries::new(), request.topics.iter().peekable());
        while let Some(topic) = topics.next() {
            // See `share_state::wire` for this entry.
            let extra = topics.next_if(|next| {
                next.topic_id == Uuid::ZERO && matches!(&next.partitions[..], [only] if 0 <= only.partition)
            });
            let leader_epoch = extra.map(|extra| LeaderEpoch(extra.partitions[0].partition));
            let calls = topic.partitions.iter().map(|asked| {
                let (state_epoch, start) = (asked.state_epoch, decode_start(asked.start_offset));
                (asked.partition, Ok(Call::Initialize { state_epoch, start, leader_epoch }))
            });
            entries.push((topic.topic_id, calls.collect()));
        }
        let mut results = Vec::new();
        for (topic_id, outcomes) in self.ask(&request.group_id, entries).await {
            let partitions = outcomes.into_iter().map(|(partition, outcome)| {
                let (error_code, error_message) = error(&outcome);
                initialize::response::PartitionResult { partition, error_code, error_message }
            });
            results.push(initialize::response::InitializeStateResult {
                topic_id,
                partitions: partitions.collect(),
            });
        }
        initialize::InitializeShareGroupStateResponse { results }
    }

    pub(in crate::handlers) async fn read(
        &self,
        request: &read::ReadShareGroupStateRequest,
    ) -> read::ReadShareGroupStateResponse {
        let mut entries = Entries::new();
        for topic in &request.topics {
            let calls = topic
                .partitions
                .iter()
                .map(|asked| (asked.partition, Ok(Call::Read(LeaderEpoch(asked.leader_epoch)))));
            entries.push((topic.topic_id, calls.collect()));
        }
        let mut results = Vec::new();
        for (topic_id, outcomes) in self.ask(&request.group_id, entries).await {
            let partitions = outcomes.into_iter().map(read_result).collect();
            results.push(read::response::ReadStateResult { topic_id, partitions });
        }
        read::ReadShareGroupStateResponse { results }
    }

    pub(in crate::handlers) async fn write(
        &self,
        request: &write::WriteShareGroupStateRequest,
    ) -> write::WriteShareGroupStateResponse {
        let mut entries = Entries::new();
        for topic in &request.topics {
            let calls = topic.partitions.iter().map(|asked| (asked.partition, write_call(asked)));
            entries.push((topic.topic_id, calls.collect()));
        }
        let mut results = Vec::new();
        for (topic_id, outcomes) in self.ask(&request.group_id, entries).await {
            let partitions = outcomes.into_iter().map(|(partition, outcome)| {
                let (error_code, error_message) = error(&outcome);
                write::response::PartitionResult { partition, error_code, error_message }
            });
            results.push(write::response::WriteStateResult { topic_id, partitions: partitions.collect() });
        }
        write::WriteShareGroupStateResponse { results }
    }

    pub(in crate::handlers) async fn delete(
        &self,
        request: &delete::DeleteShareGroupStateRequest,
    ) -> delete::DeleteShareGroupStateResponse {
        // See `share_state::wire` for the last entry.
        let (topics, below) = match &request.topics[..] {
            [topics @ .., last]
                if !topics.is_empty() && last.topic_id == Uuid::ZERO && last.partitions.len() == 1 =>
            {
                (topics, Some(last.partitions[0].partition))
            }
            topics => (topics, None),
        };
        let mut entries = Entries::new();
        for topic in topics {
            let calls = topic.partitions.iter().map(|asked| (asked.partition, Ok(Call::Delete { below })));
            entries.push((topic.topic_id, calls.collect()));
        }
        let mut results = Vec::new();
        for (topic_id, outcomes) in self.ask(&request.group_id, entries).await {
            let partitions = outcomes.into_iter().map(|(partition, outcome)| {
                let (error_code, error_message) = error(&outcome);
                delete::response::PartitionResult { partition, error_code, error_message }
            });
            results.push(delete::response::DeleteStateResult { topic_id, partitions: partitions.collect() });
        }
        delete::DeleteShareGroupStateResponse { results }
    }

    pub(in crate::handlers) async fn summarize(
        &self,
        request: &summary::ReadShareGroupStateSummaryRequest,
    ) -> summary::ReadShareGroupStateSummaryResponse {
        let mut entries = Entries::new();
        for topic in &request.topics {
            let calls = topic.partitions.iter().map(|asked| (asked.partition, Ok(Call::Summarize)));
            entries.push((topic.topic_id, calls.collect()));
        }
        let mut results = Vec::new();
        for (topic_id, outcomes) in self.ask(&request.group_id, entries).await {
            let partitions = outcomes.into_iter().map(summary_result).collect();
            results.push(summary::response::ReadStateSummaryResult { topic_id, partitions });
        }
        summary::ReadShareGroupStateSummaryResponse { results }
    }

    /// Handles the entries that are valid. As in Kafka, a request without a group or with an empty topic gets no entries.
    async fn ask(&self, group: &str, entries: Entries<Result<Call, Refusal>>) -> Entries<Outcome> {
        if group.is_empty() || entries.iter().any(|(_, partitions)| partitions.is_empty()) {
            return Entries::new();
        }
        let (group, mut calls, mut results) =
            (Arc::<str>::from(group), Vec::new(), Entries::<Outcome>::new());
        for (topic, partitions) in entries {
            let mut outcomes = Vec::with_capacity(partitions.len());
            for (index, call) in partitions {
                let partition = PartitionId { topic, index: PartitionIndex(index) };
                let negative = Refusal {
                    code: ErrorCode::InvalidRequest,
                    message: "The partition id cannot be a negative number.",
                };
                match if index < 0 { Err(negative) } else { call } {
                    Ok(call) => {
                        calls.push((ShareKey { group: group.clone(), partition }, call));
                        outcomes.push((index, Ok(Reply::Done)));
                    }
                    Err(refusal) => outcomes.push((index, Err(refusal))),
                }
            }
            results.push((topic, outcomes));
        }
        let replies = self.shards.ask(calls).await;
        let asked =
            results.iter_mut().flat_map(|(_, outcomes)| outcomes).filter(|(_, outcome)| outcome.is_ok());
        asked.zip(replies).for_each(|((_, outcome), reply)| *outcome = reply);
        results
    }
}

fn error(outcome: &Outcome) -> (i16, Option<Str>) {
    outcome.as_ref().err().map_or((0, None), |refusal| (refusal.code.code(), message(refusal.message)))
}

fn write_call(asked: &write::request::PartitionData) -> Result<Call, Refusal> {
    let wire = asked
        .state_batches
        .iter()
        .map(|b| (b.first_offset, b.last_offset, b.delivery_state, b.delivery_count));
    let (batches, Extras { skipped, truncate_to, history, totals, .. }) = decode_batches(wire)?;
    let (leader_epoch, start) = (LeaderEpoch(asked.leader_epoch), decode_start(asked.start_offset));
    let write =
        StateWrite { state_epoch: asked.state_epoch, leader_epoch, start, batches, skipped, truncate_to };
    Ok(Call::Write(write, history, totals))
}

fn read_result((partition, outcome): (i32, Outcome)) -> read::response::PartitionResult {
    let (error_code, error_message) = error(&outcome);
    let mut result =
        read::response::PartitionResult { partition, error_code, error_message, ..Default::default() };
    if let Ok(Reply::State(state, history, totals)) = outcome {
        let batch = |(first_offset, last_offset, delivery_state, delivery_count): WireBatch| {
            read::response::StateBatch { first_offset, last_offset, delivery_state, delivery_count }
        };
        let extras = Extras {
            skipped: state.skipped,
            writer_epoch: state.writer_epoch,
            truncate_to: None,
            history,
            totals,
        };
        result.state_epoch = state.state_epoch;
        result.start_offset = encode_start(state.start);
        result.state_batches = encode_batches(&state.batches, extras).map(batch).collect();
    }
    result
}

fn summary_result((partition, outcome): (i32, Outcome)) -> summary::response::PartitionResult {
    let (error_code, error_message) = error(&outcome);
    let mut result =
        summary::response::PartitionResult { partition, error_code, error_message, ..Default::default() };
    if let Ok(Reply::Summary(found)) = outcome {
        result.state_epoch = found.state_epoch;
        result.leader_epoch = found.leader_epoch.unwrap_or_default().0;
        result.start_offset = encode_start(found.start);
        result.delivery_complete_count =
            found.finished.map_or(-1, |count| count.try_into().unwrap_or(i32::MAX));
    }
    result
}
