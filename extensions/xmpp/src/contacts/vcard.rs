//! vCards (XEP-0054) as profiles: the display name and the picture. Other fields are not stored.

use base64::{Engine, engine::general_purpose::STANDARD};
use stentor_proto::{
    method::users,
    v1::{
        Avatar, GetProfilesRequest, GetUserAvatarRequest, Profile, Refusal, SetUserAvatarRequest, UpdateProfileRequest,
    },
};

use super::read;
use crate::{
    dispatch::{Iq, IqResult},
    error::{Condition, StanzaError},
    jid::Target,
    session::Session,
    xml::Element,
};

pub(crate) const VCARD: &str = "vcard-temp";

pub(super) async fn iq(session: &Session, iq: &Iq<'_>) -> IqResult {
    match (iq.to, iq.is_set) {
        (Target::Account, true) => set(session, iq.payload).await.map(|()| None),
        (_, true) => Err(StanzaError::new(Condition::Forbidden, "only the own vCard can be changed")),
        (Target::Account, false) => Ok(Some(get(session, session.user.as_str()).await?)),
        (Target::User { user, .. }, false) => Ok(Some(get(session, user.as_str()).await?)),
        (_, false) => Ok(Some(Element::new("vCard", VCARD))),
    }
}

/// The avatar is empty unless the picture is an uploaded one.
async fn profile(session: &Session, user: &str) -> Result<(Profile, Avatar), Refusal> {
    let found = session
        .call_with_retries::<users::GetProfiles>(GetProfilesRequest {
            users: vec![user.to_owned()],
            allow_partial: false,
        })
        .await?;
    let profile = found.profiles.into_iter().find_map(|found| found.profile).unwrap_or_default();
    if !profile.picture().starts_with("avatar:") {
        return Ok((profile, Avatar::default()));
    }
    Ok((profile, read::<users::GetAvatar>(session, GetUserAvatarRequest { user: user.to_owned() }).await?))
}

async fn get(session: &Session, user: &str) -> Result<Element, Refusal> {
    let (profile, avatar) = profile(session, user).await?;
    let field = |name: &'static str, text: &str| Element::new(name, VCARD).with_text(text);
    let mut vcard = Element::new("vCard", VCARD);
    if !profile.name().is_empty() {
        vcard = vcard.with_children([field("FN", profile.name()), field("NICKNAME", profile.name())]);
    }
    if !avatar.image.is_empty() {
        let parts = [field("TYPE", &avatar.content_type), field("BINVAL", &STANDARD.encode(&avatar.image))];
        vcard.push(Element::new("PHOTO", VCARD).with_children(parts));
    } else if profile.picture().starts_with("https://") {
        vcard.push(Element::new("PHOTO", VCARD).with_child(field("EXTVAL", profile.picture())));
    }
    Ok(vcard)
}

/// Writes only what differs, because an app may reserve the name or the picture for its backend.
async fn set(session: &Session, vcard: &Element) -> Result<(), StanzaError> {
    let encoded = vcard.child("PHOTO", VCARD).and_then(|photo| photo.child("BINVAL", VCARD)).map(Element::text);
    let encoded: String = encoded.unwrap_or_default().split_ascii_whitespace().collect();
    let image = STANDARD.decode(encoded).map_err(|_| StanzaError::bad_request("BINVAL is not base64"))?;
    let (profile, avatar) = profile(session, session.user.as_str()).await?;
    if image != avatar.image {
        session
            .call_with_retries::<users::SetAvatar>(SetUserAvatarRequest { user: String::new(), image: image.into() })
            .await?;
    }
    // Both fields show the name, so the one that differs is the one that the user has edited.
    let names = ["FN", "NICKNAME"].map(|field| vcard.child(field, VCARD).map(Element::text).unwrap_or_default());
    let names: Vec<&str> = names.iter().map(|name| name.trim()).filter(|name| !name.is_empty()).collect();
    let name = names.iter().find(|name| **name != profile.name()).or(names.first()).copied().unwrap_or_default();
    if name != profile.name() {
        let profile = Some(Profile { name: Some(name.to_owned()), ..Profile::default() });
        session
            .call_with_retries::<users::UpdateProfile>(UpdateProfileRequest { user: String::new(), profile })
            .await?;
    }
    Ok(())
}
