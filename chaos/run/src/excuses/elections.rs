//! The partitions that have had an unclean election.
//!
//! The evidence is the controller's warning, so an unclean election that it does not report excuses nothing.

use std::collections::BTreeSet;

use crate::{plan::Topic, workloads::operator::SIDE_TOPIC};

#[derive(Clone, Default)]
pub(crate) struct Elections {
    is_allowed: bool,
    unclean: BTreeSet<String>,
}

impl Elections {
    pub(super) fn new(is_allowed: bool) -> Elections {
        Elections { is_allowed, unclean: BTreeSet::new() }
    }

    /// Takes in a line of a broker's log.
    pub(crate) fn logged(&mut self, id: &str, text: &str) {
        if self.is_allowed && id == "unclean-election" {
            self.unclean.extend(text.split(':').next().map(str::to_owned));
        }
    }

    pub(super) fn unclean(&self) -> impl Iterator<Item = &str> {
        self.unclean.iter().map(String::as_str)
    }

    pub(crate) fn was_unclean(&self, partition: &str) -> bool {
        self.unclean.contains(partition)
    }

    pub(crate) fn was_any_unclean(&self) -> bool {
        !self.unclean.is_empty()
    }

    fn topics(&self) -> impl Iterator<Item = &str> {
        self.unclean().filter_map(|partition| Some(partition.rsplit_once('-')?.0))
    }

    /// Whether the group that reads the history topic may have lost records or commits.
    pub(crate) fn affects_group(&self) -> bool {
        self.topics().any(|topic| [Topic::History.name(), Topic::Offsets.name()].contains(&topic))
    }

    /// Whether the queue may have lost records, whose state it then forgets.
    pub(crate) fn affects_queue(&self) -> bool {
        self.topics().any(|topic| topic == Topic::Shared.name())
    }

    /// Whether a coordinator, or a partition with transactions or a queue, may have lost records. A transaction may
    /// then stay open for ever.
    pub(crate) fn affects_coordinators(&self) -> bool {
        self.topics().any(|topic| topic != Topic::History.name() && !topic.starts_with(SIDE_TOPIC))
    }
}
