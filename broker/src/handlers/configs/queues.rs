//! Checks of share groups' settings that reach beyond one group: rights on the topics that brokers act on, and the brokers' bounds.

use ottla_core::{
    acl::{Operation, ResourceType},
    controller::{
        Image, Refusal,
        records::{Config, Record},
    },
    share::config::{DEAD_LETTER_AUTHOR, RETAINED_TOPICS, retained_topics},
};
use ottla_core::{config::check_group, errors::ErrorCode, types::NodeId};

use super::GROUP;
use crate::common::settings::Settings;
use crate::handlers::caller::Caller;

const LETTER_SETTINGS: &str = "errors.deadletterqueue.";
const LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";

/// Checks the changes that were `decided` for a request that has `named` these settings. The user who sets the topic of the
/// dead letters becomes their author: a group's topics can change, so each letter is checked against that user's ACLs.
pub(super) fn authorize<'a>(
    caller: &Caller<'_>,
    image: &Image,
    group: &str,
    mut named: impl Iterator<Item = &'a str>,
    decided: &mut Vec<Record>,
) -> Result<(), Refusal> {
    decided.retain(|record| !matches!(record, Record::Config(change) if change.name == DEAD_LETTER_AUTHOR));
    let changes = || {
        decided
            .iter()
            .filter_map(|record| if let Record::Config(change) = record { Some(change) } else { None })
    };
    let before = |name| image.group_configs(group).get(name).map_or("", String::as_str);
    let after = |name| {
        changes()
            .find(|change| change.name == name)
            .map_or(before(name), |change| change.value.as_deref().unwrap_or_default())
    };
    let require = |operation, topic: &str, setting| {
        caller.require(operation, ResourceType::Topic, topic).map_err(|code| Refusal {
            code,
            message: format!("{setting} needs {operation} on the topic {topic}."),
        })
    };

    for topic in retained_topics(after(RETAINED_TOPICS))
        .filter(|topic| retained_topics(before(RETAINED_TOPICS)).all(|old| old != *topic))
    {
        require(Operation::AlterConfigs, topic, RETAINED_TOPICS)?;
    }
    let requester = &caller.origin.requester;
    if !named.any(|name| name == LETTER_TOPIC) && before(LETTER_TOPIC) == after(LETTER_TOPIC) {
        // The author changes only with the topic, or one user could choose a topic that another one authorizes.
        if requester.is_unrestricted || !changes().any(|change| change.name.starts_with(LETTER_SETTINGS)) {
            return Ok(());
        }
        if let Some((_, other)) =
            before(DEAD_LETTER_AUTHOR).split_once(' ').filter(|(_, author)| *author != requester.principal)
        {
            let message = format!(
                "{other} has chosen {} for the dead letters: set {LETTER_TOPIC} too.",
                before(LETTER_TOPIC)
            );
            return Err(Refusal { code: ErrorCode::InvalidConfig, message });
        }
    }
    let mut author = None;
    let is_controlled = !requester.is_unrestricted || image.access().acls().count() > 0;
    if !after(LETTER_TOPIC).is_empty() && is_controlled {
        require(Operation::Write, after(LETTER_TOPIC), LETTER_TOPIC)?;
        author = Some(ottla_core::share::config::dead_letter_author(requester));
    }
    if author.as_deref().unwrap_or_default() != before(DEAD_LETTER_AUTHOR) {
        decided.push(Record::Config(Config {
            resource_type: GROUP.into(),
            resource: group.into(),
            name: DEAD_LETTER_AUTHOR.into(),
            value: author,
        }));
    }
    Ok(())
}

/// Refuses new bounds for one broker or all that a group's setting lies outside of. The broker would use the bound instead.
pub(super) fn check_bounds(
    settings: &Settings,
    image: &Image,
    node: Option<NodeId>,
    decided: &[Record],
) -> Result<(), Refusal> {
    let mut changed = image.broker_configs(node).clone();
    for record in decided {
        if let Record::Config(change) = record
            && change.name.starts_with("group.share.")
        {
            match &change.value {
                Some(value) => changed.insert(change.name.clone(), value.clone()),
                None => changed.remove(&change.name),
            };
        }
    }
    if changed == *image.broker_configs(node) {
        return Ok(());
    }
    let (config, _) =
        settings.given.changed(node.map(|_| image.broker_configs(None)).into_iter().chain([&changed]));
    for group in image.configured_groups() {
        for (name, value) in image.group_configs(group) {
            if check_group(&config, name, value).is_err()
                && check_group(&settings.config, name, value).is_ok()
            {
                return Err(Refusal {
                    code: ErrorCode::InvalidConfig,
                    message: format!("The group {group} has {name}={value}: change that first."),
                });
            }
        }
    }
    Ok(())
}
