//! Manages links, by which an Ottla cluster follows topics of another cluster with the same offsets.
//!
//! The brokers store and run a link. Only they have the credentials for its source, so these calls talk to them alone.

mod comparison;
mod inquiry;
mod origin;
mod promotion;
pub mod settings;
mod source_epochs;
mod status;
pub mod survey;

use std::time::Duration;

use bytes::Bytes;
use ottla_base::{env::Env, errors::ErrorCode};
use ottla_net::messages::{
    ApiKey,
    generated::{
        alter_link::{
            AlterLinkRequest, AlterLinkResponse,
            request::{LinkSetting, LinkTopic, LinkTopicConfig},
        },
        describe_links::DescribeLinksRequest,
        probe_link::{ProbeLinkRequest, ProbeLinkResponse, request::ProbeSetting, response::ProbedTopic},
    },
};

pub(crate) use self::origin::Copied;
use self::settings::Settings;
pub use self::{
    comparison::{ResyncPlan, Verification},
    inquiry::{Details, Inquiry, KeyReport, PartitionProgress},
    origin::Origin,
    promotion::{Check, Promotion},
    source_epochs::SourceEpochs,
    status::{LinkStatus, State, lag},
};
use crate::{Client, ClientError, TokioEnv, check};

/// How long calls wait for a leader, or for the brokers to learn of a change.
const PATIENCE: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(100);

/// What an `AlterLink` request does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Operation {
    /// Creates the link and its first topics.
    Create = 0,
    /// Changes settings.
    Alter = 1,
    /// Makes topics writable.
    Promote = 2,
    /// Ends the link.
    Remove = 3,
    /// Lets stopped partitions follow again.
    Resync = 4,
    /// From a broker: creates or updates topics as the source has them.
    Follow = 5,
    /// From a broker: records that partitions have stopped, or match the source again.
    Mark = 6,
    /// From a broker: records that the keys of partitions have to be compared with the source's, or have been.
    MarkUnverified = 7,
    /// From a broker: truncates partitions that have missed deletions, so that they are copied again.
    CopyAgain = 8,
    /// From a broker: creates, changes and removes ACLs and quotas as the source has them.
    CopyAccess = 9,
    /// From a broker: stores the [lineage](Origin::lineage) of the source's topics, each as a setting with the topic's name.
    NoteLineage = 10,
    /// From a broker: changes settings of share groups as the source has them.
    CopyGroupSettings = 11,
    /// From a broker: stores the [`SourceEpochs`] of partitions, each as its reason.
    NoteEpochs = 12,
    /// From a broker: stores why partitions wait for an operator. An empty reason removes that.
    NoteStop = 13,
}

impl Operation {
    /// The operation with this number.
    pub fn from_code(code: i8) -> Option<Operation> {
        use Operation::*;
        [
            Create,
            Alter,
            Promote,
            Remove,
            Resync,
            Follow,
            Mark,
            MarkUnverified,
            CopyAgain,
            CopyAccess,
            NoteLineage,
            CopyGroupSettings,
            NoteEpochs,
            NoteStop,
        ]
        .into_iter()
        .find(|operation| *operation as i8 == code)
    }

    /// A request without settings, topics or partitions.
    pub fn request(self, link: &str) -> AlterLinkRequest {
        AlterLinkRequest { link: link.into(), operation: self as i8, ..Default::default() }
    }
}

/// A link into the cluster of a client.
#[derive(Clone, Debug)]
pub struct Link<E: Env = TokioEnv> {
    client: Client<E>,
    name: String,
    keeps_grants: bool,
}

fn values(settings: &Settings) -> impl Iterator<Item = (crate::Str, Bytes)> {
    settings
        .iter()
        .map(|(name, value)| (name.as_str().into(), Bytes::copy_from_slice(value.expose().as_bytes())))
}

impl<E: Env> Link<E> {
    /// Refers to the link with this name, which need not exist yet.
    pub fn new(client: Client<E>, name: &str) -> Link<E> {
        Link { client, name: name.into(), keeps_grants: false }
    }

    /// Lets a promotion that fails back go on although this cluster has grants or users that the source lacks.
    #[must_use]
    pub fn keeping_grants(self, keeps_grants: bool) -> Link<E> {
        Link { keeps_grants, ..self }
    }

    /// Creates the link and the topics that it selects now, and returns their names. A topic that exists here already becomes
    /// read-only and continues where it ends, provided that its records are the source's.
    ///
    /// # Errors
    /// A broker cannot use the source, a topic here has other records, or the controller refuses.
    pub async fn create(&self, settings: &Settings) -> Result<Vec<String>, ClientError> {
        let topics = self.source_topics(settings).await?;
        self.check_copies_access(settings).await?;
        let here = self.client.describe_topics(None).await?;
        for broker in &here.brokers {
            // A broker of an earlier release would accept writes to the linked topics.
            if let Ok(connection) = self.client.connect(&format!("{}:{}", broker.host, broker.port)).await {
                connection.version(ApiKey::AlterLink)?;
            }
        }
        let taken = self.client.links().await?;
        for topic in &topics {
            let is_taken = taken.iter().any(|link| link.partitions.contains_key(&(topic.name.clone(), 0)));
            if let Some(own) =
                here.topics.iter().find(|own| own.name.as_ref() == Some(&topic.name)).filter(|_| !is_taken)
            {
                self.check_related(
                    settings,
                    &topic.name,
                    own.partitions.len().min(topic.end_offsets.len()) as i32,
                )
                .await?;
            }
        }
        let names = topics.iter().map(|topic| topic.name.to_string()).collect();
        let topic = |topic: ProbedTopic| LinkTopic {
            name: topic.name,
            source_id: topic.id,
            partition_count: topic.end_offsets.len() as i32,
            end_offsets: topic.end_offsets,
            configs: Some(
                topic
                    .configs
                    .into_iter()
                    .map(|config| LinkTopicConfig { name: config.name, value: config.value })
                    .collect(),
            ),
        };
        let request = self.with_settings(Operation::Create, settings);
        self.send(&AlterLinkRequest { topics: topics.into_iter().map(topic).collect(), ..request })
            .await
            .map(|()| names)
    }

    /// Changes some settings, once a broker has reached the source with them.
    ///
    /// # Errors
    /// The source cannot be used so, or there is no such link.
    pub async fn alter(&self, settings: &Settings) -> Result<(), ClientError> {
        self.status().await?;
        self.source_topics(settings).await?;
        self.check_copies_access(settings).await?;
        self.send(&self.with_settings(Operation::Alter, settings)).await
    }

    /// Refuses to copy ACLs or quotas while a broker of 0.2.0 would ignore that.
    async fn check_copies_access(&self, given: &Settings) -> Result<(), ClientError> {
        let is_set = |name: &&str| given.get(*name).is_some_and(|value| value.expose().trim() == "true");
        let Some(name) = [settings::ACLS, settings::QUOTAS].into_iter().find(is_set) else { return Ok(()) };
        for broker in self.client.describe_topics(Some(&[])).await?.brokers {
            let Ok(connection) = self.client.connect(&format!("{}:{}", broker.host, broker.port)).await
            else {
                continue;
            };
            let response: ProbeLinkResponse =
                connection.call(ApiKey::ProbeLink, &Inquiry::Details.request(&self.name)).await?;
            if response.topics.is_empty() {
                return Err(ClientError::Misuse(format!(
                    "broker {} cannot copy {name}: upgrade it to 0.3.0 first",
                    broker.node_id
                )));
            }
        }
        Ok(())
    }

    /// Has a broker survey the source, with the details of the topics that the link has or selects.
    ///
    /// # Errors
    /// The source is unavailable, or the broker is older than 0.4.0.
    pub async fn survey_source(&self) -> Result<survey::Survey, ClientError> {
        let response: ProbeLinkResponse =
            self.client.call(ApiKey::ProbeLink, &Inquiry::Survey.request(&self.name)).await?;
        match check(response.error_code, response.error_message.as_ref()) {
            Err(ClientError::Broker(ErrorCode::InvalidConfig, why)) => Err(ClientError::Misuse(why)),
            checked => {
                checked.and_then(|()| survey::Survey::decode(&response.survey).ok_or(ClientError::Decode))
            }
        }
    }

    /// Stores the setting [`RETURNED`](settings::RETURNED). Unlike [`alter`](Self::alter), it does not need the link's login.
    ///
    /// # Errors
    /// There is no such link, or the list is too long.
    pub async fn note_returned(&self, topics: &str) -> Result<(), ClientError> {
        if topics.len() > settings::LIST_MAX_BYTES {
            return Err(ClientError::Misuse(
                "too many topics were created after the promotion: leave some out with --exclude-topics"
                    .into(),
            ));
        }
        self.send(&self.with_settings(Operation::Alter, &[(settings::RETURNED.into(), topics.into())].into()))
            .await
    }

    /// Stores the setting [`SWITCHED_BACK`](settings::SWITCHED_BACK). A list that is too long stands for all topics.
    ///
    /// # Errors
    /// There is no such link.
    pub async fn note_switched_back(&self, topics: &str) -> Result<(), ClientError> {
        let topics = if topics.len() > settings::LIST_MAX_BYTES { ".*" } else { topics };
        self.send(
            &self.with_settings(Operation::Alter, &[(settings::SWITCHED_BACK.into(), topics.into())].into()),
        )
        .await
    }

    /// Ends the link. Topics that still follow become writable with the records that they have.
    ///
    /// # Errors
    /// There is no such link, or no controller.
    pub async fn remove(&self) -> Result<(), ClientError> {
        self.send(&Operation::Remove.request(&self.name)).await
    }

    /// Describes the link.
    ///
    /// # Errors
    /// There is no such link, or no broker responds.
    pub async fn status(&self) -> Result<LinkStatus, ClientError> {
        self.describe(false).await
    }

    /// Has the link copy new topics, offsets, ACLs and quotas now, and describes it.
    ///
    /// # Errors
    /// Fails like [`status`](Self::status).
    pub async fn refresh(&self) -> Result<LinkStatus, ClientError> {
        self.describe(true).await
    }

    async fn describe(&self, copies_groups: bool) -> Result<LinkStatus, ClientError> {
        let request = DescribeLinksRequest { link: Some(self.name.as_str().into()), copies_groups };
        let missing = || {
            ClientError::Broker(
                ErrorCode::ResourceNotFound,
                format!("there is no link {}: see `ottla link status`", self.name),
            )
        };
        self.client.describe_links(&request).await?.pop().ok_or_else(missing)
    }

    /// Waits a few seconds for a status that `is_reached` accepts, as after a change. Returns the last status either way.
    ///
    /// # Errors
    /// Fails like [`status`](Self::status).
    pub async fn wait_for(
        &self,
        is_reached: impl Fn(&LinkStatus) -> bool,
    ) -> Result<LinkStatus, ClientError> {
        let env = self.client.env();
        let deadline = env.now() + PATIENCE;
        loop {
            let status = self.status().await;
            if status.as_ref().is_ok_and(&is_reached) || deadline < env.now() {
                return status;
            }
            env.sleep(PAUSE).await;
        }
    }

    fn with_settings(&self, operation: Operation, settings: &Settings) -> AlterLinkRequest {
        let settings = values(settings).map(|(name, value)| LinkSetting { name, value }).collect();
        AlterLinkRequest { settings, ..operation.request(&self.name) }
    }

    async fn send(&self, request: &AlterLinkRequest) -> Result<(), ClientError> {
        let response: AlterLinkResponse = self.client.call(ApiKey::AlterLink, request).await?;
        check(response.error_code, response.error_message.as_ref())
    }

    fn probe(&self, settings: &Settings) -> ProbeLinkRequest {
        let settings = values(settings).map(|(name, value)| ProbeSetting { name, value }).collect();
        ProbeLinkRequest { link: self.name.as_str().into(), settings, topic: None, ..Default::default() }
    }

    /// The selected topics as the source has them now.
    async fn source_topics(&self, settings: &Settings) -> Result<Vec<ProbedTopic>, ClientError> {
        let response: ProbeLinkResponse = self.client.call(ApiKey::ProbeLink, &self.probe(settings)).await?;
        match check(response.error_code, response.error_message.as_ref()) {
            // The code would add nothing to the broker's sentence.
            Err(ClientError::Broker(ErrorCode::InvalidConfig, why)) => Err(ClientError::Misuse(why)),
            checked => checked.map(|()| response.topics),
        }
    }
}
