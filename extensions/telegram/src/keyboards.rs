//! Translates `reply_markup` into the fields `stentor.buttons` and `stentor.keyboard`, and inline keyboards back.

use serde_json::{Value, json};

pub(crate) use stentor_content::buttons::BUTTONS;
use stentor_content::{buttons::KEYBOARD, text::Text};

use crate::{Error, options::refused};

const MAX_DATA_BYTES: usize = 64;
const MAX_LABEL_BYTES: usize = 256;
/// Stands for a label of white space, which calendars and boards have and Stentor refuses. It is Braille's empty cell.
const BLANK: &str = "\u{2800}";

/// Translates the buttons of all rows, and drops the rows that end up empty.
fn rows(rows: &Value, button: impl Fn(&Value) -> Result<Option<Value>, Error>) -> Result<Vec<Vec<Value>>, Error> {
    let bad = || Error::bad("a keyboard must be an array of arrays of buttons");
    let mut translated = Vec::new();
    for row in rows.as_array().ok_or_else(bad)? {
        let buttons = row.as_array().ok_or_else(bad)?.iter().filter_map(|it| button(it).transpose());
        translated.push(buttons.collect::<Result<Vec<_>, _>>()?);
    }
    translated.retain(|row| !row.is_empty());
    Ok(translated)
}

fn filled(value: &Value) -> Option<&str> {
    value.as_str().filter(|text| !text.is_empty())
}

/// Telegram takes a number where it expects a string.
fn text(value: &Value) -> Option<String> {
    if value.is_number() { Some(value.to_string()) } else { filled(value).map(str::to_owned) }
}

fn label(button: &Value) -> Result<String, Error> {
    text(button)
        .or_else(|| text(&button["text"]))
        .ok_or_else(|| Error::bad("can't parse keyboard button: it has no text"))
}

/// The label of an inline button is only shown, so it is made to fit instead of being refused.
fn fitted(label: &str) -> String {
    let mut text = Text { body: label.replace(char::is_control, " "), entities: Vec::new() };
    text.shorten(MAX_LABEL_BYTES);
    if text.body.trim().is_empty() { BLANK.to_owned() } else { text.body }
}

fn inline_button(button: &Value) -> Result<Option<Value>, Error> {
    let label = fitted(&label(button)?);
    if !matches!(button["disabled"], Value::Null | Value::Bool(false)) {
        Err(refused("disabled", "every button can be pressed"))
    } else if let Some(data) = text(&button["callback_data"]) {
        if data.len() > MAX_DATA_BYTES {
            return Err(Error::bad("BUTTON_DATA_INVALID"));
        }
        Ok(Some(json!({"text": label, "data": data})))
    } else if let Some(url) = filled(&button["url"]) {
        let url = if url.contains(':') { url.to_owned() } else { format!("https://{url}") };
        Ok(Some(json!({"text": label, "url": url})))
    } else if let Some(url) = filled(&button["web_app"]["url"]) {
        Ok(Some(json!({"text": label, "app": url})))
    } else if button["pay"] == true {
        // An invoice has its own button.
        Ok(None)
    } else {
        Err(Error::bad("BUTTON_TYPE_INVALID: an inline button needs callback_data, url or web_app"))
    }
}

fn reply_button(button: &Value) -> Result<Option<Value>, Error> {
    let mut translated = json!({"text": label(button)?});
    if let Some(url) = filled(&button["web_app"]["url"]) {
        translated["app"] = url.into();
    }
    Ok(Some(translated))
}

/// The name and value of the field for a `reply_markup`. The send validates addresses and sizes.
pub(crate) fn field(markup: &Value) -> Result<Option<(String, String)>, Error> {
    let field = |name: &str, value: Value| (name.to_owned(), value.to_string());
    if !markup.is_null() && !markup.is_object() {
        return Err(Error::bad("object expected as reply markup"));
    }
    if !markup["inline_keyboard"].is_null() {
        let rows = rows(&markup["inline_keyboard"], inline_button)?;
        if !rows.is_empty() {
            return Ok(Some(field(BUTTONS, json!({"rows": rows}))));
        }
    }
    let addressed = |mut keyboard: Value| {
        if markup["selective"] == true {
            keyboard["selective"] = true.into();
        }
        field(KEYBOARD, keyboard)
    };
    if !markup["keyboard"].is_null() {
        let rows = rows(&markup["keyboard"], reply_button)?;
        if !rows.is_empty() {
            let mut keyboard = json!({"rows": rows, "once": markup["one_time_keyboard"] == true});
            if let Some(hint) = filled(&markup["input_field_placeholder"]) {
                keyboard["placeholder"] = hint.into();
            }
            return Ok(Some(addressed(keyboard)));
        }
    }
    Ok((markup["remove_keyboard"] == true).then(|| addressed(json!({"remove": true}))))
}

/// The `reply_markup` for the value of `stentor.buttons`.
pub(crate) fn markup(buttons: &str) -> Option<Value> {
    let button = |button: &Value| {
        let text = button["text"].as_str().filter(|text| *text != BLANK).unwrap_or(" ");
        Ok(Some(match (filled(&button["data"]), filled(&button["url"])) {
            (Some(data), _) => json!({"text": text, "callback_data": data}),
            (_, Some(url)) => json!({"text": text, "url": url}),
            _ => json!({"text": text, "web_app": {"url": button["app"]}}),
        }))
    };
    let buttons: Value = serde_json::from_str(buttons).ok()?;
    Some(json!({"inline_keyboard": rows(&buttons["rows"], button).ok()?}))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_inline_keyboard_comes_back_as_it_was_sent() {
        let sent = json!({"inline_keyboard": [
            [{"text": "a", "callback_data": "1"}, {"text": "b", "url": "https://example.com"}],
            [{"text": " ", "web_app": {"url": "https://example.com/app"}}],
        ]});
        let (name, value) = field(&sent).unwrap().unwrap();
        assert_eq!((name.as_str(), markup(&value)), (BUTTONS, Some(sent)));
    }

    #[test]
    fn the_label_of_an_inline_button_is_made_to_fit() {
        assert_eq!([" ", "\n", "a\nb"].map(fitted), [BLANK, BLANK, "a b"]);
        assert_eq!(fitted(&"é".repeat(200)), "é".repeat(126) + "…");
    }

    #[test]
    fn a_reply_keyboard_takes_strings_and_objects() {
        let sent = json!({"keyboard": [["a", {"text": 1, "request_contact": true}], []], "one_time_keyboard": true});
        let value: Value = serde_json::from_str(&field(&sent).unwrap().unwrap().1).unwrap();
        assert_eq!(value, json!({"rows": [[{"text": "a"}, {"text": "1"}]], "once": true}));
    }

    #[test]
    fn markup_without_buttons_has_no_field_and_a_bad_button_is_refused() {
        let inline = |button: Value| field(&json!({"inline_keyboard": [[button]]}));
        for nothing in [Value::Null, json!({"force_reply": true}), json!({"inline_keyboard": [[]]})] {
            assert_eq!(field(&nothing), Ok(None));
        }
        assert_eq!(inline(json!({"text": "Pay", "pay": true})), Ok(None));
        let long = inline(json!({"text": "a", "callback_data": "é".repeat(33)}));
        assert_eq!(long, Err(Error::bad("BUTTON_DATA_INVALID")));
        assert!(inline(json!({"text": "a", "switch_inline_query": ""})).is_err());
        assert!(inline(json!({"callback_data": "a"})).is_err() && field(&json!({"keyboard": ["a"]})).is_err());
    }
}
