//! An operator's changes of the topic: its creation and deletion, the deletion of records, and moves between directories.

use ottla_client::ErrorCode;
use ottla_net::messages::{
    ApiKey,
    generated::{
        alter_replica_log_dirs::{
            AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse,
            request::{AlterReplicaLogDir, AlterReplicaLogDirTopic},
        },
        create_topics::{
            CreateTopicsRequest, CreateTopicsResponse,
            request::{CreatableTopic, CreatableTopicConfig},
        },
        delete_records::{
            DeleteRecordsRequest, DeleteRecordsResponse,
            request::{DeleteRecordsPartition, DeleteRecordsTopic},
        },
        delete_topics::{DeleteTopicsRequest, DeleteTopicsResponse},
    },
};

use super::processes;
use crate::{
    Checked,
    checks::{converge, files::ReplicaFiles},
    expected::Expected,
    session::Session,
    shape::TOPIC,
    wire::{Call, TIMEOUT_MS, To},
};

pub(super) async fn create(session: &mut Session<'_>) -> Checked {
    processes::start_all(session);
    let shape = session.shape;
    let brokers = shape.brokers.clone().count();
    let has_brokers = |session: &mut Session<'_>| {
        let active = session.nodes.image().brokers().filter(|broker| broker.is_active()).count();
        if active == brokers {
            Ok(())
        } else {
            Err(format!("STUCK: {active} of {brokers} brokers are active"))
        }
    };
    session.eventually(has_brokers).await?;
    let config = |(name, value): (&String, &String)| CreatableTopicConfig {
        name: name.as_str().into(),
        value: Some(value.as_str().into()),
    };
    let topic = CreatableTopic {
        name: TOPIC.into(),
        num_partitions: shape.partitions,
        replication_factor: brokers as i16,
        assignments: Vec::new(),
        configs: shape.topic.iter().map(config).collect(),
    };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: TIMEOUT_MS, validate_only: false };
    let call = Call(ApiKey::CreateTopics, 7, request, |response: &CreateTopicsResponse| {
        response.topics[0].error_code
    });
    let reply = session.wire.ask(To::AnyBroker, &call).await?;
    // A broker repeats a request to the controller too.
    if reply.code != ErrorCode::TopicAlreadyExists || session.monitor.lock().struck == 0 {
        reply.expect(ErrorCode::None, "CreateTopics")?;
    }
    session.partitions = (0..shape.partitions).map(|index| Expected::new(index, shape)).collect();
    converge(session).await
}

pub(super) async fn delete(session: &mut Session<'_>) -> Checked {
    session.has_deleted = true;
    session.monitor.disrupt();
    let request =
        DeleteTopicsRequest { topic_names: vec![TOPIC.into()], timeout_ms: TIMEOUT_MS, ..Default::default() };
    let call = Call(ApiKey::DeleteTopics, 5, request, |response: &DeleteTopicsResponse| {
        let code = response.responses[0].error_code;
        if code == ErrorCode::UnknownTopicOrPartition.code() { 0 } else { code }
    });
    session.wire.succeed(To::AnyBroker, &call).await?;
    let is_gone = |session: &mut Session<'_>| match session.placement(0) {
        Some(_) => Err("NOT DONE: the topic still exists after its deletion".to_owned()),
        None => Ok(()),
    };
    session.eventually(is_gone).await
}

pub(super) async fn trim(session: &mut Session<'_>) -> Checked {
    let index = session.any_partition();
    let (start, end) = (session.expected(index).log.start(), session.expected(index).end());
    let offset = if session.one_in(8) { end + 1_000 } else { session.between(start, end + 2).min(end) };
    let partitions = vec![DeleteRecordsPartition { partition_index: index, offset }];
    let request = DeleteRecordsRequest {
        topics: vec![DeleteRecordsTopic { name: TOPIC.into(), partitions }],
        timeout_ms: TIMEOUT_MS,
    };
    let code = |response: &DeleteRecordsResponse| response.topics[0].partitions[0].error_code;
    let call = Call(ApiKey::DeleteRecords, 2, request, code);
    let reply = loop {
        let was_calm = session.wire.is_calm();
        let reply = session.wire.ask(To::SlowLeader(index), &call).await?;
        if offset > end {
            return reply.expect(ErrorCode::OffsetOutOfRange, "the deletion of future records").map(drop);
        }
        if reply.code != ErrorCode::OffsetOutOfRange || was_calm && session.wire.is_calm() {
            break reply.expect(ErrorCode::None, "DeleteRecords")?;
        }
        // A new leader's high watermark may be behind.
        converge(session).await?;
    };
    let start = reply.response.topics[0].partitions[0].low_watermark;
    let clock = session.clock();
    let expected = session.expected(index);
    expected.trimmed = expected.trimmed.max(offset);
    if start < offset {
        return Err(format!(
            "LOG-11: the deletion below offset {offset} is confirmed with the log start {start}"
        ));
    }
    expected.advance_start(reply.node, start, clock)
}

/// Asks a broker to move a replica to one of its directories. The move goes on beside the next operations, or is awaited.
pub(super) async fn move_replica(session: &mut Session<'_>) -> Checked {
    converge(session).await?;
    let (index, dir) = (session.any_partition(), session.pick(session.shape.dirs));
    let in_sync = session.placement(index).map(|placed| placed.in_sync).unwrap_or_default();
    let node = session.pick(&in_sync) as usize;
    let topics = vec![AlterReplicaLogDirTopic { name: TOPIC.into(), partitions: vec![index] }];
    let request = AlterReplicaLogDirsRequest {
        dirs: vec![AlterReplicaLogDir { path: format!("/{dir}").into(), topics }],
    };
    let code = |response: &AlterReplicaLogDirsResponse| response.results[0].partitions[0].error_code;
    session.monitor.disrupt();
    session.wire.may_be_moving = true;
    let disruptions = session.monitor.disruptions();
    session.wire.succeed(To::Node(node), &Call(ApiKey::AlterReplicaLogDirs, 2, request, code)).await?;
    let is_awaited = session.one_in(2);
    let has_moved = |session: &mut Session<'_>| {
        let name = &session.partitions[index as usize].name;
        let has_arrived =
            matches!(&ReplicaFiles::read(session, node, name)[..], [files] if files.disk.ends_with(dir));
        let is_excused = !is_awaited || session.monitor.disruptions() > disruptions;
        if has_arrived || is_excused {
            Ok(())
        } else {
            Err(format!("DIRS-4: node {node} does not move {name} to {dir}"))
        }
    };
    session.eventually(has_moved).await
}
