//! Reads the states of task lists and calendar events. Each costs one row.

use stentor_engine::{conversation::relate::card, rows::Row};
use stentor_proto::{
    Message,
    ids::Seq,
    reason::Reason,
    v1::{GetCardsRequest, GetCardsResponse},
};

use crate::query::{Context, Query, access::Member, reader::NotRead};

const MAX_SEQS: usize = 100;
/// A response ends once it has this many bytes. With one more card of the largest size it still fits the smallest frame.
const ENOUGH_BYTES: usize = 24 * 1024;

impl Query for GetCardsRequest {
    type Response = GetCardsResponse;
    type Access = Member;

    async fn run(&self, cx: Context<'_>, Member { entity, view }: Member) -> Result<GetCardsResponse, NotRead> {
        Reason::Malformed.at_most("seqs", self.seqs.len(), MAX_SEQS, "entries")?;
        let (conceals, mut response, mut bytes) = (view.conceals(cx.list_subscribers), GetCardsResponse::default(), 0);
        for &seq in self.seqs.iter().filter(|&&seq| view.sees(Seq(seq))) {
            if bytes >= ENOUGH_BYTES {
                response.remaining.push(seq);
                continue;
            }
            let row = cx.hosted.reader.row(&entity.related(Seq(seq))).await?;
            let row = if let Some(Row::Related(row)) = row { row.card } else { None };
            let state = card::view(seq, &row.unwrap_or_default(), &cx.lookup.user, &self.attendees_after, conceals);
            bytes += state.encoded_len();
            response.cards.push(state);
        }
        Ok(response)
    }
}
