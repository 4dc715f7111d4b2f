//! Kafka's settings, as lists of those in [`keys`](super::keys).

use super::{
    Setting,
    keys::{broker, group, settings, topic},
};

/// The rates of a reassignment, in bytes per second. Kafka lists them only while they are set.
pub const THROTTLES: &[Setting] = &settings::<{ broker::THROTTLES.len() }>(broker::THROTTLES);
/// A broker's undocumented settings. Kafka lists these too only while they are set.
pub const INTERNAL: &[Setting] = &settings::<{ broker::INTERNAL.len() }>(broker::INTERNAL);
/// A broker's settings.
pub const BROKER: &[Setting] = &settings::<{ broker::KAFKA.len() }>(broker::KAFKA);
/// A topic's settings.
pub const TOPIC: &[Setting] = &settings::<{ topic::KAFKA.len() }>(topic::KAFKA);
/// A group's settings.
pub const GROUP: &[Setting] = &settings::<{ group::KAFKA.len() }>(group::KAFKA);
/// A broker's settings that Kafka has added since 4.4. They are listed only while they are set.
pub const NEWER_BROKER: &[Setting] = &settings::<{ broker::NEWER.len() }>(broker::NEWER);
/// A topic's settings that Kafka has added since 4.4. They are listed only while they are set.
pub const NEWER_TOPIC: &[Setting] = &[];
/// A group's settings that Kafka has added since 4.4. They are listed only while they are set.
pub const NEWER_GROUP: &[Setting] = &settings::<{ group::NEWER.len() }>(group::NEWER);
