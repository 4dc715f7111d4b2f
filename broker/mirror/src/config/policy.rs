//! MirrorMaker's replication policies: what a topic is called on the target.

/// How topics are renamed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Policy {
    /// Names stay as they are, except those of heartbeats.
    pub(super) is_identity: bool,
    pub(super) separator: String,
    /// The separator in the names of MirrorMaker's own topics.
    pub(super) internal_separator: String,
}

pub(crate) const HEARTBEATS: &str = "heartbeats";

impl Policy {
    pub(crate) fn is_heartbeats(&self, topic: &str) -> bool {
        topic.rsplit(&self.separator).next() == Some(HEARTBEATS)
    }

    fn renames(&self, topic: &str) -> bool {
        !self.is_identity || self.is_heartbeats(topic)
    }

    pub(crate) fn target_name(&self, source: &str, topic: &str) -> String {
        if self.renames(topic) { format!("{source}{}{topic}", self.separator) } else { topic.into() }
    }

    /// Whether a topic's name shows that it has passed through a cluster.
    pub(super) fn came_from(&self, cluster: &str, topic: &str) -> bool {
        let prefixes =
            topic.rsplit_once(&self.separator).map(|(prefixes, _)| prefixes.split(&self.separator));
        self.renames(topic) && prefixes.is_some_and(|mut prefixes| prefixes.any(|prefix| prefix == cluster))
    }

    /// Whether a topic belongs to Kafka or to a mirror.
    pub(super) fn is_internal(&self, topic: &str) -> bool {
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
