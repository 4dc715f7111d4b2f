//! The part of a plan that names a subsystem's scenario, its further nodes and its features.
//!
//! It is stored among the `settings`, as `scenario` and `scenario.NAME`. The features belong to the scenario, which validates them.

use super::{Fault, Plan};

const KEY: &str = "scenario";
const PREFIX: &str = "scenario.";
const PEERS: &str = "peers";
const PROCESSES: &str = "processes";
const PROCESSES_MAX: usize = 100;

/// Whether a name in `settings` belongs to a scenario.
pub(super) fn is_of_scenario(name: &str) -> bool {
    name == KEY || name.starts_with(PREFIX)
}

impl Plan {
    /// The name of the subsystem's scenario that the plan runs, if any.
    pub fn scenario(&self) -> Option<&str> {
        self.settings.iter().rfind(|(name, _)| name == KEY).map(|(_, value)| value.as_str())
    }

    /// Makes this the plan of a scenario, with `peers` brokers in a second cluster and `processes` processes of the subsystem.
    pub fn set_scenario(&mut self, name: &str, peers: usize, processes: usize) {
        self.put_setting(KEY.to_owned(), name);
        self.set_peers(peers);
        self.set_processes(processes);
    }

    /// The number of brokers in a scenario's second cluster. Their numbers follow those of the plan's `nodes`.
    pub fn peers(&self) -> usize {
        self.count(PEERS)
    }

    /// Sets the number of [peers](Plan::peers).
    pub fn set_peers(&mut self, count: usize) {
        self.set_count(PEERS, count);
    }

    /// The number of a subsystem's processes, such as registries. Their numbers follow those of the [peers](Plan::peers).
    pub fn processes(&self) -> usize {
        self.count(PROCESSES)
    }

    /// Sets the number of [processes](Plan::processes).
    pub fn set_processes(&mut self, count: usize) {
        self.set_count(PROCESSES, count);
    }

    /// The highest number that a fault can name as its node.
    pub fn hosts(&self) -> usize {
        self.nodes.saturating_add(self.peers()).saturating_add(self.processes())
    }

    /// The host name of a node, such as `b1`, `peer1` or `registry1`.
    pub fn host(&self, node: usize) -> String {
        let last_peer = self.nodes + self.peers();
        match self.scenario() {
            Some(scenario) if last_peer < node => format!("{scenario}{}", node - last_peer),
            Some(_) if self.nodes < node => format!("peer{}", node - self.nodes),
            _ => format!("b{node}"),
        }
    }

    /// An event or a fault in words, with the [host names](Plan::host) of a scenario's nodes.
    pub fn in_words(&self, event: &impl ToString) -> String {
        let name = |word: &str| {
            let node: usize = word.strip_prefix('b')?.parse().ok()?;
            Some(self.host(node))
        };
        let (text, is_end) = (event.to_string(), |sign: char| !sign.is_alphanumeric());
        let rename = |piece: &str| {
            let (word, end) = piece.split_at(piece.trim_end_matches(is_end).len());
            name(word).map_or_else(|| piece.to_owned(), |host| host + end)
        };
        text.split_inclusive(is_end).map(rename).collect()
    }

    /// The features that the plan sets for its scenario, by their names without `scenario.`.
    pub fn features(&self) -> impl Iterator<Item = (&str, &str)> {
        let all =
            self.settings.iter().filter_map(|(name, value)| Some((name.strip_prefix(PREFIX)?, &**value)));
        all.filter(|(name, _)| ![PEERS, PROCESSES].contains(name))
    }

    /// The value that the plan gives to a feature of its scenario.
    pub fn feature(&self, name: &str) -> Option<&str> {
        let found = self.settings.iter().rfind(|(given, _)| given.strip_prefix(PREFIX) == Some(name));
        found.map(|(_, value)| value.as_str())
    }

    /// Sets a feature of the plan's scenario.
    pub fn set_feature(&mut self, name: &str, value: &str) {
        self.put_setting(format!("{PREFIX}{name}"), value);
    }

    /// The settings that describe the scenario.
    pub fn scenario_settings(&self) -> impl Iterator<Item = &(String, String)> {
        self.settings.iter().filter(|(name, _)| is_of_scenario(name))
    }

    fn put_setting(&mut self, name: String, value: &str) {
        match self.settings.iter().rposition(|(given, _)| *given == name) {
            Some(at) => value.clone_into(&mut self.settings[at].1),
            None => self.settings.push((name, value.to_owned())),
        }
    }

    fn count(&self, name: &str) -> usize {
        self.feature(name).and_then(|count| count.parse().ok()).unwrap_or(0)
    }

    fn set_count(&mut self, name: &str, count: usize) {
        match count {
            0 => self.settings.retain(|(given, _)| given.strip_prefix(PREFIX) != Some(name)),
            _ => self.set_feature(name, &count.to_string()),
        }
    }

    /// Applies `--set scenario.FEATURE=VALUE`. `None` for any other field.
    pub(super) fn with_scenario_field(&self, field: &str, value: &str) -> Option<Result<Plan, String>> {
        if field == KEY {
            return Some(Err(format!(
                "{KEY}={value}: use --scenario {value} to generate a plan of a scenario"
            )));
        }
        let (feature, mut plan) = (field.strip_prefix(PREFIX)?, self.clone());
        plan.set_feature(feature, value);
        Some(Ok(plan))
    }

    pub(super) fn validate_scenario(&self) -> Result<(), String> {
        let Some(scenario) = self.scenario() else {
            return match self.scenario_settings().next() {
                Some((name, _)) => {
                    Err(format!("{name} is set, and the plan has no scenario: use --scenario"))
                }
                None => Ok(()),
            };
        };
        let count = |name: &str| self.feature(name).map_or(Some(0), |count| count.parse::<usize>().ok());
        if !matches!(count(PEERS), Some(0 | 1 | 3 | 5)) {
            return Err(format!("{PREFIX}{PEERS} is 0, 1, 3 or 5"));
        }
        if count(PROCESSES).is_none_or(|count| PROCESSES_MAX < count) {
            return Err(format!("{PREFIX}{PROCESSES} is 0 to {PROCESSES_MAX}"));
        }
        if self.unclean {
            return Err(format!(
                "unclean is true: the scenario {scenario} needs a cluster that keeps its records"
            ));
        }
        Ok(())
    }

    /// Whether a fault names a peer or a process, and is of a kind that can strike them.
    pub(super) fn fits_scenario_node(&self, fault: Fault) -> bool {
        let is_further = |node: usize| self.nodes < node && node <= self.hosts();
        match fault {
            Fault::Down { node, .. }
            | Fault::Pause { node, .. }
            | Fault::Isolate { node, .. }
            | Fault::Cut { node, .. }
            | Fault::Reset { node }
            | Fault::Jump { node, .. }
            | Fault::WrongClock { node, .. } => is_further(node),
            Fault::LoseDisk { node, .. } => is_further(node) && self.nodes + self.peers() < node,
            Fault::Block { from, to, .. } => from != to && 0 < from.min(to) && is_further(from.max(to)),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::{Event, Fault, Plan};

    #[test]
    fn faults_name_the_nodes_of_a_scenario() {
        let mut plan = Plan::short(3);
        plan.set_scenario("mirror", 1, 2);
        plan.events = vec![Event { at_ms: 5, fault: Fault::Block { from: 4, to: 6, for_ms: 7 } }];
        let plan = plan.with([("scenario.operator", "true"), ("settings", "[]")]).expect("all fits");
        assert_eq!(Plan::parse(&plan.to_string()).as_ref(), Ok(&plan));
        assert_eq!(plan.in_words(&plan.events[0]), "at 0.005 s mirror2 does not hear peer1 for 7 ms");
        assert_eq!(Vec::from_iter(plan.features()), [("operator", "true")]);
        assert_eq!(plan.broker_settings().count(), 0);
        for (field, value) in [("scenario.processes", "1"), ("scenario.peers", "2"), ("scenario", "link")] {
            assert!(plan.with([(field, value)]).is_err(), "{field}");
        }
        assert!(Plan::short(3).with([("scenario.operator", "true")]).is_err());
    }
}
