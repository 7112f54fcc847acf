//! Searches messages and the directory.

use stentor_client::rpc;

use crate::{
    client::NativeClient,
    error::{Result, count, signed},
    inbox::{MessagePreview, preview},
};

#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct FoundMessages {
    /// The best match first.
    pub hits: Vec<SearchHit>,
    /// The `after` of the next page. It is unset on the last one; an earlier page can be empty.
    pub next: Option<String>,
    /// Matches can be missing, as while the index is being built.
    pub incomplete: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct SearchHit {
    pub conversation: String,
    pub message: MessagePreview,
    pub time_ms: i64,
    /// The matches in the message's text.
    pub highlights: Vec<Highlight>,
}

/// The offsets count UTF-16 units, and `end` is exclusive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Record)]
pub struct Highlight {
    pub start: i32,
    pub end: i32,
}

#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct FoundUsers {
    pub users: Vec<FoundUser>,
    /// As in `FoundMessages`.
    pub next: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct FoundUser {
    pub user: String,
    pub name: String,
    pub picture: String,
    pub bot: bool,
}

fn hit(hit: rpc::SearchHit) -> SearchHit {
    let event = hit.event.unwrap_or_default();
    let (time_ms, message) = (signed(event.time_ms), preview(event));
    let units = |bytes: u32| Some(count(message.text.get(..bytes as usize)?.encode_utf16().count()));
    let highlight = |it: &rpc::Highlight| {
        Some(Highlight { start: units(it.start)?, end: units(it.start.checked_add(it.length)?)? })
    };
    let highlights = hit.highlights.iter().filter_map(highlight).collect();
    SearchHit { conversation: hit.conversation, message, time_ms, highlights }
}

#[uniffi::export]
impl NativeClient {
    pub async fn search(
        &self,
        query: String,
        conversation: Option<String>,
        after: Option<String>,
    ) -> Result<FoundMessages> {
        let mut request = rpc::SearchRequest::default();
        (request.query, request.conversation) = (query, conversation.unwrap_or_default());
        (request.after, request.allow_partial) = (after.unwrap_or_default(), true);
        let page = self.run(|client| async move { Ok(client.call::<rpc::search::Messages>(request).await?) }).await?;
        Ok(FoundMessages {
            hits: page.hits.into_iter().map(hit).collect(),
            next: Some(page.next).filter(|next| !next.is_empty()),
            incomplete: page.building || page.partial,
        })
    }

    pub async fn search_users(&self, query: String, after: Option<String>) -> Result<FoundUsers> {
        let after = after.unwrap_or_default();
        let page = self.run(|client| async move { Ok(client.search_users(&query, &after, 0).await?) }).await?;
        let user = |it: rpc::FoundUser| FoundUser { user: it.user, name: it.name, picture: it.picture, bot: it.bot };
        Ok(FoundUsers {
            users: page.users.into_iter().map(user).collect(),
            next: Some(page.next).filter(|it| !it.is_empty()),
        })
    }
}
