//! Rows as queues by time: their keys begin with a queue's tag and a time.
//!
//! Operators ask for the earliest row after every record, and delete from the front. The head of each queue is remembered, so
//! that asking costs nothing and a search never passes over deleted rows twice.

use super::{Key, Rows, Store, View};
use crate::Result;

/// What is known about the first key of a queue.
#[derive(Debug, Default)]
pub(super) enum Head {
    #[default]
    Unknown,
    /// It is not below this key.
    AtLeast(Key),
    Exactly(Key),
    Empty,
}

impl Store {
    pub(super) fn move_head(&mut self, key: &[u8], exists: bool) {
        let Some(head) = key.first().and_then(|tag| self.heads.get_mut(usize::from(*tag).wrapping_sub(1)))
        else {
            return;
        };
        match head {
            Head::Empty if exists => *head = Head::Exactly(Key::from_slice(key)),
            Head::AtLeast(first) | Head::Exactly(first) if exists && *key < **first => {
                *head = Head::Exactly(Key::from_slice(key))
            }
            Head::Exactly(first) if !exists && *key == **first => {
                *head = Head::AtLeast(std::mem::take(first))
            }
            _ => {}
        }
    }

    /// The first key of the queue with this tag, which is 1, 2 or 3. `rows` is scratch space.
    pub(crate) fn head(&mut self, tag: u8, rows: &mut Rows) -> Result<Option<&[u8]>> {
        let at = usize::from(tag) - 1;
        let from = match &self.heads[at] {
            Head::Unknown => Some(&[tag][..]),
            Head::AtLeast(key) => Some(&key[..]),
            Head::Exactly(_) | Head::Empty => None,
        };
        if let Some(from) = from {
            self.scan(View::Latest, from, Some(&[tag + 1]), 1, rows)?;
            self.heads[at] =
                rows.iter().next().map_or(Head::Empty, |(key, _)| Head::Exactly(Key::from_slice(key)));
        }
        Ok(if let Head::Exactly(key) = &self.heads[at] { Some(key) } else { None })
    }
}
