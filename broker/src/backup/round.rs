//! Reads the positions of a restore point from all brokers, and checks that they belong together.

use std::{collections::BTreeMap, sync::Arc};

use futures_util::future::join_all;
use ottla_core::{
    controller::Image,
    env::Env,
    share::config::STATE_TOPIC,
    types::{NodeId, PartitionId, PartitionIndex},
};
use ottla_net::messages::{
    ApiKey,
    generated::collect_restore_point::{CollectRestorePointRequest, CollectRestorePointResponse},
};
use prost::Message as _;

use super::{
    member::{HOLD_MAX, Member, Step},
    point::Positions,
};
use crate::common::{
    peers::ConnectionPurpose,
    settings::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC},
};

/// The leader epochs of partitions.
type Epochs = BTreeMap<PartitionId, i32>;

/// Returns the positions, and the metadata that they agree with.
///
/// # Errors
/// The reason why there is no consistent set of positions now.
pub(super) async fn collect<E: Env>(member: &Member<E>) -> Result<(Positions, Arc<Image>), String> {
    let quorum = &member.common.channel.quorum;
    let image = quorum.image();
    // No commit should wait for a round that cannot succeed.
    if expected(&image, |name| image.topic(name).is_some_and(|topic| member.remote.uploads(topic)))?
        .is_empty()
    {
        return Ok((Positions::default(), image));
    }
    expected(&image, |name| [TRANSACTIONS_TOPIC, OFFSETS_TOPIC, STATE_TOPIC].contains(&name))?;
    // Followers are asked too: one of them may have replaced a leader that does not know it.
    let nodes: Vec<NodeId> =
        image.brokers().filter(|broker| !broker.is_fenced).map(|broker| broker.node).collect();
    let round = member.common.env.random_u64() as i64;
    let held = ask_all(member, &nodes, round, Step::Hold).await;
    let read = match &held {
        Ok(_) => ask_all(member, &nodes, round, Step::Read).await,
        Err(why) => Err(why.clone()),
    };
    let released = ask_all(member, &nodes, round, Step::Release).await;
    let (held, read, released) = (held?, read?, released?);

    let image = quorum.image();
    let transactions = expected(&image, |name| name == TRANSACTIONS_TOPIC)?;
    agree(&transactions, coordinators(&image, &held))?;
    agree(&transactions, coordinators(&image, &released))?;
    agree(
        &expected(&image, |name| name == OFFSETS_TOPIC || name == STATE_TOPIC)?,
        coordinators(&image, &read),
    )?;
    let mut positions = Positions::default();
    for response in &read {
        positions
            .merge(&response.positions[..])
            .map_err(|e| format!("a broker's positions cannot be read: {e}"))?;
    }
    let tiered =
        expected(&image, |name| image.topic(name).is_some_and(|topic| member.remote.uploads(topic)))?;
    agree(
        &tiered,
        positions.partitions.iter().map(|position| (position.id(), position.leader_epoch)).collect(),
    )
    .map_err(|why| format!("{why}, or the brokers differ in ottla.remote.backup.all.topics"))?;
    positions.unsaved_transactional =
        super::producers::unsaved_topics(std::mem::take(&mut positions.producers));
    Ok((positions, image))
}

async fn ask_all<E: Env>(
    member: &Member<E>,
    nodes: &[NodeId],
    round: i64,
    step: Step,
) -> Result<Vec<CollectRestorePointResponse>, String> {
    let request = CollectRestorePointRequest { round, step: step as i8 };
    let mut asked = Vec::new();
    for node in nodes {
        asked.push(ask(member, *node, &request));
    }
    join_all(asked).await.into_iter().collect()
}

async fn ask<E: Env>(
    member: &Member<E>,
    node: NodeId,
    request: &CollectRestorePointRequest,
) -> Result<CollectRestorePointResponse, String> {
    let channel = &member.common.channel;
    let response = match node == channel.node {
        true => member.step(request).await,
        false => {
            let (purpose, key) = (ConnectionPurpose::Backup, ApiKey::CollectRestorePoint);
            let asked = channel.ask_broker(node, purpose, key, request, 2 * HOLD_MAX);
            asked.await.map_err(|e| format!("broker {node}: {e}"))?
        }
    };
    ottla_client::check(response.error_code, None).map_err(|e| match &response.error_message {
        Some(why) => format!("broker {node}: {why}"),
        None => format!("broker {node}: {e}"),
    })?;
    Ok(response)
}

/// The leader epochs of the wanted topics' partitions. Fails if one has no leader.
fn expected(image: &Image, is_wanted: impl Fn(&str) -> bool) -> Result<Epochs, String> {
    let mut epochs = Epochs::new();
    for topic in image.topics().filter(|topic| is_wanted(topic.name.as_str())) {
        for (index, partition) in topic.indexed() {
            partition.leader.ok_or_else(|| format!("{}-{index} has no leader", topic.name))?;
            epochs.insert(PartitionId { topic: topic.id, index }, partition.leader_epoch.0);
        }
    }
    Ok(epochs)
}

fn coordinators(image: &Image, responses: &[CollectRestorePointResponse]) -> Vec<(PartitionId, i32)> {
    let led = responses.iter().flat_map(|response| &response.coordinators).map(|led| {
        let topic = image.topic(&led.topic).map(|topic| topic.id).unwrap_or_default();
        (PartitionId { topic, index: PartitionIndex(led.index) }, led.leader_epoch)
    });
    led.collect()
}

/// Checks that each partition was reported exactly once, in its current epoch.
fn agree(expected: &Epochs, mut reported: Vec<(PartitionId, i32)>) -> Result<(), String> {
    reported.sort_unstable();
    match reported.into_iter().eq(expected.iter().map(|(id, epoch)| (*id, *epoch))) {
        true => Ok(()),
        false => Err("leaders or topics changed while the partitions were read".into()),
    }
}
