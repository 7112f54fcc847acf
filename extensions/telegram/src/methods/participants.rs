//! Describes and manages the members of a chat.

use serde_json::Value;
use stentor_proto::{
    method::conversations,
    reason::Reason,
    v1::{
        Conversation, ConversationKind, ListBansRequest, ListParticipantsRequest, Participant, ParticipantRequest,
        RestrictRequest, Restriction, Role,
    },
};

use crate::{Call, Error, call::Chat, members};

/// The pages of participants that one call reads, and the admins that it returns.
const MAX_PAGES: usize = 100;
const MAX_ADMINS: usize = 100;
/// In Telegram, a restriction that ends sooner or later than this has no end.
const RESTRICTION_S: std::ops::RangeInclusive<u64> = 30..=366 * 24 * 60 * 60;

/// Lists are ordered by id, so a user comes after the id without its last character.
fn before(user: &str) -> String {
    user.char_indices().next_back().map_or("", |(at, _)| &user[..at]).to_owned()
}

/// The participants that `wanted` selects, up to the user `last` if there is one.
async fn participants(
    call: &Call<'_>,
    chat: &Chat,
    last: Option<&str>,
    wanted: impl Fn(&Participant) -> bool,
) -> Result<Vec<Participant>, Error> {
    let (mut after, mut found) = (before(last.unwrap_or_default()), Vec::new());
    for _ in 0..MAX_PAGES {
        let request = ListParticipantsRequest { conversation: chat.id.clone(), after, limit: 0 };
        let page = call.api::<conversations::ListParticipants>(request).await?;
        found.extend(page.participants.into_iter().filter(&wanted));
        if page.next.is_empty() || last.is_some_and(|last| page.next.as_str() >= last) {
            return Ok(found);
        }
        after = page.next;
    }
    Err(Error::bad("member list is inaccessible: the chat is too large"))
}

async fn participant(call: &Call<'_>, chat: &Chat, user: &str) -> Result<Option<Participant>, Error> {
    Ok(participants(call, chat, Some(user), |participant| participant.user == user).await?.pop())
}

/// The end of a user's ban; `None` without one, and for a bot that may not list bans.
async fn banned_until_ms(call: &Call<'_>, chat: &Chat, user: &str) -> Result<Option<u64>, Error> {
    let request = ListBansRequest { conversation: chat.id.clone(), after: before(user), limit: 0 };
    match call.api::<conversations::ListBans>(request).await {
        Ok(page) => Ok(page.bans.iter().find(|ban| ban.user == user).map(|ban| ban.until_ms)),
        Err(error) if matches!(error.status, 400 | 403) => Ok(None),
        Err(error) => Err(error),
    }
}

pub(super) async fn member(call: &Call<'_>) -> Result<Value, Error> {
    let (chat, user) = (call.chat().await?, call.user().await?);
    let found = participant(call, &chat, &user).await?;
    let (names, shown) = (call.names(vec![user.clone()]).await?, call.outline(&chat).await);
    let scene = call.scene(&chat, &shown, &names, &[]);
    Ok(match found {
        Some(_) if chat.is_direct => scene.member(&user, Role::Writer),
        Some(found) if found.muted => scene.restricted(&user, found.muted_until_ms),
        Some(found) => scene.member(&user, found.role()),
        None => match banned_until_ms(call, &chat, &user).await? {
            Some(until_ms) => scene.banned(&user, until_ms),
            None => scene.member(&user, Role::Unspecified),
        },
    })
}

pub(super) async fn administrators(call: &Call<'_>) -> Result<Value, Error> {
    let chat = call.chat().await?;
    if chat.is_direct {
        return Err(Error::bad("there are no administrators in the private chat"));
    }
    let mut admins = participants(call, &chat, None, |participant| participant.role() >= Role::Admin).await?;
    admins.truncate(MAX_ADMINS);
    let (names, shown) =
        (call.names(admins.iter().map(|it| it.user.clone()).collect()).await?, Conversation::default());
    let scene = call.scene(&chat, &shown, &names, &[]);
    Ok(admins.iter().map(|admin| scene.member(&admin.user, admin.role())).collect())
}

async fn remove(call: &Call<'_>, chat: &Chat, user: String) -> Result<Value, Error> {
    let request = ParticipantRequest { conversation: chat.id.clone(), user, ..ParticipantRequest::default() };
    call.api::<conversations::RemoveParticipant>(request).await.map(|_| true.into())
}

pub(super) async fn leave(call: &Call<'_>) -> Result<Value, Error> {
    remove(call, &call.chat().await?, call.bot.user.clone()).await
}

async fn set_restriction(call: &Call<'_>, restriction: Restriction, lift: bool) -> Result<(Chat, String), Error> {
    let (chat, user) = (call.chat().await?, call.user().await?);
    let left_s = call.params.number::<u64>("until_date")?.unwrap_or_default().saturating_sub(call.now_ms() / 1_000);
    let request = RestrictRequest {
        conversation: chat.id.clone(),
        user: user.clone(),
        restriction: restriction.into(),
        for_ms: if !lift && RESTRICTION_S.contains(&left_s) { left_s * 1_000 } else { 0 },
        lift,
        client_id: String::new(),
    };
    // The usual words for this reason would say that the bot is no member.
    let restricted = call.api::<conversations::Restrict>(request).await;
    restricted.map_err(|error| error.or_if(Reason::NotAParticipant, 400, "USER_NOT_PARTICIPANT"))?;
    Ok((chat, user))
}

pub(super) async fn ban(call: &Call<'_>) -> Result<Value, Error> {
    set_restriction(call, Restriction::Ban, false).await.map(|_| true.into())
}

/// Bots use this to remove a member without a ban.
pub(super) async fn unban(call: &Call<'_>) -> Result<Value, Error> {
    let (chat, user) = set_restriction(call, Restriction::Ban, true).await?;
    if call.params.flag("only_if_banned") {
        return Ok(true.into());
    }
    remove(call, &chat, user)
        .await
        .or_else(|error| if error.is(Reason::NotAParticipant) { Ok(true.into()) } else { Err(error) })
}

pub(super) async fn restrict(call: &Call<'_>) -> Result<Value, Error> {
    let given = call.params.object("permissions")?;
    let may_send = members::may_send(&given)?;
    if !may_send {
        return set_restriction(call, Restriction::Mute, false).await.map(|_| true.into());
    }
    let shown = call.show().await?.1;
    let is_group = shown.kind() == ConversationKind::Group;
    members::check_unrestricted(&given, &shown.permissions.unwrap_or_default())?;
    let (chat, user) = set_restriction(call, Restriction::Mute, true).await?;
    // A group's reader shows as restricted too.
    if is_group && participant(call, &chat, &user).await?.is_some_and(|found| found.role() == Role::Reader) {
        change_role(call, chat, user, Role::Writer).await?;
    }
    Ok(true.into())
}

async fn change_role(call: &Call<'_>, chat: Chat, user: String, role: Role) -> Result<(), Error> {
    let request =
        ParticipantRequest { conversation: chat.id, user, role: role.into(), ..ParticipantRequest::default() };
    call.api::<conversations::ChangeRole>(request).await.map(drop)
}

/// A promotion without rights leaves the role that a new participant gets, or a lower one.
pub(super) async fn promote(call: &Call<'_>) -> Result<Value, Error> {
    let ((chat, shown), user) = (call.show().await?, call.user().await?);
    let granted = members::role_for(&call.params, shown.kind())?;
    let present = participant(call, &chat, &user).await?.ok_or_else(|| Error::bad("USER_NOT_PARTICIPANT"))?.role();
    let usual = if shown.kind() == ConversationKind::Channel { Role::Reader } else { Role::Writer };
    let role = granted.unwrap_or(usual.min(present));
    if role != present {
        change_role(call, chat, user, role).await?;
    }
    Ok(true.into())
}
