//! Parses the values of command-line options. Each scenario's settings are its options, and their doc comments its help.

use std::ops::RangeBounds;

use clap::builder::RangedI64ValueParser;

use crate::body::BodySize;

/// A whole number within a range.
pub(crate) fn count(range: impl RangeBounds<i64>) -> RangedI64ValueParser<usize> {
    RangedI64ValueParser::new().range(range)
}

/// A whole number from 1 to 100 million, where `k` and `M` stand for thousands and millions.
pub(crate) fn amount(text: &str) -> Result<usize, String> {
    let unit = [("k", 1e3), ("M", 1e6)].into_iter().find_map(|(unit, factor)| Some((text.strip_suffix(unit)?, factor)));
    let (digits, factor) = unit.unwrap_or((text, 1.0));
    let number = digits.parse::<f64>().ok().map(|number| number * factor).filter(|number| (1.0..=1e8).contains(number));
    number.map(|number| number as usize).ok_or_else(|| "a number from 1 to 100M, such as 500, 50k or 1M".into())
}

pub(crate) fn size(text: &str) -> Result<BodySize, String> {
    if text == "real" {
        return Ok(BodySize::Real);
    }
    match text.parse() {
        Ok(bytes @ 1..=61_440) => Ok(BodySize::Bytes(bytes)),
        _ => Err("`real`, or 1 to 61440 bytes".into()),
    }
}

/// A number from 0 to the seconds of a day.
pub fn seconds(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(number) if (0.0..=86_400.0).contains(&number) => Ok(number),
        _ => Err("a number from 0 to 86400".into()),
    }
}

/// Units per second.
pub fn rate(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(number) if number > 0.0 && number <= 1e8 => Ok(number),
        _ => Err("a number above 0".into()),
    }
}
