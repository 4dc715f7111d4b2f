//! A model of one committed offset, which one client changes inside and outside of transactions.

use crate::{Subject, Violation};
use std::collections::BTreeSet;

/// The commits of one client to one partition of a group. Each has a value of its own, and later ones are higher.
#[derive(Clone, Debug, Default)]
pub struct Register {
    /// The commits that have taken effect.
    applied: BTreeSet<i64>,
    /// The commits without a response. They may take effect at any later time.
    uncertain: BTreeSet<i64>,
}

impl Register {
    /// Notes a commit that is confirmed. One in a transaction counts in the order in which it was sent, as in Kafka: it does not
    /// replace a plain commit that was made while its transaction was open.
    pub fn apply(&mut self, value: i64) {
        self.applied.insert(value);
    }

    /// Records a commit whose outcome is unknown. It may take effect at any later time.
    pub fn note_unknown(&mut self, value: i64) {
        self.uncertain.insert(value);
    }

    /// Whether every commit had a response.
    pub fn is_certain(&self) -> bool {
        self.uncertain.is_empty()
    }

    /// Checks a value that was read. One that is not `is_stable` may be outdated: it may come from a replaced coordinator, or precede
    /// the markers of a transaction.
    ///
    /// # Errors
    /// Returns a violation for `group` if the value was never committed, or if a confirmed commit is lost.
    pub fn check(&self, group: &str, read: Option<i64>, is_stable: bool) -> Result<(), Violation> {
        let last = self.applied.last().copied();
        match (read, last) {
            (Some(read), _) if self.uncertain.contains(&read) => Ok(()),
            (Some(read), _) if !self.applied.contains(&read) => Err(Violation::new(format!(
                "COMMIT FABRICATED: group {group} has the offset {read}, whose transaction was not committed"
            ))
            .about(Subject::Group(group.to_string()))),
            (_, Some(last)) if is_stable && read != Some(last) => {
                let read = read.map_or("no offset".to_owned(), |read| format!("the offset {read}"));
                Err(Violation::new(format!(
                    "COMMIT LOST: group {group} has {read}, after the commit of {last} was confirmed"
                ))
                .about(Subject::Group(group.to_string())))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Register;

    #[test]
    fn only_the_latest_commit_or_an_uncertain_one_is_stable() {
        let mut register = Register::default();
        register.note_unknown(1);
        // The transaction that sent 3 commits after the plain commit of 4. The one that sent 5 aborts.
        [2, 4, 3].into_iter().for_each(|value| register.apply(value));
        let allowed = |is_stable| {
            (1..=5).filter(|read| register.check("g", Some(*read), is_stable).is_ok()).collect::<Vec<_>>()
        };
        assert_eq!((allowed(true), allowed(false)), (vec![1, 4], vec![1, 2, 3, 4]));
        assert!(register.check("g", None, true).is_err());
    }
}
