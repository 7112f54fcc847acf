//! The inbox, the unread total, and history pages that are not consecutive.

use stentor_proto::{
    ids::key_crc,
    method::{conversations, messages, users},
    v1,
};

use crate::{
    Client, ConversationId, History, HistoryPage, Seq, StampMs,
    calls::conversations::verify,
    error::Result,
    rpc::{self, default},
};

/// Narrows a read of history. Start from `default()` and assign the fields that you need.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct HistoryFilter {
    /// Leaves out all other events, deleted messages and hidden ranges.
    pub messages_only: bool,
    /// Reads the items around this time, instead of after or before a seq.
    pub around: Option<StampMs>,
    /// Reads these events, at most 100, instead of a range.
    pub seqs: Vec<Seq>,
}

/// A filtered page of history. It can be empty although there is more.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct FilteredPage {
    /// The items; their seqs have gaps.
    pub page: HistoryPage,
    /// The `before_seq` of the preceding page, if the read went backward and did not reach the start.
    pub older: Option<Seq>,
    /// The `after_seq` of the following page, if the read went forward and did not reach the head.
    pub newer: Option<Seq>,
}

impl Client {
    /// Lists a page of the user's conversations by last activity, without the archived ones. `after` is empty for the first
    /// page, and otherwise the `next` of the previous page. A `limit` of 0 means 50.
    pub async fn inbox(&self, after: &str, limit: u32) -> Result<rpc::InboxResponse> {
        let request = rpc::InboxRequest { after: after.into(), limit, with_fields: self.inbox_fields, ..default() };
        self.call::<conversations::Inbox>(request).await
    }

    /// Counts the user's unread conversations and messages, without muted, archived and hidden conversations.
    pub async fn count_unread(&self) -> Result<rpc::UnreadTotal> {
        self.call::<users::CountUnread>(default()).await
    }

    /// Like [`Client::history`], with a filter.
    pub async fn history_filtered(
        &self,
        id: &ConversationId,
        which: History,
        filter: HistoryFilter,
    ) -> Result<FilteredPage> {
        let request = v1::HistoryRequest {
            conversation: id.to_string(),
            after_seq: which.after_seq.map(|seq| seq.0),
            before_seq: which.before_seq.map(|seq| seq.0),
            limit: which.limit,
            linearizable: which.linearizable,
            at_least_seq: which.at_least_seq.0,
            with_deleted: !filter.messages_only,
            messages_only: filter.messages_only,
            around_ms: filter.around.map(|time| time.0),
            seqs: filter.seqs.iter().map(|seq| seq.0).collect(),
            ..default()
        };
        let page = self.request::<messages::History>(request).await?;
        let [older, newer] = [page.older_seq, page.newer_seq].map(|seq| (seq > 0).then_some(Seq(seq)));
        let app = self.shared.identity.get().map_or("", |identity| identity.app.as_str());
        let page = verify(page, key_crc(app.as_bytes(), id.as_str().as_bytes()), which.after_seq, false)?;
        Ok(FilteredPage { page, older, newer })
    }
}
