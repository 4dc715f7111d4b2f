//! Looks up the topics of a topology.

use std::{collections::BTreeMap, time::Duration};

use ottla_base::{collect::CollectTree, env::Env, planted};
use ottla_client::{ClientError, ErrorCode, Str, check};

use super::{
    membership::MERGE_TAG,
    outbox::Outbox,
    topics::{Topics, matching},
    worker::{Setback, Worker},
};
use crate::{Error, ErrorKind, OnBadRecord, engine::TopicName};

/// How long a topic may be unknown to the brokers that are asked, whose metadata may be behind.
const MISSING_PATIENCE: Duration = Duration::from_secs(10);

impl<E: Env> Worker<E> {
    /// Checks after each join that the cluster has not been replaced.
    pub(super) async fn check_cluster(&mut self) -> Result<(), Setback> {
        let joined = {
            let standing = self.shared.standing.lock();
            standing.assigned.as_ref().map(|_| standing.generation)
        };
        if let Some(generation) = joined
            && self.cluster.as_ref().is_some_and(|(_, checked)| *checked != generation)
        {
            let response = self
                .client
                .describe_topics(Some(&[]))
                .await
                .map_err(|error| self.judge(error, "the cluster's id cannot be looked up"))?;
            self.note_cluster(response.cluster_id.as_deref(), generation).await?;
        }
        Ok(())
    }

    async fn note_cluster(&mut self, id: Option<&str>, generation: u64) -> Result<(), Error> {
        let Some(id) = id else { return Ok(()) };
        match (&self.cluster, &self.directory) {
            (Some((known, _)), _) if known != id => {
                let why = format!(
                    "the cluster {known} has been replaced by {id}: start the instance again, which rebuilds its state"
                );
                return Err(Error::new(ErrorKind::Unavailable, why));
            }
            (None, Some(directory)) => directory.bind(id).await?,
            _ => {}
        }
        self.cluster = Some((id.to_owned(), generation));
        Ok(())
    }

    /// Learns the partition counts of all topics. No output may be waiting.
    pub(super) async fn look_up_topics(&mut self) -> Result<(), Setback> {
        let shared = self.shared.clone();
        let (graph, application) = (&shared.topology.0, &shared.config.application_id);
        let dead_letters = if let OnBadRecord::DeadLetter(topic) = &shared.config.on_bad_record {
            Some(TopicName::External(topic.clone()))
        } else {
            None
        };
        let sinks: Vec<&TopicName> =
            graph.sinks.iter().map(|sink| &sink.topic).chain(&dead_letters).collect();
        let mut names: Vec<String> = graph
            .sources
            .iter()
            .map(|source| &source.topic)
            .chain(sinks.iter().copied())
            .map(|topic| topic.of(application))
            .collect();
        names.sort();
        names.dedup();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let response = self
            .client
            .describe_topics(Some(&names))
            .await
            .map_err(|error| self.judge(error, "the topics cannot be looked up"))?;
        self.note_cluster(response.cluster_id.as_deref(), self.generation).await?;
        self.repartitions.watch(&response.topics);
        let mut found = BTreeMap::new();
        for topic in response.topics {
            let name = topic.name.unwrap_or_default().to_string();
            let count = match check(topic.error_code, None) {
                // As a producer would, this lets the broker create an output topic.
                Err(_) if sinks.contains(&&TopicName::External(name.clone())) => self
                    .client
                    .retry_for(Duration::from_secs(2), || self.client.topic(&name))
                    .await
                    .map(|topic| topic.leaders.len()),
                known => known.map(|()| topic.partitions.len()),
            };
            match count {
                Ok(count @ 1..) => found.insert(name, count as i32),
                Ok(0) | Err(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, _)) => {
                    let since = *self.missing_since.get_or_insert(self.env.now());
                    return Err(match self.env.now().since(since) < MISSING_PATIENCE {
                        true => Setback::Retry(ClientError::Broker(ErrorCode::UnknownTopicOrPartition, name)),
                        false => Error::invalid(format!(
                            "the topic {name} does not exist: create it, and start the instance again"
                        ))
                        .into(),
                    });
                }
                Err(error) => return Err(self.judge(error, &format!("the topic {name} cannot be looked up"))),
            };
        }
        if names.iter().any(|name| !found.contains_key(*name)) {
            return Err(Setback::Retry(ClientError::Decode));
        }
        self.require_same_counts(|name| found.get(name).copied())?;
        let matched = matching(&self.client, graph, &shared.config)
            .await
            .map_err(|error| self.judge(error, "the topics cannot be listed"))?;
        let mut names: Vec<&str> = matched.iter().map(|(_, name, _)| name.as_str()).collect();
        names.sort();
        if let Some([name, _]) = names.windows(2).find(|pair| pair[0] == pair[1]) {
            return Err(
                Error::invalid(format!("two patterns match the topic {name}: narrow one of them")).into()
            );
        }
        let merged = Vec::from_iter((0..graph.sources.len()).filter(|source| graph.flow.is_merged(*source)));
        // An instance of release 0.3.0 that took over a merged input would process records twice.
        if !self.can_all_merge && !merged.is_empty() {
            let group = self.client.describe_streams(application).await;
            let members = group.map_err(|error| self.judge(error, "the group cannot be described"))?.members;
            self.can_all_merge =
                members.iter().all(|member| member.client_tags.iter().any(|tag| &*tag.key == MERGE_TAG));
        }
        (self.topics, self.missing_since) =
            (Topics { application: application.clone(), counts: found, matched }, None);
        let count = |topic: &TopicName| self.topics.counts[&topic.of(application)];
        let counts: Vec<_> =
            sinks.iter().map(|topic| (Str::from(topic.of(application)), count(topic) as usize)).collect();
        let width = |store| {
            graph.sources_of(store).iter().map(|at| count(&graph.sources[*at].topic)).max().unwrap_or(1)
        };
        shared.standing.lock().widths =
            (0..graph.stores.len()).map(|store| (store, width(store))).collect_tree();
        planted!(
            "streams/rollback-keeps-the-outbox",
            if 0 < self.outbox.bytes {
                return Ok(());
            }
        );
        self.outbox = Outbox::new(shared.config.codec, &counts);
        for source in merged.into_iter().filter(|_| self.can_all_merge) {
            graph.sources[source].written_by.into_iter().for_each(|sink| self.outbox.name_writers(sink));
        }
        self.route_output();
        Ok(())
    }
}
