//! Reads the state of a conversation's MLS group, and the Welcomes that wait for the caller's device.

use stentor_api::member_id;
use stentor_engine::{
    conversation::encryption::{is_encrypted, welcomes},
    rows::Row,
};
use stentor_proto::{
    Bytes,
    internal::{GroupRow, PendingWelcome},
    reason::Reason,
    v1::{GetGroupRequest, GetGroupResponse, GetWelcomeResponse, WelcomeRequest},
};

use super::{
    Context, Query,
    access::Member,
    reader::{NotRead, conversation_of},
};

/// The Welcomes of the caller's device in a `Group` row, the earliest first.
fn pending(Context { lookup, .. }: Context<'_>, row: Option<Row>) -> Vec<PendingWelcome> {
    let group = if let Some(Row::Group(group)) = row { group } else { GroupRow::default() };
    let member = member_id(&lookup.app, &lookup.user, &lookup.device);
    welcomes::pending(&group, &member).cloned().collect()
}

impl Query for GetGroupRequest {
    type Response = GetGroupResponse;
    type Access = Member;

    fn is_linearizable(&self) -> bool {
        true
    }

    async fn run(&self, cx: Context<'_>, Member { entity, view }: Member) -> Result<GetGroupResponse, NotRead> {
        if !is_encrypted(view.row()) {
            return Ok(GetGroupResponse { head: view.head().0, ..GetGroupResponse::default() });
        }
        // Rows of one applied entry, so that the GroupInfo is that of the epoch.
        let mut keys = vec![entity.head(), entity.group()];
        keys.extend(self.with_group_info.then(|| entity.group_info()));
        let mut rows = cx.hosted.reader.rows(keys).await?.into_iter();
        let stored = conversation_of(rows.next().flatten())?.ok_or(Reason::UnknownConversation)?;
        // After a rescue, only the view has moved up to the seq floor.
        let head = if view.row().next_seq > stored.next_seq { *view.row() } else { stored };
        let welcome = pending(cx, rows.next().flatten()).into_iter().next().unwrap_or_default();
        Ok(GetGroupResponse {
            encrypted_seq: head.encrypted_seq,
            head: head.next_seq.saturating_sub(1),
            epoch: head.epoch,
            group_epoch: head.group_epoch,
            needs_commit: head.needs_commit,
            group_info: match rows.next().flatten() {
                Some(Row::GroupInfo(row)) if head.group_epoch > 0 => row.group_info,
                _ => Bytes::new(),
            },
            welcome_seq: welcome.seq,
            welcome_epoch: welcome.epoch,
        })
    }
}

impl Query for WelcomeRequest {
    type Response = GetWelcomeResponse;
    type Access = Member;

    async fn run(&self, cx: Context<'_>, Member { entity, .. }: Member) -> Result<GetWelcomeResponse, NotRead> {
        let mut rows = cx.hosted.reader.rows(vec![entity.group(), entity.welcome(self.epoch)]).await?.into_iter();
        let is_for_caller = pending(cx, rows.next().flatten()).iter().any(|welcome| welcome.epoch == self.epoch);
        match rows.next().flatten() {
            Some(Row::Welcome(row)) if is_for_caller => Ok(GetWelcomeResponse { welcome: row.welcome }),
            _ => Err(Reason::UnknownWelcome.into()),
        }
    }
}
