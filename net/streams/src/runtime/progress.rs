//! What a task commits beside its input offsets: its stream time, where its changelogs end, and notes for other tasks.
//!
//! With the ends, the task's next owner knows exactly how far to restore, and notices a changelog that has lost records. The text is
//! `ottla1 TIME exact|loose` followed by entries of the form `NAME:TAG:NUMBER`. That of a changelog has hashes of its name and its
//! topic id, and its end. A [`Note`] has the same form, so release 0.2.0 takes it for a changelog that it does not have.
//! An entry `NAME=OFFSET,DISTANCE,...` has the committed offset of a [merged](super::merge) input, and how far each writer is past it.

use std::{collections::BTreeMap, fmt};

use ottla_base::{record::crc32c, types::Uuid};
use ottla_client::{batches::Place, position::LogPosition};

use crate::engine::TopicName;

const VERSION: &str = "ottla1";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Progress {
    pub(super) stream_time: i64,
    /// Whether no record beyond these ends can have been committed.
    pub(super) is_exact: bool,
    /// By the hash of their names.
    pub(super) entries: BTreeMap<u32, (u32, i64)>,
    /// The positions of the writers of merged inputs, by the hash of the topic's name.
    pub(super) writers: BTreeMap<u32, Vec<i64>>,
}

/// A [`LogPosition`] as a commit stores it, with only a hash of the topic's id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct StoredPosition {
    topic_hash: u32,
    pub(super) leader_epoch: i32,
    pub(super) offset: i64,
}

impl From<LogPosition> for StoredPosition {
    fn from(LogPosition { topic_id, leader_epoch, offset }: LogPosition) -> StoredPosition {
        StoredPosition { topic_hash: hash(&topic_id.0), leader_epoch, offset }
    }
}

impl StoredPosition {
    /// The whole position, if it is in one of these topics.
    pub(super) fn among(self, ids: impl IntoIterator<Item = Uuid>) -> Option<LogPosition> {
        let topic_id = ids.into_iter().find(|id| hash(&id.0) == self.topic_hash)?;
        Some(LogPosition { topic_id, leader_epoch: self.leader_epoch, offset: self.offset })
    }
}

/// The entries other than changelogs. Their names contain a space, which no topic's does.
#[derive(Clone, Copy)]
pub(super) enum Note<'a> {
    /// A hash of the definitions of the task's stores, and its latest record time. Release 0.2.0 has no notes, not even this one.
    Task,
    /// Without transactions, the number of this commit, from 1. It tells [stale changelog records](super::tail) from current ones.
    Commit,
    /// The latest time that the task has written to a repartition topic, or an earlier one from which it still holds results back.
    Written(&'a TopicName),
    /// For a repartition topic and an input, the offset from which results may still be held back. Without it, none are.
    Held(&'a TopicName, &'a Place),
    /// For the first topic of a key group, the keys of its fit, and its partition count times 256 plus its flags.
    Placement(&'a TopicName),
    /// For a table's topic, the time of its latest row, and its timestamp.
    RowTime(&'a TopicName),
    RowTimestamp(&'a TopicName),
    /// For a repartition topic, the hash of its id and the end of the latest write.
    LastWrite(&'a str),
    /// The leader epoch of a changelog's end or of that write. For a write, the tag is its partition.
    Epoch(&'a str),
    /// For an input that reaches the task through repartition topics, the hash of its id. Its own offsets are deleted with it.
    Upstream(&'a str),
    /// The release that has made the commit maintains the contributions of `group_by`.
    Contributions,
}

impl Note<'_> {
    fn key(self) -> u32 {
        let name = match self {
            Note::Task => "the task".into(),
            Note::Commit => "the commit".into(),
            Note::Contributions => "the contributions".into(),
            Note::LastWrite(topic) => format!("last write {topic}"),
            Note::Epoch(topic) => format!("epoch {topic}"),
            Note::Upstream(topic) => format!("upstream {topic}"),
            Note::Written(topic) => format!("written {}", topic.of("")),
            Note::Held(topic, (input, partition)) => format!("held {} {input} {partition}", topic.of("")),
            Note::Placement(topic) => format!("placement {}", topic.of("")),
            Note::RowTime(topic) => format!("time {}", topic.of("")),
            Note::RowTimestamp(topic) => format!("timestamp {}", topic.of("")),
        };
        hash(name.as_bytes())
    }
}

pub(super) fn hash(bytes: &[u8]) -> u32 {
    crc32c(bytes)
}

impl Progress {
    /// That of a task without offsets, or with offsets that a tool has set.
    pub(super) fn unknown() -> Progress {
        Progress { stream_time: -1, is_exact: false, entries: BTreeMap::new(), writers: BTreeMap::new() }
    }

    pub(super) fn parse(text: &str) -> Option<Progress> {
        let mut words = text.strip_prefix(VERSION)?.split_whitespace();
        let (stream_time, is_exact) = (words.next()?.parse().ok()?, words.next()? == "exact");
        let entry = |word: &str| {
            let [name, tag, number] = word.split(':').collect::<Vec<_>>()[..] else { return None };
            Some((
                u32::from_str_radix(name, 16).ok()?,
                (u32::from_str_radix(tag, 16).ok()?, number.parse().ok()?),
            ))
        };
        let positions = |word: &str| {
            let (name, numbers) = word.split_once('=')?;
            let mut numbers = numbers.split(',').map(|number| i64::from_str_radix(number, 16).ok());
            let offset = numbers.next()??;
            let positions = numbers.map(|distance| offset.checked_add(distance?)).collect::<Option<_>>()?;
            Some((u32::from_str_radix(name, 16).ok()?, positions))
        };
        let (lists, entries): (Vec<&str>, Vec<&str>) = words.partition(|word| word.contains('='));
        Some(Progress {
            stream_time,
            is_exact,
            entries: entries.into_iter().map(entry).collect::<Option<_>>()?,
            writers: lists.into_iter().map(positions).collect::<Option<_>>()?,
        })
    }

    /// Where a changelog ends.
    pub(super) fn changelog(&self, topic: &str) -> Option<StoredPosition> {
        let (topic_hash, offset) = *self.entries.get(&hash(topic.as_bytes()))?;
        let leader_epoch = self.number(Note::Epoch(topic)).map_or(-1, |epoch| epoch as i32);
        Some(StoredPosition { topic_hash, leader_epoch, offset })
    }

    pub(super) fn set_changelog(&mut self, topic: &str, end: StoredPosition) {
        self.entries.insert(hash(topic.as_bytes()), (end.topic_hash, end.offset));
        if end.leader_epoch >= 0 {
            self.set(Note::Epoch(topic), 0, end.leader_epoch.into());
        }
    }

    /// The partition and the end of the latest write to a repartition topic.
    pub(super) fn last_write(&self, topic: &str) -> Option<(i32, StoredPosition)> {
        let ((topic_hash, offset), (partition, epoch)) =
            self.note(Note::LastWrite(topic)).zip(self.note(Note::Epoch(topic)))?;
        Some((partition as i32, StoredPosition { topic_hash, leader_epoch: epoch as i32, offset }))
    }

    pub(super) fn set_last_write(&mut self, topic: &str, partition: i32, end: StoredPosition) {
        self.set(Note::LastWrite(topic), end.topic_hash, end.offset);
        self.set(Note::Epoch(topic), partition as u32, end.leader_epoch.into());
    }

    /// The start of an upstream input.
    pub(super) fn upstream(&self, topic: &str) -> Option<StoredPosition> {
        self.note(Note::Upstream(topic)).map(|(topic_hash, offset)| StoredPosition {
            topic_hash,
            leader_epoch: -1,
            offset,
        })
    }

    pub(super) fn set_upstream(&mut self, topic: &str, id: Uuid) {
        self.set(Note::Upstream(topic), hash(&id.0), 0);
    }

    pub(super) fn note(&self, note: Note<'_>) -> Option<(u32, i64)> {
        self.entries.get(&note.key()).copied()
    }

    pub(super) fn number(&self, note: Note<'_>) -> Option<i64> {
        self.note(note).map(|(_, number)| number)
    }

    pub(super) fn set(&mut self, note: Note<'_>, tag: u32, number: i64) {
        self.entries.insert(note.key(), (tag, number));
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{VERSION} {} {}", self.stream_time, if self.is_exact { "exact" } else { "loose" })?;
        self.entries.iter().try_for_each(|(name, (tag, number))| write!(f, " {name:x}:{tag:x}:{number}"))?;
        for (name, positions) in &self.writers {
            let offset = positions.iter().min().unwrap_or(&0);
            write!(f, " {name:x}={offset:x}")?;
            positions.iter().try_for_each(|position| write!(f, ",{:x}", position - offset))?;
        }
        Ok(())
    }
}
