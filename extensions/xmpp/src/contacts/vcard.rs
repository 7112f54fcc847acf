//! vCards (XEP-0054) as profiles: the display name and the picture. Other fields are not stored.

use base64::{Engine, engine::general_purpose::STANDARD};
use stentor_proto::v1::{Avatar, Refusal};

use crate::{
    dispatch::{Iq, IqResult},
    error::{Condition, StanzaError},
    jid::Target,
    profiles,
    session::Session,
    upload,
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

pub(crate) async fn get(session: &Session, user: &str) -> Result<Element, Refusal> {
    let profile = profiles::current(session, user).await?;
    let avatar = if profile.picture().is_empty() { Avatar::default() } else { profiles::avatar(session, user).await? };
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

async fn set(session: &Session, vcard: &Element) -> Result<(), StanzaError> {
    if vcard.child("CLASS", VCARD).is_some_and(|class| class.children().any(|it| it.name != "PUBLIC")) {
        return Err(StanzaError::new(Condition::NotAcceptable, "all users of this server can read a vCard"));
    }
    let encoded = vcard.child("PHOTO", VCARD).and_then(|photo| photo.child("BINVAL", VCARD)).map(Element::text);
    let encoded: String = encoded.unwrap_or_default().split_ascii_whitespace().collect();
    let image = STANDARD.decode(encoded).map_err(|_| StanzaError::bad_request("BINVAL is not base64"))?;
    let profile = profiles::current(session, session.user.as_str()).await?;
    profiles::set_avatar(session, upload::fit_avatar(session, image.into()).await?).await?;
    // Both fields show the name, so the one that differs is the one that the user has edited.
    let names = ["FN", "NICKNAME"].map(|field| vcard.child(field, VCARD).map(Element::text).unwrap_or_default());
    let names: Vec<&str> = names.iter().map(|name| name.trim()).filter(|name| !name.is_empty()).collect();
    let name = names.iter().find(|name| **name != profile.name()).or(names.first()).copied().unwrap_or_default();
    Ok(profiles::set_name(session, name).await?)
}
