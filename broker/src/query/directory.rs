//! The conversations of an app in one shard, for an admin. Must never name those of another app.

use stentor_engine::key::{Entity, Parts};
use stentor_proto::{
    ids::ConversationId,
    internal::{Lookup, UserConversationState, UserState},
    reason::Reason,
    v1::FindConversationsRequest,
};

use super::{
    paging::limit,
    reader::{NotRead, bad_id, may_answer},
};
use crate::replica::shard::HostedShard;

/// Their ids, in the order of their keys.
pub(crate) async fn find(
    hosted: &HostedShard,
    lookup: &Lookup,
    asked: &FindConversationsRequest,
) -> Result<UserState, NotRead> {
    if !lookup.admin {
        return Err(Reason::AdminOnly.into());
    }
    let after = (!asked.after.is_empty()).then(|| ConversationId::new(&asked.after)).transpose().map_err(bad_id)?;
    let after = after.map(|id| Entity::conversation(&lookup.app, id.as_str()).head());
    may_answer(hosted, false).await?;
    let heads = hosted.reader.heads(after.as_ref(), limit(asked.limit), |parts, _| {
        parts.app == lookup.app.as_bytes() && parts.id.starts_with(asked.prefix.as_bytes())
    });
    let ids = heads.iter().filter_map(|(key, _)| Some(String::from_utf8_lossy(Parts::of(key.as_bytes())?.id).into()));
    let conversations = ids.map(|conversation| UserConversationState { conversation, ..Default::default() });
    Ok(UserState { conversations: conversations.collect(), ..UserState::default() })
}
