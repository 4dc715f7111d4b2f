//! Cluster-wide feature levels, which an operator can change (KIP-584).

use super::{
    Image, Refusal,
    records::{Feature, Record},
    refuse, supported_features,
    version::{SERVED_MIN, raise},
};
use crate::errors::ErrorCode;

/// A requested change of a feature's level.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FeatureChange {
    /// The feature.
    pub name: String,
    /// The level.
    pub level: i16,
    /// Whether the level may be lower than before.
    pub may_lower: bool,
}

/// Changes feature levels atomically.
///
/// # Errors
/// A feature or a level is not known, or a level would be lower than before.
pub fn update_features(image: &Image, changes: &[FeatureChange]) -> Result<Vec<Record>, Refusal> {
    let (mut records, mut version) = (Vec::new(), None);
    for FeatureChange { name, level, may_lower } in changes {
        let Some((_, lowest, highest)) = supported_features().find(|(known, ..)| *known == name.as_str())
        else {
            let known = supported_features().map(|(known, ..)| known).collect::<Vec<_>>().join(", ");
            let why = format!("This cluster has no feature {name}: leave it out. It has {known}.");
            return refuse(ErrorCode::InvalidUpdateVersion, why);
        };
        if !(lowest..=highest).contains(level) {
            let levels = if lowest == highest {
                format!("is always at level {highest}")
            } else {
                format!("has the levels {lowest} to {highest}")
            };
            return refuse(ErrorCode::InvalidUpdateVersion, format!("{name} {levels}, and not {level}."));
        }
        let now = image.feature(name);
        if name == Feature::VERSION {
            if *level < now {
                let why =
                    format!("{name} cannot be lowered: the logs may contain data that requires level {now}.");
                return refuse(ErrorCode::InvalidUpdateVersion, why);
            }
            version = version.max((now < *level).then_some(*level));
            continue;
        }
        if *level < now && !may_lower {
            let why = format!("{name} is at level {now}: only a downgrade sets it to {level}.");
            return refuse(ErrorCode::InvalidUpdateVersion, why);
        }
        if *level != now {
            let (name, level) = (name.clone(), (*level).into());
            records.push(Record::Feature(Feature { name, level, epoch: image.features_epoch() + 1 }));
        }
    }
    // A node that is too old for the lowest served level might not be able to read the records.
    if let Some(level) = version.max((!records.is_empty()).then_some(SERVED_MIN)) {
        records.extend(raise(image, level, "Features")?);
    }
    Ok(records)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(name: &str, level: i16, may_lower: bool) -> FeatureChange {
        FeatureChange { name: name.to_owned(), level, may_lower }
    }

    #[test]
    fn a_level_changes_for_all_and_survives_a_snapshot() {
        let mut image = Image::default();
        assert_eq!((image.feature("transaction.version"), image.features_epoch()), (2, 0));
        for refused in [
            change("transaction.version", 1, false),
            change("transaction.version", 3, false),
            change("transaction.version", -1, true),
            change("transactions", 1, true),
            change("metadata.version", 29, true),
        ] {
            let changes = [change("group.version", 0, true), refused];
            assert_eq!(update_features(&image, &changes).unwrap_err().code, ErrorCode::InvalidUpdateVersion);
        }
        let records = update_features(&image, &[change("transaction.version", 1, true)]).unwrap();
        records.iter().for_each(|record| image.replay(record));
        assert_eq!((image.feature("transaction.version"), image.features_epoch()), (1, 1));
        assert_eq!(update_features(&image, &[change("transaction.version", 1, false)]), Ok(Vec::new()));
        let mut restored = Image::default();
        image.snapshot().iter().for_each(|record| restored.replay(record));
        assert_eq!(restored, image);
    }
}
