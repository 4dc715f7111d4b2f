//! Generates durations, sizes and counts from the table of broker settings, so that a new setting is varied
//! without new code.

use ottla_core::config::{Check, Kind, Setting, keys::Scope};
use ottla_sim::draw::Draws;

use super::{Plan, faults::pick, limits};

/// The settings that are not varied from the table. A pattern matches the start of a name, or any part of the
/// name if the pattern begins with `*`.
const EXCLUDED: &[&str] = &[
    // A field of the plan sets these.
    "*min.insync.replicas",
    "*min.isr",
    "*replication.factor",
    "leader.imbalance.check.interval.seconds",
    "log.flush.",
    "metadata.log.max.record.bytes.between.snapshots",
    "metadata.max.retention.bytes",
    "ottla.remote.backup.",
    "ottla.remote.cache.bytes",
    "ottla.remote.upload.max.delay.ms",
    "replica.lag.time.max.ms",
    // The plan sets these to suit its nodes and members, or they are the bounds for values that it sets.
    "*.assignment.interval.",
    "*.delivery.count.",
    "*.heartbeat.interval.",
    "*.record.lock",
    "*.release.backoff.",
    "*.session.timeout.",
    "transaction.max.timeout.ms",
    // The simulator sets these, so that a run of seconds fills segments and journals, and sees background work finish.
    "*num.partitions",
    "log.cleaner.backoff.ms",
    "log.retention.check.interval.ms",
    "log.segment.bytes",
    "ottla.journal.",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms",
    // These must suit the plan's links and disks, or healthy nodes count as slow.
    "ottla.demotion.",
    "ottla.disk.stall.ms",
    "share.coordinator.write.timeout.ms",
    // The checkers expect that every request and timestamp is accepted, and that records and offsets outlast a clock jump.
    "log.message.timestamp.",
    "log.retention.",
    "offsets.retention.minutes",
    "socket.request.max.bytes",
    // The simulator undoes its damage to an object when the faults end, so no scrub may have replaced that object.
    "ottla.remote.scrub.interval.ms",
    // A broker without a SASL listener refuses these.
    "sasl.",
    // The checker of files must know whether a broker was above this limit at any time, so it is 0 or out of reach.
    "ottla.lazy.partitions",
];

/// Limits that a run of a few seconds reaches, but that still let a request with a large record cross the
/// slowest link.
const SHORT_MS: i64 = 500;
const SMALL_BYTES: i64 = 256 << 10;
const SMALL_COUNT: i64 = 64;

/// A default of at least this value means that there is no limit.
const UNLIMITED: i64 = i32::MAX as i64 - 8;

fn matches(pattern: &str, name: &str) -> bool {
    pattern.strip_prefix('*').map_or_else(|| name.starts_with(pattern), |part| name.contains(part))
}

/// Returns the candidate values: two small ones, and half and twice the default. Returns `None` if there is
/// no number to scale.
///
/// No duration is raised, because the deadlines of the checkers assume the defaults.
fn values(setting: &Setting) -> Option<[i64; 4]> {
    let type_max = match setting.kind {
        Kind::Int => i64::from(i32::MAX),
        Kind::Long => i64::MAX,
        _ => return None,
    };
    let default = setting.default?.parse::<i64>().ok().filter(|default| (1..UNLIMITED).contains(default))?;
    let (small, largest) = match setting.name.rsplit('.').next()? {
        "ms" => (SHORT_MS, default),
        "seconds" | "minutes" | "hours" => (1, default),
        _ if setting.name.contains("bytes") || setting.name.ends_with(".size") => (SMALL_BYTES, 2 * default),
        _ => (SMALL_COUNT, 2 * default),
    };
    let (min, max) = match setting.check {
        Check::AtLeast(min) => (min, type_max),
        Check::Between(min, max) => (min, max),
        _ => (1, type_max),
    };
    let small = small.min(default / 4);
    Some([small, 4 * small, default / 2, largest].map(|value| value.max(1).clamp(min, max)))
}

/// The settings that are varied from the table, with their candidate values.
fn variable() -> impl Iterator<Item = (&'static str, [i64; 4])> {
    Scope::Broker.keys().filter(|key| key.effect.is_some()).filter_map(|key| {
        let name = key.setting.name;
        let is_excluded = EXCLUDED.iter().any(|pattern| matches(pattern, name)) || limits::has(name);
        Some((name, values(&key.setting).filter(|_| !is_excluded)?))
    })
}

impl Plan {
    /// Varies one in `one_in` of the table's settings, except for those that the plan has already.
    pub(super) fn with_table_settings(mut self, one_in: u64) -> Plan {
        let draws = Draws::new(self.seed);
        for (name, values) in variable() {
            // Each setting has its own stream, so that a new one does not change the others.
            let draw = &mut draws.stream(name, 0);
            if draw.below(one_in) == 0 && self.settings.iter().all(|(given, _)| given != name) {
                self.settings.push((name.to_owned(), pick(draw, &values).to_string()));
            }
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use ottla_core::config::BrokerConfig;

    use super::*;

    #[test]
    fn every_drawn_value_is_valid_and_every_exclusion_names_a_setting() {
        for (name, values) in variable() {
            for value in values {
                assert_eq!(BrokerConfig::default().set(name, &value.to_string()), Ok(()));
            }
        }
        for pattern in EXCLUDED {
            assert!(Scope::Broker.keys().any(|key| matches(pattern, key.setting.name)), "{pattern}");
        }
        let plan = Plan::short(3).with([("settings", "Generated")]).expect("the settings are valid");
        assert!(plan.setting("message.max.bytes").is_some());
        assert_eq!(plan.setting("replica.fetch.max.bytes"), None);
    }
}
