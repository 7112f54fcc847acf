//! Applies word filters to the signals that clients show as text. Other signals, such as a call's set-up, are for programs
//! and have words only by chance. A signal is never masked, and the hook does not see it.

use stentor_proto::{
    reason::Reason,
    v1::{Refusal, Signal},
};

use super::{
    Checks, OWN_TYPES,
    content::{Content, Format},
};
use crate::decisions::bot::answers::PART_TYPE;

impl Checks {
    /// Refuses a signal that would show a word of any filter. Its size must have been checked.
    pub fn check_signal(&self, signal: &Signal) -> Result<(), Refusal> {
        if self.filters.is_empty() {
            return Ok(());
        }
        let content_type = signal.content_type.to_ascii_lowercase();
        // Clients join the parts, so a word could be spread over several signals.
        if content_type == PART_TYPE {
            return Err(
                Reason::PermissionDenied.with("in an app with word filters, only `Bots/AppendText` sends parts")
            );
        }
        let is_own = content_type.starts_with(OWN_TYPES);
        let content = Content { content_type: content_type.into(), body: signal.body.clone(), ..Content::default() };
        let is_shown = match content.format() {
            Format::Text => !content.content_type.is_empty(),
            Format::Json => is_own,
            Format::Opaque => false,
        };
        if is_shown { self.check_content("body", &content) } else { Ok(()) }
    }
}
