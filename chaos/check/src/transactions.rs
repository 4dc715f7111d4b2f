//! Checks transactions: each committed record is stored exactly once, no aborted record is visible, and the
//! copied topic has the same records.

use std::collections::{BTreeMap, BTreeSet};

use crate::Violation;
use crate::history::name;

/// A transaction as its client saw it.
#[derive(Clone, Debug, Default)]
pub struct Written {
    /// Partition and value of each record.
    pub records: Vec<(i32, String)>,
    /// The outcome; `None` if the client does not know it.
    pub is_committed: Option<bool>,
    /// A request that succeeded after another producer had taken the transactional id.
    pub zombie: Option<String>,
    /// A record that a `read_committed` consumer received before the client ended the transaction.
    pub read_early: Option<String>,
    /// Descriptions of the transaction's unusual steps.
    pub steps: Vec<&'static str>,
}

/// The final committed records by partition: first of the source topic, then of the topic that it was copied
/// to.
pub type Found = [BTreeMap<i32, Vec<String>>; 2];

/// Compares the stored records with the outcomes that clients observed.
///
/// # Errors
/// The first anomaly, with its name.
pub fn check(transactions: &[Written], [written, copied]: &Found) -> Result<(), Violation> {
    for transaction in transactions {
        if let Some(request) = &transaction.zombie {
            return Err(Violation::new(format!(
                "ZOMBIE: {request} was accepted from a producer that had been replaced; its producer went on after another had taken its id"
            )));
        }
        // A transaction that its client committed afterwards was open until then.
        if let (Some(value), Some(true)) = (&transaction.read_early, transaction.is_committed) {
            return Err(Violation::new(format!(
                "READ OPEN: {value} was read as committed while its transaction was open; a reader fetched before the end"
            )).record(value));
        }
    }
    for (partition, values) in written {
        let mut seen = BTreeSet::new();
        if let Some(twice) = values.iter().find(|value| !seen.insert(*value)) {
            return Err(Violation::new(format!(
                "TWICE: partition {partition} has {twice} of a transaction twice"
            ))
            .record(twice));
        }
    }
    let is_there = |(partition, value): &(i32, String)| written[partition].contains(value);
    for transaction in transactions {
        let there = transaction.records.iter().find(|record| is_there(record)).map(|(_, value)| value);
        let missing = transaction.records.iter().find(|record| !is_there(record)).map(|(_, value)| value);
        let steps: String = transaction.steps.iter().flat_map(|step| ["; ", step]).collect();
        match (transaction.is_committed, there, missing) {
            (Some(true), _, Some(missing)) => {
                return Err(Violation::new(format!(
                    "LOST: {} was committed, and is missing{steps}",
                    name(missing.as_bytes())
                ))
                .record(missing));
            }
            (Some(false), Some(there), _) => {
                return Err(Violation::new(format!(
                    "ABORTED: {} is visible, although its client did not commit it{steps}",
                    name(there.as_bytes())
                ))
                .record(there));
            }
            (None, Some(there), Some(missing)) => {
                return Err(Violation::new(format!(
                    "TORN: {there} is there, and {missing} of its transaction is not{steps}"
                ))
                .record(there)
                .record(missing));
            }
            _ => {}
        }
    }
    for (partition, values) in written {
        let copies = &copied[partition];
        if values != copies {
            let at = values.iter().zip(copies).take_while(|(value, copy)| value == copy).count();
            let [value, copy] = [values, copies].map(|all| all.get(at).map_or("nothing", |value| value));
            if copies[..at].iter().any(|earlier| earlier == copy) {
                return Err(Violation::new(format!(
                    "COPIED: {copy} of partition {partition} was copied twice"
                ))
                .record(copy));
            }
            return Err(Violation::new(format!(
                "COPIED: at record {at} of partition {partition} is {value}, and in its copy {copy}"
            ))
            .record(value)
            .record(copy));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_anomaly_has_its_name() {
        let transaction = |is_committed, values: &[&str]| Written {
            records: values.iter().map(|value| (0, (*value).to_owned())).collect(),
            is_committed,
            ..Written::default()
        };
        let found = |written: &[&str], copied: &[&str]| {
            [written, copied].map(|values| {
                BTreeMap::from([(0, values.iter().map(|value| (*value).to_owned()).collect::<Vec<_>>())])
            })
        };
        let verdict = |transactions: &[Written], written: &[&str], copied: &[&str]| {
            let verdict = check(transactions, &found(written, copied));
            verdict.map_or_else(|why| why.split(':').next().unwrap().to_owned(), |()| "holds".to_owned())
        };
        let all = [
            transaction(Some(true), &["a", "b"]),
            transaction(Some(false), &["c"]),
            transaction(None, &["d", "e"]),
        ];
        assert_eq!(verdict(&all, &["a", "b"], &["a", "b"]), "holds");
        assert_eq!(verdict(&all, &["a", "b", "d", "e"], &["a", "b", "d", "e"]), "holds");
        assert_eq!(verdict(&all, &["a"], &["a"]), "LOST");
        assert_eq!(verdict(&all, &["a", "b", "c"], &["a", "b", "c"]), "ABORTED");
        assert_eq!(verdict(&all, &["a", "b", "d"], &["a", "b", "d"]), "TORN");
        assert_eq!(verdict(&all, &["a", "b", "a"], &["a", "b", "a"]), "TWICE");
        assert_eq!(verdict(&all, &["a", "b"], &["a"]), "COPIED");
        assert_eq!(verdict(&all, &["a", "b"], &["a", "b", "b"]), "COPIED");
        let early = |of: &Written| [Written { read_early: Some("a".into()), ..of.clone() }];
        assert_eq!(verdict(&early(&all[0]), &["a", "b"], &["a", "b"]), "READ OPEN");
        assert_eq!(verdict(&[Written { zombie: Some("c".into()), ..all[1].clone() }], &[], &[]), "ZOMBIE");
    }
}
