//! What the workload has done to the source, and what that excuses.

use std::collections::{BTreeMap, BTreeSet};

use ottla_client::{Bytes, consumer::ConsumerRecord, group_admin::Offsets, producer::ProducerRecord};

/// A compacted topic whose tombstones last two seconds.
pub(super) const TABLE: &str = "table";
/// A topic that is trimmed, and whose records expire. The names of later topics begin with it.
pub(super) const EVENTS: &str = "events";
/// The group that follows the writers. The names of the other selected groups begin with it.
pub(super) const GROUP: &str = "readers";
pub(super) const SELECTED_GROUPS: &str = "readers.*";
/// Names that only contain a match of what is selected.
pub(super) const OTHER_TOPIC: &str = "other-events";
pub(super) const OTHER_GROUP: &str = "other-readers";

/// The header with a record's position in [`Ledger::records`].
const ID: &str = "id";

pub(super) struct Sent {
    pub(super) record: ProducerRecord,
    /// Its offset, once it was acknowledged.
    pub(super) offset: Option<i64>,
    /// It is in no transaction, or in one whose producer has asked for the commit.
    pub(super) may_be_committed: bool,
}

#[derive(Default)]
pub(super) struct Ledger {
    /// The selected topics of the source, with their partition counts.
    pub(super) topics: BTreeMap<String, i32>,
    pub(super) records: Vec<Sent>,
    /// The last offsets that were sent for [`GROUP`]. They only rise while there are faults: a copier that has lost a response
    /// cannot distinguish its own commit from a group that has got further on the target.
    pub(super) offsets: Offsets,
    /// The source may have deleted the records below these offsets.
    pub(super) deletable: Offsets,
    /// The topics that may wait for an operator in this step, whatever the status gives as the reason.
    pub(super) may_stop: BTreeSet<String>,
    /// The topics that have yet to do so, each with the cause.
    pub(super) must_stop: BTreeMap<String, &'static str>,
    /// The topics whose copies were deleted at some time.
    pub(super) deleted_copies: BTreeSet<String>,
    /// The records that only the target ever had.
    pub(super) only_in_target: std::ops::Range<usize>,
    /// The operator has retained the keys of records below this id, although the source lacks them.
    pub(super) kept_below: usize,
}

impl Ledger {
    /// The topics that a link or a mirror is given: an expression, and a plain name if that topic exists.
    pub(super) fn selection(&self) -> String {
        if self.topics.contains_key(TABLE) { format!("{TABLE},{EVENTS}.*") } else { format!("{EVENTS}.*") }
    }

    /// Gives a record its id, and returns both.
    pub(super) fn add(&mut self, record: ProducerRecord, is_transactional: bool) -> (usize, ProducerRecord) {
        let id = self.records.len();
        let record = record.with_header(ID, id.to_string());
        self.records.push(Sent { record: record.clone(), offset: None, may_be_committed: !is_transactional });
        (id, record)
    }

    /// Raises [`Ledger::offsets`] to `lag` below these ends, and returns those of their partitions.
    pub(super) fn advance(&mut self, mut ends: Offsets, lag: i64) -> Offsets {
        for (place, offset) in &mut ends {
            let last = self.offsets.entry(place.clone()).or_default();
            *last = (*offset - lag).max(*last);
            *offset = *last;
        }
        ends
    }

    /// Notes that a topic has to stop, or with `is_certain` false that it may.
    pub(super) fn expect_stop(&mut self, topic: &str, cause: &'static str, is_certain: bool) {
        self.may_stop.insert(topic.to_owned());
        self.must_stop.extend(is_certain.then(|| (topic.to_owned(), cause)));
    }
}

/// The id of a record. The tombstones that a mirror writes have none.
pub(super) fn id_of(record: &ConsumerRecord) -> Option<usize> {
    let (_, value) = record.headers.iter().find(|(name, _)| name == ID)?;
    str::from_utf8(value.as_ref()?).ok()?.parse().ok()
}

/// A record in a few words.
pub(super) fn in_words(record: &ConsumerRecord) -> String {
    let key = record.key.as_ref().map(|key: &Bytes| key.escape_ascii().to_string()).unwrap_or_default();
    let kind = if record.value.is_some() { "record" } else { "tombstone" };
    let id = id_of(record).map(|id| format!(" {id}")).unwrap_or_default();
    format!("{kind}{id} with key {key} at offset {} of {}-{}", record.offset, record.topic, record.partition)
}
