//! Parses the values of command-line options. Each scenario's settings are its options, and their doc comments its help.

use std::ops::RangeBounds;

use clap::builder::RangedI64ValueParser;

use crate::body::BodySize;

/// A whole number within a range.
pub(crate) fn count(range: impl RangeBounds<i64>) -> RangedI64ValueParser<usize> {
    RangedI64ValueParser::new().range(range)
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
