//! The reads of live rooms: the sums of viewers and applause that gateways report, and a viewer's own state.

use stentor_engine::{access::View, conversation::live, key::Entity, rights};
use stentor_proto::{
    ids::ConversationId,
    internal::{Audience, ConversationRow, ViewersReport, ViewersTotal},
    reason::Reason,
    v1::Conversation,
};

use super::{
    Context, Query,
    access::Caller,
    conversation::public::Visitor,
    reader::{NotRead, Reader, bad_id, conversation_of, participant_of},
};
use crate::replica::shard::HostedShard;

/// Whether the conversation with this head row is a live room.
pub(crate) async fn is_live_room(
    hosted: &HostedShard,
    entity: &Entity,
    head: &ConversationRow,
) -> Result<bool, NotRead> {
    Ok(head.ruled && live::is_live(hosted.reader.row(&entity.access()).await?.as_ref()))
}

/// The id under which an outsider has reacted and voted; empty for a guest and outside a live room.
pub(super) async fn viewer_name<'v>(
    hosted: &HostedShard,
    reader: &Reader<'_>,
    visitor: Visitor<'v>,
) -> Result<&'v str, NotRead> {
    let may_have_own = visitor.audience != Audience::Guest && reader.view.has_related();
    let is_viewer = may_have_own && live::is_live(hosted.reader.row(&reader.entity.access()).await?.as_ref());
    Ok(if is_viewer { visitor.user } else { "" })
}

/// Adds the viewer count to the description of a live room, and a viewer's mute.
pub(super) async fn add(
    cx: Context<'_>,
    (entity, view): (&Entity, &View),
    shown: &mut Conversation,
) -> Result<(), NotRead> {
    shown.viewers = cx.hosted.effects.viewers.lock().viewers(&cx.lookup.app, &shown.conversation, cx.now.0);
    if view.is_outsider() && cx.lookup.audience() != Audience::Guest {
        let row = participant_of(cx.hosted.reader.row(&entity.participant(&cx.lookup.user)).await?)?;
        (shown.muted, shown.muted_until_ms) = rights::mute(row.map_or(0, |row| row.muted_until_ms), cx.now);
    }
    Ok(())
}

impl Query for ViewersReport {
    type Response = ViewersTotal;
    type Access = Caller;

    async fn run(&self, cx: Context<'_>, _: Caller) -> Result<Self::Response, NotRead> {
        ConversationId::check(self.conversation.as_bytes()).map_err(bad_id)?;
        let entity = Entity::conversation(&cx.lookup.app, &self.conversation);
        let row = conversation_of(cx.hosted.reader.row(&entity.head()).await?)?.ok_or(Reason::UnknownConversation)?;
        let (head, is_live_room) = (View::admin(row).head().0, is_live_room(cx.hosted, &entity, &row).await?);
        let report = || cx.hosted.effects.viewers.lock().report(&cx.lookup.app, self, cx.now.0);
        let (viewers, applause) = is_live_room.then(report).unwrap_or_default();
        Ok(ViewersTotal { is_live_room, head, viewers, applause })
    }
}
