//! The keys of objects: `TOPICS.DIR/TOPIC/FOLDERS/TOPIC+PARTITION+OFFSET.EXTENSION`.

use std::fmt::Write;

use jiff::{Timestamp, tz::TimeZone};
use ottla_base::env::objects::check_key;

use crate::{
    Error, Partition, Result,
    data::{Data, Record, Value, temporal::Temporal},
    error::shown,
    transforms::DatePattern,
};

const DAY_MS: i64 = 86_400_000;
/// No topic has a `+`, and query engines skip a folder that starts with `_`.
const CHECKPOINTS: &str = "_ottla+checkpoints";
/// The longest name of a file or a directory.
const FILE_NAME_BYTES: usize = 255;

/// What chooses the folders below a topic's.
pub(super) enum Partitioner {
    Default,
    Fields(Vec<String>),
    Time { pattern: DatePattern, duration_ms: i64 },
}

/// Where a record's time comes from.
#[derive(PartialEq)]
pub(super) enum Clock {
    Wall,
    Record,
    Field(String),
}

pub(super) struct Layout {
    /// Empty, or a folder and a slash.
    pub(super) root: String,
    pub(super) partitioner: Partitioner,
    pub(super) clock: Clock,
    pub(super) zone: TimeZone,
    pub(super) is_directory: bool,
}

impl Layout {
    /// The key with which a task tests the store.
    pub(super) fn probe(&self) -> String {
        format!("{}{CHECKPOINTS}/+probe", self.root)
    }

    /// The folder of a partition's checkpoints, with its slash.
    pub(super) fn checkpoints(&self, (topic, index): &Partition) -> String {
        format!("{}{CHECKPOINTS}/{topic}/{index}/", self.root)
    }

    /// Returns a record's time in milliseconds since 1970.
    pub(super) fn time(&self, record: &Record, now_ms: i64) -> Result<i64> {
        let name = match &self.clock {
            Clock::Wall => return Ok(now_ms),
            Clock::Record => {
                return record.timestamp.ok_or_else(|| Error::record("the record has no timestamp"));
            }
            Clock::Field(name) => name,
        };
        let data = field(&record.value, name)?;
        // A date or a time without a zone is what a clock in the configured zone shows.
        let in_zone = |millis| {
            let shown = TimeZone::UTC.to_datetime(Timestamp::from_millisecond(millis).ok()?);
            self.zone.to_timestamp(shown).ok().map(Timestamp::as_millisecond)
        };
        let time = match &data.value {
            Value::Int(number) => match data.temporal() {
                Some((Temporal::Date | Temporal::Local(_), millis)) => in_zone(millis),
                Some((Temporal::Instant(_), millis)) => Some(millis),
                Some((Temporal::MilliTime | Temporal::MicroTime, _)) => None,
                None => Some(*number),
            },
            Value::Float(millis) if millis.abs() < i64::MAX as f64 => Some(*millis as i64),
            Value::String(text) => {
                let in_zone = |_| self.zone.to_timestamp(text.parse()?);
                text.parse::<Timestamp>().or_else(in_zone).ok().map(Timestamp::as_millisecond)
            }
            _ => None,
        };
        time.ok_or_else(|| {
            Error::record(format_args!(
                "field '{name}' is '{}', not milliseconds since 1970 or a time such as 2026-01-31T09:00:00Z",
                shown(&data.to_string())
            ))
        })
    }

    /// Returns what a clock in the configured zone shows, in milliseconds since 1970.
    fn local(&self, time_ms: i64) -> Result<i64> {
        let time = Timestamp::from_millisecond(time_ms).map_err(Error::record)?;
        Ok(time_ms + 1000 * i64::from(self.zone.to_offset(time).seconds()))
    }

    /// Returns a number that changes every `interval_ms`, counted from each local midnight.
    pub(super) fn period(&self, now_ms: i64, interval_ms: i64) -> i64 {
        let local = self.local(now_ms).unwrap_or(now_ms);
        let since = if interval_ms <= DAY_MS { local.rem_euclid(DAY_MS) } else { local };
        local - since.rem_euclid(interval_ms)
    }

    /// Whether [`Layout::folder`] needs the record's time.
    pub(super) fn uses_time(&self) -> bool {
        matches!(self.partitioner, Partitioner::Time { .. })
    }

    /// Appends the folder of a record from the partition `index`, with its slash.
    pub(super) fn folder(&self, record: &Record, index: i32, time_ms: i64, out: &mut String) -> Result<()> {
        out.push_str(&self.root);
        escape(&record.topic, out);
        match &self.partitioner {
            Partitioner::Default => _ = write!(out, "/partition={index}"),
            Partitioner::Fields(names) => {
                for name in names {
                    let data = field(&record.value, name)?;
                    if let Value::Array(_) | Value::Map(_) | Value::Struct(_) = data.value {
                        let kind = data.value.describe();
                        return Err(Error::record(format_args!(
                            "field '{name}' is {kind}, which cannot name a folder"
                        )));
                    }
                    out.push('/');
                    escape(
                        &format!("{name}={}", data.debezium_time().unwrap_or_else(|| data.to_string())),
                        out,
                    );
                }
            }
            Partitioner::Time { pattern, duration_ms } => {
                let local = self.local(time_ms)?;
                out.push('/');
                out.push_str(&pattern.format(local.saturating_sub(local.rem_euclid(*duration_ms)))?);
            }
        }
        out.push('/');
        Ok(())
    }

    /// Returns the key of an object whose first record has `offset`, without its extension. `incarnation` counts the topics
    /// that had this name before, and so the same offsets.
    pub(super) fn stem(
        &self,
        folder: &str,
        (topic, index): &Partition,
        offset: i64,
        incarnation: usize,
    ) -> Result<String> {
        let suffix = if incarnation == 0 { String::new() } else { format!("+{}", incarnation + 1) };
        let stem = format!("{folder}{topic}+{index}+{offset:010}{suffix}");
        let longest = format!("{stem}.snappy.parquet");
        if check_key(&longest).is_err()
            || self.is_directory && longest.split('/').any(|name| FILE_NAME_BYTES < name.len())
        {
            return Err(Error::record(format_args!(
                "its object's key {} is too long, or has a part that is empty, '.' or '..'",
                shown(&stem)
            )));
        }
        Ok(stem)
    }
}

/// Finds a field. Dots lead to nested ones, unless a field has the whole name.
fn field(data: &Data, name: &str) -> Result<Data> {
    (data.field(name).or_else(|| name.split('.').try_fold(data.clone(), |data, part| data.field(part))))
        .ok_or_else(|| Error::record(format_args!("the value has no field '{name}'")))
}

/// Escapes as Hive does, so that any text names one folder.
fn escape(text: &str, out: &mut String) {
    for c in text.chars() {
        if c.is_ascii_control() || matches!(c, '/' | '%' | '\\') {
            _ = write!(out, "%{:02X}", c as u32);
        } else {
            out.push(c);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{super::settings::tests::options, *};

    fn folder(settings: &str, json: &str) -> Result<String> {
        let (layout, mut out) = (options(settings).unwrap().layout, String::new());
        let record = Record::new("t", Data::schemaless(serde_json::from_str(json).unwrap()));
        layout.folder(&record, 3, layout.time(&record, 0)?, &mut out).map(|()| out)
    }

    #[test]
    fn partitioners_choose_the_folders() {
        assert_eq!(folder("topics.dir=", "1").unwrap(), "t/partition=3/");
        let fields = "partitioner.class=io.confluent.connect.storage.partitioner.FieldPartitioner partition.field.name=a,b.c";
        assert_eq!(
            folder(fields, r#"{"a":"../5%","b":{"c":null}}"#).unwrap(),
            "topics/t/a=..%2F5%25/b.c=null/"
        );
        assert_eq!(folder(fields, r#"{"a":1}"#), Err(Error::record("the value has no field 'b.c'")));
        let at = r#"{"timestamp":"2026-01-31T23:47:00-01:00"}"#;
        let hourly = "partitioner.class=HourlyPartitioner timestamp.extractor=RecordField";
        assert_eq!(folder(hourly, at).unwrap(), "topics/t/year=2026/month=02/day=01/hour=00/");
        let quarters = "partitioner.class=TimeBasedPartitioner timestamp.extractor=RecordField \
                        partition.duration.ms=900000 path.format='Y'=YYYY/HH-mm";
        assert_eq!(folder(quarters, at).unwrap(), "topics/t/Y=2026/00-45/");
        assert!(folder(quarters, r#"{"timestamp":9223372036854775807}"#).is_err());
    }

    #[test]
    fn the_schedule_starts_again_at_local_midnight() {
        let mut layout = options("").unwrap().layout;
        layout.zone = TimeZone::fixed(jiff::tz::offset(1));
        let period = |hour: i64| layout.period(hour * 3_600_000, 7 * 3_600_000) / 3_600_000;
        assert_eq!([5, 6, 22, 23].map(period), [0, 7, 21, 24]);
    }
}
