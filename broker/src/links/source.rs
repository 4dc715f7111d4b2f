//! The cluster that a link follows.

use std::{net::IpAddr, time::Duration};

use ottla_client::{
    Client, ClientConfig, ClientError, Str,
    acl::AclFilter,
    check,
    link::settings::{
        self, ACLS, ADMIN_FILE, EXCLUDED_GROUPS, EXCLUDED_TOPICS, GROUPS, LIST_MAX_BYTES, QUOTAS,
        REPLICATION_FACTOR, RETURNED, SOURCE, TOPICS,
    },
    offsets::LATEST,
};
use ottla_core::{
    collect::CollectTree,
    controller::{link_access::SourceAccess, link_changes::SourceTopic, links::LinkSettings},
    env::Env,
    errors::ErrorCode,
    limits::PARTITIONS_MAX,
    link::{Selection, configs},
    quota::Selector,
    types::is_internal,
};

/// How long the source has for a response. It is shorter than a client's timeout, so that a client learns the cause.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(8);
/// How long a partition of the source may take to get a leader.
const LEADER_WITHIN: Duration = Duration::from_secs(5);
/// The most topics whose configuration one request asks for.
const CONFIGS_AT_ONCE: usize = 200;
/// The source of a setting that a topic has itself.
const DYNAMIC_TOPIC_CONFIG: i8 = 1;

pub(crate) struct Source<E: Env> {
    pub(crate) client: Client<E>,
    pub(crate) topics: Selection,
    pub(super) groups: Selection,
    pub(crate) copies_acls: bool,
    pub(super) copies_quotas: bool,
}

/// The groups that a link selects.
pub(super) struct SourceGroups {
    /// Those that commit offsets, in order.
    pub(super) names: Vec<String>,
    /// The share groups, in order.
    pub(super) shared: Vec<String>,
}

impl<E: Env> Source<E> {
    /// Reads the settings, without connecting.
    ///
    /// # Errors
    /// A sentence about an invalid setting. It has no secret.
    pub(crate) fn open(env: &E, link: &str, given: &LinkSettings) -> Result<Source<E>, String> {
        let get =
            |name: &str| given.get(name).map(|value| value.expose().trim()).filter(|value| !value.is_empty());
        if let Some(name) = [SOURCE, TOPICS, GROUPS, EXCLUDED_TOPICS, EXCLUDED_GROUPS, RETURNED, ADMIN_FILE]
            .into_iter()
            .find(|name| get(name).is_some_and(|list| LIST_MAX_BYTES < list.len()))
        {
            return Err(format!(
                "{name}: the list is longer than {LIST_MAX_BYTES} bytes: use a regular expression"
            ));
        }
        if get(REPLICATION_FACTOR).is_some_and(|factor| !matches!(factor.parse::<i16>(), Ok(1..))) {
            return Err(format!("{REPLICATION_FACTOR}: give a positive number"));
        }
        let flag =
            |name| get(name).map_or(Ok(false), str::parse).map_err(|_| format!("{name}: give true or false"));
        let config = ClientConfig {
            client_id: format!("ottla-link-{link}"),
            request_timeout: REQUEST_TIMEOUT,
            ..ClientConfig::new(get(SOURCE).unwrap_or_default())
        };
        config.check().map_err(|e| format!("the source: {e}"))?;
        Ok(Source {
            client: Client::secured(
                env.clone(),
                config,
                settings::security(given).map_err(|e| e.to_string())?,
            ),
            topics: Selection::new(get(TOPICS).ok_or("topics: name at least one")?)
                .and_then(|all| all.without(get(EXCLUDED_TOPICS).unwrap_or_default()))
                .and_then(|all| all.without(get(RETURNED).unwrap_or_default()))
                .map_err(|why| format!("topics: {why}"))?,
            groups: Selection::new(get(GROUPS).unwrap_or(".*"))
                .and_then(|all| all.without(get(EXCLUDED_GROUPS).unwrap_or_default()))
                .map_err(|why| format!("groups: {why}"))?,
            copies_acls: flag(ACLS)?,
            copies_quotas: flag(QUOTAS)?,
        })
    }

    /// Lists the selected groups of all protocols.
    ///
    /// # Errors
    /// A broker of the source does not respond.
    pub(super) async fn groups(&self) -> Result<SourceGroups, ClientError> {
        let (mut names, mut shared) = (Vec::new(), Vec::new());
        for group in self.client.list_groups().await?.iter().filter(|group| self.groups.has(&group.group_id))
        {
            let list = if group.protocol_type == "share" { &mut shared } else { &mut names };
            list.push(group.group_id.to_string());
        }
        // The source does not list a group that the link may not describe. Asking for it brings that to light.
        names.extend(self.groups.names().map(str::to_owned));
        names.sort();
        names.dedup();
        shared.sort();
        names.retain(|name| shared.binary_search(name).is_err());
        Ok(SourceGroups { names, shared })
    }

    /// Reads the ACLs and quotas, as far as the link copies them.
    ///
    /// # Errors
    /// A sentence: the source does not respond, or refuses.
    pub(crate) async fn access(&self) -> Result<SourceAccess, String> {
        let failed = |what: &str, operation: &str, e: ClientError| {
            let why = match e {
                ClientError::Broker(ErrorCode::ClusterAuthorizationFailed, _) => {
                    format!("the source denies access: allow {operation} on its cluster")
                }
                e => self.explain(&e),
            };
            format!("{what} are not copied: {why}. To do without, give --{}=false", what.to_lowercase())
        };
        let mut access = SourceAccess::default();
        if self.copies_acls {
            let acls = self.client.describe_acls(&AclFilter::default()).await;
            access.acls = Some(acls.map_err(|e| failed("ACLs", "Describe", e))?);
        }
        if self.copies_quotas {
            let mut quotas =
                self.client.list_quotas().await.map_err(|e| failed("quotas", "DescribeConfigs", e))?;
            // Kafka also takes host names, which match no client. `link compare` lists them.
            quotas.retain(
                |entity, _| !matches!(&entity.ip, Selector::Named(name) if name.parse::<IpAddr>().is_err()),
            );
            access.quotas = Some(quotas);
        }
        Ok(access)
    }

    /// Lists the selected topics without their configuration. Also returns a sentence for each named one that cannot be
    /// listed.
    ///
    /// # Errors
    /// The source does not respond.
    pub(crate) async fn topics(&self) -> Result<(Vec<SourceTopic>, Vec<(String, String)>), ClientError> {
        let names: Vec<&str> = self.topics.names().collect();
        let listed =
            self.client.describe_topics((!self.topics.has_patterns()).then_some(&names)).await?.topics;
        let (mut topics, mut missing) = (Vec::new(), Vec::new());
        for topic in &listed {
            let Some(name) = topic.name.as_deref().filter(|name| self.topics.has(name)) else { continue };
            match check(topic.error_code, None) {
                _ if is_internal(name) => {
                    missing.push((name.to_owned(), "an internal topic cannot be linked".into()))
                }
                Err(e) => missing.push((name.to_owned(), self.explain(&e))),
                Ok(()) => {
                    let partitions = topic.partitions.len().min(PARTITIONS_MAX) as i32;
                    topics.push(SourceTopic {
                        name: name.into(),
                        id: topic.topic_id,
                        partitions,
                        end_offsets: Vec::new(),
                        configs: None,
                    });
                }
            }
        }
        let unlisted = ClientError::Broker(ErrorCode::UnknownTopicOrPartition, String::new());
        let listed: std::collections::BTreeSet<&str> =
            listed.iter().filter_map(|topic| topic.name.as_deref()).collect_tree();
        missing.extend(
            names
                .iter()
                .filter(|name| !listed.contains(*name))
                .map(|name| ((*name).to_owned(), self.explain(&unlisted))),
        );
        Ok((topics, missing))
    }

    /// Looks up the configuration of topics. Returns a sentence for each that stays without.
    ///
    /// # Errors
    /// The source does not respond.
    pub(crate) async fn add_configs(&self, topics: &mut [SourceTopic]) -> Result<Vec<String>, ClientError> {
        let mut problems = Vec::new();
        for chunk in topics.chunks_mut(CONFIGS_AT_ONCE) {
            let names: Vec<&str> = chunk.iter().map(|topic| &*topic.name).collect();
            let results = self.client.configs_of_topics(&names).await?;
            for (topic, result) in chunk.iter_mut().zip(results) {
                match result {
                    Ok(all) => {
                        let given = all.iter().filter_map(|c| {
                            Some((&*c.name, c.value.as_deref()?, c.config_source == DYNAMIC_TOPIC_CONFIG))
                        });
                        topic.configs = Some(configs::copied(given));
                    }
                    Err(e) => {
                        problems.push(format!("the configuration of {}: {}", topic.name, self.explain(&e)))
                    }
                }
            }
        }
        Ok(problems)
    }

    /// Looks up the end offsets of topics.
    ///
    /// # Errors
    /// A partition has no leader that responds.
    pub(crate) async fn add_end_offsets(&self, topics: &mut [SourceTopic]) -> Result<(), ClientError> {
        let places = |topic: &SourceTopic| {
            let name = Str::from(&*topic.name);
            (0..topic.partitions).map(move |index| (name.clone(), index))
        };
        let all: Vec<_> = topics.iter().flat_map(places).collect();
        let ends = match self.client.retry_for(LEADER_WITHIN, || self.client.list_offsets(&all, LATEST)).await
        {
            Ok(ends) => ends,
            Err(error) => return Err(self.name_unavailable(&all).await.unwrap_or(error)),
        };
        topics
            .iter_mut()
            .for_each(|topic| topic.end_offsets = places(topic).map(|place| ends[&place]).collect());
        Ok(())
    }

    /// The error of the first of these partitions that has no leader, if the source responds.
    async fn name_unavailable(&self, places: &[(Str, i32)]) -> Option<ClientError> {
        let listed = self.client.describe_topics(None).await.ok()?;
        let has_leader = |leader: i32| listed.brokers.iter().any(|broker| broker.node_id == leader);
        let mut partitions = listed.topics.iter().flat_map(|topic| {
            let leaderless = topic.partitions.iter().filter(|partition| !has_leader(partition.leader_id));
            leaderless.filter_map(|partition| Some((topic.name.clone()?, partition.partition_index)))
        });
        let (topic, index) = partitions.find(|place| places.contains(place))?;
        let why = format!(
            "{topic}-{index} has no leader: bring it back, or leave the topic out with --exclude-topics"
        );
        Some(ClientError::Broker(ErrorCode::LeaderNotAvailable, why))
    }

    /// The code and the sentence for a client whose request has failed at the source.
    pub(super) fn refusal(&self, error: &ClientError) -> (ErrorCode, String) {
        (
            if error.is_retriable() { ErrorCode::NetworkException } else { ErrorCode::InvalidConfig },
            self.explain(error),
        )
    }

    /// Puts an error of the source into words, with its remedy.
    pub(crate) fn explain(&self, error: &ClientError) -> String {
        let address = self.client.config().bootstrap.join(",");
        let alter = if self.client.security().has_sasl() { "correct" } else { "give" };
        match error {
            ClientError::Connect(why) => format!(
                "the source {address} is unreachable: {why}. Check that it runs, and that every broker here can reach it"
            ),
            ClientError::Disconnected | ClientError::Timeout => {
                format!(
                    "the source {address} is unreachable ({error}): check that it runs, and that every broker here can reach it"
                )
            }
            ClientError::Broker(
                ErrorCode::SaslAuthenticationFailed | ErrorCode::UnsupportedSaslMechanism,
                _,
            ) => {
                format!(
                    "the source refuses the login ({error}): {alter} the credentials with --source-config"
                )
            }
            ClientError::Broker(
                ErrorCode::TopicAuthorizationFailed | ErrorCode::GroupAuthorizationFailed,
                _,
            ) => format!(
                "the source denies access ({error}): its ACLs must allow Read and DescribeConfigs on the topics, and Describe on the groups"
            ),
            ClientError::Broker(ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId, _) => {
                "the source has no such topic: check its name".into()
            }
            ClientError::Misuse(why) if why.contains("security.protocol") => {
                format!("the source {why}, in a file for --source-config")
            }
            other => format!("the source: {other}"),
        }
    }
}
