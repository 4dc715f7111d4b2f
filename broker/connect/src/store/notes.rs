//! What a sink knows about its target besides its offsets. It is in the status topic, so it outlives tasks
//! and workers.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use async_trait::async_trait;
use ottla_base::collect::CollectTree;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value as Json, json};

use crate::{Error, Partition, Result};

/// A connector, the kind of a note, and its subject.
pub(crate) type NoteKey = [String; 3];

/// Where notes are stored.
#[async_trait]
pub(crate) trait NoteStore: Send + Sync {
    /// The notes of all connectors, as of the last refresh.
    fn notes(&self) -> Arc<BTreeMap<NoteKey, Json>>;

    /// Stores or removes notes, and refreshes them.
    async fn store(&self, changes: BTreeMap<NoteKey, Option<Json>>) -> Result<()>;

    fn wall_ms(&self) -> i64;

    fn used_topics(&self, connector: &str) -> Vec<String>;
}

/// A kind of note.
pub trait Note: Serialize + DeserializeOwned {
    /// The name under which it is stored.
    const KIND: &'static str;
}

/// An event after which the target may lack records. It lasts until a comparison or an operator ends it.
#[derive(Serialize, Deserialize)]
pub(crate) struct Gap {
    pub(crate) warning: String,
    /// The topic or the table.
    pub(crate) about: String,
    /// What the warning lists for it.
    pub(crate) detail: String,
    pub(crate) at_ms: i64,
    /// The sink does not run meanwhile. Otherwise it is a warning.
    #[serde(default)]
    pub(crate) stops: bool,
}

impl Note for Gap {
    const KIND: &'static str = "gap";
}

/// An operator has dismissed a gap or a difference of a topic or table, or has begun to repair it.
#[derive(Serialize, Deserialize)]
struct Accepted {}

impl Note for Accepted {
    const KIND: &'static str = "accepted";
}

/// An operator has set the offset of the partition `TOPIC-INDEX`, which a sink's own offset must not override.
#[derive(Serialize, Deserialize)]
pub struct AlteredOffset {}

impl Note for AlteredOffset {
    const KIND: &'static str = "altered offset";
}

/// One connector's notes, with the changes that this task or command has not stored yet.
#[derive(Clone)]
pub struct Notes {
    connector: String,
    store: Arc<dyn NoteStore>,
    pending: Arc<Mutex<BTreeMap<NoteKey, Option<Json>>>>,
}

impl Notes {
    pub(crate) fn new(connector: &str, store: Arc<dyn NoteStore>) -> Notes {
        Notes { connector: connector.into(), store, pending: Arc::default() }
    }

    fn key(&self, kind: &str, subject: &str) -> NoteKey {
        [&self.connector, kind, subject].map(String::from)
    }

    /// The topics that the connector has used, if the worker tracks them.
    pub fn used_topics(&self) -> Vec<String> {
        self.store.used_topics(&self.connector)
    }

    /// Returns the note on a subject.
    pub fn get<N: Note>(&self, subject: &str) -> Option<N> {
        let key = self.key(N::KIND, subject);
        match self.pending.lock().get(&key) {
            Some(pending) => N::deserialize(pending.as_ref()?).ok(),
            None => N::deserialize(self.store.notes().get(&key)?).ok(),
        }
    }

    /// Returns the stored notes of a kind by their subjects.
    pub fn all<N: Note>(&self) -> BTreeMap<String, N> {
        let notes = self.store.notes();
        notes
            .range(self.key(N::KIND, "")..)
            .take_while(|([connector, kind, _], _)| *connector == self.connector && kind == N::KIND)
            .filter_map(|([.., subject], note)| Some((subject.clone(), N::deserialize(note).ok()?)))
            .collect_tree()
    }

    /// Returns the notes of a kind that other connectors have stored.
    pub fn of_others<N: Note>(&self) -> Vec<N> {
        let notes = self.store.notes();
        let others =
            notes.iter().filter(|([connector, kind, _], _)| *connector != self.connector && kind == N::KIND);
        others.filter_map(|(_, note)| N::deserialize(note).ok()).collect()
    }

    /// Replaces or removes a note. A task's changes are stored before its offsets are committed.
    pub fn set<N: Note>(&self, subject: &str, note: Option<&N>) {
        self.pending.lock().insert(self.key(N::KIND, subject), note.map(|note| json!(note)));
    }

    /// Warns that the target may lack records of the topic or table `about`.
    pub fn add_gap(&self, warning: &str, about: &str, detail: &str) {
        self.add(warning, about, detail, false);
    }

    /// Stops the sink, because going on would leave its target wrong for the topic or table `about`.
    pub fn add_stop(&self, cause: &str, about: &str, detail: &str) {
        self.add(cause, about, detail, true);
    }

    /// Reports a topic that was deleted and created again. That stops a sink that keeps a copy.
    pub fn add_recreated(&self, topic: &str, keeps_copy: bool) {
        let cause = "these topics were deleted and created again, and are read from their start; what the sink had not read of the \
                     old ones is missing";
        self.add(cause, topic, topic, keeps_copy);
    }

    /// Stops a sink that has taken records from `offset` on, which their partition has lost.
    pub(crate) fn add_diverged(&self, (topic, index): &Partition, offset: i64) {
        let cause = "the sink has taken records that were lost afterwards, as in a restore or an unclean election. It would keep \
                     them, and add those that have their offsets now. The partitions";
        self.add_stop(cause, topic, &format!("{topic}-{index} (from offset {offset})"));
    }

    fn add(&self, warning: &str, about: &str, detail: &str, stops: bool) {
        let gap = Gap {
            warning: warning.into(),
            about: about.into(),
            detail: detail.into(),
            at_ms: self.store.wall_ms(),
            stops,
        };
        let subject =
            if stops { format!("{about} {warning} {detail}") } else { format!("{about} {warning}") };
        self.set(&subject, Some(&gap));
    }

    /// Fails with the causes that [stop](Self::add_stop) the sink.
    pub fn require_no_stop(&self) -> Result<()> {
        let pending = self.pending.lock().clone();
        let pending = pending.iter().filter(|([_, kind, _], _)| kind == Gap::KIND);
        let pending = pending.filter_map(|(_, note)| Gap::deserialize(note.as_ref()?).ok());
        let mut causes = BTreeMap::<String, BTreeSet<String>>::new();
        for gap in pending.chain(self.all().into_values()).filter(|gap| gap.stops) {
            causes.entry(gap.warning).or_default().insert(gap.detail);
        }
        if causes.is_empty() {
            return Ok(());
        }
        let causes = causes.iter().map(|(cause, details)| {
            format!("{cause}: {}.", details.iter().map(String::as_str).collect::<Vec<_>>().join(", "))
        });
        Err(Error::task(format_args!(
            "{} To go on as it is, run `ottla connect dismiss {}`",
            causes.collect::<Vec<_>>().join(" "),
            self.connector
        )))
    }

    /// Ends the gaps of these topics and tables that are older than a comparison which has found no
    /// difference.
    pub fn close_gaps(&self, about: &[&str], began_ms: i64) {
        for (subject, gap) in self.all::<Gap>() {
            if about.contains(&&*gap.about) && gap.at_ms < began_ms {
                self.set::<Gap>(&subject, None);
            }
        }
    }

    /// Turns the stops of these topics and tables into warnings. A table that is being repaired can become equal only if the sink
    /// applies the changes meanwhile.
    pub fn lift_stops(&self, about: &[&str]) {
        about.iter().for_each(|own| self.accept(own));
        for (subject, gap) in self.all::<Gap>() {
            if gap.stops && about.contains(&&*gap.about) {
                self.set(&subject, Some(&Gap { stops: false, ..gap }));
            }
        }
    }

    /// Notes that an operator knows that the target may be wrong for a topic or table.
    pub(crate) fn accept(&self, about: &str) {
        self.set(about, Some(&Accepted {}));
    }

    /// Whether an operator has dismissed a gap of one of these topics and tables, or has begun a repair.
    pub fn is_accepted(&self, about: &[&str]) -> bool {
        about.iter().any(|own| self.get::<Accepted>(own).is_some())
    }

    /// Forgets that, so that the next difference stops the sink again.
    pub fn end_acceptance(&self, about: &[&str]) {
        for own in about {
            if self.get::<Accepted>(own).is_some() {
                self.set::<Accepted>(own, None);
            }
        }
    }

    /// Removes the notes of the kinds that `is_chosen` accepts.
    pub(crate) async fn remove(&self, is_chosen: impl Fn(&str) -> bool) -> Result<()> {
        self.store.store(BTreeMap::new()).await?;
        let notes = self.store.notes();
        let own = notes.keys().filter(|[connector, kind, _]| *connector == self.connector && is_chosen(kind));
        self.pending.lock().extend(own.map(|key| (key.clone(), None)));
        self.flush().await
    }

    /// Stores the changes. After a failure they are still pending.
    pub async fn flush(&self) -> Result<()> {
        let changes = self.pending.lock().clone();
        if !changes.is_empty() {
            self.store.store(changes.clone()).await?;
            self.pending.lock().retain(|key, note| changes.get(key) != Some(note));
        }
        Ok(())
    }
}
