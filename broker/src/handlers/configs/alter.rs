//! AlterConfigs, IncrementalAlterConfigs: the settings of topics, brokers, groups and what else has some.

use std::collections::BTreeSet;

use ottla_core::{
    collect::CollectTree,
    config::{BrokerConfig, TOPIC_NOT_HONOURED},
    controller::{self, ConfigChange, Image, Refusal, Subject, records::Record, refuse},
    env::Env,
    errors::ErrorCode,
    types::NodeId,
};
use ottla_net::{
    messages::{
        ApiKey,
        generated::{
            alter_configs::{AlterConfigsRequest, AlterConfigsResponse, request::AlterableConfig as Config},
            incremental_alter_configs::{
                IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
                request::AlterableConfig as Edit,
            },
        },
    },
    wire::Str,
};

use super::{BROKER, CLIENT_METRICS, ConfigApis, DELETE, GROUP, LOGGER, TOPIC};
use crate::handlers::caller::Caller;
use crate::handlers::{
    request::Request,
    rules::{Refusable, error_of},
};

type Outcome = Result<(), Refusal>;
/// The request for one resource: its type, its name, whether the request is well formed, and its changes.
type Asked<'a, T> = (i8, &'a Str, Outcome, &'a [T]);

impl<E: Env> ConfigApis<'_, E> {
    pub(in crate::handlers) async fn alter_configs(
        &self,
        caller: &Caller<'_>,
        request: &AlterConfigsRequest,
    ) -> AlterConfigsResponse {
        let asked = request.resources.iter().map(|resource| {
            let values = resource.configs.iter().map(|config| (&config.name, config.value.is_none()));
            (resource.resource_type, &resource.resource_name, well_formed(values), &resource.configs[..])
        });
        let decide = |image: &Image, subject: Subject<'_>, configs: &[Config]| {
            let value = |c: &Config| (c.name.to_string(), c.value.as_deref().unwrap_or_default().to_owned());
            let configs: Vec<(String, String)> = configs.iter().map(value).collect();
            controller::replace_configs(image, subject, &configs)
        };
        let asked: Vec<_> = asked.collect();
        let outcomes = self.alter(caller, &asked, |config| &config.name, request.validate_only, decide).await;
        let mut response = request.refused(&ErrorCode::None.into());
        for (result, error) in response.responses.iter_mut().zip(outcomes.into_iter().map(error_of)) {
            (result.error_code, result.error_message) = (error.code, error.message);
        }
        response
    }

    pub(in crate::handlers) async fn incremental_alter_configs(
        &self,
        caller: &Caller<'_>,
        request: &IncrementalAlterConfigsRequest,
    ) -> IncrementalAlterConfigsResponse {
        let asked = request.resources.iter().map(|resource| {
            let lacks = |config: &Edit| config.config_operation != DELETE && config.value.is_none();
            let values = resource.configs.iter().map(|config| (&config.name, lacks(config)));
            (resource.resource_type, &resource.resource_name, well_formed(values), &resource.configs[..])
        });
        let decide = |image: &Image, subject: Subject<'_>, configs: &[Edit]| {
            let changes: Vec<(String, ConfigChange)> =
                configs.iter().map(change).collect::<Result<_, _>>()?;
            controller::check_inherited_policy(image, subject, &changes, &self.settings.latest().config)?;
            controller::alter_configs(image, subject, &changes)
        };
        let (asked, ours): (Vec<_>, Vec<_>) = asked.partition(|(kind, ..)| *kind != LOGGER);
        let is_decided = asked.is_empty() && !ours.is_empty();
        let decided = if is_decided {
            Vec::new()
        } else {
            self.alter(caller, &asked, |config| &config.name, request.validate_only, decide).await
        };
        let mut decided = decided.into_iter();
        let outcomes = request.resources.iter().map(|resource| match resource.resource_type {
            LOGGER => self.alter_loggers(resource, request.validate_only),
            _ => decided.next().expect("one outcome each"),
        });
        let mut response = request.refused(&ErrorCode::None.into());
        for (result, error) in response.responses.iter_mut().zip(outcomes.map(error_of)) {
            (result.error_code, result.error_message) = (error.code, error.message);
        }
        response
    }

    /// Lets the controller decide about one resource after the other, each by itself.
    async fn alter<T>(
        &self,
        caller: &Caller<'_>,
        asked: &[Asked<'_, T>],
        name_of: fn(&T) -> &str,
        validate_only: bool,
        decide: impl Fn(&Image, Subject<'_>, &[T]) -> Result<Vec<Record>, Refusal>,
    ) -> Vec<Outcome> {
        let mut seen = BTreeSet::new();
        let twice: BTreeSet<(i8, &Str)> = asked
            .iter()
            .map(|(kind, name, ..)| (*kind, *name))
            .filter(|one| !seen.insert(*one))
            .collect_tree();
        let settings = self.settings.latest();
        let one = |image: &Image, (kind, name, well_formed, configs): &Asked<'_, T>| {
            if twice.contains(&(*kind, *name)) {
                return refuse(ErrorCode::InvalidRequest, "Each resource must appear at most once.");
            }
            well_formed.clone()?;
            let subject = subject(*kind, name, &settings.config)?;
            let mut decided = decide(image, subject, configs)?;
            if *kind == GROUP {
                super::queues::authorize(caller, image, name, configs.iter().map(name_of), &mut decided)?;
            }
            if let Subject::Broker(node) = subject {
                super::queues::check_bounds(&settings, image, node, &decided)?;
            }
            controller::check_tiering(image, subject, &decided, &settings.config)?;
            for record in &decided {
                check_linked(image, name, record)?;
                if let Record::TopicConfig(change) = record
                    && let Some(value) = &change.value
                {
                    crate::schema_ids::check_setting(&settings.config, name, &change.name, value)?;
                }
                // A broker's default for groups has the bounds of a group's own value.
                if let Record::Config(change) = record
                    && let (
                        Some(
                            name @ ("consumer.assignment.interval.ms"
                            | "share.assignment.interval.ms"
                            | "streams.assignment.interval.ms"),
                        ),
                        Some(value),
                    ) = (change.name.strip_prefix("group."), &change.value)
                {
                    let checked = ottla_core::config::check_group(&settings.config, name, value);
                    checked.or_else(|e| refuse(ErrorCode::InvalidRequest, format!("group.{}", e.why)))?;
                }
            }
            if !validate_only {
                let set = decided.iter().filter_map(|record| match record {
                    Record::TopicConfig(config) if config.value.is_some() => Some(config.name.as_str()),
                    _ => None,
                });
                warn_of_settings(name, set);
            }
            Ok(decided)
        };
        self.channel.local.configure(asked, validate_only, one).await
    }
}

/// The topic, the brokers or the group whose settings a request is about.
fn subject<'a>(kind: i8, name: &'a Str, broker: &'a BrokerConfig) -> Result<Subject<'a>, Refusal> {
    match kind {
        TOPIC => Ok(Subject::Topic(name)),
        BROKER if name.is_empty() => Ok(Subject::Broker(None)),
        BROKER => match name.parse() {
            Ok(node) => Ok(Subject::Broker(Some(NodeId(node)))),
            Err(_) => {
                refuse(ErrorCode::InvalidRequest, format!("'{name}' is not a broker's id: use a number"))
            }
        },
        GROUP => Ok(Subject::Group(name, broker)),
        CLIENT_METRICS => Ok(Subject::ClientMetrics(name)),
        other => refuse(ErrorCode::InvalidRequest, format!("Unknown resource type {other}")),
    }
}

/// Whether a request changes loggers alone: the broker that was asked does that itself.
pub(in crate::handlers) fn is_about_loggers(request: &Request) -> bool {
    request.key == ApiKey::IncrementalAlterConfigs
        && request.unguarded::<IncrementalAlterConfigsRequest>().is_ok_and(|request| {
            let resources = &request.resources;
            !resources.is_empty() && resources.iter().all(|resource| resource.resource_type == LOGGER)
        })
}

/// Whether each setting stands once, and none of them lacks its value.
fn well_formed<'a>(values: impl Iterator<Item = (&'a Str, bool)> + Clone) -> Outcome {
    let mut seen = BTreeSet::new();
    if !values.clone().all(|(name, _)| seen.insert(name)) {
        return refuse(ErrorCode::InvalidRequest, "Error due to duplicate config keys");
    }
    let lacking: Vec<&str> = values.filter(|(_, lacks)| *lacks).map(|(name, _)| &**name).collect();
    if lacking.is_empty() {
        return Ok(());
    }
    refuse(ErrorCode::InvalidRequest, format!("Null value not supported for : {}", lacking.join(",")))
}

fn change(config: &Edit) -> Result<(String, ConfigChange), Refusal> {
    let value = || config.value.as_deref().unwrap_or_default().to_owned();
    let change = match config.config_operation {
        0 => ConfigChange::Set(value()),
        DELETE => ConfigChange::Delete,
        2 => ConfigChange::Append(value()),
        3 => ConfigChange::Subtract(value()),
        // Kafka has nothing to say of it.
        _ => return refuse(ErrorCode::UnknownServerError, ""),
    };
    Ok((config.name.to_string(), change))
}

/// Logs those settings of a topic that do nothing.
pub(in crate::handlers) fn warn_of_settings<'a>(topic: &str, given: impl Iterator<Item = &'a str>) {
    for name in given.filter(|name| TOPIC_NOT_HONOURED.contains(name)) {
        tracing::warn!("the setting {name} of topic {topic} is stored but has no effect in this release");
    }
}

/// Refuses to compact a topic that follows a link whose source does not. The link would undo the change, but not its effect.
fn check_linked(image: &Image, name: &str, record: &Record) -> Result<(), Refusal> {
    let (Record::TopicConfig(change), Some(topic)) = (record, image.topic(name)) else { return Ok(()) };
    let compacts = |policy: Option<&String>| policy.is_some_and(|policy| policy.contains("compact"));
    if change.name == "cleanup.policy"
        && compacts(change.value.as_ref())
        && !compacts(topic.configs.get("cleanup.policy"))
        && image.links().topic(name, topic.id).is_some_and(|entry| entry.is_following())
    {
        let why = format!(
            "{name} follows a link: change cleanup.policy in the source, or promote the topic first."
        );
        return refuse(ErrorCode::InvalidConfig, why);
    }
    Ok(())
}
