//! Pages through the replies to one event, leaving out those that the reader may not see.

use stentor_engine::rows::Row;
use stentor_proto::{
    Message,
    ids::Seq,
    reason::Reason,
    v1::{HistoryRequest, HistoryResponse, Item, item},
};

use super::related;
use crate::{
    query::{
        paging,
        reader::{NotRead, Reader},
    },
    replica::shard::HostedShard,
};

/// A page with the bounds of any other, and one reply at least.
pub(crate) async fn page(
    hosted: &HostedShard,
    reader: &Reader<'_>,
    (user, request): (&str, &HistoryRequest),
    max_bytes: usize,
) -> Result<HistoryResponse, NotRead> {
    let (entity, view) = (&reader.entity, &reader.view);
    let row = hosted.reader.row(&entity.related(Seq(request.thread))).await?;
    let mut replies = if let Some(Row::Related(row)) = row { row.replies } else { Vec::new() };
    if !view.sees_thread(request.thread, &replies) {
        return Err(Reason::UnknownEvent.into());
    }
    let mut page = HistoryResponse { head: view.head().0, ..HistoryResponse::default() };
    let is_backward = request.after_seq.is_none();
    replies.retain(|&seq| seq > request.after_seq() && request.before_seq.is_none_or(|before| seq < before));
    if is_backward {
        replies.reverse();
    }
    let mut bytes = 0;
    for seq in replies.into_iter().map(Seq).filter(|&seq| view.sees(seq)) {
        let records = hosted.reader.events(entity, seq, seq, 1).await?;
        let items = records.into_iter().map(|record| Item { item: Some(item::Item::Record(record)) }).collect();
        let mut one = HistoryResponse { items, ..HistoryResponse::default() };
        let alone = HistoryRequest { after_seq: Some(seq.0 - 1), ..HistoryRequest::default() };
        related::add(hosted, (entity, view), (user, &alone), &mut one, max_bytes).await?;
        bytes += one.encoded_len();
        page.more = page.items.len() >= paging::limit(request.limit) || bytes > max_bytes && !page.items.is_empty();
        if page.more {
            break;
        }
        page.items.extend(one.items);
        page.related.extend(one.related);
    }
    if is_backward {
        page.items.reverse();
        page.related.reverse();
    }
    Ok(page)
}
