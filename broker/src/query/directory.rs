//! Lists the conversations that the admin's own app has in one shard.

use stentor_engine::key::{Entity, Parts};
use stentor_proto::{
    ids::ConversationId,
    internal::{UserConversationState, UserState},
    v1::FindConversationsRequest,
};

use super::{Context, Query, access::Admin, paging::limit, reader::NotRead};

/// Returns the ids in the order of their keys.
impl Query for FindConversationsRequest {
    type Response = UserState;
    type Access = Admin;

    async fn run(&self, cx: Context<'_>, _: Admin) -> Result<Self::Response, NotRead> {
        let after = (!self.after.is_empty()).then(|| ConversationId::from_field("after", &self.after)).transpose()?;
        let after = after.map(|id| Entity::conversation(&cx.lookup.app, id.as_str()).head());
        let heads = cx.hosted.reader.heads(after.as_ref(), limit(self.limit), |parts, _| {
            parts.app == cx.lookup.app.as_bytes() && parts.id.starts_with(self.prefix.as_bytes())
        });
        let ids =
            heads.iter().filter_map(|(key, _)| Some(String::from_utf8_lossy(Parts::of(key.as_bytes())?.id).into()));
        let conversations = ids.map(|conversation| UserConversationState { conversation, ..Default::default() });
        Ok(UserState { conversations: conversations.collect(), ..UserState::default() })
    }
}
