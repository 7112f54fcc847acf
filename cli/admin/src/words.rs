//! Counts and durations in words, for the messages of destructive commands.

/// `1 message`, `2 messages`.
pub(crate) fn count(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

/// `6 minutes`, `1 day and 12 hours`. Units are spelled out, since `m` can be taken for months.
pub(crate) fn duration(ms: u64) -> String {
    let (mut rest, mut parts) = (ms / 1_000, Vec::new());
    for (seconds, unit) in [(86_400, "day"), (3_600, "hour"), (60, "minute"), (1, "second")] {
        if rest >= seconds {
            parts.push(count(rest / seconds, unit));
            rest %= seconds;
        }
    }
    match parts.split_last() {
        None => count(0, "second"),
        Some((only, [])) => only.clone(),
        Some((last, others)) => format!("{} and {last}", others.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_name_their_units() {
        let words = [360, 129_600, 3_661, 0].map(|seconds| duration(seconds * 1_000));
        assert_eq!(words, ["6 minutes", "1 day and 12 hours", "1 hour, 1 minute and 1 second", "0 seconds"]);
    }
}
