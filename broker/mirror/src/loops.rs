//! Finds loops that one file does not show, because another file or a link has the way back.

use std::collections::{BTreeMap, BTreeSet};

use ottla_admin::mirror_status;
use ottla_base::{collect::CollectTree, env::Env};
use ottla_client::{ClientError, Str, Uuid, messages::generated::metadata::MetadataResponse};

use crate::{config::filter::Filter, flow::Flow};

/// A flow that writes into this flow's source.
struct Upstream {
    /// The name that its file has for its source.
    alias: String,
    /// Whether that is this flow's target, if its status tells.
    is_from_target: Option<bool>,
    /// The topics that it copies without a prefix, if it is running.
    same_names: Option<[Filter; 2]>,
}

/// The flows that write into the source.
pub(crate) struct Loops<'a> {
    upstream: Vec<Upstream>,
    on_target: BTreeSet<&'a Str>,
    /// The topics of the source that follow a link from the target.
    linked: BTreeSet<Str>,
    /// Why a status cannot be read now. No topic may be added meanwhile.
    pub(crate) failure: Option<String>,
}

fn unsure<E: Env>(flow: &Flow<E>, error: &ClientError) -> String {
    format!("new topics wait until loops can be ruled out: {}", flow.at_source(error))
}

impl<'a> Loops<'a> {
    pub(crate) async fn find<E: Env>(
        flow: &Flow<E>,
        source: &MetadataResponse,
        target: &'a MetadataResponse,
    ) -> Loops<'a> {
        let (config, mut upstream, mut failure) = (flow.config(), Vec::new(), None);
        let names: BTreeSet<&str> =
            source.topics.iter().filter_map(|topic| topic.name.as_deref()).collect_tree();
        let positions =
            |name: &&'_ str| Some(name.strip_prefix("mm2-offsets.")?.strip_suffix(".internal")?.to_owned());
        let aliases: BTreeSet<String> = names
            .iter()
            .filter_map(|name| mirror_status::source_of(name).map(str::to_owned).or(positions(name)))
            .collect_tree();
        // The prefix shows what came from a cluster that has the same name in both files.
        for alias in
            aliases.into_iter().filter(|alias| config.policy.is_identity || *alias != config.target.alias)
        {
            // Clusters from one template can share an id.
            let can_tell =
                names.contains(&*mirror_status::topic(&alias)) && source.cluster_id != target.cluster_id;
            let status =
                if can_tell { mirror_status::selection(&flow.source, &alias).await } else { Ok(None) };
            if let Some(e) = status.as_ref().err().filter(|e| e.is_retriable()) {
                failure = Some(unsure(flow, e));
            }
            let status = status.unwrap_or_default();
            upstream.push(Upstream {
                is_from_target: status
                    .as_ref()
                    .map(|(other, _)| target.cluster_id.as_deref() == Some(&other.source_cluster)),
                same_names: status
                    .filter(|(_, is_running)| *is_running)
                    .and_then(|(other, _)| crate::selection::same_names(&other)),
                alias,
            });
        }
        let ids: BTreeMap<&str, Uuid> = target
            .topics
            .iter()
            .filter_map(|topic| Some((topic.name.as_deref()?, topic.topic_id)))
            .collect_tree();
        let linked = match Box::pin(flow.source.topics_linked_from(&ids)).await {
            Err(e) if e.is_retriable() => {
                failure = Some(unsure(flow, &e));
                BTreeSet::new()
            }
            // Kafka has no links, and the mirror's user may be unable to see them.
            linked => linked.unwrap_or_default(),
        };
        Loops {
            upstream,
            linked,
            failure,
            on_target: target.topics.iter().filter_map(|topic| topic.name.as_ref()).collect_tree(),
        }
    }

    /// Says why a topic of the source must not be copied, if it came from the target.
    pub(crate) fn check<E: Env>(&self, flow: &Flow<E>, topic: &str) -> Option<String> {
        let config = flow.config();
        let (source, target) = (&config.source.alias, &config.target.alias);
        if self.linked.contains(topic) {
            return Some(format!(
                "{topic} would be copied in a loop, because it follows a link from {target}: promote it, or add it to topics.exclude"
            ));
        }
        self.upstream.iter().find_map(|Upstream { alias, is_from_target, same_names }| {
            let is_echo = |[included, excluded]: &[Filter; 2]| included.matches(topic) && !excluded.matches(topic);
            if *is_from_target == Some(true) && !config.policy.renames(topic) && same_names.as_ref().is_some_and(is_echo) {
                return Some(format!(
                    "{topic} would be copied in a loop, because another mirror copies it from {target} to {source}: stop that one, \
                     or give the two different topics"
                ));
            }
            let original = config.policy.without_prefix(alias, topic)?;
            // Every target has a topic of heartbeats.
            let is_likely = alias == source && !config.policy.is_heartbeats(topic) && self.on_target.contains(&Str::from(original));
            is_from_target.unwrap_or(is_likely).then(|| {
                format!(
                    "topics that begin with {alias} would be copied in a loop, because another file has that name for {target}: \
                     give each cluster one name in all files, or add them to topics.exclude"
                )
            })
        })
    }
}
