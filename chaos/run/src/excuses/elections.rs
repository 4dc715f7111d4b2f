//! The partitions that have had an unclean election.
//!
//! The evidence is the controller's warning, so an unclean election that it does not report excuses nothing.

use std::collections::BTreeSet;

use ottla_chaos_check::group::Losses;
use ottla_core::share::config::STATE_TOPIC;

use crate::{plan::Topic, workloads::transactions};

#[derive(Clone, Default)]
pub(crate) struct Elections {
    is_allowed: bool,
    unclean: BTreeSet<String>,
}

impl Elections {
    pub(super) fn new(is_allowed: bool) -> Elections {
        Elections { is_allowed, unclean: BTreeSet::new() }
    }

    /// Records an unclean election if this line of a broker's log reports one.
    pub(crate) fn logged(&mut self, id: &str, text: &str) {
        if self.is_allowed && id == "unclean-election" {
            self.unclean.extend(text.split(':').next().map(str::to_owned));
        }
    }

    /// Records an unclean election that a scenario's operator has requested.
    pub(crate) fn forced(&mut self, partition: String) {
        self.unclean.insert(partition);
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

    /// Whether a partition of this topic has had an unclean election.
    pub(crate) fn affects(&self, topic: &str) -> bool {
        self.unclean().any(|partition| partition.rsplit_once('-').is_some_and(|(of, _)| of == topic))
    }

    /// What the group that reads the history topic may have lost.
    pub(crate) fn group_losses(&self) -> Losses {
        Losses { records: self.affects(Topic::History.name()), commits: self.affects(Topic::Offsets.name()) }
    }

    /// Whether the clients of the shared topic may have lost records or state. A transaction may then stay open for ever.
    pub(crate) fn affects_shared(&self) -> bool {
        self.affects(Topic::Shared.name()) || self.affects(STATE_TOPIC) || self.affects_coordinators()
    }

    /// Whether the plan's transactional writers or their copier may have lost records or state.
    pub(crate) fn affects_writers(&self) -> bool {
        transactions::TOPICS.iter().any(|topic| self.affects(topic)) || self.affects_coordinators()
    }

    fn affects_coordinators(&self) -> bool {
        self.affects(Topic::Offsets.name()) || self.affects(Topic::Transactions.name())
    }
}
