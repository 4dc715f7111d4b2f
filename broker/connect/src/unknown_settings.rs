//! Finds the settings of a configuration that nothing defines.
//!
//! Most only get a warning, so that configurations for Kafka Connect run as they are. One that was meant to hide, filter or
//! reroute data is refused, because the data would be published without it.

use strsim::damerau_levenshtein;

use crate::{
    Config, Connector, Plugins, Setting, WorkerConfig,
    common_settings::{common_settings, converter_of},
};

/// The settings of clients and of topics, which are checked where they are used.
const PASSED_ON: [&str; 5] =
    ["topic.creation.", "producer.override.", "consumer.override.", "admin.override.", "ssl."];
/// What the client of a schema registry reads.
const OF_REGISTRY: [&str; 6] = [
    "schema.registry.",
    "ssl.",
    "basic.auth.",
    "bearer.auth.token",
    "key.subject.name.strategy",
    "value.subject.name.strategy",
];
/// The words in the names of settings that hide, filter or reroute.
const SELECTING: [&str; 17] = [
    "exclude",
    "include",
    "blacklist",
    "whitelist",
    "predicate",
    "negate",
    "condition",
    "filter",
    "drop",
    "mask",
    "route",
    "regex",
    "topic",
    "renames",
    "rule",
    "encrypt",
    "syntax",
];
/// The plugins of these packages declare all their settings. Others may read some that they do not declare.
const BUILT_IN: [&str; 3] = ["org.apache.kafka.", "io.debezium.", "io.confluent."];

#[derive(Default)]
pub(crate) struct Unknown<'a> {
    pub(crate) ignored: Vec<&'a str>,
    /// Each with the reason.
    pub(crate) refused: Vec<(&'a str, String)>,
}

/// A transform, a predicate or a converter of a configuration.
struct Part<'a> {
    prefix: String,
    class: &'a str,
    settings: &'a [Setting],
    /// What the worker reads for it.
    own: &'static [&'static str],
}

fn parts<'a>(plugins: &'a Plugins, worker: &WorkerConfig, config: &Config) -> Vec<Part<'a>> {
    let mut parts = Vec::new();
    let mut add = |prefix, found: Option<(&'a str, &'a [Setting])>, own| {
        parts.extend(found.map(|(class, settings)| Part { prefix, class, settings, own }));
    };
    for prefix in config.list("transforms").iter().map(|alias| format!("transforms.{alias}.")) {
        let found = plugins.transforms.settings(config.text(&format!("{prefix}type")));
        add(prefix, found, &["type", "predicate", "negate"][..]);
    }
    for prefix in config.list("predicates").iter().map(|alias| format!("predicates.{alias}.")) {
        let found = plugins.predicates.settings(config.text(&format!("{prefix}type")));
        add(prefix, found, &["type"]);
    }
    for part in ["key", "value", "header"] {
        let found = plugins.converters.settings(&converter_of(worker, config, part).0);
        add(format!("{part}.converter."), found, &["converter.type"]);
    }
    parts
}

fn selects(name: &str) -> bool {
    name.split(['.', '_']).any(|word| SELECTING.contains(&word))
}

/// The known name that `name` probably misspells, if that one hides, filters or reroutes.
fn misspelt<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let is_close = |known: &&str| damerau_levenshtein(&name.to_lowercase(), known) <= 2;
    known.into_iter().filter(|known| selects(known) || *known == "fields").find(is_close)
}

impl<'a> Unknown<'a> {
    pub(crate) fn of(
        plugins: &Plugins,
        worker: &WorkerConfig,
        connector: &Connector,
        config: &'a Config,
    ) -> Unknown<'a> {
        let (common, parts) = (common_settings(connector.is_source()), parts(plugins, worker, config));
        let mut unknown = Unknown::default();
        for (name, _) in config.iter() {
            if common.iter().chain(&connector.settings).any(|setting| setting.name == name)
                || PASSED_ON.iter().any(|prefix| name.starts_with(prefix))
            {
                continue;
            }
            // One alias may begin with another.
            let owner = parts
                .iter()
                .filter(|part| name.starts_with(&part.prefix))
                .max_by_key(|part| part.prefix.len());
            match owner {
                Some(part) => unknown.check(name, part),
                None if let Some(new) = connector
                    .settings
                    .iter()
                    .find(|own| own.former_name == Some(name) && own.name.ends_with("list")) =>
                {
                    unknown
                        .refused
                        .push((name, format!("{name} is the former name of {}: give only one", new.name)))
                }
                None if connector.refuses_unknown_settings
                    && !connector.harmless_settings.contains(&name) =>
                {
                    let why = format!(
                        "{name} is not supported: remove it. `ottla connect plugins {}` lists the settings",
                        connector.class
                    );
                    unknown.refused.push((name, why));
                }
                None => {
                    let known = connector.settings.iter().map(|setting| &*setting.name);
                    let lists = Vec::from_iter(known.filter(|known| known.ends_with("list")));
                    let meant =
                        misspelt(name, lists.iter().copied()).map(|meant| format!("did you mean {meant}?"));
                    let is_list =
                        ["table", "column", "field", "schema"].iter().any(|word| name.starts_with(word))
                            && ["exclude", "include", "blacklist", "whitelist"]
                                .iter()
                                .any(|word| name.contains(word))
                            && BUILT_IN
                                .iter()
                                .chain(&["PostgresSink"])
                                .any(|package| connector.class.starts_with(package));
                    let others = || format!("use {}", lists.join(", "));
                    unknown.add(name, meant.or_else(|| (is_list && !lists.is_empty()).then(others)));
                }
            }
        }
        unknown
    }

    fn check(&mut self, name: &'a str, part: &Part<'_>) {
        let known = || part.settings.iter().map(|setting| &*setting.name).chain(part.own.iter().copied());
        let own = &name[part.prefix.len()..];
        let is_of_registry = known().any(|known| known == "schema.registry.url")
            && OF_REGISTRY.iter().any(|prefix| own.starts_with(prefix));
        if is_of_registry || known().any(|known| known == own) {
            return;
        }
        let remedy = match misspelt(own, known()) {
            _ if !BUILT_IN.iter().any(|package| part.class.starts_with(package)) => None,
            Some(meant) => Some(format!("did you mean {}{meant}?", part.prefix)),
            None => {
                selects(own).then(|| format!("`ottla connect plugins '{}'` lists the settings", part.class))
            }
        };
        self.add(name, remedy);
    }

    /// A setting with a remedy is refused.
    fn add(&mut self, name: &'a str, remedy: Option<String>) {
        match remedy {
            None => self.ignored.push(name),
            Some(remedy) => self.refused.push((
                name,
                format!("{name} is unknown, and without it data may be copied that it should hide or reroute: {remedy}"),
            )),
        }
    }
}
