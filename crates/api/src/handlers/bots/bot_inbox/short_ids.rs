//! Reads the mappings to [short ids](stentor_engine::bot::short_ids).

use stentor_engine::bot::short_ids::{MessageIds, UpdateIds};
use stentor_proto::{
    bot_queries,
    ids::AppId,
    internal::{BotInboxRead, SkippedSeqsRead, change_bot_inbox::Step},
    reason::Reason,
    v1::{Bot, Refusal},
};

use super::claims_of;
use crate::{Handlers, handlers::conversation_id};

impl Handlers {
    /// The short ids of a conversation's events.
    pub async fn message_ids(&self, app: &AppId, bot: &Bot, conversation: &str) -> Result<MessageIds, Refusal> {
        let read = SkippedSeqsRead { conversation: conversation_id(conversation)?.to_string() };
        let claims = claims_of(app, &bot.user)?;
        Ok(MessageIds::new(&Box::pin(self.query::<bot_queries::Skipped>(&claims, conversation, &read)).await?.gaps))
    }

    /// The short numbers of a bot's updates. The first call after a restore or a rescue makes them continue above `seen`.
    pub async fn update_ids(&self, app: &AppId, bot: &Bot, seen: u64) -> Result<UpdateIds, Refusal> {
        let claims = claims_of(app, &bot.user)?;
        let mut page = Box::pin(self.inbox_page(&claims, BotInboxRead::default())).await?;
        if page.short_base.is_none() {
            self.change_inbox(&claims, bot.number, Step::Rebase(seen)).await?;
            page = Box::pin(self.inbox_page(&claims, BotInboxRead::default())).await?;
        }
        Ok(UpdateIds { floor: page.floor, base: page.short_base.ok_or(Reason::Unavailable)? })
    }
}
