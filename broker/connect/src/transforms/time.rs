//! `TimestampConverter` and `TimestampRouter`, with Java's date patterns. All times are in UTC.

use std::iter::from_fn;

use jiff::{Timestamp, fmt::strtime, tz::TimeZone};

use super::{
    PartTransform, add_for_parts, class,
    object::{editing, null_setting},
};
use crate::{
    Config, Error, Plugins, Result, Setting, Type,
    data::{DATE, Data, Kind, Schema, TIME, TIMESTAMP, Value},
    error::shown,
};

const DAY_MS: i64 = 86_400_000;

/// A pattern of `SimpleDateFormat`, translated to `strftime`.
pub(crate) struct Pattern {
    format: String,
    /// Java writes `Z` for `X` in UTC, and reads an offset too.
    with_offset: String,
}

impl Pattern {
    fn new(java: &str) -> Result<Pattern> {
        let (mut parts, mut chars) = (Vec::<[String; 2]>::new(), java.chars().peekable());
        let literal = |text: String| [(); 2].map(|()| text.replace('%', "%%"));
        while let Some(c) = chars.next() {
            if c == '\'' {
                let quoted: String = chars.by_ref().take_while(|c| *c != '\'').collect();
                parts.push(literal(if quoted.is_empty() { "'".into() } else { quoted }));
                continue;
            } else if !c.is_ascii_alphabetic() {
                parts.push(literal(c.into()));
                continue;
            }
            let count = 1 + from_fn(|| chars.next_if_eq(&c)).count();
            let directive = match (c, count) {
                ('y', 2) => "%y",
                ('y', _) => "%Y",
                ('M', 1) => "%-m",
                ('M', 2) => "%m",
                ('M', 3) => "%b",
                ('M', _) => "%B",
                ('d', 1) => "%-d",
                ('d', 2) => "%d",
                ('D', 3) => "%j",
                ('E', ..4) => "%a",
                ('E', _) => "%A",
                ('H', 1) => "%-H",
                ('H', 2) => "%H",
                ('h', 1) => "%-I",
                ('h', 2) => "%I",
                ('a', _) => "%p",
                ('m', 1) => "%-M",
                ('m', 2) => "%M",
                ('s', 1) => "%-S",
                ('s', 2) => "%S",
                ('S', 3) => "%3f",
                ('S', 6) => "%6f",
                ('Z', _) | ('X', ..3) => "%z",
                ('X', _) => "%:z",
                _ => {
                    return Err(Error::task(format_args!(
                        "the date pattern {java} has '{}', which is not supported",
                        c.to_string().repeat(count)
                    )));
                }
            };
            parts.push([if c == 'X' { "Z" } else { directive }, directive].map(String::from));
        }
        let [format, with_offset] = [0, 1].map(|at| parts.iter().map(|part| &*part[at]).collect());
        Ok(Pattern { format, with_offset })
    }

    /// Parses a pattern of Joda-Time, in which `Y` is the year too. It cannot have a time zone.
    pub(crate) fn joda(pattern: &str) -> Result<Pattern> {
        let mut parts = Vec::from_iter(pattern.split('\'').map(String::from));
        for unquoted in parts.iter_mut().step_by(2) {
            if unquoted.contains(['Z', 'X']) {
                return Err(Error::task(format_args!(
                    "the date pattern {pattern} has a time zone, which is not supported"
                )));
            }
            *unquoted = unquoted.replace('Y', "y");
        }
        Pattern::new(&parts.join("'"))
    }

    /// Whether it writes words, which are English.
    pub(crate) fn has_names(&self) -> bool {
        ["%a", "%A", "%b", "%B", "%p"].iter().any(|directive| self.format.contains(directive))
    }

    pub(crate) fn format(&self, millis: i64) -> Result<String> {
        Timestamp::from_millisecond(millis)
            .and_then(|time| strtime::format(&self.format, time))
            .map_err(Error::record)
    }

    /// What the pattern lacks is taken from the start of 1970.
    fn parse(&self, text: &str) -> Result<i64, jiff::Error> {
        let mut parts =
            strtime::parse(&self.format, text).or_else(|_| strtime::parse(&self.with_offset, text))?;
        if parts.day_of_year().is_none() {
            parts.set_month(parts.month().or(Some(1)))?;
            parts.set_day(parts.day().or(Some(1)))?;
        }
        parts.set_year(parts.year().or(Some(1970)))?;
        let zone = parts.offset().map_or(TimeZone::UTC, TimeZone::fixed);
        Ok(zone.to_timestamp(parts.to_date()?.to_datetime(parts.to_time()?))?.as_millisecond())
    }
}

struct Conversion {
    target: Schema,
    pattern: Option<Pattern>,
    /// The nanoseconds in the unit of a plain number.
    unit: i128,
}

impl Conversion {
    fn millis(&self, data: &Data) -> Result<i64> {
        let millis = match (&data.value, data.temporal(), &self.pattern) {
            (_, Some((_, millis)), _) => Some(millis),
            (Value::Int(number), ..) => (i128::from(*number) * self.unit / 1_000_000).try_into().ok(),
            (Value::String(text), _, Some(pattern)) => Some(pattern.parse(text).map_err(|e| {
                Error::record(format_args!("'{}' does not match `format`: {e}", shown(text)))
            })?),
            _ => None,
        };
        millis.ok_or_else(|| {
            Error::record(format_args!("'{}' is not a time: a text needs `format`", shown(&data.to_string())))
        })
    }

    fn apply(&self, data: &Data) -> Result<Data> {
        let value = match (self.target.name.as_deref(), &self.pattern) {
            _ if data.is_null() => Value::Null,
            (Some(DATE), _) if data.schema.is_some() => Value::Int(self.millis(data)?.div_euclid(DAY_MS)),
            (Some(DATE), _) => Value::Int(self.millis(data)?.div_euclid(DAY_MS) * DAY_MS),
            (Some(TIME), _) => Value::Int(self.millis(data)?.rem_euclid(DAY_MS)),
            (Some(_), _) => Value::Int(self.millis(data)?),
            (None, Some(pattern)) if self.target.kind == Kind::String => {
                Value::text(pattern.format(self.millis(data)?)?)
            }
            (None, _) => Value::Int(
                (i128::from(self.millis(data)?) * 1_000_000 / self.unit).try_into().map_err(Error::record)?,
            ),
        };
        Ok(Data {
            value,
            schema: data
                .schema
                .as_ref()
                .map(|old| Schema { is_optional: old.is_optional, ..self.target.clone() }.into()),
        })
    }
}

fn converter(config: &Config) -> Result<PartTransform> {
    let pattern = config.get("format").map(Pattern::new).transpose()?;
    let target = match &*config.text("target.type").to_lowercase() {
        "string" if pattern.is_none() => return Err(Error::task("target.type=string needs `format`")),
        "string" => Schema::new(Kind::String),
        "date" => Schema::logical(Kind::Int32, DATE),
        "time" => Schema::logical(Kind::Int32, TIME),
        "timestamp" => Schema::logical(Kind::Int64, TIMESTAMP),
        _ => Schema::new(Kind::Int64),
    };
    let units = [("seconds", 1_000_000_000), ("microseconds", 1_000), ("nanoseconds", 1)];
    let unit =
        units.iter().find(|(name, _)| config.is("unix.precision", name)).map_or(1_000_000, |(_, unit)| *unit);
    let conversion = Conversion { target, pattern, unit };
    let Some(field) = config.get("field").map(str::to_owned) else {
        return Ok(Box::new(move |data, _| conversion.apply(&data)));
    };
    editing(config, move |object, _| {
        for (_, data) in object.fields.iter_mut().filter(|(name, _)| **name == *field) {
            *data = conversion.apply(data).map_err(|e| e.within(format_args!("field '{field}'")))?;
        }
        Ok(())
    })
}

pub(super) fn register(plugins: &mut Plugins) {
    let text = |name, documentation| Setting::new(name, Type::String, documentation);
    let settings = vec![
        text("field", "The field with the time. Without it, the whole is converted."),
        Setting::choice("target.type", &["string", "unix", "Date", "Time", "Timestamp"], "The new type.")
            .required(),
        text("format", "The pattern of a time in text, such as `yyyy-MM-dd HH:mm:ss`."),
        Setting::choice(
            "unix.precision",
            &["milliseconds", "seconds", "microseconds", "nanoseconds"],
            "The unit of a plain number.",
        ),
        null_setting(),
    ];
    add_for_parts(plugins, "TimestampConverter", settings, converter);
    let settings = vec![
        text("topic.format", "The new name of the topic.").default("${topic}-${timestamp}"),
        text("timestamp.format", "The pattern of `${timestamp}`.").default("yyyyMMdd"),
    ];
    plugins.add_transform(&class("TimestampRouter"), settings, |config| {
        let (format, pattern) =
            (config.text("topic.format").to_owned(), Pattern::new(config.text("timestamp.format"))?);
        Ok(Box::new(move |mut record| {
            let time = pattern
                .format(record.timestamp.ok_or_else(|| Error::record("the record has no timestamp"))?)?;
            record.topic = format.replace("${timestamp}", &time).replace("${topic}", &record.topic).into();
            Ok(Some(record))
        }))
    });
}
