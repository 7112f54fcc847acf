//! Reads of a user's shard: the conversation list, blocked users and profiles.
//!
//! The list's head is read before the list. A session continues from that head, so it cannot miss a change.

use std::collections::VecDeque;

use stentor_engine::{
    key::{Entity, Kind},
    rescue::floor,
    rows::Row,
    user::{self, set_view},
};
use stentor_flow::limits;
use stentor_proto::{
    Message,
    ids::{ConversationId, DeviceId, UserId},
    internal::{CursorRow, Lookup, UserConversationRow, UserConversationState, UserState, ViewRow},
    reason::Reason,
    v1::{GetProfilesRequest, GetProfilesResponse, ListBlockedRequest, ListBlockedResponse, ListRequest, UserProfile},
};

use crate::{
    query::{
        Context, Query,
        access::Caller,
        paging::{self, limit, sub},
        reader::{NotRead, bad_id, user_row},
    },
    replica::shard::HostedShard,
};

/// Scans of one page: there may be few that are asked for among many.
const SCANS: usize = 32;
/// Users of one question for profiles: those of one call.
const PROFILES: usize = 100;

/// Returns the list as the user's shard has it. The API adds each conversation's description.
impl Query for ListRequest {
    type Response = UserState;
    type Access = Caller;

    async fn run(&self, cx: Context<'_>, Caller(user): Caller) -> Result<Self::Response, NotRead> {
        // A session that follows the list's changes waits for new conversations, which have no cursors yet.
        if cx.lookup.changed_after == 0 {
            cx.flush_deferred(&user).await;
        }
        // Before the list: whatever changes while that is read has a higher seq.
        let (row, seq_floor) = (user_row(cx.hosted, &user).await?, cx.hosted.reader.seq_floor(user.app()));
        let (head, lost_sessions) = (floor::user_head(&row, seq_floor).0, floor::lost_sessions(&row, seq_floor));
        let (listed, next) = page(cx.hosted, &user, cx.lookup, self).await?;
        let device = DeviceId::check(cx.lookup.device.as_bytes()).ok();
        let mut keys: Vec<_> = device.map(|device| user::device_key(&user, device)).into_iter().collect();
        for (conversation, row) in &listed {
            keys.push(user::read_key(&user, conversation));
            keys.extend(device.map(|device| user.delivered(device, conversation)));
            keys.extend(row.view.as_ref().filter(|view| view.draft).map(|_| user::draft_key(&user, conversation)));
        }
        let mut rows: VecDeque<Option<Row>> = cx.hosted.reader.rows(keys).await?.into();
        let mut next_row = || rows.pop_front().flatten();
        let (session_no, signed_out) = match device.map(|_| next_row()) {
            Some(Some(Row::Device(row))) => (Some(row.session_no), row.signed_out.is_some()),
            other => (other.map(|_| 0), false),
        };
        let total = row.conversations;
        let state = |(conversation, row): (String, UserConversationRow)| UserConversationState {
            conversation,
            read: cursor(next_row()),
            delivered: device.map_or(0, |_| cursor(next_row())),
            removed: row.removed,
            seq: row.seq,
            adder: row.adder,
            user_seq: row.user_seq,
            has_resend_notice: row.resend_seq > cx.lookup.changed_after,
            view: row.view.map(|view| set_view::shown(&view, draft(&view, &mut next_row), cx.now.0)),
        };
        let conversations = listed.into_iter().map(state).collect();
        Ok(UserState {
            conversations,
            contacts: super::contacts::versions(cx, &user).await?,
            next,
            head,
            session_no,
            lost_sessions,
            signed_out,
            total,
        })
    }
}

fn cursor(row: Option<Row>) -> u64 {
    match row {
        Some(Row::Cursor(CursorRow { seq })) => seq,
        _ => 0,
    }
}

fn draft(view: &ViewRow, next_row: &mut impl FnMut() -> Option<Row>) -> String {
    match view.draft.then(next_row).flatten() {
        Some(Row::Draft(draft)) => draft.text,
        _ => String::new(),
    }
}

/// Those that are asked for, and where the next page begins.
async fn page(
    hosted: &HostedShard,
    user: &Entity,
    lookup: &Lookup,
    list: &ListRequest,
) -> Result<(Vec<(String, UserConversationRow)>, String), NotRead> {
    if !lookup.only.is_empty() {
        ConversationId::check(lookup.only.as_bytes()).map_err(bad_id)?;
        let row = hosted.reader.row(&user::conversation_key(user, &lookup.only)).await?;
        let found = if let Some(Row::UserConversation(row)) = row { Some((lookup.only.clone(), *row)) } else { None };
        return Ok((found.into_iter().collect(), String::new()));
    }
    let limit = limit(list.limit);
    let of = user.key(Kind::UserConversation, &[]);
    let mut after = (!list.after.is_empty()).then(|| user::conversation_key(user, &list.after));
    let mut found = Vec::new();
    for _ in 0..SCANS {
        let rows = hosted.reader.scan(of.as_bytes(), after.as_ref(), limit).await?;
        let is_last = rows.len() < limit;
        for (key, row) in rows {
            let Row::UserConversation(row) = row else { return Err(Reason::Internal.into()) };
            let is_news = lookup.changed_after == 0 || row.user_seq > lookup.changed_after;
            let is_archived = row.view.as_ref().is_some_and(|view| view.archived);
            let is_wanted = list.request.is_none_or(|wanted| user::is_listed_as_request(row.view.as_ref(), wanted));
            if is_news && is_wanted && list.archived.is_none_or(|wanted| wanted == is_archived) {
                found.push((sub(&key)?, *row));
            }
            if found.len() == limit {
                let next = sub(&key)?;
                return Ok((found, next));
            }
            after = Some(key);
        }
        if is_last {
            return Ok((found, String::new()));
        }
    }
    let next = after.as_ref().map(sub).transpose()?.unwrap_or_default();
    Ok((found, next))
}

impl Query for ListBlockedRequest {
    type Response = ListBlockedResponse;
    type Access = Caller;

    async fn run(&self, cx: Context<'_>, Caller(user): Caller) -> Result<Self::Response, NotRead> {
        let is_blocked = |row: &Row| matches!(row, Row::Blocked(row) if !row.lifted);
        if !cx.lookup.only.is_empty() {
            UserId::check(cx.lookup.only.as_bytes()).map_err(bad_id)?;
            let row = cx.hosted.reader.row(&user::blocked_key(&user, &cx.lookup.only)).await?;
            let users = row.filter(is_blocked).map(|_| cx.lookup.only.clone()).into_iter().collect();
            return Ok(ListBlockedResponse { users, next: String::new() });
        }
        let (rows, next) = paging::page(cx.hosted, (&user, Kind::Blocked), &self.after, self.limit).await?;
        let users = rows.into_iter().filter(|(_, row)| is_blocked(row)).map(|(user, _)| user);
        Ok(ListBlockedResponse { users: users.collect(), next })
    }
}

/// Every user of an app may read its profiles. The API has grouped the users by shard.
impl Query for GetProfilesRequest {
    type Response = GetProfilesResponse;
    type Access = Caller;

    async fn run(&self, cx: Context<'_>, _: Caller) -> Result<Self::Response, NotRead> {
        if self.users.len() > PROFILES {
            return Err(Reason::TooManyParticipants.into());
        }
        self.users.iter().try_for_each(|user| UserId::check(user.as_bytes()).map(drop)).map_err(bad_id)?;
        let key = |user: &String| user::profile_key(&Entity::user(&cx.lookup.app, user));
        let rows = cx.hosted.reader.rows(self.users.iter().map(key).collect()).await?;
        let (mut told, mut bytes) = (GetProfilesResponse::default(), 0);
        for (user, row) in self.users.iter().cloned().zip(rows) {
            let profile = if let Some(Row::Profile(row)) = row { row.profile } else { None };
            let profile = UserProfile { user, profile };
            bytes += profile.encoded_len();
            if bytes > limits::PAGE_BYTES && !told.profiles.is_empty() {
                told.left.push(profile.user);
            } else {
                told.profiles.push(profile);
            }
        }
        Ok(told)
    }
}
