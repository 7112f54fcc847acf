//! Lists the caller's own scheduled messages in a conversation, the earliest first.

use stentor_engine::{
    key::{Kind, Parts},
    rows::{MOST, Row},
};
use stentor_proto::{
    Message,
    reason::Reason,
    text::quoted,
    v1::{ListScheduledRequest, ListScheduledResponse, Refusal, ScheduledMessage},
};

use super::{Context, Query, access::Member, reader::NotRead};

/// Rows of one scan.
const ROWS: usize = 16;
/// Bytes of messages after which an answer ends: one message more fits any frame.
const BYTES: usize = 48 * 1024;

impl Query for ListScheduledRequest {
    type Response = ListScheduledResponse;
    type Access = Member;

    async fn run(&self, cx: Context<'_>, caller: Member) -> Result<Self::Response, NotRead> {
        let (of, mut bytes) = (caller.entity.key(Kind::Due, &[]), 0);
        let mut after = place(&self.after)?.map(|(at_ms, id)| caller.entity.due(at_ms, id));
        let mut messages = Vec::new();
        loop {
            let rows = cx.hosted.reader.scan(of.as_bytes(), after.as_ref(), ROWS).await?;
            let is_last = rows.len() < ROWS;
            for (key, row) in rows {
                if bytes >= BYTES {
                    let last = messages.last().map(|last: &ScheduledMessage| (last.at_ms, last.id));
                    let next = last.map(|(at_ms, id)| format!("{}.{id}", if at_ms == 0 { MOST } else { at_ms }));
                    return Ok(ListScheduledResponse { messages, next: next.unwrap_or_default() });
                }
                let number = |range| {
                    let parts = Parts::of(key.as_bytes())?;
                    Some(u64::from_be_bytes(parts.sub.get::<std::ops::Range<usize>>(range)?.try_into().ok()?))
                };
                let (Some(at_ms), Some(id), Row::Due(row)) = (number(0..8), number(8..16), row) else {
                    return Err(Reason::Internal.into());
                };
                let is_own = row.actor.as_ref().is_some_and(|actor| actor.user == cx.lookup.user);
                if let Some(item) = row.item.filter(|_| is_own) {
                    bytes += item.encoded_len();
                    let refusal = Reason::from_number(row.refused).map(|reason| reason.code().to_owned());
                    messages.push(ScheduledMessage {
                        id,
                        at_ms: if at_ms == MOST { 0 } else { at_ms },
                        kind: item.kind,
                        content_type: String::from_utf8_lossy(&item.content_type).into_owned(),
                        body: item.body,
                        reply_to: item.reply_to,
                        entities: item.entities,
                        fields: item.fields,
                        silent: item.silent,
                        system: item.system,
                        vanish_after_ms: item.vanish_after_ms,
                        vanish_from_read: item.vanish_from_read,
                        refusal: refusal.unwrap_or_default(),
                    });
                }
                after = Some(key);
            }
            if is_last {
                return Ok(ListScheduledResponse { messages, next: String::new() });
            }
        }
    }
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
