//! Reads whether a conversation is under a legal hold. Participants must not learn it.

use stentor_engine::rows::Row;
use stentor_proto::v1::{GetHoldRequest, GetHoldResponse};

use crate::query::{
    Context, Query,
    access::{Access, Admin, Member},
    reader::NotRead,
};

impl Query for GetHoldRequest {
    type Response = GetHoldResponse;
    type Access = Admin;

    fn is_linearizable(&self) -> bool {
        true
    }

    async fn run(&self, cx: Context<'_>, _: Admin) -> Result<GetHoldResponse, NotRead> {
        let Member { entity, .. } = Member::check(cx, &self.conversation).await?;
        Ok(match cx.hosted.reader.row(&entity.hold()).await? {
            Some(Row::Hold(hold)) => {
                GetHoldResponse { held: true, since_ms: hold.since_ms, by: String::from_utf8_lossy(&hold.by).into() }
            }
            _ => GetHoldResponse::default(),
        })
    }
}
