//! The log levels that the REST API has set.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use serde_json::{Value as Json, json};

const LEVELS: [&str; 7] = ["OFF", "FATAL", "ERROR", "WARN", "INFO", "DEBUG", "TRACE"];
const LOGGERS_MAX: usize = 256;

type Apply = Box<dyn Fn(&str) + Send + Sync>;

/// A logger is `root` or the path of a module, such as `ottla_client::producer`.
#[derive(Default)]
pub(crate) struct Loggers {
    /// Each level, and when it was set.
    levels: Mutex<BTreeMap<String, (String, i64)>>,
    pub(super) apply: Mutex<Option<Apply>>,
}

impl Loggers {
    pub(crate) fn is_level(&self, level: &str) -> bool {
        LEVELS.contains(&level)
    }

    pub(crate) fn is_name(&self, name: &str) -> bool {
        name.len() <= 200 && name.chars().all(|c| c.is_ascii_alphanumeric() || "_:.$".contains(c))
    }

    pub(crate) fn all(&self) -> Json {
        let mut all = json!({"root": {"level": "INFO", "last_modified": null}});
        self.levels
            .lock()
            .iter()
            .for_each(|(name, (level, at))| all[name] = json!({"level": level, "last_modified": at}));
        all
    }

    pub(crate) fn set(&self, name: &str, level: &str, now_ms: i64) {
        let mut levels = self.levels.lock();
        if self.is_level(level)
            && self.is_name(name)
            && (levels.len() < LOGGERS_MAX || levels.contains_key(name))
        {
            levels.insert(name.into(), (level.into(), now_ms));
        }
        let directive = |(name, (level, _)): (&String, &(String, i64))| {
            format!(",{}={}", if name == "root" { "ottla" } else { name }, level.replace("FATAL", "ERROR"))
        };
        let root = if levels.contains_key("root") { "warn" } else { "warn,ottla=info" };
        self.apply
            .lock()
            .iter()
            .for_each(|apply| apply(&format!("{root}{}", levels.iter().map(directive).collect::<String>())));
    }
}
