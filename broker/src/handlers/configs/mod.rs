//! DescribeConfigs: every setting with where its value comes from.

pub(super) mod alter;
mod loggers;
mod queues;
pub(super) mod stores;

use std::collections::{BTreeMap, BTreeSet};

use ottla_core::{
    collect::CollectTree,
    config::{self, BrokerConfig, Kind, Override, Setting, kafka},
    controller,
    controller::{Image, TopicImage, records::Feature},
    env::Env,
    errors::ErrorCode,
    types::{NodeId, TopicName},
};
use ottla_net::{
    messages::ApiKey,
    messages::generated::{
        describe_configs::{
            DescribeConfigsRequest, DescribeConfigsResponse,
            request::DescribeConfigsResource,
            response::{DescribeConfigsResourceResult, DescribeConfigsResult, DescribeConfigsSynonym},
        },
        list_config_resources::{
            ListConfigResourcesRequest, ListConfigResourcesResponse, response::ConfigResource,
        },
    },
    wire::Str,
};

use super::{
    message,
    response_size::{ResponseSize, TOO_LARGE},
    rules::configs::{BROKER, CLIENT_METRICS, GROUP, LOGGER, TOPIC},
    text,
};
use crate::{
    broker::Broker,
    common::{loggers::Loggers, published::Published, settings::Settings},
    controller::Channel,
    quorum::Quorum,
};

/// Where a value comes from, by Kafka's numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(i8)]
pub(super) enum Source {
    Topic = 1,
    DynamicBroker = 2,
    DynamicDefault = 3,
    StaticBroker = 4,
    Default = 5,
    ClientMetrics = 7,
    Group = 8,
}

/// A setting with its value.
pub(super) struct Entry {
    pub(super) name: String,
    pub(super) value: String,
    /// Where the value comes from: what CreateTopics tells.
    pub(super) source: Source,
    /// The source that DescribeConfigs tells: the default, for a value that was given in another unit.
    described_source: Source,
    is_null: bool,
    /// False for a broker's setting that this release ignores. A topic's settings keep their values: tools write them back.
    has_effect: bool,
    kind: Kind,
    read_only: bool,
    synonyms: Vec<(String, String, Source)>,
}

impl Entry {
    /// A setting that has a value and an effect, and can be changed.
    fn new(
        name: &str,
        value: String,
        kind: Kind,
        source: Source,
        synonyms: Vec<(String, String, Source)>,
    ) -> Entry {
        Entry {
            name: name.into(),
            value,
            source,
            described_source: source,
            is_null: false,
            has_effect: true,
            kind,
            read_only: false,
            synonyms,
        }
    }
}

/// The names of the settings that a request asks for. Without any, it asks for all.
#[derive(Default)]
pub(super) struct Keys<'a>(BTreeSet<&'a str>);

impl Keys<'_> {
    fn includes(&self, name: &str) -> bool {
        self.0.is_empty() || self.0.contains(name)
    }
}

/// A topic's settings, in the order of their names.
pub(super) fn topic_configs(
    settings: &Settings,
    image: &Image,
    topic: &TopicImage,
    keys: &Keys<'_>,
) -> Vec<Entry> {
    let overrides = &topic.configs;
    let replicas = topic.partitions.iter().map(|p| p.replicas.len() - p.adding.len()).min();
    let entry = |setting: &Setting| {
        let (fallback, from) = settings.config.topic_default(setting);
        let own = overrides.get(setting.name);
        let mut synonyms: Vec<_> =
            own.map(|value| (setting.name.to_owned(), value.clone(), Source::Topic)).into_iter().collect();
        if let Some(name) = setting.synonyms.first() {
            synonyms.extend(broker_synonyms(settings, name));
        }
        let default = from.map_or(Source::Default, |name| source_of(settings, name));
        let source = if own.is_some() { Source::Topic } else { default };
        let described_source = synonyms.first().map_or(Source::Default, |(_, _, source)| *source);
        let value = own.cloned().unwrap_or(fallback);
        Entry { described_source, ..Entry::new(setting.name, value, setting.kind, source, synonyms) }
    };
    let optional = config::keys::CONFLUENT_TOPIC
        .iter()
        .chain(kafka::NEWER_TOPIC)
        .filter(|setting| overrides.contains_key(setting.name));
    let all = kafka::TOPIC.iter().chain(config::OTTLA_TOPIC).chain(optional);
    let mut entries: Vec<Entry> = all.filter(|setting| keys.includes(setting.name)).map(entry).collect();
    show_controllers_values(&mut entries, image, replicas.unwrap_or(1), Source::Topic);
    entries.sort_by(|a, b| a.name.cmp(&b.name));
    entries
}

const MIN_IN_SYNC: &str = "min.insync.replicas";
const UNCLEAN: &str = "unclean.leader.election.enable";

/// Replaces this node's values with those in force, for the settings that the active controller takes from its own file.
/// An unset minimum depends on `replicas`. An entry whose source is `own` keeps its value.
fn show_controllers_values(entries: &mut [Entry], image: &Image, replicas: usize, own: Source) {
    // Before this version, a stored minimum of 1 may be unset, and the controller may not publish `UNCLEAN`.
    let is_current = image.feature(Feature::VERSION) >= Feature::VERSION_SAFE_DEFAULTS;
    let published = image.defaults();
    for entry in entries {
        let (value, is_published) = match entry.name.as_str() {
            MIN_IN_SYNC => (
                image.default_min_in_sync(replicas).to_string(),
                published.min_in_sync > i32::from(!is_current),
            ),
            UNCLEAN => (image.default_unclean().unwrap_or(published.unclean).to_string(), published.unclean),
            _ => continue,
        };
        let source = if image.broker_configs(None).contains_key(&entry.name) {
            Source::DynamicDefault
        } else if is_published {
            Source::StaticBroker
        } else {
            Source::Default
        };
        let is_wrong = if is_current || source != Source::Default {
            entry.value != value || entry.source != source
        } else {
            entry.value != value && entry.name == MIN_IN_SYNC
        };
        if entry.source != own && is_wrong {
            (entry.source, entry.described_source) = (source, source);
            entry.synonyms = vec![(entry.name.clone(), value.clone(), source)];
            entry.value = value;
        } else if is_current || is_published {
            // Tools read from the synonyms what applies after a value is deleted.
            entry.synonyms.retain(|(.., from)| *from != Source::StaticBroker);
            if is_published {
                let value =
                    if entry.name == UNCLEAN { true.to_string() } else { published.min_in_sync.to_string() };
                let at = entry.synonyms.iter().take_while(|(.., from)| *from != Source::Default).count();
                entry.synonyms.insert(at, (entry.name.clone(), value, Source::StaticBroker));
            }
        }
    }
}

/// Settings of a broker for one thing in several units; the first that is given wins.
const UNITS: &[&[&str]] = &[
    &["log.flush.interval.ms", "log.flush.scheduler.interval.ms"],
    &["log.retention.ms", "log.retention.minutes", "log.retention.hours"],
    &["log.roll.jitter.ms", "log.roll.jitter.hours"],
    &["log.roll.ms", "log.roll.hours"],
];

/// Whether a broker's setting was given, or has another default here than in Kafka.
fn is_changed(broker: &BrokerConfig, name: &str) -> bool {
    broker.given(name).is_some() || broker.get(name) != config::default_of(name)
}

/// Where the value in force of a broker's setting comes from.
fn source_of(settings: &Settings, name: &str) -> Source {
    let [all, own] = &settings.changes;
    if settings.of_cluster.contains_key(name) {
        Source::DynamicDefault
    } else if own.contains_key(name) {
        Source::DynamicBroker
    } else if all.contains_key(name) {
        Source::DynamicDefault
    } else if is_changed(&settings.given, name) {
        Source::StaticBroker
    } else {
        Source::Default
    }
}

/// Where a broker's setting could have come from: what was given at run time, then what the node was started with, then the
/// defaults; as Kafka, without those of other units that come before its own.
fn broker_synonyms(settings: &Settings, name: &'static str) -> Vec<(String, String, Source)> {
    let (broker, [all, own]) = (&settings.given, &settings.changes);
    let alone = [name];
    let names = UNITS.iter().find(|units| units.contains(&name)).map_or(&alone[..], |units| units);
    let synonym =
        |name: &str, value: Option<&str>, source| value.map(|v| (name.to_owned(), v.to_owned(), source));
    let later = [
        (&settings.of_cluster, Source::DynamicDefault),
        (own, Source::DynamicBroker),
        (all, Source::DynamicDefault),
    ]
    .into_iter();
    let later = later.flat_map(|(given, source)| {
        names.iter().filter_map(move |n| synonym(n, given.get(*n).map(String::as_str), source))
    });
    let given = names
        .iter()
        .filter(|n| is_changed(broker, n))
        .filter_map(|n| synonym(n, broker.get(n), Source::StaticBroker));
    let defaults = names.iter().filter_map(|n| synonym(n, config::default_of(n), Source::Default));
    later.chain(given).chain(defaults).skip_while(|(first, ..)| first != name).collect()
}

/// A broker's settings. Those without effect have no value: a value would say that the broker uses it.
fn broker_configs(settings: &Settings, keys: &Keys<'_>) -> Vec<Entry> {
    let entry = |setting: &Setting| {
        let (mut value, mut source) = (settings.config.get(setting.name), source_of(settings, setting.name));
        let mut synonyms = broker_synonyms(settings, setting.name);
        // Tools change and delete only what they find, so the broker's own value is listed even if the cluster's overrides it.
        if let Some(own) = settings.changes[1].get(setting.name).filter(|_| source != Source::DynamicBroker) {
            (value, source) = (Some(own.as_str()), Source::DynamicBroker);
            synonyms = synonyms.into_iter().skip_while(|(.., from)| *from != source).collect();
        }
        Entry {
            is_null: value.is_none(),
            has_effect: config::has_effect(setting.name),
            read_only: !config::changes_at_run_time(setting.name),
            ..Entry::new(setting.name, value.unwrap_or_default().to_owned(), setting.kind, source, synonyms)
        }
    };
    let throttles = kafka::THROTTLES
        .iter()
        .chain(kafka::INTERNAL)
        .chain(kafka::NEWER_BROKER)
        .filter(|setting| settings.config.given(setting.name).is_some());
    let all = kafka::BROKER.iter().chain(throttles).chain(config::OTTLA_BROKER);
    let mut entries: Vec<Entry> = all.filter(|setting| keys.includes(setting.name)).map(entry).collect();
    // Tools delete only what they find here.
    let of_listeners = settings.changes[1].iter().filter(|(name, _)| Override::parse(name).is_some());
    entries.extend(of_listeners.map(|(name, value)| dynamic_entry(name, value, Source::DynamicBroker)));
    entries.sort_by(|a, b| a.name.cmp(&b.name));
    entries
}

/// The settings that were given at run time to all brokers.
fn cluster_configs(given: &BTreeMap<String, String>) -> Vec<Entry> {
    given.iter().map(|(name, value)| dynamic_entry(name, value, Source::DynamicDefault)).collect()
}

fn dynamic_entry(name: &str, value: &str, source: Source) -> Entry {
    let setting = config::broker_setting(name).or_else(|| Some(Override::parse(name)?.setting));
    let kind = setting.map_or(Kind::String, |setting| setting.kind);
    let synonyms = vec![(name.into(), value.into(), source)];
    Entry { has_effect: config::has_effect(name), ..Entry::new(name, value.into(), kind, source, synonyms) }
}

/// A group's settings.
fn group_configs(settings: &Settings, own: &BTreeMap<String, String>, keys: &Keys<'_>) -> Vec<Entry> {
    let entry = |setting: &'static Setting| {
        let (fallback, _) = settings.config.topic_default(setting);
        let given = own.get(setting.name);
        let mut synonyms: Vec<_> =
            given.map(|value| (setting.name.to_owned(), value.clone(), Source::Group)).into_iter().collect();
        synonyms.extend(setting.synonyms.iter().flat_map(|name| broker_synonyms(settings, name)));
        let default = setting.default.filter(|_| setting.synonyms.is_empty());
        synonyms.extend(default.map(|value| (setting.name.to_owned(), value.to_owned(), Source::Default)));
        let source = synonyms.first().map_or(Source::Default, |(_, _, source)| *source);
        Entry {
            is_null: given.is_none() && setting.default.is_none(),
            ..Entry::new(setting.name, given.cloned().unwrap_or(fallback), setting.kind, source, synonyms)
        }
    };
    let optional = kafka::NEWER_GROUP.iter().chain(config::keys::OTTLA_GROUP);
    let all = kafka::GROUP.iter().chain(optional.filter(|setting| own.contains_key(setting.name)));
    all.filter(|setting| keys.includes(setting.name)).map(entry).collect()
}

/// The settings of a subscription to metrics of clients.
fn client_metrics(own: &BTreeMap<String, String>) -> Vec<Entry> {
    let entry = |(name, default): (&str, &str)| {
        let given = own.get(name);
        let source = if given.is_some() { Source::ClientMetrics } else { Source::Default };
        let kind = if default.is_empty() { Kind::List } else { Kind::Int };
        let synonyms = given.map(|value| (name.to_owned(), value.clone(), source)).into_iter().collect();
        Entry::new(name, given.cloned().unwrap_or_else(|| default.to_owned()), kind, source, synonyms)
    };
    controller::CLIENT_METRICS.into_iter().map(entry).collect()
}

/// The operation of IncrementalAlterConfigs that deletes a setting.
const DELETE: i8 = 1;
const KINDS: [i8; 5] = [TOPIC, BROKER, LOGGER, CLIENT_METRICS, GROUP];

/// The parts of a broker that the handlers of settings use.
pub(super) struct ConfigApis<'a, E: Env> {
    node: NodeId,
    settings: &'a Published<Settings>,
    loggers: &'a Loggers,
    quorum: &'a Quorum<E>,
    channel: &'a Channel<E>,
}

impl<'a, E: Env> ConfigApis<'a, E> {
    pub(super) fn of(broker: &'a Broker<E>) -> Self {
        let Broker { node, settings, loggers, quorum, channel, .. } = broker;
        ConfigApis { node: *node, settings, loggers, quorum, channel }
    }
}

impl<E: Env> ConfigApis<'_, E> {
    pub(super) fn describe_configs(&self, request: &DescribeConfigsRequest) -> DescribeConfigsResponse {
        // Kafka refuses all for one that it does not know.
        let unknown = request.resources.iter().find(|r| !KINDS.contains(&r.resource_type));
        let mut size = ResponseSize::default();
        let results = request.resources.iter().map(|resource| {
            let mut result = DescribeConfigsResult {
                resource_type: resource.resource_type,
                resource_name: resource.resource_name.clone(),
                ..Default::default()
            };
            if size.is_full() {
                result.error_code = ErrorCode::MessageTooLarge.code();
                result.error_message = Some(Str::from_static(TOO_LARGE));
                return result;
            }
            let entries = match unknown {
                Some(unknown) => Err((
                    ErrorCode::InvalidRequest,
                    format!("Unsupported resource type: {}", unknown.resource_type),
                )),
                None => self.described(resource, request.include_synonyms),
            };
            match entries {
                Ok(configs) => (result.error_message, result.configs) = (Some(Str::new()), configs),
                Err((code, why)) => (result.error_code, result.error_message) = (code.code(), message(why)),
            }
            size.add_encoded(ApiKey::DescribeConfigs, &result);
            result
        });
        DescribeConfigsResponse { results: results.collect(), ..Default::default() }
    }

    /// Lists what has settings. The first version knew only subscriptions to metrics.
    pub(super) fn list_config_resources(
        &self,
        request: &ListConfigResourcesRequest,
        version: i16,
    ) -> ListConfigResourcesResponse {
        let mut response = ListConfigResourcesResponse::default();
        if let Some(unknown) = request.resource_types.iter().find(|kind| !KINDS.contains(kind)) {
            tracing::debug!("unknown config resource type {unknown}");
            response.error_code = ErrorCode::UnsupportedVersion.code();
            return response;
        }
        let is_asked = |kind| match version {
            0 => kind == CLIENT_METRICS,
            _ => request.resource_types.is_empty() || request.resource_types.contains(&kind),
        };
        let image = self.quorum.image();
        let resource = |resource_type| {
            move |name: String| ConfigResource { resource_name: Str::from(name), resource_type }
        };
        for kind in [BROKER, LOGGER].into_iter().filter(|kind| is_asked(*kind)) {
            let names = image.brokers().map(|broker| broker.node.to_string());
            response.config_resources.extend(names.map(resource(kind)));
        }
        if is_asked(CLIENT_METRICS) {
            let names = image.subscriptions().map(str::to_owned);
            response.config_resources.extend(names.map(resource(CLIENT_METRICS)));
        }
        if is_asked(TOPIC) {
            let names = image.topics().map(|topic| topic.name.to_string());
            response.config_resources.extend(names.map(resource(TOPIC)));
        }
        if is_asked(GROUP) {
            let names = image.configured_groups().map(str::to_owned);
            response.config_resources.extend(names.map(resource(GROUP)));
        }
        response
    }

    /// The settings of one resource that were asked for.
    fn described(
        &self,
        resource: &DescribeConfigsResource,
        with_synonyms: bool,
    ) -> Result<Vec<DescribeConfigsResourceResult>, (ErrorCode, String)> {
        let keys = Keys(resource.configuration_keys.iter().flatten().map(|key| &**key).collect_tree());
        let mut configs = match resource.resource_type {
            LOGGER => self.describe_loggers(&resource.resource_name)?,
            _ => self.entries(resource, &keys)?.iter().map(|entry| describe(entry, with_synonyms)).collect(),
        };
        if !keys.0.is_empty() {
            if resource.resource_type == BROKER {
                let (name, value) = (config::RELEASE.into(), Some(env!("CARGO_PKG_VERSION").into()));
                configs.push(DescribeConfigsResourceResult {
                    name,
                    value,
                    read_only: true,
                    config_source: Source::Default as i8,
                    ..Default::default()
                });
            }
            configs.retain(|config| keys.includes(&config.name));
            // Only what remains counts towards the size of the response.
            configs.shrink_to_fit();
        }
        Ok(configs)
    }

    /// The settings of a resource. It may have others besides `keys`, if they are cheap to compute.
    fn entries(
        &self,
        resource: &DescribeConfigsResource,
        keys: &Keys<'_>,
    ) -> Result<Vec<Entry>, (ErrorCode, String)> {
        let name = &resource.resource_name;
        let entries = match resource.resource_type {
            TOPIC => {
                TopicName::new(name).map_err(|why| (ErrorCode::InvalidTopicException, why))?;
                let image = self.quorum.image();
                let unknown = || {
                    (ErrorCode::UnknownTopicOrPartition, ErrorCode::UnknownTopicOrPartition.name().to_owned())
                };
                let topic = image.topic(name).ok_or_else(unknown)?;
                topic_configs(&self.settings.latest(), &image, topic, keys)
            }
            BROKER if name.parse() == Ok(self.node.0) || name.is_empty() => {
                if name.is_empty() {
                    cluster_configs(self.quorum.image().broker_configs(None))
                } else {
                    let image = self.quorum.image();
                    let mut entries = broker_configs(&self.settings.latest(), keys);
                    // A new topic has a replica on each broker, up to the three from which the minimum is 2.
                    show_controllers_values(
                        &mut entries,
                        &image,
                        image.brokers().count(),
                        Source::DynamicBroker,
                    );
                    entries
                }
            }
            BROKER => {
                let why = format!(
                    "Unexpected broker id, expected {} or empty string, but received {name}",
                    self.node
                );
                return Err((ErrorCode::InvalidRequest, why));
            }
            GROUP if name.is_empty() => {
                let why = "Default group resources are not allowed.";
                return Err((ErrorCode::InvalidRequest, why.to_owned()));
            }
            GROUP => group_configs(&self.settings.latest(), self.quorum.image().group_configs(name), keys),
            CLIENT_METRICS if name.is_empty() => {
                let why = "Client metrics subscription name must not be empty";
                return Err((ErrorCode::InvalidRequest, why.to_owned()));
            }
            CLIENT_METRICS => client_metrics(self.quorum.image().client_metrics(name)),
            other => return Err((ErrorCode::InvalidRequest, format!("Unsupported resource type: {other}"))),
        };
        Ok(entries)
    }
}

fn describe(entry: &Entry, with_synonyms: bool) -> DescribeConfigsResourceResult {
    // Passwords are told to no client.
    let is_sensitive = entry.kind == Kind::Password;
    // Tools read what was set at run time, and write it back.
    let is_dynamic = matches!(entry.source, Source::DynamicBroker | Source::DynamicDefault);
    let is_hidden = is_sensitive || !entry.has_effect && !is_dynamic;
    let synonym = |(name, value, source): &(String, String, Source)| DescribeConfigsSynonym {
        name: Str::from(name.clone()),
        value: if is_hidden { None } else { text(value.clone()) },
        source: *source as i8,
    };
    DescribeConfigsResourceResult {
        name: Str::from(entry.name.clone()),
        value: if entry.is_null || is_hidden { None } else { text(entry.value.clone()) },
        read_only: entry.read_only,
        config_source: entry.described_source as i8,
        is_sensitive,
        synonyms: if with_synonyms { entry.synonyms.iter().map(synonym).collect() } else { Vec::new() },
        config_type: match entry.kind {
            Kind::Boolean => 1,
            Kind::String => 2,
            Kind::Int => 3,
            Kind::Short => 4,
            Kind::Long => 5,
            Kind::Double => 6,
            Kind::List => 7,
            Kind::Class => 8,
            Kind::Password => 9,
        },
        documentation: None,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use ottla_core::{
        controller::{brokers::publish_defaults, version::raise},
        types::Uuid,
    };

    use super::*;

    #[test]
    fn only_the_requested_settings_are_computed() {
        let settings = Settings::read(Arc::new(BrokerConfig::default()));
        let name = TopicName::new("t").unwrap();
        let topic = TopicImage { id: Uuid::ZERO, name, partitions: Vec::new(), configs: BTreeMap::new() };
        let keys = Keys(BTreeSet::from([MIN_IN_SYNC, "nonsense"]));
        assert_eq!(topic_configs(&settings, &Image::default(), &topic, &keys).len(), 1);
        assert_eq!(broker_configs(&settings, &keys).len(), 1);
        assert!(topic_configs(&settings, &Image::default(), &topic, &Keys::default()).len() > 30);
    }

    #[test]
    fn the_controllers_values_are_shown_with_their_source() {
        let mut file = BrokerConfig::default();
        file.set(MIN_IN_SYNC, "3").unwrap();
        let settings = Settings::read(Arc::new(file));
        let name = TopicName::new("t").unwrap();
        let topic = TopicImage { id: Uuid::ZERO, name, partitions: Vec::new(), configs: BTreeMap::new() };
        let keys = Keys(BTreeSet::from([MIN_IN_SYNC, UNCLEAN]));
        let mut image = Image::default();
        image.replay(&raise(&image, 7, "").unwrap().unwrap());
        for (min_in_sync, unclean, expected) in [
            (Some(1), true, [("1", Source::StaticBroker), ("true", Source::StaticBroker)]),
            (None, false, [("1", Source::Default), ("false", Source::Default)]),
        ] {
            let records = publish_defaults(&image, 7, min_in_sync, unclean);
            records.iter().for_each(|record| image.replay(record));
            let entries = topic_configs(&settings, &image, &topic, &keys);
            let shown =
                Vec::from_iter(entries.iter().map(|entry| (entry.value.as_str(), entry.described_source)));
            assert_eq!(shown, expected);
        }
    }
}
