//! Counts the deleted, vanished and erased messages in a range without reading the other events. `ErasedRow`s say which
//! seqs have lost their content, but not which of them are messages, so only those records are read.

use stentor_engine::{
    access::screen::header,
    conversation::deletion::erase::stretch_of,
    key::{Entity, Kind},
    rows::Row,
};
use stentor_proto::{
    Bytes,
    ids::Seq,
    reason::Reason,
    v1::{EventHeader, EventKind},
};

use crate::{query::reader::NotRead, replica::shard::HostedShard};

/// `ErasedRow`s of one count; each covers 1,024 seqs.
const MAX_ROWS: usize = 1_024;
/// Reads of events for one count, and the bytes of each.
const MAX_READS: usize = 256;
const READ_BYTES: usize = 16 * 1024;
/// Events at the end of a long range among which its last message is sought.
const TAIL: usize = 32;

/// Erased seqs in a row, within a visible range that ends at `end`.
#[derive(Clone, Copy)]
struct Run {
    first: u64,
    last: u64,
    end: Seq,
}

/// The messages in these ascending ranges that have no content and are not silent. Beyond the bounds above, the count is too
/// low.
pub(in crate::query) async fn count(
    hosted: &HostedShard,
    entity: &Entity,
    ranges: &[(Seq, Seq)],
) -> Result<u64, NotRead> {
    let runs = runs(hosted, entity, ranges).await?;
    let (mut count, mut next) = (0, 0);
    for _ in 0..MAX_READS {
        let Some(&Run { first, last, end }) = runs.get(runs.partition_point(|run| run.last < next)) else { break };
        let first = first.max(next);
        // One read covers several short runs.
        let records = hosted.reader.events(entity, Seq(first), end, READ_BYTES).await?;
        let read = messages(&records)?;
        count += read.iter().filter(|message| message.erased && !message.silent).count() as u64;
        next = first + records.len().max(1) as u64;
        // In the rest of a long run all messages are erased, so their numbers tell how many there are.
        if let Some(before) = read.last().filter(|message| next <= last && message.message_no > 0) {
            let limit = TAIL.min((last - next + 1) as usize);
            let tail = hosted.reader.events_before(entity, Seq(last + 1), limit, READ_BYTES).await?;
            if let Some(newest) = messages(&tail)?.last() {
                count += newest.message_no.saturating_sub(before.message_no);
                next = last + 1;
            }
        }
    }
    Ok(count)
}

/// The runs within these ranges, ascending.
async fn runs(hosted: &HostedShard, entity: &Entity, ranges: &[(Seq, Seq)]) -> Result<Vec<Run>, NotRead> {
    let Some(&(start, _)) = ranges.first() else { return Ok(Vec::new()) };
    let after = stretch_of(start).0.checked_sub(1).map(|seq| entity.erased(Seq(seq)));
    let rows = hosted.reader.scan(entity.key(Kind::Erased, &[]).as_bytes(), after.as_ref(), MAX_ROWS).await?;
    let parts = rows.into_iter().flat_map(|(_, row)| if let Row::Erased(row) = row { row.parts } else { Vec::new() });
    let mut runs = Vec::<Run>::new();
    for part in parts {
        let later = &ranges[ranges.partition_point(|range| range.1.0 < part.from)..];
        for &(from, end) in later.iter().take_while(|range| range.0.0 <= part.to) {
            let (first, last) = (part.from.max(from.0), part.to.min(end.0));
            match runs.last_mut() {
                Some(run) if run.last + 1 == first && run.end == end => run.last = last,
                _ => runs.push(Run { first, last, end }),
            }
        }
    }
    Ok(runs)
}

fn messages(records: &[Bytes]) -> Result<Vec<EventHeader>, NotRead> {
    let mut headers =
        records.iter().map(|record| header(record).map_err(|_| Reason::Damaged)).collect::<Result<Vec<_>, _>>()?;
    headers.retain(|header| matches!(header.kind(), EventKind::Message | EventKind::Action));
    Ok(headers)
}
