//! Checks the transactions between the slot's position and the offset, which an earlier task has sent already.
//!
//! A server that is restored from a copy of its disk keeps its system id and its timeline, and writes other transactions at the
//! same positions. Its slot is then behind the offset, as it is after a crash. Only the transactions tell the two apart.

use pgwire_replication::Lsn;

use super::position::{Loss, Position};

pub(super) struct Replay {
    end: u64,
    /// The commit position and the time of the last transaction that was sent.
    last: (u64, i64),
    /// That transaction is still to come.
    is_expected: bool,
}

impl Replay {
    pub(super) fn new(position: &Position, confirmed: u64) -> Option<Replay> {
        let last = position.last.filter(|_| confirmed < position.lsn)?;
        Some(Replay { end: position.lsn, last, is_expected: confirmed <= last.0 })
    }

    fn loss(&self) -> Loss {
        Loss::new(format!(
            "the server has other transactions before the offset {} than the source has read: it was restored",
            Lsn(self.end)
        ))
    }

    /// Returns whether the replay is over, once the server has sent all transactions that commit before `lsn`.
    pub(super) fn reach(&self, lsn: u64) -> Result<bool, Loss> {
        if self.end <= lsn && self.is_expected { Err(self.loss()) } else { Ok(self.end <= lsn) }
    }

    /// Checks a transaction that commits before the offset.
    pub(super) fn check(&mut self, commit: (u64, i64)) -> Result<(), Loss> {
        self.is_expected &= commit != self.last;
        if commit.0 < self.last.0 || commit == self.last { Ok(()) } else { Err(self.loss()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_last_transaction_passes() {
        let outcome = |confirmed, commits: &[(u64, i64)]| {
            let mut replay =
                Replay::new(&Position { lsn: 100, partial: None, last: Some((50, 5)) }, confirmed).unwrap();
            commits
                .iter()
                .try_for_each(|commit| replay.check(*commit))
                .and_then(|()| replay.reach(100))
                .is_ok()
        };
        assert!(outcome(10, &[(20, 2), (50, 5)]) && outcome(60, &[]));
        assert!(!outcome(10, &[(20, 2)]) && !outcome(10, &[(50, 6)]) && !outcome(60, &[(70, 7)]));
    }
}
