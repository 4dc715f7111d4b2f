//! The feature `ottla.version`, which specifies the formats that all nodes of a cluster support. Raising it
//! finalizes an upgrade.
//!
//! | level | formats |
//! |---|---|
//! | 1 | those of the first release |
//! | 2 | compacted segments, transactions, records for features and dynamic settings |
//! | 3 | per-directory journal, multiple log directories, encrypted link credentials, schema id validation |
//! | 4 | share groups, their settings and their state |
//! | 5 | tiered topics, whose logs lack the segments below their local start |
//! | 6 | parity blocks in the journal, and its marker file; the health of brokers in the metadata |
//! | 7 | an unset `min.insync.replicas`, which is 2 from three replicas on; light checkpoints; ordered queues |
//!
//! A node stops when it replays a level that its release does not support, before it serves any data in that
//! format. A broker opens every level, but serves only from [`SERVED_MIN`] on, to which the nodes raise a lower one.

use super::{
    BrokerImage, Image, Refusal,
    records::{Feature, Record},
    refuse,
};
use crate::{errors::ErrorCode, types::NodeId};

/// The lowest level at which a broker opens its logs and serves clients.
pub const SERVED_MIN: i16 = 6;

/// Whether the cluster's level is below [`SERVED_MIN`]. An image that is still empty has no level.
pub fn is_too_old(image: &Image) -> bool {
    image.feature(Feature::VERSION) < SERVED_MIN && image.cluster_id().is_some()
}

/// The brokers whose registrations keep the level below [`SERVED_MIN`].
pub fn outdated_brokers(image: &Image) -> Vec<NodeId> {
    image.brokers().filter(|broker| highest_level(broker) < SERVED_MIN).map(|broker| broker.node).collect()
}

/// Returns the record that raises the level to `level`, or `None` if it is already at least that high.
///
/// # Errors
/// A broker does not support `level`. The message names `what` as the blocked change.
pub fn raise(image: &Image, level: i16, what: &str) -> Result<Option<Record>, Refusal> {
    if image.has_feature(Feature::VERSION) && level <= image.feature(Feature::VERSION) {
        return Ok(None);
    }
    if let Some(older) = image.brokers().find(|broker| highest_level(broker) < level) {
        let why = format!(
            "{what} can change once all brokers run this release: broker {} does not yet.",
            older.node
        );
        return refuse(ErrorCode::UnsupportedVersion, why);
    }
    let (name, level) = (Feature::VERSION.to_owned(), level.into());
    Ok(Some(Record::Feature(Feature { name, level, epoch: image.features_epoch() + 1 })))
}

/// Checks that share groups are enabled.
///
/// # Errors
/// `UNSUPPORTED_VERSION`, with a message that explains how to enable them.
pub fn check_share_groups(image: &Image) -> Result<(), Refusal> {
    if image.feature(Feature::SHARE) == 0 {
        let why = "Share groups are turned off: set the cluster's feature share.version to 1.";
        return refuse(ErrorCode::UnsupportedVersion, why);
    }
    Ok(())
}

/// The highest level that a broker supports; see [`NEWEST_KIND`](super::records::NEWEST_KIND).
pub(super) fn highest_level(broker: &BrokerImage) -> i16 {
    match broker.newest_kind {
        ..14 => 1,
        14 => 2,
        15 => 3,
        16 => 4,
        17 => 5,
        18 => 6,
        19.. => 7,
    }
}

/// Whether one of the records raises the level above `level`.
pub fn exceeds(records: &[Record], level: i16) -> bool {
    let is_above = |feature: &Feature| feature.name == Feature::VERSION && i32::from(level) < feature.level;
    records.iter().any(|record| matches!(record, Record::Feature(feature) if is_above(feature)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::{
        FeatureChange,
        records::{Cluster, NEWEST_KIND, RegisterBroker, Topic},
        update_features,
    };

    #[test]
    fn the_level_rises_after_the_last_broker_and_never_falls() {
        let mut image = Image::default();
        let broker = |newest_kind| {
            Record::RegisterBroker(RegisterBroker {
                node: 1,
                incarnation: vec![0; 16],
                newest_kind,
                ..Default::default()
            })
        };
        let to = |level| [FeatureChange { name: Feature::VERSION.into(), level, may_lower: true }];
        image.replay(&broker(0));
        assert!(update_features(&image, &to(2)).unwrap_err().message.contains("broker 1 does not yet"));
        image.replay(&broker(14));
        assert!(!image.is_finalized());
        let [record] = &update_features(&image, &to(2)).unwrap()[..] else { panic!("one record does it") };
        image.replay(record);
        assert_eq!(image.feature(Feature::VERSION), 2);
        assert_eq!(update_features(&image, &to(1)).unwrap_err().code, ErrorCode::InvalidUpdateVersion);

        assert!(update_features(&image, &to(3)).unwrap_err().message.contains("broker 1 does not yet"));
        image.replay(&broker(NEWEST_KIND));
        let other = [FeatureChange { name: "group.version".into(), level: 0, may_lower: true }];
        let records = update_features(&image, &other).unwrap();
        assert!(!exceeds(&records, SERVED_MIN), "no other change ends the rollback");
        update_features(&image, &to(3)).unwrap().iter().for_each(|record| image.replay(record));
        assert_eq!(image.feature(Feature::VERSION), 3);
    }

    #[test]
    fn a_broker_before_0_3_0_keeps_the_cluster_from_serving() {
        let mut image = Image::default();
        assert!(!is_too_old(&image));
        image.replay(&Record::Cluster(Cluster { id: vec![1; 16], founder: Vec::new() }));
        let register = |node, newest_kind| {
            let incarnation = vec![0; 16];
            Record::RegisterBroker(RegisterBroker { node, incarnation, newest_kind, ..Default::default() })
        };
        image.replay(&register(1, NEWEST_KIND));
        image.replay(&register(2, 17));
        assert!(is_too_old(&image));
        assert_eq!(outdated_brokers(&image), [NodeId(2)]);
        assert!(raise(&image, SERVED_MIN, "").is_err());

        image.replay(&register(2, 18));
        assert!(outdated_brokers(&image).is_empty());
        image.replay(&raise(&image, SERVED_MIN, "").unwrap().unwrap());
        assert!(!is_too_old(&image));
    }

    #[test]
    fn share_groups_can_be_turned_off() {
        let mut image = Image::default();
        image.replay(&raise(&image, Feature::VERSION_MAX, "").unwrap().unwrap());
        assert_eq!((image.feature(Feature::SHARE), check_share_groups(&image)), (1, Ok(())));
        let off = [FeatureChange { name: Feature::SHARE.into(), level: 0, may_lower: true }];
        update_features(&image, &off).unwrap().iter().for_each(|record| image.replay(record));
        assert!(check_share_groups(&image).unwrap_err().message.contains("share.version"));
    }

    #[test]
    fn level_7_raises_the_default_minimum_unless_that_stops_a_partition() {
        use crate::controller::{
            brokers::unset_min_in_sync,
            records::{Defaults, Partition},
        };
        let finalized = |in_sync: &[i32], min_in_sync| {
            let mut image = Image::default();
            let (replicas, in_sync) = (vec![1, 2, 3], in_sync.to_vec());
            for record in [
                raise(&image, 6, "").unwrap().unwrap(),
                Record::Defaults(Defaults { min_in_sync, unclean: false }),
                Record::Topic(Topic { id: vec![1; 16], name: "t".into() }),
                Record::Partition(Partition {
                    topic_id: vec![1; 16],
                    replicas,
                    in_sync,
                    leader: 1,
                    ..Default::default()
                }),
            ] {
                image.replay(&record);
            }
            let mut records = Vec::from_iter(raise(&image, 7, "").unwrap());
            records.extend(unset_min_in_sync(&image, &records).map_err(|refusal| refusal.code)?);
            records.iter().for_each(|record| image.replay(record));
            Ok([2, 3].map(|replicas| image.default_min_in_sync(replicas)))
        };
        assert_eq!(finalized(&[1, 2], 1), Ok([1, 2]));
        assert_eq!(finalized(&[1, 2, 3], 3), Ok([3, 3]));
        assert_eq!(finalized(&[1], 1), Err(ErrorCode::InvalidUpdateVersion));
    }

    #[test]
    fn a_controller_inherits_only_defaults_that_are_safe() {
        use crate::controller::brokers::publish_defaults;
        for (level, unset) in [(6, 1), (7, 2)] {
            let mut image = Image::default();
            image.replay(&raise(&image, level, "").unwrap().unwrap());
            for (min_in_sync, unclean, expected) in [
                (Some(1), true, 1),
                (None, false, unset),
                (Some(3), false, 3),
                (None, true, 3),
                (Some(1), false, 1),
            ] {
                let records = publish_defaults(&image, level, min_in_sync, unclean);
                records.iter().for_each(|record| image.replay(record));
                assert!(publish_defaults(&image, level, min_in_sync, unclean).is_empty());
                let mut loaded = Image::default();
                image.snapshot().iter().for_each(|record| loaded.replay(record));
                assert_eq!((loaded.default_min_in_sync(3), loaded.defaults().unclean), (expected, unclean));
            }
        }
    }

    #[test]
    fn a_later_level_is_not_replayed() {
        let later = Record::Feature(Feature { name: Feature::VERSION.into(), level: 8, epoch: 9 });
        assert!(Record::decode(&later.encode()).unwrap_err().contains("ottla.version 8"));
    }
}
