//! Concealed subscribers for writes and presence: their refusals would tell who is in a channel.

use stentor_engine::{
    access::sight::{self, Sight},
    conversation::relate::card,
};
use stentor_proto::{
    ids::{AppId, ConversationId},
    internal::{Command, Heads, command::Op},
    v1::{Refusal, Role},
};

use crate::handlers::Handlers;

impl Handlers {
    /// The minimum role to learn who is in a channel of this app.
    pub(in crate::handlers) fn list_subscribers(&self, app: &AppId) -> Role {
        self.cluster.app_config(app).policy.as_ref().map(|policy| policy.list_subscribers()).unwrap_or_default()
    }

    /// Refuses a command about another user if the channel's participants are concealed from its actor.
    pub(in crate::handlers) async fn check_subscribers(
        &self,
        app: &AppId,
        conversation: &ConversationId,
        command: &Command,
    ) -> Result<(), Refusal> {
        let (actor, subject) = match &command.op {
            Some(Op::ChangeParticipant(op)) => (&op.actor, &op.user),
            Some(Op::Restrict(op)) => (&op.actor, &op.user),
            Some(Op::Join(op)) if !op.user.is_empty() => (&op.actor, &op.user),
            Some(Op::Relate(op)) if !op.user.is_empty() => (&op.actor, &op.user),
            Some(Op::Relate(op)) => match card::assignee(op) {
                Some(assignee) => (&op.actor, assignee),
                None => return Ok(()),
            },
            Some(Op::Schedule(op)) if !op.user.is_empty() => (&op.actor, &op.user),
            _ => return Ok(()),
        };
        let needed = self.list_subscribers(app);
        let actor = actor.as_ref().filter(|actor| !actor.admin && actor.user != subject);
        let Some(actor) = actor else { return Ok(()) };
        let heads = Heads {
            shard: self.shard_of(app, conversation.as_str())?.0,
            app: app.to_string(),
            user: String::from_utf8_lossy(&actor.user).into_owned(),
            conversations: vec![conversation.to_string()],
            ..Heads::default()
        };
        // `apply` refuses whoever is no participant, and answers their repeats.
        let state = self.cluster.heads(heads).await?.pop().filter(|state| state.refusal.is_none());
        let is_concealed = state.is_some_and(|state| Sight::from_wire(state.sight).conceals(needed));
        if is_concealed { Err(sight::concealed()) } else { Ok(()) }
    }
}
