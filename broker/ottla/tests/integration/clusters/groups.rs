//! Prepares groups, and reads their offsets.

use std::{collections::BTreeMap, time::Duration};

use ottla_client::{
    Client, ClientConfig, TokioEnv,
    group_admin::OffsetsWithMetadata,
    member::GroupChannel,
    messages::generated::streams_group_heartbeat::{
        StreamsGroupHeartbeatRequest,
        request::{Subtopology, Topology},
    },
};
use ottla_harness::wait_for;

use super::Broker;

const TIMEOUT: Duration = Duration::from_secs(60);

impl Broker {
    /// The offset of each group in partition 0, where it has one and its coordinator is available.
    pub(super) fn offsets(&self, groups: &[String], topic: &str) -> Vec<Option<i64>> {
        let fetched = TokioEnv::run(1, async |env| {
            let client = Client::new(env, ClientConfig::new(&self.address()));
            client.committed_of_groups(groups, false).await
        });
        let place = (topic.to_owned(), 0);
        let offset = |group: &String| Some(fetched.get(group)?.as_ref().ok()?.get(&place)?.0);
        groups.iter().map(offset).collect()
    }

    /// Waits until a group has this offset in partition 0.
    pub(super) fn has_offset(&self, group: &str, topic: &str, offset: i64) {
        wait_for(&format!("{group} to have offset {offset} in {topic}"), || {
            (self.offsets(&[group.to_owned()], topic) == [Some(offset)]).then_some(())
        });
    }

    /// Commits an offset of partition 0 for each group, in a few round trips.
    pub(super) fn commit_all(&self, topic: &str, offsets: &[(String, i64)]) {
        let in_topic =
            |offset: i64| OffsetsWithMetadata::from([((topic.to_owned(), 0), (offset, "".into()))]);
        let by_group: BTreeMap<String, OffsetsWithMetadata> =
            offsets.iter().map(|(group, offset)| (group.clone(), in_topic(*offset))).collect();
        TokioEnv::run(1, async |env| {
            let client = Client::new(env, ClientConfig::new(&self.address()));
            let commit =
                || async { client.commit_for_groups(&by_group).await.into_values().try_for_each(|one| one) };
            client.retry_for(TIMEOUT, commit).await.unwrap();
        });
    }

    /// Leaves an empty group of the protocol `streams` (KIP-1071), as an application that has stopped does.
    pub(super) fn create_streams_group(&self, group: &str, topic: &str) {
        let subtopology = Subtopology {
            subtopology_id: "0".into(),
            source_topics: vec![topic.into()],
            ..Default::default()
        };
        let leave = StreamsGroupHeartbeatRequest {
            group_id: group.into(),
            member_id: "member".into(),
            member_epoch: -1,
            ..Default::default()
        };
        let join = StreamsGroupHeartbeatRequest {
            member_epoch: 0,
            rebalance_timeout_ms: 60_000,
            topology: Some(Topology { epoch: 0, subtopologies: vec![subtopology] }),
            active_tasks: Some(Vec::new()),
            standby_tasks: Some(Vec::new()),
            warmup_tasks: Some(Vec::new()),
            process_id: Some("process".into()),
            ..leave.clone()
        };
        TokioEnv::run(1, async |env| {
            let client = Client::new(env, ClientConfig::new(&self.address()));
            for request in [&join, &leave] {
                let send = || async {
                    let mut channel = GroupChannel::new(client.clone(), group);
                    channel.streams_heartbeat(request).await
                };
                client.retry_for(TIMEOUT, send).await.unwrap();
            }
        });
    }
}
