//! Parses durations in options, such as `30m`.

use std::time::{Duration, UNIX_EPOCH};

const YEAR: Duration = Duration::from_secs(366 * 24 * 3_600);

/// Whole seconds only: tokens and slow mode have no finer unit. A bare number is refused, even `0`.
fn any(text: &str) -> Option<Duration> {
    let time = humantime::parse_duration(text.strip_prefix('+').unwrap_or(text)).ok()?;
    (time.subsec_nanos() == 0 && text.ends_with(char::is_alphabetic)).then_some(time)
}

/// From a second to a year.
pub fn duration(text: &str) -> Result<Duration, String> {
    let time = any(text).filter(|&time| !time.is_zero() && time <= YEAR);
    time.ok_or_else(|| "it is a number with s, m, h or d behind it, a year at most".into())
}

/// The same, or `0s`.
pub fn duration_or_none(text: &str) -> Result<Duration, String> {
    if text == "0s" { Ok(Duration::ZERO) } else { duration(text) }
}

/// From nothing to 100 years.
pub fn retention(text: &str) -> Result<Duration, String> {
    let time = any(text).filter(|&time| time <= 100 * YEAR);
    time.ok_or_else(|| "it is a number with s, m, h or d behind it, 100 years at most".into())
}

/// A point in time in UTC, as milliseconds since 1970.
pub fn timestamp(text: &str) -> Result<u64, String> {
    let since = humantime::parse_rfc3339_weak(text).ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    since.map(|since| since.as_millis() as u64).ok_or_else(|| "expected a time such as 2030-01-31T09:00:00Z".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn released_spellings_keep_their_meaning() {
        for (text, seconds) in
            [("1s", 1), ("090s", 90), ("+5s", 5), ("30m", 1_800), ("8h", 28_800), ("366d", 31_622_400)]
        {
            assert_eq!(duration(text), Ok(Duration::from_secs(seconds)), "{text}");
        }
        assert_eq!([duration_or_none("0s"), retention("0d")], [Ok(Duration::ZERO), Ok(Duration::ZERO)]);
        assert_eq!(retention("36600d"), Ok(100 * YEAR));
    }

    #[test]
    fn units_can_be_combined_within_the_limits() {
        assert_eq!(duration("1h30m"), duration("90m"));
        for text in ["", "s", "30", "0s", "-1s", "500ms", "1.5s", "367d", "18446744073709551615d"] {
            assert!(duration(text).is_err(), "{text}");
        }
        assert!(retention("0").is_err() && retention("36601d").is_err());
    }
}
