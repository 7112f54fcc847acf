//! The reads of history and of the user's conversations. The server answers, and the vault supplies the content.

use futures_util::future::try_join_all;
use stentor_proto::{
    method::{conversations, messages},
    reason::Reason,
    v1,
};

use crate::{
    Device, Error, Result,
    context::Batch,
    device::unless_final,
    rows::EncryptedConversation,
    vault::{self, Annotations},
};

/// The conversations of a page that catch up at the same time.
const CONCURRENT: usize = 8;
const REACTIONS_PAGE: usize = 100;

impl Device {
    pub(super) async fn history(&self, request: v1::HistoryRequest) -> Result<v1::HistoryResponse> {
        let conversation = request.conversation.clone();
        let mut page = self.context.call::<messages::History>(request).await?;
        let Some(row) = self.recognize(&conversation, &page.items).await? else { return Ok(page) };
        // Later events can be reactions to those of the page.
        let stalled = self.advance(&conversation, &[], page.head).await?;
        self.report(&conversation).await?;
        let mut renderer = self.renderer(&row, stalled);
        renderer.page(&mut page).await?;
        page.events.clear();
        renderer.finish().await.map(|()| page)
    }

    pub(super) async fn show(&self, request: v1::ShowRequest) -> Result<v1::Conversation> {
        let mut conversation = self.context.call::<conversations::Show>(request).await?;
        self.describe(&mut conversation).await.map(|_| conversation)
    }

    pub(super) async fn list(&self, request: v1::ListRequest) -> Result<v1::ListResponse> {
        let mut page = self.context.call::<conversations::List>(request).await?;
        for conversations in page.conversations.chunks_mut(CONCURRENT) {
            let described: Vec<_> = conversations.iter_mut().map(|it| self.describe(it)).collect();
            try_join_all(described).await?;
        }
        Ok(page)
    }

    pub(super) async fn inbox(&self, request: v1::InboxRequest) -> Result<v1::InboxResponse> {
        let mut page = self.context.call::<conversations::Inbox>(request).await?;
        for entries in page.entries.chunks_mut(CONCURRENT) {
            let completed: Vec<_> = entries.iter_mut().map(|entry| self.complete_entry(entry)).collect();
            try_join_all(completed).await?;
        }
        Ok(page)
    }

    async fn complete_entry(&self, entry: &mut v1::InboxEntry) -> Result<()> {
        let Some(conversation) = &mut entry.conversation else { return Ok(()) };
        let Some(row) = self.describe(conversation).await? else { return Ok(()) };
        let Some(message) = &mut entry.last_message else { return Ok(()) };
        let stalled = self.advance(&row.conversation, &[], conversation.head).await?;
        let mut renderer = self.renderer(&row, stalled);
        // One conversation does not keep the reader from the others.
        if unless_final(renderer.event(message).await)?.is_none() {
            entry.last_message = None;
        }
        if conversation.unread > 0 {
            conversation.mentions.extend(vault::mentions(&self.context, &row.conversation, conversation.read).await?);
            conversation.mentions.sort_unstable();
            conversation.mentions.dedup();
        }
        renderer.finish().await
    }

    /// Returns the row of an encrypted conversation. One that the device knows as encrypted is reported so, whatever the
    /// server says.
    async fn describe(&self, conversation: &mut v1::Conversation) -> Result<Option<EncryptedConversation>> {
        let id = conversation.conversation.clone();
        let row = match conversation.encrypted {
            true => Some(self.pin(&id, 1).await?),
            false => vault::find(&self.context, &id).await?,
        };
        let Some(row) = row else { return Ok(None) };
        conversation.encrypted = true;
        let row = self.note_details(&vault::revive(&self.context, row).await?, conversation).await?;
        self.complete_view(&id, &mut conversation.view).await?;
        Ok(Some(row))
    }

    /// Stores when the conversation's messages vanish and expire, and returns its row.
    pub(super) async fn note_details(
        &self,
        row: &EncryptedConversation,
        shown: &v1::Conversation,
    ) -> Result<EncryptedConversation> {
        let (mut details, mut batch) = (shown.details.clone().unwrap_or_default(), Batch::default());
        vault::set_retention(&self.context, Some(&row.conversation), details.retention_ms()).await?;
        (details.vanish_after_ms, details.vanish_from_read) =
            (Some(details.vanish_after_ms()), Some(details.vanish_from_read()));
        let row = vault::set_vanishing(&mut batch, row, &details);
        batch.write(&self.context).await.map(|()| row)
    }

    pub(super) async fn list_reactions(&self, request: v1::ListReactionsRequest) -> Result<v1::ListReactionsResponse> {
        let row = unless_final(self.encrypted(&request.conversation).await)?.flatten();
        if row.is_none_or(|row| request.seq < row.from_seq) {
            return self.context.call::<messages::ListReactions>(request).await;
        }
        self.sync(&request.conversation).await?;
        let mut all =
            Annotations::read(&self.context, &Batch::default(), &request.conversation, request.seq).await?.list();
        all.retain(|it| request.reaction.is_empty() || it.reaction == request.reaction);
        all.retain(|it| request.choice.is_none() || it.choice == request.choice);
        let skipped = if request.after.is_empty() { Ok(0) } else { request.after.parse::<usize>() };
        let skipped =
            skipped.map_err(|_| Error::from(Reason::Malformed.with("`after` is not the `next` of a page")))?;
        let limit =
            Some(request.limit as usize).filter(|&limit| limit > 0).unwrap_or(REACTIONS_PAGE).min(REACTIONS_PAGE);
        let (total, end) = (all.len(), skipped.saturating_add(limit));
        Ok(v1::ListReactionsResponse {
            reactions: all.into_iter().skip(skipped).take(limit).collect(),
            next: if end < total { end.to_string() } else { String::new() },
            total: total as u32,
        })
    }
}
