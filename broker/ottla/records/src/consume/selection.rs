//! The partitions that the arguments name.

use std::collections::BTreeMap;

use ottla_admin::topics::missing;
use ottla_cli_common::{Failure, topics::check_partition};
use ottla_client::{Client, ClientError, cluster_admin::Place};
use ottla_net::{env::TokioEnv, messages::generated::metadata::MetadataResponse};
use regex::RegexSet;

use super::ConsumeArguments;

/// Partitions, and whether each has a leader.
type Found = BTreeMap<Place, bool>;

pub(super) struct Selection<'a> {
    names: Vec<&'a str>,
    patterns: Option<RegexSet>,
    partitions: &'a [i32],
}

impl Selection<'_> {
    pub(super) fn of(arguments: &ConsumeArguments) -> Result<Selection<'_>, Failure> {
        let names: Vec<&str> = arguments.topics.iter().map(String::as_str).collect();
        let patterns =
            arguments.regex.then(|| RegexSet::new(names.iter().map(|pattern| format!("^(?:{pattern})$"))));
        Ok(Selection { names, patterns: patterns.transpose()?, partitions: &arguments.partition })
    }

    /// The outer error is a request that failed; the inner one, a topic or partition that does not exist.
    pub(super) async fn find(
        &self,
        client: &Client<TokioEnv>,
    ) -> Result<Result<Found, Failure>, ClientError> {
        Ok(self.among(&client.describe_topics(self.patterns.is_none().then_some(&self.names)).await?))
    }

    fn among(&self, metadata: &MetadataResponse) -> Result<Found, Failure> {
        let mut found = Found::new();
        for topic in &metadata.topics {
            let name = topic.name.as_deref().unwrap_or_default();
            if self.patterns.as_ref().is_some_and(|patterns| topic.is_internal || !patterns.is_match(name)) {
                continue;
            }
            ottla_client::check(topic.error_code, topic.name.as_ref()).map_err(|e| missing(name, e))?;
            self.partitions
                .iter()
                .try_for_each(|index| check_partition(name, *index, topic.partitions.len()))?;
            let wanted = topic
                .partitions
                .iter()
                .filter(|p| self.partitions.is_empty() || self.partitions.contains(&p.partition_index));
            found.extend(wanted.map(|p| ((name.to_owned(), p.partition_index), 0 <= p.leader_id)));
        }
        if found.is_empty() {
            return Err(
                format!("no topic matches {}: see `ottla topic list`", self.names.join(" or ")).into()
            );
        }
        Ok(found)
    }
}
