//! A task's warnings, each with the tables or columns that it concerns.

use std::collections::{BTreeMap, BTreeSet};

use ottla_connect::Context;

use crate::listed;

const NAMES_MAX: usize = 1_000;

pub(crate) struct Warnings {
    context: Context,
    names: BTreeMap<&'static str, BTreeSet<String>>,
}

impl Warnings {
    pub(crate) fn new(context: &Context) -> Warnings {
        Warnings { context: context.clone(), names: BTreeMap::new() }
    }

    /// Adds a warning that outlasts the task, because a table has missed something.
    pub(crate) fn add_gap(&self, warning: &str, table: &str) {
        self.context.notes().add_gap(warning, table, table);
    }

    /// Stops the sink until the table is repaired, or an operator accepts it as it is.
    pub(crate) fn add_stop(&self, cause: &str, table: &str) {
        self.context.notes().add_stop(cause, table, table);
    }

    pub(crate) fn add(&mut self, warning: &'static str, name: &str) {
        let names = self.names.entry(warning).or_default();
        if names.len() < NAMES_MAX && !names.contains(name) {
            names.insert(name.into());
            self.context.warn(warning, listed(&*names).map(|names| format!("{warning}: {names}")));
        }
    }
}
