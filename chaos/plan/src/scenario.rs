//! The part of a plan that names a subsystem's scenario, its additional nodes and its features.

use super::{Fault, Plan};

/// The setting that names the scenario in a plan's text. The scenario's fields and features follow it, after a dot.
pub(super) const NAME: &str = "scenario";
const PROCESSES_MAX: usize = 100;

/// A subsystem's scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScenarioPlan {
    /// The name for `--scenario`.
    pub name: String,
    /// The number of brokers in a second cluster. Their numbers follow those of the plan's `nodes`.
    pub peers: usize,
    /// The number of the subsystem's processes, such as registries. Their numbers follow those of the peers.
    pub processes: usize,
    /// The names and values of the features that are set. They belong to the scenario, which validates them.
    pub features: Vec<(String, String)>,
}

impl ScenarioPlan {
    /// The settings that describe the scenario in a plan's text.
    pub(super) fn listed(&self) -> Vec<(String, String)> {
        let mut listed = vec![(NAME.to_owned(), self.name.clone())];
        for (field, count) in [("peers", self.peers), ("processes", self.processes)] {
            if count > 0 {
                listed.push((format!("{NAME}.{field}"), count.to_string()));
            }
        }
        listed.extend(self.features.iter().map(|(name, value)| (format!("{NAME}.{name}"), value.clone())));
        listed
    }
}

impl Plan {
    /// The name of the subsystem's scenario that the plan runs, if any.
    pub fn scenario(&self) -> Option<&str> {
        self.scenario.as_ref().map(|scenario| scenario.name.as_str())
    }

    /// The number of the scenario's [peers](ScenarioPlan::peers); 0 without a scenario.
    pub fn peers(&self) -> usize {
        self.scenario.as_ref().map_or(0, |scenario| scenario.peers)
    }

    /// The number of the scenario's [processes](ScenarioPlan::processes); 0 without a scenario.
    pub fn processes(&self) -> usize {
        self.scenario.as_ref().map_or(0, |scenario| scenario.processes)
    }

    /// Returns the plan's scenario for modification.
    ///
    /// # Panics
    /// The plan has no scenario.
    pub fn scenario_mut(&mut self) -> &mut ScenarioPlan {
        self.scenario.as_mut().expect("the plan has a scenario")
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

    /// Describes an event or a fault, using the [host names](Plan::host) of a scenario's nodes.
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

    /// The names and values of the features that the plan sets for its scenario.
    pub fn features(&self) -> impl Iterator<Item = (&str, &str)> {
        let features = self.scenario.iter().flat_map(|scenario| &scenario.features);
        features.map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// The value that the plan gives to a feature of its scenario.
    pub fn feature(&self, name: &str) -> Option<&str> {
        self.features().find(|(given, _)| *given == name).map(|(_, value)| value)
    }

    /// Sets a feature of the plan's scenario.
    ///
    /// # Panics
    /// The plan has no scenario.
    pub fn set_feature(&mut self, name: &str, value: &str) {
        let features = &mut self.scenario_mut().features;
        match features.iter().position(|(given, _)| given == name) {
            Some(at) => value.clone_into(&mut features[at].1),
            None => features.push((name.to_owned(), value.to_owned())),
        }
    }

    /// Sets `scenario.FIELD`, where the field is `peers`, `processes` or a feature.
    pub(super) fn set_scenario_field(&mut self, field: &str, value: &str) -> Result<(), String> {
        if self.scenario.is_none() {
            return Err(format!("{NAME}.{field} is set, and the plan has no scenario: use --scenario"));
        }
        let count = || {
            value.parse::<usize>().map_err(|_| format!("{NAME}.{field}={value}: it is a number from 0 on"))
        };
        match field {
            "peers" => self.scenario_mut().peers = count()?,
            "processes" => self.scenario_mut().processes = count()?,
            _ => self.set_feature(field, value),
        }
        Ok(())
    }

    pub(super) fn validate_scenario(&self) -> Result<(), String> {
        let Some(scenario) = self.scenario() else { return Ok(()) };
        if !matches!(self.peers(), 0 | 1 | 3 | 5) {
            return Err(format!("{NAME}.peers is 0, 1, 3 or 5"));
        }
        if self.processes() > PROCESSES_MAX {
            return Err(format!("{NAME}.processes is 0 to {PROCESSES_MAX}"));
        }
        if self.unclean {
            return Err(format!(
                "unclean is true: the scenario {scenario} needs a cluster that keeps its records"
            ));
        }
        Ok(())
    }

    /// Whether a fault targets a peer or a process, and is of a kind that applies to such a node.
    pub(super) fn fits_scenario_node(&self, fault: Fault) -> bool {
        let is_additional = |node: usize| self.nodes < node && node <= self.hosts();
        match fault {
            Fault::Down { node, .. }
            | Fault::Pause { node, .. }
            | Fault::Isolate { node, .. }
            | Fault::Cut { node, .. }
            | Fault::Reset { node }
            | Fault::Jump { node, .. }
            | Fault::WrongClock { node, .. } => is_additional(node),
            Fault::LoseDisk { node, .. } => is_additional(node) && self.nodes + self.peers() < node,
            Fault::Block { from, to, .. } => from != to && 0 < from.min(to) && is_additional(from.max(to)),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::{Event, Fault, Plan, ScenarioPlan};

    #[test]
    fn faults_name_the_nodes_of_a_scenario() {
        let mut plan = Plan::short(3);
        plan.scenario =
            Some(ScenarioPlan { name: "mirror".into(), peers: 1, processes: 2, features: Vec::new() });
        plan.events = vec![Event::at(5, Fault::Block { from: 4, to: 6, for_ms: 7 })];
        let plan = plan.with([("scenario.operator", "true"), ("settings", "[]")]).expect("all fits");
        assert_eq!(Plan::parse(&plan.to_string()).as_ref(), Ok(&plan));
        assert_eq!(plan.in_words(&plan.events[0]), "at 0.005 s mirror2 does not hear peer1 for 7 ms");
        assert_eq!(Vec::from_iter(plan.features()), [("operator", "true")]);
        assert!(plan.settings.is_empty());
        for (field, value) in [("scenario.processes", "1"), ("scenario.peers", "2"), ("scenario", "link")] {
            assert!(plan.with([(field, value)]).is_err(), "{field}");
        }
        assert!(Plan::short(3).with([("scenario.operator", "true")]).is_err());
    }
}
