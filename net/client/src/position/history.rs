//! The leader epochs of what a reader has fetched.

use ottla_base::types::Uuid;

use super::LogPosition;

/// The number of epochs that a history retains.
const EPOCHS_MAX: usize = 16;

/// Gives a [`LogPosition`] for each offset that has been read or written in one partition, and says when to check it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadHistory {
    /// The furthest position.
    end: LogPosition,
    /// The lowest offset whose position is known.
    start: i64,
    /// The epochs before that of `end`, each with the offset at which it ends.
    earlier: Vec<(i32, i64)>,
    /// The epoch of a leader whose log is known to contain `end`.
    checked_in: i32,
}

impl ReadHistory {
    /// Begins at a position that has not been checked.
    pub fn new(position: LogPosition) -> ReadHistory {
        ReadHistory { end: position, start: position.offset, earlier: Vec::new(), checked_in: -1 }
    }

    /// The furthest position.
    pub fn end(&self) -> LogPosition {
        self.end
    }

    /// The position at an offset. It has no epoch if the offset is outside the history.
    pub fn at(&self, offset: i64) -> LogPosition {
        let mut epochs = self.earlier.iter().copied().chain([(self.end.leader_epoch, self.end.offset)]);
        let found = epochs.find(|(_, end)| (self.start..=*end).contains(&offset));
        LogPosition { leader_epoch: found.map_or(-1, |(epoch, _)| epoch), offset, ..self.end }
    }

    /// Whether [`end`](Self::end) must be checked before reading on from a leader of this topic and epoch.
    pub fn needs_check(&self, topic_id: Uuid, leader_epoch: i32) -> bool {
        let is_known_leader = [-1, self.end.leader_epoch, self.checked_in].contains(&leader_epoch);
        self.end.is_of_other_topic(topic_id) || self.end.leader_epoch >= 0 && !is_known_leader
    }

    /// Takes the position of a check that has found the partition [the same](super::Continuity::Same).
    pub fn confirm(&mut self, position: LogPosition, leader_epoch: i32) {
        // A linked topic has its own epochs.
        if self.end.is_of_other_topic(position.topic_id) {
            *self = ReadHistory::new(position);
        }
        self.end = position;
        self.checked_in = leader_epoch;
    }

    /// Notes a leader's response for which no check [is needed](Self::needs_check), before its batches.
    pub fn note_response(&mut self, topic_id: Uuid, leader_epoch: i32, high_watermark: i64) {
        if topic_id != Uuid::ZERO {
            self.end.topic_id = topic_id;
        }
        self.checked_in = leader_epoch;
        // A reader that waits at the end has no batch to take an epoch from.
        if self.end.leader_epoch < 0 && self.end.offset == high_watermark && high_watermark > 0 {
            *self = ReadHistory {
                checked_in: leader_epoch,
                ..ReadHistory::new(LogPosition { leader_epoch, ..self.end })
            };
        }
    }

    /// Notes a batch of this epoch, which ends before the offset `end`.
    pub fn advance(&mut self, leader_epoch: i32, end: i64) {
        if end <= self.end.offset {
            return;
        }
        if leader_epoch != self.end.leader_epoch {
            if self.earlier.len() == EPOCHS_MAX {
                self.start = self.earlier.remove(0).1 + 1;
            }
            self.earlier.push((self.end.leader_epoch, self.end.offset));
        }
        self.end = LogPosition { leader_epoch, offset: end, ..self.end };
    }

    /// Goes back to an earlier offset, or skips to a later one.
    pub fn seek(&mut self, offset: i64) {
        self.end = self.at(offset);
        self.earlier.retain(|(_, end)| *end < offset);
        if self.end.leader_epoch < 0 {
            self.earlier.clear();
            self.start = offset;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOPIC: Uuid = Uuid([7; 16]);

    fn history() -> ReadHistory {
        let mut history = ReadHistory::new(LogPosition { topic_id: TOPIC, leader_epoch: 1, offset: 10 });
        for (epoch, end) in [(1, 15), (3, 20), (3, 25), (4, 30)] {
            history.advance(epoch, end);
        }
        history
    }

    #[test]
    fn a_position_has_the_epoch_of_the_record_before_it() {
        let epochs = [9, 10, 15, 16, 25, 26, 30, 31].map(|offset| history().at(offset).leader_epoch);
        assert_eq!(epochs, [-1, 1, 1, 3, 3, 4, 4, -1]);
        let mut rewound = history();
        rewound.seek(20);
        rewound.advance(5, 22);
        assert_eq!([15, 20, 21].map(|offset| rewound.at(offset).leader_epoch), [1, 3, 5]);
    }

    #[test]
    fn each_leader_epoch_needs_one_check_at_most() {
        let mut history = history();
        assert!(!history.needs_check(TOPIC, 4));
        assert!(history.needs_check(TOPIC, 6) && history.needs_check(Uuid([8; 16]), 4));
        history.confirm(history.end(), 6);
        assert!(!history.needs_check(TOPIC, 6) && history.needs_check(TOPIC, 7));
    }

    #[test]
    fn only_the_last_epochs_are_retained() {
        let mut history = ReadHistory::new(LogPosition::at(0));
        (1..=40).for_each(|epoch| history.advance(epoch, epoch.into()));
        assert_eq!([23, 24, 40].map(|offset| history.at(offset).leader_epoch), [-1, 24, 40]);
    }
}
