//! Lists a conversation's participants, for its participants and for admins.

use stentor_engine::{
    access,
    conversation::{encryption::waiting, receive},
    key::Kind,
    limits, rights,
    rows::Row,
};
use stentor_proto::{
    internal::RequestSide,
    reason::Reason,
    v1::{ListParticipantsRequest, ListParticipantsResponse, Participant},
};

use super::{
    Context, Query,
    access::Member,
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
        super::screen::check_listing(caller.view.conceals(cx.list_subscribers))?;
        cx.flush_deferred(&caller.entity).await;
        let limit = limit(self.limit);
        let of = caller.entity.key(Kind::Participant, &[]);
        let mut after = (!self.after.is_empty()).then(|| caller.entity.participant(&self.after));
        let mut page = ListParticipantsResponse::default();
        for _ in 0..SCANS {
            // Those who have left keep a row.
            let rows = cx.hosted.reader.scan(of.as_bytes(), after.as_ref(), SCAN_ROWS).await?;
            let last = rows.len() < SCAN_ROWS;
            for (key, row) in rows {
                let Row::Participant(row) = row else { return Err(Reason::Internal.into()) };
                if let (Some(role), Some(stay)) = (access::role(&row), row.stays.last()) {
                    let (user, (delivered, read)) = (sub(&key)?, receive::position(&row));
                    let (role, since_seq) = (role.into(), stay.from);
                    let (muted, muted_until_ms) = rights::mute(row.muted_until_ms, cx.now);
                    // These tell as much as a receipt.
                    let is_hidden = caller.view.is_blocked() || row.request() == RequestSide::Recipient;
                    let waiting = if is_hidden { Vec::new() } else { waiting::seqs(&row).to_vec() };
                    page.participants.push(Participant {
                        waiting,
                        user,
                        role,
                        since_seq,
                        delivered,
                        read,
                        muted,
                        muted_until_ms,
                    });
                }
                if page.participants.len() == limit {
                    page.next = sub(&key)?;
                    return Ok(page);
                }
                after = Some(key);
            }
            if last {
                return Ok(page);
            }
        }
        page.next = after.as_ref().map(sub).transpose()?.unwrap_or_default();
        Ok(page)
    }
}
