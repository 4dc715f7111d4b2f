//! Validates a plan with the cluster, and carries it out in batches.

use std::{collections::BTreeMap, time::Duration};

use ottla_admin::reassign::throttle;
use ottla_client::{
    Client, ClientError, Env, ErrorCode, Str,
    acl::{Acl, AclFilter, Operation},
    messages::{
        ApiKey,
        generated::{
            describe_cluster::{DescribeClusterRequest, DescribeClusterResponse},
            metadata::{MetadataRequest, MetadataResponse, request::MetadataRequestTopic},
        },
    },
    security::Scram,
};

use super::{
    change::{Change, Phase},
    file::File,
    refusal::Refusal,
    requests::{self, Outcome, Outcomes},
};
use crate::cli::{
    LEADER_WITHIN,
    reassign::{Move, plan_replication},
    terminal::note,
};

const BATCH_MAX: usize = 100;
/// Kafka's controller refuses a request that makes more than 10,000 records.
const BATCH_MAX_PARTITIONS: usize = 2_000;
const POLL_EVERY: Duration = Duration::from_millis(200);

/// Splits a plan into the changes of single requests.
pub(super) fn batches(changes: &[Change]) -> Vec<&[Change]> {
    let (mut count, mut partitions) = (0, 0);
    let size = |change: &Change| match change {
        Change::CreateTopic { partitions, .. } => partitions.unwrap_or(1) as usize,
        Change::AddPartitions { to, .. } => *to as usize,
        _ => 0,
    };
    let are_together = |last: &Change, next: &Change| {
        (count, partitions) = (count + 1, partitions + size(last));
        let fits = last.phase() == next.phase()
            && count < BATCH_MAX
            && partitions + size(next) <= BATCH_MAX_PARTITIONS;
        if !fits {
            (count, partitions) = (0, 0);
        }
        fits
    };
    changes.chunk_by(are_together).collect()
}

pub(super) struct Executor<'a> {
    pub(super) client: &'a Client,
    pub(super) file: &'a File,
    pub(super) throttle: Option<u64>,
    /// The mechanism with which the command logs in.
    pub(super) own_mechanism: Option<Scram>,
}

impl Executor<'_> {
    /// Asks the cluster whether it would accept each change. Where an API cannot validate, the caller's rights are checked.
    pub(super) async fn validate(&self, changes: &[Change]) -> Result<(), Refusal> {
        let (client, mut refusals) = (self.client, Vec::new());
        for batch in batches(changes) {
            let outcomes = match &batch[0] {
                Change::CreateTopic { .. } => requests::create_topics(client, batch, true).await,
                Change::Configure { .. } => requests::configure(client, batch, true).await,
                Change::AddPartitions { .. } => requests::add_partitions(client, batch, true).await,
                Change::AlterQuota { .. } => requests::alter_quotas(client, batch, true).await,
                Change::DeleteTopic { .. } => self.may_delete(batch).await,
                _ => self.may_alter_cluster().await.map(|outcome| vec![outcome; batch.len()]),
            };
            let outcomes = outcomes.map_err(|e| Refusal::of("cannot validate the plan", &e))?;
            for (change, outcome) in batch.iter().zip(outcomes) {
                refusals.extend(outcome.err().map(|e| self.refusal(change, &e)));
            }
        }
        Refusal::check(&refusals)?;
        for (count, topics) in by_replicas(changes) {
            let planned = plan_replication(client, &topics, count, true).await;
            planned.map_err(|why| Refusal::temporary(format_args!("{}: {why}", topics[0])))?;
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
        let asked = |name: &str| MetadataRequestTopic { name: Some(Str::from(name)), ..Default::default() };
        let request = MetadataRequest {
            topics: Some(changes.iter().filter_map(Change::topic).map(asked).collect()),
            allow_auto_topic_creation: false,
            include_topic_authorized_operations: true,
            ..Default::default()
        };
        let response: MetadataResponse = self.client.call(ApiKey::Metadata, &request).await?;
        let results = response.topics.iter().map(|topic| {
            let outcome = permitted(
                topic.topic_authorized_operations,
                Operation::Delete,
                ErrorCode::TopicAuthorizationFailed,
            );
            (topic.name.as_deref().unwrap_or_default(), outcome)
        });
        Ok(requests::by_topic(changes, &results.collect::<Vec<_>>()))
    }

    /// Carries out one of [`batches`], and returns the outcomes of its changes. After a failure, those that were not tried
    /// have none.
    pub(super) async fn execute(&self, batch: &[Change]) -> Vec<Outcome> {
        self.send(batch).await.unwrap_or_else(|e| vec![Err(e); batch.len()])
    }

    async fn send(&self, batch: &[Change]) -> Outcomes {
        let client = self.client;
        let acls = batch.iter().filter_map(|change| match change {
            Change::AddAcl(acl) | Change::DeleteAcl(acl) => Some(acl.clone()),
            _ => None,
        });
        let acls: Vec<Acl> = acls.collect();
        match &batch[0] {
            Change::CreateTopic { .. } => requests::create_topics(client, batch, false).await,
            Change::Configure { .. } => {
                if batch[0].phase() == Phase::ConfigureAfterCopy {
                    self.await_replicas(batch).await?;
                }
                requests::configure(client, batch, false).await
            }
            Change::AddPartitions { .. } => requests::add_partitions(client, batch, false).await,
            Change::Replicate { .. } => self.replicate(batch).await,
            Change::DeleteTopic { .. } => requests::delete_topics(client, batch).await,
            Change::AlterQuota { .. } => requests::alter_quotas(client, batch, false).await,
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
            let moves = client.retry_for(LEADER_WITHIN, || self.moves(&topics, count)).await?;
            if self.throttle.is_some() {
                throttle::set(client, &topics, self.throttle).await?;
            }
            results.extend(client.reassign(&moves).await?);
        }
        let outcome = |change: &Change| -> Outcome {
            let mut own = results.iter().filter(|((topic, _), _)| change.topic() == Some(topic.as_str()));
            own.try_for_each(|(_, outcome)| outcome.clone())
        };
        Ok(batch.iter().map(outcome).collect())
    }

    /// Fails with a retriable error while the broker does not know the partitions that were just added.
    async fn moves(&self, topics: &[String], count: usize) -> Result<Vec<Move>, ClientError> {
        let names: Vec<&str> = topics.iter().map(String::as_str).collect();
        for found in self.client.describe_topics(Some(&names)).await?.topics {
            let name = found.name.as_deref().unwrap_or_default();
            let wanted = self.file.topics.get(name).and_then(|topic| topic.partitions).unwrap_or(0);
            if found.partitions.len() < wanted as usize {
                let why = format!("the broker does not know the new partitions of {name} yet");
                return Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, why));
            }
        }
        plan_replication(self.client, topics, count, true)
            .await
            .map_err(|why| ClientError::Misuse(why.to_string()))
    }

    async fn await_replicas(&self, batch: &[Change]) -> Outcome {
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
                note(
                    "waiting for the new replicas before min.insync.replicas is raised: see `ottla reassign list`",
                );
            }
            client.env().sleep(POLL_EVERY).await;
        }
    }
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
