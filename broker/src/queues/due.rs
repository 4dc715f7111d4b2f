//! Reads the due times of records from their delay header.

use ottla_core::{
    record::{BatchView, batch::records, retain::plain},
    share::partition::INVALID_DUE_TIME,
    types::{Offset, Timestamp},
};

/// The end of the year 9999. A larger number is probably in microseconds.
const DUE_MAX_MS: i64 = 253_402_300_799_999;
/// As milliseconds, these numbers are before 1974. They are probably durations, or times in seconds.
const MISTAKEN: std::ops::Range<i64> = 1..100_000_000_000;
const YEAR_MS: i64 = 365 * 86_400_000;
const VALUE_MAX_BYTES: usize = 64;

/// The records with an unusable due time that a queue has come across since its load.
#[derive(Default)]
pub(super) struct DueCounts {
    pub(super) invalid: u64,
    pub(super) beyond_retention: u64,
}

/// The search of one acquisition.
pub(super) struct DueTimes<'a> {
    header: &'a str,
    now: Timestamp,
    retention_ms: Option<i64>,
    /// The uncompressed bytes that were searched.
    pub(super) searched_bytes: usize,
    /// The records whose header holds no time. A batch that cannot be decompressed counts as its last record.
    pub(super) invalid: Vec<Offset>,
    /// The records that retention may delete before they are due.
    pub(super) beyond_retention: Vec<Offset>,
}

impl<'a> DueTimes<'a> {
    pub(super) fn new(header: &'a str, now: Timestamp, retention_ms: Option<i64>) -> DueTimes<'a> {
        DueTimes {
            header,
            now,
            retention_ms,
            searched_bytes: 0,
            invalid: Vec::new(),
            beyond_retention: Vec::new(),
        }
    }

    /// Returns the records of a batch that are not due yet, or have no valid time.
    pub(super) fn of(&mut self, batch: &BatchView<'_>) -> Vec<(Offset, Timestamp)> {
        let mut waiting = Vec::new();
        let Ok(plain) = plain(batch) else {
            // The attempt may have cost as much as the largest batch.
            self.searched_bytes = usize::MAX;
            self.invalid.push(batch.last_offset());
            return waiting;
        };
        self.searched_bytes = self.searched_bytes.saturating_add(plain.len());
        let expiry = self.retention_ms.map_or(i64::MAX, |ms| batch.max_timestamp().max(0).saturating_add(ms));
        let mut next = batch.base_offset();
        for record in records(&plain) {
            let offset = batch.base_offset() + record.offset_delta;
            // The offsets inside a compressed batch may never have been validated.
            if offset < next || batch.last_offset() < offset {
                continue;
            }
            next = offset + 1;
            let named = record.headers().filter(|(name, _)| *name == self.header.as_bytes());
            let Some((_, value)) = named.last() else { continue };
            match value.and_then(parse) {
                Some(due) if self.now < due => {
                    waiting.push((offset, due));
                    self.beyond_retention.extend((expiry < due.0).then_some(offset));
                }
                Some(_) => {}
                None => {
                    waiting.push((offset, INVALID_DUE_TIME));
                    self.invalid.push(offset);
                }
            }
        }
        waiting
    }
}

/// Reads decimal milliseconds since 1970, or a time in RFC 3339.
fn parse(value: &[u8]) -> Option<Timestamp> {
    let text = str::from_utf8(value).ok().filter(|text| text.len() <= VALUE_MAX_BYTES)?;
    let ms = if value.iter().all(u8::is_ascii_digit) {
        text.parse::<i64>().ok().filter(|number| !MISTAKEN.contains(number))?
    } else if let Some(rest) = text.strip_prefix("9999-") {
        // The library's last time is a day before the usual way to write "never".
        (format!("9998-{rest}").parse::<jiff::Timestamp>().ok()?.as_millisecond() + YEAR_MS).min(DUE_MAX_MS)
    } else {
        text.parse::<jiff::Timestamp>().ok()?.as_millisecond()
    };
    (ms <= DUE_MAX_MS).then_some(Timestamp(ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_due_time_is_in_milliseconds_or_has_a_time_zone() {
        for text in ["1798761599500", "2026-12-31T23:59:59.5Z", "2027-01-01T01:59:59.500+02:00"] {
            assert_eq!(parse(text.as_bytes()), Some(Timestamp(1_798_761_599_500)), "{text}");
        }
        for text in [
            "",
            "-5",
            "1.5",
            "1798761599",
            "tomorrow",
            "2026-12-31",
            "2026-12-31T23:59:59",
            "1798761599500000",
        ] {
            assert_eq!(parse(text.as_bytes()), None, "{text}");
        }
        assert_eq!(parse(b"9999-12-31T23:59:59.999Z"), Some(Timestamp(DUE_MAX_MS)));
        assert_eq!(parse(&1_798_761_599_500i64.to_be_bytes()), None);
    }
}
