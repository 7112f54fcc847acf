//! Describes and manages chats and their members.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use stentor_engine::bot::numbers::other_user;
use stentor_proto::{
    method::{conversations, users},
    reason::Reason,
    v1::{
        Conversation, Details, GetProfilesRequest, ListParticipantsRequest, Participant, ParticipantRequest,
        RestrictRequest, Restriction, Role, ShowRequest, UpdateRequest,
    },
};

use crate::{Call, Error, call::Chat};

/// The pages of participants that one call reads, and the admins that it returns.
const MAX_PAGES: usize = 100;
const MAX_ADMINS: usize = 100;
/// In Telegram, a restriction that ends sooner or later than this has no end.
const RESTRICTION_S: std::ops::RangeInclusive<u64> = 30..=366 * 24 * 60 * 60;

async fn show(call: &Call<'_>) -> Result<(Chat, Conversation), Error> {
    let chat = call.chat().await?;
    let shown =
        call.api::<conversations::Show>(ShowRequest { conversation: chat.id.clone(), linearizable: true }).await?;
    Ok((chat, shown))
}

async fn names(call: &Call<'_>, users: Vec<String>) -> Result<BTreeMap<String, String>, Error> {
    if users.is_empty() {
        return Ok(BTreeMap::new());
    }
    let profiles = call.api::<users::GetProfiles>(GetProfilesRequest { users, allow_partial: false }).await?.profiles;
    Ok(profiles.into_iter().filter_map(|it| Some((it.user, it.profile?.name?))).collect())
}

async fn user(call: &Call<'_>) -> Result<String, Error> {
    call.user_of(call.params.required_number("user_id")?).await?.ok_or_else(|| Error::bad("user not found"))
}

/// The participants that `wanted` selects, up to the user `last` if there is one.
async fn participants(
    call: &Call<'_>,
    chat: &Chat,
    last: Option<&str>,
    wanted: impl Fn(&Participant) -> bool,
) -> Result<Vec<Participant>, Error> {
    // The list is ordered by id, so a user comes after the id without its last character.
    let mut after = last.unwrap_or_default().to_owned();
    after.pop();
    let mut found = Vec::new();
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

pub(super) async fn get(call: &Call<'_>) -> Result<Value, Error> {
    let (chat, shown) = show(call).await?;
    let names = names(call, other_user(&chat.id, &call.bot.user).map(str::to_owned).into_iter().collect()).await?;
    let mut result = call.scene(&chat, &shown, &names, &[]).chat();
    if let Some(description) = shown.details.and_then(|details| details.description) {
        result["description"] = description.into();
    }
    // Libraries require these.
    result["accent_color_id"] = 0.into();
    result["max_reaction_count"] = 3.into();
    result["accepted_gift_types"] = json!({
        "unlimited_gifts": false,
        "limited_gifts": false,
        "unique_gifts": false,
        "premium_subscription": false,
        "gifts_from_channels": false,
    });
    Ok(result)
}

pub(super) async fn member(call: &Call<'_>) -> Result<Value, Error> {
    let (chat, user) = (call.chat().await?, user(call).await?);
    let found = participants(call, &chat, Some(&user), |participant| participant.user == user).await?;
    let role = found.first().map_or(Role::Unspecified, Participant::role);
    let role = if chat.is_direct { role.min(Role::Writer) } else { role };
    let names = names(call, vec![user.clone()]).await?;
    Ok(call.scene(&chat, &Conversation::default(), &names, &[]).member(&user, role))
}

pub(super) async fn administrators(call: &Call<'_>) -> Result<Value, Error> {
    let chat = call.chat().await?;
    if chat.is_direct {
        return Err(Error::bad("there are no administrators in the private chat"));
    }
    let mut admins = participants(call, &chat, None, |participant| participant.role() >= Role::Admin).await?;
    admins.truncate(MAX_ADMINS);
    let (names, shown) =
        (names(call, admins.iter().map(|it| it.user.clone()).collect()).await?, Conversation::default());
    let scene = call.scene(&chat, &shown, &names, &[]);
    Ok(admins.iter().map(|admin| scene.member(&admin.user, admin.role())).collect())
}

pub(super) async fn member_count(call: &Call<'_>) -> Result<Value, Error> {
    Ok(show(call).await?.1.participants.into())
}

async fn remove(call: &Call<'_>, chat: &Chat, user: String) -> Result<Value, Error> {
    let request = ParticipantRequest { conversation: chat.id.clone(), user, ..ParticipantRequest::default() };
    call.api::<conversations::RemoveParticipant>(request).await.map(|_| true.into())
}

pub(super) async fn leave(call: &Call<'_>) -> Result<Value, Error> {
    remove(call, &call.chat().await?, call.bot.user.clone()).await
}

async fn set_restriction(call: &Call<'_>, restriction: Restriction, lift: bool) -> Result<(Chat, String), Error> {
    let (chat, user) = (call.chat().await?, user(call).await?);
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
    let permissions = call.params.json("permissions")?;
    if !permissions.is_object() {
        return Err(Error::bad("object expected as permissions"));
    }
    set_restriction(call, Restriction::Mute, permissions["can_send_messages"] == true).await.map(|_| true.into())
}

async fn update(call: &Call<'_>, details: Details) -> Result<Value, Error> {
    let request =
        UpdateRequest { conversation: call.chat().await?.id, details: Some(details), ..UpdateRequest::default() };
    call.api::<conversations::Update>(request).await.map(|_| true.into())
}

pub(super) async fn set_title(call: &Call<'_>) -> Result<Value, Error> {
    update(call, Details { title: Some(call.params.required("title")?), ..Details::default() }).await
}

pub(super) async fn set_description(call: &Call<'_>) -> Result<Value, Error> {
    update(call, Details { description: Some(call.params.text("description")), ..Details::default() }).await
}
