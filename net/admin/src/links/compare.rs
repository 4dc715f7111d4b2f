//! Lists what a link's source has and its target lacks, and decides what a promotion must wait for.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::{
    Client, Env,
    link::{
        Link, LinkStatus,
        survey::{OPEN_BY_DEFAULT, Survey, Values, part},
    },
};
use ottla_core::{
    acl::{Acl, EVERYONE, Operation, Permission, WILDCARD},
    collect::{CollectTree, FromItems},
    config::canonical_topic_value,
};
use serde::Serialize;

use super::{
    USER_PREFIX, choose,
    reading::{decides, exposes, is_of_link, is_on, may_be_open},
    scope::{Scope, is_changelog_of},
};
use crate::{operation::Error, words::counted};

const SCHEMAS_TOPIC: &str = "_schemas";

/// What a difference is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs)]
pub enum Kind {
    Topics,
    Groups,
    Settings,
    Defaults,
    Access,
    Quotas,
    Users,
    Schemas,
    /// A part could not be read, so it may differ.
    Unknown,
}

impl Kind {
    /// Those that can block a promotion.
    pub const BLOCKING: [Kind; 4] = [Kind::Topics, Kind::Groups, Kind::Defaults, Kind::Access];

    /// Its name in the output and the options of commands.
    pub fn name(self) -> &'static str {
        ["topics", "groups", "settings", "defaults", "access", "quotas", "users", "schemas", "unknown"]
            [self as usize]
    }
}

/// One way in which two clusters differ.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Difference {
    /// What it is about.
    pub kind: Kind,
    /// The topic, group, setting or principal.
    pub name: String,
    /// A sentence without a capital or a full stop. It may quote the source.
    pub difference: String,
    /// What to do, in the same form.
    pub remedy: String,
    /// A promotion would lose, repeat or expose records.
    pub blocks: bool,
    /// It is a grant or a user that only this cluster has.
    #[serde(skip)]
    pub is_own_grant: bool,
}

/// Compares a link's source with this cluster, for a promotion of the topics in `only`, or of all if it is empty.
///
/// # Errors
/// The link or a topic does not exist, or a cluster is unavailable.
pub async fn compare<E: Env>(
    client: &Client<E>,
    name: &str,
    only: &[String],
) -> Result<Vec<Difference>, Error> {
    let link = Link::new(client.clone(), name);
    let status = link.status().await?;
    let scope = Scope::of(&status)?;
    let chosen = choose(name, only, scope.following.iter().chain(&scope.promoted).map(String::as_str))?;
    let source = link.survey_source().await?;
    let target = Survey::of(client, &|topic| scope.has(topic)).await?;
    let chosen = chosen.into_iter().filter(|topic| scope.following.contains(topic)).collect_tree();
    Ok(Comparison {
        status: &status,
        scope: &scope,
        source: &source,
        target: &target,
        chosen,
        found: Vec::new(),
    }
    .run())
}

struct Comparison<'a> {
    status: &'a LinkStatus,
    scope: &'a Scope,
    source: &'a Survey,
    target: &'a Survey,
    /// The topics that are about to be promoted.
    chosen: BTreeSet<String>,
    found: Vec<Difference>,
}

impl Comparison<'_> {
    fn run(mut self) -> Vec<Difference> {
        self.topics();
        self.groups();
        self.hidden();
        self.topic_settings();
        self.defaults();
        self.acls();
        self.quotas_and_users();
        self.unknown_parts();
        self.found.sort_by_key(|one| (!one.blocks, one.kind));
        self.found
    }

    fn add(&mut self, kind: Kind, name: &str, difference: String, remedy: impl Into<String>, blocks: bool) {
        let blocks = blocks && !self.chosen.is_empty();
        self.found.push(Difference {
            kind,
            name: name.into(),
            difference,
            remedy: remedy.into(),
            blocks,
            is_own_grant: false,
        });
    }

    /// Access that only this cluster gives may have been revoked in the source, if the link is meant to copy that.
    fn add_own_grant(&mut self, name: &str, difference: String, command: &str, exposes: bool) {
        let remedy = format!("delete it with `ottla {command} delete`, or promote with --keep-grants");
        let blocks = exposes && self.scope.copies_acls && !self.chosen.is_empty();
        self.found.push(Difference {
            kind: Kind::Access,
            name: name.into(),
            difference,
            remedy,
            blocks,
            is_own_grant: true,
        });
    }

    fn is_known(&self, part: &str) -> bool {
        !self.source.unknown.contains_key(part) && !self.target.unknown.contains_key(part)
    }

    /// The selected group that is about to move, and whose state is in this topic.
    fn owner_of(&self, topic: &str) -> Option<&String> {
        let mut owners = self.source.groups.iter().filter(|(name, _)| is_changelog_of(name, topic));
        let owner = owners.find(|(name, group)| {
            self.scope.groups.has(name) && group.offsets.keys().any(|(input, _)| self.chosen.contains(input))
        });
        owner.map(|(name, _)| name)
    }

    fn topics(&mut self) {
        let (scope, status, link) = (self.scope, self.status, &self.scope.link);
        for (name, topic) in self.source.topics.iter().filter(|(name, _)| !scope.returned.contains(*name)) {
            if scope.following.contains(name) {
                let own_end = |index| {
                    status.partitions.get(&(name.as_str().into(), index)).map_or(0, |own| own.end_offset)
                };
                let lag: i64 = (0..).zip(&topic.ends).map(|(index, end)| (end - own_end(index)).max(0)).sum();
                if lag > 0 {
                    let difference = format!("{name} lacks {} here", counted(lag, "offset"));
                    self.add(Kind::Topics, name, difference, "a promotion waits for them", false);
                }
            } else if scope.promoted.contains(name) {
                continue;
            } else if scope.topics.has(name) {
                let difference = format!("{name} is selected, and does not follow yet");
                self.add(Kind::Topics, name, difference, format!("see `ottla link status {link}`"), false);
            } else {
                let remedy = format!("select it by name with `ottla link alter {link}`");
                let (kind, effect, blocks) = match self.owner_of(name) {
                    Some(group) => (Kind::Topics, format!(", so {group} would lose its state"), true),
                    None if name == SCHEMAS_TOPIC => {
                        (Kind::Schemas, ", and its schemas are not compared".into(), false)
                    }
                    None => (Kind::Topics, String::new(), false),
                };
                self.add(kind, name, format!("{name} is left out{effect}"), remedy, blocks);
            }
        }
        for problem in status.problem().iter().chain(&status.details.uncopied) {
            let (difference, remedy) =
                problem.rsplit_once(": ").unwrap_or((problem, "see `ottla link status`"));
            self.add(Kind::Topics, link, difference.into(), remedy, false);
        }
    }

    fn groups(&mut self) {
        let (scope, link) = (self.scope, &self.scope.link);
        for (name, group) in &self.source.groups {
            let mut topics = group.offsets.keys().map(|(topic, _)| topic).chain(&group.active_in);
            let Some(topic) = topics.find(|topic| scope.has(topic)) else { continue };
            if !scope.groups.has(name) {
                let difference = format!("the group {name} reads {topic}, and is left out");
                self.add(
                    Kind::Groups,
                    name,
                    difference,
                    format!("if it moves, select it with `ottla link alter {link}`"),
                    false,
                );
                continue;
            }
            let own = self.target.groups.get(name);
            let is_ahead = |(place, offset): &(&(String, i32), &i64)| {
                scope.has(&place.0) && own.and_then(|own| own.offsets.get(place)) < Some(offset)
            };
            if let Some(topic) = group.active_in.iter().find(|topic| self.chosen.contains(*topic)) {
                let difference = format!("the group {name} still reads {topic} in the source");
                let remedy = format!(
                    "stop its members. If it stays there, add it to `ottla link alter {link} --exclude-groups`"
                );
                self.add(Kind::Groups, name, difference, remedy, true);
            } else if let Some(((topic, index), offset)) = group.offsets.iter().find(is_ahead) {
                let difference = format!(
                    "the group {name} has come further in {topic}-{index} in the source, to offset {offset}"
                );
                let remedy = match scope.following.contains(topic) {
                    true => "a promotion copies that".into(),
                    false => format!(
                        "before it starts here, set its offsets with `ottla group reset-offsets {name}`"
                    ),
                };
                self.add(Kind::Groups, name, difference, remedy, false);
            }
            // The link copies those of share groups. A group that has had no member here shows no settings.
            for (setting, value) in group.settings.iter().filter(|_| !group.is_share) {
                if own.and_then(|own| own.settings.get(setting)) != Some(value) {
                    let difference = format!("the group {name} has {setting}={value} in the source");
                    self.add(
                        Kind::Settings,
                        name,
                        difference,
                        format!("run `ottla group alter {name} -c {setting}={value}`"),
                        false,
                    );
                }
            }
        }
    }

    fn hidden(&mut self) {
        let (scope, [topics, groups]) = (self.scope, &self.source.hidden);
        let groups = groups.iter().filter(|name| scope.groups.has(name)).map(|name| (Kind::Groups, name));
        for (kind, name) in topics.iter().map(|name| (Kind::Topics, name)).chain(groups) {
            let (plural, link) = (kind.name(), &scope.link);
            let difference =
                format!("the source has ACLs for the {plural} named {name}, which the link may not describe");
            let remedy = format!(
                "run `ottla link prepare` again, or add them to `ottla link alter {link} --exclude-{plural}`"
            );
            self.add(kind, name, difference, remedy, kind == Kind::Groups || self.chosen == scope.following);
        }
    }

    /// Lists each difference once, with the topics that have it.
    fn topic_settings(&mut self) {
        let mut differing = BTreeMap::<_, Vec<&str>>::new();
        for name in &self.scope.following {
            let Some((theirs, ours)) = self.source.topics.get(name).zip(self.target.topics.get(name)) else {
                continue;
            };
            for (setting, value) in
                theirs.settings.iter().filter(|(setting, _)| !setting.ends_with(".throttled.replicas"))
            {
                let own = ours.settings.get(setting);
                let is_equal = match own {
                    // Ottla's default is stricter on purpose.
                    _ if setting.starts_with("flush.") && !theirs.own.contains(setting) => true,
                    Some(own) => canonical_topic_value(setting, own) == canonical_topic_value(setting, value),
                    None => !theirs.own.contains(setting) || ours.settings.is_empty(),
                };
                if !is_equal {
                    differing.entry((setting, value, own)).or_default().push(name);
                }
            }
        }
        for ((setting, value, own), topics) in differing {
            let others =
                if topics.len() > 1 { format!(" and {} more", topics.len() - 1) } else { String::new() };
            let (here, remedy) = match own {
                Some(own) => (
                    own.as_str(),
                    format!(
                        "after the promotion, run `ottla topic alter TOPIC -c {setting}={value}` if you need it"
                    ),
                ),
                None => ("unknown", "do without it".into()),
            };
            let difference =
                format!("{setting} of {}{others} is {value} in the source, and {here} here", topics[0]);
            self.add(Kind::Settings, setting, difference, remedy, false);
        }
    }

    fn defaults(&mut self) {
        let [theirs, ours] = [self.source, self.target].map(|survey| effective(&survey.defaults));
        for (setting, value) in &theirs {
            let Some(own) = ours.get(setting).filter(|own| *own != value && !value.is_empty()) else {
                continue;
            };
            let limit = |text: &str| text.parse::<u64>().unwrap_or(u64::MAX);
            let keeps_less = match setting.as_str() {
                "log.retention.ms" | "log.retention.bytes" | "offsets.retention.minutes" => {
                    limit(own) < limit(value)
                }
                "log.cleanup.policy" => own.split(',').any(|policy| !value.contains(policy.trim())),
                _ => false,
            };
            let difference = format!("the default {setting} is {value} in the source, and {own} here");
            let is_dynamic =
                ottla_core::config::keys::Scope::Broker.key(setting).is_some_and(|key| key.setting.dynamic);
            let remedy = match is_dynamic {
                true => format!("run `ottla cluster alter -c {setting}={value}`"),
                false => format!("set {setting}={value} on all nodes"),
            };
            let effect = if keeps_less { ", which keeps less" } else { "" };
            self.add(Kind::Defaults, setting, difference + effect, remedy, keeps_less);
        }
    }

    fn acls(&mut self) {
        let Some(theirs) = &self.source.acls else { return };
        let link = &self.scope.link;
        let (source, target, ours) = (self.source, self.target, self.target.acls.as_deref());
        let opens = |from: &Survey, to: &Survey| {
            self.chosen.iter().find(|topic| !may_be_open(from, topic) && may_be_open(to, topic)).cloned()
        };
        let (exposed, closed) = (opens(source, target), opens(target, source));
        if let Some(topic) = closed.filter(|_| self.is_known(part::ACLS)) {
            let difference = format!(
                "{topic} has no ACL in the source, and may be open to every client there, but is not here"
            );
            self.add(Kind::Access, &topic, difference, "give its clients ACLs with `ottla acl allow`", false);
        }
        if let Some(topic) = exposed.filter(|_| !self.target.unknown.contains_key(part::ACLS)) {
            let remedy = match ours {
                None => format!(
                    "set authorizer.class.name on all nodes, and run `ottla link alter {link} --acls`"
                ),
                Some(_) => format!("give it an ACL, or turn {OPEN_BY_DEFAULT} off"),
            };
            let difference =
                format!("the source restricts access to {topic}, and this cluster opens it to every client");
            self.add(Kind::Access, &topic, difference, remedy, true);
        }
        let Some(ours) = ours.filter(|_| self.is_known(part::ACLS)) else { return };
        let [theirs, ours] =
            [&theirs[..], ours].map(|acls| BTreeSet::from_items(acls.iter().filter(|acl| !is_of_link(acl))));
        for acl in theirs.difference(&ours) {
            let is_lifted = |topic: &String| {
                let concerns = |own: &Acl| {
                    own.principal == acl.principal
                        || [&own.principal, &acl.principal].iter().any(|one| *one == EVERYONE)
                };
                is_on(acl, topic)
                    && ours
                        .iter()
                        .any(|own| own.permission == Permission::Allow && is_on(own, topic) && concerns(own))
            };
            let blocks = acl.permission == Permission::Deny && self.chosen.iter().any(is_lifted);
            let remedy = match self.scope.copies_acls {
                true => "if it is needed here, create it with `ottla acl`".into(),
                false => format!("run `ottla link alter {link} --acls`"),
            };
            self.add(
                Kind::Access,
                &acl.principal,
                format!("only the source has the ACL '{acl}'"),
                remedy,
                blocks,
            );
        }
        for acl in ours.difference(&theirs) {
            let is_of_administrator = acl.name == WILDCARD && acl.operation == Operation::All;
            let is_exposed =
                |topic: &String| exposes(acl, topic, theirs.iter().copied()) && !may_be_open(source, topic);
            let exposes = !is_of_administrator && self.chosen.iter().any(is_exposed);
            self.add_own_grant(
                &acl.principal,
                format!("only this cluster has the ACL '{acl}'"),
                "acl",
                exposes,
            );
        }
    }

    fn quotas_and_users(&mut self) {
        let (source, target) = (self.source, self.target);
        if self.is_known(part::QUOTAS) {
            for quota in BTreeSet::from_items(source.quotas.keys().chain(target.quotas.keys())) {
                let [theirs, ours] = [source, target]
                    .map(|survey| survey.quotas.get(quota).map_or("unlimited", String::as_str));
                if theirs != ours {
                    let remedy = "copy quotas with --quotas, or use `ottla quota set`. An address must be an IP address";
                    self.add(
                        Kind::Quotas,
                        quota,
                        format!("{quota} is {theirs} in the source, and {ours} here"),
                        remedy,
                        false,
                    );
                }
            }
        }
        if self.is_known(part::USERS) {
            for user in source.users.difference(&target.users).filter(|user| !user.starts_with(USER_PREFIX)) {
                let remedy = "run `ottla user import` with Kafka's log directory, or `ottla user create`";
                self.add(Kind::Users, user, format!("only the source has the user {user}"), remedy, false);
            }
            // A source without SCRAM users has not deleted them, but logs its clients in otherwise.
            let uses_scram = source.users.iter().any(|user| !user.starts_with(USER_PREFIX));
            for user in target.users.difference(&source.users).filter(|_| uses_scram) {
                let reads = |acl: &Acl| {
                    acl.principal.strip_prefix("User:") == Some(user)
                        && self.chosen.iter().any(|topic| decides(acl, Permission::Allow, topic))
                };
                let exposes = source.acls.iter().flatten().any(reads);
                self.add_own_grant(user, format!("only this cluster has the user {user}"), "user", exposes);
            }
        }
    }

    fn unknown_parts(&mut self) {
        for (side, survey, remedy) in [
            (
                "the source",
                self.source,
                "check the source, and give the link's user its rights with `ottla link prepare`",
            ),
            ("this cluster", self.target, "check this cluster, and your own rights"),
        ] {
            for (part, why) in &survey.unknown {
                // Any of the source's groups may still be active.
                let blocks = part == part::GROUPS && std::ptr::eq(survey, self.source);
                let kind = if blocks { Kind::Groups } else { Kind::Unknown };
                self.add(kind, part, format!("the {part} of {side} are unknown ({why})"), remedy, blocks);
            }
        }
    }
}

/// The defaults, with the retention time in milliseconds only.
fn effective(defaults: &Values) -> Values {
    let mut values = defaults.clone();
    let given = [("ms", 1), ("minutes", 60_000), ("hours", 3_600_000)].map(|(unit, factor)| {
        let number = values.remove(&format!("log.retention.{unit}"))?.parse::<i64>().ok()?;
        Some(number.saturating_mul(factor).max(-1))
    });
    values.extend(given.into_iter().flatten().next().map(|ms| ("log.retention.ms".into(), ms.to_string())));
    values
}
