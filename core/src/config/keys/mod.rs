//! The definition of every configuration key: type, default, scope and description. All other lists, and the reference page,
//! derive from these tables. A key without a description is accepted and has no effect.

pub(super) mod broker;
pub(super) mod group;
pub(super) mod topic;

use std::{collections::BTreeMap, sync::LazyLock};

use super::{Check, Kind, Setting};

/// What a key configures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum Scope {
    Broker,
    Topic,
    Group,
}

/// The section of the reference page in which a key is listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs)]
pub enum Subject {
    Node,
    Network,
    Quorum,
    Topics,
    Durability,
    Replication,
    Retention,
    Compaction,
    Segments,
    Records,
    Groups,
    Transactions,
    Encryption,
    Authentication,
    Authorization,
    Quotas,
    Schemas,
    Console,
    Queues,
    Tiering,
}

/// A configuration key.
#[derive(Clone, Copy, Debug)]
pub struct Key {
    /// The name, type and allowed values, and Kafka's default.
    pub setting: Setting,
    /// Ottla's default, where it is not Kafka's.
    pub ottla_default: Option<&'static str>,
    /// Kafka changes this key at run time, but Ottla reads it only at the start.
    pub is_read_at_start: bool,
    /// What the key does, if it has an effect.
    pub effect: Option<(Subject, &'static str)>,
}

/// The keys of a scope by name. Configuring a single topic takes dozens of look-ups.
type Index = BTreeMap<&'static str, &'static Key>;

impl Scope {
    /// All keys of this scope.
    pub fn keys(self) -> impl Iterator<Item = &'static Key> {
        let tables: &[&[Key]] = match self {
            Scope::Broker => {
                &[broker::KAFKA, broker::THROTTLES, broker::INTERNAL, broker::NEWER, broker::OTTLA]
            }
            Scope::Topic => &[topic::KAFKA, topic::INTERNAL, topic::OTTLA, topic::CONFLUENT],
            Scope::Group => &[group::KAFKA, group::NEWER, group::OTTLA],
        };
        tables.iter().copied().flatten()
    }

    /// Finds a key by its name.
    pub fn key(self, name: &str) -> Option<&'static Key> {
        static BROKER: LazyLock<Index> = LazyLock::new(|| Scope::Broker.index());
        static TOPIC: LazyLock<Index> = LazyLock::new(|| Scope::Topic.index());
        static GROUP: LazyLock<Index> = LazyLock::new(|| Scope::Group.index());
        let index: &Index = match self {
            Scope::Broker => &BROKER,
            Scope::Topic => &TOPIC,
            Scope::Group => &GROUP,
        };
        index.get(name).copied()
    }

    fn index(self) -> Index {
        let mut index = Index::new();
        for key in self.keys() {
            index.entry(key.setting.name).or_insert(key);
        }
        index
    }
}

impl Key {
    const fn of(setting: Setting) -> Key {
        Key { setting, ottla_default: None, is_read_at_start: false, effect: None }
    }

    const fn effect(self, subject: Subject, description: &'static str) -> Key {
        Key { effect: Some((subject, description)), ..self }
    }

    const fn ottla_default(self, value: &'static str) -> Key {
        Key { ottla_default: Some(value), ..self }
    }

    const fn read_at_start(self) -> Key {
        Key { is_read_at_start: true, ..self }
    }
}

/// A broker's key. It is `dynamic` if Kafka changes it at run time.
const fn row(
    name: &'static str,
    kind: Kind,
    default: Option<&'static str>,
    check: Check,
    dynamic: bool,
) -> Key {
    Key::of(Setting { name, kind, default, check, dynamic, synonyms: &[] })
}

/// A topic's or a group's key. The first of the broker's `synonyms` that is set gives its default.
const fn topic(
    name: &'static str,
    kind: Kind,
    default: &'static str,
    check: Check,
    synonyms: &'static [&'static str],
) -> Key {
    Key::of(Setting { name, kind, default: Some(default), check, dynamic: true, synonyms })
}

/// The settings of a table with `N` keys.
pub(super) const fn settings<const N: usize>(keys: &[Key]) -> [Setting; N] {
    let (mut all, mut at) = ([keys[0].setting; N], 0);
    while at < N {
        all[at] = keys[at].setting;
        at += 1;
    }
    all
}

/// The names of the keys that have an effect, or of those that have none, and how many they are.
const fn names(mut tables: &[&[Key]], has_effect: bool) -> ([&'static str; broker::KAFKA.len()], usize) {
    let (mut names, mut count) = ([""; broker::KAFKA.len()], 0);
    while let [table, other_tables @ ..] = tables {
        let mut keys = *table;
        while let [key, others @ ..] = keys {
            if key.effect.is_some() == has_effect {
                names[count] = key.setting.name;
                count += 1;
            }
            keys = others;
        }
        tables = other_tables;
    }
    (names, count)
}

const fn listed<const N: usize>(
    (names, count): &'static ([&'static str; N], usize),
) -> &'static [&'static str] {
    names.split_at(*count).0
}

/// Kafka's broker keys that have an effect. The others are accepted, and named in a warning.
pub const HONOURED: &[&str] =
    listed(&names(&[broker::KAFKA, broker::THROTTLES, broker::INTERNAL, broker::NEWER], true));
/// The topic keys without an effect.
pub const TOPIC_NOT_HONOURED: &[&str] = listed(&names(&[topic::KAFKA, topic::INTERNAL], false));
/// Ottla's own settings of a broker.
pub const OTTLA_BROKER: &[Setting] = &settings::<{ broker::OTTLA.len() }>(broker::OTTLA);
/// Ottla's own settings of a topic.
pub const OTTLA_TOPIC: &[Setting] = &settings::<{ topic::OTTLA.len() }>(topic::OTTLA);
/// Ottla's own settings of a group.
pub const OTTLA_GROUP: &[Setting] = &settings::<{ group::OTTLA.len() }>(group::OTTLA);
/// Confluent's settings of a topic.
pub const CONFLUENT_TOPIC: &[Setting] = &settings::<{ topic::CONFLUENT.len() }>(topic::CONFLUENT);
