//! A user's private settings for a conversation: archive, mute, favourite, unread mark, draft and saved messages. Other
//! users never see them.

use std::time::Duration;

use stentor_engine::{
    command,
    user::set_view::{DRAFT_BYTES, FOR_GOOD_MS},
};
use stentor_proto::{
    Bytes, Message,
    ids::ConversationId,
    internal::SetView,
    reason::Reason,
    v1::{ConversationView, ListRequest, ListResponse, Refusal, SetViewRequest, SetViewResponse},
};
use stentor_transport::token::Claims;

use crate::handlers::{Handlers, conversation_id};

/// The caller's list follows a new conversation a moment later: so long it is waited for, in ms, before each attempt.
const NOT_LISTED_MS: [u64; 6] = [0, 20, 50, 100, 200, 400];
/// What stands around a conversation in a list.
const AROUND_BYTES: usize = 8;

impl Handlers {
    /// Changes how the caller keeps a conversation.
    pub async fn set_view(&self, claims: &Claims, request: SetViewRequest) -> Result<SetViewResponse, Refusal> {
        let SetViewRequest {
            conversation,
            archived,
            favourite,
            muted,
            mute_for_ms,
            unread,
            draft,
            save,
            unsave,
            hidden,
        } = request;
        let conversation = conversation_id(&conversation)?;
        Reason::BodyTooLarge.at_most("draft", draft.as_ref().map_or(0, String::len), DRAFT_BYTES, "bytes")?;
        if draft.as_ref().is_some_and(|draft| !draft.is_empty()) {
            self.check_draft(claims, &conversation).await?;
        }
        if save > 0 {
            self.read_earlier(claims, conversation.as_str(), save).await?;
        }
        let now_ms = self.cluster.host().wall_ms();
        let muted_until_ms = muted.map(|muted| match (muted, mute_for_ms) {
            (false, _) => 0,
            (true, 0) => FOR_GOOD_MS,
            (true, for_ms) => now_ms.saturating_add(for_ms),
        });
        let view = SetView {
            conversation: Bytes::copy_from_slice(conversation.as_str().as_bytes()),
            archived,
            favourite,
            muted_until_ms,
            unread,
            draft: draft.map(Bytes::from),
            save,
            unsave,
            hidden_seq: self.hidden_seq(claims, &conversation, hidden).await?,
            ..SetView::default()
        };
        self.change_view(claims, &conversation, view).await
    }

    /// Proposes a change of the view, once the caller's list has the conversation.
    pub(in crate::handlers) async fn change_view(
        &self,
        claims: &Claims,
        conversation: &ConversationId,
        view: SetView,
    ) -> Result<SetViewResponse, Refusal> {
        let made = command::set_view(&claims.app, &claims.user, view);
        for pause_ms in NOT_LISTED_MS {
            tokio::time::sleep(Duration::from_millis(pause_ms)).await;
            match self.change_own(claims, &made).await {
                Err(refusal) if refusal.reason == Reason::NotAParticipant.code() => {
                    self.state(claims, conversation).await?;
                }
                done => return done.map(|_| SetViewResponse {}),
            }
        }
        Err(Reason::Unavailable.with("the conversation is not in your list yet; try again shortly"))
    }

    /// How the caller keeps a conversation, if he has ever set something.
    pub(in crate::handlers) async fn view(
        &self,
        claims: &Claims,
        conversation: &ConversationId,
    ) -> Result<Option<ConversationView>, Refusal> {
        let page = ListRequest { limit: 1, ..ListRequest::default() };
        let list = self.own_list(claims, page, conversation.as_str()).await?.conversations;
        Ok(list.into_iter().find(|it| it.conversation == conversation.as_str()).and_then(|listed| listed.view))
    }
}

/// Keeps as many conversations as an answer of so many bytes has room for, one at least.
pub(in crate::handlers) fn fitting(mut page: ListResponse, max_bytes: usize) -> ListResponse {
    let mut bytes = 0;
    let mut fits = |conversation: &_| {
        bytes += Message::encoded_len(conversation) + AROUND_BYTES;
        bytes <= max_bytes
    };
    let kept = page.conversations.iter().take_while(|it| fits(*it)).count().max(1);
    if kept < page.conversations.len() {
        page.conversations.truncate(kept);
        page.next = page.conversations.last().map(|last| last.conversation.clone()).unwrap_or_default();
    }
    page
}

#[cfg(test)]
mod tests {
    use stentor_proto::v1::Conversation;

    use super::*;

    #[test]
    fn a_list_goes_on_where_there_was_no_more_room() {
        let draft = |bytes: usize| Some(ConversationView { draft: "x".repeat(bytes), ..ConversationView::default() });
        let listed = |id: &str| Conversation { conversation: id.into(), view: draft(100), ..Conversation::default() };
        let page =
            || ListResponse { conversations: ["a", "b", "c"].map(listed).into(), next: "d".into(), partial: false };
        let told = |max_bytes| {
            let page = fitting(page(), max_bytes);
            (page.conversations.len(), page.next)
        };
        assert_eq!([told(1_000), told(250), told(0)], [(3, "d".into()), (2, "b".into()), (1, "a".into())]);
    }
}
