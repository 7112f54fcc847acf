//! Reads the state of a conversation's MLS group, the Welcomes that wait for the caller's device, and expired commits.

pub(super) mod keys;
pub(super) mod resend;

use stentor_api::member_id;
use stentor_engine::{
    access::View,
    conversation::{
        deletion::delete::is_tombstone,
        encryption::{is_encrypted, waiting, welcomes},
        live::is_live,
        read_state::receive,
    },
    key::Entity,
    rows::Row,
};
use stentor_flow::limits;
use stentor_proto::{
    Bytes,
    ids::{ConversationId, Seq},
    internal::{GroupRow, PendingWelcome},
    reason::Reason,
    v1::{
        ExpiredCommit, GetDeletionRequest, GetDeletionResponse, GetGroupRequest, GetGroupResponse, GetWelcomeResponse,
        ListExpiredCommitsRequest, ListExpiredCommitsResponse, WelcomeRequest,
    },
};

use super::{
    Context, Query,
    access::{Access, Caller, Member},
    reader::{NotRead, Reader, bad_id, conversation_of},
};

/// As [`Member`], or a user who was removed after the switch. An open stream brings that user's events up to the removal, and
/// the device may need a Welcome for them.
pub(super) struct Recipient(pub(super) Member);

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

/// A [`Recipient`], or `None` for a viewer of a live room. A device asks for the group before it sends a comment.
pub(super) struct Sender(Option<Member>);

impl Access for Sender {
    async fn check(cx: Context<'_>, target: &str) -> Result<Self, NotRead> {
        let checked = Recipient::check(cx, target).await;
        if matches!(&checked, Err(NotRead::Refused(refusal)) if refusal.reason == Reason::NotAParticipant.code()) {
            let access = cx.hosted.reader.row(&Entity::conversation(&cx.lookup.app, target).access()).await?;
            if is_live(access.as_ref()) {
                return Ok(Self(None));
            }
        }
        checked.map(|recipient| Self(Some(recipient.0)))
    }
}

fn group_of(row: Option<Row>) -> GroupRow {
    if let Some(Row::Group(group)) = row { *group } else { GroupRow::default() }
}

/// The last seq that a device of the caller has received, readable or not.
fn received_seq(view: &View) -> u64 {
    view.participant().map_or(0, |row| waiting::reported(row).0.max(receive::position(row).0))
}

/// The Welcomes of the caller's device in a `Group` row, the earliest first. None is from after the caller's removal.
fn pending(Context { lookup, .. }: Context<'_>, view: &View, row: Option<Row>) -> Vec<PendingWelcome> {
    let group = group_of(row);
    let member = member_id(&lookup.app, &lookup.user, &lookup.device);
    let last = if view.may_read().is_ok() { u64::MAX } else { view.head().0 };
    welcomes::pending(&group, &member).filter(|welcome| welcome.seq <= last).cloned().collect()
}

impl Query for GetGroupRequest {
    type Response = GetGroupResponse;
    type Access = Sender;

    fn is_linearizable(&self) -> bool {
        true
    }

    async fn run(&self, cx: Context<'_>, caller: Sender) -> Result<GetGroupResponse, NotRead> {
        let Some(Member { entity, view }) = caller.0 else { return Ok(GetGroupResponse::default()) };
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
            received_seq: received_seq(&view),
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

impl Query for ListExpiredCommitsRequest {
    type Response = ListExpiredCommitsResponse;
    type Access = Recipient;

    async fn run(&self, cx: Context<'_>, caller: Recipient) -> Result<Self::Response, NotRead> {
        let (Member { entity, view }, mut bytes) = (caller.0, 0);
        let mut listed = group_of(cx.hosted.reader.row(&entity.group()).await?).expired;
        listed.retain(|commit| {
            let is_listed = commit.epoch > self.after_epoch && view.was_participant_at(Seq(commit.seq));
            let has_room = bytes < limits::PAGE_BYTES as u64;
            bytes += if is_listed { commit.bytes } else { 0 };
            is_listed && has_room
        });
        let rows = cx.hosted.reader.rows(listed.iter().map(|it| entity.expired_commit(it.epoch)).collect()).await?;
        let commits = listed.iter().zip(rows).filter_map(|(listed, row)| match row? {
            Row::ExpiredCommit(row) => Some(ExpiredCommit { epoch: listed.epoch, seq: listed.seq, body: row.body }),
            _ => None,
        });
        Ok(ListExpiredCommitsResponse { commits: commits.collect() })
    }
}

/// A tombstone has no participants, so any user of the app can ask. The direct conversation of other users looks absent.
impl Query for GetDeletionRequest {
    type Response = GetDeletionResponse;
    type Access = Caller;

    fn is_linearizable(&self) -> bool {
        true
    }

    async fn run(&self, cx: Context<'_>, _: Caller) -> Result<Self::Response, NotRead> {
        let id = ConversationId::from_field("conversation", &self.conversation)?;
        let is_foreign = id.direct_users().is_some_and(|(one, other)| ![one, other].contains(&cx.lookup.user.as_str()));
        let head = cx.hosted.reader.row(&Entity::conversation(&cx.lookup.app, id.as_str()).head()).await?;
        let deleted = matches!(head, Some(Row::Conversation(head)) if is_tombstone(&head) && is_encrypted(&head));
        Ok(GetDeletionResponse { deleted: deleted && !is_foreign })
    }
}
