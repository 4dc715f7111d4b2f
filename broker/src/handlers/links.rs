//! AlterLink, DescribeLinks and ProbeLink, which are Ottla's own.

use std::{sync::Arc, time::Duration};

use ottla_client::{
    ClientError,
    link::{
        Inquiry, KeyReport, Origin, PartitionProgress, SourceEpochs,
        settings::{ACLS, QUOTAS, SECURITY, check_change},
        survey::Survey,
    },
};
use ottla_core::{
    collect::CollectTree,
    controller::{Refusal, link_changes::SourceTopic, refuse},
    env::{Env, until},
    errors::ErrorCode,
    types::{Offset, PartitionIndex},
};
use ottla_net::messages::generated::{
    alter_link::{AlterLinkRequest, AlterLinkResponse},
    describe_links::{DescribeLinksRequest, DescribeLinksResponse},
    probe_link::{
        ProbeLinkRequest, ProbeLinkResponse,
        response::{ProbedConfig, ProbedTopic},
    },
};

use super::rules::Refusable;
use crate::{
    broker::Broker,
    controller::Controller,
    links::{Links, access, commands, comparison::compare_range, credentials, source::Source},
    remote::read::Reads,
    storage::replicas::ReplicaManager,
};

/// A probe ends before its client gives up, so that it can name the cause.
const PROBE_MAX: Duration = Duration::from_secs(25);

/// The parts of a broker that these APIs use.
pub(super) struct LinkApis<'a, E: Env> {
    env: &'a E,
    links: &'a Links<E>,
    reads: &'a Arc<Reads<E>>,
    controller: &'a Controller<E>,
    replicas: &'a ReplicaManager<E>,
}

impl<'a, E: Env> LinkApis<'a, E> {
    pub(super) fn of(broker: &'a Broker<E>) -> Self {
        LinkApis {
            env: &broker.env,
            links: &broker.links,
            reads: &broker.reads,
            controller: &broker.channel.local,
            replicas: &broker.replicas,
        }
    }

    pub(super) async fn alter_link(&self, request: &AlterLinkRequest) -> AlterLinkResponse {
        match commands::decide(self.env, self.controller, request).await {
            Ok(()) => AlterLinkResponse { error_message: None, ..Default::default() },
            Err(refusal) => request.refused(&refusal.into()),
        }
    }

    pub(super) async fn describe_links(&self, request: &DescribeLinksRequest) -> DescribeLinksResponse {
        let links = self.links.describe(request.link.as_deref(), request.copies_groups).await;
        DescribeLinksResponse { links, ..Default::default() }
    }

    pub(super) async fn probe_link(&self, request: &ProbeLinkRequest) -> ProbeLinkResponse {
        let late = || {
            refuse(
                ErrorCode::RequestTimedOut,
                "The source did not respond in time: check that every broker here can reach it.",
            )
        };
        let probed = until(self.env.sleep(PROBE_MAX), self.probe(request)).await;
        probed.unwrap_or_else(late).unwrap_or_else(|refusal| request.refused(&refusal.into()))
    }

    async fn answer(&self, link: &str, inquiry: Inquiry) -> Result<ProbeLinkResponse, Refusal> {
        match inquiry {
            Inquiry::Details => Ok(self.links.details(link).response()),
            Inquiry::Survey => {
                let (image, config) = (self.replicas.image(), self.controller.given_config());
                let invalid = |message| Refusal { code: ErrorCode::InvalidConfig, message };
                let stored = image.links().all().get(link).cloned().unwrap_or_default();
                let settings = credentials::open(&config, link, &stored).map_err(invalid)?;
                let source = Source::open(self.env, link, &settings).map_err(invalid)?;
                let is_wanted = |topic: &str| {
                    source.topics.has(topic)
                        || image.links().named(topic).is_some_and(|entry| entry.link() == Some(link))
                };
                let survey =
                    Survey::of(&source.client, &is_wanted).await.map_err(|e| invalid(source.explain(&e)))?;
                Ok(ProbeLinkResponse {
                    survey: survey.encode().into(),
                    error_message: None,
                    ..Default::default()
                })
            }
            Inquiry::Keys(place, number) => {
                Ok(KeyReport::response(self.links.compare_keys(link, place, number).await?.as_ref()))
            }
            Inquiry::Origin(name) => {
                let image = self.replicas.image();
                Ok(Origin::response(image.topic(&name).and_then(|topic| {
                    let entry = image.links().topic(&name, topic.id)?;
                    let ends =
                        topic.indexed().map(|(index, _)| entry.copied_end(index).map_or(-1, |end| end.0));
                    let epochs = topic
                        .indexed()
                        .map(|(index, _)| entry.last_copied_epoch(index).map_or(-1, |epoch| epoch.0));
                    Some(Origin {
                        source_id: entry.source_id(),
                        copied_ends: ends.collect(),
                        copied_epochs: epochs.collect(),
                        source_epochs: topic
                            .indexed()
                            .map(|(index, _)| SourceEpochs::parse(entry.source_epochs(index)))
                            .collect(),
                        is_forced: entry.is_forced(),
                        source_lineage: entry.source_lineage().into(),
                    })
                })))
            }
            Inquiry::Progress { group, topic } => {
                let progress = self.links.queues.progress(&self.replicas.image(), &group, &topic).await;
                progress.map(PartitionProgress::response).or_else(|code| refuse(code, ""))
            }
            _ => refuse(ErrorCode::InvalidRequest, "There is no such inquiry."),
        }
    }

    async fn probe(&self, request: &ProbeLinkRequest) -> Result<ProbeLinkResponse, Refusal> {
        if let Some(inquiry) = Inquiry::of(request) {
            return self.answer(&request.link, inquiry).await;
        }
        let (image, config) = (self.replicas.image(), self.controller.given_config());
        let invalid = |message| Refusal { code: ErrorCode::InvalidConfig, message };
        let mut stored = image.links().all().get(&*request.link).cloned().unwrap_or_default();
        let given =
            commands::settings(request.settings.iter().map(|setting| (&*setting.name, &*setting.value)))?;
        check_change(&stored, &given).map_err(|e| invalid(e.to_string()))?;
        // New credentials can replace those that cannot be decrypted.
        stored.retain(|name, _| name != SECURITY || !given.contains_key(SECURITY));
        let mut settings = credentials::open(&config, &request.link, &stored).map_err(invalid)?;
        let tests_access = [ACLS, QUOTAS].iter().any(|name| given.contains_key(*name));
        settings.extend(given);
        let source = Source::open(self.env, &request.link, &settings).map_err(invalid)?;
        let Some(topic) = &request.topic else {
            let is_promoted = |topic: &str| {
                image
                    .links()
                    .named(topic)
                    .is_some_and(|entry| entry.link() == Some(&request.link) && !entry.is_following())
            };
            let topics = list(&source, &is_promoted, request.settings.is_empty()).await?;
            if !image.links().all().contains_key(&*request.link) {
                Box::pin(refuse_loop(&source, &image, &topics)).await?;
            }
            if tests_access {
                access::check_authorizer(&config, &source).map_err(invalid)?;
                source.access().await.map_err(invalid)?;
            }
            return Ok(ProbeLinkResponse { topics, error_message: None, ..Default::default() });
        };
        let index = PartitionIndex(request.index);
        let Some(partition) = self.replicas.find(topic, index) else {
            return refuse(self.replicas.absence(topic, index), "");
        };
        let is_linked = image
            .links()
            .topic(topic, partition.topic_id)
            .is_some_and(|entry| entry.link() == Some(&request.link));
        let compared = compare_range(
            &source,
            self.reads,
            &partition,
            is_linked,
            Offset(request.offset),
            request.max_bytes,
        )
        .await;
        let mut comparison = compared.or_else(|(code, why)| refuse(code, why))?;
        // A copy that was promoted by force may have compacted away all that both had. The partition's leader finds the divergence.
        if !is_linked && comparison.differs_at >= 0 {
            let origin = source.client.topic_origin(topic).await.unwrap_or_default();
            if origin.is_some_and(|origin| origin.ancestor_ids().any(|id| id == partition.topic_id)) {
                comparison.differs_at = -1;
            }
        }
        Ok(ProbeLinkResponse { comparison, error_message: None, ..Default::default() })
    }
}

/// Refuses to follow a topic that follows this cluster's own. Neither cluster would take a write.
async fn refuse_loop<E: Env>(
    source: &Source<E>,
    image: &ottla_core::controller::Image,
    topics: &[ProbedTopic],
) -> Result<(), Refusal> {
    let own: std::collections::BTreeMap<_, _> =
        topics.iter().filter_map(|topic| Some((&*topic.name, image.topic(&topic.name)?.id))).collect_tree();
    if own.is_empty() {
        return Ok(());
    }
    // Kafka has no links, and the link's user may be unable to see them.
    let linked = source.client.topics_linked_from(&own).await.unwrap_or_default();
    match linked.iter().find(|topic| own.contains_key(&***topic)) {
        Some(topic) => refuse(
            ErrorCode::InvalidConfig,
            format!("The source's topic {topic} follows a link from this cluster: promote it there first."),
        ),
        None => Ok(()),
    }
}

/// The selected topics with their configuration and end offsets. The source need not have those that are promoted.
async fn list<E: Env>(
    source: &Source<E>,
    is_promoted: &(dyn Fn(&str) -> bool + Sync),
    hides_promoted: bool,
) -> Result<Vec<ProbedTopic>, Refusal> {
    let failed = |e: ClientError| Refusal { code: ErrorCode::InvalidConfig, message: source.explain(&e) };
    let (mut topics, mut missing) = source.topics().await.map_err(failed)?;
    missing.retain(|(name, _)| !is_promoted(name));
    topics.retain(|topic| !(hides_promoted && is_promoted(&topic.name)));
    let unconfigured = source.add_configs(&mut topics).await.map_err(failed)?;
    if let Some(why) =
        missing.into_iter().map(|(name, why)| format!("{name}: {why}")).chain(unconfigured).next()
    {
        return refuse(ErrorCode::InvalidConfig, why);
    }
    source.add_end_offsets(&mut topics).await.map_err(failed)?;
    let probed = |topic: SourceTopic| ProbedTopic {
        end_offsets: topic.end_offsets,
        id: topic.id,
        configs: topic
            .configs
            .into_iter()
            .flatten()
            .map(|(name, value)| ProbedConfig { name: name.into(), value: value.into() })
            .collect(),
        name: topic.name.into(),
    };
    Ok(topics.into_iter().map(probed).collect())
}
