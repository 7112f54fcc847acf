//! Counts the deleted, vanished and erased messages in a range without reading the other events. `ErasedRow`s say which
//! seqs have lost their content, but not which of them are messages, so only those records are read.

use stentor_engine::{
    conversation::erase::stretch_of,
    delivery::header,
    key::{Entity, Kind},
    rows::Row,
};
use stentor_proto::{
    Bytes,
    ids::Seq,
    reason::Reason,
    v1::{EventHeader, EventKind},
};

use super::reader::NotRead;
use crate::replica::shard::HostedShard;

/// `ErasedRow`s of one count; each covers 1,024 seqs.
const MAX_ROWS: usize = 1_024;
/// Reads of events for one count, and the bytes of each.
const MAX_READS: usize = 256;
const READ_BYTES: usize = 16 * 1024;
/// Events at the end of a long range among which its last message is sought.
const TAIL: usize = 32;

/// The messages in `from..=to` that have no content and are not silent. Beyond the bounds above, the count is too low.
pub(super) async fn count(hosted: &HostedShard, entity: &Entity, (from, to): (Seq, Seq)) -> Result<u64, NotRead> {
    let ranges = ranges(hosted, entity, (from, to)).await?;
    let (mut count, mut next) = (0, from.0);
    for _ in 0..MAX_READS {
        let Some(&(first, last)) = ranges.get(ranges.partition_point(|range| range.1 < next)) else { break };
        let first = first.max(next);
        // One read covers several short ranges.
        let records = hosted.reader.events(entity, Seq(first), to, READ_BYTES).await?;
        let read = messages(&records)?;
        count += read.iter().filter(|message| message.erased && !message.silent).count() as u64;
        next = first + records.len().max(1) as u64;
        // In the rest of a long range all messages are erased, so their numbers tell how many there are.
        if let Some(before) = read.last().filter(|message| next <= last && message.message_no > 0) {
            let limit = TAIL.min((last - next + 1) as usize);
            let tail = hosted.reader.events_before(entity, Seq(last + 1), limit, READ_BYTES).await?;
            if let Some(end) = messages(&tail)?.last() {
                count += end.message_no.saturating_sub(before.message_no);
                next = last + 1;
            }
        }
    }
    Ok(count)
}

/// The erased ranges within `from..=to`, ascending and merged.
async fn ranges(hosted: &HostedShard, entity: &Entity, (from, to): (Seq, Seq)) -> Result<Vec<(u64, u64)>, NotRead> {
    let after = stretch_of(from).0.checked_sub(1).map(|seq| entity.erased(Seq(seq)));
    let rows = hosted.reader.scan(entity.key(Kind::Erased, &[]).as_bytes(), after.as_ref(), MAX_ROWS).await?;
    let parts = rows.into_iter().flat_map(|(_, row)| if let Row::Erased(row) = row { row.parts } else { Vec::new() });
    let mut ranges = Vec::<(u64, u64)>::new();
    for (first, last) in
        parts.map(|part| (part.from.max(from.0), part.to.min(to.0))).filter(|(first, last)| first <= last)
    {
        match ranges.last_mut() {
            Some(range) if range.1 + 1 == first => range.1 = last,
            _ => ranges.push((first, last)),
        }
    }
    Ok(ranges)
}

fn messages(records: &[Bytes]) -> Result<Vec<EventHeader>, NotRead> {
    let mut headers =
        records.iter().map(|record| header(record).map_err(|_| Reason::Damaged)).collect::<Result<Vec<_>, _>>()?;
    headers.retain(|header| matches!(header.kind(), EventKind::Message | EventKind::Action));
    Ok(headers)
}
