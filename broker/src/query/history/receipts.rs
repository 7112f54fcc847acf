//! Counts the participants who have received and read events. A channel may have a million participants, so its counts
//! come from its tally row instead of a scan.

use stentor_engine::{conversation::read_state::tally, key::Kind, rows::Row};
use stentor_proto::{
    ids::Seq,
    reason::Reason,
    v1::{CountReceiptsRequest, CountReceiptsResponse, ReceiptCount},
};

use crate::query::{Context, Query, access::Member, reader::NotRead};

/// Participants of one scan.
const ROWS: usize = 1_024;

impl Query for CountReceiptsRequest {
    type Response = CountReceiptsResponse;
    type Access = Member;

    async fn run(&self, cx: Context<'_>, caller: Member) -> Result<Self::Response, NotRead> {
        if !self.seqs.iter().all(|&seq| caller.view.sees(Seq(seq))) {
            return Err(Reason::UnknownEvent.into());
        }
        cx.flush_deferred(&caller.entity).await;
        let mut counts: Vec<_> = self.seqs.iter().map(|&seq| ReceiptCount { seq, delivered: 0, read: 0 }).collect();
        if caller.view.is_channel() {
            if let Some(Row::Tally(row)) = cx.hosted.reader.row(&caller.entity.tally()).await? {
                counts.iter_mut().for_each(|count| *count = tally::count(&row, count.seq));
            }
            return Ok(CountReceiptsResponse { counts });
        }
        let (of, mut after) = (caller.entity.key(Kind::Participant, &[]), None);
        loop {
            let rows = cx.hosted.reader.scan(of.as_bytes(), after.as_ref(), ROWS).await?;
            let is_last = rows.len() < ROWS;
            for (key, row) in rows {
                let Row::Participant(row) = row else { return Err(Reason::Internal.into()) };
                counts.iter_mut().for_each(|count| tally::add(count, &row));
                after = Some(key);
            }
            if is_last {
                return Ok(CountReceiptsResponse { counts });
            }
        }
    }
}
