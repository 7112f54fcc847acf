//! Finds the client ids that the caller has used in a conversation. They are the caller's own, so no membership is needed.

use stentor_engine::{dedup::client_id::key_of, key::Entity};
use stentor_flow::limits;
use stentor_proto::{
    ids::{ClientId, ConversationId},
    internal::{UsedIdsRequest, UsedIdsResponse},
    reason::Reason,
};

use super::{
    Context, Query,
    access::Caller,
    reader::{NotRead, bad_id},
};

impl Query for UsedIdsRequest {
    type Response = UsedIdsResponse;
    type Access = Caller;

    async fn run(&self, cx: Context<'_>, _: Caller) -> Result<Self::Response, NotRead> {
        ConversationId::check(self.conversation.as_bytes()).map_err(bad_id)?;
        let ids = &self.client_ids;
        if ids.len() > limits::SESSION_SENDS_IN_FLIGHT || ids.iter().any(|id| ClientId::check(id.as_bytes()).is_err()) {
            return Err(Reason::Malformed.into());
        }
        let entity = Entity::conversation(&cx.lookup.app, &self.conversation);
        let keys = ids.iter().map(|id| key_of(&entity, &cx.lookup.user, id.as_bytes())).collect();
        let rows = cx.hosted.reader.rows(keys).await?;
        let client_ids = ids.iter().zip(rows).filter_map(|(id, row)| row.map(|_| id.clone())).collect();
        Ok(UsedIdsResponse { client_ids })
    }
}
