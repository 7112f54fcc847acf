//! Writes layout blocks as lines. An element that needs a Slack app to answer it shows its label in brackets.

use serde_json::Value;
use stentor_proto::v1::EntityKind;

use crate::{
    Error,
    layout::{Layout, field, first_field, flag, items, text_of},
    mrkdwn::{Level, unescaped},
    rich_text,
};

const MAX_BLOCKS: usize = 50;
/// The members of other blocks whose strings are for readers, in the order in which they are written.
const TEXT_MEMBERS: [&str; 9] =
    ["title", "rich_text_title", "subtitle", "caption", "label", "name", "status", "text", "description"];
/// Where an interactive element has its label.
const LABELS: [&str; 6] =
    ["/text", "/initial_option/text", "/initial_value", "/initial_date", "/initial_time", "/placeholder"];
/// It keeps the later cells of a row in their columns.
const EMPTY_CELL: &str = "–";

pub(crate) fn write(out: &mut Layout, blocks: &Value) -> Result<(), Error> {
    let has_type = |block: &Value| block["type"].is_string();
    if !blocks.is_null() && !blocks.as_array().is_some_and(|all| all.len() <= MAX_BLOCKS && all.iter().all(has_type)) {
        return Err(Error::INVALID_BLOCKS);
    }
    items(blocks).iter().for_each(|block| out.line(|out| part(out, block)));
    Ok(())
}

/// Whether a block can say something by itself.
pub(crate) fn has_content(block: &Value) -> bool {
    !matches!(kind(block), "actions" | "context_actions" | "input" | "divider")
}

fn kind(part: &Value) -> &str {
    part["type"].as_str().unwrap_or_default()
}

/// Writes a block, an element or a text object. The JSON parser bounds the depth.
fn part(out: &mut Layout, it: &Value) {
    match kind(it) {
        "mrkdwn" => out.markup(&field(it, "text"), Level::Styles),
        "markdown" => out.markup(&field(it, "text"), Level::Markdown),
        "plain_text" if flag(it, "emoji") == Some(false) => out.text.push(&unescaped(field(it, "text").trim_end())),
        "plain_text" => out.markup(&field(it, "text"), Level::Plain),
        "raw_text" | "raw_number" => out.text.push(first_field(it, &["text", "value"]).trim_end()),
        "rich_text" => rich_text::write(out, it),
        "header" => out.marked(EntityKind::Bold, |out| part(out, &it["text"])),
        "section" => {
            [&it["text"]].into_iter().chain(items(&it["fields"])).for_each(|text| out.line(|out| part(out, text)));
            out.line(|out| control(out, &it["accessory"]));
        }
        // Its pictures are icons.
        "context" => out.row(items(&it["elements"]), |out, element| match kind(element) {
            "image" => out.placeholder(&field(element, "alt_text")),
            _ => part(out, element),
        }),
        "actions" | "context_actions" => out.row(items(&it["elements"]), control),
        "button" | "overflow" => control(out, it),
        "input" => {
            part(out, &it["label"]);
            out.line(|out| control(out, &it["element"]));
            out.line(|out| part(out, &it["hint"]));
        }
        "divider" => out.text.push("———"),
        "image" => image(out, it),
        "video" => {
            out.link(&first_field(it, &["title", "alt_text"]), &first_field(it, &["title_url", "video_url"]));
            out.line(|out| part(out, &it["description"]));
            out.line(|out| out.markup(&field(it, "author_name"), Level::Plain));
        }
        "file" => out.placeholder(&format!("File {}", field(it, "external_id"))),
        "table" | "data_table" => {
            out.markup(&field(it, "caption"), Level::Plain);
            items(&it["rows"]).iter().for_each(|row| out.line(|out| out.row(items(row), cell)));
        }
        _ => other(out, it),
    }
}

fn image(out: &mut Layout, image: &Value) {
    let label = first_field(image, &["title", "alt_text"]);
    let label = if label.is_empty() { "Image" } else { &label };
    match [field(image, "image_url"), field(&image["slack_file"], "url")].iter().find(|it| !it.is_empty()) {
        Some(address) => out.link(label, address),
        None => out.placeholder(label),
    }
}

fn cell(out: &mut Layout, cell: &Value) {
    let start = out.text.body.len();
    part(out, cell);
    if out.text.body.len() == start {
        out.text.push(EMPTY_CELL);
    }
}

/// Writes an interactive element, one of its options, or an action of an attachment.
pub(crate) fn control(out: &mut Layout, it: &Value) {
    match kind(it) {
        "image" | "mrkdwn" | "plain_text" => part(out, it),
        "overflow" | "checkboxes" | "radio_buttons" => out.row(items(&it["options"]), control),
        _ => {
            let labels = LABELS.iter().filter_map(|path| it.pointer(path));
            let mut labels = labels.map(|label| if label.is_object() { field(label, "text") } else { text_of(label) });
            let label = labels.find(|label| !label.is_empty()).unwrap_or_default();
            match &*field(it, "url") {
                "" => out.placeholder(&label),
                address => out.link(&label, address),
            }
        }
    }
}

/// Writes what a reader would see of any other block, such as a card or a chart.
fn other(out: &mut Layout, it: &Value) {
    match it {
        Value::Array(all) => all.iter().for_each(|one| out.line(|out| part(out, one))),
        Value::Object(_) if it["url"].is_string() && it["text"].is_string() => control(out, it),
        Value::Object(members) => {
            TEXT_MEMBERS.iter().for_each(|key| out.line(|out| part(out, &it[key])));
            if it["value"].is_number() {
                out.after(": ", |out| part(out, &it["value"]));
            }
            let is_written = |key: &str| TEXT_MEMBERS.contains(&key) || key == "fallback";
            let nested =
                members.iter().filter(|(key, value)| !is_written(key) && (value.is_array() || value.is_object()));
            nested.for_each(|(_, value)| out.line(|out| part(out, value)));
        }
        // Also a string where a text object belongs.
        _ => out.markup(&text_of(it), Level::Styles),
    }
}
