//! What a cluster has now.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::{
    Client, ClientError, Env, ErrorCode, Uuid,
    acl::{Acl, AclFilter, EVERYONE, Operation, Permission, ResourceType},
    check,
    quota::{Entity, QuotaKind},
    security::Scram,
};
use ottla_core::{collect::CollectTree, config::canonical_topic_value};

use super::refusal::Refusal;
use crate::{configuration::origin, settings::MIN_ISR};

const TOPICS_PER_REQUEST: usize = 200;

/// What a cluster has. The parts that were not asked for are empty.
#[derive(Clone, Debug, Default, PartialEq)]
#[allow(missing_docs)]
pub struct State {
    pub topics: BTreeMap<String, Topic>,
    /// The iteration count of each credential.
    pub users: BTreeMap<String, BTreeMap<Scram, i32>>,
    pub acls: BTreeSet<Acl>,
    pub quotas: BTreeMap<Entity, BTreeMap<QuotaKind, f64>>,
    pub may_hide_topics: bool,
}

/// A topic as it is.
#[derive(Clone, Debug, Default, PartialEq)]
#[allow(missing_docs)]
pub struct Topic {
    pub id: Uuid,
    /// The number of replicas that each partition has once its reassignment is complete.
    pub replicas: Vec<usize>,
    pub is_reassigning: bool,
    /// The topic's own settings.
    pub overrides: BTreeMap<String, String>,
    /// The value in force, which may be the broker's.
    pub min_isr: usize,
    /// The brokers call it internal, or it follows a link.
    pub is_managed: bool,
}

/// What to read. A caller needs no rights for the rest.
pub(super) struct Scope<'a> {
    /// The settings of these topics are read.
    pub(super) topics: BTreeSet<&'a str>,
    /// The other topics matter too.
    pub(super) all_topics: bool,
    pub(super) links: bool,
    pub(super) users: bool,
    pub(super) acls: bool,
    pub(super) needs_authorizer: bool,
    pub(super) quotas: bool,
    pub(super) caller: Option<&'a str>,
}

impl State {
    /// Reads everything that a file can describe.
    ///
    /// # Errors
    /// The cluster does not respond, or `caller` may not see a part.
    pub async fn read_all<E: Env>(client: &Client<E>, caller: Option<&str>) -> Result<State, Refusal> {
        let scope = Scope {
            topics: BTreeSet::new(),
            all_topics: true,
            links: true,
            users: true,
            acls: true,
            needs_authorizer: false,
            quotas: true,
            caller,
        };
        State::read(client, &scope).await
    }

    pub(super) async fn read<E: Env>(client: &Client<E>, scope: &Scope<'_>) -> Result<State, Refusal> {
        let mut state = State::default();
        if scope.all_topics || !scope.topics.is_empty() {
            state.read_topics(client).await.map_err(|e| Refusal::of("cannot list the topics", &e))?;
            state.read_settings(client, scope).await?;
        }
        if scope.links {
            state
                .read_links(client)
                .await
                .map_err(|e| Refusal::of("cannot tell which topics follow a link", &e))?;
        }
        if scope.all_topics {
            let hides = may_hide_topics(client, scope.caller).await;
            state.may_hide_topics = hides.map_err(|e| Refusal::of("cannot list the topics", &e))?;
        }
        if scope.users {
            state.users = client.list_users().await.map_err(|e| Refusal::of("cannot list the users", &e))?;
        }
        if scope.acls {
            match client.describe_acls(&AclFilter::default()).await {
                Ok(acls) => state.acls.extend(acls),
                Err(ClientError::Broker(ErrorCode::SecurityDisabled, _)) if !scope.needs_authorizer => {}
                Err(e) => return Err(Refusal::of("cannot list the ACLs", &e)),
            }
        }
        if scope.quotas {
            state.quotas =
                client.list_quotas().await.map_err(|e| Refusal::of("cannot list the quotas", &e))?;
        }
        Ok(state)
    }

    async fn read_topics<E: Env>(&mut self, client: &Client<E>) -> Result<(), ClientError> {
        let moving: BTreeMap<_, _> = match client.reassignments().await {
            Ok(moving) => moving.into_iter().collect_tree(),
            // Such a caller cannot change a replication factor either, and is told if the file asks for that.
            Err(
                ClientError::Broker(ErrorCode::ClusterAuthorizationFailed, _) | ClientError::Unsupported(_),
            ) => BTreeMap::new(),
            Err(e) => return Err(e),
        };
        for found in client.describe_topics(None).await?.topics {
            check(found.error_code, None)?;
            let name = found.name.as_deref().unwrap_or_default().to_owned();
            let mut topic = Topic { id: found.topic_id, is_managed: found.is_internal, ..Topic::default() };
            for partition in &found.partitions {
                let ongoing = moving.get(&(name.clone(), partition.partition_index));
                let stays =
                    |broker: &&i32| ongoing.is_none_or(|ongoing| !ongoing.removing_replicas.contains(broker));
                topic.replicas.push(partition.replica_nodes.iter().filter(stays).count());
                topic.is_reassigning |= ongoing.is_some();
            }
            self.topics.insert(name, topic);
        }
        Ok(())
    }

    async fn read_settings<E: Env>(&mut self, client: &Client<E>, scope: &Scope<'_>) -> Result<(), Refusal> {
        let is_wanted = |(name, topic): &(&String, &mut Topic)| {
            scope.topics.contains(name.as_str()) || (scope.all_topics && !topic.is_managed)
        };
        let mut wanted: Vec<(&String, &mut Topic)> = self.topics.iter_mut().filter(is_wanted).collect();
        for batch in wanted.chunks_mut(TOPICS_PER_REQUEST) {
            let names: Vec<&str> = batch.iter().map(|(name, _)| name.as_str()).collect();
            let all = client.configs_of_topics(&names).await;
            let all = all.map_err(|e| Refusal::of("cannot read the settings of topics", &e))?;
            for ((name, topic), entries) in batch.iter_mut().zip(all) {
                for entry in entries
                    .map_err(|e| Refusal::of(format_args!("cannot read the settings of {name}"), &e))?
                {
                    let value = entry.value.as_deref().unwrap_or_default();
                    if &*entry.name == MIN_ISR {
                        topic.min_isr = value.parse().unwrap_or(1);
                    }
                    if origin(&entry) == "topic" {
                        topic
                            .overrides
                            .insert(entry.name.to_string(), canonical_topic_value(&entry.name, value));
                    }
                }
            }
        }
        Ok(())
    }

    async fn read_links<E: Env>(&mut self, client: &Client<E>) -> Result<(), ClientError> {
        let links = match client.links().await {
            Ok(links) => links,
            // Only Ottla has links.
            Err(ClientError::Unsupported(_) | ClientError::Broker(ErrorCode::UnsupportedVersion, _)) => {
                Vec::new()
            }
            Err(e) => return Err(e),
        };
        for (name, _) in links.iter().flat_map(|link| link.partitions.keys()) {
            if let Some(topic) = self.topics.get_mut(&**name) {
                topic.is_managed = true;
            }
        }
        Ok(())
    }
}

/// `ottla reassign` sets and removes these settings.
pub fn is_throttle(setting: &str) -> bool {
    setting.ends_with(".replication.throttled.replicas")
}

/// A list of topics silently omits those that the caller may not describe. A question about an arbitrary name shows whether
/// the caller may describe every topic that no ACL denies.
async fn may_hide_topics<E: Env>(client: &Client<E>, caller: Option<&str>) -> Result<bool, ClientError> {
    let arbitrary = format!("{:016x}", client.env().random_u64());
    let found = client.describe_topics(Some(&[arbitrary.as_str()])).await?.topics;
    if found.iter().any(|topic| topic.error_code == ErrorCode::TopicAuthorizationFailed.code()) {
        return Ok(true);
    }
    let denials = AclFilter {
        resource_type: Some(ResourceType::Topic),
        permission: Some(Permission::Deny),
        ..AclFilter::default()
    };
    let hides = |acl: &Acl| {
        [Operation::All, Operation::Describe].contains(&acl.operation)
            && (acl.principal == EVERYONE
                || caller.is_none()
                || acl.principal.strip_prefix("User:") == caller)
    };
    match client.describe_acls(&denials).await {
        Ok(acls) => Ok(acls.iter().any(hides)),
        Err(ClientError::Broker(ErrorCode::SecurityDisabled, _)) => Ok(false),
        Err(e) if e.is_retriable() => Err(e),
        Err(_) => Ok(true),
    }
}
