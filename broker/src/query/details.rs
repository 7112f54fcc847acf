//! What people have set in a conversation, as its description tells it.

use stentor_engine::{access::View, key::Entity, rows::Row};
use stentor_proto::{ids::Seq, v1::Conversation};

use super::reader::NotRead;
use crate::replica::shard::HostedShard;

/// Adds it. A list, which has many, gets what one line shows.
pub(crate) async fn add(
    hosted: &HostedShard,
    (entity, view): (&Entity, &View),
    in_list: bool,
    shown: &mut Conversation,
) -> Result<(), NotRead> {
    if !view.has_details() {
        return Ok(());
    }
    let Some(Row::Details(row)) = hosted.reader.row(&entity.details()).await? else { return Ok(()) };
    shown.space = row.details.as_ref().is_some_and(|details| !details.conversations.is_empty());
    shown.details = row.details.map(Box::new);
    match &mut shown.details {
        Some(details) if in_list => {
            details.description = None;
            details.fields.clear();
            details.conversations.clear();
        }
        _ => {}
    }
    if !in_list {
        shown.pinned = row.pinned.into_iter().filter(|&seq| view.sees(Seq(seq))).collect();
    }
    Ok(())
}
