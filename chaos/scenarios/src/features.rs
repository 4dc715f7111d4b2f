//! The features of a subsystem, among which a seed chooses.

use ottla_chaos_plan::Plan;

/// A choice of a scenario. A plan's text lists it as the setting `scenario.NAME`.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Feature {
    /// Its name.
    pub name: &'static str,
    /// What it changes.
    pub about: &'static str,
    /// Its values. The first is the simplest, and applies where a plan has none. A value that is repeated is chosen more often.
    pub values: &'static [&'static str],
}

impl Feature {
    /// A feature that two seeds in three have.
    pub(crate) const fn flag(name: &'static str, about: &'static str) -> Feature {
        Feature { name, about, values: &["false", "true", "true"] }
    }

    pub(crate) const fn of(
        name: &'static str,
        values: &'static [&'static str],
        about: &'static str,
    ) -> Feature {
        Feature { name, about, values }
    }

    /// Its values, each once.
    pub fn distinct_values(&self) -> Vec<&'static str> {
        let firsts = self.values.iter().enumerate().filter(|(at, value)| !self.values[..*at].contains(value));
        firsts.map(|(_, value)| *value).collect()
    }
}

/// Reads the features of the plan that a scenario is given, which has all of them.
pub(crate) trait Features {
    fn word(&self, name: &str) -> &str;

    fn is_on(&self, name: &str) -> bool {
        self.word(name) == "true"
    }

    fn number(&self, name: &str) -> u64 {
        self.word(name).parse().unwrap_or_else(|_| panic!("the feature {name} is not a number"))
    }
}

impl Features for Plan {
    fn word(&self, name: &str) -> &str {
        self.feature(name).unwrap_or_else(|| panic!("the scenario has no feature {name}"))
    }
}
