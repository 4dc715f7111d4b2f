//! Checks of the share groups' settings that their tables cannot express.

use jiff::{SpanRelativeTo, fmt::temporal::SpanParser};

use super::BrokerConfig;
use crate::types::TopicName;

/// The group's setting that names its dead-letter topic.
pub const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";
/// The group's setting that turns key order on.
pub const ORDERED: &str = "ottla.share.ordered";
/// The broker's setting with which that name must begin.
pub const DEAD_LETTER_PREFIX: &str = "errors.deadletterqueue.topic.name.prefix";

/// The brokers' bounds for share groups that can change at run time, unlike in Kafka.
pub(super) const DYNAMIC_BOUNDS: [&str; 7] = [
    "group.share.min.delivery.count.limit",
    "group.share.max.delivery.count.limit",
    "group.share.min.record.lock.duration.ms",
    "group.share.max.record.lock.duration.ms",
    "group.share.min.partition.max.record.locks",
    "group.share.max.partition.max.record.locks",
    "group.share.max.release.backoff.ms",
];

/// The end of a refusal of the value `wanted`, which the broker's setting `key` does not allow.
pub(super) fn advice(key: &str, bound: i64, wanted: i64) -> String {
    if !key.starts_with("group.share.") {
        return String::new();
    }
    match BrokerConfig::default().set(key, &wanted.to_string()) {
        Ok(_) if DYNAMIC_BOUNDS.contains(&key) => {
            format!(", which is {bound}: change that with `ottla cluster alter -c {key}={wanted}`")
        }
        Ok(_) => format!(", which is {bound} in the brokers' settings"),
        Err(e) => format!(", which is {bound}. {e}"),
    }
}

/// Checks a group's value that has the right type.
pub(super) fn check(broker: &BrokerConfig, name: &str, value: &str) -> Result<(), String> {
    match name {
        "share.auto.offset.reset"
            if !matches!(value, "latest" | "earliest") && reset_duration_ms(value).is_none() =>
        {
            Err(format!(
                "{name} cannot be '{value}': use latest, earliest or a duration such as by_duration:P1DT12H"
            ))
        }
        DEAD_LETTER_TOPIC if !value.is_empty() => {
            check_dead_letter_topic(broker.get(DEAD_LETTER_PREFIX).unwrap_or_default(), value)
        }
        "ottla.share.retained.topics" if !value.is_empty() => {
            value.split(',').map(str::trim).try_for_each(|topic| {
                TopicName::new(topic).map_err(|why| format!("{name}: {why}"))?;
                if topic.starts_with("__") {
                    Err(format!("{name} cannot have the internal topic '{topic}'"))
                } else {
                    Ok(())
                }
            })
        }
        "ottla.share.delay.header" if value.trim() != value => {
            Err(format!("{name} cannot be '{value}': remove the white space around the header's name"))
        }
        _ => Ok(()),
    }
}

/// Checks the name of a dead-letter topic. The prefix keeps a group from writing to other topics with the broker's rights.
pub(crate) fn check_dead_letter_topic(prefix: &str, topic: &str) -> Result<(), String> {
    TopicName::new(topic).map_err(|why| format!("{DEAD_LETTER_TOPIC}: {why}"))?;
    if topic.starts_with("__") {
        return Err(format!(
            "{DEAD_LETTER_TOPIC} cannot be '{topic}': names that begin with __ are for internal topics"
        ));
    }
    if !topic.starts_with(prefix) {
        return Err(format!(
            "{DEAD_LETTER_TOPIC} cannot be '{topic}': it must begin with '{prefix}', the broker's {DEAD_LETTER_PREFIX}"
        ));
    }
    Ok(())
}

/// Reads `by_duration:PnDTnHnMn.nS`, in which each part of the ISO 8601 duration is optional, as milliseconds.
pub(crate) fn reset_duration_ms(value: &str) -> Option<i64> {
    let duration = value.strip_prefix("by_duration:")?.to_ascii_uppercase();
    // ISO 8601 also has signs, weeks, months, years and fractions of hours and minutes, which this form lacks.
    let (date, time) = duration.split_once('T').unwrap_or((duration.as_str(), ""));
    let is_in_days = !date.contains(['+', '-', 'Y', 'M', 'W']);
    let ends_in_unit = duration.ends_with(['D', 'H', 'M', 'S']);
    let has_other_fraction = time.contains(',') || (time.contains('.') && !time.ends_with('S'));
    if !is_in_days || !ends_in_unit || has_other_fraction {
        return None;
    }
    let span = SpanParser::new().parse_span(&duration).ok()?;
    i64::try_from(span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?.as_millis()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::check_group;

    #[test]
    fn a_duration_is_read_or_refused() {
        let read = |duration: &str| reset_duration_ms(&format!("by_duration:{duration}"));
        assert_eq!(["P1DT2H3M4.5S", "pt0.0019s", "P2D"].map(read), [93_784_500, 1, 172_800_000].map(Some));
        for wrong in ["", "P", "PT", "P1DT", "P1H", "PT-1S", "PT1.5H", "PT1S1M", "PTS", "P999999999999999D"] {
            assert_eq!(read(wrong), None, "{wrong}");
        }
        for only_iso in ["-P1D", "+P1D", "P1W", "P1M", "P1Y", "PT1,5S"] {
            assert_eq!(read(only_iso), None, "{only_iso}");
        }
    }

    #[test]
    fn a_wrong_value_is_refused_with_its_cause() {
        let check = |name, value| check_group(&BrokerConfig::default(), name, value);
        for (name, value, cause) in [
            (DEAD_LETTER_TOPIC, "dlq.a b", "characters"),
            (DEAD_LETTER_TOPIC, "__consumer_offsets", "internal"),
            (DEAD_LETTER_TOPIC, "orders", "'dlq.'"),
            ("share.auto.offset.reset", "none", "earliest"),
            ("share.record.lock.duration.ms", "14999", "group.share.min.record.lock.duration.ms"),
            ("share.partition.max.record.locks", "4001", "group.share.max.partition.max.record.locks"),
            ("share.release.backoff.max.ms", "60001", "group.share.max.release.backoff.ms"),
        ] {
            assert!(check(name, value).unwrap_err().why.contains(cause), "{name}={value}");
        }
        assert_eq!([check(DEAD_LETTER_TOPIC, ""), check(DEAD_LETTER_TOPIC, "dlq.orders")], [Ok(()), Ok(())]);
    }
}
