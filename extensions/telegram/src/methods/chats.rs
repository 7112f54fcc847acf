//! Describes chats, and changes their details and permissions.

use bytes::Bytes;
use serde_json::{Value, json};
use stentor_engine::bot::{numbers::other_user, scope};
use stentor_proto::{
    method::conversations,
    v1::{
        BotScope, ConversationKind, Details, Role, SetConversationAvatarRequest, SetPermissionsRequest, UpdateRequest,
    },
};

use crate::{Call, Error, members};

pub(super) async fn get(call: &Call<'_>) -> Result<Value, Error> {
    let (chat, shown) = call.show().await?;
    let names = call.names(other_user(&chat.id, &call.bot.user).map(str::to_owned).into_iter().collect()).await?;
    let mut result = call.scene(&chat, &shown, &names, &[]).chat();
    if let Some(needed) = shown.permissions.as_ref().filter(|_| shown.kind() == ConversationKind::Group) {
        result["permissions"] = members::rights_of(Role::Writer, needed);
    }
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

pub(super) async fn member_count(call: &Call<'_>) -> Result<Value, Error> {
    Ok(call.show().await?.1.participants.into())
}

pub(super) async fn set_permissions(call: &Call<'_>) -> Result<Value, Error> {
    let permissions = Some(members::permissions_for(&call.params.object("permissions")?)?);
    let request = SetPermissionsRequest { conversation: call.chat().await?.id, permissions, ..Default::default() };
    call.api::<conversations::SetPermissions>(request).await.map(|_| true.into())
}

pub(super) async fn set_photo(call: &Call<'_>) -> Result<Value, Error> {
    scope::require(&call.bot, BotScope::Manage)?;
    let part = call.params.file("photo", &call.params.text("photo")).filter(|part| !part.content.is_empty());
    let (part, files) = part.zip(call.files).ok_or_else(|| Error::bad("there is no photo in the request"))?;
    replace_photo(call, files.core.fit_avatar(call.caller, part.content.clone()).await?).await
}

pub(super) async fn replace_photo(call: &Call<'_>, image: Bytes) -> Result<Value, Error> {
    let request = SetConversationAvatarRequest { conversation: call.chat().await?.id, image, client_id: String::new() };
    call.api::<conversations::SetAvatar>(request).await.map(|_| true.into())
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
