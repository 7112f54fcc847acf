//! Shows and lists public conversations. The list visits the shards in order, and its cursor is `<shard>/<last id>`.

use futures_util::{StreamExt, TryStreamExt, stream};
use stentor_engine::limits;
use stentor_proto::{
    Message,
    ids::{ConversationId, MAX_CONVERSATION_BYTES, META_SHARD, ShardId},
    internal::{Audience, Lookup, lookup, lookup_done},
    method::{Method, conversations::ListPublic},
    reason::Reason,
    text::quoted,
    v1::{Conversation, ListPublicRequest, ListPublicResponse, Refusal, ShowRequest},
};
use stentor_transport::token::Claims;

use super::{Handlers, conversation_id, query::decode_response};

/// Shards that one call visits at most.
const SHARDS_PER_CALL: usize = 64;
/// Shards that one call asks concurrently.
const SHARDS_AT_ONCE: usize = 8;
/// The tag and length of an entry in the response.
const ENTRY_OVERHEAD_BYTES: usize = 4;

impl Handlers {
    /// Describes a conversation, also to an outsider if it is public and the audience allows it.
    pub(crate) async fn show_to(
        &self,
        claims: &Claims,
        request: ShowRequest,
        audience: Audience,
    ) -> Result<Conversation, Refusal> {
        let conversation = conversation_id(&request.conversation)?;
        let question = self.question(claims, conversation.as_str(), lookup::What::Show(request))?;
        let max_body_bytes = self.cluster.max_body_bytes() as u32;
        match self.cluster.lookup(Lookup { audience: audience as i32, ..question }).await? {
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
        Reason::Malformed.at_most("query", request.query.len(), crate::search::MAX_QUERY_BYTES, "bytes")?;
        let limit = if request.limit == 0 { limits::LIST_PAGE } else { request.limit.min(limits::LIST_PAGE) };
        let (first, after) = parse_cursor(&request.after)?;
        let mut shards = self.cluster.shards();
        if shards.is_empty() {
            return Err(Reason::Unavailable.refusal());
        }
        shards.retain(|&shard| shard != META_SHARD && shard >= first);
        let next = shards.get(SHARDS_PER_CALL).map(|shard| format!("{shard}/")).unwrap_or_default();
        shards.truncate(SHARDS_PER_CALL);
        let ask = |shard: ShardId| {
            let after = if shard == first { after.clone() } else { String::new() };
            self.list_shard(claims, shard, ListPublicRequest { after, limit, ..request.clone() })
        };
        let mut pages = stream::iter(shards).map(ask).buffered(SHARDS_AT_ONCE);
        let (mut conversations, mut bytes) = (Vec::new(), 0);
        while let Some((shard, page)) = pages.try_next().await? {
            for found in page.conversations {
                bytes += found.encoded_len() + ENTRY_OVERHEAD_BYTES;
                let next = format!("{shard}/{}", found.conversation);
                conversations.push(found);
                if conversations.len() == limit as usize || bytes >= max_bytes {
                    return Ok(ListPublicResponse { conversations, next });
                }
            }
            if !page.next.is_empty() {
                return Ok(ListPublicResponse { conversations, next: format!("{shard}/{}", page.next) });
            }
        }
        Ok(ListPublicResponse { conversations, next })
    }

    async fn list_shard(
        &self,
        claims: &Claims,
        shard: ShardId,
        request: ListPublicRequest,
    ) -> Result<(ShardId, ListPublicResponse), Refusal> {
        let lookup =
            self.query_lookup(claims, claims.user.as_str(), ListPublic::PATH, request.encode_to_vec().into())?;
        Ok((shard, decode_response(self.run_query(Lookup { shard: shard.0, ..lookup }).await?)?))
    }
}

/// The shard at which a page begins, and the id after which it begins there.
fn parse_cursor(after: &str) -> Result<(ShardId, String), Refusal> {
    if after.is_empty() {
        return Ok((META_SHARD, String::new()));
    }
    let parts = after.split_once('/').filter(|(_, id)| id.is_empty() || ConversationId::check(id.as_bytes()).is_ok());
    let cursor = parts.and_then(|(shard, id)| Some((ShardId(shard.parse().ok()?), id.to_owned())));
    cursor.ok_or_else(|| Reason::Malformed.invalid("after", quoted(after), "the `next` of an earlier page"))
}
