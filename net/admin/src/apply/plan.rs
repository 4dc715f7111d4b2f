//! Compares a file with a cluster's state. Nothing here talks to a cluster.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::{Uuid, acl::Permission, security::Scram};
use ottla_core::collect::{CollectTree, FromItems};
use ottla_security::sasl::ITERATIONS;

use super::{
    change::{Change, Edits, Reason},
    file::{File, WantedTopic, normalized},
    protection::Protection,
    refusal::Refusal,
    state::{self, State, is_throttle},
};
use crate::{settings::MIN_ISR, words::counted};

/// What `--delete` can name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs)]
pub enum Kind {
    Topics,
    Configs,
    Users,
    Acls,
    Quotas,
}

impl Kind {
    /// Every kind.
    pub const ALL: [Kind; 5] = [Kind::Topics, Kind::Configs, Kind::Users, Kind::Acls, Kind::Quotas];

    /// Its name on the command line, and the noun for one of its kind.
    pub fn words(self) -> (&'static str, &'static str) {
        match self {
            Kind::Topics => ("topics", "topic"),
            Kind::Configs => ("configs", "topic setting"),
            Kind::Users => ("users", "user"),
            Kind::Acls => ("acls", "ACL"),
            Kind::Quotas => ("quotas", "quota"),
        }
    }
}

/// The flags of `ottla apply` that decide what changes.
#[allow(missing_docs)]
pub struct Options<'a> {
    pub delete: &'a [Kind],
    pub allow_empty: bool,
    pub generated_users: &'a [String],
    pub deletable_topics: Option<&'a [String]>,
    pub caller: Option<&'a str>,
    /// The file whose users and grants are revoked if they are no longer wanted.
    pub previous: &'a File,
    pub is_rollback: bool,
}

/// What makes a cluster match a file.
#[derive(Debug, Default, PartialEq)]
#[allow(missing_docs)]
pub struct Plan {
    /// In the order of their phases.
    pub changes: Vec<Change>,
    pub notes: Vec<String>,
    /// Of the existing topics that change.
    pub topic_ids: Vec<Uuid>,
}

/// Compares. `stale` has the existing users whose password differs from the file's, or may.
///
/// # Errors
/// The file cannot be reached from this state, or a deletion looks like an accident.
pub fn plan(
    file: &File,
    state: &State,
    stale: &BTreeMap<String, Reason>,
    options: &Options<'_>,
) -> Result<Plan, Refusal> {
    let mut planner = Planner {
        file,
        state,
        options,
        protection: Protection { file, caller: options.caller },
        plan: Plan { notes: file.notes.clone(), ..Plan::default() },
        unlisted: BTreeMap::new(),
        refusals: Vec::new(),
    };
    planner.topics();
    planner.users(stale);
    planner.acls();
    planner.quotas();
    planner.review_deletions();
    Refusal::check(&planner.refusals)?;
    planner.plan.changes.sort_by_key(Change::phase);
    let changed = planner.plan.changes.iter().filter_map(|change| state.topics.get(change.topic()?));
    planner.plan.topic_ids = changed.map(|topic| topic.id).collect();
    Ok(planner.plan)
}

struct Planner<'a> {
    file: &'a File,
    state: &'a State,
    options: &'a Options<'a>,
    protection: Protection<'a>,
    plan: Plan,
    /// How many things of each kind are neither in the file nor protected.
    unlisted: BTreeMap<Kind, usize>,
    refusals: Vec<Refusal>,
}

impl Planner<'_> {
    /// Counts something that the file does not list, and returns whether it is to be deleted.
    fn deletes(&mut self, kind: Kind) -> bool {
        *self.unlisted.entry(kind).or_default() += 1;
        self.options.delete.contains(&kind)
    }

    fn refuse(&mut self, line: usize, why: String) {
        self.refusals.push(Refusal::permanent(format_args!("line {line}: {why}")));
    }

    fn topics(&mut self) {
        let (file, state) = (self.file, self.state);
        for (name, wanted) in &file.topics {
            match state.topics.get(name) {
                Some(found) => self.existing_topic(name, wanted, found),
                None => self.plan.changes.push(Change::CreateTopic {
                    name: name.clone(),
                    partitions: wanted.partitions,
                    replicas: wanted.replication_factor,
                    config: wanted.config.clone(),
                }),
            }
        }
        let unlisted = self.protection.unlisted_topics(state);
        for name in unlisted.deletable {
            if self.options.deletable_topics.is_some_and(|allowed| allowed.iter().all(|one| one != name)) {
                self.plan
                    .notes
                    .push(format!("not in the file, but kept because --deletable-topics lacks it: {name}"));
            } else if self.deletes(Kind::Topics) {
                self.plan.changes.push(Change::DeleteTopic { name: name.into(), id: state.topics[name].id });
            }
        }
        if self.options.delete.contains(&Kind::Topics) && !unlisted.spared.is_empty() {
            self.plan.notes.push(format!(
                "not in the file, but kept because they look internal or mirrored: {}",
                unlisted.spared.join(", ")
            ));
        }
        if state.may_hide_topics {
            self.plan
                .notes
                .push("ACLs may hide topics from you: those are neither compared nor deleted".into());
        }
    }

    fn existing_topic(&mut self, name: &str, wanted: &WantedTopic, found: &state::Topic) {
        let from = found.replicas.len();
        match wanted.partitions {
            Some(to) if (to as usize) < from => self.refuse(
                wanted.line,
                format!(
                    "{name} has {from} partitions, and a topic cannot lose any: write partitions: {from}"
                ),
            ),
            Some(to) if from < to as usize => {
                self.plan.changes.push(Change::AddPartitions { name: name.into(), from, to });
                self.plan.notes.push(format!(
                    "with more partitions, keys of {name} map to other partitions: new records of a key can be read before \
                     its old ones"
                ));
            }
            _ => {}
        }
        let min_isr = wanted.config.get(MIN_ISR).and_then(|text| text.parse().ok()).unwrap_or(found.min_isr);
        let mut is_copying = found.is_reassigning;
        if let Some(to) = wanted.replication_factor.map(|count| count as usize)
            && let Some(&from) = found.replicas.iter().find(|count| **count != to)
        {
            if to < min_isr && found.replicas.iter().any(|count| to < *count) {
                let why = format!(
                    "{name} would have fewer replicas than its {MIN_ISR} of {min_isr}: lower that too"
                );
                self.refuse(wanted.line, why);
            }
            is_copying |= found.replicas.iter().any(|count| *count < to);
            self.plan.changes.push(Change::Replicate { name: name.into(), from, to });
        }
        let mut edits = differences(&wanted.config, &found.overrides);
        let is_protected = self.protection.covers_topic(name, found);
        edits.retain(|key, (_, new)| {
            new.is_some() || (!is_protected && !is_throttle(key) && self.deletes(Kind::Configs))
        });
        edits.retain(|key, (old, new)| {
            if !may_remove_records(key, old.as_deref(), new.as_deref()) {
                return true;
            }
            self.plan.notes.push(match self.options.is_rollback {
                true => {
                    format!("{key} of {name} stays as it is, because the earlier value may remove records")
                }
                false => format!("the new {key} of {name} may remove records"),
            });
            !self.options.is_rollback
        });
        if !edits.is_empty() {
            let awaits_replicas = is_copying && found.min_isr < min_isr;
            self.plan.changes.push(Change::Configure { name: name.into(), edits, awaits_replicas });
        }
    }

    fn users(&mut self, stale: &BTreeMap<String, Reason>) {
        let (file, state, none) = (self.file, self.state, BTreeMap::new());
        for (name, wanted) in &file.users {
            let found = state.users.get(name).unwrap_or(&none);
            if self.options.is_rollback {
                self.plan.notes.extend(
                    found
                        .is_empty()
                        .then(|| format!("the user {name} has been deleted, and does not come back")),
                );
                continue;
            }
            if wanted.password.is_none() {
                if found.is_empty() {
                    self.refuse(
                        wanted.line,
                        format!("there is no user {name}: add passwordFile or passwordEnv"),
                    );
                }
                continue;
            }
            let reason = match stale.get(name) {
                _ if found.is_empty() => Some(Reason::NewUser),
                Some(Reason::Differs) => Some(Reason::Differs),
                _ if wanted.mechanisms.iter().any(|scram| !found.contains_key(scram)) => {
                    Some(Reason::NewMechanism)
                }
                other => other.copied(),
            };
            if let Some(reason) = reason {
                // A new password is hashed as often as the old one.
                let iterations = |scram: &Scram| {
                    let old = found.get(scram).map_or(0, |count| *count as u32);
                    (*scram, old.clamp(*ITERATIONS.start(), *ITERATIONS.end()))
                };
                let credentials = wanted.mechanisms.iter().map(iterations).collect();
                let is_caller = self.options.caller == Some(name.as_str());
                if is_caller && reason == Reason::Differs {
                    self.plan.notes.push(format!(
                        "you are connected as {name}: your client settings need the new password"
                    ));
                }
                self.plan.changes.push(Change::SetPassword {
                    name: name.clone(),
                    credentials,
                    reason,
                    is_caller,
                });
            }
            let mechanisms: Vec<Scram> =
                found.keys().copied().filter(|scram| !wanted.mechanisms.contains(scram)).collect();
            let Some(other) = mechanisms.first() else { continue };
            if self.options.delete.contains(&Kind::Users) && !self.protection.covers_user(name) {
                self.plan.changes.push(Change::DeleteUser {
                    name: name.clone(),
                    mechanisms,
                    is_whole: false,
                });
            } else {
                self.plan
                    .notes
                    .push(format!("{name} keeps a password for {} that the file does not set", other.name()));
            }
        }
        for (name, found) in state.users.iter().filter(|(name, _)| !file.users.contains_key(*name)) {
            if !self.protection.covers_user(name)
                && (self.options.previous.users.contains_key(name) || self.deletes(Kind::Users))
            {
                let mechanisms = found.keys().copied().collect();
                self.plan.changes.push(Change::DeleteUser { name: name.clone(), mechanisms, is_whole: true });
            }
        }
    }

    fn acls(&mut self) {
        let (file, state) = (self.file, self.state);
        // An IPv6 address has several spellings.
        let [wanted, found, previous] = [&file.acls, &state.acls, &self.options.previous.acls]
            .map(|acls| BTreeSet::from_items(acls.iter().map(normalized)));
        let is_rollback = self.options.is_rollback;
        for acl in file.acls.iter().filter(|acl| !found.contains(&normalized(acl))) {
            let is_generated =
                acl.principal.strip_prefix("User:").is_some_and(|user| self.is_generated(user));
            if is_rollback && acl.permission == Permission::Allow && !is_generated {
                self.plan.notes.push(format!("'{acl}' has been revoked, and does not come back"));
            } else {
                self.plan.changes.push(Change::AddAcl(acl.clone()));
            }
        }
        for acl in state.acls.iter().filter(|acl| !wanted.contains(&normalized(acl))) {
            // Removing a denial widens access, so that still needs --delete.
            let is_revoked = acl.permission == Permission::Allow && previous.contains(&normalized(acl));
            if is_rollback && acl.permission != Permission::Allow {
                self.plan.notes.push(format!("'{acl}' stays, because removing it would widen access"));
            } else if !self.protection.covers_acl(acl) && (is_revoked || self.deletes(Kind::Acls)) {
                let is_of_cluster = acl.resource_type == ottla_client::acl::ResourceType::Cluster;
                if is_of_cluster && acl.principal.starts_with("Group:") && self.options.caller.is_none() {
                    self.refusals.push(Refusal::permanent(format_args!("your own rights may come from '{acl}': list {} under ignore.users, or use `ottla acl delete`", acl.principal)));
                }
                self.plan.changes.push(Change::DeleteAcl(acl.clone()));
            }
        }
    }

    fn is_generated(&self, user: &str) -> bool {
        self.options.generated_users.iter().any(|generated| generated == user)
    }

    fn quotas(&mut self) {
        let (file, state, none) = (self.file, self.state, BTreeMap::new());
        for entity in file.quotas.keys().chain(state.quotas.keys()).collect_tree::<BTreeSet<_>>() {
            let [wanted, found] = [&file.quotas, &state.quotas].map(|all| all.get(entity).unwrap_or(&none));
            let (mut edits, is_protected) =
                (differences(wanted, found), self.protection.covers_quota(entity));
            edits.retain(|_, (_, new)| new.is_some() || (!is_protected && self.deletes(Kind::Quotas)));
            if !edits.is_empty() {
                self.plan.changes.push(Change::AlterQuota { entity: entity.clone(), edits });
            }
        }
    }

    /// Notes what stays, and refuses deletions that look like accidents.
    fn review_deletions(&mut self) {
        let file = self.file;
        for (&kind, &count) in &self.unlisted {
            let (option, noun) = kind.words();
            let things = counted(count, noun);
            let is_empty = match kind {
                Kind::Topics => file.topics.is_empty(),
                Kind::Configs => false,
                Kind::Users => file.users.keys().all(|user| self.is_generated(user)),
                Kind::Acls => file.acls.iter().all(|acl| {
                    acl.principal.strip_prefix("User:").is_some_and(|user| self.is_generated(user))
                }),
                Kind::Quotas => file.quotas.is_empty(),
            };
            if !self.options.delete.contains(&kind) {
                self.plan
                    .notes
                    .push(format!("not in the file, and kept without --delete {option}: {things}"));
            } else if is_empty && !self.options.allow_empty {
                self.refusals.push(Refusal::permanent(format_args!(
                    "the file lists no {option}, so --delete {option} would delete {things}: add --allow-empty if you mean that"
                )));
            } else if kind == Kind::Acls && self.options.caller.is_none() && file.ignored_users.0.is_empty() {
                self.refusals.push(Refusal::permanent(
                    "--delete acls could delete your own ACLs, because only the broker knows the user of a certificate, ticket or \
                     token: list that user under ignore.users",
                ));
            }
        }
    }
}

fn differences<K: Ord + Clone, V: PartialEq + Clone>(
    wanted: &BTreeMap<K, V>,
    found: &BTreeMap<K, V>,
) -> Edits<K, V> {
    let differing = wanted.keys().chain(found.keys()).filter(|key| wanted.get(*key) != found.get(*key));
    differing.map(|key| (key.clone(), (found.get(key).cloned(), wanted.get(key).cloned()))).collect_tree()
}

/// A side without a value has the broker's default, which could be anything.
fn may_remove_records(key: &str, old: Option<&str>, new: Option<&str>) -> bool {
    // As an unsigned number, -1 is the largest limit.
    let limit = |text: Option<&str>| text.and_then(|text| text.parse::<i64>().ok()).map(|limit| limit as u64);
    match key {
        "cleanup.policy" => true,
        "retention.ms" | "retention.bytes" | "delete.retention.ms" | "min.compaction.lag.ms" => {
            limit(new).unwrap_or(0) < limit(old).unwrap_or(u64::MAX)
        }
        "remote.storage.enable" => old.is_some_and(|old| old.eq_ignore_ascii_case("true")),
        _ => false,
    }
}
