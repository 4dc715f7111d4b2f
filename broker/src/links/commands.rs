//! Turns an `AlterLink` request into the controller's decision, wherever the controller is.

use ottla_client::{
    check,
    link::{
        Operation,
        settings::{FORCED, PARTIAL, SECURITY, check_change},
    },
};
use ottla_core::{
    collect::CollectTree,
    config::BrokerConfig,
    controller::{
        Refusal,
        link_changes::{LinkChange, LinkedPartition, SourceTopic, change_link},
        links::{LinkSettings, Unverified},
        refuse,
    },
    env::Env,
    errors::ErrorCode,
    types::{LeaderEpoch, Offset, PartitionIndex, Uuid},
};
use ottla_net::messages::{
    ApiKey,
    generated::alter_link::{
        AlterLinkRequest, AlterLinkResponse,
        request::{LinkPartition, LinkSetting, LinkTopic},
    },
};

use super::{credentials, link::Link};
use crate::{
    common::peers::ConnectionPurpose,
    controller::{Common, Controller},
};

const CHANGES_AT_ONCE: usize = 200;

/// Reads the settings of a request.
///
/// # Errors
/// A value is not text.
pub(crate) fn settings<'a>(
    given: impl Iterator<Item = (&'a str, &'a [u8])>,
) -> Result<LinkSettings, Refusal> {
    let setting = |(name, value): (&str, &[u8])| match str::from_utf8(value) {
        Ok(text) => Ok((name.to_owned(), text.into())),
        Err(_) => refuse(ErrorCode::InvalidConfig, format!("The value of {name} is not UTF-8.")),
    };
    given.map(setting).collect()
}

fn at(partition: &LinkPartition) -> LinkedPartition {
    LinkedPartition {
        topic: partition.topic.to_string(),
        index: PartitionIndex(partition.index),
        epoch: LeaderEpoch(partition.leader_epoch),
    }
}

fn change(request: &AlterLinkRequest, config: &BrokerConfig) -> Result<LinkChange, Refusal> {
    let settings = || settings(request.settings.iter().map(|setting| (&*setting.name, &*setting.value)));
    let topic = |topic: &LinkTopic| SourceTopic {
        name: topic.name.to_string(),
        id: topic.source_id,
        partitions: topic.partition_count.max(0),
        end_offsets: topic.end_offsets.clone(),
        configs: topic.configs.as_ref().map(|all| {
            all.iter().map(|config| (config.name.to_string(), config.value.to_string())).collect_tree()
        }),
    };
    let value = |bytes: &[u8]| Some(String::from_utf8_lossy(bytes.strip_prefix(b"=")?).into_owned());
    let changes =
        || request.settings.iter().map(|change| (change.name.to_string(), value(&change.value))).collect();
    let (topics, partitions) = (request.topics.iter(), request.partitions.iter());
    Ok(match Operation::from_code(request.operation) {
        Some(Operation::Create) => LinkChange::Create(settings()?, topics.map(topic).collect()),
        Some(Operation::Alter) => LinkChange::Alter(settings()?),
        Some(Operation::Follow) => LinkChange::Follow(topics.map(topic).collect()),
        Some(Operation::Promote) => LinkChange::Promote {
            topics: topics.map(|topic| (topic.name.to_string(), topic.end_offsets.clone())).collect(),
            keeps_searching: request.settings.iter().any(|setting| setting.name == PARTIAL),
            is_forced: request.settings.iter().any(|setting| setting.name == FORCED),
        },
        Some(Operation::Remove) => LinkChange::Remove,
        Some(Operation::Mark) => LinkChange::Mark(
            partitions
                .map(|p| (at(p), Some(p.reason.to_string()).filter(|reason| !reason.is_empty())))
                .collect(),
        ),
        Some(Operation::Resync) => {
            LinkChange::Resync(partitions.map(|p| (at(p), Offset(p.offset), p.truncates)).collect())
        }
        Some(Operation::MarkUnverified) => LinkChange::MarkUnverified(
            partitions.map(|p| (at(p), (!p.reason.is_empty()).then(|| Unverified::of(&p.reason)))).collect(),
        ),
        Some(Operation::CopyAgain) => LinkChange::CopyAgain(partitions.map(at).collect()),
        Some(Operation::NoteLineage) => LinkChange::NoteLineage(
            settings()?.into_iter().map(|(topic, lineage)| (topic, lineage.expose().to_owned())).collect(),
        ),
        Some(Operation::NoteEpochs) => {
            LinkChange::NoteEpochs(partitions.map(|p| (at(p), p.reason.to_string())).collect())
        }
        Some(Operation::NoteStop) => {
            LinkChange::NoteStop(partitions.map(|p| (at(p), p.reason.to_string())).collect())
        }
        Some(Operation::CopyAccess) => LinkChange::CopyAccess(changes()),
        Some(Operation::CopyGroupSettings) => LinkChange::CopyGroupSettings(changes(), config.clone().into()),
        _ => {
            return refuse(
                ErrorCode::InvalidRequest,
                format!("There is no operation {}.", request.operation),
            );
        }
    })
}

/// Has this node's controller decide.
///
/// # Errors
/// It refuses, or is not the active one.
pub(crate) async fn decide<E: Env>(
    env: &E,
    controller: &Controller<E>,
    request: &AlterLinkRequest,
) -> Result<(), Refusal> {
    let (link, config, defaults) = (&*request.link, controller.given_config(), controller.defaults());
    let requests = [request];
    let decided = controller.configure(&requests, false, |image, request| {
        let mut change = change(request, &config)?;
        if let (LinkChange::Alter(given), Some(stored)) = (&mut change, image.links().all().get(link)) {
            check_change(stored, given).or_else(|e| refuse(ErrorCode::InvalidConfig, e.to_string()))?;
            if credentials::can_seal_stored(image, &config, stored) {
                given.entry(SECURITY.to_owned()).or_insert_with(|| stored[SECURITY].clone());
            }
        }
        if let LinkChange::Create(given, _) | LinkChange::Alter(given) = &mut change {
            credentials::seal(&config, link, given, || env.random_u64())?;
        }
        change_link(image, link, &change, defaults, || Uuid::from_random(|| env.random_u64()), env.wall())
    });
    decided.await.remove(0)
}

/// Sends this broker's own request to the active controller.
///
/// # Errors
/// A sentence about its refusal or absence.
pub(super) async fn submit<E: Env>(common: &Common<E>, request: &AlterLinkRequest) -> Result<(), String> {
    let channel = &common.channel;
    if channel.quorum.controller.is_active() {
        let decided = decide(&common.env, &channel.local, request).await;
        return decided.map_err(|refusal| format!("{} [{}]", refusal.message, refusal.code));
    }
    let response = channel.ask(ApiKey::AlterLink, request, ConnectionPurpose::Links).await;
    response
        .and_then(|r: AlterLinkResponse| check(r.error_code, r.error_message.as_ref()))
        .map_err(|e| e.to_string())
}

/// Submits changes to keys. Each travels as `=` and its new value, or as nothing if it is removed.
///
/// # Errors
/// As [`submit`].
pub(super) async fn submit_changes<E: Env>(
    link: &Link<E>,
    operation: Operation,
    changes: &[(String, Option<String>)],
) -> Result<(), String> {
    let setting = |(key, value): &(String, Option<String>)| LinkSetting {
        name: key.as_str().into(),
        value: value.as_ref().map(|value| format!("={value}").into()).unwrap_or_default(),
    };
    for some in changes.chunks(CHANGES_AT_ONCE) {
        let settings = some.iter().map(setting).collect();
        submit(&link.common, &AlterLinkRequest { settings, ..operation.request(&link.name) }).await?;
    }
    Ok(())
}
