//! The numbers that make a model finite: how many nodes, records and faults it has.

use std::fmt;

/// One number of a model.
#[derive(Clone, Copy, Debug)]
pub struct Bound {
    /// The name, as `--set` takes it.
    pub name: &'static str,
    /// What it counts.
    pub about: &'static str,
    /// The value in an exhaustive search.
    pub default: u8,
    /// The lowest and the highest value that a random schedule generates.
    pub random: (u8, u8),
    /// The lowest and the highest value that the model supports.
    pub allowed: (u8, u8),
}

impl Bound {
    /// A number of events, which may be 0.
    pub(crate) const fn new(name: &'static str, default: u8, random: (u8, u8), about: &'static str) -> Bound {
        Bound { name, about, default, random, allowed: (0, 100) }
    }

    pub(crate) const fn within(self, least: u8, most: u8) -> Bound {
        Bound { allowed: (least, most), ..self }
    }
}

/// A value for each bound of a model.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bounds(Vec<(&'static str, u8)>);

impl Bounds {
    /// Takes the values from `settings`, which have the form `NAME=VALUE`, and the others from `otherwise`.
    pub(crate) fn new(
        all: &[Bound],
        settings: &[&str],
        mut otherwise: impl FnMut(&Bound) -> u8,
    ) -> Result<Bounds, String> {
        let mut values: Vec<_> = all.iter().map(|bound| (bound.name, otherwise(bound))).collect();
        for setting in settings {
            let (name, value) =
                setting.split_once('=').ok_or_else(|| format!("{setting:?} is not NAME=VALUE"))?;
            let at = all.iter().position(|bound| bound.name == name).ok_or_else(|| {
                let names: Vec<&str> = all.iter().map(|bound| bound.name).collect();
                format!("this model has no bound {name:?}: it has {}", names.join(", "))
            })?;
            let (least, most) = all[at].allowed;
            let value = value.parse::<u8>().ok().filter(|value| (least..=most).contains(value));
            values[at].1 = value.ok_or_else(|| format!("{name} must be a number from {least} to {most}"))?;
        }
        Ok(Bounds(values))
    }

    /// Returns each name with its value.
    pub fn iter(&self) -> impl Iterator<Item = (&'static str, u8)> {
        self.0.iter().copied()
    }

    pub(crate) fn get(&self, name: &str) -> u8 {
        self.iter().find(|(known, _)| *known == name).expect("a model reads only its own bounds").1
    }
}

impl fmt::Display for Bounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let settings: Vec<String> = self.iter().map(|(name, value)| format!("{name}={value}")).collect();
        f.write_str(&settings.join(" "))
    }
}
