//! Derives timestamps from chat logs, which often give only a time of day. Reading a file twice gives the same times.

use jiff::{
    SignedDuration,
    civil::{self, Date, DateTime, Time},
    fmt::{strtime, temporal::DateTimeParser},
    tz::TimeZone,
};

use crate::transfer::args::DateOrder;

/// What stands before a date on a line of its own.
const DAYS: [&[u8]; 5] =
    [b"--- Log opened ", b"--- Day changed ", b"**** BEGIN LOGGING AT ", b"Session Start: ", b"Session Time: "];
pub(super) const EPOCH: Date = civil::date(1970, 1, 1);
/// A date without a year that lies further back is in the next year.
const HALF_A_YEAR: SignedDuration = SignedDuration::from_hours(180 * 24);
/// A clock that goes back by more has passed midnight; by less, somebody has set it.
const HALF_A_DAY: SignedDuration = SignedDuration::from_hours(12);

/// What stands before a line, as far as it says something.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Written {
    clock: Option<Time>,
    /// In seconds to the east; none: that of this machine.
    zone: Option<i32>,
    year: Option<u32>,
    month: Option<u32>,
    day: Option<u32>,
    /// A date in three numbers, in the order in which they stand.
    numbers: Option<[u32; 3]>,
    /// Points between them, as only those write who begin with the day.
    has_points: bool,
}

/// Reads a time, with or without a date.
pub(super) fn read(text: &[u8]) -> Written {
    let text = String::from_utf8_lossy(text);
    let mut written = Written::default();
    for word in text.split([' ', '\t', '\u{a0}', '\u{202f}']) {
        // `2006-01-02T12:34`.
        let parts = word.split_once('T').filter(|(date, _)| date.ends_with(|c: char| c.is_ascii_digit()));
        let (first, second) = parts.unwrap_or((word, ""));
        for word in [first, second] {
            written.word(&word.trim_end_matches(',').to_ascii_lowercase());
        }
    }
    written
}

impl Written {
    /// A date in three numbers and a local time, which the caller has parsed.
    pub(super) fn of(numbers: [u32; 3], has_points: bool, clock: Option<Time>) -> Self {
        Self { numbers: Some(numbers), has_points, clock, ..Self::default() }
    }

    fn word(&mut self, word: &str) {
        if word.contains(':') {
            self.clock(word);
        } else if let Some(month) = ["%b", "%B"].into_iter().find_map(|form| strtime::parse(form, word).ok()?.month()) {
            self.month = month.try_into().ok();
        } else if matches!(word, "am" | "a.m." | "pm" | "p.m.") {
            self.half(word.starts_with('p'));
        } else if matches!(word, "utc" | "gmt" | "z" | "+0000") {
            self.zone = Some(0);
        } else {
            let numbers: Result<Vec<u32>, _> = word.split(['-', '/', '.']).map(str::parse).collect();
            match numbers.as_deref() {
                Ok(&[a, b, c]) => (self.numbers, self.has_points) = (Some([a, b, c]), word.contains('.')),
                Ok(&[year @ (32..)]) => self.year = Some(year),
                Ok(&[day]) => self.day = Some(day),
                // A day of the week.
                _ => {}
            }
        }
    }

    /// `12:34`, `12:34:56.789`, `12:34z`, `12:34+01:00`, `1:34pm`.
    fn clock(&mut self, word: &str) {
        let end = word.find(|c: char| !c.is_ascii_digit() && !":.,".contains(c)).unwrap_or(word.len());
        let (clock, behind) = word.split_at(end);
        let mut parts = clock.split([':', '.', ',']);
        let mut next = || parts.next().map_or(Some(0), |part| part.parse::<u32>().ok());
        let (Some(hour), Some(minute), Some(second)) = (next(), next(), next()) else { return };
        let fraction = format!("{:0<3.3}", parts.next().unwrap_or_default()).parse().unwrap_or_default();
        // Some count a leap second.
        self.clock = time_of(hour, minute, second.min(59), fraction);
        match behind.as_bytes() {
            [b'a' | b'p', ..] => self.half(behind.starts_with('p')),
            [b'z', ..] => self.zone = Some(0),
            [b'+' | b'-', ..] => {
                let zone =
                    DateTimeParser::new().parse_time_zone(behind.trim_end_matches(|c: char| !c.is_ascii_digit()));
                self.zone = zone.and_then(|zone| zone.to_fixed_offset()).ok().map(|offset| offset.seconds());
            }
            _ => {}
        }
    }

    /// Noon is 12 pm, and midnight 12 am.
    fn half(&mut self, is_second: bool) {
        let half = if is_second { HALF_A_DAY } else { SignedDuration::ZERO };
        self.clock = self.clock.map(|clock| {
            let first = if clock.hour() >= 12 { clock.wrapping_sub(HALF_A_DAY) } else { clock };
            first.wrapping_add(half)
        });
    }

    /// Whether its date has three numbers of which the first may be a day or a month.
    pub(super) fn needs_order(&self) -> bool {
        matches!(self.numbers, Some([..32, _, _]))
    }

    pub(super) fn has_points(&self) -> bool {
        self.has_points
    }

    pub(super) fn has_zone(&self) -> bool {
        self.zone.is_some()
    }

    pub(super) fn has_whole_date(&self) -> bool {
        self.numbers.is_some() || self.year.is_some()
    }

    pub(super) fn date(&self, order: DateOrder) -> Option<Date> {
        let (year, month, day) = match (self.numbers, order) {
            (None, _) => (self.year?, self.month?, self.day?),
            (Some([year @ (32..), month, day]), _)
            | (Some([year, month, day]), DateOrder::Ymd)
            | (Some([day, month, year]), DateOrder::Dmy)
            | (Some([month, day, year]), DateOrder::Mdy) => (year, month, day),
        };
        let year = match year {
            ..70 => 2_000 + year,
            70..100 => 1_900 + year,
            _ => year,
        };
        date_of(year, month, day)
    }
}

/// The day that a line without a time names, as some programs write it when one begins.
pub(super) fn day(line: &[u8]) -> Option<Date> {
    let rest = DAYS.iter().find_map(|known| line.strip_prefix(*known))?;
    read(rest.trim_ascii_end()).date(DateOrder::Dmy)
}

/// The day that a file's name has: `2006-01-02`, `chat_20060102`.
pub(super) fn day_in(name: &str) -> Option<Date> {
    let numbers: Vec<&str> = name.split(|c: char| !c.is_ascii_digit()).filter(|part| !part.is_empty()).collect();
    let date = |year: &str, month: &str, day: &str| {
        let date = date_of(year.parse().ok()?, month.parse().ok()?, day.parse().ok()?);
        date.filter(|date| date.year() > 1970)
    };
    let whole = |number: &&str| if number.len() == 8 { date(&number[..4], &number[4..6], &number[6..]) } else { None };
    let three = |three: &[&str]| match three {
        [year, month, day] if (year.len(), month.len(), day.len()) == (4, 2, 2) => date(year, month, day),
        _ => None,
    };
    numbers.windows(3).find_map(three).or_else(|| numbers.iter().find_map(whole))
}

/// Knows which day it is while a log is read.
#[derive(Debug, Clone)]
pub(super) struct Calendar {
    day: Date,
    order: DateOrder,
    last: Option<Time>,
    /// Midnights that only the clock has told of.
    pub(super) nights: u64,
}

impl Calendar {
    /// A log that begins on this day unless it says otherwise.
    pub(super) fn new(day: Date, order: DateOrder) -> Self {
        Self { day, order, last: None, nights: 0 }
    }

    /// A day begins.
    pub(super) fn turn_to(&mut self, day: Date) {
        (self.day, self.last) = (day, None);
    }

    /// The moment of the next line, in ms since 1970. `None`: no clock shows it.
    pub(super) fn at(&mut self, written: &Written) -> Option<u64> {
        let clock = written.clock?;
        let in_year = |year: i16| date_of(year.try_into().ok()?, written.month?, written.day?);
        if let Some(day) = written.date(self.order) {
            self.day = day;
        } else if let Some(this_year) = in_year(self.day.year()) {
            let is_next = self.day.duration_since(this_year) > HALF_A_YEAR;
            self.day = in_year(self.day.year() + 1).filter(|_| is_next).unwrap_or(this_year);
        } else if self.last.is_some_and(|last| last.duration_since(clock) > HALF_A_DAY) {
            self.day = self.day.tomorrow().unwrap_or(self.day);
            self.nights += 1;
        }
        self.last = Some(clock);
        let at = self.day.to_datetime(clock);
        let ms = match written.zone {
            Some(east) => utc(at) - i64::from(east) * 1_000,
            None => local(at),
        };
        Some(u64::try_from(ms).unwrap_or_default().max(1))
    }
}

/// A time of this machine's zone, in ms since 1970. An hour that the clocks leave out in spring is the next one, and one that
/// they repeat in autumn is the second. Another choice would make a repeated import differ from its first run.
pub(super) fn local(at: DateTime) -> i64 {
    TimeZone::system().to_ambiguous_timestamp(at).later().map_or_else(|_| utc(at), |at| at.as_millisecond())
}

fn utc(at: DateTime) -> i64 {
    at.duration_since(EPOCH.into()).as_millis() as i64
}

fn date_of(year: u32, month: u32, day: u32) -> Option<Date> {
    Date::new(year.try_into().ok()?, month.try_into().ok()?, day.try_into().ok()?).ok()
}

pub(super) fn time_of(hour: u32, minute: u32, second: u32, ms: u16) -> Option<Time> {
    Time::new(hour.try_into().ok()?, minute.try_into().ok()?, second.try_into().ok()?, i32::from(ms) * 1_000_000).ok()
}

#[cfg(test)]
mod tests {
    use jiff::civil::date;

    use super::*;

    /// As UTC, whatever the machine's zone.
    fn at(calendar: &mut Calendar, text: &str) -> String {
        let written = Written { zone: read(text.as_bytes()).zone.or(Some(0)), ..read(text.as_bytes()) };
        let ms = calendar.at(&written).unwrap();
        stentor_cli_core::timestamp(ms).unwrap().strftime("%Y-%m-%d %H:%M:%S%.3f").to_string()
    }

    #[test]
    fn times_are_read_as_programs_write_them() {
        for (text, expected) in [
            ("12:34", "2006-01-02 12:34:00.000"),
            ("1:34", "2006-01-02 01:34:00.000"),
            ("1:34:56 PM", "2006-01-02 13:34:56.000"),
            ("12:34am", "2006-01-02 00:34:00.000"),
            ("12:34 p.m.", "2006-01-02 12:34:00.000"),
            ("2007-03-04 12:34:56", "2007-03-04 12:34:56.000"),
            ("2007-03-04T12:34:56.5Z", "2007-03-04 12:34:56.500"),
            ("2007-03-04T12:34:56+01:00", "2007-03-04 11:34:56.000"),
            ("2007-03-04 12:34:56 UTC", "2007-03-04 12:34:56.000"),
            ("Mar 04 12:34:56", "2006-03-04 12:34:56.000"),
            ("4 March 2007 12:34", "2007-03-04 12:34:00.000"),
            ("Sun 4 Mar 2007 12:34", "2007-03-04 12:34:00.000"),
            ("04/03/07, 12:34", "2007-03-04 12:34:00.000"),
            ("04/03/98, 12:34", "1998-03-04 12:34:00.000"),
            ("04.03.07, 12:34:56", "2007-03-04 12:34:56.000"),
            ("4/3/07, 1:34\u{202f}PM", "2007-03-04 13:34:00.000"),
        ] {
            assert_eq!(at(&mut Calendar::new(date(2006, 1, 2), DateOrder::Dmy), text), expected, "{text}");
        }
        assert_eq!(
            at(&mut Calendar::new(date(2006, 1, 2), DateOrder::Mdy), "3/4/07, 1:34 PM"),
            "2007-03-04 13:34:00.000"
        );
        assert_eq!(Calendar::new(date(2006, 1, 2), DateOrder::Dmy).at(&read(b"25:00")), None);
    }

    #[test]
    fn times_that_cannot_be_are_no_more_than_a_clock() {
        for (text, expected) in [
            ("12:34+0199999999", "2006-01-02 12:34:00.000"),
            ("12:34+99", "2006-01-02 12:34:00.000"),
            ("31/12/262142 23:59", "2006-01-02 23:59:00.000"),
            ("12:34-0130", "2006-01-02 14:04:00.000"),
            ("12:34+01", "2006-01-02 11:34:00.000"),
        ] {
            let mut calendar = Calendar::new(date(2006, 1, 2), DateOrder::Dmy);
            assert_eq!(at(&mut calendar, text), expected, "{text}");
            assert!(at(&mut calendar, "00:01").ends_with("00:01:00.000"));
        }
    }

    #[test]
    fn a_clock_that_begins_anew_begins_a_day() {
        let mut calendar = Calendar::new(date(2006, 12, 30), DateOrder::Dmy);
        let mut day = |text: &str| at(&mut calendar, text)[..10].to_owned();
        let days = ["23:59", "00:01", "23:30", "22:59", "00:00", "Jan 03 10:00", "11:00"].map(&mut day);
        let expected = ["12-30", "12-31", "12-31", "12-31", "01-01", "01-03", "01-03"];
        let year = |day: &str| if day.starts_with("12") { 2006 } else { 2007 };
        assert_eq!(days, expected.map(|day| format!("{}-{day}", year(day))));
        assert_eq!(calendar.nights, 2);
        calendar.turn_to(date(2007, 2, 1));
        assert_eq!(at(&mut calendar, "00:10"), "2007-02-01 00:10:00.000");
    }

    #[test]
    fn days_are_found_where_no_line_has_them() {
        for line in [
            "--- Log opened Mon Jan 02 12:34:56 2006",
            "--- Day changed Mon Jan 02 2006\r",
            "**** BEGIN LOGGING AT Mon Jan  2 12:34:56 2006",
        ] {
            assert_eq!(day(line.as_bytes()), Some(date(2006, 1, 2)), "{line}");
        }
        assert_eq!(day(b"--- ann is away"), None);
        for name in ["2006-01-02_12", "#ubuntu.20060102", "room 7 2006.01.02"] {
            assert_eq!(day_in(name), Some(date(2006, 1, 2)), "{name}");
        }
        assert_eq!([day_in("talk"), day_in("2006-13-02"), day_in("room-12345678")], [None; 3]);
    }
}
