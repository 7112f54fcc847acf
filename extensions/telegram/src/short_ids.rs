//! Keeps `message_id` and `update_id` within 32 bits after a restore or a rescue. Objects are built with seqs, which are
//! replaced here. A seq that has never jumped costs no read.

use std::collections::BTreeMap;

use futures_util::future::try_join_all;
use serde_json::Value;
use stentor_api::Handlers;
use stentor_engine::bot::short_ids::{FIRST_LONG, GAP_IDS, UpdateIds};
use stentor_proto::{
    ids::AppId,
    internal::StoredBot,
    reason::Reason,
    v1::{Bot, BotUpdate, Refusal},
};

use crate::{Call, Error, call::Chat, updates};

/// Collects each `message_id` of an object that is a long seq.
fn find_long_ids<'a>(object: &'a mut Value, found: &mut Vec<&'a mut Value>) {
    for (key, value) in object.as_object_mut().into_iter().flatten() {
        if key == "message_id" && value.as_u64() >= Some(FIRST_LONG) {
            found.push(value);
        } else {
            find_long_ids(value, found);
        }
    }
}

/// Replaces the seqs in objects, each of which comes with its conversation.
async fn shorten(
    handlers: &Handlers,
    (app, bot): (&AppId, &Bot),
    mut objects: Vec<(&str, Value)>,
) -> Result<Vec<Value>, Refusal> {
    let mut long: BTreeMap<&str, Vec<&mut Value>> = BTreeMap::new();
    for (conversation, object) in &mut objects {
        find_long_ids(object, long.entry(*conversation).or_default());
    }
    long.retain(|_, seqs| !seqs.is_empty());
    let reads: Vec<_> = long.keys().map(|conversation| handlers.message_ids(app, bot, conversation)).collect();
    let mappings = try_join_all(reads).await?;
    for (seqs, ids) in long.into_values().zip(mappings) {
        for seq in seqs {
            *seq = ids.id(seq.as_u64().unwrap_or_default()).into();
        }
    }
    Ok(objects.into_iter().map(|(_, object)| object).collect())
}

/// Telegram's updates for a page of the inbox. `seen` is the last short number that the bot has had, or 0.
pub(crate) async fn translate_page(
    handlers: &Handlers,
    (app, bot): (&AppId, &Bot),
    allowed: &[String],
    (page, seen): (&[BotUpdate], u64),
) -> Result<Vec<Value>, Refusal> {
    // The floor can rise during a long poll, so the mapping is read after the page.
    let has_jumped = page.iter().any(|update| update.number >= FIRST_LONG);
    let ids = if has_jumped { handlers.update_ids(app, bot, seen).await? } else { UpdateIds::default() };
    let mut objects = Vec::new();
    for update in page {
        let short = ids.short(update.number).ok_or(Reason::Unavailable)?;
        let parts = updates::translate(app, bot, allowed, update, short);
        objects.extend(parts.into_iter().map(|part| (update.conversation.as_str(), part)));
    }
    shorten(handlers, (app, bot), objects).await
}

/// The bodies that a bot's webhook gets for an update of its inbox.
pub async fn webhook_updates(
    handlers: &Handlers,
    app: &AppId,
    stored: &StoredBot,
    update: &BotUpdate,
) -> Result<Vec<Value>, Refusal> {
    let Some(bot) = &stored.bot else { return Ok(Vec::new()) };
    translate_page(handlers, (app, bot), &stored.allowed_updates, (std::slice::from_ref(update), 0)).await
}

impl Call<'_> {
    /// The seq of a `message_id`. A long one, as 0.3.0 gave them out, is the seq itself.
    pub(crate) async fn seq_of(&self, chat: &Chat, id: u64) -> Result<u64, Error> {
        if !(GAP_IDS..FIRST_LONG).contains(&id) {
            return Ok(id);
        }
        Ok(self.handlers.message_ids(&self.caller.claims.app, &self.bot, &chat.id).await?.seq(id))
    }

    /// Replaces the seqs in the messages of a result.
    pub(crate) async fn with_short_ids(&self, chat: &Chat, messages: Vec<Value>) -> Result<Vec<Value>, Error> {
        let objects = messages.into_iter().map(|message| (chat.id.as_str(), message)).collect();
        Ok(shorten(self.handlers, (&self.caller.claims.app, &*self.bot), objects).await?)
    }
}
