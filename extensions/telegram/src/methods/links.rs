//! Creates and revokes join links, and answers their applicants. An invite link is the web chat's address with the token.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use stentor_engine::conversation::guard::{LINK_NAME_BYTES, link_name};
use stentor_proto::{
    method::conversations,
    v1::{AnswerApplicantRequest, Conversation, CreateLinkRequest, JoinLink, ListLinksRequest, RevokeLinkRequest},
};
use stentor_transport::join_token;

use crate::{Call, Error, call::Chat, objects::int32};

const TOKEN_PREFIX: &str = "#join=";
/// A bot's primary link is the one with this limit of uses, which `member_limit` cannot have.
const PRIMARY_USES: u32 = u32::MAX;
const MAX_MEMBER_LIMIT: u32 = 99_999;

fn described(call: &Call<'_>, chat: &Chat, token: &str, link: &JoinLink) -> Value {
    let mut described = json!({
        "invite_link": format!("https://{}/chat/{TOKEN_PREFIX}{token}", call.host),
        "creator": call.scene(chat, &Conversation::default(), &BTreeMap::new(), &[]).user(&link.created_by),
        "creates_join_request": link.approval,
        "is_primary": link.max_uses == PRIMARY_USES,
        "is_revoked": false,
    });
    if link.ends_ms > 0 {
        described["expire_date"] = int32(link.ends_ms / 1_000);
    }
    if (1..PRIMARY_USES).contains(&link.max_uses) {
        described["member_limit"] = int32(link.max_uses);
    }
    described
}

async fn create_link(call: &Call<'_>, chat: &Chat, request: CreateLinkRequest) -> Result<Value, Error> {
    let request = CreateLinkRequest { conversation: chat.id.clone(), ..request };
    let created = call.api::<conversations::CreateLink>(request).await?;
    Ok(described(call, chat, &created.token, &created.link.unwrap_or_default()))
}

/// Revokes the bot's own links that `wanted` selects, and returns the last.
async fn revoke_links(
    call: &Call<'_>,
    chat: &Chat,
    wanted: impl Fn(&JoinLink) -> bool,
) -> Result<Option<JoinLink>, Error> {
    let mut links =
        call.api::<conversations::ListLinks>(ListLinksRequest { conversation: chat.id.clone() }).await?.links;
    links.retain(|link| link.created_by == call.bot.user && wanted(link));
    for link in &links {
        let request =
            RevokeLinkRequest { conversation: chat.id.clone(), link: link.link.clone(), ..Default::default() };
        call.api::<conversations::RevokeLink>(request).await?;
    }
    Ok(links.pop())
}

pub(super) async fn create(call: &Call<'_>) -> Result<Value, Error> {
    let params = &call.params;
    let for_ms = match u64::from(params.number::<u32>("expire_date")?.unwrap_or_default()) * 1_000 {
        0 => 0,
        ends_ms => {
            ends_ms.checked_sub(call.now_ms()).filter(|ms| *ms > 0).ok_or_else(|| Error::bad("EXPIRE_DATE_INVALID"))?
        }
    };
    let max_uses = params.number("member_limit")?.unwrap_or_default();
    if max_uses > MAX_MEMBER_LIMIT {
        return Err(Error::bad("USAGE_LIMIT_INVALID"));
    }
    let request =
        CreateLinkRequest { for_ms, max_uses, approval: params.flag("creates_join_request"), ..Default::default() };
    let mut link = create_link(call, &call.chat().await?, request).await?;
    if params.is_set("name") {
        link["name"] = params.text("name").into();
    }
    Ok(link)
}

/// Replaces the bot's primary link.
pub(super) async fn export(call: &Call<'_>) -> Result<Value, Error> {
    let chat = call.chat().await?;
    revoke_links(call, &chat, |link| link.max_uses == PRIMARY_USES).await?;
    let request = CreateLinkRequest { max_uses: PRIMARY_USES, ..CreateLinkRequest::default() };
    Ok(create_link(call, &chat, request).await?["invite_link"].take())
}

pub(super) async fn revoke(call: &Call<'_>) -> Result<Value, Error> {
    let (chat, address) = (call.chat().await?, call.params.required("invite_link")?);
    let token = address.rsplit(TOKEN_PREFIX).next().unwrap_or_default();
    let name = link_name(&join_token::hash(token)[..LINK_NAME_BYTES]);
    let link = revoke_links(call, &chat, |link| link.link == name).await?;
    let mut revoked = described(call, &chat, token, &link.ok_or_else(|| Error::bad("INVITE_HASH_EXPIRED"))?);
    revoked["is_revoked"] = true.into();
    Ok(revoked)
}

pub(super) async fn answer(call: &Call<'_>, refuse: bool) -> Result<Value, Error> {
    let (conversation, user) = (call.chat().await?.id, call.user().await?);
    let request = AnswerApplicantRequest { conversation, user, refuse, client_id: String::new() };
    match call.api::<conversations::AnswerApplicant>(request).await?.seq {
        0 => Err(Error::bad("HIDE_REQUESTER_MISSING")),
        _ => Ok(true.into()),
    }
}
