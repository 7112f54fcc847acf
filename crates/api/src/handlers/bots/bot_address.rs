//! Makes and checks the addresses of Slack's incoming webhooks. An address is not stored: it is a MAC of its conversation
//! under a key that derives from the bot's token, so it ends with that token.

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use ring::hmac;
use stentor_engine::bot::{numbers, registry};
use stentor_proto::{
    ids::{AppId, UserId},
    internal::StoredBot,
    reason::Reason,
    v1::{BotAddress, GetBotAddressRequest, Refusal, Role, ShowRequest},
};
use stentor_transport::{
    prefix_route::Prefix,
    token::{BadToken, Caller, Claims},
};

use crate::handlers::Handlers;

fn key(stored: &StoredBot) -> hmac::Key {
    hmac::Key::new(hmac::HMAC_SHA256, &stored.signing_key)
}

/// The key also signs the launch data of mini-apps, which never begins like this.
fn signed(conversation: &str) -> Vec<u8> {
    [b"slack\0", conversation.as_bytes()].concat()
}

/// The parts of `NUMBER/CONVERSATION/MAC`.
fn parse(address: &str) -> Option<(u64, String, Vec<u8>)> {
    let (number, rest) = address.trim_end_matches('/').split_once('/')?;
    let (conversation, mac) = rest.split_once('/')?;
    let conversation = String::from_utf8(BASE64_URL_SAFE_NO_PAD.decode(conversation).ok()?).ok()?;
    Some((number.parse().ok()?, conversation, BASE64_URL_SAFE_NO_PAD.decode(mac).ok()?))
}

impl Handlers {
    /// Serves `Admin/GetBotAddress` for a bot of the app.
    pub async fn bot_address(
        &self,
        app: &AppId,
        stored: &StoredBot,
        request: GetBotAddressRequest,
    ) -> Result<BotAddress, Refusal> {
        let (bot, conversation) = (registry::shown(stored), request.conversation);
        let user = UserId::from_field("user", &bot.user)?;
        let claims = Claims { app: app.clone(), user, device: None, admin: false, expires_s: 0 };
        let show = ShowRequest { conversation: conversation.clone(), linearizable: true };
        let shown = self.describe(&claims, show, None).await?;
        if shown.role() == Role::Unspecified {
            return Err(Reason::NotAParticipant.with("the bot is not in the conversation"));
        }
        if shown.encrypted {
            return Err(Reason::EncryptionRequired.with("a bot cannot post to an encrypted conversation"));
        }
        let other = numbers::other_user(&conversation, &bot.user);
        self.remember_numbers(app, &bot, &conversation, other.as_slice()).await?;
        let mac = BASE64_URL_SAFE_NO_PAD.encode(hmac::sign(&key(stored), &signed(&conversation)));
        let encoded = BASE64_URL_SAFE_NO_PAD.encode(&conversation);
        Ok(BotAddress {
            slack_path: format!("{}{}/{encoded}/{mac}", Prefix::Slack.path(), bot.number),
            telegram_chat_id: numbers::chat_number(app.as_str(), &bot, &conversation),
        })
    }

    /// The bot and the conversation of an address, which is a path without `/slack/`. Only an address with the right MAC
    /// learns that its bot is disabled or suspended.
    pub async fn open_slack_address(&self, address: &str) -> Result<(Caller, String), Refusal> {
        let unknown = || Reason::UnknownBot.with("the address names no bot");
        let (number, conversation, mac) = parse(address).ok_or_else(unknown)?;
        let keys = self.cluster.keys();
        let Some((app, user)) = keys.bot_by_number(number) else {
            return Err(if keys.has_paused_apps() { BadToken::Paused.into() } else { unknown() });
        };
        keys.check_not_paused(app.as_str())?;
        let stored = self.stored_bot(&app, user.as_str())?;
        if stored.signing_key.is_empty() || hmac::verify(&key(&stored), &signed(&conversation), &mac).is_err() {
            return Err(Reason::Unauthenticated.with("the address is altered, or the bot's token was replaced"));
        }
        Ok((self.bot_caller(&app, user.as_str()).await?, conversation))
    }
}
