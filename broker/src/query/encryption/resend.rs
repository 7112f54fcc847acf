//! Reads resend requests, the copies that wait for the caller's device, and the notices in the caller's list.

use stentor_engine::{
    access,
    conversation::{deletion::erase, encryption::waiting},
    key::Kind,
    rescue::floor,
    rows::Row,
    user,
};
use stentor_flow::limits;
use stentor_proto::{
    Message,
    ids::{ConversationId, Seq, UserId},
    v1::{
        CopyBatch, EventCopy, GetCopiesRequest, GetCopiesResponse, ListResendNoticesRequest, ListResendNoticesResponse,
        ListResendRequestsRequest, ListResendRequestsResponse, ResendRequest,
    },
};

use super::Recipient;
use crate::query::{
    Context, Query,
    access::{Caller, Member},
    paging::sub,
    reader::{NotRead, participant_of, user_row},
};

/// Entries of a user's list that one page examines. Their ids fit in a response.
const LISTED: usize = 1_000;
/// Users whose requests one page examines.
const USERS: usize = 32;
/// Batches of one response.
const BATCHES: usize = 64;

impl Query for ListResendNoticesRequest {
    type Response = ListResendNoticesResponse;
    type Access = Caller;

    async fn run(&self, cx: Context<'_>, Caller(entity): Caller) -> Result<Self::Response, NotRead> {
        let after = (!self.after.is_empty()).then(|| ConversationId::from_field("after", &self.after)).transpose()?;
        // Before the list, so that a notice during the scan has a higher seq.
        let head = floor::user_head(&user_row(cx.hosted, &entity).await?, cx.hosted.reader.seq_floor(entity.app())).0;
        let mut page = ListResendNoticesResponse { head, ..ListResendNoticesResponse::default() };
        if head <= self.after_seq {
            return Ok(page);
        }
        let after = after.map(|id| user::conversation_key(&entity, id.as_str()));
        let of = entity.key(Kind::UserConversation, &[]);
        let rows = cx.hosted.reader.scan(of.as_bytes(), after.as_ref(), LISTED).await?;
        page.next = rows.get(LISTED - 1).map(|(key, _)| sub(key)).transpose()?.unwrap_or_default();
        for (key, row) in &rows {
            if matches!(row, Row::UserConversation(row) if row.resend_seq > self.after_seq) {
                page.conversations.push(sub(key)?);
            }
        }
        Ok(page)
    }
}

impl Query for ListResendRequestsRequest {
    type Response = ListResendRequestsResponse;
    type Access = Recipient;

    async fn run(&self, cx: Context<'_>, caller: Recipient) -> Result<Self::Response, NotRead> {
        let (entity, reader) = (caller.0.entity, &cx.hosted.reader);
        let after = (!self.after.is_empty()).then(|| UserId::from_field("after", &self.after)).transpose()?;
        let after = after.map(|user| entity.resend_requests(user.as_str()));
        let rows = reader.scan(entity.key(Kind::ResendRequests, &[]).as_bytes(), after.as_ref(), USERS).await?;
        let next = rows.get(USERS - 1).map(|(key, _)| sub(key)).transpose()?.unwrap_or_default();
        let mut page = ListResendRequestsResponse { requests: Vec::new(), next };
        for (key, row) in rows {
            let (user, Row::ResendRequests(row)) = (sub(&key)?, row) else { continue };
            if participant_of(reader.row(&entity.participant(&user)).await?)?.as_ref().and_then(access::role).is_none()
            {
                continue;
            }
            page.requests.extend(row.devices.into_iter().filter_map(|it| {
                let seqs = it.wanted.into_iter().find(|wanted| wanted.sender == cx.lookup.user)?.seqs;
                Some(ResendRequest {
                    user: user.clone(),
                    device: it.device,
                    key: it.key,
                    signature: it.signature,
                    seqs,
                })
            }));
            if page.encoded_len() >= limits::PAGE_BYTES {
                return Ok(ListResendRequestsResponse { next: user, ..page });
            }
        }
        Ok(page)
    }
}

impl Query for GetCopiesRequest {
    type Response = GetCopiesResponse;
    type Access = Member;

    async fn run(&self, cx: Context<'_>, caller: Member) -> Result<Self::Response, NotRead> {
        let (Member { entity, view }, reader) = (&caller, &cx.hosted.reader);
        let request = match reader.row(&entity.resend_requests(&cx.lookup.user)).await? {
            Some(Row::ResendRequests(row)) => row.devices.into_iter().find(|it| it.device == cx.lookup.device),
            _ => None,
        };
        let (request, mut batches, mut bytes) = (request.unwrap_or_default(), Vec::new(), 0);
        for pending in request.batches.iter().take(BATCHES) {
            bytes += pending.bytes;
            if bytes > limits::PAGE_BYTES as u64 && !batches.is_empty() {
                break;
            }
            let copies = match reader.row(&entity.copies(pending.last_seq, pending.id)).await? {
                Some(Row::Copies(row)) => readable(cx, &caller, row.copies).await?,
                _ => Vec::new(),
            };
            batches.push(CopyBatch { id: pending.id, copies });
        }
        let waiting = view.participant().map_or(&[][..], waiting::seqs).to_vec();
        let wanted = if batches.is_empty() { request.wanted } else { Vec::new() };
        Ok(GetCopiesResponse { batches, key: request.key, wanted, waiting })
    }
}

/// The copies of the events that History would return with their content.
async fn readable(cx: Context<'_>, caller: &Member, mut copies: Vec<EventCopy>) -> Result<Vec<EventCopy>, NotRead> {
    copies.retain(|copy| caller.view.sees(Seq(copy.seq)));
    if caller.view.has_erased() {
        let mut keys = Vec::from_iter(copies.iter().map(|it| caller.entity.erased(erase::stretch_of(Seq(it.seq)))));
        keys.dedup();
        for row in cx.hosted.reader.rows(keys).await? {
            if let Some(Row::Erased(row)) = row {
                copies.retain(|copy| !erase::has(&row, Seq(copy.seq)));
            }
        }
    }
    Ok(copies)
}
