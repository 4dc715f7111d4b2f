//! MirrorMaker's replication policies: what a topic is called on the target.

/// How topics are renamed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Policy {
    /// Names stay as they are, except those of heartbeats.
    pub(crate) is_identity: bool,
    /// On the way back from a link, every name stays, and none says what its topic is for.
    pub(crate) is_way_back: bool,
    pub(super) separator: String,
    /// The separator in the names of MirrorMaker's own topics.
    pub(super) internal_separator: String,
    /// The clusters of the file.
    pub(super) aliases: Vec<String>,
}

pub(crate) const HEARTBEATS: &str = "heartbeats";

impl Policy {
    pub(crate) fn is_heartbeats(&self, topic: &str) -> bool {
        !self.is_way_back && topic.rsplit(&self.separator).next() == Some(HEARTBEATS)
    }

    pub(crate) fn renames(&self, topic: &str) -> bool {
        !self.is_identity || self.is_heartbeats(topic)
    }

    pub(crate) fn target_name(&self, source: &str, topic: &str) -> String {
        if self.renames(topic) { format!("{source}{}{topic}", self.separator) } else { topic.into() }
    }

    /// Whether a topic's name shows that it has passed through a cluster.
    pub(super) fn came_from(&self, cluster: &str, topic: &str) -> bool {
        // A name that contains the separator, such as us-east, may also be part of an ordinary topic's name.
        let may_be_inside = !cluster.contains(&self.separator)
            || self.aliases.iter().any(|alias| self.without_prefix(alias, topic).is_some());
        let inner = format!("{0}{cluster}{0}", self.separator);
        self.without_prefix(cluster, topic).is_some()
            || may_be_inside && self.renames(topic) && topic.contains(&inner)
    }

    /// The name that a topic has in a cluster, if it is named like a copy from there.
    pub(crate) fn without_prefix<'a>(&self, cluster: &str, topic: &'a str) -> Option<&'a str> {
        topic.strip_prefix(cluster)?.strip_prefix(&self.separator).filter(|_| self.renames(topic))
    }

    /// Whether a topic belongs to Kafka or to a mirror.
    pub(super) fn is_internal(&self, topic: &str) -> bool {
        if self.is_way_back {
            return ottla_base::types::is_internal(topic);
        }
        let is_of_mirror =
            topic.starts_with("mm2") && (topic.ends_with(".internal") || topic.ends_with(&self.internal("")));
        topic.starts_with("__")
            || topic.starts_with('.')
            || is_of_mirror
            || topic.ends_with(&self.checkpoints(""))
    }

    pub(crate) fn checkpoints(&self, source: &str) -> String {
        self.internal(&format!("{source}{}checkpoints", self.internal_separator))
    }

    /// `other` is the cluster that does not hold the topic.
    pub(crate) fn offset_syncs(&self, other: &str) -> String {
        self.internal(&format!("mm2-offset-syncs{}{other}", self.internal_separator))
    }

    fn internal(&self, name: &str) -> String {
        format!("{name}{}internal", self.internal_separator)
    }
}
