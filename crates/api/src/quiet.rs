//! Quiet hours in a device's time zone. They follow its wall clock, so a night with a change of summer time is an hour
//! shorter or longer.

use jiff::{Timestamp, tz::TimeZone};
use stentor_proto::{
    reason::Reason,
    text::quoted,
    v1::{QuietHours, Refusal},
};

/// Accepts an IANA name, or an empty one for UTC.
pub(crate) fn check_time_zone(name: &str) -> Result<(), Refusal> {
    match name.is_empty() || name.len() <= 64 && TimeZone::get(name).is_ok() {
        true => Ok(()),
        false => Err(Reason::BadTime.invalid("timeZone", quoted(name), "an IANA name such as Europe/Berlin")),
    }
}

/// Whether the wall clock in this zone is within the hours. An unknown zone counts as UTC.
pub fn is_quiet(hours: QuietHours, time_zone: &str, now_ms: u64) -> bool {
    let Some(now) = i64::try_from(now_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok()) else {
        return false;
    };
    let local = TimeZone::get(time_zone).unwrap_or(TimeZone::UTC).to_datetime(now);
    let minute = u32::from(local.hour().unsigned_abs()) * 60 + u32::from(local.minute().unsigned_abs());
    let QuietHours { start_minute: start, end_minute: end } = hours;
    if start <= end { (start..end).contains(&minute) } else { !(end..start).contains(&minute) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NIGHT: (u32, u32) = (22 * 60, 7 * 60);

    /// The first quiet minute of the 24 hours from `from` in UTC, and the number of quiet minutes.
    fn quiet((start_minute, end_minute): (u32, u32), zone: &str, from: &str) -> (String, usize) {
        let from = from.parse::<Timestamp>().unwrap().as_millisecond();
        let minutes = (0..1_440).map(|minute| from + minute * 60_000);
        let all: Vec<_> =
            minutes.filter(|&ms| is_quiet(QuietHours { start_minute, end_minute }, zone, ms as u64)).collect();
        (all.first().map(|&ms| Timestamp::from_millisecond(ms).unwrap().to_string()).unwrap_or_default(), all.len())
    }

    #[test]
    fn a_night_spans_midnight_and_follows_both_changes_of_summer_time() {
        for (zone, from, first, hours) in [
            ("Europe/Berlin", "2026-03-27T12:00Z", "2026-03-27T21:00:00Z", 9),
            ("Europe/Berlin", "2026-03-28T12:00Z", "2026-03-28T21:00:00Z", 8),
            ("Europe/Berlin", "2026-03-29T12:00Z", "2026-03-29T20:00:00Z", 9),
            ("Europe/Berlin", "2026-10-24T12:00Z", "2026-10-24T20:00:00Z", 10),
            ("America/New_York", "2026-03-07T18:00Z", "2026-03-08T03:00:00Z", 8),
            ("Asia/Kathmandu", "2026-03-28T12:00Z", "2026-03-28T16:15:00Z", 9),
            ("", "2026-03-28T12:00Z", "2026-03-28T22:00:00Z", 9),
        ] {
            assert_eq!(quiet(NIGHT, zone, from), (first.to_owned(), hours * 60), "{zone} {from}");
        }
    }

    #[test]
    fn an_hour_that_is_skipped_is_never_quiet_and_one_that_repeats_is_twice() {
        assert_eq!(quiet((120, 180), "Europe/Berlin", "2026-03-28T12:00Z").1, 0);
        assert_eq!(quiet((120, 180), "Europe/Berlin", "2026-10-24T12:00Z").1, 120);
        assert_eq!(quiet((300, 300), "Europe/Berlin", "2026-10-24T12:00Z").1, 0);
    }

    #[test]
    fn only_known_zones_are_accepted() {
        assert!(["", "UTC", "Asia/Shanghai", "Asia/Calcutta"].into_iter().all(|name| check_time_zone(name).is_ok()));
        assert!(["Mars/Olympus", "+02:00", " "].into_iter().all(|name| check_time_zone(name).is_err()));
    }
}
