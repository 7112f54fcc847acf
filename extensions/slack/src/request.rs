//! A request to post or to update a message, with the options that webhooks and methods share. An option that would hide or
//! remove a message at Slack is refused, since the message would otherwise be seen where its sender did not want it.

use serde_json::Value;
use stentor_content::text::prefix;
use stentor_proto::v1::Send;

use crate::{
    Error,
    content::Content,
    layout::{field, flag},
    payload,
};

/// The options that are refused if they are set, with their errors.
const UNSUPPORTED: [(&str, &str); 3] = [
    ("replace_original", "replace_original_not_supported"),
    ("delete_original", "delete_original_not_supported"),
    ("file_ids", "file_ids_not_supported"),
];

pub(crate) struct Request {
    pub(crate) content: Content,
    pub(crate) options: Options,
}

/// A text is empty if the request does not have it.
pub(crate) struct Options {
    pub(crate) channel: String,
    /// The message to update.
    pub(crate) ts: String,
    pub(crate) thread_ts: String,
    /// Whether a reply also shows outside of its thread.
    pub(crate) is_broadcast: bool,
    pub(crate) has_metadata: bool,
    /// The argument `text`, which a method's response repeats.
    pub(crate) text: String,
}

impl Request {
    pub(crate) fn parse(payload: &Value, max_bytes: usize) -> Result<Self, Error> {
        if field(payload, "response_type").trim().eq_ignore_ascii_case("ephemeral") {
            return Err(Error::new("ephemeral_not_supported"));
        }
        if let Some((_, word)) = UNSUPPORTED.iter().find(|(option, _)| flag(payload, option) == Some(true)) {
            return Err(Error::new(word));
        }
        let get = |key| field(payload, key).trim().to_owned();
        let options = Options {
            channel: get("channel"),
            ts: get("ts"),
            thread_ts: get("thread_ts"),
            is_broadcast: flag(payload, "reply_broadcast") == Some(true),
            has_metadata: !get("metadata").is_empty(),
            text: prefix(&field(payload, "text"), max_bytes).to_owned(),
        };
        Ok(Self { content: Content::parse(payload, max_bytes)?, options })
    }
}

/// The message of a webhook's body, without a conversation. A text above `max_bytes` is shortened.
///
/// # Errors
/// A body that is no payload, that has nothing to show, or that has an unsupported option.
pub fn message(body: &[u8], max_bytes: usize) -> Result<Send, Error> {
    let request = Request::parse(&payload::of_webhook(body)?, max_bytes)?;
    Ok(request.content.into_message(Default::default())?.0)
}
