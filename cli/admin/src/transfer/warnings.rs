//! Collects what an import assumed, changed or left out of one input. Repeats are counted, so memory stays bounded.

use serde::Serialize;

/// Different messages that are kept per reason.
const MESSAGES_PER_REASON: usize = 10;
const FURTHER: &str = "further cases like those above";

/// The stable reason of a warning.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub(super) enum Caveat {
    /// The input may lack lines.
    Incomplete,
    /// A date or a time zone is derived, or a time is improbable.
    Time,
    /// A user or a participant is derived or renamed.
    Users,
    /// Content is imported in another form.
    Changed,
    /// A message is imported without its file.
    Attachment,
    /// Content is not imported.
    LeftOut,
    /// The app's retention will remove imported events.
    Retention,
}

/// One message, and how often it applies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(super) struct Warning {
    pub(super) reason: Caveat,
    pub(super) message: String,
    pub(super) count: u64,
    /// Where it applied first; empty: to the whole input.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub(super) first: String,
}

/// The warnings of one input, and the place that is being read.
#[derive(Debug, Default)]
pub(super) struct Warnings {
    /// The file within an archive; empty otherwise.
    pub(super) part: String,
    /// 0: no line in particular.
    pub(super) line: u64,
    found: Vec<Warning>,
}

impl Warnings {
    /// Records a warning for the current place.
    pub(super) fn add(&mut self, reason: Caveat, message: &str) {
        let same_reason = || self.found.iter().filter(|known| known.reason == reason);
        let has_room = same_reason().count() < MESSAGES_PER_REASON;
        let message = if has_room || same_reason().any(|known| known.message == message) { message } else { FURTHER };
        if let Some(known) = self.found.iter_mut().find(|known| known.reason == reason && known.message == message) {
            known.count += 1;
            return;
        }
        let first = match (self.part.as_str(), self.line) {
            (part, 0) => part.to_owned(),
            ("", line) => format!("line {line}"),
            (part, line) => format!("{part}, line {line}"),
        };
        self.found.push(Warning { reason, message: message.to_owned(), count: 1, first });
    }

    /// Records a warning about the whole of the current file.
    pub(super) fn add_general(&mut self, reason: Caveat, message: &str) {
        let line = std::mem::take(&mut self.line);
        self.add(reason, message);
        self.line = line;
    }

    /// Drops the warnings so far that have this reason.
    pub(super) fn dismiss(&mut self, reason: Caveat) {
        self.found.retain(|warning| warning.reason != reason);
    }

    /// All warnings, grouped by reason.
    pub(super) fn finish(mut self) -> Vec<Warning> {
        self.found.sort_by_key(|warning| warning.reason);
        self.found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeats_are_counted_and_messages_are_bounded() {
        let mut warnings = Warnings::default();
        for line in 1..=100 {
            warnings.line = line;
            warnings.add(Caveat::LeftOut, "empty");
            warnings.add(Caveat::Users, &format!("user {line}"));
        }
        let found = warnings.finish();
        let counts: Vec<_> = found.iter().map(|it| (it.message.as_str(), it.count, it.first.as_str())).collect();
        assert_eq!(counts[9..], [("user 10", 1, "line 10"), (FURTHER, 90, "line 11"), ("empty", 100, "line 1")]);
    }
}
