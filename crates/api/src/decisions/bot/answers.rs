//! The answers that bots stream in parts. A conversation's leader holds them in memory, so that a reader who has missed parts
//! catches up. After an election the bot sends its text again.

use std::collections::BTreeMap;

use stentor_proto::{ids::Seq, reason::Reason, v1::Refusal};

/// The content type of a part's signal.
pub const PART_TYPE: &str = "text/vnd.stentor.part";
/// The largest part. With its offset and the stream's id it fits a signal.
pub const PART_BYTES: usize = 16_000;
/// The most that one read returns.
const READ_BYTES: usize = 32_000;
/// An answer is held for this long after its last part.
const EXPIRY_MS: u64 = 30_000;
/// What the answers of one app may take in one shard.
const APP_BYTES: usize = 16 << 20;
/// What an answer is charged beside its text.
const ENTRY_BYTES: usize = 1_024;

/// An answer's conversation, bot and stream.
pub type Key = [String; 3];

/// The answers of one shard, by app.
#[derive(Debug, Default)]
pub struct Answers(BTreeMap<String, App>);

#[derive(Debug, Default)]
struct App {
    answers: BTreeMap<Key, Answer>,
    bytes: usize,
}

#[derive(Debug, Default)]
struct Answer {
    text: String,
    /// The conversation's last seq at the first part.
    head: Seq,
    appended_ms: u64,
}

impl Answer {
    fn bytes(&self) -> usize {
        ENTRY_BYTES + self.text.len()
    }

    /// The clock is the wall clock, which can go back.
    fn is_current(&self, now_ms: u64) -> bool {
        now_ms.abs_diff(self.appended_ms) < EXPIRY_MS
    }
}

/// The body of a part's signal.
pub fn signal_body(stream: &str, offset: u32, part: &str) -> String {
    format!("{offset} {stream}\n{part}")
}

/// A part of an answer.
#[derive(Debug, Clone, Copy)]
pub struct Part<'a> {
    /// The bytes before it.
    pub offset: usize,
    /// Its text.
    pub text: &'a str,
    /// The conversation's last seq.
    pub head: Seq,
}

impl Answers {
    /// Replaces what follows its offset with a part, unless that leaves a gap. Returns the length of the answer.
    ///
    /// # Errors
    /// `MALFORMED` for an offset inside a character, and `OVERLOADED`.
    pub fn append(&mut self, app: &str, key: Key, part: Part<'_>, now_ms: u64) -> Result<usize, Refusal> {
        let (app, offset) = (self.0.entry(app.into()).or_default(), part.offset);
        let held = app.answers.get(&key);
        let text = held.filter(|it| it.is_current(now_ms)).map_or("", |it| &it.text);
        if offset > text.len() {
            return Ok(text.len());
        }
        if !text.is_char_boundary(offset) {
            return Err(Reason::Malformed.invalid("offset", offset, "the start of a character"));
        }
        let bytes = app.bytes - held.map_or(0, Answer::bytes) + ENTRY_BYTES + offset + part.text.len();
        if bytes > APP_BYTES {
            return Err(Reason::Overloaded.with("the app has too many unfinished answers"));
        }
        let answer = app.answers.entry(key).or_default();
        answer.text.truncate(offset);
        answer.text.push_str(part.text);
        answer.text.shrink_to(2 * answer.text.len());
        (answer.appended_ms, app.bytes) = (now_ms, bytes);
        if offset == 0 {
            answer.head = part.head;
        }
        Ok(answer.text.len())
    }

    /// The text from the first character at or after `offset`, as far as one response holds it, and the answer's length.
    /// A reader gets nothing of an answer that began after an event which `sees` denies.
    pub fn read(
        &self,
        (app, key): (&str, &Key),
        offset: usize,
        sees: impl Fn(Seq) -> bool,
        now_ms: u64,
    ) -> (&str, usize) {
        let answer = self.0.get(app).and_then(|app| app.answers.get(key));
        let text = answer.filter(|it| it.is_current(now_ms) && sees(it.head)).map_or("", |it| &it.text);
        let rest = (offset..text.len()).find_map(|start| text.get(start..)).unwrap_or_default();
        (stentor_content::text::prefix(rest, READ_BYTES), text.len())
    }

    /// Frees the answers that have expired.
    pub fn expire(&mut self, now_ms: u64) {
        self.0.retain(|_, app| {
            app.answers.retain(|_, answer| answer.is_current(now_ms));
            app.bytes = app.answers.values().map(Answer::bytes).sum();
            app.bytes > 0
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(stream: impl ToString) -> Key {
        ["tea".into(), "bot".into(), stream.to_string()]
    }

    fn part(offset: usize, text: &str) -> Part<'_> {
        Part { offset, text, head: Seq(1) }
    }

    #[test]
    fn parts_are_joined_without_gaps_and_a_retry_adds_nothing() {
        let mut answers = Answers::default();
        let mut append = |offset, text| answers.append("app", key("a"), part(offset, text), 0).map_err(|it| it.reason);
        assert_eq!([append(3, "x"), append(0, "grü"), append(0, "grü"), append(9, "x")], [0, 4, 4, 4].map(Ok));
        assert_eq!([append(3, "x"), append(4, "ße")], [Err("MALFORMED".into()), Ok(7)]);
        let read = |app, offset, now_ms| answers.read((app, &key("a")), offset, |_| true, now_ms);
        assert_eq!([0, 3, 99].map(|offset| read("app", offset, 0)), [("grüße", 7), ("ße", 7), ("", 7)]);
        assert_eq!([read("other", 0, 0), read("app", 0, EXPIRY_MS)], [("", 0); 2]);
        assert_eq!(answers.append("app", key("a"), part(7, "!"), EXPIRY_MS), Ok(0));
    }

    #[test]
    fn an_app_that_fills_its_memory_stops_no_other_and_recovers() {
        let (mut answers, text) = (Answers::default(), "é".repeat(PART_BYTES / 2));
        let fitting = (0..10_000).take_while(|n| answers.append("app", key(n), part(0, &text), 0).is_ok()).count();
        assert_eq!(fitting, APP_BYTES / (ENTRY_BYTES + PART_BYTES));
        assert!(answers.append("other", key(0), part(0, &text), 0).is_ok());
        answers.expire(EXPIRY_MS);
        assert!(answers.0.is_empty());
    }
}
