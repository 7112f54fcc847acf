//! The bot's name, descriptions and menu button. They are in its profile; a menu button for one user is in the details of their
//! direct conversation.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use stentor_content::{
    buttons::{self, MENU},
    text::prefix,
};
use stentor_engine::{bot::scope, meta::rates::Meter};
use stentor_proto::{
    method::users,
    v1::{BotScope, Details, GetProfilesRequest, Profile, UpdateProfileRequest, UpdateRequest},
};

use crate::{Call, Error, objects::string};

const MAX_FIELD_BYTES: usize = 1_024;

async fn profile(call: &Call<'_>) -> Result<Profile, Error> {
    let mut found = call.api::<users::GetProfiles>(GetProfilesRequest::default()).await?;
    Ok(found.profiles.pop().and_then(|own| own.profile).unwrap_or_default())
}

async fn update(call: &Call<'_>, profile: Profile) -> Result<Value, Error> {
    let request = UpdateProfileRequest { user: String::new(), profile: Some(profile) };
    call.api::<users::UpdateProfile>(request).await.map(|_| true.into())
}

/// The profile's field for a text in the call's language; `None` for the profile's own name.
fn field_of(call: &Call<'_>, text: &str) -> Option<String> {
    match call.params.text("language_code").as_str() {
        "" => (text != "name").then(|| format!("stentor.{text}")),
        language => Some(format!("stentor.{text}.{language}")),
    }
}

/// The field for the end of a text that one field cannot hold. A description has up to 512 characters.
fn continuation(field: &str) -> String {
    format!("{field}+")
}

/// Word filters read each field alone, so the cut is between two words if both parts then fit.
fn split(text: &str) -> (&str, &str) {
    let start = prefix(text, MAX_FIELD_BYTES);
    let space = start.rfind(char::is_whitespace).filter(|at| start != text && text.len() - at <= MAX_FIELD_BYTES);
    text.split_at(space.unwrap_or(start.len()))
}

pub(super) async fn set_text(call: &Call<'_>, text: &str) -> Result<Value, Error> {
    let value = call.params.text(text);
    let profile = match field_of(call, text) {
        Some(field) => {
            let (start, rest) = split(&value);
            Profile {
                fields: [(continuation(&field), rest.into()), (field, start.into())].into(),
                ..Profile::default()
            }
        }
        None => Profile { name: Some(value), ..Profile::default() },
    };
    update(call, profile).await
}

pub(super) async fn get_text(call: &Call<'_>, text: &str) -> Result<Value, Error> {
    let Profile { name, mut fields, .. } = profile(call).await?;
    let value = match field_of(call, text) {
        Some(field) => [&field, &continuation(&field)].into_iter().filter_map(|field| fields.remove(field)).collect(),
        None => name.unwrap_or_default(),
    };
    Ok(json!({text: value}))
}

/// The direct conversation of `chat_id` with its menu button, if the call names one.
async fn chat_menu(call: &Call<'_>) -> Result<Option<(String, Option<String>)>, Error> {
    if !call.params.is_set("chat_id") {
        return Ok(None);
    }
    let (chat, shown) = call.show().await?;
    if !chat.is_direct {
        return Err(Error::bad("only a private chat has a menu button"));
    }
    Ok(Some((chat.id, shown.details.and_then(|mut details| details.fields.remove(MENU)))))
}

pub(super) async fn set_menu(call: &Call<'_>) -> Result<Value, Error> {
    let button = call.params.json("menu_button")?;
    let value = match string(&button["type"]) {
        "" | "default" => String::new(),
        "commands" => "{}".to_owned(),
        _ => Some(json!({"text": button["text"], "app": button["web_app"]["url"]}).to_string())
            .filter(|value| buttons::menu(value).is_some())
            .ok_or_else(|| Error::bad("a menu button needs a text, and a web_app with https"))?,
    };
    let fields = BTreeMap::from([(MENU.to_owned(), value.clone())]);
    let Some((conversation, before)) = chat_menu(call).await? else {
        return update(call, Profile { fields, ..Profile::default() }).await;
    };
    // Bots set it at each `/start`, and each change is an event. This one field needs no `MANAGE`.
    if before.unwrap_or_default() != value {
        scope::require(&call.bot, BotScope::Send)?;
        call.charge(Meter::Sends)?;
        let details = Some(Details { fields, ..Details::default() });
        let request = UpdateRequest { conversation, details, ..UpdateRequest::default() };
        Box::pin(call.handlers.update(&call.caller.claims, request)).await?;
    }
    Ok(true.into())
}

pub(super) async fn get_menu(call: &Call<'_>) -> Result<Value, Error> {
    let value = match chat_menu(call).await?.and_then(|(_, value)| value) {
        None => profile(call).await?.fields.remove(MENU),
        own => own,
    };
    Ok(match value.as_deref().and_then(buttons::menu) {
        Some(button) => json!({"type": "web_app", "text": button.text, "web_app": {"url": button.app}}),
        None => json!({"type": "commands"}),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_text_is_split_between_words() {
        assert_eq!(split("a b"), ("a b", ""));
        assert_eq!(split(&("a ".repeat(511) + "word")).1, " word");
        assert_eq!(split(&format!("a {}", "字".repeat(510))).0.len(), 1_022);
    }
}
