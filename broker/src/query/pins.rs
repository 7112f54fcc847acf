//! Lists all pins for admins and owners. Pins of hidden messages count towards the limit, so their seqs are included.

use stentor_engine::{access, rows::Row};
use stentor_proto::{
    ids::Seq,
    v1::{ListPinsRequest, ListPinsResponse, PinnedMessage, Role},
};

use super::{Context, Query, access::Member, reader::NotRead};

impl Query for ListPinsRequest {
    type Response = ListPinsResponse;
    type Access = Member;

    async fn run(&self, cx: Context<'_>, caller: Member) -> Result<Self::Response, NotRead> {
        access::may_change(caller.view.rights(None).role(), Role::Reader)?;
        let Some(Row::Details(row)) = cx.hosted.reader.row(&caller.entity.details()).await? else {
            return Ok(ListPinsResponse::default());
        };
        let pins = row.pinned.iter().map(|&seq| PinnedMessage { seq, hidden: !caller.view.sees(Seq(seq)) });
        Ok(ListPinsResponse { pins: pins.collect() })
    }
}
