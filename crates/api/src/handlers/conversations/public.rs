//! Shows and lists public conversations. The list visits the shards in the order of their slots.

use futures_util::{StreamExt, TryStreamExt, stream};
use stentor_engine::slots::{ListCursor, Slots};
use stentor_flow::limits;
use stentor_proto::{
    Message,
    ids::MAX_CONVERSATION_BYTES,
    internal::{Audience, Lookup, lookup, lookup_done},
    method::conversations::ListPublic,
    reason::Reason,
    v1::{Conversation, ListPublicRequest, ListPublicResponse, Refusal, ShowRequest},
};
use stentor_transport::token::Claims;

use crate::handlers::{Handlers, bad_cursor, conversation_id};

/// Shards that one call visits at most.
const SHARDS_PER_CALL: usize = 64;
/// Shards that one call asks concurrently.
const SHARDS_AT_ONCE: usize = 8;
/// The tag and length of an entry in the response.
const ENTRY_OVERHEAD_BYTES: usize = 4;

impl Handlers {
    /// Describes a conversation, also to an outsider if it is public and the audience allows it. `read` is the caller's read
    /// cursor, for a list.
    pub(crate) async fn show_to(
        &self,
        claims: &Claims,
        request: ShowRequest,
        audience: Audience,
        read: Option<u64>,
    ) -> Result<Conversation, Refusal> {
        let conversation = conversation_id(&request.conversation)?;
        let question = self.question(claims, conversation.as_str(), lookup::What::Show(request))?;
        let max_body_bytes = self.cluster.services().max_body_bytes as u32;
        match self.cluster.lookup(Lookup { audience: audience as i32, read, ..question }).await? {
            lookup_done::Result::Show(shown) => Ok(Conversation { max_body_bytes, ..*shown }),
            _ => Err(Reason::Internal.refusal()),
        }
    }

    /// A page of the app's public conversations, of about `max_bytes` at most.
    pub(crate) async fn list_public(
        &self,
        claims: &Claims,
        request: ListPublicRequest,
        max_bytes: usize,
    ) -> Result<ListPublicResponse, Refusal> {
        Reason::Malformed.at_most("prefix", request.prefix.len(), MAX_CONVERSATION_BYTES, "bytes")?;
        Reason::Malformed.at_most(
            "query",
            request.query.len(),
            crate::handlers::users::directory::MAX_QUERY_BYTES,
            "bytes",
        )?;
        let limit = if request.limit == 0 { limits::LIST_PAGE } else { request.limit.min(limits::LIST_PAGE) };
        let mut parts = self.list_parts(parse_cursor(&request.after)?)?;
        let next = parts.get(SHARDS_PER_CALL).map(ToString::to_string).unwrap_or_default();
        parts.truncate(SHARDS_PER_CALL);
        let handlers = &self.allowing_partial(request.allow_partial);
        let ask = |ListCursor { slots, after }| {
            handlers.list_part(claims, slots, ListPublicRequest { after, limit, ..request.clone() })
        };
        let mut pages = stream::iter(parts).map(ask).buffered(handlers.concurrency(SHARDS_AT_ONCE));
        let (mut conversations, mut bytes) = (Vec::new(), 0);
        while let Some((slots, page)) = pages.try_next().await? {
            let cursor = |after: String| ListCursor { slots: slots.clone(), after }.to_string();
            for found in page.conversations {
                bytes += found.encoded_len() + ENTRY_OVERHEAD_BYTES;
                let id = found.conversation.clone();
                conversations.push(found);
                if conversations.len() == limit as usize || bytes >= max_bytes {
                    return Ok(ListPublicResponse { conversations, next: cursor(id), partial: handlers.is_partial() });
                }
            }
            if !page.next.is_empty() {
                return Ok(ListPublicResponse {
                    conversations,
                    next: cursor(page.next),
                    partial: handlers.is_partial(),
                });
            }
        }
        Ok(ListPublicResponse { conversations, next, partial: handlers.is_partial() })
    }

    /// A page of the conversations in these slots, ordered by id. After a split they are in several shards.
    async fn list_part(
        &self,
        claims: &Claims,
        slots: Slots,
        request: ListPublicRequest,
    ) -> Result<(Slots, ListPublicResponse), Refusal> {
        let pages = self.query_each_shard::<ListPublic>(claims, slots.clone(), &request).await?;
        Ok((slots, merged(pages)))
    }
}

/// Merges the pages of several shards. The result ends where the first of them ends.
fn merged(pages: Vec<ListPublicResponse>) -> ListPublicResponse {
    let next = pages.iter().map(|page| &page.next).filter(|next| !next.is_empty()).min().cloned().unwrap_or_default();
    let mut conversations: Vec<_> = pages.into_iter().flat_map(|page| page.conversations).collect();
    conversations.retain(|found| next.is_empty() || found.conversation <= next);
    conversations.sort_by(|a, b| a.conversation.cmp(&b.conversation));
    ListPublicResponse { conversations, next, partial: false }
}

fn parse_cursor(after: &str) -> Result<Option<ListCursor>, Refusal> {
    match ListCursor::parse(after) {
        None if !after.is_empty() => Err(bad_cursor(after)),
        cursor => Ok(cursor),
    }
}
