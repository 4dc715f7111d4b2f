//! The levels of the process's log, which an operator changes while the broker runs.

use std::{collections::BTreeMap, sync::OnceLock};

use parking_lot::Mutex;

/// Kafka's levels. FATAL counts as ERROR.
pub(crate) const LEVELS: [&str; 6] = ["DEBUG", "ERROR", "FATAL", "INFO", "TRACE", "WARN"];
/// The logger that counts where no other does.
pub(crate) const ROOT: &str = "root";
/// The loggers: each counts for all whose names begin with its own. `kafka-configs` takes no colon in a name.
const NAMES: [&str; 13] = [
    ROOT,
    "ottla",
    "ottla.compaction",
    "ottla.retention",
    "ottla_broker.controller",
    "ottla_broker.coordinators",
    "ottla_broker.handlers",
    "ottla_broker.node",
    "ottla_broker.quorum",
    "ottla_broker.replication",
    "ottla_broker.server",
    "ottla_broker.storage",
    "ottla_client",
];

/// Takes directives such as `warn,ottla=info`.
type Apply = Box<dyn Fn(&str) + Send + Sync>;

/// The loggers of a process.
#[derive(Default)]
pub(crate) struct Loggers {
    /// The directives that the process began with, and what takes new ones.
    log: OnceLock<(String, Apply)>,
    /// The levels that were set since.
    own: Mutex<BTreeMap<&'static str, String>>,
}

/// The name by which directives call a logger.
fn target(name: &str) -> String {
    if name == ROOT { String::new() } else { name.replace('.', "::") }
}

impl Loggers {
    /// The log uses these `directives`, and those that `apply` gets.
    pub(crate) fn attach(&self, directives: String, apply: Apply) {
        // A process has one log.
        let _ = self.log.set((directives, apply));
    }

    /// Returns the logger of this name.
    pub(crate) fn find(name: &str) -> Option<&'static str> {
        NAMES.into_iter().find(|known| *known == name.replace("::", "."))
    }

    /// Returns each logger with the level that counts for it.
    pub(crate) fn levels(&self) -> Vec<(&'static str, String)> {
        let own = self.own.lock();
        let first = self.log.get().map_or("", |(directives, _)| directives);
        let first = first
            .split(',')
            .filter(|directive| !directive.is_empty())
            .map(|directive| directive.split_once('=').unwrap_or(("", directive)));
        let mut given: Vec<(String, &str)> = first.map(|(name, level)| (name.to_owned(), level)).collect();
        given.extend(own.iter().map(|(name, level)| (target(name), &**level)));
        let level = |name: &'static str| {
            let count = given.iter().filter(|(prefix, _)| target(name).starts_with(prefix));
            let level = count.max_by_key(|(prefix, _)| prefix.len()).map_or("ERROR", |(_, level)| *level);
            (name, level.trim().to_uppercase())
        };
        NAMES.into_iter().map(level).collect()
    }

    /// Sets the levels of loggers; one without a level has its first one again.
    pub(crate) fn set(&self, changes: &[(&'static str, Option<String>)]) {
        let mut own = self.own.lock();
        for (name, level) in changes {
            match level {
                Some(level) => own.insert(name, level.clone()),
                None => own.remove(name),
            };
        }
        let Some((first, apply)) = self.log.get() else { return };
        let directive = |(name, level): (&&str, &String)| {
            let level = if level == "FATAL" { "ERROR" } else { level };
            if *name == ROOT { format!(",{level}") } else { format!(",{}={level}", target(name)) }
        };
        // The last one of a name counts.
        apply(&(first.clone() + &own.iter().map(directive).collect::<String>()));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn the_longest_name_counts() {
        let (loggers, told) = (Loggers::default(), Arc::new(Mutex::new(String::new())));
        let level = |name| loggers.levels().into_iter().find(|(known, _)| *known == name).unwrap().1;
        assert_eq!(Loggers::find("ottla_broker::quorum"), Some("ottla_broker.quorum"));
        assert_eq!(level(ROOT), "ERROR");
        let into = told.clone();
        let apply = move |directives: &str| directives.clone_into(&mut into.lock());
        loggers.attach("warn,ottla=info".into(), Box::new(apply));
        assert_eq!((level(ROOT), level("ottla_broker.quorum")), ("WARN".into(), "INFO".into()));
        loggers.set(&[(ROOT, Some("FATAL".into())), ("ottla_broker.quorum", Some("TRACE".into()))]);
        assert_eq!((level(ROOT), level("ottla_broker.quorum")), ("FATAL".into(), "TRACE".into()));
        assert_eq!(*told.lock(), "warn,ottla=info,ottla_broker::quorum=TRACE,ERROR");
        loggers.set(&[("ottla_broker.quorum", None)]);
        assert_eq!(level("ottla_broker.quorum"), "INFO");
    }
}
