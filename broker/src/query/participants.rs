//! Who is in a conversation, and which devices a user has. Must never name anybody to who is not in the conversation
//! himself.

use stentor_engine::{
    access,
    apply::LEVEL,
    conversation::receive,
    key::{Entity, Kind, RowKey},
    limits, rights,
    rows::Row,
    rules::Rules,
    user,
};
use stentor_proto::{
    ids::{ConversationId, StampMs, UserId},
    internal::{DeviceRow, LastPresenceDone, Lookup},
    reason::Reason,
    v1::{Device, ListDevicesResponse, ListParticipantsRequest, ListParticipantsResponse, Participant},
};

use super::{
    paging::{limit, sub},
    reader::{NotRead, Reader, bad_id, may_answer},
};
use crate::replica::shard::HostedShard;

/// Rows of one scan.
const SCAN_ROWS: usize = limits::LIST_PAGE as usize;
/// Scans of one page: where many have left it may have fewer participants than were asked for.
const SCANS: usize = 32;

/// One page of a conversation's participants.
pub(crate) async fn participants(
    hosted: &HostedShard,
    lookup: &Lookup,
    request: &ListParticipantsRequest,
    now: StampMs,
) -> Result<ListParticipantsResponse, NotRead> {
    ConversationId::check(request.conversation.as_bytes()).map_err(bad_id)?;
    may_answer(hosted, false).await?;
    Reader::open(hosted, &lookup.app, &request.conversation, &lookup.user, lookup.admin).await?.may_read()?;
    let entity = Entity::conversation(&lookup.app, &request.conversation);
    let limit = limit(request.limit);
    let of = entity.key(Kind::Participant, &[]);
    let mut after = (!request.after.is_empty()).then(|| entity.participant(&request.after));
    let mut page = ListParticipantsResponse::default();
    for _ in 0..SCANS {
        // Those who have left keep a row.
        let rows = hosted.reader.scan(of.as_bytes(), after.as_ref(), SCAN_ROWS).await?;
        let last = rows.len() < SCAN_ROWS;
        for (key, row) in rows {
            let Row::Participant(row) = row else { return Err(Reason::Internal.into()) };
            if let (Some(role), Some(stay)) = (access::role(&row), row.stays.last()) {
                let (user, (delivered, read)) = (sub(&key)?, receive::position(&row));
                let (role, since_seq) = (role.into(), stay.from);
                let (muted, muted_until_ms) = rights::mute(row.muted_until_ms, now);
                page.participants.push(Participant { user, role, since_seq, delivered, read, muted, muted_until_ms });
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

/// All devices of a user: there are few.
pub(crate) async fn devices(hosted: &HostedShard, lookup: &Lookup) -> Result<ListDevicesResponse, NotRead> {
    let device = |(device, DeviceRow { session_no, registered_ms, .. })| Device { device, session_no, registered_ms };
    let devices = device_rows(hosted, lookup).await?.into_iter().map(device).collect();
    Ok(ListDevicesResponse { devices })
}

/// When any device of a user was here last, and what he has set.
pub(crate) async fn last_presence(hosted: &HostedShard, lookup: &Lookup) -> Result<LastPresenceDone, NotRead> {
    let used = device_rows(hosted, lookup).await?.into_iter().map(|(_, row)| row.used_ms.max(row.registered_ms));
    let status = match hosted.reader.row(&user::user_key(&Entity::user(&lookup.app, &lookup.user))).await? {
        Some(Row::User(user)) => user.status.map(|status| *status),
        _ => None,
    };
    Ok(LastPresenceDone { seen_ms: used.max().unwrap_or_default(), status })
}

async fn device_rows(hosted: &HostedShard, lookup: &Lookup) -> Result<Vec<(String, DeviceRow)>, NotRead> {
    UserId::check(lookup.user.as_bytes()).map_err(bad_id)?;
    may_answer(hosted, false).await?;
    let of = Entity::user(&lookup.app, &lookup.user).key(Kind::Device, &[]);
    let rows = hosted.reader.scan(of.as_bytes(), None, Rules::at(LEVEL).devices as usize).await?;
    let device = |(key, row): (RowKey, Row)| match row {
        Row::Device(row) => Ok((sub(&key)?, *row)),
        _ => Err(Reason::Internal.into()),
    };
    rows.into_iter().map(device).collect()
}
