//! What the dates, times and timestamps of Connect and of Debezium mean, and Avro's names for them.

use super::{DATE, Data, Kind, Schema, TIME, TIMESTAMP, Value};

/// The parameter of Connect's timestamp if it has no time zone. Otherwise it is in UTC.
const LOCAL: &str = "ottla.local.timestamp";
/// The parameter of one of Debezium's timestamps if it is in UTC. Otherwise it has no time zone.
const UTC: &str = "ottla.utc.timestamp";
/// A timestamp as a text in ISO 8601, with an offset.
pub const ZONED_TIMESTAMP: &str = "io.debezium.time.ZonedTimestamp";
/// The parameter of such a text if it may have nanoseconds.
pub const NANOSECONDS: &str = "ottla.nanoseconds";
const MICRO_TIME: &str = "io.debezium.time.MicroTime";
const MICRO_TIMESTAMP: &str = "io.debezium.time.MicroTimestamp";
const NANO_TIMESTAMP: &str = "io.debezium.time.NanoTimestamp";

/// What a timestamp counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    /// Milliseconds.
    Millis,
    /// Microseconds.
    Micros,
    /// Nanoseconds.
    Nanos,
}

/// A type whose value is a count of days or of parts of a second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Temporal {
    /// Days since 1970.
    Date,
    /// Milliseconds since midnight.
    MilliTime,
    /// Microseconds since midnight.
    MicroTime,
    /// A timestamp in UTC.
    Instant(Unit),
    /// A timestamp without a time zone.
    Local(Unit),
}

/// Each type with its logical type in Avro.
pub const AVRO_NAMES: [(Temporal, &str); 9] = [
    (Temporal::Date, "date"),
    (Temporal::MilliTime, "time-millis"),
    (Temporal::MicroTime, "time-micros"),
    (Temporal::Instant(Unit::Millis), "timestamp-millis"),
    (Temporal::Instant(Unit::Micros), "timestamp-micros"),
    (Temporal::Instant(Unit::Nanos), "timestamp-nanos"),
    (Temporal::Local(Unit::Millis), "local-timestamp-millis"),
    (Temporal::Local(Unit::Micros), "local-timestamp-micros"),
    (Temporal::Local(Unit::Nanos), "local-timestamp-nanos"),
];

impl Temporal {
    /// The type of a schema, if it has one.
    pub fn of(schema: &Schema) -> Option<Temporal> {
        let of_debezium = |unit: Unit| match schema.parameter(UTC) {
            Some(_) => Temporal::Instant(unit),
            None => Temporal::Local(unit),
        };
        Some(match (&schema.kind, schema.name.as_deref()?) {
            (Kind::Int32, DATE | "io.debezium.time.Date") => Temporal::Date,
            (Kind::Int32, TIME | "io.debezium.time.Time") => Temporal::MilliTime,
            (Kind::Int64, MICRO_TIME) => Temporal::MicroTime,
            (Kind::Int64, TIMESTAMP) if schema.parameter(LOCAL).is_some() => Temporal::Local(Unit::Millis),
            (Kind::Int64, TIMESTAMP) => Temporal::Instant(Unit::Millis),
            (Kind::Int64, "io.debezium.time.Timestamp") => of_debezium(Unit::Millis),
            (Kind::Int64, MICRO_TIMESTAMP) => of_debezium(Unit::Micros),
            (Kind::Int64, NANO_TIMESTAMP) => of_debezium(Unit::Nanos),
            _ => return None,
        })
    }

    /// A required schema of this type.
    pub fn schema(self) -> Schema {
        let long = |name: &str| Schema::logical(Kind::Int64, name);
        match self {
            Temporal::Date => Schema::logical(Kind::Int32, DATE),
            Temporal::MilliTime => Schema::logical(Kind::Int32, TIME),
            Temporal::MicroTime => long(MICRO_TIME),
            Temporal::Instant(Unit::Millis) => long(TIMESTAMP),
            Temporal::Instant(Unit::Micros) => long(MICRO_TIMESTAMP).with_parameter(UTC, true),
            Temporal::Instant(Unit::Nanos) => long(NANO_TIMESTAMP).with_parameter(UTC, true),
            Temporal::Local(Unit::Millis) => long(TIMESTAMP).with_parameter(LOCAL, true),
            Temporal::Local(Unit::Micros) => long(MICRO_TIMESTAMP),
            Temporal::Local(Unit::Nanos) => long(NANO_TIMESTAMP),
        }
    }

    /// Gives `schema` this type, unless it has it already or is of another kind. Avro ignores such a logical type too.
    pub fn applied_to(self, mut schema: Schema) -> Schema {
        let own = self.schema();
        if own.kind == schema.kind && Temporal::of(&schema) != Some(self) {
            schema.name = own.name;
            schema.version = schema.version.or(own.version);
            schema.parameters.retain(|(name, _)| name != LOCAL && name != UTC);
            schema.parameters.extend(own.parameters);
        }
        schema
    }

    /// The type with this name in Avro.
    pub fn from_avro(name: &str) -> Option<Temporal> {
        AVRO_NAMES.into_iter().find(|(_, own)| *own == name).map(|(temporal, _)| temporal)
    }

    /// Its name in Avro.
    pub fn avro_name(self) -> Option<&'static str> {
        AVRO_NAMES.into_iter().find(|(own, _)| *own == self).map(|(_, name)| name)
    }
}

impl Data {
    /// If it is a date, a time or a timestamp: its type, and its whole milliseconds since 1970 or since midnight.
    pub(crate) fn temporal(&self) -> Option<(Temporal, i64)> {
        let (temporal, Value::Int(number)) = (Temporal::of(self.schema.as_ref()?)?, &self.value) else {
            return None;
        };
        let millis = match temporal {
            Temporal::Date => number.saturating_mul(86_400_000),
            Temporal::MilliTime | Temporal::Instant(Unit::Millis) | Temporal::Local(Unit::Millis) => *number,
            Temporal::MicroTime | Temporal::Instant(Unit::Micros) | Temporal::Local(Unit::Micros) => {
                number.div_euclid(1_000)
            }
            Temporal::Instant(Unit::Nanos) | Temporal::Local(Unit::Nanos) => number.div_euclid(1_000_000),
        };
        Some((temporal, millis))
    }

    /// One of Debezium's dates, times or timestamps in ISO 8601. Its usual text is its number.
    pub(crate) fn debezium_time(&self) -> Option<String> {
        let (temporal, millis) = self.temporal().filter(|_| self.name().starts_with("io.debezium."))?;
        let Value::Int(number) = self.value else { return None };
        let time = match temporal {
            Temporal::MicroTime | Temporal::Instant(Unit::Micros) | Temporal::Local(Unit::Micros) => {
                jiff::Timestamp::from_microsecond(number)
            }
            Temporal::Instant(Unit::Nanos) | Temporal::Local(Unit::Nanos) => {
                jiff::Timestamp::from_nanosecond(number.into())
            }
            _ => jiff::Timestamp::from_millisecond(millis),
        };
        let format = match temporal {
            Temporal::Date => "%Y-%m-%d",
            Temporal::MilliTime | Temporal::MicroTime => "%H:%M:%S%.f",
            Temporal::Instant(_) => "%Y-%m-%dT%H:%M:%S%.fZ",
            Temporal::Local(_) => "%Y-%m-%dT%H:%M:%S%.f",
        };
        Some(time.ok()?.strftime(format).to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_type_has_its_own_unit() {
        for (kind, name, number, millis, text) in [
            (Kind::Int32, "io.debezium.time.Date", -1, -86_400_000, Some("1969-12-31")),
            (
                Kind::Int64,
                MICRO_TIMESTAMP,
                1_710_030_600_000_001,
                1_710_030_600_000,
                Some("2024-03-10T00:30:00.000001"),
            ),
            (Kind::Int64, NANO_TIMESTAMP, 2_000_000_000, 2_000, Some("1970-01-01T00:00:02")),
            (Kind::Int64, MICRO_TIME, 3_600_000_000, 3_600_000, Some("01:00:00")),
            (Kind::Int32, DATE, 1, 86_400_000, None),
        ] {
            let data = Data { schema: Some(Schema::logical(kind, name).into()), value: Value::Int(number) };
            assert_eq!(
                (data.temporal().unwrap().1, data.debezium_time().as_deref()),
                (millis, text),
                "{name}"
            );
        }
    }
}
