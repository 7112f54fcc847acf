//! The value of `erase_within`: a duration such as `"24h"`.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use stentor_control::scrub::MIN_WITHIN_MS;

const MAX: Duration = Duration::from_secs(365 * 24 * 3_600);

/// A deadline for removing deleted content from the files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Deadline(Duration);

impl Deadline {
    pub(crate) fn as_ms(self) -> u64 {
        self.0.as_millis() as u64
    }
}

impl TryFrom<String> for Deadline {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let allowed = Duration::from_millis(MIN_WITHIN_MS)..=MAX;
        let time = humantime::parse_duration(&text).ok().filter(|time| allowed.contains(time));
        time.map(Self).ok_or_else(|| format!("{text:?} is not a duration from 90s to 365d, such as \"10m\" or \"24h\""))
    }
}

impl From<Deadline> for String {
    fn from(deadline: Deadline) -> Self {
        humantime::format_duration(deadline.0).to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deadline_has_a_unit_and_bounds() {
        let parse = |text: &str| Deadline::try_from(text.to_owned());
        assert_eq!(parse("10m").map(Deadline::as_ms), Ok(600_000));
        assert_eq!(parse(&String::from(parse("36h").unwrap())), parse("36h"));
        for wrong in ["600", "", "89s", "2y", "soon"] {
            assert!(parse(wrong).unwrap_err().contains("from 90s to 365d"), "{wrong}");
        }
    }
}
