//! The connectors, converters, transforms and predicates that a worker has.

use std::collections::BTreeMap;

use ottla_base::env::Env;

use crate::{
    Config, Connector, Error, Result, Setting, WorkerConfig, connectors,
    converters::{self, AnyConverter, Converter, RemoteConverter},
    transforms::{self, Predicate, Transform},
};

/// A plugin's settings, and what creates an instance from their values.
pub(crate) struct Factory<T> {
    settings: Vec<Setting>,
    make: Box<Make<T>>,
}

type Make<T> = dyn Fn(&Config) -> Result<T> + Send + Sync;

/// The plugins of one kind, by class.
pub(crate) struct Classes<T>(pub(crate) BTreeMap<String, T>);

impl<T> Classes<T> {
    /// A class may be named without its package, and without a final `Connector` or `Converter`, unless two classes differ only
    /// in their packages.
    pub(crate) fn find(&self, name: &str) -> Option<(&str, &T)> {
        let is_alias = |class: &str| {
            let short = class.rsplit('.').next().unwrap_or(class);
            short.strip_prefix(name).is_some_and(|rest| ["", "Connector", "Converter"].contains(&rest))
        };
        let by_alias = || {
            let mut all = self.0.iter().filter(|(class, _)| is_alias(class));
            let first = all.next()?;
            all.all(|(other, _)| other.rsplit('.').next() != first.0.rsplit('.').next()).then_some(first)
        };
        let found = self.0.get_key_value(name).or_else(by_alias);
        found.map(|(class, plugin)| (&**class, plugin))
    }

    pub(crate) fn names(&self) -> Vec<&str> {
        self.0.keys().map(String::as_str).collect()
    }
}

impl<T> Classes<Factory<T>> {
    fn add(&mut self, class: &str, settings: Vec<Setting>, make: Box<Make<T>>) {
        self.0.insert(class.into(), Factory { settings, make });
    }

    /// The full name of a class, and its settings.
    pub(crate) fn settings(&self, name: &str) -> Option<(&str, &[Setting])> {
        self.find(name).map(|(class, factory)| (class, &*factory.settings))
    }

    pub(crate) fn make(&self, class: &str, config: &Config) -> Result<T> {
        let (_, factory) =
            self.find(class).ok_or_else(|| Error::task(format_args!("Class {class} could not be found.")))?;
        (factory.make)(&config.clone().checked(&factory.settings)?)
    }
}

/// What a worker can run. All workers of a group need the same plugins.
pub struct Plugins {
    pub(crate) connectors: Classes<Connector>,
    pub(crate) converters: Classes<Factory<AnyConverter>>,
    pub(crate) transforms: Classes<Factory<Transform>>,
    pub(crate) predicates: Classes<Factory<Predicate>>,
}

/// The built-in converters, transforms and predicates, without any connector.
impl Default for Plugins {
    fn default() -> Plugins {
        let mut plugins = Plugins {
            connectors: Classes(BTreeMap::new()),
            converters: Classes(BTreeMap::new()),
            transforms: Classes(BTreeMap::new()),
            predicates: Classes(BTreeMap::new()),
        };
        converters::register(&mut plugins);
        transforms::register(&mut plugins);
        plugins
    }
}

impl Plugins {
    /// The default plugins, and the connectors for files, HTTP and S3.
    pub fn standard<E: Env>(env: &E, config: &WorkerConfig) -> Plugins {
        let (mut plugins, roots) = (Plugins::default(), config.file_roots());
        plugins.add_connector(connectors::file_source(&roots));
        plugins.add_connector(connectors::file_sink(&roots));
        plugins.add_connector(connectors::http_sink(env));
        plugins.add_connector(connectors::s3_sink(env, &roots));
        plugins
    }

    /// Adds a source or a sink.
    pub fn add_connector(&mut self, connector: Connector) {
        self.connectors.0.insert(connector.class.clone(), connector);
    }

    /// Adds a converter for keys, values and headers.
    pub fn add_converter<C: Converter + 'static>(
        &mut self,
        class: &str,
        settings: Vec<Setting>,
        make: impl Fn(&Config) -> Result<C> + Send + Sync + 'static,
    ) {
        self.converters.add(
            class,
            settings,
            Box::new(move |config| Ok(AnyConverter::Local(Box::new(make(config)?)))),
        );
    }

    /// Adds a converter for keys and values. The setting `converter.type` tells it which of the two it is for.
    pub fn add_remote_converter<C: RemoteConverter + 'static>(
        &mut self,
        class: &str,
        settings: Vec<Setting>,
        make: impl Fn(&Config) -> Result<C> + Send + Sync + 'static,
    ) {
        self.converters.add(
            class,
            settings,
            Box::new(move |config| Ok(AnyConverter::Remote(Box::new(make(config)?)))),
        );
    }

    /// Adds a transform.
    pub fn add_transform(
        &mut self,
        class: &str,
        settings: Vec<Setting>,
        make: impl Fn(&Config) -> Result<Transform> + Send + Sync + 'static,
    ) {
        self.transforms.add(class, settings, Box::new(make));
    }

    /// Adds a predicate.
    pub fn add_predicate(
        &mut self,
        class: &str,
        settings: Vec<Setting>,
        make: impl Fn(&Config) -> Result<Predicate> + Send + Sync + 'static,
    ) {
        self.predicates.add(class, settings, Box::new(make));
    }

    /// Creates a converter that needs no other service, for tests and tools.
    pub fn converter(&self, class: &str, config: &Config) -> Result<Box<dyn Converter>> {
        match self.converters.make(class, config)? {
            AnyConverter::Local(converter) => Ok(converter),
            AnyConverter::Remote(_) => {
                Err(Error::task(format_args!("{class} converts only keys and values")))
            }
        }
    }
}

/// What the refusal of an unknown class ends with.
pub(crate) const JAVA_HINT: &str = "Java connectors need Kafka Connect, and `ottla connect java-worker` writes its settings \
    for this cluster: see docs/guides/java-connectors.md";
