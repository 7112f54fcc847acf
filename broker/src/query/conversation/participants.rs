//! Lists a conversation's participants, and its muted users.

use stentor_engine::{
    access,
    conversation::{encryption::waiting, read_state::receive},
    key::{Entity, Kind},
    rights,
    rows::Row,
};
use stentor_flow::limits;
use stentor_proto::{
    internal::{ParticipantRow, RequestSide},
    reason::Reason,
    v1::{ListMutesRequest, ListMutesResponse, ListParticipantsRequest, ListParticipantsResponse, Mute, Participant},
};

use crate::query::{
    Context, Query,
    access::{Manager, Member},
    paging::{limit, sub},
    reader::NotRead,
};

/// Rows of one scan.
const SCAN_ROWS: usize = limits::LIST_PAGE as usize;
/// Scans of one page: where many have left it may have fewer participants than were asked for.
const SCANS: usize = 32;

impl Query for ListParticipantsRequest {
    type Response = ListParticipantsResponse;
    type Access = Member;

    async fn run(&self, cx: Context<'_>, caller: Member) -> Result<Self::Response, NotRead> {
        crate::query::screen::check_listing(caller.view.conceals(cx.list_subscribers))?;
        cx.flush_deferred(&caller.entity).await;
        let participant = |user, row: &ParticipantRow| {
            let (role, since_seq) = (access::role(row)?.into(), row.stays.last()?.from);
            let (delivered, read) = receive::position(row);
            let (muted, muted_until_ms) = rights::mute(row.muted_until_ms, cx.now);
            // These tell as much as a receipt.
            let is_hidden = caller.view.is_blocked() || row.request() == RequestSide::Recipient;
            let waiting = if is_hidden { Vec::new() } else { waiting::seqs(row).to_vec() };
            Some(Participant { waiting, user, role, since_seq, delivered, read, muted, muted_until_ms })
        };
        let (participants, next) = page(cx, &caller.entity, (&self.after, self.limit), participant).await?;
        Ok(ListParticipantsResponse { participants, next })
    }
}

impl Query for ListMutesRequest {
    type Response = ListMutesResponse;
    type Access = Manager;

    async fn run(&self, cx: Context<'_>, Manager(entity): Manager) -> Result<Self::Response, NotRead> {
        let mute = |user, row: &ParticipantRow| {
            let (is_muted, until_ms) = rights::mute(row.muted_until_ms, cx.now);
            is_muted.then_some(Mute { user, until_ms })
        };
        let (mutes, next) = page(cx, &entity, (&self.after, self.limit), mute).await?;
        Ok(ListMutesResponse { mutes, next })
    }
}

/// The entries that `select` makes of the participant rows after a user, and the `after` of the next page. Former participants
/// and muted viewers have rows too.
async fn page<T>(
    cx: Context<'_>,
    entity: &Entity,
    (after, asked): (&str, u32),
    select: impl Fn(String, &ParticipantRow) -> Option<T>,
) -> Result<(Vec<T>, String), NotRead> {
    let (prefix, mut entries) = (entity.key(Kind::Participant, &[]), Vec::new());
    let mut after = (!after.is_empty()).then(|| entity.participant(after));
    for _ in 0..SCANS {
        let rows = cx.hosted.reader.scan(prefix.as_bytes(), after.as_ref(), SCAN_ROWS).await?;
        let is_last = rows.len() < SCAN_ROWS;
        for (key, row) in rows {
            let Row::Participant(row) = row else { return Err(Reason::Internal.into()) };
            entries.extend(select(sub(&key)?, &row));
            if entries.len() == limit(asked) {
                return Ok((entries, sub(&key)?));
            }
            after = Some(key);
        }
        if is_last {
            return Ok((entries, String::new()));
        }
    }
    Ok((entries, after.as_ref().map(sub).transpose()?.unwrap_or_default()))
}
