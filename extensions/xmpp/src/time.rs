//! The times of XEP-0082. They are computed as civil times in UTC, because `jiff::Timestamp` ends before the last day of the
//! year 9999, which clients name as an open end.

use jiff::{
    SignedDuration,
    civil::{DateTime, datetime},
    fmt::temporal::Pieces,
};

const EPOCH: DateTime = datetime(1970, 1, 1, 0, 0, 0, 0);

/// A time with its offset, in ms since 1970. An earlier one is 0.
pub(crate) fn parse_ms(text: &str) -> Option<u64> {
    let pieces = Pieces::parse(text).ok()?;
    let local_ms = pieces.date().to_datetime(pieces.time()?).duration_since(EPOCH).as_millis();
    let offset_ms = i128::from(pieces.to_numeric_offset()?.seconds()) * 1_000;
    Some(u64::try_from(local_ms - offset_ms).unwrap_or_default())
}

/// A time in UTC. It ends with the year 9999, since a year has four digits and an import can declare any time.
pub(crate) fn utc(ms: u64) -> DateTime {
    EPOCH.checked_add(SignedDuration::from_millis(ms.try_into().unwrap_or(i64::MAX))).unwrap_or(DateTime::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_needs_its_offset_and_can_have_any_year() {
        for (text, ms) in [
            ("1970-01-01T01:00:01.5+01:00", Some(1_500)),
            ("0001-01-01T00:00:00Z", Some(0)),
            ("9999-12-31T23:59:59Z", Some(253_402_300_799_000)),
            ("2026-01-31T12:00:00", None),
            ("2026-01-31", None),
        ] {
            assert_eq!(parse_ms(text), ms, "{text}");
        }
    }
}
