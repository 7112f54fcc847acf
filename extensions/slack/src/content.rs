//! Builds a message from `text`, `blocks` and `attachments`. An update can replace the attachments alone, or all but them.

use std::collections::BTreeMap;

use serde_json::Value;
use stentor_content::{
    fields::PUSH_TEXT,
    text::{Text, end_of},
};
use stentor_proto::v1::{Send, TextEntity};

use crate::{
    Error, attachments, blocks,
    layout::{Layout, append, field, flag, items},
    mrkdwn::Level,
    payload::list,
};

const MAX_PUSH_TEXT_BYTES: usize = 240;
/// The field with the number of lines before a message's attachments. Masked words and added addresses move bytes, but no lines.
const HEAD_LINES: &str = "stentor.slack_head_lines";
/// What stands before the attachments.
const GAP: &str = "\n\n";

/// The parts of a message; `None` if the request does not have one.
pub(crate) struct Content {
    /// Its text or its blocks.
    head: Option<Text>,
    attachments: Option<Text>,
    /// The text of notifications, if it is not the message's.
    summary: String,
    is_truncated: bool,
    max_bytes: usize,
}

impl Content {
    pub(crate) fn parse(payload: &Value, max_bytes: usize) -> Result<Self, Error> {
        let links_names = flag(payload, "link_names") == Some(true) || payload["parse"] == "full";
        let level = if flag(payload, "mrkdwn") == Some(false) { Level::Emoji } else { Level::Styles };
        let [mut text, mut head, mut tail] = [(); 3].map(|()| Layout { text: Text::default(), links_names, max_bytes });
        let (blocks, markdown) = (list(&payload["blocks"]), field(payload, "markdown_text"));
        text.markup(&field(payload, "text"), level);
        head.markup(&markdown, Level::Markdown);
        blocks::write(&mut head, &blocks)?;
        let attachments = list(&payload["attachments"]);
        attachments::write(&mut tail, &attachments)?;

        // Beside blocks, `text` is only for notifications.
        let has_blocks = !markdown.is_empty() || items(&blocks).iter().any(blocks::has_content);
        let (head, summary) = if has_blocks && !head.text.body.is_empty() {
            (head, summary(text.text))
        } else {
            text.line(|out| append(&mut out.text, head.text));
            (text, String::new())
        };
        let ((head, is_head_cut), (tail, is_tail_cut)) = (head.finish(), tail.finish());
        let has_head = !payload["text"].is_null() || !blocks.is_null() || !markdown.is_empty();
        Ok(Self {
            head: has_head.then_some(head),
            attachments: (!attachments.is_null()).then_some(tail),
            summary,
            is_truncated: is_head_cut || is_tail_cut,
            max_bytes,
        })
    }

    pub(crate) fn is_absent(&self) -> bool {
        self.head.is_none() && self.attachments.is_none()
    }

    pub(crate) fn bytes(&self) -> usize {
        self.head.iter().chain(&self.attachments).map(|text| text.body.len()).sum()
    }

    /// Takes the parts that the request does not have from the message that it updates.
    pub(crate) fn keep(&mut self, earlier: &Text, fields: &BTreeMap<String, String>) {
        let all = earlier.body.len();
        let (head_end, tail_start) = match fields.get(HEAD_LINES).and_then(|lines| lines.parse::<usize>().ok()) {
            Some(0) => (0, 0),
            Some(lines) => {
                let end = earlier.body.match_indices('\n').nth(lines - 1).map(|(at, _)| at);
                // The hook can have replaced the text.
                end.filter(|end| earlier.body[*end..].starts_with(GAP)).map_or((all, all), |end| (end, end + GAP.len()))
            }
            None => (all, all),
        };
        if self.head.is_none() {
            self.head = Some(slice(earlier, 0, head_end));
            self.summary = fields.get(PUSH_TEXT).cloned().unwrap_or_default();
        }
        self.attachments.get_or_insert_with(|| slice(earlier, tail_start, all));
    }

    /// The message with these further fields, and whether it was cut: half an alert is better than none.
    pub(crate) fn into_message(self, mut fields: BTreeMap<String, String>) -> Result<(Send, bool), Error> {
        let mut text = self.head.unwrap_or_default();
        if let Some(attachments) = self.attachments.filter(|it| !it.body.is_empty()) {
            fields.insert(HEAD_LINES.to_owned(), text.body.lines().count().to_string());
            text.push(if text.body.is_empty() { "" } else { GAP });
            append(&mut text, attachments);
        }
        if text.body.is_empty() {
            return Err(Error::NO_TEXT);
        }
        if !self.summary.is_empty() {
            fields.insert(PUSH_TEXT.to_owned(), self.summary);
        }
        let mut is_truncated = self.is_truncated || text.body.len() > self.max_bytes;
        text.shorten(self.max_bytes);
        text.fit(fields.iter().map(|(name, value)| name.len() + value.len()).sum());
        // Addresses can have been added.
        is_truncated |= text.body.len() > self.max_bytes;
        text.shorten(self.max_bytes);
        Ok((Send { text: text.body, entities: text.entities, fields, ..Send::default() }, is_truncated))
    }
}

fn summary(mut text: Text) -> String {
    text.entities.clear();
    text.trim();
    text.body.retain(|c| !c.is_control() || c == '\n');
    text.shorten(MAX_PUSH_TEXT_BYTES);
    text.body
}

/// A part of a text, with the entities that lie within it.
fn slice(text: &Text, start: usize, end: usize) -> Text {
    let within = text.entities.iter().filter(|it| it.start as usize >= start && end_of(it) <= end);
    let entities = within.map(|it| TextEntity { start: it.start - start as u32, ..it.clone() }).collect();
    Text { body: text.body[start..end].to_owned(), entities }
}
