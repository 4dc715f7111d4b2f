//! The state of the registry, as the records of its topic build it.

pub(crate) mod catalog;
pub(crate) mod records;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use ottla_client::{
    consumer::ConsumerRecord,
    table::{Change, View},
};
use ottla_schema::abridged;
use serde_json::from_slice;

use self::{
    catalog::{Catalog, Version},
    records::{HasId, HasVersion, Key, SchemaValue},
};
use crate::model::{
    settings::{Config, Mode, ModeSetting},
    subject, to_json,
};

/// After this many skipped records, only every power of two is logged.
const LOGGED_MAX: u64 = 32;

#[derive(Default)]
pub(crate) struct State {
    pub(crate) catalog: Catalog,
    /// By subject or context. The default context has the empty name.
    pub(crate) configs: BTreeMap<String, Config>,
    pub(crate) modes: BTreeMap<String, Mode>,
    /// All but the default one.
    pub(crate) contexts: BTreeSet<String>,
    /// By context. It never decreases.
    highest_ids: BTreeMap<String, i32>,
    /// The keys whose latest record was skipped.
    damaged: BTreeSet<Key>,
    /// Those among them whose record is well-formed, but gives an id a second meaning.
    conflicting: BTreeSet<Key>,
    /// How other releases have spelled a key. Compaction compares bytes, so each spelling needs its own tombstone.
    spellings: BTreeMap<Bytes, BTreeSet<Bytes>>,
    /// The records that were skipped since the start.
    pub(crate) skipped: u64,
    /// The offset after the last record that was read.
    pub(crate) offset: i64,
}

impl View for State {
    fn apply(&mut self, record: &ConsumerRecord) {
        self.offset = record.offset + 1;
        let Err(why) = self.read(record) else { return };
        self.skipped += 1;
        if self.skipped <= LOGGED_MAX || self.skipped.is_power_of_two() {
            let cause = abridged(&why.to_string(), 300);
            tracing::warn!(
                cause,
                skipped = self.skipped,
                "the schema registry skips the record at offset {} of {}",
                record.offset,
                record.topic
            );
        }
    }
}

impl State {
    fn read(&mut self, record: &ConsumerRecord) -> Result<(), Box<dyn std::error::Error>> {
        let spelled = record.key.as_deref().ok_or("it has no key")?;
        let key = Key::parse(spelled).map_err(|why| format!("its key is not one of a registry: {why}"))?;
        if let canonical = to_json(&key)
            && canonical != spelled
        {
            self.spellings.entry(canonical).or_default().insert(Bytes::copy_from_slice(spelled));
        }
        self.damaged.remove(&key);
        self.conflicting.remove(&key);
        match &record.value {
            Some(value) => {
                return self.put(&key, value, record.timestamp).inspect_err(|_| self.damaged.extend([key]));
            }
            None => self.remove(&key),
        }
        Ok(())
    }

    fn put(&mut self, key: &Key, value: &[u8], timestamp: i64) -> Result<(), Box<dyn std::error::Error>> {
        match key {
            Key::Schema { subject, version, .. } => {
                let (context, parsed) = (subject::context(subject), from_slice::<SchemaValue>(value));
                // Records may carry this id even if the rest cannot be read here.
                let id = parsed
                    .as_ref()
                    .map_or_else(|_| from_slice(value).map(|HasId { id }| id), |value| Ok(value.id))?;
                self.note_id(context, id);
                let (is_deleted, content) = parsed?.into_content();
                let inserted = self.catalog.insert(Version {
                    timestamp,
                    is_deleted,
                    ..Version::new(subject, *version, id, content)
                });
                inserted.inspect_err(|_| self.conflicting.extend([Key::schema(subject, *version)]))?;
                self.note_context(context);
            }
            Key::Config { subject, .. } => self.configs.extend([(subject.clone(), from_slice(value)?)]),
            Key::Mode { subject, .. } => {
                self.modes.extend([(subject.clone(), from_slice::<ModeSetting>(value)?.mode)])
            }
            Key::DeleteSubject { subject, .. } => {
                self.catalog.mark_deleted(subject, from_slice::<HasVersion>(value)?.version)
            }
            Key::ClearSubject { subject, .. } => {
                from_slice::<serde_json::Map<_, _>>(value)?;
                let cleared: Vec<_> = self
                    .catalog
                    .within(subject)
                    .filter(|version| version.is_deleted)
                    .map(Version::place)
                    .collect();
                cleared.iter().for_each(|(subject, number)| self.catalog.remove(subject, *number));
            }
            Key::Context { context, .. } => self.note_context(context),
            Key::Noop { context, .. } if *key == Key::highest_id(context) => {
                self.note_id(context, from_slice::<HasId>(value)?.id)
            }
            Key::Noop { .. } => {}
            Key::Assoc {} => {
                return Err("associations are not supported, so clients use TOPIC-key and TOPIC-value".into());
            }
        }
        Ok(())
    }

    fn remove(&mut self, key: &Key) {
        match key {
            Key::Schema { subject, version, .. } => self.catalog.remove(subject, *version),
            Key::Config { subject, .. } => _ = self.configs.remove(subject),
            Key::Mode { subject, .. } => _ = self.modes.remove(subject),
            Key::Context { context, .. } => _ = self.contexts.remove(context),
            _ => {}
        }
    }

    fn note_context(&mut self, context: &str) {
        self.contexts.extend((context != subject::DEFAULT_CONTEXT).then(|| context.to_owned()));
    }

    fn note_id(&mut self, context: &str, id: i32) {
        self.highest_ids.insert(context.into(), self.highest_id(context).max(id));
    }

    /// The number of keys whose latest record was skipped.
    pub(crate) fn damaged_keys(&self) -> usize {
        self.damaged.len()
    }

    pub(crate) fn highest_id(&self, context: &str) -> i32 {
        self.highest_ids.get(context).copied().unwrap_or(0)
    }

    /// Counts skipped records too, so that a new version does not overwrite one.
    pub(crate) fn highest_version(&self, subject: &str) -> i32 {
        let skipped =
            match self.damaged.range(Key::schema(subject, 1)..Key::schema(subject, i32::MAX)).next_back() {
                Some(Key::Schema { version, .. }) => *version,
                _ => 0,
            };
        let last = self.catalog.versions(subject).last();
        ottla_base::planted!("registry/reuses-deleted-versions": last = self.catalog.live(subject).next_back());
        last.map_or(0, |version| version.number).max(skipped)
    }

    /// Adds what keeps compaction from changing the state: the good values that damaged records have replaced, and tombstones
    /// for other spellings of a key and for conflicting records, which would win once they come first.
    pub(crate) fn completed(&self, changes: Vec<Change>) -> Vec<Change> {
        let repair = |key: &Key| match key {
            Key::Schema { subject, version, .. } => {
                self.catalog.get(subject, *version).map(|good| records::schema(good, good.is_deleted))
            }
            Key::Config { subject, .. } => Some(records::config(subject, Some(self.configs.get(subject)?))),
            Key::Mode { subject, .. } => Some(records::mode(subject, Some(*self.modes.get(subject)?))),
            _ => None,
        };
        let repairs: Vec<Change> = self
            .damaged
            .iter()
            .take_while(|_| !changes.is_empty())
            .filter_map(|key| {
                repair(key).or_else(|| self.conflicting.get(key).map(|key| (to_json(key), None)))
            })
            .collect();
        let mut all = Vec::new();
        for (key, value) in repairs.into_iter().chain(changes) {
            all.extend(
                self.spellings
                    .get(&key)
                    .filter(|_| value.is_none())
                    .into_iter()
                    .flatten()
                    .map(|other| (other.clone(), None)),
            );
            all.push((key, value));
        }
        all
    }
}
