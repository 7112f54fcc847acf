//! The message fields that hold buttons and reply keyboards (docs/features/bots.md, "Buttons"). `apply` checks them, so
//! the rules are frozen: others need a new apply level.

use std::{collections::BTreeMap, net::Ipv4Addr};

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use stentor_proto::{
    reason::Reason,
    v1::{EventHeader, Refusal},
};

pub use crate::fields::{BUTTONS, KEYBOARD};
use crate::{entities::check_text, fields};

/// The field with the id of the stream that a message ends.
pub const STREAM: &str = "stentor.stream";
/// The field with a [`Button`] that opens a mini-app from a direct conversation's composer. It is in the bot's profile, and
/// that in the conversation's details takes precedence.
pub const MENU: &str = "stentor.menu";
/// Bytes of a stream's id.
pub const STREAM_BYTES: usize = 64;

const MAX_BUTTONS: usize = 100;
/// Buttons of a reply keyboard, at the apply levels with large headers.
const MAX_KEYS: usize = 300;
const TEXT_BYTES: usize = 256;
const DATA_BYTES: usize = 64;

type Fields = BTreeMap<String, String>;

/// One button. Under a message it has exactly one of `data`, `url` and `app`; in a keyboard at most `app`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Button {
    /// Its label.
    pub text: String,
    /// What the bot gets when it is pressed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<String>,
    /// The page that it opens.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// The mini-app that it opens.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<String>,
}

/// The value of [`BUTTONS`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Buttons {
    /// From top to bottom.
    pub rows: Vec<Vec<Button>>,
}

/// The value of [`KEYBOARD`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Keyboard {
    /// From top to bottom.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub rows: Vec<Vec<Button>>,
    /// Clients hide it after one press.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub once: bool,
    /// Shown in the empty composer.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub placeholder: String,
    /// Removes the bot's earlier keyboard.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub remove: bool,
}

/// Whether the message has a button with this data.
pub fn has_data(fields: &Fields, data: &str) -> bool {
    let buttons = parse::<Buttons>(fields, BUTTONS).ok().flatten().unwrap_or_default();
    buttons.rows.iter().flatten().any(|button| button.data.as_deref() == Some(data))
}

/// The label of the button that opens this mini-app, under the message or in its keyboard.
pub fn app_text(fields: &Fields, url: &str) -> Option<String> {
    let buttons = parse::<Buttons>(fields, BUTTONS).ok().flatten().unwrap_or_default();
    let keyboard = parse::<Keyboard>(fields, KEYBOARD).ok().flatten().unwrap_or_default();
    let mut all = buttons.rows.into_iter().chain(keyboard.rows).flatten();
    all.find(|button| button.app.as_deref() == Some(url)).map(|button| button.text)
}

/// The button of a value of [`MENU`], if it opens a mini-app.
pub fn menu(json: &str) -> Option<Button> {
    serde_json::from_str(json).ok().filter(|button: &Button| button.app.is_some() && check_button(button, true).is_ok())
}

/// Keeps the first buttons that fit into a small header.
pub fn shorten(header: &mut EventHeader) {
    let taken = [BUTTONS, KEYBOARD].map(|name| (name, parse::<Keyboard>(&header.fields, name).ok().flatten()));
    header.fields.retain(|name, _| name != BUTTONS && name != KEYBOARD);
    let used = fields::header_bytes(&header.fields) + fields::entity_header_bytes(&header.entities);
    let mut left = fields::SMALL_BYTES_WITH_BUTTONS.saturating_sub(used);
    for (name, value) in taken {
        let Some(mut value) = value else { continue };
        let mut fits = |bytes: usize| {
            left = left.saturating_sub(bytes);
            left > 0
        };
        // The field's name, its tags, and the members besides the rows.
        let has_room = fits(80 + 2 * value.placeholder.len());
        for row in &mut value.rows {
            row.retain(|button| fits(serde_json::to_string(button).unwrap_or_default().len() + "[],".len()));
        }
        value.rows.retain(|row| !row.is_empty());
        if has_room && (value.remove || !value.rows.is_empty()) {
            header.fields.extend(serde_json::to_string(&value).map(|json| (name.to_owned(), json)));
        }
    }
}

/// Validates the fields of this module. Their size is checked already, against the apply level's `max_bytes`.
pub(crate) fn check(fields: &Fields, max_bytes: usize) -> Result<(), Refusal> {
    if let Some(Buttons { rows }) = parse(fields, BUTTONS)? {
        check_rows(BUTTONS, &rows, MAX_BUTTONS)?;
    }
    if let Some(Keyboard { rows, placeholder, remove, .. }) = parse(fields, KEYBOARD)? {
        if remove != rows.is_empty() {
            return Err(Reason::BadFields.with(format!("`fields.{KEYBOARD}` needs either `rows` or `remove`")));
        }
        check_text(Reason::BadFields, &format!("fields.{KEYBOARD}.placeholder"), &placeholder, TEXT_BYTES, false)?;
        check_rows(KEYBOARD, &rows, if max_bytes > fields::SMALL_BYTES_WITH_BUTTONS { MAX_KEYS } else { MAX_BUTTONS })?;
    }
    fields
        .get(STREAM)
        .map_or(Ok(()), |id| check_text(Reason::BadFields, &format!("fields.{STREAM}"), id, STREAM_BYTES, false))
}

/// The value is part of the message, so a refusal shows only the place of the error.
fn parse<T: DeserializeOwned>(fields: &Fields, name: &str) -> Result<Option<T>, Refusal> {
    let Some(json) = fields.get(name) else { return Ok(None) };
    let invalid = |column: usize| {
        let expected = r#"JSON such as {"rows":[[{"text":"…"}]]}"#;
        Reason::BadFields.invalid(&format!("fields.{name}"), format!("invalid at column {column}"), expected)
    };
    let value: serde_json::Value = serde_json::from_str(json).map_err(|error| invalid(error.column()))?;
    // Serde also reads a struct from an array, which no client does.
    let rows = value["rows"].as_array().into_iter().flatten();
    let mut buttons = rows.filter_map(serde_json::Value::as_array).flatten();
    if !value.is_object() || !buttons.all(serde_json::Value::is_object) {
        return Err(invalid(1));
    }
    serde_json::from_str(json).map(Some).map_err(|error| invalid(error.column()))
}

fn check_rows(name: &str, rows: &[Vec<Button>], max: usize) -> Result<(), Refusal> {
    let field = format!("fields.{name}");
    Reason::BadFields.at_most(&field, rows.iter().map(Vec::len).sum(), max, "buttons")?;
    Reason::BadFields.at_most(&field, rows.len(), max, "rows")?;
    for (y, row) in rows.iter().enumerate() {
        for (x, button) in row.iter().enumerate() {
            if let Err(problem) = check_button(button, name == KEYBOARD) {
                return Err(Reason::BadFields.with(format!("`{field}.rows[{y}][{x}]` needs {problem}")));
            }
        }
    }
    Ok(())
}

/// The error says what the button lacks.
fn check_button(Button { text, data, url, app }: &Button, in_keyboard: bool) -> Result<(), &'static str> {
    let is_label = !text.trim().is_empty() && check_text(Reason::BadFields, "", text, TEXT_BYTES, true).is_ok();
    let (is_valid, problem) = match (data, url, app) {
        _ if !is_label => (false, "a `text` of 1 to 256 bytes without control characters"),
        (None, None, Some(app)) => (is_app_url(app), "an `app` with https, or with http on a loopback address"),
        _ if in_keyboard => (data.is_none() && url.is_none(), "no `data` and no `url`"),
        (Some(data), None, None) => ((1..=DATA_BYTES).contains(&data.len()), "`data` of 1 to 64 bytes"),
        (None, Some(url), None) => (is_web_url(url), "a `url` with http or https, without spaces or a password"),
        _ => (false, "exactly one of `data`, `url` and `app`"),
    };
    if is_valid { Ok(()) } else { Err(problem) }
}

/// Whether it is an http or https address that a client may open.
pub fn is_web_url(url: &str) -> bool {
    authority(url).is_some()
}

fn is_app_url(url: &str) -> bool {
    authority(url).is_some_and(|(is_secure, authority)| {
        let has_port = |(_, port): &(&str, &str)| port.bytes().all(|byte| byte.is_ascii_digit());
        let host = authority.rsplit_once(':').filter(has_port).map_or(authority, |(host, _)| host);
        let is_local = host == "[::1]" || host.eq_ignore_ascii_case("localhost");
        is_secure || is_local || host.parse::<Ipv4Addr>().is_ok_and(|address| address.is_loopback())
    })
}

/// Whether the scheme is https, and the host with its port. A user name or a backslash could disguise the host.
fn authority(url: &str) -> Option<(bool, &str)> {
    let (scheme, rest) = url.split_once("://")?;
    let (is_secure, authority) = (scheme.eq_ignore_ascii_case("https"), rest.split(['/', '?', '#']).next()?);
    let is_plain = !url.contains(|c: char| c.is_control() || c.is_whitespace()) && !authority.contains(['@', '\\']);
    let is_web = is_secure || scheme.eq_ignore_ascii_case("http");
    (is_web && is_plain && !authority.is_empty()).then_some((is_secure, authority))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn field(name: &str, json: &str) -> Fields {
        [(name.to_owned(), json.to_owned())].into()
    }

    fn one(name: &str, members: &str) -> Fields {
        field(name, &format!(r#"{{"rows":[[{{"text":"Go"{members}}}]]}}"#))
    }

    #[test]
    fn valid_buttons_pass_and_are_found() {
        for fields in [
            one(BUTTONS, r#","data":"a\nb","style":"unknown members are ignored""#),
            one(BUTTONS, r#","url":"HTTP://example.com/a@b""#),
            one(BUTTONS, r#","app":"http://127.0.0.1:80/game""#),
            one(BUTTONS, r#","app":"http://[::1]""#),
            one(KEYBOARD, ""),
            field(BUTTONS, r#"{"rows":[]}"#),
            field(KEYBOARD, r#"{"remove":true}"#),
        ] {
            assert_eq!(crate::fields::check(&fields, &[]), Ok(()), "{fields:?}");
        }
        let (data, app) = (one(BUTTONS, r#","data":"1""#), one(KEYBOARD, r#","app":"https://a.example""#));
        assert!(has_data(&data, "1") && !has_data(&data, "") && !has_data(&app, "1"));
        assert_eq!(
            [app_text(&app, "https://a.example"), app_text(&app, "https://b.example")],
            [Some("Go".into()), None]
        );
    }

    #[test]
    fn only_a_reply_keyboard_in_a_large_header_has_more_than_100_buttons() {
        let (small, large) = (fields::SMALL_BYTES_WITH_BUTTONS, fields::BYTES_WITH_BUTTONS);
        for (name, button, max_bytes, most) in [
            (KEYBOARD, r#"[{"text":"a"}]"#, large, 300),
            (KEYBOARD, r#"[{"text":"a"}]"#, small, 100),
            (BUTTONS, r#"[{"text":"a","data":"b"}]"#, large, 100),
        ] {
            let of = |count| field(name, &format!(r#"{{"rows":[{}]}}"#, vec![button; count].join(",")));
            let passes = |count| fields::check_within(&of(count), &[], max_bytes).is_ok();
            assert_eq!([most, most + 1].map(passes), [true, false], "{name} within {max_bytes} bytes");
        }
    }

    #[test]
    fn a_small_header_keeps_the_first_buttons() {
        let rows: Vec<_> = (0..100).map(|n| format!(r#"[{{"text":"\"{n}","data":"{n:064}"}}]"#)).collect();
        let mut fields = field(BUTTONS, &format!(r#"{{"rows":[{}]}}"#, rows.join(",")));
        fields.insert("other".into(), "x".repeat(2_000));
        assert_eq!(fields::check(&fields, &[]), Ok(()));
        let mut header = EventHeader { fields, ..EventHeader::default() };
        shorten(&mut header);
        assert_eq!(fields::check_within(&header.fields, &[], fields::SMALL_BYTES_WITH_BUTTONS), Ok(()));
        let kept: Vec<_> = (0..100).filter(|n| has_data(&header.fields, &format!("{n:064}"))).collect();
        assert_eq!((kept, header.fields["other"].len()), ((0..9).collect(), 2_000));
    }

    #[test]
    fn invalid_buttons_are_refused_without_their_content() {
        let many = format!(r#"{{"rows":[[{}]]}}"#, vec![r#"{"text":"x","data":"1"}"#; 101].join(","));
        for fields in [
            one(BUTTONS, ""),
            one(BUTTONS, r#","data":"""#),
            one(BUTTONS, &format!(r#","data":"{}""#, "é".repeat(33))),
            one(BUTTONS, r#","data":"1","url":"https://example.com""#),
            one(BUTTONS, r#","data":"1","data":"2""#),
            one(BUTTONS, r#","url":"javascript://secret/%0Aalert(1)""#),
            one(BUTTONS, r#","url":"https://bank.example@secret.example""#),
            one(BUTTONS, r#","url":"https:///secret""#),
            one(BUTTONS, r#","app":"http://secret.example""#),
            one(BUTTONS, r#","app":"http://localhost.secret.example""#),
            one(KEYBOARD, r#","data":"secret""#),
            field(BUTTONS, r#"{"rows":"secret"}"#),
            field(BUTTONS, r#"{"rows":[[["secret","1"]]]}"#),
            field(BUTTONS, r#"{"rows":[[{"text":" ","data":"1"}]]}"#),
            field(BUTTONS, "[[]]"),
            field(BUTTONS, &"[".repeat(1_000)),
            field(BUTTONS, &many),
            field(KEYBOARD, "{}"),
            field(STREAM, &"x".repeat(65)),
        ] {
            let refusal = crate::fields::check(&fields, &[]).unwrap_err();
            assert!(refusal.reason == "BAD_FIELDS" && !refusal.message.contains("secret"), "{fields:?}: {refusal:?}");
        }
    }
}
