//! Reads a conversation's history page by page.

use stentor_cli_core::{api::Api, failure::Failure};
use stentor_proto::{
    method::messages,
    v1::{HistoryRequest, HistoryResponse, item},
};

/// Reads on from some event as whoever the token is for.
pub(crate) struct Pages<'a> {
    api: &'a Api,
    conversation: &'a str,
    after: u64,
    /// With what a legal hold keeps.
    held: bool,
    has_more: bool,
}

impl<'a> Pages<'a> {
    /// From behind this event on.
    pub(crate) fn new(api: &'a Api, conversation: &'a str, after: u64) -> Self {
        Self { api, conversation, after, held: false, has_more: true }
    }

    /// All of it, with what a legal hold keeps.
    pub(crate) fn held(api: &'a Api, conversation: &'a str) -> Self {
        Self { held: true, ..Self::new(api, conversation, 0) }
    }

    /// The next one.
    pub(crate) async fn next(&mut self) -> Result<Option<HistoryResponse>, Failure> {
        if !self.has_more {
            return Ok(None);
        }
        let (conversation, after_seq) = (self.conversation.to_owned(), Some(self.after));
        let of = HistoryRequest { conversation, after_seq, ..HistoryRequest::default() };
        let request = HistoryRequest { held: self.held, with_deleted: true, with_erasures: true, ..of };
        let page = Box::pin(self.api.call::<messages::History>(request)).await?;
        for item in &page.items {
            self.after = if let Some(item::Item::Hidden(hidden)) = item.item { hidden.to } else { self.after + 1 };
        }
        self.has_more = page.more && !page.items.is_empty();
        Ok(Some(page))
    }
}
