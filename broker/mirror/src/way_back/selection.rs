//! What returns to a link's source, and the flow that copies it.

use std::collections::{BTreeMap, BTreeSet};

use ottla_admin::{
    links::{Names, Scope},
    mirror_status,
    operation::Error,
};
use ottla_base::{collect::CollectTree, env::Env, types::is_internal};
use ottla_client::{
    Client, ClientError,
    link::{Link, settings},
};

use crate::{Config, config::EXCLUDED_CONFIGS};

/// The names of the two clusters in the flow, and so in the names of its own topics.
const HERE: &str = "ottla";
const SOURCE: &str = "kafka";
/// So many names make one regular expression.
const NAMES_AT_ONCE: usize = 200;

pub(super) struct Selection {
    link: String,
    pub(super) topics: Names,
    pub(super) groups: Names,
    /// The topics that still follow the link. Their offsets are the source's.
    pub(super) following: BTreeSet<String>,
    pub(super) copies_acls: bool,
    pub(super) changed_passwords: Vec<String>,
    /// What does not return.
    pub(super) notes: Vec<String>,
    /// The source's topics that the way back creates, unless the link knows them all already.
    created: Option<BTreeSet<String>>,
    /// The expressions of the groups that are included, and of those that are excluded.
    group_filters: [String; 2],
}

/// The topics in which the flow stores its state.
fn own_topics() -> [String; 4] {
    [
        settings::WAY_BACK_POSITIONS.into(),
        format!("mm2-offset-syncs.{HERE}.internal"),
        format!("{HERE}.checkpoints.internal"),
        mirror_status::topic(HERE),
    ]
}

async fn topics_of<E: Env>(client: &Client<E>) -> Result<BTreeSet<String>, ClientError> {
    let names = client.describe_topics(None).await?.topics.into_iter().filter_map(|topic| topic.name);
    let own = own_topics();
    Ok(names
        .map(|name| name.to_string())
        .filter(|name| !is_internal(name) && !own.contains(name))
        .collect_tree())
}

async fn groups_of<E: Env>(client: &Client<E>) -> Result<BTreeSet<String>, ClientError> {
    let names = client.list_groups().await?.into_iter().map(|group| group.group_id.to_string());
    Ok(names.filter(|name| *name != crate::membership::group(HERE)).collect_tree())
}

impl Selection {
    /// The promoted topics return, and so do those that were created here and that the link would select.
    pub(super) async fn find<E: Env>(
        here: &Client<E>,
        source: &Client<E>,
        link: &str,
    ) -> Result<Selection, Error> {
        // In this order, a topic that has just begun to follow is known as that.
        let (ours, links) = (topics_of(here).await?, here.links().await?);
        let status = links.iter().find(|status| status.name == link);
        let scope =
            Scope::of(status.ok_or_else(|| {
                Error::missing(format!("there is no link {link}: see `ottla link status`"))
            })?)?;
        let at_source = |error: ClientError| {
            let message = format!("the source: {error}");
            Error::from(error).worded(message)
        };
        let theirs = topics_of(source).await.map_err(at_source)?;
        let is_of_other_link = |topic: &str| {
            links.iter().any(|other| {
                other.promoted.contains_key(topic) || other.partitions.contains_key(&(topic.into(), 0))
            })
        };
        let (mut returning, mut created, mut notes) = (BTreeSet::new(), scope.returned.clone(), Vec::new());
        created.extend(own_topics());
        for topic in ours {
            if scope.promoted.contains(&topic) || scope.returned.contains(&topic) {
                returning.insert(topic);
            } else if is_of_other_link(&topic) {
                continue;
            } else if !scope.topics.has(&topic) {
                notes.push(format!("{topic} has not returned, because the link does not select it: add it with `ottla link alter {link}`"));
            } else if theirs.contains(&topic) {
                return Err(Error::invalid(format!(
                    "{topic} was created here, and the source has another topic of that name: delete that there, or add it to \
                     `ottla link alter {link} --exclude-topics`"
                )));
            } else {
                created.insert(topic.clone());
                returning.insert(topic);
            }
        }
        if scope.promoted.is_disjoint(&returning) {
            return Err(Error::invalid(format!(
                "no topic of {link} has been promoted, so the source still has everything"
            )));
        }
        let groups: BTreeSet<String> =
            groups_of(here).await?.into_iter().filter(|group| scope.groups.has(group)).collect_tree();
        Ok(Selection {
            link: link.into(),
            topics: Names { staying: &theirs - &returning, returning },
            groups: Names {
                staying: &groups_of(source).await.map_err(at_source)? - &groups,
                returning: groups,
            },
            following: scope.following,
            copies_acls: scope.copies_acls,
            changed_passwords: scope.changed_passwords,
            notes,
            created: Some(created).filter(|created| *created != scope.returned),
            group_filters: scope.groups.expressions(),
        })
    }

    /// Tells the link which topics the source gets from here, before they appear there. It must not copy them.
    pub(super) async fn store<E: Env>(&self, here: &Client<E>) -> Result<(), ClientError> {
        let Some(created) = &self.created else { return Ok(()) };
        let (link, list) =
            (Link::new(here.clone(), &self.link), Vec::from_iter(created.iter().cloned()).join(","));
        link.note_returned(&list).await?;
        link.wait_for(|status| status.details.settings.get(settings::RETURNED) == Some(&list)).await.map(drop)
    }

    pub(super) fn config<E: Env>(
        &self,
        here: &Client<E>,
        source: &Client<E>,
        further: &[(String, String)],
    ) -> Result<Config, Error> {
        let names = Vec::from_iter(self.topics.returning.iter().map(|name| fancy_regex::escape(name)));
        let topics = Vec::from_iter(names.chunks(NAMES_AT_ONCE).map(|some| some.join("|"))).join(",");
        let [here_at, source_at] = [here, source].map(|client| client.config().bootstrap.join(","));
        let entries = [
            ("clusters".to_owned(), format!("{HERE},{SOURCE}")),
            (format!("{HERE}.bootstrap.servers"), here_at),
            (format!("{SOURCE}.bootstrap.servers"), source_at),
            (format!("{HERE}->{SOURCE}.enabled"), "true".into()),
        ];
        let excluded_configs = format!(r"{EXCLUDED_CONFIGS}, message\.timestamp\.before\.max\.ms");
        let settings = [
            ("replication.policy.class", "IdentityReplicationPolicy"),
            ("ottla.start.at", "target.end"),
            ("topics", &topics),
            ("topics.exclude", ""),
            ("groups", &self.group_filters[0]),
            ("groups.exclude", &self.group_filters[1]),
            ("offset-syncs.topic.location", "target"),
            ("sync.group.offsets.enabled", "true"),
            ("sync.group.offsets.interval.seconds", "1"),
            ("sync.topic.acls.enabled", "false"),
            ("emit.heartbeats.enabled", "false"),
            ("config.properties.exclude", &excluded_configs),
        ];
        let entries: BTreeMap<String, String> = entries
            .into_iter()
            .chain(settings.map(|(name, value)| (name.into(), value.into())))
            .chain(further.iter().cloned())
            .collect_tree();
        let mut config =
            Config::read(&entries, &|_| Err(std::io::ErrorKind::NotFound.into())).map_err(Error::invalid)?;
        let flow = &mut config.flows[0];
        flow.reports_share_groups = false;
        (flow.source.security, flow.target.security) = (here.security().clone(), source.security().clone());
        Ok(config)
    }
}
