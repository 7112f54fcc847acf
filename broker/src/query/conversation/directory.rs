//! Lists the conversations that the admin's own app has in one shard.

use stentor_proto::{
    ids::ConversationId,
    internal::{UserConversationState, UserState},
    v1::FindConversationsRequest,
};

use crate::query::{Context, Query, access::Admin, paging::limit, reader::NotRead};

/// Returns the ids in byte order.
impl Query for FindConversationsRequest {
    type Response = UserState;
    type Access = Admin;

    async fn run(&self, cx: Context<'_>, _: Admin) -> Result<Self::Response, NotRead> {
        let after = (!self.after.is_empty()).then(|| ConversationId::from_field("after", &self.after)).transpose()?;
        let (reader, app, limit) = (&cx.hosted.reader, &cx.lookup.app, limit(self.limit));
        let ids = match self.fields.is_empty() {
            true => reader.conversations(app, &self.prefix, after.as_ref(), limit).await?,
            false => reader.conversations_with(app, &self.fields, &self.prefix, after.as_ref(), limit).await?,
        };
        let conversations =
            ids.iter().map(|id| UserConversationState { conversation: id.to_string(), ..Default::default() });
        Ok(UserState { conversations: conversations.collect(), ..UserState::default() })
    }
}
