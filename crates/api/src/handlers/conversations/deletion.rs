//! Deletes, clears and hides conversations, and deletes messages for the caller alone.
//!
//! What a user deletes for themselves is decided by the conversation's shard. It is then copied into the user's view, from
//! which their devices learn it. A call succeeds only after both steps, and a retry repeats both.

use std::time::Duration;

use stentor_engine::{command, effect::Outcome};
use stentor_proto::{
    ids::ConversationId,
    internal::{Clear, DeleteConversation, DeleteForMe, SetView},
    reason::Reason,
    text::quoted,
    v1::{
        ClearRequest, ClearResponse, DeleteConversationRequest, DeleteConversationResponse, DeleteForMeRequest,
        DeleteForMeResponse, Refusal,
    },
};
use stentor_transport::token::Claims;
use twox_hash::XxHash3_64;

use crate::{
    Repeats,
    handlers::{Handlers, actor, client_key, conversation_id},
};

/// The pauses, in ms, before a deletion asks whether its purge has ended. Most conversations need only the first ones.
const PURGE_WAITS_MS: [u64; 6] = [20, 40, 80, 160, 320, 640];

impl Handlers {
    /// Deletes a conversation for everybody.
    pub async fn delete_conversation(
        &self,
        claims: &Claims,
        request: DeleteConversationRequest,
    ) -> Result<DeleteConversationResponse, Refusal> {
        let conversation = conversation_id(&request.conversation)?;
        let key = client_key(self.cluster.host(), &request.client_id, 0);
        let identity = XxHash3_64::oneshot(&key.client_id) | 1;
        let delete = DeleteConversation { actor: Some(actor(claims)), client_key: Some(key) };
        let made = command::delete_conversation(&claims.app, &conversation, delete);
        let act = || self.act(claims, "Conversations/Delete", Repeats::Event).about(conversation.as_str(), 0, "");
        let recording = self.begin_act(claims.admin.then(act));
        let result = self.propose(&claims.app, &conversation, &made).await;
        recording.finish(result.as_ref().map(|_| identity)).await;
        let mut finished = result? == Outcome::Done;
        for pause_ms in PURGE_WAITS_MS {
            if finished {
                break;
            }
            tokio::time::sleep(Duration::from_millis(pause_ms)).await;
            // The deletion has succeeded, whatever becomes of the question.
            let Ok(outcome) = self.propose(&claims.app, &conversation, &made).await else { break };
            finished = outcome == Outcome::Done;
        }
        Ok(DeleteConversationResponse { finished })
    }

    /// Clears a conversation's history for the caller or for everybody.
    pub async fn clear(&self, claims: &Claims, request: ClearRequest) -> Result<ClearResponse, Refusal> {
        let conversation = conversation_id(&request.conversation)?;
        let client_key = Some(client_key(self.cluster.host(), &request.client_id, 0));
        let clear = Clear { actor: Some(actor(claims)), for_everybody: request.for_everybody, client_key };
        let made = command::clear(&claims.app, &conversation, clear);
        let act = || self.act(claims, "Conversations/Clear", Repeats::Event).about(conversation.as_str(), 0, "");
        let recording = self.begin_act((claims.admin && request.for_everybody).then(act));
        let result = self.propose(&claims.app, &conversation, &made).await;
        recording.finish(result.as_ref().map(crate::handlers::seq_of)).await;
        let Outcome::Accepted { seq, .. } = result? else { return Err(Reason::Internal.refusal()) };
        if !request.for_everybody {
            self.change_view(claims, &conversation, SetView { cleared_seq: seq.0, ..view_of(&conversation) }).await?;
        }
        Ok(ClearResponse { cleared_seq: seq.0 })
    }

    /// Hides a message from the caller.
    pub async fn delete_for_me(
        &self,
        claims: &Claims,
        request: DeleteForMeRequest,
    ) -> Result<DeleteForMeResponse, Refusal> {
        let (conversation, seq) = (conversation_id(&request.conversation)?, request.seq);
        match self.read_earlier(claims, conversation.as_str(), seq).await {
            // After an earlier attempt the message is no longer visible. `apply` tells the two cases apart.
            Err(refusal) if refusal.reason != Reason::UnknownEvent.code() => return Err(refusal),
            _ => {}
        }
        let made = command::delete_for_me(&claims.app, &conversation, DeleteForMe { actor: Some(actor(claims)), seq });
        self.propose(&claims.app, &conversation, &made).await?;
        self.change_view(claims, &conversation, SetView { deleted_seq: seq, ..view_of(&conversation) }).await?;
        Ok(DeleteForMeResponse {})
    }

    /// The value of `SetView.hidden_seq` for a request's `hidden`.
    pub(in crate::handlers) async fn hidden_seq(
        &self,
        claims: &Claims,
        conversation: &ConversationId,
        hidden: Option<bool>,
    ) -> Result<Option<u64>, Refusal> {
        match hidden {
            Some(true) if conversation.direct_users().is_none() => {
                let id = quoted(conversation.as_str());
                Err(Reason::BadKind.invalid("conversation", id, "a direct conversation for `hidden`"))
            }
            Some(true) => Ok(Some(self.state(claims, conversation).await?.head)),
            other => Ok(other.map(|_| 0)),
        }
    }
}

fn view_of(conversation: &ConversationId) -> SetView {
    SetView { conversation: conversation.to_string().into(), ..SetView::default() }
}
