//! Keeps a request recognisable after word filters or the hook have refused or rewritten it. They may decide otherwise for
//! a retry, so the command carries the hashes of the request as it came. The original text never enters the log.

use stentor_proto::{
    Bytes,
    internal::{Relate, RunItem, Schedule, Screened, SendRun},
    reason::Reason,
    v1::Refusal,
};

use super::{request, send_no::Claim};
use crate::conversation::send::crc_of;

/// The hashes of a send. `session_no` is that of its run.
pub fn of_item(item: &RunItem, session_no: u64) -> Box<Screened> {
    let by_number = Claim::of(&SendRun { session_no, ..SendRun::default() }, 0, item).hash;
    Box::new(Screened { by_key: Some(request::send(item).into()), by_number: Some(by_number.into()), refused: 0 })
}

/// The hash of an edit.
pub fn of_relate(relate: &Relate) -> Box<Screened> {
    Box::new(Screened { by_key: Some(request::relate(relate).into()), ..Screened::default() })
}

/// The hash of a scheduled message.
pub fn of_schedule(schedule: &Schedule) -> Box<Screened> {
    Box::new(Screened { by_key: Some(request::schedule(schedule).into()), ..Screened::default() })
}

/// What remains of a refused send: it consumes its number, and finds the first result of its client id.
pub fn refused_item(item: RunItem, screened: Box<Screened>, reason: Reason) -> RunItem {
    let RunItem { sent_at_ms, client_key, .. } = item;
    RunItem { sent_at_ms, client_key, refused: reason as u32, screened: Some(screened), ..RunItem::default() }
}

/// Replaces an item's body and its checksum.
pub fn set_body(item: &mut RunItem, body: Bytes) {
    (item.body_crc, item.body) = (crc_of(&body), body);
}

/// The reason for which an edit or a scheduled message is refused, unless it is a repeat.
pub(crate) fn refusal(screened: Option<&Screened>) -> Option<Reason> {
    screened.and_then(|screened| final_reason(screened.refused).ok().flatten())
}

/// Validates a reason that a proposer has decided on; 0 is none.
pub(crate) fn final_reason(number: u32) -> Result<Option<Reason>, Refusal> {
    match Reason::from_number(number) {
        _ if number == 0 => Ok(None),
        Some(reason) if !reason.retryable() => Ok(Some(reason)),
        _ => Err(Reason::Malformed.into()),
    }
}
