//! What a task commits beside its input offsets: its stream time, where its changelogs end, and notes for other tasks.
//!
//! With the ends, the task's next owner knows exactly how far to restore, and notices a changelog that has lost records. The text is
//! `ottla1 TIME exact|loose` followed by entries of the form `NAME:TAG:NUMBER`. That of a changelog has hashes of its name and its
//! topic id, and its end. A [`Note`] has the same form, so release 0.2.0 takes it for a changelog that it does not have.
//! An entry `NAME=OFFSET,DISTANCE,...` has the committed offset of a [merged](super::merge) input, and how far each writer is past it.

use std::{collections::BTreeMap, fmt};

use ottla_base::record::crc32c;
use ottla_client::batches::Place;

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
}

impl Note<'_> {
    fn key(self) -> u32 {
        let name = match self {
            Note::Task => "the task".into(),
            Note::Commit => "the commit".into(),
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

    /// The hash of a changelog's topic id, and its end.
    pub(super) fn changelog(&self, topic: &str) -> Option<(u32, i64)> {
        self.entries.get(&hash(topic.as_bytes())).copied()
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
