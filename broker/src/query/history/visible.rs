//! The seqs that the caller sees in many conversations, to which a message search is restricted.

use std::cmp::Reverse;

use stentor_engine::{access::View, key::Entity};
use stentor_proto::{
    ids::{ConversationId, Seq},
    internal::{Audience, HiddenSeqs, VisibleRequest, VisibleResponse, VisibleSeqs},
    reason::Reason,
    search_queries::Visible,
};

use crate::query::{
    Context, Query,
    access::{Access, Caller},
    conversation::public::Viewer,
    reader::{NotRead, bad_id, conversation_of, participant_of},
};

/// Hidden ranges per conversation. A search reads each hit again, so the others only cost it time.
const HIDDEN_RANGES: usize = 32;

/// It checks the caller's access to each conversation itself.
impl Query for VisibleRequest {
    type Response = VisibleResponse;
    type Access = Caller;

    async fn run(&self, cx: Context<'_>, _: Caller) -> Result<Self::Response, NotRead> {
        let ids = &self.conversations;
        Reason::Malformed.at_most("conversations", ids.len(), Visible::CONVERSATIONS, "entries")?;
        if let [named] = &ids[..]
            && cx.lookup.audience() != Audience::Unspecified
        {
            let Viewer(member) = Viewer::check(cx, named).await?;
            return Ok(VisibleResponse { conversations: visible(named, &member.view).into_iter().collect() });
        }
        let mut keys = Vec::with_capacity(2 * ids.len());
        for id in ids {
            ConversationId::check(id.as_bytes()).map_err(bad_id)?;
            let entity = Entity::conversation(&cx.lookup.app, id);
            keys.extend([entity.head(), entity.participant(&cx.lookup.user)]);
        }
        let (mut rows, mut conversations) = (cx.hosted.reader.rows(keys).await?.into_iter(), Vec::new());
        for id in ids {
            let (head, participant) = (conversation_of(rows.next().flatten())?, participant_of(rows.next().flatten())?);
            let view = head.map(|head| View::new(head, participant)).filter(|view| view.may_read().is_ok());
            conversations.extend(view.and_then(|view| visible(id, &view)));
        }
        Ok(VisibleResponse { conversations })
    }
}

/// `None` if the reader sees no event.
fn visible(conversation: &str, view: &View) -> Option<VisibleSeqs> {
    let ranges: Vec<(Seq, Seq)> = view.visible(Seq(0)).collect();
    let between = ranges.windows(2).map(|pair| HiddenSeqs { from: pair[0].1.0 + 1, to: pair[1].0.0 - 1 });
    let mut hidden: Vec<HiddenSeqs> = between.filter(|range| range.from <= range.to).collect();
    hidden.sort_by_key(|range| Reverse(range.to - range.from));
    hidden.truncate(HIDDEN_RANGES);
    Some(VisibleSeqs { conversation: conversation.to_owned(), first_seq: ranges.first()?.0.0, hidden })
}
