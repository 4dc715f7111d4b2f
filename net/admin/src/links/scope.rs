//! The topics and groups that a link has or selects.

use std::collections::BTreeSet;

use ottla_client::link::{LinkStatus, settings};
use ottla_core::{collect::CollectTree, link::Selection};

use crate::operation::Error;

/// What a link has or selects.
pub struct Scope {
    /// The link's name.
    pub link: String,
    /// The topics that follow.
    pub following: BTreeSet<String>,
    /// The topics that have been promoted.
    pub promoted: BTreeSet<String>,
    /// The source's topics that the way back has created.
    pub returned: BTreeSet<String>,
    /// The topics that it selects.
    pub topics: Selection,
    /// The groups that it selects.
    pub groups: Selection,
    /// Whether it copies ACLs.
    pub copies_acls: bool,
    /// The users whose passwords have been set since the first promotion.
    pub changed_passwords: Vec<String>,
}

impl Scope {
    /// Reads the settings in a link's status.
    ///
    /// # Errors
    /// The brokers are too old to report those.
    pub fn of(status: &LinkStatus) -> Result<Scope, Error> {
        let get = |name: &str| status.details.settings.get(name).map(String::as_str);
        let select = |included: &str, excluded: &str| {
            Selection::new(included)
                .and_then(|all| all.without(get(excluded).unwrap_or_default()))
                .map_err(Error::invalid)
        };
        let topics = get(settings::TOPICS).ok_or_else(|| {
            Error::invalid("the brokers do not report the link's settings: upgrade them to 0.4.0")
        })?;
        let returned = get(settings::RETURNED).into_iter().flat_map(|list| list.split(','));
        Ok(Scope {
            link: status.name.clone(),
            following: status.partitions.keys().map(|(topic, _)| topic.to_string()).collect_tree(),
            promoted: status.promoted.keys().cloned().collect_tree(),
            returned: returned.map(String::from).collect_tree(),
            topics: select(topics, settings::EXCLUDED_TOPICS)?,
            groups: select(get(settings::GROUPS).unwrap_or(".*"), settings::EXCLUDED_GROUPS)?,
            copies_acls: get(settings::ACLS).is_some_and(|value| value.trim() == "true"),
            changed_passwords: status.details.changed_passwords.clone(),
        })
    }

    /// Whether the topic follows, or has been promoted.
    pub fn has(&self, topic: &str) -> bool {
        self.following.contains(topic) || self.promoted.contains(topic)
    }
}

/// Whether a topic is named like a changelog of the streams application with this group.
pub fn is_changelog_of(group: &str, topic: &str) -> bool {
    topic.strip_prefix(group).is_some_and(|rest| rest.starts_with('-') && rest.ends_with("-changelog"))
}
