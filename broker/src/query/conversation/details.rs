//! Describes a conversation: its head, details and pins, plus either permissions or unread counts.

use stentor_engine::{access::View, key::Entity, rows::Row};
use stentor_proto::{
    ids::Seq,
    reason::Reason,
    v1::{Conversation, ShowRequest},
};

use super::{permissions, public::Viewer};
use crate::query::{Context, Query, people::unread, reader::NotRead};

impl Query for ShowRequest {
    type Response = Conversation;
    type Access = Viewer;

    fn is_linearizable(&self) -> bool {
        self.linearizable
    }

    async fn run(&self, cx: Context<'_>, Viewer(caller): Viewer) -> Result<Self::Response, NotRead> {
        // The gateway derives the other conditions for writing from the description.
        if cx.lookup.writes && !cx.lookup.admin && caller.view.is_blocked() {
            return Err(Reason::PermissionDenied.into());
        }
        let (of, mut shown) = ((&caller.entity, &caller.view), caller.view.show(&self.conversation)?);
        shown.version = caller.view.version(cx.hosted.reader.seq_floor(caller.entity.app()));
        add_details(cx, of, &mut shown).await?;
        shown.last_message_seq = cx.lookup.read.map_or(0, |_| caller.view.last_message_seq());
        shown.last_call_seq = cx.lookup.read.map_or(0, |_| caller.view.last_call_seq());
        match cx.lookup.read {
            Some(read) => unread::add(cx, of, (&cx.lookup.user, Seq(read)), &mut shown).await?,
            None => permissions::add(cx.hosted, of, cx.now, &mut shown).await?,
        }
        if shown.permissions.as_ref().is_some_and(|permissions| permissions.live()) {
            crate::query::live::add(cx, of, &mut shown).await?;
        }
        Ok(shown)
    }
}

/// An entry of a list gets only the details that fit on one line.
async fn add_details(
    Context { hosted, lookup, .. }: Context<'_>,
    (entity, view): (&Entity, &View),
    shown: &mut Conversation,
) -> Result<(), NotRead> {
    let in_list = lookup.read.is_some();
    if !view.has_details() {
        return Ok(());
    }
    let Some(Row::Details(row)) = hosted.reader.row(&entity.details()).await? else { return Ok(()) };
    shown.space = row.details.as_ref().is_some_and(|details| !details.conversations.is_empty());
    shown.details = row.details.map(Box::new);
    match &mut shown.details {
        Some(details) if in_list => {
            details.description = None;
            details.fields.retain(|_, _| lookup.with_fields);
            details.conversations.clear();
        }
        _ => {}
    }
    if !in_list {
        shown.pinned = row.pinned.into_iter().filter(|&seq| view.sees(Seq(seq))).collect();
    }
    Ok(())
}
