//! The validation of a whole configuration.

use ottla_base::{env::ReadFile, types::TopicName};

use crate::plugins::JAVA_HINT;
use crate::{
    Config, Connector, Plugins, Setting, Type, WorkerConfig,
    common_settings::{CLASS, CONVERTERS, DEAD_LETTERS, TASKS_MAX, common_settings, converter_of},
    settings::{invalid, whole_match},
    transforms::Chain,
    unknown_settings::Unknown,
};

const NAME_MAX_BYTES: usize = 200;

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
        let given = &given.clone().with_current_names(&connector.settings);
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
        for (name, why) in Unknown::of(plugins, worker, connector, given).refused {
            verdict.refuse(name, why);
        }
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
        let converter = |name: &str| {
            (name.to_owned(), format!("{name}."), plugins.converters.settings(config.text(name)))
        };
        let mut named = Vec::from(CONVERTERS.map(converter));
        for list in ["transforms", "predicates"] {
            for prefix in config.list(list).iter().map(|alias| format!("{list}.{alias}.")) {
                let name = format!("{prefix}type");
                self.define(&prefix, &[Setting::new("type", Type::Class, "The class.").required()]);
                let settings = match list {
                    "transforms" => plugins.transforms.settings(config.text(&name)),
                    _ => plugins.predicates.settings(config.text(&name)),
                };
                named.push((name, prefix, settings));
            }
        }
        for (name, prefix, settings) in named.into_iter().filter(|(name, ..)| config.get(name).is_some()) {
            match settings {
                Some((_, settings)) => self.define(&prefix, settings),
                None => self.refuse_value(
                    &name,
                    format_args!("Class {} could not be found. {JAVA_HINT}", config.text(&name)),
                ),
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
        if config.is("transaction.boundary", "connector") && connector.transaction_timeout.is_none() {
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
