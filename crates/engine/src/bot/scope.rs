//! Finds an app's bots, and tests their scopes.

use stentor_proto::{
    internal::{Integrations, StoredBot},
    reason::Reason,
    text::quoted,
    v1::{Bot, BotScope, Refusal},
};

/// The profile field that marks a bot. It is set or removed whenever a profile is read, so no user can forge it.
pub const PROFILE_FIELD: &str = "stentor.bot";

/// The user id of a stored bot.
pub fn user_of(stored: &StoredBot) -> &str {
    stored.bot.as_ref().map_or("", |bot| &bot.user)
}

/// Where a bot is in the list, or where it would be inserted.
pub(super) fn position(all: &Integrations, user: &str) -> Result<usize, usize> {
    all.bots.binary_search_by(|stored| user_of(stored).cmp(user))
}

/// The bot with this user id, with its secrets.
pub fn find<'a>(all: &'a Integrations, user: &str) -> Option<&'a StoredBot> {
    all.bots.get(position(all, user).ok()?)
}

/// The bot with this user id.
pub fn bot<'a>(all: &'a Integrations, user: &str) -> Option<&'a Bot> {
    find(all, user)?.bot.as_ref()
}

/// Whether a bot has a scope.
pub fn has(bot: &Bot, scope: BotScope) -> bool {
    bot.scopes.contains(&(scope as i32))
}

/// Refuses a bot that lacks a scope, with MISSING_SCOPE.
pub fn require(bot: &Bot, scope: BotScope) -> Result<(), Refusal> {
    if has(bot, scope) {
        return Ok(());
    }
    Err(Reason::MissingScope.with(format!("the bot needs the scope {}", scope.as_str_name())))
}

/// The refusal for a user who is no bot.
pub fn unknown(user: &str) -> Refusal {
    Reason::UnknownBot.with(format!("the app has no bot {}", quoted(user)))
}

/// The `allowed_updates` of the bot with this user id.
pub fn allowed_updates<'a>(integrations: &'a Integrations, user: &str) -> &'a [String] {
    find(integrations, user).map_or(&[], |stored| &stored.allowed_updates)
}
