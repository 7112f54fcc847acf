//! Lists the scheduled messages of a conversation, the earliest first: the caller's own, also after leaving, and for a
//! moderator those of others without their content.

use std::collections::BTreeMap;

use stentor_engine::{
    key::{Entity, Kind, RowKey},
    rows::{MOST, Row},
};
use stentor_proto::{
    Message,
    internal::{DueRow, ScheduledEntry},
    reason::Reason,
    text::quoted,
    v1::{ListScheduledRequest, ListScheduledResponse, Permission, Refusal, ScheduledMessage},
};

use crate::query::{Context, Query, access::Standing, reader::NotRead};

/// Rows of one scan.
const ROWS: usize = 16;
/// Scans of one page. Most rows may belong to other users or to vanishing messages.
const SCANS: usize = 256;
/// Bytes of messages after which an answer ends: one message more fits any frame.
const BYTES: usize = 48 * 1024;

impl Query for ListScheduledRequest {
    type Response = ListScheduledResponse;
    type Access = Standing;

    async fn run(&self, cx: Context<'_>, caller: Standing) -> Result<Self::Response, NotRead> {
        let entity = Entity::conversation(&cx.lookup.app, &self.conversation);
        let is_outside = caller.rights.role().is_none();
        if self.all {
            caller.rights.may(Permission::DeleteMessages, cx.now).map_err(|denied| denied.refusal())?;
            caller.check_listing(cx)?;
        } else if is_outside && cx.hosted.reader.row(&entity.participant(&cx.lookup.user)).await?.is_none() {
            return Err(Reason::NotAParticipant.into());
        }
        let page = Listing { cx, request: self, entity, queues: BTreeMap::new() }.page().await?;
        match is_outside && self.after.is_empty() && page == ListScheduledResponse::default() {
            true => Err(Reason::NotAParticipant.into()),
            false => Ok(page),
        }
    }
}

struct Listing<'a> {
    cx: Context<'a>,
    request: &'a ListScheduledRequest,
    entity: Entity,
    /// The queues of the authors that were seen so far.
    queues: BTreeMap<String, Vec<ScheduledEntry>>,
}

impl Listing<'_> {
    async fn page(mut self) -> Result<ListScheduledResponse, NotRead> {
        let (of, mut after) = (self.entity.key(Kind::Due, &[]), place(&self.request.after)?);
        let (mut messages, mut bytes) = (Vec::new(), 0);
        'page: for _ in 0..SCANS {
            let after_key = after.map(|(at_ms, no)| self.entity.due(at_ms, no));
            let rows = self.cx.hosted.reader.scan(of.as_bytes(), after_key.as_ref(), ROWS).await?;
            let is_last = rows.len() < ROWS;
            for (key, row) in rows {
                if bytes >= BYTES {
                    break 'page;
                }
                let (Some(timer), Row::Due(row)) = (numbers(&key), row) else { return Err(Reason::Internal.into()) };
                if let Some(message) = self.message(timer, *row).await? {
                    bytes += message.encoded_len();
                    messages.push(message);
                }
                after = Some(timer);
            }
            if is_last {
                return Ok(ListScheduledResponse { messages, next: String::new() });
            }
        }
        Ok(ListScheduledResponse {
            messages,
            next: after.map(|(at_ms, no)| format!("{at_ms}.{no}")).unwrap_or_default(),
        })
    }

    /// What the caller gets of the row under this key.
    async fn message(&mut self, (at_ms, no): (u64, u64), row: DueRow) -> Result<Option<ScheduledMessage>, NotRead> {
        let (Some(actor), Some(item)) = (row.actor, row.item) else { return Ok(None) };
        let (user, id) = (String::from_utf8_lossy(&actor.user).into_owned(), if row.id > 0 { row.id } else { no });
        let is_own = user == self.cx.lookup.user;
        if !(is_own || self.request.all) || ![0, id].contains(&self.request.id) {
            return Ok(None);
        }
        let refused = if row.id > 0 && row.refused == 0 { self.refused(&user, no).await? } else { row.refused };
        // A failed message in a queue does not count towards the conversation's limit.
        if !is_own && row.id > 0 && refused > 0 && !self.cx.lookup.admin {
            return Ok(None);
        }
        let listed = ScheduledMessage {
            id,
            at_ms: if at_ms == MOST || refused > 0 { 0 } else { at_ms },
            refusal: Reason::from_number(refused).map(|reason| reason.code().to_owned()).unwrap_or_default(),
            user: if self.request.all { user } else { String::new() },
            ..ScheduledMessage::default()
        };
        if !is_own {
            return Ok(Some(listed));
        }
        Ok(Some(ScheduledMessage {
            kind: item.kind,
            content_type: String::from_utf8_lossy(&item.content_type).into_owned(),
            body: item.body,
            reply_to: item.reply_to,
            entities: item.entities,
            fields: item.fields,
            files: item.files,
            silent: item.silent,
            system: item.system,
            vanish_after_ms: item.vanish_after_ms,
            vanish_from_read: item.vanish_from_read,
            ..listed
        }))
    }

    /// A ban or a moderator marks a message as failed only in its author's queue.
    async fn refused(&mut self, user: &str, no: u64) -> Result<u32, NotRead> {
        if !self.queues.contains_key(user) {
            let row = self.cx.hosted.reader.row(&self.entity.scheduled(user)).await?;
            self.queues.insert(user.into(), if let Some(Row::Scheduled(row)) = row { row.entries } else { Vec::new() });
        }
        Ok(self.queues[user].iter().find(|entry| entry.no == no).map_or(0, |entry| entry.refused))
    }
}

/// The time and the number in a timer's key.
pub(in crate::query) fn numbers(key: &RowKey) -> Option<(u64, u64)> {
    let sub = key.name().sub;
    Some((u64::from_be_bytes(*sub.first_chunk()?), u64::from_be_bytes(*sub.last_chunk()?)))
}

/// Behind which message a page begins.
fn place(after: &str) -> Result<Option<(u64, u64)>, Refusal> {
    let numbers = || {
        let (at_ms, id) = after.split_once('.')?;
        Some((at_ms.parse().ok()?, id.parse().ok()?))
    };
    let invalid = || Reason::Malformed.invalid("after", quoted(after), "the `next` of an earlier page");
    if after.is_empty() { Ok(None) } else { numbers().map(Some).ok_or_else(invalid) }
}
