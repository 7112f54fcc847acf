//! Lists all pins for moderators. Pins of hidden messages count towards the limit, so their seqs are included.

use stentor_engine::rows::Row;
use stentor_proto::{
    ids::Seq,
    reason::Reason,
    v1::{ListPinsRequest, ListPinsResponse, PinnedMessage},
};

use crate::query::{Context, Query, access::Member, reader::NotRead};

impl Query for ListPinsRequest {
    type Response = ListPinsResponse;
    type Access = Member;

    async fn run(&self, cx: Context<'_>, caller: Member) -> Result<Self::Response, NotRead> {
        if !caller.view.rights(None).moderates_pins() {
            return Err(Reason::PermissionDenied.into());
        }
        let Some(Row::Details(row)) = cx.hosted.reader.row(&caller.entity.details()).await? else {
            return Ok(ListPinsResponse::default());
        };
        let pins = row.pinned.iter().map(|&seq| PinnedMessage { seq, hidden: !caller.view.sees(Seq(seq)) });
        Ok(ListPinsResponse { pins: pins.collect() })
    }
}
