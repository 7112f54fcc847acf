//! Writes attachments as paragraphs. A coloured dot stands for the bar at an attachment's side.

use jiff::Timestamp;
use serde_json::Value;
use stentor_proto::v1::EntityKind;

use crate::{
    Error, blocks,
    layout::{Layout, SEPARATOR, append, field, items, text_of},
    mrkdwn::Level,
};

const MAX_ATTACHMENTS: usize = 100;

pub(crate) fn write(out: &mut Layout, attachments: &Value) -> Result<(), Error> {
    if !attachments.is_null() && !attachments.as_array().is_some_and(|all| all.iter().all(Value::is_object)) {
        return Err(Error::INVALID_ATTACHMENTS);
    }
    if items(attachments).len() > MAX_ATTACHMENTS {
        return Err(Error::TOO_MANY_ATTACHMENTS);
    }
    let mut result = Ok(());
    for attachment in items(attachments) {
        out.after(if out.text.body.is_empty() { "" } else { "\n\n" }, |out| {
            out.markup(&field(attachment, "pretext"), level(attachment, "pretext"));
            out.line(|out| result = result.and(with_dot(out, attachment)));
        });
    }
    result.map_err(|_| Error::INVALID_ATTACHMENTS)
}

/// The content is written apart, because its first line would otherwise not count as the start of a line.
fn with_dot(out: &mut Layout, attachment: &Value) -> Result<(), Error> {
    let mut inner = out.sibling();
    content(&mut inner, attachment)?;
    if inner.text.body.is_empty() && field(attachment, "pretext").is_empty() {
        inner.markup(&field(attachment, "fallback"), level(attachment, "fallback"));
    }
    extras(&mut inner, attachment);
    // A text beyond the limit is cut later, and must not shrink below it here.
    if inner.text.body.len() <= inner.max_bytes {
        inner.text.trim();
    }
    out.after(dot(&field(attachment, "color")).unwrap_or_default(), |out| append(&mut out.text, inner.text));
    Ok(())
}

fn content(out: &mut Layout, attachment: &Value) -> Result<(), Error> {
    let get = |key| field(attachment, key);
    if !get("author_name").is_empty() {
        out.link(&get("author_name"), &get("author_link"));
    }
    out.after(if out.text.body.is_empty() { "" } else { " " }, |out| out.markup(&get("author_subname"), Level::Plain));
    out.line(|out| {
        out.marked(EntityKind::Bold, |out| match (&*get("title"), &*get("title_link")) {
            ("", _) => {}
            (title, "") => out.markup(title, Level::Emoji),
            (title, address) => out.link(title, address),
        });
    });
    out.line(|out| out.markup(&get("text"), level(attachment, "text")));
    fields(out, &attachment["fields"], level(attachment, "fields"));
    blocks::write(out, &attachment["blocks"])
}

/// Slack documents a list of titles with values. Senders also have a single one, a map, and strings.
fn fields(out: &mut Layout, fields: &Value, level: Level) {
    match fields {
        Value::Array(all) => all.iter().for_each(|one| self::fields(out, one, level)),
        Value::Object(members) if members.keys().any(|key| matches!(key.as_str(), "title" | "value" | "short")) => {
            pair(out, &field(fields, "title"), &field(fields, "value"), level);
        }
        Value::Object(members) if !members.contains_key("type") => {
            members.iter().for_each(|(title, value)| pair(out, title, &text_of(value), level));
        }
        other => pair(out, "", &text_of(other), level),
    }
}

fn pair(out: &mut Layout, title: &str, value: &str, level: Level) {
    out.line(|out| {
        out.marked(EntityKind::Bold, |out| out.markup(title, Level::Plain));
        let separator = if value.trim_end().contains('\n') { ":\n" } else { ": " };
        let separator = &separator[usize::from(out.text.body.ends_with(':'))..];
        out.after(if title.trim().is_empty() { "" } else { separator }, |out| out.markup(value, level));
    });
}

/// Writes the pictures, the buttons and the footer.
fn extras(out: &mut Layout, attachment: &Value) {
    for (key, label) in [("image_url", "Image"), ("thumb_url", "Thumbnail")] {
        if !field(attachment, key).is_empty() {
            out.line(|out| out.link(label, &field(attachment, key)));
        }
    }
    out.line(|out| out.row(items(&attachment["actions"]), blocks::control));
    out.line(|out| {
        let start = out.text.body.len();
        out.markup(&field(attachment, "footer"), Level::Emoji);
        let separator = if out.text.body.len() > start { SEPARATOR } else { "" };
        out.after(separator, |out| out.text.push(&time(&field(attachment, "ts")).unwrap_or_default()));
    });
}

/// The time of a footer, from its seconds since 1970.
fn time(seconds: &str) -> Option<String> {
    let seconds = seconds.split('.').next()?.parse().ok().filter(|seconds| *seconds > 0)?;
    Some(Timestamp::from_second(seconds).ok()?.strftime("%Y-%m-%d %H:%M:%S UTC").to_string())
}

/// With `mrkdwn_in`, only the parts that it lists have styles.
fn level(attachment: &Value, part: &str) -> Level {
    let listed = items(&attachment["mrkdwn_in"]);
    if listed.is_empty() || listed.iter().any(|it| it == part) { Level::Styles } else { Level::Emoji }
}

/// The dot nearest to a colour, and a space. Grey has none.
fn dot(color: &str) -> Option<&'static str> {
    let hex = match color.trim() {
        "danger" | "red" => "f00",
        "warning" | "yellow" => "ff0",
        "good" | "green" => "0f0",
        other => other.trim_start_matches('#'),
    };
    let digits: Vec<i32> = hex.chars().take(7).map(|c| Some(c.to_digit(16)? as i32)).collect::<Option<_>>()?;
    let (r, g, b) = match digits[..] {
        [r, g, b] | [r, _, g, _, b, _] => (r, g, b),
        _ => return None,
    };
    let (most, chroma) = (r.max(g).max(b), r.max(g).max(b) - r.min(g).min(b));
    if chroma < 3 {
        return None;
    }
    let (base, turn) =
        [(r, 0, g - b), (g, 120, b - r), (b, 240, r - g)].iter().find(|it| it.0 == most).map(|it| (it.1, it.2))?;
    Some(match (base + 60 * turn / chroma).rem_euclid(360) {
        15..36 => "🟠 ",
        36..70 => "🟡 ",
        70..175 => "🟢 ",
        175..255 => "🔵 ",
        255..325 => "🟣 ",
        _ => "🔴 ",
    })
}
