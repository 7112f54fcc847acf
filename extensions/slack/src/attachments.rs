//! Writes attachments as paragraphs. A coloured dot stands for the bar at an attachment's side.

use serde_json::Value;
use stentor_proto::v1::EntityKind;

use crate::{
    Error, blocks,
    layout::{Layout, field, items},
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
    let mut inner = Layout { text: Default::default(), ..*out };
    content(&mut inner, attachment)?;
    if inner.text.body.is_empty() && field(attachment, "pretext").is_empty() {
        inner.markup(&field(attachment, "fallback"), level(attachment, "fallback"));
    }
    inner.text.trim();
    out.after(dot(&field(attachment, "color")).unwrap_or_default(), |out| {
        let shift = out.text.body.len() as u32;
        inner.text.entities.iter_mut().for_each(|entity| entity.start += shift);
        out.text.push(&inner.text.body);
        out.text.entities.append(&mut inner.text.entities);
    });
    Ok(())
}

fn content(out: &mut Layout, attachment: &Value) -> Result<(), Error> {
    let get = |key| field(attachment, key);
    if !get("author_name").is_empty() {
        out.link(&get("author_name"), &get("author_link"));
    }
    out.line(|out| {
        out.marked(EntityKind::Bold, |out| match (&*get("title"), &*get("title_link")) {
            ("", _) => {}
            (title, "") => out.markup(title, Level::Emoji),
            (title, address) => out.link(title, address),
        });
    });
    out.line(|out| out.markup(&get("text"), level(attachment, "text")));
    let fields_level = level(attachment, "fields");
    for pair in items(&attachment["fields"]) {
        let (title, value) = (field(pair, "title"), field(pair, "value"));
        out.line(|out| {
            out.marked(EntityKind::Bold, |out| out.plain(title.trim_end_matches(':')));
            let separator = if value.trim_end().contains('\n') { ":\n" } else { ": " };
            let write = |out: &mut Layout| out.markup(&value, fields_level);
            out.after(if title.trim().is_empty() { "" } else { separator }, write);
        });
    }
    blocks::write(out, &attachment["blocks"])?;
    if !get("image_url").is_empty() {
        out.line(|out| out.link("Image", &get("image_url")));
    }
    out.line(|out| {
        out.row(items(&attachment["actions"]), |out, action| {
            if !field(action, "url").is_empty() {
                out.link(&field(action, "text"), &field(action, "url"));
            }
        });
    });
    out.line(|out| out.markup(&get("footer"), Level::Emoji));
    Ok(())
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
