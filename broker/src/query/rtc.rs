//! Reads a conversation's running call: its state for a participant, and its row for a node.

use stentor_engine::{conversation::rtc, key::Entity, rows::Row};
use stentor_proto::{
    ids::ConversationId,
    internal::{CallRowRequest, CallRowResponse},
    v1::{CallResponse, GetCallRequest, Permission},
};

use super::{
    Context, Query,
    access::{Caller, Member},
    reader::{NotRead, bad_id, conversation_of},
};

/// The row and the head of the same applied entry, so that clients can order responses by the head.
async fn read(cx: Context<'_>, entity: &Entity) -> Result<CallRowResponse, NotRead> {
    let mut rows = cx.hosted.reader.rows(vec![entity.head(), entity.call()]).await?.into_iter();
    let head = conversation_of(rows.next().flatten())?.unwrap_or_default();
    let row = if let Some(Row::Call(row)) = rows.next().flatten() { Some(*row) } else { None };
    Ok(CallRowResponse {
        row: row.filter(|row| row.call == head.call),
        head: head.next_seq.saturating_sub(1),
        now_ms: cx.now.0,
    })
}

impl Query for GetCallRequest {
    type Response = CallResponse;
    type Access = Member;

    async fn run(&self, cx: Context<'_>, Member { entity, view }: Member) -> Result<CallResponse, NotRead> {
        let CallRowResponse { row, head, now_ms } = read(cx, &entity).await?;
        let mut call = row.map(|row| rtc::view(&row, &cx.lookup.user, now_ms));
        if let Some(call) = call.as_mut().filter(|call| call.rings_for_ms > 0) {
            let access = if view.is_ruled() { cx.hosted.reader.row(&entity.access()).await? } else { None };
            let access = if let Some(Row::Access(access)) = &access { Some(access) } else { None };
            // It does not ring for somebody who cannot answer.
            if cx.lookup.admin || view.rights(access).may(Permission::Send, cx.now).is_err() {
                call.rings_for_ms = 0;
            }
        }
        if let Some(call) = call.as_mut().filter(|_| view.conceals(cx.list_subscribers))
            && !call.devices.iter().any(|device| device.user == cx.lookup.user)
        {
            (call.started_by, call.devices) = Default::default();
        }
        Ok(CallResponse { call, seq: head })
    }
}

/// Only nodes send it, and they check the caller themselves.
impl Query for CallRowRequest {
    type Response = CallRowResponse;
    type Access = Caller;

    async fn run(&self, cx: Context<'_>, _: Caller) -> Result<CallRowResponse, NotRead> {
        ConversationId::check(self.conversation.as_bytes()).map_err(bad_id)?;
        read(cx, &Entity::conversation(&cx.lookup.app, &self.conversation)).await
    }
}
