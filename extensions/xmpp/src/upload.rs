//! File upload (XEP-0363), and the URLs of attachments. The gateway stores the bytes and signs the URLs.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use stentor_proto::{
    ids::{ConversationId, UserId},
    reason::Reason,
    v1::{File, Refusal},
};

use crate::{
    dispatch::{Iq, IqResult},
    error::{Condition, StanzaError},
    ns,
    session::Session,
    xml::Element,
};

/// What the paths of the file service's URLs begin with.
pub const PATH: &str = "/files/xmpp/";

/// The device of a running session.
#[derive(Debug, Clone, Copy)]
pub struct Uploader<'a> {
    /// Its app.
    pub app: &'a str,
    /// Its user.
    pub user: &'a UserId,
    /// Its id.
    pub device: &'a str,
}

/// Where a file is uploaded, and where it is then.
#[derive(Debug)]
pub struct Slot {
    /// The URL of the `PUT`.
    pub put: String,
    /// The URL that a message names.
    pub get: String,
}

/// The gateway's file service.
pub trait Uploads: Send + Sync {
    /// The largest file of an app; `None` without a file store.
    fn max_bytes(&self, app: &str) -> Option<u64>;
    /// Begins an upload with the name, size and type of `file`.
    fn slot<'a>(&'a self, by: Uploader<'a>, file: File) -> BoxFuture<'a, Result<Slot, Refusal>>;
    /// Copies the file at one of the service's URLs into a conversation, and returns the copy's id. `None`: the URL names no
    /// file that the user can read.
    fn attach<'a>(
        &'a self,
        by: Uploader<'a>,
        conversation: &'a str,
        url: &'a str,
        key: &'a str,
    ) -> BoxFuture<'a, Result<Option<String>, Refusal>>;
    /// A download URL for the user. `None`: the file is gone.
    fn url<'a>(
        &'a self,
        by: Uploader<'a>,
        conversation: &'a str,
        id: &'a str,
    ) -> BoxFuture<'a, Result<Option<String>, Refusal>>;
}

fn uploader(session: &Session) -> Uploader<'_> {
    Uploader { app: &session.app, user: &session.user, device: &session.device_id }
}

fn service(session: &Session) -> Option<(&dyn Uploads, u64)> {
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
            let slot = uploads.slot(uploader(session), requested(iq.payload)?).await;
            let Slot { put, get } = slot.map_err(|refusal| refused(refusal, max_bytes))?;
            let urls = [("put", put), ("get", get)].map(|(name, url)| Element::new(name, ns::UPLOAD).with("url", url));
            Ok(Some(Element::new("slot", ns::UPLOAD).with_children(urls)))
        }
        _ => Err(StanzaError::unsupported()),
    }
}

fn info(max_bytes: u64) -> Element {
    let field = |name: &str, value: String| {
        let value = Element::new("value", ns::DATA_FORMS).with_text(value);
        Element::new("field", ns::DATA_FORMS).with("var", name).with_child(value)
    };
    let form = Element::new("x", ns::DATA_FORMS)
        .with("type", "result")
        .with_child(field("FORM_TYPE", ns::UPLOAD.into()).with("type", "hidden"))
        .with_child(field("max-file-size", max_bytes.to_string()));
    let identity = Element::new("identity", ns::DISCO_INFO).with("category", "store").with("type", "file");
    let features = [ns::DISCO_INFO, ns::UPLOAD].map(|it| Element::new("feature", ns::DISCO_INFO).with("var", it));
    Element::new("query", ns::DISCO_INFO)
        .with_child(identity.with("name", "File upload"))
        .with_children(features)
        .with_child(form)
}

fn requested(request: &Element) -> Result<File, StanzaError> {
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
