//! Writes layout blocks as lines. Elements that need a Slack app to answer them are left out.

use serde_json::Value;
use stentor_proto::v1::EntityKind;

use crate::{
    Error,
    layout::{Layout, field, first_field, items},
    mrkdwn::Level,
    rich_text,
};

const MAX_BLOCKS: usize = 50;

pub(crate) fn write(out: &mut Layout, blocks: &Value) -> Result<(), Error> {
    let has_type = |block: &Value| block["type"].is_string();
    if !blocks.is_null() && !blocks.as_array().is_some_and(|all| all.len() <= MAX_BLOCKS && all.iter().all(has_type)) {
        return Err(Error::INVALID_BLOCKS);
    }
    items(blocks).iter().for_each(|block| out.line(|out| write_block(out, block)));
    Ok(())
}

fn write_block(out: &mut Layout, block: &Value) {
    match &*field(block, "type") {
        "header" => out.marked(EntityKind::Bold, |out| element(out, &block["text"])),
        "section" => {
            let parts = [&block["text"]].into_iter().chain(items(&block["fields"])).chain([&block["accessory"]]);
            parts.for_each(|part| out.line(|out| element(out, part)));
        }
        "context" => out.row(items(&block["elements"]), |out, it| {
            // Its pictures are icons.
            if it["type"] != "image" {
                element(out, it);
            }
        }),
        "actions" => out.row(items(&block["elements"]), element),
        "divider" => out.text.push("———"),
        "image" => element(out, block),
        "video" => out.link(&field(&block["title"], "text"), &first_field(block, &["title_url", "video_url"])),
        "markdown" => out.text.push(field(block, "text").trim_end()),
        "rich_text" => rich_text::write(out, block),
        "table" => items(&block["rows"]).iter().for_each(|row| out.line(|out| out.row(items(row), element))),
        "input" => {}
        _ => texts_within(out, block),
    }
}

fn element(out: &mut Layout, element: &Value) {
    match &*field(element, "type") {
        "mrkdwn" => out.markup(&field(element, "text"), Level::Styles),
        "plain_text" | "raw_text" => out.plain(&field(element, "text")),
        "rich_text" => rich_text::write(out, element),
        "image" => {
            let label = [field(&element["title"], "text"), field(element, "alt_text")];
            out.link(label.iter().find(|it| !it.is_empty()).map_or("Image", |it| it), &field(element, "image_url"));
        }
        "button" if !field(element, "url").is_empty() => {
            out.link(&field(&element["text"], "text"), &field(element, "url"));
        }
        // A string where a text object belongs.
        _ => out.markup(element.as_str().unwrap_or_default(), Level::Styles),
    }
}

/// Writes the text objects of a block that is not known here. The JSON parser bounds the depth.
fn texts_within(out: &mut Layout, value: &Value) {
    if value["text"].is_string() {
        return out.line(|out| element(out, value));
    }
    items(value)
        .iter()
        .chain(value.as_object().into_iter().flat_map(|it| it.values()))
        .for_each(|it| texts_within(out, it));
}
