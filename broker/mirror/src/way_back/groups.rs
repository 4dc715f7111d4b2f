//! The groups on the way back. The flow's translation lets a group read some records again, so the last step finds its exact place.

use ottla_base::{collect::CollectTree, env::Env};
use ottla_client::{
    Client, ClientError, ErrorCode,
    batches::Place,
    consumer::{Consumer, ConsumerConfig, ConsumerRecord, Position},
    group_admin::{Offsets, OffsetsWithMetadata},
    link::survey::Survey,
    offsets::LATEST,
};

use super::{RETRY_FOR, selection::Selection};
use crate::{flow::Flow, formats::Fork, lane::positions::Stored};

/// Names a group that still reads a returning topic, or a queue that has jobs left there.
pub(super) async fn unfinished<E: Env>(
    client: &Client<E>,
    selection: &Selection,
    survey: &Survey,
) -> Result<Option<String>, ClientError> {
    let returns = |topic: &String| selection.topics.returning.contains(topic);
    for (name, group) in survey.groups.iter().filter(|(name, _)| selection.groups.returning.contains(*name)) {
        if let Some(topic) = group.active_in.iter().find(|topic| returns(topic)) {
            return Ok(Some(format!("the group {name} still reads {topic}: stop its members")));
        }
        if group.is_share
            && let Some(((topic, _), _)) = client
                .share_offsets(name)
                .await?
                .iter()
                .find(|((topic, _), at)| returns(topic) && at.lag != Some(0))
        {
            return Ok(Some(format!(
                "the share group {name} has unfinished jobs in {topic}, and Kafka cannot be told which: let it finish them, or add it to the link's --exclude-groups"
            )));
        }
    }
    Ok(None)
}

/// Moves each group in the link's source to the first record that it has not read here. Returns the groups, and notes about those
/// that may read records again. A group is never moved back.
pub(super) async fn place_exactly<E: Env>(
    flow: &Flow<E>,
    selection: &Selection,
) -> Result<(Vec<String>, Vec<String>), ClientError> {
    let (here, source) = (&flow.source, &flow.target);
    let forks = Stored::forks(flow).await?;
    let (mut groups, mut notes) = (Vec::new(), Vec::new());
    let listed = here.retry_for(RETRY_FOR, || here.list_groups()).await?;
    for group in listed {
        let (name, is_share) = (&*group.group_id, group.protocol_type == "share");
        let mut ours = match is_share {
            true => here
                .share_offsets(name)
                .await?
                .into_keys()
                .map(|place| (place, (i64::MAX, "".into())))
                .collect_tree(),
            false => here.committed_with_metadata(name, true).await?,
        };
        let follows = |topic: &String| !is_share && selection.following.contains(topic);
        let returns = ours.keys().any(|(topic, _)| selection.topics.returning.contains(topic));
        ours.retain(|(topic, _), _| selection.topics.returning.contains(topic) || follows(topic));
        if !returns {
            continue;
        } else if !selection.groups.returning.contains(name) {
            notes.push(format!("the group {name} has not returned, because the link does not select it"));
            continue;
        }
        groups.push(name.to_owned());
        let theirs = if is_share { Offsets::new() } else { source.committed(name).await? };
        let mut due = OffsetsWithMetadata::new();
        for (key, (offset, metadata)) in ours {
            let place: Place = (key.0.as_str().into(), key.1);
            let (Fork { common_end, own_end }, present) =
                (forks.get(&place).copied().unwrap_or_default(), theirs.get(&key).copied());
            if follows(&key.0) {
                due.extend((present < Some(offset)).then_some((key, (offset, metadata))));
                continue;
            } else if offset <= common_end {
                continue;
            } else if common_end < own_end && present.is_none_or(|present| present < own_end) {
                notes.push(format!(
                    "the source has records in {}-{} that were never copied here, so {name} resumes before them, and reads later ones again",
                    key.0, key.1
                ));
                continue;
            }
            let exact = match find(here, &place, offset, None).await? {
                None => Some(source.list_offset(&key.0, key.1, LATEST).await?),
                Some(unread) => find(source, &place, present.unwrap_or(own_end), Some(&unread))
                    .await?
                    .map(|copy| copy.offset),
            };
            due.extend(exact.filter(|exact| present < Some(*exact)).map(|exact| (key, (exact, metadata))));
        }
        let committed = match is_share {
            _ if due.is_empty() => Ok(()),
            true => {
                source
                    .alter_share_offsets(
                        name,
                        &due.into_iter().map(|(key, (offset, _))| (key, offset)).collect_tree(),
                    )
                    .await
            }
            false => source.retry_for(RETRY_FOR, || source.commit_with_metadata(name, &due)).await,
        };
        match committed {
            Err(ClientError::Broker(ErrorCode::UnknownMemberId | ErrorCode::NonEmptyGroup, _)) => {
                notes.push(format!("the group {name} has members in the source, so it keeps its offsets there, and may read records again"))
            }
            committed => committed?,
        }
    }
    Ok((groups, notes))
}

/// Gives the groups in the link's source their own settings. Returns notes about those that it refuses.
pub(super) async fn copy_settings<E: Env>(flow: &Flow<E>, groups: &[String]) -> Vec<String> {
    let survey = Survey::of_groups(&flow.source, true).await;
    let mut notes = Vec::from_iter(
        survey.unknown.iter().map(|(part, why)| format!("the {part} have not returned: {why}")),
    );
    for (name, group) in survey.groups.iter().filter(|(name, _)| groups.contains(name)) {
        for (setting, value) in &group.settings {
            if let Err(error) = flow.target.alter_group_configs(name, &[(setting, Some(value))]).await {
                notes.push(format!("the group {name} lacks {setting}={value} in the source: {error}"));
            }
        }
    }
    notes
}

/// Returns the first committed record from an offset on, or the first that is a copy of `original`.
async fn find<E: Env>(
    client: &Client<E>,
    (topic, index): &Place,
    from: i64,
    original: Option<&ConsumerRecord>,
) -> Result<Option<ConsumerRecord>, ClientError> {
    let end = client.list_offset(topic, *index, LATEST).await?;
    if from >= end {
        return Ok(None);
    }
    let start = client.list_offset(topic, *index, ottla_client::offsets::EARLIEST).await?;
    let mut consumer = Consumer::new(client.clone(), ConsumerConfig::default());
    consumer.assign(topic, *index, Position::Offset(from.max(start))).await?;
    let is_wanted = |record: &ConsumerRecord| {
        original.is_none_or(|one| {
            (one.timestamp, &one.key, &one.value, &one.headers)
                == (record.timestamp, &record.key, &record.value, &record.headers)
        })
    };
    let (env, mut progress) = (client.env(), (from, client.env().now()));
    while let Some(position) = consumer.position(topic, *index).filter(|position| *position < end) {
        if position > progress.0 {
            progress = (position, env.now());
        } else if env.now().since(progress.1) > RETRY_FOR {
            return Err(ClientError::Timeout);
        }
        if let Some(found) = consumer.poll().await?.into_iter().find(is_wanted) {
            return Ok(Some(found));
        }
    }
    Ok(None)
}
