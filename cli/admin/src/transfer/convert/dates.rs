//! Derives the order of day, month and year from all dates of a file. Where they do not decide it, the operator must.

use jiff::civil::Date;

use super::moment::Written;
use crate::transfer::args::DateOrder;

const ORDERS: [DateOrder; 3] = [DateOrder::Dmy, DateOrder::Mdy, DateOrder::Ymd];

/// The dates as one order reads them.
#[derive(Debug, Default, Clone, Copy)]
struct Reading {
    /// The first line whose date does not exist in this order.
    impossible: Option<u64>,
    steps_back: u64,
    last: Option<Date>,
}

#[derive(Debug, Default)]
pub(super) struct Dates {
    readings: [Reading; 3],
    /// The first line and date that have more than one meaning.
    example: Option<(u64, Written)>,
    /// Day and month differ somewhere.
    is_order_relevant: bool,
}

impl Dates {
    pub(super) fn add(&mut self, line: u64, written: &Written) {
        if !written.needs_order() {
            return;
        }
        let dates = ORDERS.map(|order| written.date(order));
        for (reading, date) in self.readings.iter_mut().zip(dates) {
            reading.impossible = reading.impossible.or(date.is_none().then_some(line));
            reading.steps_back += u64::from(date < reading.last);
            reading.last = date;
        }
        let differs = dates[0] != dates[1];
        if self.example.is_none() || differs && !self.is_order_relevant {
            self.example = Some((line, *written));
        }
        self.is_order_relevant |= differs;
    }

    /// The order, with a warning unless it is the only one that is possible.
    pub(super) fn order(&self) -> Result<(DateOrder, Option<String>), String> {
        let Some((line, example)) = &self.example else { return Ok((DateOrder::Dmy, None)) };
        let mut possible: Vec<_> = ORDERS.into_iter().zip(self.readings).collect();
        possible.retain(|(order, it)| it.impossible.is_none() && (self.is_order_relevant || *order != DateOrder::Mdy));
        let fewest = possible.iter().map(|(_, reading)| reading.steps_back).min();
        let best: Vec<_> = possible.iter().filter(|(_, it)| Some(it.steps_back) == fewest).map(|it| it.0).collect();
        let meaning = |order| example.date(order).unwrap_or_default();
        let order = match best[..] {
            [] => {
                let [day_first, month_first, _] = self.readings.map(|reading| reading.impossible.unwrap_or(*line));
                return Err(format!(
                    "the date of line {day_first} cannot begin with the day, and that of line {month_first} not with \
                     the month; correct them, or give --date-order"
                ));
            }
            // No region writes the month first with points.
            [DateOrder::Dmy, DateOrder::Mdy, ..] if !example.has_points() => {
                return Err(format!(
                    "the date of line {line} is {} or {}, and no other line decides it; give --date-order dmy or mdy",
                    meaning(DateOrder::Dmy),
                    meaning(DateOrder::Mdy)
                ));
            }
            [order, ..] => order,
        };
        let name = match order {
            DateOrder::Dmy => "day, month, year",
            DateOrder::Mdy => "month, day, year",
            DateOrder::Ymd => "year, month, day",
        };
        let warning =
            format!("dates are read as {name}, so line {line} is {}; --date-order changes this", meaning(order));
        Ok((order, (possible.len() > 1).then_some(warning)))
    }
}

#[cfg(test)]
mod tests {
    use super::{super::moment::read, *};

    fn order(dates: &str) -> Result<(DateOrder, bool), String> {
        let mut found = Dates::default();
        dates.split(' ').zip(1..).for_each(|(date, line)| found.add(line, &read(date.as_bytes())));
        found.order().map(|(order, warning)| (order, warning.is_some()))
    }

    #[test]
    fn the_order_is_proven_or_derived_with_a_warning() {
        for (dates, expected, is_derived) in [
            ("01/02/2006 13/02/2006", DateOrder::Dmy, false),
            ("01/02/2006 01/13/2006", DateOrder::Mdy, false),
            ("01/01/2006 02/02/2006", DateOrder::Dmy, false),
            ("2006-01-02", DateOrder::Dmy, false),
            ("03/04/2023 05/04/2023 01/05/2023", DateOrder::Dmy, true),
            ("04/03/2023 04/05/2023 05/01/2023", DateOrder::Mdy, true),
            ("01.02.2006", DateOrder::Dmy, true),
            ("13/01/06", DateOrder::Dmy, true),
            ("23/11/30 23/12/01", DateOrder::Ymd, true),
        ] {
            assert_eq!(order(dates), Ok((expected, is_derived)), "{dates}");
        }
    }

    #[test]
    fn ambiguous_and_contradictory_dates_need_the_option() {
        let ambiguous = order("01/01/2023 03/04/2023 03/05/2023").unwrap_err();
        assert!(ambiguous.contains("line 2 is 2023-04-03 or 2023-03-04"), "{ambiguous}");
        let mixed = order("13/01/2023 01/14/2023").unwrap_err();
        assert!(mixed.contains("line 2 cannot begin with the day, and that of line 1 not"), "{mixed}");
    }
}
