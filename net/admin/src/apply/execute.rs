//! Validates a plan with the cluster, and carries it out in batches.

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::join_all;
use ottla_client::{
    Client, ClientError, Env, ErrorCode,
    acl::{Acl, AclFilter, Operation},
    messages::{
        ApiKey,
        generated::{
            describe_cluster::{DescribeClusterRequest, DescribeClusterResponse},
            metadata::{MetadataRequest, MetadataResponse},
        },
    },
    security::Scram,
};

use super::{
    change::{Change, Phase, new_values},
    file::File,
    refusal::Refusal,
};
use crate::{
    reassign,
    settings::Values,
    topics::requests::{NewTopic, Outcome, about, add_partitions, configure, create, delete},
};

/// An error here concerns all changes of a batch.
type Outcomes = Result<Vec<Outcome>, ClientError>;

const BATCH_MAX: usize = 100;
const LEADER_WITHIN: Duration = Duration::from_secs(30);
const POLL_EVERY: Duration = Duration::from_millis(200);

/// Splits a plan into changes that are made together.
pub(super) fn batches(changes: &[Change]) -> Vec<&[Change]> {
    changes.chunk_by(|a, b| a.phase() == b.phase()).flat_map(|phase| phase.chunks(BATCH_MAX)).collect()
}

pub(super) struct Executor<'a, E: Env> {
    pub(super) client: &'a Client<E>,
    pub(super) file: &'a File,
    pub(super) throttle: Option<u64>,
    /// The mechanism with which the command logs in.
    pub(super) own_mechanism: Option<Scram>,
}

impl<E: Env> Executor<'_, E> {
    /// Asks the cluster whether it would accept each change. Where an API cannot validate, the caller's rights are checked.
    pub(super) async fn validate(&self, changes: &[Change]) -> Result<(), Refusal> {
        let (client, mut refusals) = (self.client, Vec::new());
        for batch in batches(changes) {
            let outcomes = match &batch[0] {
                Change::CreateTopic { .. } | Change::Configure { .. } | Change::AddPartitions { .. } => {
                    Ok(change_topics(client, batch, true).await)
                }
                Change::AlterQuota { .. } => Ok(alter_quotas(client, batch, true).await),
                Change::DeleteTopic { .. } => self.may_delete(batch).await,
                _ => self.may_alter_cluster().await.map(|outcome| vec![outcome; batch.len()]),
            };
            let outcomes = outcomes.map_err(|e| Refusal::of("cannot validate the plan", &e))?;
            for (change, outcome) in batch.iter().zip(outcomes) {
                if let Err(e @ (ClientError::Timeout | ClientError::Connect(_))) = &outcome {
                    return Err(Refusal::of("cannot validate the plan", e));
                }
                refusals.extend(outcome.err().map(|e| self.refusal(change, &e)));
            }
        }
        Refusal::check(&refusals)?;
        for (count, topics) in by_replicas(changes) {
            if let Err(why) = reassign::replicate(client, &topics, count, None, &Values::new()).await {
                return Err(Refusal::temporary(format_args!("{}: {why}", topics[0])));
            }
        }
        Ok(())
    }

    fn refusal(&self, change: &Change, error: &ClientError) -> Refusal {
        let Some(topic) = change.topic().and_then(|name| self.file.topics.get(name)) else {
            return Refusal::of(change, error);
        };
        let mut refusal = Refusal::of(format_args!("line {}: {change}", topic.line), error);
        refusal.why.extend(topic.hints.iter().map(|hint| format!(" {hint}")));
        refusal
    }

    async fn may_alter_cluster(&self) -> Result<Outcome, ClientError> {
        let request =
            DescribeClusterRequest { include_cluster_authorized_operations: true, ..Default::default() };
        let response: DescribeClusterResponse = self.client.call(ApiKey::DescribeCluster, &request).await?;
        Ok(permitted(
            response.cluster_authorized_operations,
            Operation::Alter,
            ErrorCode::ClusterAuthorizationFailed,
        ))
    }

    async fn may_delete(&self, changes: &[Change]) -> Outcomes {
        let names = Vec::from_iter(changes.iter().filter_map(Change::topic).map(str::to_owned));
        let request = MetadataRequest { include_topic_authorized_operations: true, ..about(&names) };
        let response: MetadataResponse = self.client.call(ApiKey::Metadata, &request).await?;
        let outcome = |change: &Change| -> Outcome {
            let found = response.topics.iter().find(|topic| topic.name.as_deref() == change.topic());
            let operations = found.ok_or(ClientError::Decode)?.topic_authorized_operations;
            permitted(operations, Operation::Delete, ErrorCode::TopicAuthorizationFailed)
        };
        Ok(changes.iter().map(outcome).collect())
    }

    /// Carries out one of [`batches`], and returns the outcomes of its changes. After a failure, those that were not tried
    /// have none.
    pub(super) async fn execute(&self, batch: &[Change], progress: &impl Fn(&str)) -> Vec<Outcome> {
        self.send(batch, progress).await.unwrap_or_else(|e| vec![Err(e); batch.len()])
    }

    async fn send(&self, batch: &[Change], progress: &impl Fn(&str)) -> Outcomes {
        let client = self.client;
        let acls = batch.iter().filter_map(|change| match change {
            Change::AddAcl(acl) | Change::DeleteAcl(acl) => Some(acl.clone()),
            _ => None,
        });
        let acls: Vec<Acl> = acls.collect();
        match &batch[0] {
            Change::CreateTopic { .. }
            | Change::Configure { .. }
            | Change::AddPartitions { .. }
            | Change::DeleteTopic { .. } => {
                if batch[0].phase() == Phase::ConfigureAfterCopy {
                    self.await_replicas(batch, progress).await?;
                }
                Ok(change_topics(client, batch, false).await)
            }
            Change::Replicate { .. } => self.replicate(batch).await,
            Change::AlterQuota { .. } => Ok(alter_quotas(client, batch, false).await),
            Change::AddAcl(_) | Change::DeleteAcl(_) => {
                let is_new = matches!(batch[0], Change::AddAcl(_));
                if self.change_acls(&acls, is_new).await.is_ok() {
                    return Ok(vec![Ok(()); batch.len()]);
                }
                // The client reports only the first refusal. A repetition is harmless, and shows which ACLs it concerns.
                let mut outcomes: Vec<Outcome> = Vec::new();
                for acl in acls.chunks(1) {
                    let outcome = match outcomes.last() {
                        Some(Err(e)) if e.is_retriable() => Err(e.clone()),
                        _ => self.change_acls(acl, is_new).await,
                    };
                    outcomes.push(outcome);
                }
                Ok(outcomes)
            }
            Change::SetPassword { .. } | Change::DeleteUser { .. } => {
                let mut outcomes = Vec::new();
                for change in batch {
                    let outcome = self.change_user(change).await;
                    let is_failed = outcome.is_err();
                    outcomes.push(outcome);
                    if is_failed {
                        break;
                    }
                }
                Ok(outcomes)
            }
        }
    }

    async fn change_acls(&self, acls: &[Acl], is_new: bool) -> Outcome {
        if is_new {
            return self.client.create_acls(acls).await;
        }
        let filters: Vec<AclFilter> = acls.iter().cloned().map(AclFilter::from).collect();
        self.client.delete_acls(&filters).await.map(drop)
    }

    async fn change_user(&self, change: &Change) -> Outcome {
        if let Change::DeleteUser { name, mechanisms, .. } = change {
            for scram in mechanisms {
                self.client.delete_password(name, *scram).await?;
            }
        }
        if let Change::SetPassword { name, credentials, .. } = change {
            let password =
                self.file.users[name].password.as_ref().expect("only a password of the file is set");
            // The command's own login keeps working until the last request. The order is the same for all users, so a
            // password that works on this listener has been set for the other mechanism too.
            let mut credentials = credentials.clone();
            credentials.sort_by_key(|(scram, _)| self.own_mechanism == Some(*scram));
            for (scram, iterations) in credentials {
                self.client.set_password(name, scram, password, iterations).await?;
            }
        }
        Ok(())
    }

    async fn replicate(&self, batch: &[Change]) -> Outcomes {
        let (client, mut results) = (self.client, Vec::new());
        for (count, topics) in by_replicas(batch) {
            client.retry_for(LEADER_WITHIN, || self.check_partitions(&topics)).await?;
            let planned = reassign::replicate(client, &topics, count, self.throttle, &Values::new()).await;
            let moves = planned.map_err(|why| ClientError::Misuse(why.message))?;
            let applied = moves.plan.without_recheck().apply().await;
            let outcomes = moves.outcomes.take();
            if outcomes.is_empty() {
                applied.map_err(|why| ClientError::Misuse(why.message))?;
            }
            results.extend(outcomes);
        }
        let outcome = |change: &Change| -> Outcome {
            let mut own = results.iter().filter(|((topic, _), _)| change.topic() == Some(topic.as_str()));
            own.try_for_each(|(_, outcome)| outcome.clone())
        };
        Ok(batch.iter().map(outcome).collect())
    }

    /// Fails with a retriable error while the broker does not know the partitions that were just added.
    async fn check_partitions(&self, topics: &[String]) -> Outcome {
        let names: Vec<&str> = topics.iter().map(String::as_str).collect();
        for found in self.client.describe_topics(Some(&names)).await?.topics {
            let name = found.name.as_deref().unwrap_or_default();
            let wanted = self.file.topics.get(name).and_then(|topic| topic.partitions).unwrap_or(0);
            if found.partitions.len() < wanted as usize {
                let why = format!("the broker does not know the new partitions of {name} yet");
                return Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, why));
            }
        }
        Ok(())
    }

    async fn await_replicas(&self, batch: &[Change], progress: &impl Fn(&str)) -> Outcome {
        let (client, mut is_noted) = (self.client, false);
        loop {
            let moving = client.retry_for(LEADER_WITHIN, || client.reassignments()).await?;
            if !moving
                .iter()
                .any(|((topic, _), _)| batch.iter().any(|change| change.topic() == Some(topic.as_str())))
            {
                return Ok(());
            }
            if !std::mem::replace(&mut is_noted, true) {
                progress(
                    "waiting for the new replicas before min.insync.replicas is raised: see `ottla reassign list`",
                );
            }
            client.env().sleep(POLL_EVERY).await;
        }
    }
}

/// `changes` are of one phase. Deletions cannot be validated, and are left out with `validate_only`.
async fn change_topics<E: Env>(client: &Client<E>, changes: &[Change], validate_only: bool) -> Vec<Outcome> {
    let mut created = Vec::new();
    let mut configured = Vec::new();
    let mut grown = Vec::new();
    let mut deleted = Vec::new();
    for change in changes {
        match change {
            Change::CreateTopic { name, partitions, replicas, config } => created.push(NewTopic {
                name: name.clone(),
                partitions: partitions.unwrap_or(-1),
                replicas: replicas.unwrap_or(-1),
                settings: config.clone().into_iter().collect(),
            }),
            Change::Configure { name, edits, .. } => configured.push((name.clone(), new_values(edits))),
            Change::AddPartitions { name, to, .. } => grown.push((name.clone(), *to)),
            Change::DeleteTopic { name, id } if !validate_only => deleted.push((name.clone(), *id)),
            _ => {}
        }
    }
    let mut outcomes = create(client, &created, validate_only).await;
    outcomes.extend(configure(client, &configured, validate_only).await);
    outcomes.extend(add_partitions(client, &grown, validate_only).await);
    outcomes.extend(delete(client, &deleted).await);
    outcomes
}

async fn alter_quotas<E: Env>(client: &Client<E>, changes: &[Change], validate_only: bool) -> Vec<Outcome> {
    let mut calls = Vec::new();
    for change in changes {
        let Change::AlterQuota { entity, edits } = change else { continue };
        let rates = Vec::from_iter(edits.iter().map(|(kind, (_, new))| (*kind, *new)));
        calls.push(async move { client.send_quotas(entity, &rates, validate_only).await });
    }
    join_all(calls).await
}

/// The topics that get each replication factor.
fn by_replicas(changes: &[Change]) -> BTreeMap<usize, Vec<String>> {
    let mut topics: BTreeMap<usize, Vec<String>> = BTreeMap::new();
    for change in changes {
        if let Change::Replicate { name, to, .. } = change {
            topics.entry(*to).or_default().push(name.clone());
        }
    }
    topics
}

/// `operations` has a bit for each operation that the caller may do, or is negative if the broker does not say.
fn permitted(operations: i32, needed: Operation, code: ErrorCode) -> Outcome {
    match operations < 0 || operations & (1 << needed as i32) != 0 {
        true => Ok(()),
        false => Err(ClientError::Broker(code, format!("you need the right to {needed}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::{BTreeMap, Change, batches};

    #[test]
    fn a_batch_is_bounded_and_has_one_phase() {
        let creation = Change::CreateTopic {
            name: "a".into(),
            partitions: None,
            replicas: None,
            config: BTreeMap::new(),
        };
        let mut changes = vec![creation; 250];
        changes.push(Change::AddPartitions { name: "b".into(), from: 1, to: 2 });
        assert_eq!(Vec::from_iter(batches(&changes).iter().map(|batch| batch.len())), [100, 100, 50, 1]);
    }
}
