//! Reads the state of a conversation's MLS group, and the Welcomes that wait for the caller's device.

use stentor_api::member_id;
use stentor_engine::{
    access::View,
    conversation::encryption::{is_encrypted, welcomes},
    rows::Row,
};
use stentor_proto::{
    Bytes,
    ids::ConversationId,
    internal::{GroupRow, PendingWelcome},
    reason::Reason,
    v1::{GetGroupRequest, GetGroupResponse, GetWelcomeResponse, WelcomeRequest},
};

use super::{
    Context, Query,
    access::{Access, Member},
    reader::{NotRead, Reader, bad_id, conversation_of},
};

/// As [`Member`], or a user who was removed after the switch. An open stream brings that user's events up to the removal, and
/// the device may need a Welcome for them.
pub(super) struct Recipient(Member);

impl Access for Recipient {
    async fn check(Context { hosted, lookup, .. }: Context<'_>, target: &str) -> Result<Self, NotRead> {
        ConversationId::check(target.as_bytes()).map_err(bad_id)?;
        let Reader { entity, view, .. } = Reader::open(hosted, &lookup.app, target, &lookup.user, lookup.admin).await?;
        if !(1..=view.head().0).contains(&view.row().encrypted_seq) {
            view.may_read()?;
        }
        Ok(Self(Member { entity, view }))
    }
}

/// The Welcomes of the caller's device in a `Group` row, the earliest first. None is from after the caller's removal.
fn pending(Context { lookup, .. }: Context<'_>, view: &View, row: Option<Row>) -> Vec<PendingWelcome> {
    let group = if let Some(Row::Group(group)) = row { group } else { GroupRow::default() };
    let member = member_id(&lookup.app, &lookup.user, &lookup.device);
    let last = if view.may_read().is_ok() { u64::MAX } else { view.head().0 };
    welcomes::pending(&group, &member).filter(|welcome| welcome.seq <= last).cloned().collect()
}

impl Query for GetGroupRequest {
    type Response = GetGroupResponse;
    type Access = Recipient;

    fn is_linearizable(&self) -> bool {
        true
    }

    async fn run(&self, cx: Context<'_>, caller: Recipient) -> Result<GetGroupResponse, NotRead> {
        let Member { entity, view } = caller.0;
        if let Err(reason) = view.may_read() {
            if !self.upto_removal {
                return Err(reason.into());
            }
            let group = cx.hosted.reader.row(&entity.group()).await?;
            let welcome = pending(cx, &view, group).into_iter().next().unwrap_or_default();
            return Ok(GetGroupResponse {
                encrypted_seq: view.row().encrypted_seq,
                head: view.head().0,
                welcome_seq: welcome.seq,
                welcome_epoch: welcome.epoch,
                ..GetGroupResponse::default()
            });
        }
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
        let welcome = pending(cx, &view, rows.next().flatten()).into_iter().next().unwrap_or_default();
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
    type Access = Recipient;

    async fn run(&self, cx: Context<'_>, caller: Recipient) -> Result<GetWelcomeResponse, NotRead> {
        let Member { entity, view } = caller.0;
        let mut rows = cx.hosted.reader.rows(vec![entity.group(), entity.welcome(self.epoch)]).await?.into_iter();
        let is_for_caller = pending(cx, &view, rows.next().flatten()).iter().any(|welcome| welcome.epoch == self.epoch);
        match rows.next().flatten() {
            Some(Row::Welcome(row)) if is_for_caller => Ok(GetWelcomeResponse { welcome: row.welcome }),
            _ => Err(Reason::UnknownWelcome.into()),
        }
    }
}
