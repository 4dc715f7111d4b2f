//! Checks the guarantees of a healthy copy without lag against what ordinary clients read on both sides.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::{Bytes, consumer::ConsumerRecord, group_admin::Offsets};
use ottla_core::collect::CollectTree;

use super::{
    ledger::{EVENTS, OTHER_TOPIC, TABLE, id_of, in_words},
    pair::{Pair, Rule},
    side::{Log, Place},
    watcher::check_record,
};

/// The settings that the workload gives to topics, and that a copy must get.
const COPIED_SETTINGS: [&str; 6] = [
    "cleanup.policy",
    "delete.retention.ms",
    "index.interval.bytes",
    "retention.bytes",
    "retention.ms",
    "segment.ms",
];
/// A setting that belongs to each cluster.
pub(super) const LOCAL_SETTING: &str = "min.insync.replicas";
/// The `config_source` of a setting that a topic has itself.
const OWN_SETTING: i8 = 1;

/// A partition in the source and in the copy.
pub(super) struct Logs {
    pub(super) place: Place,
    pub(super) source: Log,
    pub(super) copy: Log,
}

/// The latest record of each key that has a value.
fn table(log: &Log) -> BTreeMap<&Option<Bytes>, &ConsumerRecord> {
    let mut table: BTreeMap<_, _> = log.records.iter().map(|record| (&record.key, record)).collect_tree();
    table.retain(|_, record| record.value.is_some());
    table
}

impl Logs {
    /// The records of a log that compaction may not remove, by their offsets.
    fn lasting<'a>(&self, log: &'a Log) -> Vec<&'a ConsumerRecord> {
        let mut records: Vec<_> = if self.place.0 == TABLE {
            table(log).into_values().collect()
        } else {
            log.records.iter().collect()
        };
        records.sort_by_key(|record| record.offset);
        records
    }

    /// A record that a consumer still needs at `offset` of the source, and does not get from `resumes_at` in the copy. That
    /// includes what a forgotten producer has written to the target alone.
    pub(super) fn skipped(&self, pair: &Pair, offset: i64, resumes_at: i64) -> Option<&ConsumerRecord> {
        let later = self.copy.records.iter().filter(|record| resumes_at <= record.offset);
        let received: BTreeSet<_> = later.map(id_of).collect_tree();
        // A new leader of the source may have records again that a link has seen it delete.
        let first = if pair.promise.is_link { offset.max(self.copy.offsets.start) } else { offset };
        let unread = self.lasting(&self.source).into_iter().filter(|record| first <= record.offset);
        let own = self.lasting(&self.copy).into_iter().filter(|record| is_own(pair, record));
        unread.chain(own).find(|record| !received.contains(&id_of(record)))
    }

    fn check(&self, pair: &Pair) -> Result<(), String> {
        let ((topic, index), start) = (&self.place, self.copy.offsets.start);
        let deletable = pair.ledger.borrow().deletable.get(&self.place).copied().unwrap_or(0);
        if topic != TABLE && deletable < start {
            return Err(format!("the copy of {topic}-{index} has deleted the records below offset {start}"));
        }
        if let Some(record) = self.skipped(pair, 0, 0) {
            return Err(format!("the copy lacks {}", in_words(record)));
        }
        let theirs: BTreeMap<_, _> =
            self.source.records.iter().map(|record| (id_of(record), record)).collect_tree();
        for record in self.copy.records.iter().filter(|record| id_of(record).is_some()) {
            let is_moved =
                |original: &ConsumerRecord| pair.promise.is_link && original.offset != record.offset;
            if let Some(original) = theirs.get(&id_of(record))
                && (original.timestamp != record.timestamp || is_moved(original))
            {
                return Err(format!(
                    "the copy has {} with the timestamp {}, and the source at offset {} with {}",
                    in_words(record),
                    record.timestamp,
                    original.offset,
                    original.timestamp
                ));
            }
        }
        if topic == TABLE { self.check_keys(pair) } else { self.check_sequence(pair) }
    }

    /// A table that is built from the copy has no other keys.
    fn check_keys(&self, pair: &Pair) -> Result<(), String> {
        let (theirs, kept_below) = (table(&self.source), pair.ledger.borrow().kept_below);
        let is_wrong = |record: &&ConsumerRecord| match theirs.get(&record.key) {
            Some(original) => id_of(original) != id_of(record),
            None => !is_own(pair, record) && id_of(record).is_none_or(|id| kept_below <= id),
        };
        match table(&self.copy).into_values().find(is_wrong) {
            Some(record) => Err(format!("only in the copy, a key ends with {}", in_words(record))),
            None => Ok(()),
        }
    }

    /// The copy has the source's records once and in order. Only a mirror keeps others, which the source has lost.
    fn check_sequence(&self, pair: &Pair) -> Result<(), String> {
        if !pair.promise.is_exact {
            return Ok(());
        }
        let theirs: BTreeMap<_, _> =
            self.source.records.iter().map(|record| (id_of(record), record.offset)).collect_tree();
        let (mut seen, mut last) = (BTreeSet::new(), -1);
        for record in &self.copy.records {
            let why = match theirs.get(&id_of(record)) {
                _ if id_of(record).is_some_and(|id| !seen.insert(id)) => "a second time",
                Some(offset) if std::mem::replace(&mut last, *offset) > *offset => "out of order",
                None if pair.promise.is_link && self.source.offsets.start <= record.offset => {
                    "which the source lacks"
                }
                _ => continue,
            };
            return Err(format!("the copy has {}, {why}", in_words(record)));
        }
        Ok(())
    }
}

fn is_own(pair: &Pair, record: &ConsumerRecord) -> bool {
    id_of(record).is_some_and(|id| pair.ledger.borrow().only_in_target.contains(&id))
}

/// The committed records of both sides at one time.
pub(super) struct Snapshot(pub(super) Vec<Logs>);

impl Snapshot {
    /// The error says which partition cannot be read now.
    pub(super) async fn take(pair: &Pair) -> Result<Snapshot, String> {
        Snapshot::of(pair, pair.places(), true).await
    }

    pub(super) async fn of(pair: &Pair, places: Vec<Place>, is_committed: bool) -> Result<Snapshot, String> {
        let copies = Vec::from_iter(places.iter().map(|place| pair.copy_of(place)));
        let sources = pair.source.try_read(&places, is_committed && !pair.promise.copies_aborted).await;
        let sources = sources.map_err(|why| format!("STUCK: in the source, {why}"))?;
        let copies = pair.target.try_read(&copies, is_committed).await;
        let copies = copies.map_err(|why| format!("STUCK: in the target, {why}"))?;
        let logs = |(place, (source, copy))| Logs { place, source, copy };
        Ok(Snapshot(places.into_iter().zip(sources.into_iter().zip(copies)).map(logs).collect()))
    }

    /// Drops the records from these offsets on, on both sides.
    pub(super) fn truncate(&mut self, ends: &Offsets) {
        for Logs { place, source, copy } in &mut self.0 {
            source.records.retain(|record| record.offset < ends[&*place]);
            copy.records.retain(|record| record.offset < ends[&*place]);
        }
    }

    /// Checks each record of the copy against what was sent.
    pub(super) fn check_contents(&self, pair: &Pair) -> Result<(), String> {
        self.0.iter().flat_map(|logs| &logs.copy.records).try_for_each(|record| check_record(pair, record))
    }

    /// Names the first difference between the sides.
    pub(super) fn compare(&self, pair: &Pair) -> Result<(), String> {
        self.0.iter().try_for_each(|logs| logs.check(pair))
    }
}

/// The copies have the source's settings, and a link's also its start offsets. Nothing else was copied.
pub(super) async fn check_settings(pair: &Pair) -> Result<(), String> {
    let (source, target) = (&pair.source.client, &pair.target.client);
    let broken = |why: String| Err(pair.violation(Rule::Settings, why));
    for topic in pair.topics() {
        let failed = |e| format!("STUCK: describing {topic}: {e}");
        let theirs = source.topic_configs(&topic).await.map_err(failed)?;
        let ours = target.topic_configs(&pair.copy_name(&topic)).await.map_err(failed)?;
        for name in COPIED_SETTINGS {
            let [wanted, present] = [&theirs, &ours].map(|all| {
                let setting = all.iter().find(|setting| setting.name == name);
                setting.and_then(|setting| setting.value.as_deref()).unwrap_or("missing")
            });
            if wanted != present {
                return broken(format!(
                    "{name} of {topic} is {wanted} in the source, and {present} in the copy"
                ));
            }
        }
        if pair.reversals == 0
            && ours.iter().any(|own| own.name == LOCAL_SETTING && own.config_source == OWN_SETTING)
        {
            return broken(format!("{LOCAL_SETTING} of {topic} was copied"));
        }
    }
    if pair.promise.is_link {
        let places = pair.places_of(EVENTS);
        let (theirs, ours) = (pair.source.starts(&places).await?, pair.target.starts(&places).await?);
        if let Some((place @ (topic, index), start)) =
            theirs.iter().find(|(place, start)| ours[*place] < **start)
        {
            let own = ours[place];
            return broken(format!(
                "{topic}-{index} starts at offset {start} in the source, and at {own} in the copy"
            ));
        }
    }
    let other = pair.copy_name(OTHER_TOPIC);
    let listed = target.describe_topics(None).await.map_err(|e| format!("STUCK: listing topics: {e}"))?;
    if pair.reversals == 0 && listed.topics.iter().any(|topic| topic.name.as_deref() == Some(other.as_str()))
    {
        return broken(format!("{OTHER_TOPIC} is not selected, and was copied"));
    }
    Ok(())
}
