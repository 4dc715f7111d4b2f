//! What the dates, times and timestamps of Connect and of Debezium mean, and Avro's names for them.

use ottla_connect::data::{DATE, Kind, Schema, TIME, TIMESTAMP, UTC_PARAMETER as UTC};

/// The parameter of Connect's timestamp if it has no time zone. Otherwise it is in UTC.
pub(crate) const LOCAL: &str = "ottla.local.timestamp";
/// A timestamp as a text in ISO 8601, with an offset.
pub(crate) const ZONED_TIMESTAMP: &str = "io.debezium.time.ZonedTimestamp";
/// The parameter of such a text if it may have nanoseconds.
pub(crate) const NANOSECONDS: &str = "ottla.nanoseconds";
const MICRO_TIME: &str = "io.debezium.time.MicroTime";
const MICRO_TIMESTAMP: &str = "io.debezium.time.MicroTimestamp";
const NANO_TIMESTAMP: &str = "io.debezium.time.NanoTimestamp";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unit {
    Millis,
    Micros,
    Nanos,
}

/// A type whose value is a count of days or of parts of a second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Temporal {
    Date,
    MilliTime,
    MicroTime,
    /// A timestamp in UTC.
    Instant(Unit),
    /// A timestamp without a time zone.
    Local(Unit),
}

pub(crate) const AVRO_NAMES: [(Temporal, &str); 9] = [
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
    pub(crate) fn of(schema: &Schema) -> Option<Temporal> {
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
    pub(crate) fn schema(self) -> Schema {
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
    pub(crate) fn applied_to(self, mut schema: Schema) -> Schema {
        let own = self.schema();
        if own.kind == schema.kind && Temporal::of(&schema) != Some(self) {
            schema.name = own.name;
            schema.version = schema.version.or(own.version);
            schema.parameters.retain(|(name, _)| name != LOCAL && name != UTC);
            schema.parameters.extend(own.parameters);
        }
        schema
    }

    pub(crate) fn from_avro(name: &str) -> Option<Temporal> {
        AVRO_NAMES.into_iter().find(|(_, own)| *own == name).map(|(temporal, _)| temporal)
    }

    pub(crate) fn avro_name(self) -> Option<&'static str> {
        AVRO_NAMES.into_iter().find(|(own, _)| *own == self).map(|(_, name)| name)
    }
}
