//! Parses the JSON body of a poll. A body that clients could not display as a poll is an ordinary message.

use serde::Deserialize;
use serde_json::Value;
use stentor_engine::conversation::relate::poll::OPTIONS;
use stentor_proto::internal::PollRules;

/// The content type of a poll.
const POLL: &str = "application/vnd.stentor.poll+json";

#[derive(Deserialize, PartialEq)]
struct Poll {
    question: String,
    options: Vec<String>,
    #[serde(default = "one")]
    choices: u32,
    #[serde(default)]
    ends_ms: u64,
    /// This and the next take any JSON, since earlier releases ignored them.
    #[serde(default)]
    anonymous: Value,
    #[serde(default, rename = "final")]
    is_final: Value,
}

fn one() -> u32 {
    1
}

fn parse(content_type: &[u8], body: &[u8]) -> Option<Poll> {
    if !content_type.eq_ignore_ascii_case(POLL.as_bytes()) {
        return None;
    }
    let poll: Poll = serde_json::from_slice(body).ok()?;
    let has_texts = poll.options.iter().chain([&poll.question]).all(|text| !text.trim().is_empty());
    (has_texts && (1..=OPTIONS as usize).contains(&poll.options.len()) && poll.choices > 0).then_some(poll)
}

/// What a poll allows; `None` for what is none.
pub(crate) fn rules(content_type: &[u8], body: &[u8]) -> Option<PollRules> {
    let Poll { options, choices, ends_ms, anonymous, is_final, .. } = parse(content_type, body)?;
    let (anonymous, is_final) = (anonymous == true, is_final == true);
    Some(PollRules { options: options.len() as u32, choices, ends_ms, anonymous, is_final })
}

/// Whether it is an anonymous poll.
pub(crate) fn is_anonymous(content_type: &[u8], body: &[u8]) -> bool {
    rules(content_type, body).is_some_and(|rules| rules.anonymous)
}

/// A poll's question; `None` for what is none.
pub(crate) fn question(content_type: &[u8], body: &[u8]) -> Option<String> {
    parse(content_type, body).map(|poll| poll.question)
}

/// Whether two contents, each a content type and a body, are the same poll or both no poll.
pub(crate) fn is_same(before: (&[u8], &[u8]), after: (&[u8], &[u8])) -> bool {
    parse(before.0, before.1) == parse(after.0, after.1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_question_with_options_is_a_poll() {
        let rules_of = |body: &str| rules(POLL.as_bytes(), body.as_bytes());
        let told = |options, choices, ends_ms| Some(PollRules { options, choices, ends_ms, ..PollRules::default() });
        assert_eq!(rules_of(r#"{"question":"tea?","options":["yes","no"]}"#), told(2, 1, 0));
        assert_eq!(
            rules_of(r#"{"question":"?","options":["a"],"choices":3,"ends_ms":9,"anonymous":"no"}"#),
            told(1, 3, 9)
        );
        let many = format!(r#"{{"question":"?","options":{:?}}}"#, vec!["x"; OPTIONS as usize + 1]);
        for bad in [
            "",
            "{}",
            "[]",
            r#"{"question":" ","options":["a"]}"#,
            r#"{"question":"?","options":[]}"#,
            r#"{"question":"?","options":["a",""]}"#,
            r#"{"question":"?","options":["a"],"choices":0}"#,
            r#"{"question":"?","options":["a"],"ends_ms":-1}"#,
            &many,
        ] {
            assert_eq!(rules_of(bad), None, "{bad}");
        }
        assert_eq!(rules(b"application/json", br#"{"question":"?","options":["a"]}"#), None);
    }
}
