//! File upload (XEP-0363), and the URLs of attachments. The gateway stores the bytes and signs the URLs.

use std::sync::Arc;

use bytes::Bytes;
use stentor_gateway::extension::{Slot, Slots, Uploader};
use stentor_proto::{
    ids::ConversationId,
    reason::Reason,
    v1::{File, Refusal},
};

use crate::{
    disco,
    dispatch::{Iq, IqResult},
    error::{Condition, StanzaError},
    ns,
    session::Session,
    xml::{Element, field, form},
};

fn uploader(session: &Session) -> Uploader<'_> {
    Uploader { app: &session.app, user: &session.user, device: &session.device_id }
}

fn service(session: &Session) -> Option<(&Slots, u64)> {
    let uploads = session.environment.uploads()?;
    Some((uploads, uploads.max_bytes(&session.app)?))
}

/// Whether the gateway has a file store.
pub(crate) fn is_available(session: &Session) -> bool {
    service(session).is_some()
}

/// The id of an unsent file of `conversation` with the content at `url`. `None`: the URL is ordinary text. A repeat with the
/// same `key` returns the same file, unless the key is empty.
pub(crate) async fn attach(
    session: &Session,
    conversation: &ConversationId,
    url: &str,
    key: &str,
) -> Result<Option<String>, StanzaError> {
    let Some(uploads) = session.environment.uploads() else { return Ok(None) };
    Ok(uploads.attach(uploader(session), conversation.as_str(), url, key).await?)
}

/// The URL at which this client downloads a message's file. `None`: the file is gone.
pub(crate) async fn download_url(
    session: &Session,
    conversation: &ConversationId,
    id: &str,
) -> Result<Option<String>, StanzaError> {
    let Some((uploads, _)) = service(session) else { return Ok(None) };
    Ok(uploads.url(uploader(session), conversation.as_str(), id).await?)
}

/// Scales a picture down if it is too large for an avatar.
pub(crate) async fn fit_avatar(session: &Session, picture: Bytes) -> Result<Bytes, StanzaError> {
    let Some(uploads) = session.environment.uploads() else { return Ok(picture) };
    Ok(uploads.fit_avatar(uploader(session), picture).await?)
}

/// Serves the upload service.
pub(crate) async fn iq(session: &Arc<Session>, iq: &Iq<'_>) -> IqResult {
    let (uploads, max_bytes) = service(session).filter(|_| !iq.is_set).ok_or_else(StanzaError::unsupported)?;
    match (&*iq.payload.name, &*iq.payload.ns) {
        ("query", ns::DISCO_INFO | ns::DISCO_ITEMS) if iq.payload.attribute("node").is_some() => {
            Err(StanzaError::new(Condition::ItemNotFound, "the upload service has no nodes"))
        }
        ("query", ns::DISCO_INFO) => Ok(Some(info(max_bytes))),
        ("query", ns::DISCO_ITEMS) => Ok(Some(Element::new("query", ns::DISCO_ITEMS))),
        ("ping", ns::PING) => Ok(None),
        ("request", ns::UPLOAD) => {
            let slot = uploads.create(uploader(session), requested(iq.payload)?).await;
            let Slot { put, get } = slot.map_err(|refusal| refused(refusal, max_bytes))?;
            let urls = [("put", put), ("get", get)].map(|(name, url)| Element::new(name, ns::UPLOAD).with("url", url));
            Ok(Some(Element::new("slot", ns::UPLOAD).with_children(urls)))
        }
        _ => Err(StanzaError::unsupported()),
    }
}

fn info(max_bytes: u64) -> Element {
    let form = form("result", ns::UPLOAD).with_child(field("max-file-size", &max_bytes.to_string()));
    disco::info("store", "file", "File upload", [ns::DISCO_INFO, ns::UPLOAD]).with_child(form)
}

fn requested(request: &Element) -> Result<File, StanzaError> {
    if request.child("ephemeral", "urn:xmpp:http:upload:purpose:0").is_some() {
        return Err(StanzaError::new(Condition::FeatureNotImplemented, "a file lasts as long as its message"));
    }
    let name = request.attribute("filename").filter(|name| !name.is_empty());
    let size = request.attribute("size").and_then(|size| size.parse().ok()).filter(|size| *size > 0);
    let (name, size) =
        name.zip(size).ok_or_else(|| StanzaError::bad_request("a slot needs a filename and a size above 0"))?;
    let content_type = request.attribute("content-type").unwrap_or_default().into();
    Ok(File { name: name.into(), size, content_type, ..File::default() })
}

fn refused(refusal: Refusal, max_bytes: u64) -> StanzaError {
    let mut error = StanzaError::from(refusal);
    if error.is(Reason::FileTooLarge) {
        let max = Element::new("max-file-size", ns::UPLOAD).with_text(max_bytes.to_string());
        error.detail = Some(Box::new(Element::new("file-too-large", ns::UPLOAD).with_child(max)));
    } else if error.is(Reason::TooManyUploads) {
        error.condition = Condition::ResourceConstraint;
    }
    error
}
