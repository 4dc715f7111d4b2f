//! Times as people write them, converted to milliseconds since 1970.

use std::ops::Range;

use jiff::{
    Span, SpanRelativeTo, Timestamp, ZonedDateTime,
    civil::DateTime,
    fmt::{rfc2822, strtime},
    tz::TimeZone,
};

use crate::shown;

/// From 1973 to 2286. A number outside is more likely seconds, nanoseconds or a date without dashes.
const PLAUSIBLE_MS: Range<i64> = 100_000_000_000..10_000_000_000_000;

/// How the timestamps of an input are written. By default: ISO 8601, RFC 2822 or milliseconds, in UTC unless they say otherwise.
#[derive(Clone, Debug, Default)]
pub struct TimeFormat {
    pattern: Option<String>,
    zone: Option<TimeZone>,
}

impl TimeFormat {
    /// `pattern` is `s`, `ms`, `us`, `ns` or a pattern of strptime. `zone` is the IANA zone of times that have no offset.
    ///
    /// # Errors
    /// The zone is unknown.
    pub fn new(pattern: Option<&str>, zone: Option<&str>) -> Result<TimeFormat, String> {
        let find = |name| {
            TimeZone::get(name)
                .map_err(|_| format!("--time-zone {name} is unknown: use a name such as Europe/Zurich"))
        };
        Ok(TimeFormat { pattern: pattern.map(str::to_owned), zone: zone.map(find).transpose()? })
    }

    pub(crate) fn parse(&self, text: &str) -> Result<i64, String> {
        let text = text.trim();
        if text.is_empty() {
            return Err("the timestamp is empty: fill it in, or leave out --timestamp-field".into());
        }
        let number = || text.parse::<i64>().ok();
        let found = match self.pattern.as_deref() {
            Some("s") => text.parse::<f64>().ok().filter(|s| s.is_finite()).map(|s| (s * 1e3).round() as i64),
            Some("ms") => number(),
            Some("us") => number().map(|us| us / 1_000),
            Some("ns") => number().map(|ns| ns / 1_000_000),
            Some(pattern) => strtime::parse(pattern, text).ok().and_then(|parts| {
                if parts.offset().is_none() && parts.iana_time_zone().is_some() {
                    return Some(parts.to_zoned_datetime().ok()?.timestamp().as_millisecond());
                }
                parts
                    .to_timestamp()
                    .map(Timestamp::as_millisecond)
                    .ok()
                    .or_else(|| self.in_zone(parts.to_datetime().ok()?))
            }),
            None => number().map_or_else(|| self.date(text), |ms| PLAUSIBLE_MS.contains(&ms).then_some(ms)),
        };
        found.filter(|ms| (0..PLAUSIBLE_MS.end).contains(ms)).ok_or_else(|| {
            format!(
                "{} is not an unambiguous time after 1970: say how it is written with --timestamp-format (s, ms, us, ns, or a \
                 pattern such as '%d/%m/%Y %H:%M')",
                shown(text.as_bytes())
            )
        })
    }

    fn date(&self, text: &str) -> Option<i64> {
        let zoned = text.parse::<Timestamp>().ok().or_else(|| {
            // Databases write a space before the offset.
            let (time, zone) = text.rsplit_once(' ')?;
            format!("{time}{}", if zone == "UTC" { "Z" } else { zone }).parse().ok()
        });
        let zoned = zoned.or_else(|| Some(rfc2822::parse(text).ok()?.timestamp()));
        let zoned = zoned.or_else(|| Some(text.parse::<ZonedDateTime>().ok()?.timestamp()));
        // A `DateTime` parses with an offset or a zone's name, and ignores them.
        if zoned.is_some() || text.contains('[') {
            return zoned.map(Timestamp::as_millisecond);
        }
        let dashed = text.replace('/', "-");
        match dashed.parse::<Timestamp>() {
            Ok(time) => Some(time.as_millisecond()),
            Err(_) => self.in_zone(dashed.parse().ok()?),
        }
    }

    fn in_zone(&self, time: DateTime) -> Option<i64> {
        Some(self.zone.clone().unwrap_or(TimeZone::UTC).to_timestamp(time).ok()?.as_millisecond())
    }
}

/// Reads a time on a command line: a date, `now`, an offset from now such as `-1h`, or milliseconds.
///
/// # Errors
/// The text is none of these, or an implausible number.
pub fn parse_argument(text: &str, now_ms: i64) -> Result<i64, String> {
    const FORMS: &str = "use a date such as 2026-12-28 or 2026-12-28T14:30+01:00, an offset such as -1h, or milliseconds since 1970";
    if let Ok(number) = text.parse::<i64>() {
        return match number {
            _ if number == 0 || PLAUSIBLE_MS.contains(&number) => Ok(number),
            ..0 => Err(format!("{text} has no unit: {FORMS}")),
            1_000_000_000..10_000_000_000 => Err(format!("{text} is in 1970: give milliseconds, {text}000")),
            _ => Err(format!("{text} is not a plausible time: {FORMS}. If you do mean it, write {text}ms")),
        };
    }
    let found = if text == "now" {
        Some(now_ms)
    } else if text.starts_with(['-', '+']) {
        let offset =
            text.parse::<Span>().and_then(|span| span.to_duration(SpanRelativeTo::days_are_24_hours()));
        offset.ok().map(|offset| now_ms.saturating_add(offset.as_millis() as i64).max(0))
    } else {
        text.strip_suffix("ms").map_or_else(|| TimeFormat::default().date(text), |ms| ms.parse().ok())
    };
    found
        .filter(|ms| 0 <= *ms)
        .ok_or_else(|| format!("{} is not a time after 1970: {FORMS}", shown(text.as_bytes())))
}

/// Writes a time in RFC 3339, in UTC; a record without a timestamp gets `-`.
pub fn display(ms: i64) -> String {
    Timestamp::from_millisecond(ms).ok().filter(|_| 0 <= ms).map_or("-".into(), |time| format!("{time:.3}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const NEW_YEAR: i64 = 1_767_225_600_000;

    #[test]
    fn arguments_are_dates_offsets_or_plausible_numbers() {
        for text in
            ["2026-01-01", "2026-01-01 00:00", "2026-01-01T01:00+01:00", "-1d", "-23h60m", "1767225600000"]
        {
            assert_eq!(parse_argument(text, NEW_YEAR + 86_400_000), Ok(NEW_YEAR), "{text}");
        }
        assert_eq!(parse_argument("5ms", NEW_YEAR), Ok(5));
        for text in [
            "20261229",
            "1767225600",
            "1767225600000000000",
            "-3",
            "-3600000",
            "01/02/2026",
            "1960-01-01",
            "",
        ] {
            assert!(parse_argument(text, NEW_YEAR).is_err(), "{text}");
        }
    }

    #[test]
    fn a_zone_is_applied_or_refused() {
        for text in ["2026-01-01T01:00[+01:00]", "2026/01/01 01:00+01:00"] {
            assert_eq!(parse_argument(text, 0), Ok(NEW_YEAR), "{text}");
        }
        assert!(parse_argument("2026-01-01T01:00[Nowhere/Town]", 0).is_err());
        // A machine without a zone database refuses the name.
        let named = parse_argument("2026-01-01T01:00[Europe/Berlin]", 0);
        assert_eq!(named.ok(), TimeZone::get("Europe/Berlin").ok().map(|_| NEW_YEAR));
    }

    #[test]
    fn an_ambiguous_field_needs_its_format() {
        for (pattern, text) in
            [("s", "1767225600.0"), ("ns", "1767225600000000000"), ("%d/%m/%Y", "01/01/2026")]
        {
            assert!(TimeFormat::default().parse(text).unwrap_err().contains("--timestamp-format"), "{text}");
            assert_eq!(TimeFormat::new(Some(pattern), None).unwrap().parse(text), Ok(NEW_YEAR));
        }
    }
}
