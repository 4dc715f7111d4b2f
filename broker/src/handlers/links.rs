//! AlterLink, DescribeLinks and ProbeLink, which are Ottla's own.

use std::time::Duration;

use ottla_client::{ClientError, link::settings::check_change};
use ottla_core::{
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
    links::{Links, commands, comparison::compare_range, source::Source},
    storage::replicas::ReplicaManager,
};

/// A probe ends before its client gives up, so that it can name the cause.
const PROBE_MAX: Duration = Duration::from_secs(25);

/// The parts of a broker that these APIs use.
pub(super) struct LinkApis<'a, E: Env> {
    env: &'a E,
    links: &'a Links<E>,
    controller: &'a Controller<E>,
    replicas: &'a ReplicaManager<E>,
}

impl<'a, E: Env> LinkApis<'a, E> {
    pub(super) fn of(broker: &'a Broker<E>) -> Self {
        LinkApis {
            env: &broker.env,
            links: &broker.links,
            controller: &broker.channel.here,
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

    async fn probe(&self, request: &ProbeLinkRequest) -> Result<ProbeLinkResponse, Refusal> {
        let image = self.replicas.image();
        let mut settings = image.links().all().get(&*request.link).cloned().unwrap_or_default();
        let given =
            commands::settings(request.settings.iter().map(|setting| (&*setting.name, &*setting.value)))?;
        check_change(&settings, &given).or_else(|e| refuse(ErrorCode::InvalidConfig, e.to_string()))?;
        settings.extend(given);
        let source = Source::open(self.env, &request.link, &settings)
            .or_else(|why| refuse(ErrorCode::InvalidConfig, why))?;
        let Some(topic) = &request.topic else {
            return Ok(ProbeLinkResponse {
                topics: list(&source).await?,
                error_message: None,
                ..Default::default()
            });
        };
        let index = PartitionIndex(request.index);
        let Some(partition) = self.replicas.find(topic, index) else {
            return refuse(self.replicas.absence(topic, index), "");
        };
        let is_linked = image
            .links()
            .topic(topic, partition.topic_id)
            .is_some_and(|entry| entry.link() == Some(&request.link));
        let compared =
            compare_range(&source, &partition, is_linked, Offset(request.offset), request.max_bytes).await;
        let comparison = compared.or_else(|(code, why)| refuse(code, why))?;
        Ok(ProbeLinkResponse { comparison, error_message: None, ..Default::default() })
    }
}

/// The selected topics with their configuration and end offsets.
async fn list<E: Env>(source: &Source<E>) -> Result<Vec<ProbedTopic>, Refusal> {
    let failed = |e: ClientError| Refusal { code: ErrorCode::InvalidConfig, message: source.explain(&e) };
    let (mut topics, missing) = source.topics().await.map_err(failed)?;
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
