//! Looks settings up by MirrorMaker's prefixes, and remembers which were used.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    str::FromStr,
    time::Duration,
};

use ottla_base::collect::CollectTree;

use super::filter::Filter;

pub(super) struct File<'a> {
    entries: &'a BTreeMap<String, String>,
    used: RefCell<BTreeSet<&'a str>>,
}

/// The settings under some prefixes. An earlier prefix wins over a later one.
pub(super) struct Scope<'a> {
    file: &'a File<'a>,
    prefixes: Vec<String>,
}

/// The value without its trailing comment, if it has one. Java's properties have no such comments.
fn before_comment(value: &str) -> Option<&str> {
    let (before, _) = value.split_once('#')?;
    before.ends_with([' ', '\t']).then(|| before.trim_end())
}

impl<'a> File<'a> {
    pub(super) fn new(entries: &'a BTreeMap<String, String>) -> File<'a> {
        File { entries, used: RefCell::default() }
    }

    pub(super) fn scope<const N: usize>(&'a self, prefixes: [&str; N]) -> Scope<'a> {
        Scope { file: self, prefixes: prefixes.map(str::to_owned).into() }
    }

    pub(super) fn unused(&self) -> Vec<String> {
        self.entries.keys().filter(|key| !self.used.borrow().contains(key.as_str())).cloned().collect()
    }
}

impl<'a> Scope<'a> {
    /// The whole key and the value.
    fn entry(&self, name: &str) -> Option<(&'a str, &'a str)> {
        let found: Vec<_> = self
            .prefixes
            .iter()
            .filter_map(|prefix| self.file.entries.get_key_value(&format!("{prefix}{name}")))
            .collect();
        self.file.used.borrow_mut().extend(found.iter().map(|(key, _)| key.as_str()));
        found.first().map(|(key, value)| (key.as_str(), value.trim()))
    }

    /// The same for a value that cannot contain a comment, which is left out.
    fn plain_entry(&self, name: &str) -> Option<(&'a str, &'a str)> {
        self.entry(name).map(|(key, value)| (key, before_comment(value).unwrap_or(value)))
    }

    pub(super) fn get(&self, name: &str) -> Option<&'a str> {
        self.entry(name).map(|(_, value)| value)
    }

    /// All settings whose names begin with one of `starts`.
    pub(super) fn starting_with(&self, starts: &[&str]) -> BTreeMap<String, String> {
        let keys = self.file.entries.keys();
        let names =
            keys.flat_map(|key| self.prefixes.iter().filter_map(|prefix| key.strip_prefix(prefix.as_str())));
        let wanted = names.filter(|name| starts.iter().any(|start| name.starts_with(start)));
        wanted.filter_map(|name| Some((name.to_owned(), self.get(name)?.to_owned()))).collect_tree()
    }

    pub(super) fn number<T: FromStr>(&self, name: &str) -> Result<Option<T>, String> {
        let parse = |(key, value): (&str, &str)| {
            value.parse().map_err(|_| format!("{key}: '{value}' is not a whole number in range"))
        };
        self.plain_entry(name).map(parse).transpose()
    }

    /// The position of the value among `choices`. The first one is the default.
    pub(super) fn choice(&self, name: &str, choices: &[&str]) -> Result<usize, String> {
        let Some((key, value)) = self.plain_entry(name) else { return Ok(0) };
        // A class may be given with or without its package.
        let is_meant = |choice: &&str| {
            value.eq_ignore_ascii_case(choice) || value.ends_with(&format!(".mirror.{choice}"))
        };
        choices
            .iter()
            .position(is_meant)
            .ok_or_else(|| format!("{key}: '{value}' is not supported: use {}", choices.join(" or ")))
    }

    pub(super) fn flag(&self, name: &str, default: bool) -> Result<bool, String> {
        Ok(default == (self.choice(name, &if default { ["true", "false"] } else { ["false", "true"] })? == 0))
    }

    /// The period of a task with the settings `TASK.enabled` and `TASK.interval.seconds`, or `None` if it is off.
    pub(super) fn period(&self, task: &str, is_on: bool, seconds: i32) -> Result<Option<Duration>, String> {
        let is_on = self.flag(&format!("{task}.enabled"), is_on)?;
        let seconds = self.number(&format!("{task}.interval.seconds"))?.unwrap_or(seconds);
        Ok(u64::try_from(seconds).ok().filter(|_| is_on).map(|seconds| Duration::from_secs(seconds.max(1))))
    }

    /// A filter, which MirrorMaker before 3.0 called a blacklist if it excludes.
    pub(super) fn filter(&self, name: &str, default: &str) -> Result<Filter, String> {
        let (key, list) = self
            .entry(name)
            .or(self.entry(&name.replace(".exclude", ".blacklist")))
            .unwrap_or((name, default));
        if before_comment(list).is_some() {
            return Err(format!(
                "{key}: a trailing comment becomes part of the last expression: put it on its own line"
            ));
        }
        Filter::new(list).map_err(|why| format!("{key}: {why}"))
    }
}
