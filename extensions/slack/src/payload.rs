//! Turns the request of an incoming webhook into a message.

use std::borrow::Cow;

use serde_json::Value;
use stentor_engine::{fields::PUSH_TEXT, text::Text};
use stentor_proto::v1::Send;

use crate::{
    Error, attachments, blocks,
    layout::{Layout, field},
    mrkdwn::Level,
};

/// The longest request.
pub const MAX_REQUEST_BYTES: usize = 1024 * 1024;
const MAX_PUSH_TEXT_BYTES: usize = 240;

/// The message of a request's body, without a conversation. A text above `max_bytes` is shortened: half an alert is better
/// than none.
///
/// # Errors
/// A body that is no payload, or that has nothing to show.
pub fn message(body: &[u8], max_bytes: usize) -> Result<Send, Error> {
    let payload = payload(&String::from_utf8_lossy(body)).and_then(normalized).ok_or(Error::INVALID_PAYLOAD)?;
    let links_names = matches!(&*field(&payload, "link_names"), "true" | "1") || payload["parse"] == "full";
    let level = if field(&payload, "mrkdwn") == "false" { Level::Emoji } else { Level::Styles };
    let [mut out, mut summary] = [(); 2].map(|()| Layout { text: Text::default(), links_names, max_bytes });
    blocks::write(&mut out, &list(&payload["blocks"]))?;
    // Beside blocks, `text` is only for notifications.
    let target = if out.text.body.is_empty() { &mut out } else { &mut summary };
    target.markup(&field(&payload, "text"), level);
    attachments::write(&mut out, &list(&payload["attachments"]))?;

    let (mut text, mut summary) = (out.text, summary.text);
    summary.trim();
    summary.body.retain(|c| !c.is_control() || c == '\n');
    summary.shorten(MAX_PUSH_TEXT_BYTES);
    let mut send = Send::default();
    let mut reserved = 0;
    if !summary.body.is_empty() {
        reserved = PUSH_TEXT.len() + summary.body.len();
        send.fields.insert(PUSH_TEXT.to_owned(), summary.body);
    }
    text.trim();
    text.shorten(max_bytes);
    text.fit(reserved);
    // Addresses can have been added.
    text.shorten(max_bytes);
    if text.body.is_empty() {
        return Err(Error::NO_TEXT);
    }
    Ok(Send { text: text.body, entities: text.entities, ..send })
}

/// Senders often name the wrong content type, so the body decides: JSON, or a form of either kind with the field `payload`.
fn payload(body: &str) -> Option<Value> {
    let body = body.trim_start_matches('\u{feff}').trim_start();
    if body.starts_with(['{', '[']) {
        return json(body);
    }
    if body.starts_with("--") {
        let boundary = format!("\r\n{}", body.lines().next()?);
        let mut parts = body.split(&boundary).filter_map(|part| part.split_once("\r\n\r\n"));
        return json(parts.find(|(headers, _)| headers.contains(" name=\"payload\""))?.1);
    }
    // `curl -d 'payload={…}'` encodes nothing, so an `&` can be part of the JSON.
    let encoded = form_urlencoded::parse(body.as_bytes()).find(|(name, _)| name == "payload");
    json(&encoded?.1).or_else(|| json(body.strip_prefix("payload=")?))
}

/// Slack also accepts a message inside an array, and an attachment in the place of a message.
fn normalized(mut payload: Value) -> Option<Value> {
    if let Some([only]) = payload.as_array_mut().map(Vec::as_mut_slice) {
        payload = only.take();
    }
    let object = payload.as_object()?;
    let has = |keys: &[&str]| keys.iter().any(|key| object.get(*key).is_some_and(|value| !value.is_null()));
    if has(&["pretext", "fields", "color", "fallback"]) && !has(&["attachments", "blocks"]) {
        payload = serde_json::json!({ "link_names": payload["link_names"], "attachments": [payload] });
    }
    Some(payload)
}

fn json(source: &str) -> Option<Value> {
    serde_json::from_str(source).or_else(|_| serde_json::from_str(&repaired(source))).ok()
}

/// Repairs the usual mistakes of scripts: raw control characters, half a surrogate pair, and a comma before a closing bracket.
fn repaired(mut source: &str) -> String {
    let unit = |escape: &str| u16::from_str_radix(escape.strip_prefix("\\u")?.get(..4)?, 16).ok();
    let (mut json, mut is_in_string) = (String::new(), false);
    while let Some(c) = source.chars().next() {
        let (length, replacement) = match (c, unit(source)) {
            (_, Some(0xd800..=0xdbff)) if matches!(unit(&source[6..]), Some(0xdc00..=0xdfff)) => (12, None),
            (_, Some(0xd800..=0xdfff)) => (6, Some(0xfffd)),
            ('\\', _) if source[1..].starts_with(['"', '\\']) => (2, None),
            (..'\x20', _) if is_in_string => (1, Some(u32::from(c))),
            _ => (c.len_utf8(), None),
        };
        is_in_string ^= c == '"';
        if !is_in_string && matches!(c, ']' | '}') {
            json.truncate(json.trim_end().strip_suffix(',').map_or(json.len(), str::len));
        }
        match replacement {
            Some(unit) => json.push_str(&format!("\\u{unit:04x}")),
            None => json.push_str(&source[..length]),
        }
        source = &source[length..];
    }
    json
}

/// Some senders encode a list as a string of JSON.
fn list(value: &Value) -> Cow<'_, Value> {
    match value.as_str() {
        Some("") => Cow::Owned(Value::Null),
        text => text.and_then(json).map_or(Cow::Borrowed(value), Cow::Owned),
    }
}
