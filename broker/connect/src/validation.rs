//! The settings that all connectors have, and the validation of a whole configuration.

use ottla_base::{env::ReadFile, types::TopicName};

use crate::{
    Config, Connector, Plugins, Setting, Type, VERSION, WorkerConfig,
    converters::header,
    settings::{invalid, whole_match},
    transforms::Chain,
};

pub(crate) const CLASS: &str = "connector.class";
pub(crate) const DEAD_LETTERS: &str = "errors.deadletterqueue.topic.name";
/// The most tasks of one connector.
pub(crate) const TASKS_MAX: usize = 256;
const NAME_MAX_BYTES: usize = 200;
const CONVERTERS: [&str; 3] = ["key.converter", "value.converter", "header.converter"];

/// The settings that the worker reads for a connector of this kind.
pub(crate) fn common_settings(is_source: bool) -> Vec<Setting> {
    let new = Setting::new;
    let low = |name, kind, documentation| new(name, kind, documentation).importance("LOW");
    let version = |name| low(name, Type::String, "Has no effect: a worker has one version of each plugin.");
    let mut all = vec![
        new("name", Type::String, "The connector's name.").required().importance("HIGH").shown_as(
            "Connector name",
            "Common",
            1,
            "MEDIUM",
        ),
        new(CLASS, Type::String, "The connector's class, with or without its package.")
            .required()
            .importance("HIGH")
            .shown_as("Connector class", "Common", 2, "LONG"),
        version("connector.plugin.version").default(VERSION).importance("MEDIUM").shown_as(
            "Connector version",
            "Common",
            3,
            "MEDIUM",
        ),
        new("tasks.max", Type::Int, "The most tasks that the connector gets.")
            .default("1")
            .at_least(1)
            .importance("HIGH")
            .shown_as("Tasks max", "Common", 4, "SHORT"),
        low("tasks.max.enforce", Type::Boolean, "Has no effect: the limit always applies.")
            .default("true")
            .shown_as("Enforce tasks max", "Common", 5, "SHORT"),
        low(CONVERTERS[0], Type::Class, "The converter of keys, instead of the worker's.").shown_as(
            "Key converter class",
            "Common",
            6,
            "SHORT",
        ),
        version("key.converter.plugin.version").shown_as("Key converter version", "Common", 7, "SHORT"),
        low(CONVERTERS[1], Type::Class, "The converter of values, instead of the worker's.").shown_as(
            "Value converter class",
            "Common",
            8,
            "SHORT",
        ),
        version("value.converter.plugin.version").shown_as("Value converter version", "Common", 9, "SHORT"),
        low(CONVERTERS[2], Type::Class, "The converter of headers, instead of the worker's.").shown_as(
            "Header converter class",
            "Common",
            10,
            "SHORT",
        ),
        version("header.converter.plugin.version").shown_as(
            "Header converter version",
            "Common",
            11,
            "SHORT",
        ),
        low("transforms", Type::List, "The aliases of the transforms, in their order.").default("").shown_as(
            "Transforms",
            "Transforms",
            12,
            "LONG",
        ),
        low("predicates", Type::List, "The aliases of the predicates.").default("").shown_as(
            "Predicates",
            "Predicates",
            13,
            "LONG",
        ),
        low(
            "config.action.reload",
            Type::String,
            "Has no effect: references are resolved each time a task starts.",
        )
        .default("restart")
        .shown_as("Reload Action", "Common", 14, "MEDIUM"),
        new(
            "errors.retry.timeout",
            Type::Long,
            "How many milliseconds a task that keeps failing still counts as RUNNING. -1 is for ever.",
        )
        .default("0")
        .at_least(-1)
        .shown_as("Retry Timeout for Errors", "Error Handling", 1, "MEDIUM"),
        new("errors.retry.delay.max.ms", Type::Long, "The longest pause before a failed task starts again.")
            .default("60000")
            .at_least(0)
            .shown_as("Maximum Delay Between Retries for Errors", "Error Handling", 2, "MEDIUM"),
        Setting::choice(
            "errors.tolerance",
            &["none", "all"],
            "Whether a bad record fails the task, or is skipped.",
        )
        .shown_as("Error Tolerance", "Error Handling", 3, "SHORT"),
        new("errors.log.enable", Type::Boolean, "Logs each skipped record.").default("false").shown_as(
            "Log Errors",
            "Error Handling",
            4,
            "SHORT",
        ),
        new("errors.log.include.messages", Type::Boolean, "Adds the start of its value to the line.")
            .default("false")
            .shown_as("Log Error Details", "Error Handling", 5, "SHORT"),
    ];
    all.extend(match is_source {
        true => vec![
            low("topic.creation.groups", Type::List, "The aliases of groups of topics that are created with their own settings.").default("").shown_as("Topic Creation Groups", "Topic Creation", 1, "LONG"),
            Setting::choice("exactly.once.support", &["requested", "required"], "Has no effect: sources are always exactly once.").shown_as("Exactly once support", "Exactly Once Support", 2, "SHORT"),
            Setting::choice("transaction.boundary", &["poll", "interval", "connector"], "Whether a transaction ends after a batch, after a time, or where the source's own transaction does.").shown_as("Transaction Boundary", "Exactly Once Support", 3, "SHORT"),
            low("transaction.boundary.interval.ms", Type::Long, "That time. The default is the worker's offset.flush.interval.ms.").at_least(0).shown_as("Transaction boundary interval", "Exactly Once Support", 4, "SHORT"),
            low("offsets.storage.topic", Type::String, "A topic for this connector's offsets, instead of the worker's.").shown_as("Offsets topic", "offsets.topic", 1, "LONG"),
        ],
        false => vec![
            new("topics", Type::List, "The topics to read.").default("").importance("HIGH").shown_as("Topics", "Common", 4, "LONG"),
            new("topics.regex", Type::String, "What the whole names of the topics to read match.").default("").pattern().importance("HIGH").shown_as("Topics regex", "Common", 4, "LONG"),
        ],
    });
    all.extend([
        new(DEAD_LETTERS, Type::String, "The topic for the records that errors.tolerance=all skips.")
            .default("")
            .shown_as("Dead Letter Queue Topic Name", "Error Handling", 6, "MEDIUM"),
        new(
            "errors.deadletterqueue.topic.replication.factor",
            Type::Short,
            "Its replication factor. The default is 3, or the number of brokers.",
        )
        .shown_as("Dead Letter Queue Topic Replication Factor", "Error Handling", 7, "MEDIUM"),
        new(
            "errors.deadletterqueue.context.headers.enable",
            Type::Boolean,
            "Adds the reason and the origin as headers.",
        )
        .default("true")
        .shown_as("Enable Error Context Headers", "Error Handling", 8, "MEDIUM"),
    ]);
    all
}

/// The names in a configuration that nothing defines. They are probably misspelt.
pub(crate) fn unknown_settings<'a>(connector: &Connector, config: &'a Config) -> Vec<&'a str> {
    const PREFIXES: [&str; 10] = [
        "transforms.",
        "predicates.",
        "key.converter.",
        "value.converter.",
        "header.converter.",
        "topic.creation.",
        "producer.override.",
        "consumer.override.",
        "admin.override.",
        "ssl.",
    ];
    let common = common_settings(connector.is_source());
    let is_known = |name: &str| {
        common.iter().chain(&connector.settings).any(|setting| setting.name == name)
            || PREFIXES.iter().any(|prefix| name.starts_with(prefix))
    };
    config.iter().map(|(name, _)| name).filter(|name| !is_known(name)).collect()
}

/// The class and the settings of the converter for `key`, `value` or `header`. A connector that names no class changes the
/// settings of the worker's.
pub(crate) fn converter_of(worker: &WorkerConfig, config: &Config, part: &str) -> (String, Config) {
    let (name, prefix) = (format!("{part}.converter"), format!("{part}.converter."));
    let default = if part == "header" { header::CLASS } else { crate::converters::JSON };
    let inherited = if config.get(&name).is_some() { Config::default() } else { worker.all.under(&prefix) };
    let settings =
        inherited.iter().chain(config.under(&prefix).iter()).chain([("converter.type", part)]).collect();
    (config.get(&name).or(worker.all.get(&name)).unwrap_or(default).into(), settings)
}

/// The definitions that apply to a configuration, each with what is wrong with its value.
pub(crate) struct Verdict<'a> {
    plugins: &'a Plugins,
    config: Config,
    pub(crate) settings: Vec<(Setting, Vec<String>)>,
}

impl<'a> Verdict<'a> {
    pub(crate) fn of(
        plugins: &'a Plugins,
        worker: &WorkerConfig,
        connector: &Connector,
        given: &Config,
        files: ReadFile<'_>,
    ) -> Verdict<'a> {
        let resolved = worker.resolver.resolve(given, files);
        let (config, secrets) = resolved.clone().unwrap_or_else(|_| (given.clone(), Default::default()));
        let mut verdict = Verdict { plugins, config, settings: Vec::new() };
        // Their values become the names of other settings, which responses show.
        let literal = ["name", CLASS, "transforms", "predicates"]
            .into_iter()
            .filter(|name| verdict.config.given(name) != given.given(name));
        let referring: Vec<_> = literal.collect();
        verdict.config.0.extend(referring.iter().map(|name| ((*name).into(), given.text(name).into())));
        verdict.define("", &common_settings(connector.is_source()));
        verdict.define("", &connector.settings);
        verdict.define_plugins();
        verdict.check_common(connector);
        verdict.check_topics(worker);
        referring.iter().for_each(|name| verdict.refuse(name, format!("{name} cannot have a reference")));
        if let Err((name, why)) = resolved {
            verdict.refuse(&name, format!("{name}: {why}"));
        }
        if verdict.errors().next().is_none() {
            verdict.create_parts(worker, connector);
        }
        verdict
            .settings
            .iter_mut()
            .flat_map(|(_, errors)| errors)
            .for_each(|error| *error = secrets.scrub(error));
        verdict
    }

    pub(crate) fn errors(&self) -> impl Iterator<Item = &String> {
        self.settings.iter().flat_map(|(_, errors)| errors)
    }

    fn define(&mut self, prefix: &str, settings: &[Setting]) {
        for setting in settings.iter().map(|setting| setting.prefixed(prefix)) {
            let errors = Vec::from_iter(setting.check(self.config.given(&setting.name)));
            self.settings.push((setting, errors));
        }
    }

    fn refuse(&mut self, name: &str, why: String) {
        match self.settings.iter_mut().find(|(setting, _)| setting.name == name) {
            Some((_, errors)) => errors.push(why),
            None => self.settings.push((Setting::new(name, Type::String, ""), vec![why])),
        }
    }

    fn refuse_value(&mut self, name: &str, why: impl std::fmt::Display) {
        self.refuse(name, invalid(name, self.config.text(name), why));
    }

    fn define_plugins(&mut self) {
        let (plugins, config) = (self.plugins, self.config.clone());
        let mut named = Vec::from(CONVERTERS.map(|name| {
            (
                name.to_owned(),
                format!("{name}."),
                plugins.converters.find(config.text(name)).map(|(_, found)| &found.settings),
            )
        }));
        for list in ["transforms", "predicates"] {
            for prefix in config.list(list).iter().map(|alias| format!("{list}.{alias}.")) {
                let name = format!("{prefix}type");
                self.define(&prefix, &[Setting::new("type", Type::Class, "The class.").required()]);
                let settings = match list {
                    "transforms" => {
                        plugins.transforms.find(config.text(&name)).map(|(_, found)| &found.settings)
                    }
                    _ => plugins.predicates.find(config.text(&name)).map(|(_, found)| &found.settings),
                };
                named.push((name, prefix, settings));
            }
        }
        for (name, prefix, settings) in named.into_iter().filter(|(name, ..)| config.get(name).is_some()) {
            match settings {
                Some(settings) => self.define(&prefix, settings),
                None => {
                    self.refuse_value(&name, format_args!("Class {} could not be found.", config.text(&name)))
                }
            }
        }
    }

    fn check_common(&mut self, connector: &Connector) {
        let config = self.config.clone();
        if NAME_MAX_BYTES < config.text("name").len() || config.text("name").contains(char::is_control) {
            self.refuse(
                "name",
                format!("A name has at most {NAME_MAX_BYTES} bytes, and no control characters"),
            );
        }
        if config.optional::<usize>("tasks.max").is_ok_and(|tasks| Some(TASKS_MAX) < tasks) {
            self.refuse_value("tasks.max", format_args!("Value must be no more than {TASKS_MAX}"));
        }
        for (name, _) in config.iter().filter(|(name, _)| name.ends_with(".override.bootstrap.servers")) {
            self.refuse_value(
                name,
                "a connector uses the worker's cluster: run another worker for another one",
            );
        }
        if config.is("transaction.boundary", "connector") && !connector.defines_transactions {
            let why = "The connector does not support connector-defined transaction boundaries with the given configuration. Please reconfigure it to use a different transaction boundary definition.";
            self.refuse("transaction.boundary", why.into());
        }
        if connector.is_source() {
            return;
        }
        let (topics, regex, dead_letters) =
            (config.list("topics"), config.get("topics.regex"), config.text(DEAD_LETTERS));
        if topics.is_empty() == regex.is_none() {
            let why = if regex.is_none() {
                "Must configure one of topics or topics.regex"
            } else {
                "topics and topics.regex are mutually exclusive options, but both are set."
            };
            ["topics", "topics.regex"].iter().for_each(|name| self.refuse(name, why.into()));
        } else if topics.contains(&dead_letters) {
            self.refuse("topics", format!("The DLQ topic '{dead_letters}' may not be included in the list of topics ('topics=[{}]') consumed by the connector", topics.join(", ")));
        } else if !dead_letters.is_empty()
            && regex.and_then(|regex| whole_match(regex).ok()?.is_match(dead_letters).ok()) == Some(true)
        {
            self.refuse_value("topics.regex", format_args!("it matches the DLQ topic '{dead_letters}'"));
        }
    }

    /// The configuration topic has passwords, and its records create connectors.
    fn check_topics(&mut self, worker: &WorkerConfig) {
        let config = self.config.clone();
        for name in ["topics", DEAD_LETTERS, "offsets.storage.topic"] {
            for topic in config.list(name) {
                if let Err(why) = TopicName::new(topic) {
                    self.refuse_value(name, why);
                } else if worker.is_internal(topic)
                    && (name, topic) != ("offsets.storage.topic", worker.topic("offset"))
                {
                    self.refuse_value(name, "it is an internal topic of the workers");
                }
            }
        }
    }

    /// Finds what shows only when the parts of a task are put together.
    fn create_parts(&mut self, worker: &WorkerConfig, connector: &Connector) {
        if let Err((name, why)) = (connector.check)(&self.config.clone().with_defaults(&connector.settings)) {
            self.refuse(name, format!("{name}: {why}"));
        }
        if let Err(e) = Chain::new(self.plugins, &self.config) {
            self.refuse("transforms", e.to_string());
        }
        for (name, part) in CONVERTERS.into_iter().zip(["key", "value", "header"]) {
            let (class, settings) = converter_of(worker, &self.config, part);
            if let Err(e) = self.plugins.converters.make(&class, &settings) {
                self.refuse(name, format!("{name}: {e}"));
            }
        }
        if let Err((name, why)) = worker.check_overrides(&self.config) {
            self.refuse(&name, format!("{name}: {why}"));
        }
    }
}
