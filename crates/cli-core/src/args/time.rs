//! Parses durations in options, such as `30m`.

use std::time::Duration;

const YEAR: Duration = Duration::from_secs(366 * 24 * 3_600);

fn any(text: &str) -> Option<Duration> {
    let (at, unit) = text.char_indices().next_back()?;
    let seconds = match unit {
        's' => 1,
        'm' => 60,
        'h' => 3_600,
        'd' => 24 * 3_600,
        _ => return None,
    };
    text[..at].parse::<u64>().ok()?.checked_mul(seconds).map(Duration::from_secs)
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
