//! Checks that the times of a file are milliseconds. A time in another unit is a valid number, and would be imported.

use stentor_cli_core::{event_line::moment, unix_time};
use stentor_proto::v1::EventHeader;

use super::warnings::{Caveat, Warnings};

/// As seconds, these two are 1973 and 5138. As milliseconds, they are 1970 and 1973.
const MIN_SECONDS: u64 = 100_000_000;
const MIN_MILLIS: u64 = 100_000_000_000;
/// The year 2286. Microseconds since April 1970 are beyond it.
const MAX_MILLIS: u64 = 10_000_000_000_000;
/// Covers a wrong time zone.
const FUTURE_LEEWAY_MS: u64 = 24 * 3_600_000;

/// The checks of one file that go beyond its format.
#[derive(Debug)]
pub(super) struct Plausibility {
    /// A cluster wrote the file, so its times are what that cluster had, however odd.
    is_export: bool,
    now_ms: u64,
    pub(super) warnings: Warnings,
}

impl Plausibility {
    pub(super) fn new(is_export: bool) -> Self {
        Self { is_export, now_ms: unix_time().as_millis() as u64, warnings: Warnings::default() }
    }

    /// Refuses times in another unit, and warns of other improbable ones.
    pub(super) fn check_times(&mut self, event: &EventHeader) -> Result<(), String> {
        let times = [event.shown_ms(), event.stamp_ms];
        let wrong_unit = |&time: &u64| match time {
            MIN_SECONDS..MIN_MILLIS => Some((time, "seconds: multiply by 1,000")),
            MAX_MILLIS.. => Some((time, "microseconds: divide by 1,000")),
            _ => None,
        };
        if let Some((time, unit)) = times.iter().find_map(wrong_unit).filter(|_| !self.is_export) {
            return Err(format!(
                "times are milliseconds since 1970, so {time} is {}; it looks like {unit}",
                moment(time)
            ));
        }
        if times.iter().any(|&time| time < MIN_MILLIS) {
            self.warnings.add(Caveat::Time, "an event's time is before 1974");
        } else if times.iter().any(|&time| time > self.now_ms + FUTURE_LEEWAY_MS) {
            self.warnings.add(Caveat::Time, "an event's time is in the future");
        }
        Ok(())
    }
}
