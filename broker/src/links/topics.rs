//! Gives a link's topics the partitions and configuration that they have in the source, and creates new ones.

use std::{sync::Arc, time::Duration};

use futures_util::future::join_all;
use ottla_client::{ClientError, link::Operation};
use ottla_core::{
    controller::link_changes::{Due, SourceTopic, due},
    env::Env,
};
use ottla_net::messages::generated::alter_link::{
    AlterLinkRequest,
    request::{LinkSetting, LinkTopic, LinkTopicConfig},
};

use super::{commands::submit, link::Link, source::Source};

const LOOK_EVERY: Duration = Duration::from_secs(5);
/// Configuration is large, so it is compared only at every so many looks.
const CONFIGS_EVERY: u32 = 6;
const LINEAGES_AT_ONCE: usize = 32;

pub(super) fn start<E: Env>(link: &Arc<Link<E>>) {
    let own = link.clone();
    link.spawn("link-topics", async move {
        let mut config_problems = Vec::new();
        for number in (0..CONFIGS_EVERY).cycle() {
            let with_configs = number == 0 || !config_problems.is_empty();
            round(&own, with_configs, &mut config_problems).await;
            own.common.env.next_tick(LOOK_EVERY).await;
        }
    });
}

/// Looks at the source's topics, if this broker is in charge.
pub(super) async fn round<E: Env>(link: &Link<E>, with_configs: bool, config_problems: &mut Vec<String>) {
    let image = link.common.replicas.image();
    let config = link.common.settings.latest().config.clone();
    if link.is_in_charge(&image) && super::credentials::can_seal_stored(&image, &config, &link.settings) {
        // The controller encrypts them with any change. A failure is tried again in the next round.
        let _ = submit(&link.common, &Operation::Alter.request(&link.name)).await;
    }
    Box::pin(super::late_writes::check(link)).await;
    let is_due = link.is_in_charge(&image) && !image.links().is_done(&link.name);
    let (Ok(source), true) = (&link.source, is_due) else { return link.report("topics", Vec::new()) };
    match look(link, source, with_configs, config_problems).await {
        Ok(problems) => link.report("topics", [problems, config_problems.clone()].concat()),
        // The source may be gone for good.
        Err(_) if image.links().is_promoted(&link.name) => {}
        Err(e) => return link.report("topics", vec![source.explain(&e)]),
    }
    // A failure is tried again in the next round.
    let _ = store_lineages(link, source).await;
}

/// Stores what the source's topics were copied from, so that a position from an earlier cluster is still recognized here.
async fn store_lineages<E: Env>(link: &Link<E>, source: &Source<E>) -> Result<(), String> {
    let image = link.common.replicas.image();
    let mut new =
        Vec::from_iter(link.following(&image).filter(|(_, entry)| entry.source_lineage().is_empty()));
    new.retain(|(topic, _)| !link.traced.lock().contains(&topic.id));
    for some in new.chunks(LINEAGES_AT_ONCE) {
        let mut calls = Vec::new();
        for (topic, _) in some {
            calls.push(source.client.topic_origin(topic.name.as_str()));
        }
        let mut settings = Vec::new();
        for ((topic, _), origin) in some.iter().zip(join_all(calls).await) {
            if let Some(origin) = origin.map_err(|e| e.to_string())? {
                settings
                    .push(LinkSetting { name: topic.name.as_str().into(), value: origin.lineage().into() });
            }
        }
        if !settings.is_empty() {
            submit(
                &link.common,
                &AlterLinkRequest { settings, ..Operation::NoteLineage.request(&link.name) },
            )
            .await?;
        }
        link.traced.lock().extend(some.iter().map(|(topic, _)| topic.id));
    }
    Ok(())
}

/// Returns the problems of single topics.
async fn look<E: Env>(
    link: &Link<E>,
    source: &Source<E>,
    with_configs: bool,
    config_problems: &mut Vec<String>,
) -> Result<Vec<String>, ClientError> {
    let (mut topics, missing) = source.topics().await?;
    let image = link.common.replicas.image();
    // A topic that exists here has been promoted, or its partitions report what is wrong.
    let unknown = missing
        .into_iter()
        .filter(|(name, _)| image.links().named(name).is_none_or(|entry| entry.link() != Some(&link.name)));
    let mut problems: Vec<String> = unknown.map(|(name, why)| format!("{name}: {why}")).collect();
    topics.retain(|topic| {
        let due =
            due(&image, &link.name, topic).inspect_err(|refusal| problems.push(refusal.message.clone()));
        due.is_ok_and(|due| with_configs || due != Due::Nothing)
    });
    *config_problems = source.add_configs(&mut topics).await?;
    // Without its configuration, a new topic could lose records to this cluster's default retention.
    topics.retain(|topic| match due(&image, &link.name, topic) {
        Ok(Due::Create) => topic.configs.is_some(),
        due => due == Ok(Due::Update),
    });
    // One at a time, so that a topic which the controller refuses holds up no other.
    for mut topic in topics {
        let name = topic.name.clone();
        if let Err(e) = source.add_end_offsets(std::slice::from_mut(&mut topic)).await {
            problems.push(format!("{name}: {}", source.explain(&e)));
            continue;
        }
        let request =
            AlterLinkRequest { topics: vec![on_the_wire(topic)], ..Operation::Follow.request(&link.name) };
        problems.extend(
            submit(&link.common, &request)
                .await
                .err()
                .map(|why| format!("{name} cannot be created or changed here: {why}")),
        );
    }
    Ok(problems)
}

fn on_the_wire(topic: SourceTopic) -> LinkTopic {
    let config = |(name, value): (String, String)| LinkTopicConfig { name: name.into(), value: value.into() };
    LinkTopic {
        name: topic.name.into(),
        source_id: topic.id,
        partition_count: topic.partitions,
        end_offsets: topic.end_offsets,
        configs: topic.configs.map(|configs| configs.into_iter().map(config).collect()),
    }
}
