//! What a task commits beside its input offsets: its stream time, and where its changelogs end.
//!
//! With that, the task's next owner knows exactly how far to restore, and notices a changelog that has lost records. The text is
//! `ottla1 TIME exact|loose` followed by `NAME:TOPIC:END` for each changelog, with hashes of its name and its topic id.

use std::{collections::BTreeMap, fmt};

use ottla_base::record::crc32c;

const VERSION: &str = "ottla1";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Progress {
    pub(super) stream_time: i64,
    /// Whether no record beyond these ends can have been committed.
    pub(super) is_exact: bool,
    /// The hash of each changelog's topic id and its end, by the hash of its name.
    pub(super) changelogs: BTreeMap<u32, (u32, i64)>,
}

pub(super) fn hash(bytes: &[u8]) -> u32 {
    crc32c(bytes)
}

impl Progress {
    /// That of a task without offsets, or with offsets that a tool has set.
    pub(super) fn unknown() -> Progress {
        Progress { stream_time: -1, is_exact: false, changelogs: BTreeMap::new() }
    }

    pub(super) fn parse(text: &str) -> Option<Progress> {
        let mut words = text.strip_prefix(VERSION)?.split_whitespace();
        let (stream_time, is_exact) = (words.next()?.parse().ok()?, words.next()? == "exact");
        let changelog = |word: &str| {
            let [name, topic, end] = word.split(':').collect::<Vec<_>>()[..] else { return None };
            Some((
                u32::from_str_radix(name, 16).ok()?,
                (u32::from_str_radix(topic, 16).ok()?, end.parse().ok()?),
            ))
        };
        Some(Progress { stream_time, is_exact, changelogs: words.map(changelog).collect::<Option<_>>()? })
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{VERSION} {} {}", self.stream_time, if self.is_exact { "exact" } else { "loose" })?;
        self.changelogs.iter().try_for_each(|(name, (topic, end))| write!(f, " {name:x}:{topic:x}:{end}"))
    }
}
