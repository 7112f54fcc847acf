//! Changes the list of an app's bots. Every change can be repeated. The callers draw numbers and secrets.

use stentor_proto::{
    Message,
    internal::{ChangeBotWebhook, Integrations, StoredBot},
    reason::Reason,
    text::quoted,
    v1::{Bot, BotScope, Refusal, UpdateBotRequest},
};

use super::scope::{self, position, user_of};

/// The most requests in flight that a bot can ask for.
pub const MAX_CONNECTIONS: u32 = 100;

/// The most bots of one app.
pub const MAX_BOTS: usize = 500;
/// All bots of an app with their origins and webhooks. Every node holds them.
pub const MAX_BYTES: usize = 256 * 1024;
/// The most mini-app origins of one bot.
pub const MAX_ORIGINS: usize = 8;
const MAX_ORIGIN_BYTES: usize = 256;
const DEFAULT_SCOPES: [BotScope; 3] = [BotScope::Send, BotScope::Receive, BotScope::Files];

/// A bot's number from random bits: below 2^52, so that a double holds it, and with at least 13 digits.
pub fn number(random: u64) -> u64 {
    const LOWEST: u64 = 1 << 40;
    LOWEST + random % ((1 << 52) - LOWEST)
}

/// The scopes of a request, sorted and without repeats; the defaults if it has none.
pub fn scopes(wanted: &[i32]) -> Result<Vec<i32>, Refusal> {
    if let Some(bad) = wanted.iter().find(|&&it| !BotScope::try_from(it).is_ok_and(|it| it != BotScope::Unspecified)) {
        return Err(Reason::Malformed.invalid("scopes", bad, "a value of `BotScope`"));
    }
    let mut scopes = if wanted.is_empty() { DEFAULT_SCOPES.map(i32::from).to_vec() } else { wanted.to_vec() };
    scopes.sort_unstable();
    scopes.dedup();
    Ok(scopes)
}

/// The origins of a request as browsers write them, sorted and without repeats.
pub fn origins(wanted: &[String]) -> Result<Vec<String>, Refusal> {
    Reason::Malformed.at_most("origins", wanted.len(), MAX_ORIGINS, "entries")?;
    let expected = "`https://HOST[:PORT]` in ASCII and without a path, or `http://` on loopback";
    let checked =
        |text: &String| origin(text).ok_or_else(|| Reason::Malformed.invalid("origins", quoted(text), expected));
    let mut origins = wanted.iter().map(checked).collect::<Result<Vec<_>, _>>()?;
    origins.sort_unstable();
    origins.dedup();
    Ok(origins)
}

fn origin(text: &str) -> Option<String> {
    let text = Some(text).filter(|it| it.len() <= MAX_ORIGIN_BYTES)?.to_ascii_lowercase();
    let (scheme, rest) = text.strip_suffix('/').unwrap_or(&text).split_once("://")?;
    let (host, port) = match rest.rsplit_once(':') {
        Some((host, port)) if !rest.ends_with(']') => (host, Some(port.parse::<u16>().ok().filter(|&it| it > 0)?)),
        _ => (rest, None),
    };
    let is_label = |label: &str| !label.is_empty() && label.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'-');
    let is_host = match host.strip_prefix('[').and_then(|it| it.strip_suffix(']')) {
        Some(address) => address.contains(':') && address.bytes().all(|it| it.is_ascii_hexdigit() || it == b':'),
        None => host.split('.').all(is_label),
    };
    let is_loopback = matches!(host, "localhost" | "127.0.0.1" | "[::1]") || host.ends_with(".localhost");
    let default_port = match scheme {
        "https" if is_host => 443,
        "http" if is_host && is_loopback => 80,
        _ => return None,
    };
    let port = port.filter(|&port| port != default_port).map(|port| format!(":{port}"));
    Some(format!("{scheme}://{host}{}", port.unwrap_or_default()))
}

/// The encoded size of an app's bots.
pub fn bytes(all: &Integrations) -> usize {
    // Each has a tag and a length before it.
    all.bots.iter().map(|stored| stored.encoded_len() + 4).sum()
}

/// Checks a list that is about to be stored. One from a backup has passed no other check.
pub fn check(all: &Integrations) -> Result<(), Refusal> {
    Reason::TooManyBots.at_most("bots", all.bots.len(), MAX_BOTS, "entries")?;
    Reason::TooManyBots.at_most("bots", bytes(all), MAX_BYTES, "bytes with their origins and webhooks")?;
    match all.bots.is_sorted_by(|a, b| user_of(a) < user_of(b)) {
        true => Ok(()),
        false => Err(Reason::Malformed.with("`bots` is not sorted by user")),
    }
}

fn stored_mut<'a>(all: &'a mut Integrations, user: &str) -> Result<&'a mut StoredBot, Refusal> {
    let at = position(all, user).ok();
    at.and_then(|at| all.bots.get_mut(at)).ok_or_else(|| scope::unknown(user))
}

/// Adds a bot, and returns what is stored. A repeat, known by its `key_hash`, returns the first.
pub fn create(all: &mut Integrations, new: &StoredBot) -> Result<StoredBot, Refusal> {
    match position(all, user_of(new)) {
        Ok(at) if all.bots[at].key_hash == new.key_hash => Ok(all.bots[at].clone()),
        Ok(_) => Err(Reason::AlreadyExists.with(format!("the app has a bot {} already", quoted(user_of(new))))),
        Err(_) if all.bots.len() >= MAX_BOTS => Err(Reason::TooManyBots.with(format!("the app has {MAX_BOTS} bots"))),
        Err(at) => {
            all.bots.insert(at, new.clone());
            Ok(new.clone())
        }
    }
}

/// Changes the fields that a request sets.
pub fn update(all: &mut Integrations, request: &UpdateBotRequest) -> Result<StoredBot, Refusal> {
    if request.remove_origins && !request.origins.is_empty() {
        return Err(Reason::Malformed.with("`origins` and `removeOrigins` cannot be combined"));
    }
    let (new_scopes, new_origins) = (scopes(&request.scopes)?, origins(&request.origins)?);
    let stored = stored_mut(all, &request.user)?;
    let bot = stored.bot.get_or_insert_default();
    if !request.scopes.is_empty() {
        bot.scopes = new_scopes;
    }
    if request.remove_origins || !new_origins.is_empty() {
        bot.origins = new_origins;
    }
    bot.disabled = request.disabled.unwrap_or(bot.disabled);
    Ok(stored.clone())
}

/// Gives a bot the secrets that `secrets` makes for its number, unless they have the `key_hash` of its present ones. The
/// webhook goes with the old token, since whoever has stolen that may have set it.
pub fn replace_token(
    all: &mut Integrations,
    user: &str,
    secrets: impl FnOnce(u64) -> StoredBot,
) -> Result<StoredBot, Refusal> {
    let stored = stored_mut(all, user)?;
    let new = secrets(stored.bot.as_ref().map_or(0, |bot| bot.number));
    if new.key_hash != stored.key_hash {
        *stored = StoredBot { bot: stored.bot.take(), webhook: None, ..new };
    }
    Ok(stored.clone())
}

/// Removes a bot, if it exists.
pub fn remove(all: &mut Integrations, user: &str) {
    all.bots.retain(|stored| user_of(stored) != user);
}

/// Sets or removes a bot's webhook. A token that was replaced since the call began changes nothing.
pub fn set_webhook(all: &mut Integrations, change: &ChangeBotWebhook) -> Result<(), Refusal> {
    let stored = stored_mut(all, &change.user)?;
    if stored.token_hash != change.token_hash {
        return Err(Reason::TokenRevoked.refusal());
    }
    if !change.keep_webhook {
        stored.webhook.clone_from(&change.webhook);
    }
    if let Some(allowed) = &change.allowed_updates {
        stored.allowed_updates.clone_from(&allowed.types);
    }
    Ok(())
}

/// A bot as the API returns it. Of its webhook only the scheme, host and port are shown.
pub fn shown(stored: &StoredBot) -> Bot {
    let origin_of = |url: &str| {
        let (scheme, rest) = url.split_once("://")?;
        let authority = rest.split(['/', '\\', '?', '#']).next()?;
        Some(format!("{scheme}://{}", authority.rsplit('@').next()?))
    };
    let webhook_url = stored.webhook.as_ref().and_then(|webhook| origin_of(&webhook.url)).unwrap_or_default();
    Bot { webhook_url, ..stored.bot.clone().unwrap_or_default() }
}

#[cfg(test)]
mod tests {
    use stentor_proto::{Bytes, v1::SetBotWebhookRequest};

    use super::*;

    fn stored(user: &str, key: &'static str) -> StoredBot {
        let bot = Bot { user: user.into(), number: number(u64::MAX), scopes: vec![1, 2, 3], ..Bot::default() };
        let hash = Bytes::from(key.repeat(32));
        let (token_hash, key_hash, salt) = (hash.clone(), hash.clone(), hash.clone());
        StoredBot { bot: Some(bot), token_hash, key_hash, salt, signing_key: hash, ..StoredBot::default() }
    }

    fn hook(user: &str, key: &'static str, url: &str) -> ChangeBotWebhook {
        let webhook = Some(SetBotWebhookRequest { url: url.into(), ..Default::default() });
        ChangeBotWebhook { user: user.into(), token_hash: stored(user, key).token_hash, webhook, ..Default::default() }
    }

    #[test]
    fn origins_are_stored_as_browsers_write_them() {
        for (text, expected) in [
            ("HTTPS://Shop.Example.com:443/", "https://shop.example.com"),
            ("https://a.example:8443", "https://a.example:8443"),
            ("http://localhost:80", "http://localhost"),
            ("http://[::1]:3000", "http://[::1]:3000"),
            ("https://[2001:db8::1]", "https://[2001:db8::1]"),
        ] {
            assert_eq!(origin(text).as_deref(), Some(expected));
        }
        let bad =
            ["", "a.example", "http://a.example", "https://*.example", "https://a.example/app", "https://u@a.example"];
        let more =
            ["https://", "https://a:0", "https://a:70000", "javascript://a", "https://ü.example", "https://a; b"];
        for text in bad.into_iter().chain(more).chain(["http://localhost.example", "https://a.example?"]) {
            assert_eq!(origin(text), None, "{text}");
        }
    }

    #[test]
    fn the_limit_of_bots_fits_with_the_longest_ids() {
        let mut all = Integrations::default();
        for n in (0..MAX_BOTS).rev() {
            create(&mut all, &stored(&format!("{n:-<128}"), "a")).unwrap();
        }
        assert_eq!(check(&all), Ok(()));
        assert!(scope::find(&all, &format!("{:-<128}", 77)).is_some());
        assert_eq!(create(&mut all, &stored("more", "a")).unwrap_err().reason, "TOO_MANY_BOTS");
        all.bots.swap(0, 1);
        assert_eq!(check(&all).unwrap_err().reason, "MALFORMED");
    }

    #[test]
    fn a_repeat_changes_nothing_and_a_new_token_removes_the_webhook() {
        let mut all = Integrations::default();
        let first = create(&mut all, &stored("echo", "a")).unwrap();
        assert_eq!(create(&mut all, &StoredBot { salt: Bytes::new(), ..first.clone() }), Ok(first));
        assert_eq!(create(&mut all, &stored("echo", "b")).unwrap_err().reason, "ALREADY_EXISTS");
        set_webhook(&mut all, &hook("echo", "a", "https://u:secret@bot.example:8443/secret?secret")).unwrap();
        assert_eq!(shown(&all.bots[0]).webhook_url, "https://bot.example:8443");

        assert_eq!(replace_token(&mut all, "echo", |_| stored("", "b")), Ok(stored("echo", "b")));
        assert_eq!(
            set_webhook(&mut all, &hook("echo", "a", "https://late.example")).unwrap_err().reason,
            "TOKEN_REVOKED"
        );
        set_webhook(&mut all, &hook("echo", "b", "https://new.example")).unwrap();
        assert!(replace_token(&mut all, "echo", |_| stored("", "b")).unwrap().webhook.is_some());
        remove(&mut all, "echo");
        assert_eq!(replace_token(&mut all, "echo", |_| stored("", "c")).unwrap_err().reason, "UNKNOWN_BOT");
    }

    #[test]
    fn an_update_changes_only_what_it_sets() {
        let mut all = Integrations { bots: vec![stored("echo", "a")], ..Default::default() };
        let mut change = |request: UpdateBotRequest| {
            let changed =
                update(&mut all, &UpdateBotRequest { user: "echo".into(), ..request }).map_err(|it| it.reason);
            changed.map(|it| shown(&it)).map(|it| (it.scopes, it.origins.len(), it.disabled))
        };
        let none = UpdateBotRequest::default;
        let origins = vec!["https://a.example".into(), "https://A.example/".into()];
        assert_eq!(change(UpdateBotRequest { origins, disabled: Some(true), ..none() }), Ok((vec![1, 2, 3], 1, true)));
        assert_eq!(change(UpdateBotRequest { scopes: vec![4, 1, 4], ..none() }), Ok((vec![1, 4], 1, true)));
        assert_eq!(change(UpdateBotRequest { scopes: vec![0], ..none() }), Err("MALFORMED".into()));
        assert_eq!(change(UpdateBotRequest { remove_origins: true, ..none() }), Ok((vec![1, 4], 0, true)));
    }
}
