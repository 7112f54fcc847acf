//! The methods about the bot itself: its updates, its webhook and its commands.

use serde_json::{Value, json};
use stentor_api::decisions::bot::methods;
use stentor_content::text::prefix;
use stentor_engine::{
    bot::{registry::MAX_CONNECTIONS, scope},
    meta::rates::Meter,
};
use stentor_proto::{
    method::{Method, bots},
    reason::Reason,
    v1::{
        AllowedUpdates, BotCommand, BotScope, BotUpdate, GetMeRequest, GetUpdatesRequest, SetBotWebhookRequest,
        SetCommandsRequest,
    },
};
use stentor_transport::outbound;

use crate::{Call, Error, objects::string, short_ids::translate_page, updates};

const MAX_WAIT_S: i64 = 50;
const DEFAULT_CONNECTIONS: u32 = 40;
/// The pages that one call passes over. They cover a full inbox.
const MAX_PAGES: usize = 1_100;
const MAX_DESCRIPTION_BYTES: usize = 256;
/// These are optional in Telegram's reference, but some libraries require them.
const ABSENT_FEATURES: [&str; 10] = [
    "supports_inline_queries",
    "supports_guest_queries",
    "supports_join_request_queries",
    "needs_inline_query_location",
    "can_connect_to_business",
    "can_manage_bots",
    "has_main_web_app",
    "has_topics_enabled",
    "has_topic_sidebar",
    "allows_users_to_create_topics",
];

pub(super) async fn get_me(call: &Call<'_>) -> Result<Value, Error> {
    let (me, bot) = (call.api::<bots::GetMe>(GetMeRequest {}).await?, &call.bot);
    let mut user = json!({
        "id": bot.number,
        "is_bot": true,
        "first_name": if me.name.is_empty() { &bot.user } else { &me.name },
        "username": bot.user,
        "can_join_groups": true,
        "can_read_all_group_messages": scope::has(bot, BotScope::ReadAll),
    });
    ABSENT_FEATURES.iter().for_each(|key| user[*key] = false.into());
    Ok(user)
}

/// The parameter `allowed_updates`, in the order in which it is stored.
fn given_types(call: &Call<'_>) -> Result<Option<AllowedUpdates>, Error> {
    if call.params.json("allowed_updates")?.is_null() {
        return Ok(None);
    }
    let mut types: Vec<_> = call.params.list("allowed_updates", 64)?.iter().map(|it| string(it).to_owned()).collect();
    types.sort();
    types.dedup();
    Ok(Some(AllowedUpdates { types }))
}

/// Libraries can name the types in their first call only, so they are stored.
async fn allowed_types(call: &Call<'_>) -> Result<Vec<String>, Error> {
    let stored = call.handlers.stored_bot(&call.caller.claims.app, &call.bot.user)?;
    let has_webhook = stored.webhook.as_ref().is_some_and(|webhook| !webhook.url.is_empty());
    let Some(given) = given_types(call)?.filter(|given| given.types != stored.allowed_updates && !has_webhook) else {
        return Ok(stored.allowed_updates);
    };
    let request = SetBotWebhookRequest { allowed_updates: Some(given.clone()), keep_url: true, ..Default::default() };
    call.api::<bots::SetWebhook>(request).await?;
    Ok(given.types)
}

async fn page(call: &Call<'_>, after: u64, limit: u32, wait_ms: u32) -> Result<Vec<BotUpdate>, Error> {
    Ok(call.api::<bots::GetUpdates>(GetUpdatesRequest { after, limit, wait_ms, drop_pending: false }).await?.updates)
}

/// Confirms all but the last `kept` updates, and returns the number of the last confirmed one.
async fn skip_to_last(call: &Call<'_>, kept: usize) -> Result<u64, Error> {
    let mut after = 0;
    for _ in 0..MAX_PAGES {
        match page(call, after, 0, 0).await?.iter().rev().nth(kept) {
            Some(update) => after = update.number,
            None => break,
        }
    }
    Ok(after)
}

pub(super) async fn get_updates(call: &Call<'_>) -> Result<Value, Error> {
    let (params, app) = (&call.params, &call.caller.claims.app);
    let offset: i64 = params.number("offset")?.unwrap_or_default();
    let limit = params.number::<i64>("limit")?.filter(|limit| *limit > 0).unwrap_or(100).min(100) as u32;
    let wait_ms = params.number::<i64>("timeout")?.unwrap_or_default().clamp(0, MAX_WAIT_S) as u64 * 1_000;
    let (allowed, deadline_ms) = (allowed_types(call).await?, call.now_ms() + wait_ms);
    let first_id = u64::try_from(offset).unwrap_or_default();
    // An offset within an album has seen one update more than it confirms.
    let (confirmed, seen) = (updates::confirmed_by(first_id), updates::seen_by(first_id));
    let mut after = match offset {
        0 => 0,
        1.. => call.handlers.update_ids(app, &call.bot, seen).await?.number(confirmed),
        _ => skip_to_last(call, usize::try_from(offset.unsigned_abs()).unwrap_or(usize::MAX)).await?,
    };
    for _ in 0..MAX_PAGES {
        let left_ms = deadline_ms.saturating_sub(call.now_ms()).min(wait_ms);
        let page = page(call, after, limit, left_ms as u32).await?;
        let translated = translate_page(call.handlers, (app, &*call.bot), &allowed, (&page[..], seen)).await?;
        // Only the update that follows the confirmed ones can be confirmed in part.
        let is_seen = |update: &Value| {
            let id = update["update_id"].as_u64().unwrap_or_default();
            id < first_id && updates::confirmed_by(id) == confirmed
        };
        let found: Vec<_> = translated.into_iter().filter(|update| !is_seen(update)).take(limit as usize).collect();
        match page.last() {
            // The bot cannot confirm what it never gets.
            Some(last) if found.is_empty() => after = last.number,
            _ => return Ok(found.into()),
        }
    }
    Ok(json!([]))
}

pub(super) async fn set_webhook(call: &Call<'_>, url: String) -> Result<Value, Error> {
    let pem = call.params.file("certificate", &call.params.text("certificate"));
    let pin = pem.map_or(Some(Default::default()), |pem| outbound::certificate_sha256(&pem.content));
    let certificate_sha256 = pin.ok_or_else(|| Error::bad("bad webhook: certificate must be in PEM format"))?;
    let given = call.params.number::<u32>("max_connections")?.filter(|it| *it > 0);
    let max_connections = given.unwrap_or(DEFAULT_CONNECTIONS).min(MAX_CONNECTIONS);
    let telegram = !url.is_empty();
    let secret = if telegram { call.params.text("secret_token") } else { String::new() };
    let request = SetBotWebhookRequest {
        url,
        telegram,
        secret,
        allowed_updates: given_types(call)?,
        keep_url: false,
        max_connections,
        certificate_sha256,
    };
    let denied = format!("bad webhook: {}", Reason::AddressDenied.text());
    let explain = |error: Error| error.or_if(Reason::AddressDenied, 400, &denied);
    // The updates go before the new webhook would get them, but an invalid request keeps them.
    if call.params.flag("drop_pending_updates") {
        call.charge(Meter::Calls)?;
        methods::admit(&call.bot, bots::SetWebhook::PATH)?;
        let change = call.handlers.webhook_change(&call.caller.claims, request.clone()).await;
        change.map_err(|refusal| explain(refusal.into()))?;
        call.api::<bots::GetUpdates>(GetUpdatesRequest { drop_pending: true, ..GetUpdatesRequest::default() }).await?;
    }
    call.api::<bots::SetWebhook>(request).await.map_err(explain)?;
    Ok(true.into())
}

pub(super) async fn get_webhook_info(call: &Call<'_>) -> Result<Value, Error> {
    let inbox = call.api::<bots::GetMe>(GetMeRequest {}).await?.inbox.unwrap_or_default();
    let stored = call.handlers.stored_bot(&call.caller.claims.app, &call.bot.user)?;
    // Bots compare the whole address with their own.
    let SetBotWebhookRequest { url, certificate_sha256, max_connections, .. } = stored.webhook.unwrap_or_default();
    let is_pinned = !certificate_sha256.is_empty();
    let mut info = json!({"url": url, "has_custom_certificate": is_pinned, "pending_update_count": inbox.pending});
    if !url.is_empty() {
        info["max_connections"] = max_connections.max(1).into();
    }
    if !url.is_empty() && !inbox.last_error.is_empty() {
        info["last_error_date"] = (inbox.last_error_ms / 1_000).into();
        info["last_error_message"] = inbox.last_error.into();
    }
    if !stored.allowed_updates.is_empty() {
        info["allowed_updates"] = stored.allowed_updates.into();
    }
    Ok(info)
}

/// A bot has one list of commands. A list for admins or for one chat must not replace it.
fn is_main_list(call: &Call<'_>) -> Result<bool, Error> {
    let scope = call.params.json("scope")?;
    let is_general = ["", "default", "all_private_chats"].contains(&string(&scope["type"]));
    Ok(is_general && call.params.text("language_code").is_empty())
}

pub(super) async fn set_commands(call: &Call<'_>) -> Result<Value, Error> {
    let command = |command: &Value| {
        let description = prefix(string(&command["description"]), MAX_DESCRIPTION_BYTES).to_owned();
        let name = string(&command["command"]).trim_start_matches('/').to_owned();
        BotCommand { name, description, private: command["is_ephemeral"] == true }
    };
    let commands = call.params.list("commands", 100)?.iter().map(command).collect();
    replace_commands(call, commands).await.map_err(|error| error.or_if(Reason::Malformed, 400, "BOT_COMMAND_INVALID"))
}

pub(super) async fn replace_commands(call: &Call<'_>, commands: Vec<BotCommand>) -> Result<Value, Error> {
    if is_main_list(call)? {
        call.api::<bots::SetCommands>(SetCommandsRequest { commands }).await?;
    }
    Ok(true.into())
}

pub(super) async fn get_commands(call: &Call<'_>) -> Result<Value, Error> {
    if !is_main_list(call)? {
        return Ok(json!([]));
    }
    let commands = call.api::<bots::GetMe>(GetMeRequest {}).await?.commands;
    let described = |command: &BotCommand| match command.private {
        true => json!({"command": command.name, "description": command.description, "is_ephemeral": true}),
        false => json!({"command": command.name, "description": command.description}),
    };
    Ok(commands.iter().map(described).collect())
}
