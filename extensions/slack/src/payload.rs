//! Decodes the body of a request. Senders often name the wrong content type, so the body decides.

use std::borrow::Cow;

use serde_json::{Map, Value};

use crate::Error;

/// The longest request.
pub const MAX_REQUEST_BYTES: usize = 1024 * 1024;

/// The payload of an incoming webhook: JSON, or a form of either kind with the field `payload`.
pub(crate) fn of_webhook(body: &[u8]) -> Result<Value, Error> {
    let body = String::from_utf8_lossy(body);
    let body = trimmed(&body);
    let payload = if body.starts_with(['{', '[']) {
        json(body)
    } else {
        // `curl -d 'payload={…}'` encodes nothing, so an `&` can be part of the JSON.
        let encoded = form(body).find(|(name, _)| name == "payload");
        encoded.and_then(|(_, value)| json(&value)).or_else(|| json(body.strip_prefix("payload=")?))
    };
    payload.and_then(normalized).ok_or(Error::INVALID_PAYLOAD)
}

/// The arguments of a method: JSON, or a form of either kind. Those of the body replace those of the query.
pub(crate) fn of_method(query: &str, body: &[u8]) -> Result<Value, Error> {
    let body = String::from_utf8_lossy(body);
    let body = trimmed(&body);
    let argument = |(name, value): Field<'_>| (name.into_owned(), Value::from(value));
    let mut arguments: Map<_, _> = form_urlencoded::parse(query.as_bytes()).map(argument).collect();
    if body.starts_with(['{', '[']) {
        let Value::Object(members) = json(body).ok_or(Error::new("invalid_json"))? else {
            return Err(Error::new("json_not_object"));
        };
        arguments.extend(members);
    } else {
        arguments.extend(form(body).map(argument));
    }
    Ok(arguments.into())
}

fn trimmed(body: &str) -> &str {
    body.trim_start_matches('\u{feff}').trim_start()
}

/// A name and its value.
type Field<'a> = (Cow<'a, str>, Cow<'a, str>);

fn form(body: &str) -> Box<dyn Iterator<Item = Field<'_>> + '_> {
    let Some(boundary) = body.lines().next().filter(|line| line.starts_with("--")) else {
        return Box::new(form_urlencoded::parse(body.as_bytes()));
    };
    let parts: Vec<_> = body.split(&format!("\r\n{boundary}")).collect();
    Box::new(parts.into_iter().filter_map(|part| {
        let (headers, value) = part.split_once("\r\n\r\n")?;
        let name = headers.split_once(" name=")?.1.trim_start_matches('"').split(['"', ';', '\r']).next()?;
        Some((name.into(), value.into()))
    }))
}

/// Slack also accepts a message inside an array, and an attachment in the place of a message.
fn normalized(mut payload: Value) -> Option<Value> {
    if let Some([only]) = payload.as_array_mut().map(Vec::as_mut_slice) {
        payload = only.take();
    }
    let object = payload.as_object()?;
    let has = |keys: &[&str]| keys.iter().any(|key| object.get(*key).is_some_and(|value| !value.is_null()));
    if has(&["pretext", "fields", "color", "fallback"]) && !has(&["attachments", "blocks"]) {
        payload["attachments"] = vec![payload.clone()].into();
        payload["text"] = Value::Null;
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
pub(crate) fn list(value: &Value) -> Cow<'_, Value> {
    match value.as_str() {
        Some("") => Cow::Owned(Value::Null),
        text => text.and_then(json).map_or(Cow::Borrowed(value), Cow::Owned),
    }
}
