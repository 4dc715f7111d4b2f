//! What a cluster has, as far as a switch to another one depends on it. A broker surveys a link's source, since only it has the
//! credentials.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::{join, join_all};
use ottla_base::{
    acl::{Acl, AclFilter, PatternType, ResourceType, WILDCARD},
    collect::CollectTree,
    env::Env,
    errors::ErrorCode,
    types::is_internal,
};
use ottla_net::messages::{
    ApiKey,
    generated::{
        describe_configs::{
            DescribeConfigsRequest, DescribeConfigsResponse, request::DescribeConfigsResource,
            response::DescribeConfigsResourceResult as Entry,
        },
        list_groups::response::ListedGroup,
    },
};

use crate::{Client, ClientError, Str, check, group_admin::Offsets, offsets::LATEST};

/// The broker setting that opens resources without ACLs to everybody.
pub const OPEN_BY_DEFAULT: &str = "allow.everyone.if.no.acl.found";
/// The default names of the topics in which Connect's workers store their state.
pub const CONNECT_TOPICS: [&str; 3] = ["connect-configs", "connect-offsets", "connect-status"];
/// The defaults of brokers that applications notice.
const DEFAULTS: [&str; 21] = [
    OPEN_BY_DEFAULT,
    "auto.create.topics.enable",
    "compression.type",
    "default.replication.factor",
    "group.max.session.timeout.ms",
    "group.min.session.timeout.ms",
    "log.cleaner.delete.retention.ms",
    "log.cleanup.policy",
    "log.message.timestamp.after.max.ms",
    "log.message.timestamp.before.max.ms",
    "log.message.timestamp.type",
    "log.retention.bytes",
    "log.retention.hours",
    "log.retention.minutes",
    "log.retention.ms",
    "message.max.bytes",
    "min.insync.replicas",
    "num.partitions",
    "offsets.retention.minutes",
    "transaction.max.timeout.ms",
    "unclean.leader.election.enable",
];
/// The resource type of a broker, and the sources of the settings that a topic and a group have themselves.
const BROKER: i8 = 4;
const OF_TOPIC: i8 = 1;
const OF_GROUP: i8 = 8;
const TOPICS_AT_ONCE: usize = 200;
const GROUPS_AT_ONCE: usize = 64;

/// Settings by name.
pub type Values = BTreeMap<String, String>;

/// The parts of a survey, each of which can fail alone.
pub mod part {
    #![allow(missing_docs, reason = "each is its own name")]
    pub const ENDS: &str = "end offsets";
    pub const SETTINGS: &str = "settings of topics";
    pub const GROUPS: &str = "groups";
    pub const GROUP_SETTINGS: &str = "settings of groups";
    pub const DEFAULTS: &str = "defaults of brokers";
    pub const ACLS: &str = "ACLs";
    pub const QUOTAS: &str = "quotas";
    pub const USERS: &str = "users";
}

/// A topic. One that was not asked for has only its name.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TopicSurvey {
    /// The end offset of each partition.
    pub ends: Vec<i64>,
    /// Its effective settings.
    pub settings: Values,
    /// The names of those that it does not inherit.
    pub own: BTreeSet<String>,
}

/// A group of any protocol.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct GroupSurvey {
    /// Whether it is a share group. Those have no `offsets`.
    pub is_share: bool,
    /// The topics that its members read. It is empty if there are no members.
    pub active_in: BTreeSet<String>,
    /// Its committed offsets.
    pub offsets: Offsets,
    /// The settings that it does not inherit.
    pub settings: Values,
}

/// A cluster at one moment.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Survey {
    /// All topics that the client may describe, except internal ones.
    pub topics: BTreeMap<String, TopicSurvey>,
    /// All groups that the client may describe.
    pub groups: BTreeMap<String, GroupSurvey>,
    /// Some settings of a broker. A value that the broker hides is empty.
    pub defaults: Values,
    /// The ACLs, if the cluster is known to have an authorizer.
    pub acls: Option<Vec<Acl>>,
    /// The rates, each under its kind and its entity.
    pub quotas: Values,
    /// The SCRAM users.
    pub users: BTreeSet<String>,
    /// The names and prefixes that have ACLs, and that the client may not describe: of wanted topics, and of groups.
    pub hidden: [BTreeSet<String>; 2],
    /// Why a [`part`] is missing or incomplete.
    pub unknown: BTreeMap<String, String>,
}

fn values<'a>(entries: impl IntoIterator<Item = &'a Entry>) -> Values {
    let known = entries.into_iter().filter(|entry| entry.value.is_some() || entry.is_sensitive);
    known
        .map(|entry| (entry.name.to_string(), entry.value.as_deref().unwrap_or_default().into()))
        .collect_tree()
}

impl Survey {
    /// Surveys a cluster, with the details of the topics that `is_wanted` accepts.
    ///
    /// # Errors
    /// The topics cannot be listed.
    pub async fn of<E: Env>(
        client: &Client<E>,
        is_wanted: &(dyn Fn(&str) -> bool + Sync),
    ) -> Result<Survey, ClientError> {
        let mut survey = Survey::default();
        Box::pin(survey.add_topics(client, is_wanted)).await?;
        Box::pin(survey.add_groups(client, true)).await;
        Box::pin(survey.add_access(client)).await;
        Box::pin(survey.add_hidden(client, is_wanted)).await;
        Ok(survey)
    }

    /// Surveys only the groups.
    pub async fn of_groups<E: Env>(client: &Client<E>, with_settings: bool) -> Survey {
        let mut survey = Survey::default();
        Box::pin(survey.add_groups(client, with_settings)).await;
        survey
    }

    /// Surveys only the defaults, ACLs, quotas and users.
    pub async fn of_access<E: Env>(client: &Client<E>) -> Survey {
        let mut survey = Survey::default();
        Box::pin(survey.add_access(client)).await;
        survey
    }

    /// Whether resources without ACLs may be open to everybody. Kafka shows only whether that setting is given.
    pub fn may_be_open(&self) -> bool {
        self.defaults.get(OPEN_BY_DEFAULT).is_some_and(|value| !value.eq_ignore_ascii_case("false"))
    }

    fn known<T: Default>(&mut self, part: &str, result: Result<T, ClientError>) -> T {
        result.unwrap_or_else(|error| {
            self.unknown.entry(part.into()).or_insert_with(|| error.to_string());
            T::default()
        })
    }

    async fn add_topics<E: Env>(
        &mut self,
        client: &Client<E>,
        is_wanted: &(dyn Fn(&str) -> bool + Sync),
    ) -> Result<(), ClientError> {
        let (listed, mut places, mut wanted) =
            (client.describe_topics(None).await?.topics, Vec::new(), Vec::new());
        for topic in &listed {
            let Some(name) = topic.name.as_deref().filter(|name| !is_internal(name)) else { continue };
            self.topics.insert(name.into(), TopicSurvey::default());
            if is_wanted(name) {
                wanted.push(name);
                places.extend((0..topic.partitions.len() as i32).map(|index| (Str::from(name), index)));
            }
        }
        let ends = client.list_offsets(&places, LATEST).await;
        for ((topic, _), end) in self.known(part::ENDS, ends) {
            self.topics.entry(topic.to_string()).or_default().ends.push(end);
        }
        for names in wanted.chunks(TOPICS_AT_ONCE) {
            let results = client.configs_of_topics(names).await;
            for (name, result) in names.iter().zip(self.known(part::SETTINGS, results)) {
                let entries = self.known(part::SETTINGS, result);
                let own = entries.iter().filter(|entry| entry.config_source == OF_TOPIC);
                let topic = self.topics.entry((*name).into()).or_default();
                topic.own = own.map(|entry| entry.name.to_string()).collect_tree();
                topic.settings = values(&entries);
            }
        }
        Ok(())
    }

    async fn add_groups<E: Env>(&mut self, client: &Client<E>, with_settings: bool) {
        let listed = client.list_groups().await;
        let listed = self.known(part::GROUPS, listed);
        let committing = listed.iter().filter(|group| group.protocol_type != "share");
        let names = Vec::from_iter(committing.map(|group| group.group_id.to_string()));
        let mut committed = client.committed_of_groups(&names, false).await;
        for some in listed.chunks(GROUPS_AT_ONCE) {
            let mut calls = Vec::new();
            for group in some {
                calls.push(join(assigned_topics(client, group), own_settings(client, group, with_settings)));
            }
            for (group, (assigned, settings)) in some.iter().zip(join_all(calls).await) {
                let offsets = committed.remove(&*group.group_id).transpose();
                let offsets = self.known(part::GROUPS, offsets).into_iter().flatten();
                let offsets: Offsets = offsets.map(|(place, (offset, _))| (place, offset)).collect_tree();
                let active_in = match self.known(part::GROUPS, assigned) {
                    Some(_) if group.protocol_type == "connect" => CONNECT_TOPICS.map(String::from).into(),
                    // Members have no assignments during a rebalance.
                    Some(topics) if topics.is_empty() => {
                        offsets.keys().map(|key| key.0.clone()).collect_tree()
                    }
                    topics => topics.unwrap_or_default(),
                };
                let settings = self.known(part::GROUP_SETTINGS, settings);
                let is_share = group.protocol_type == "share";
                self.groups.insert(
                    group.group_id.to_string(),
                    GroupSurvey { is_share, active_in, offsets, settings },
                );
            }
        }
    }

    async fn add_access<E: Env>(&mut self, client: &Client<E>) {
        let defaults = broker_defaults(client).await;
        self.defaults = self.known(part::DEFAULTS, defaults);
        self.acls = match client.describe_acls(&AclFilter::default()).await {
            Err(ClientError::Broker(ErrorCode::SecurityDisabled, _)) => None,
            denied @ Err(ClientError::Broker(ErrorCode::ClusterAuthorizationFailed, _)) => {
                Some(self.known(part::ACLS, denied))
            }
            acls => self.known(part::ACLS, acls.map(Some)),
        };
        let quotas = unless_unsupported(client.list_quotas().await);
        for (entity, rates) in self.known(part::QUOTAS, quotas) {
            self.quotas.extend(
                rates.iter().map(|(kind, rate)| (format!("{} of {entity}", kind.key()), rate.to_string())),
            );
        }
        let users = unless_unsupported(client.list_users().await);
        self.users = self.known(part::USERS, users).into_keys().collect_tree();
    }

    /// A cluster does not list what a client may not describe, but its ACLs name it.
    async fn add_hidden<E: Env>(&mut self, client: &Client<E>, is_wanted: &(dyn Fn(&str) -> bool + Sync)) {
        let unlisted = |kind: ResourceType, is_listed: &dyn Fn(&str) -> bool| {
            let named =
                self.acls.iter().flatten().filter(|acl| acl.resource_type == kind && acl.name != WILDCARD);
            let named =
                named.filter(|acl| acl.pattern_type == PatternType::Prefixed || !is_listed(&acl.name));
            Vec::from_iter(named.map(|acl| acl.name.clone()).collect_tree::<BTreeSet<_>>())
        };
        let mut topics = unlisted(ResourceType::Topic, &|name| self.topics.contains_key(name));
        let groups = unlisted(ResourceType::Group, &|name| self.groups.contains_key(name));
        topics.retain(|name| is_wanted(name));
        for some in topics.chunks(TOPICS_AT_ONCE) {
            let results = client.configs_of_topics(&Vec::from_iter(some.iter().map(String::as_str))).await;
            for (name, result) in some.iter().zip(self.known(part::SETTINGS, results)) {
                if let Err(ClientError::Broker(ErrorCode::TopicAuthorizationFailed, _)) = result {
                    self.hidden[0].insert(name.clone());
                }
            }
        }
        for (name, result) in client.committed_of_groups(&groups, false).await {
            if let Err(ClientError::Broker(ErrorCode::GroupAuthorizationFailed, _)) = result {
                self.hidden[1].insert(name);
            }
        }
    }

    /// The form in which a broker sends it.
    pub fn encode(&self) -> Vec<u8> {
        let topics = self.topics.iter().map(|(name, topic)| (name, &topic.ends, &topic.settings, &topic.own));
        let groups = self.groups.iter().map(|(name, group)| {
            (name, group.is_share, &group.active_in, Vec::from_iter(&group.offsets), &group.settings)
        });
        let fields = |acl: &Acl| {
            let codes =
                [acl.resource_type as i8, acl.pattern_type as i8, acl.operation as i8, acl.permission as i8];
            (codes, [acl.name.clone(), acl.principal.clone(), acl.host.clone()])
        };
        let acls = self.acls.as_ref().map(|acls| Vec::from_iter(acls.iter().map(fields)));
        let (topics, groups) = (Vec::from_iter(topics), Vec::from_iter(groups));
        serde_json::to_vec(&(
            topics,
            groups,
            acls,
            &self.defaults,
            &self.quotas,
            &self.users,
            &self.hidden,
            &self.unknown,
        ))
        .expect("all keys are text")
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Survey> {
        type Topic = (String, Vec<i64>, Values, BTreeSet<String>);
        type Group = (String, bool, BTreeSet<String>, Vec<((String, i32), i64)>, Values);
        type AclFields = ([i8; 4], [String; 3]);
        let (topics, groups, acls, defaults, quotas, users, hidden, unknown) =
            serde_json::from_slice::<(Vec<Topic>, Vec<Group>, Option<Vec<AclFields>>, _, _, _, _, _)>(bytes)
                .ok()?;
        let topic = |(name, ends, settings, own): Topic| (name, TopicSurvey { ends, settings, own });
        let group = |(name, is_share, active_in, offsets, settings): Group| {
            (name, GroupSurvey { is_share, active_in, offsets: offsets.into_iter().collect_tree(), settings })
        };
        let acl = |([kind, pattern, operation, permission], [name, principal, host]): AclFields| {
            Acl::from_wire((kind, &name, pattern), (&principal, &host), operation, permission)
        };
        Some(Survey {
            topics: topics.into_iter().map(topic).collect_tree(),
            groups: groups.into_iter().map(group).collect_tree(),
            acls: acls.map(|acls| acls.into_iter().filter_map(acl).collect()),
            defaults,
            quotas,
            users,
            hidden,
            unknown,
        })
    }
}

/// A cluster that lacks an API also lacks what that would list.
fn unless_unsupported<T: Default>(result: Result<T, ClientError>) -> Result<T, ClientError> {
    if matches!(result, Err(ClientError::Unsupported(_))) { Ok(T::default()) } else { result }
}

/// Returns `None` if the group has no members.
async fn assigned_topics<E: Env>(
    client: &Client<E>,
    group: &ListedGroup,
) -> Result<Option<BTreeSet<String>>, ClientError> {
    if group.group_state == "Empty" {
        return Ok(None);
    }
    let members = match client.describe_group(&group.group_id).await {
        Err(ClientError::Broker(ErrorCode::GroupIdNotFound, _)) => Vec::new(),
        described => described?.members,
    };
    Ok((!members.is_empty())
        .then(|| members.into_iter().flat_map(|member| member.assigned.into_keys()).collect_tree()))
}

/// Only the groups of the newer protocols have settings.
async fn own_settings<E: Env>(
    client: &Client<E>,
    group: &ListedGroup,
    is_wanted: bool,
) -> Result<Values, ClientError> {
    if !is_wanted || group.group_type.is_empty() || group.group_type.eq_ignore_ascii_case("classic") {
        return Ok(Values::new());
    }
    let entries = client.group_configs(&group.group_id).await?;
    Ok(values(entries.iter().filter(|entry| entry.config_source == OF_GROUP)))
}

/// A broker describes only itself.
async fn broker_defaults<E: Env>(client: &Client<E>) -> Result<Values, ClientError> {
    let brokers = client.describe_topics(Some(&[])).await?.brokers;
    let broker = brokers.iter().min_by_key(|broker| broker.node_id).ok_or(ClientError::Timeout)?;
    let resource = DescribeConfigsResource {
        resource_type: BROKER,
        resource_name: broker.node_id.to_string().into(),
        configuration_keys: Some(DEFAULTS.map(Str::from).into()),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let connection =
        client.connect(&ottla_base::env::net::join_address(&broker.host, broker.port as u16)).await?;
    let mut response: DescribeConfigsResponse = connection.call(ApiKey::DescribeConfigs, &request).await?;
    let result = response.results.pop().ok_or(ClientError::Decode)?;
    check(result.error_code, result.error_message.as_ref()).map(|()| values(&result.configs))
}
