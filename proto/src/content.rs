//! Accessors for the content of sends (bytes or text) and of events (by relation).

use crate::{
    Bytes,
    reason::Reason,
    v1::{Relation, Send},
};

impl Relation {
    /// Whether the content is an encoded `AccessChange`.
    pub fn tells_access(self) -> bool {
        matches!(self, Self::Permissions | Self::Restricted | Self::Link | Self::AskedToJoin)
    }

    /// Whether such an event is about its conversation, and not about an earlier event.
    pub fn is_about_conversation(self) -> bool {
        matches!(self, Self::Details | Self::Cleared | Self::Call | Self::EncryptionEnabled | Self::Commit)
            || self.tells_access()
    }
}

impl Send {
    /// Takes the content, from either `body` or `text`.
    ///
    /// # Errors
    /// `MALFORMED` if both are set.
    pub fn take_content(&mut self) -> Result<Bytes, Reason> {
        let (body, text) = (std::mem::take(&mut self.body), std::mem::take(&mut self.text));
        match (body.is_empty(), text.is_empty()) {
            (_, true) => Ok(body),
            (true, false) => Ok(text.into()),
            (false, false) => Err(Reason::Malformed),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_stands_in_the_place_of_a_body_and_not_beside_it() {
        let content = |body: &'static str, text: &str| {
            Send { body: body.into(), text: text.into(), ..Send::default() }.take_content()
        };
        assert_eq!(content("", "é"), Ok("é".into()));
        assert_eq!(content("x", ""), Ok("x".into()));
        assert_eq!(content("", ""), Ok(Bytes::new()));
        assert_eq!(content("x", "x"), Err(Reason::Malformed));
    }
}
