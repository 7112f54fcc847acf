//! The file service of XMPP sessions. A slot names no conversation, so its upload is staged. The message that names its URL
//! gets a copy, and the staged bytes are removed.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use http::Method;
use stentor_api::{Budget, Handlers};
use stentor_engine::conversation::files::staging;
use stentor_files::inspect::BY_CONTENT;
use stentor_proto::{
    ids::{AppId, DeviceId, UserId},
    internal::{FileCopy, FileRow},
    reason::Reason,
    v1::{CopyFileRequest, File, Refusal},
};
use stentor_transport::{sign_in_code, token::Caller};

use super::{Files, Record, is, links, links::Link, route::Target, tus};
use crate::core::{Core, Who};

/// How long staged bytes stay after their copy is made. The sender's client is often downloading them at that moment.
const DISCARD_DELAY: Duration = Duration::from_secs(60);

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

/// The uploads and download URLs of one gateway.
pub struct Slots {
    /// The gateway.
    pub core: Arc<Core>,
    /// The gateway's URL, without a slash at the end.
    pub base_url: String,
}

impl Slots {
    /// The credential of a running session, without an admin's rights: URLs get passed on.
    fn caller(&self, by: Uploader<'_>) -> Result<Caller, Refusal> {
        let (app, device) = (AppId::from_field("app", by.app)?, DeviceId::from_field("device", by.device)?);
        let mut caller = self.core.caller_of(&Who { app, user: by.user.clone(), device }).ok_or(Reason::Unavailable)?;
        caller.claims.admin = false;
        Ok(caller)
    }

    fn link(&self, caller: &Caller, method: &Method, conversation: &str, row: &FileRow) -> String {
        format!("{}{}", self.base_url, links::path(caller, method, conversation, row, self.core.wall_ms() / 1_000))
    }

    /// Begins an upload with the name, size and type of `file`.
    pub async fn create(&self, by: Uploader<'_>, file: File) -> Result<Slot, Refusal> {
        let caller = self.caller(by)?;
        Budget::of_caller(&*self.core, &caller).admit(tus::write_cost())?;
        Files::of(&self.core)?.check_size("size", file.size)?;
        let (staged, file) = (staging::id(by.app, by.user.as_str()), File { kind: BY_CONTENT.into(), ..file });
        let row = Handlers::new(self.core.clone()).create_file(&caller, &staged, file, "").await?;
        let [put, get] = [Method::PUT, Method::GET].map(|method| self.link(&caller, &method, &staged, &row));
        Ok(Slot { put, get })
    }

    /// The user's own rights decide, and the link's grant does not count.
    async fn copy(&self, by: Uploader<'_>, source: Target, to: &str, key: &str) -> Result<String, Refusal> {
        let (files, handlers, caller) = (Files::of(&self.core)?, Handlers::new(self.core.clone()), self.caller(by)?);
        Budget::of_caller(&*self.core, &caller).admit(tus::write_cost())?;
        let client_id = match key {
            "" => String::new(),
            key => sign_in_code::to_text(&sign_in_code::hash(&format!("file {} {key}", source.id))),
        };
        let (mut from, mut staged) = (FileCopy { conversation: source.conversation, id: source.id }, None);
        if staging::is_own(by.app, by.user.as_str(), &from.conversation) {
            let row = handlers.staged_file(&caller, &from.conversation, &from.id).await?;
            match row.sent_as {
                Some(copy) => from = copy,
                None if row.complete => staged = Some(Record::new(&caller, &from.conversation, &row)?),
                None => return Err(Reason::FileIncomplete.refusal()),
            }
        }
        if staged.is_none() {
            // Somebody else's URL is ordinary text, whatever keeps this user from reading it.
            let readable = handlers.open_file(&caller, &from.conversation, &from.id).await;
            readable.map_err(|refusal| if refusal.retryable { refusal } else { Reason::UnknownFile.refusal() })?;
        }
        let FileCopy { conversation, id } = from;
        let request = CopyFileRequest { conversation, id, to_conversation: to.into(), client_id };
        let id = files.copy(&handlers, &caller, request).await?.id;
        if let Some(record) = staged {
            let copy = FileCopy { conversation: to.into(), id: id.clone() };
            handlers.replace_upload(&caller, record.name.conversation(), record.name.id(), Some(copy)).await?;
            let files = files.clone();
            tokio::spawn(async move {
                tokio::time::sleep(DISCARD_DELAY).await;
                // What a failure leaves behind is the sweeper's.
                if let Err(error) = files.store.discard(&record.name).await {
                    files.refusal(error);
                }
            });
        }
        Ok(id)
    }

    /// The largest file of an app; `None` without a file store.
    pub fn max_bytes(&self, app: &str) -> Option<u64> {
        let (own, config) = (self.core.files.as_ref()?.max_bytes, self.core.keys().config(&AppId::new(app).ok()?));
        Some(config.policy.as_ref().map(|it| it.max_file_bytes).filter(|it| *it > 0).map_or(own, |it| it.min(own)))
    }

    /// Copies the file at one of the service's URLs into a conversation, and returns the copy's id. `None`: the URL names no
    /// file that the user can read.
    pub async fn attach(
        &self,
        by: Uploader<'_>,
        conversation: &str,
        url: &str,
        key: &str,
    ) -> Result<Option<String>, Refusal> {
        let is_url = (url.starts_with("https://") || url.starts_with("http://")) && !url.contains(char::is_whitespace);
        let Some(link) = Link::parse(url).filter(|_| is_url && self.core.files.is_some()) else { return Ok(None) };
        match Box::pin(self.copy(by, link.target, conversation, key)).await {
            Err(refusal) if is(&refusal, Reason::UnknownFile) => Ok(None),
            copied => copied.map(Some),
        }
    }

    /// As [`Core::fit_avatar`].
    pub async fn fit_avatar(&self, by: Uploader<'_>, picture: Bytes) -> Result<Bytes, Refusal> {
        self.core.fit_avatar(&self.caller(by)?, picture).await
    }

    /// A download URL for the user. `None`: the file is gone.
    pub async fn url(&self, by: Uploader<'_>, conversation: &str, id: &str) -> Result<Option<String>, Refusal> {
        let caller = self.caller(by)?;
        match Handlers::new(self.core.clone()).open_file(&caller, conversation, id).await {
            Ok(row) => Ok(Some(self.link(&caller, &Method::GET, conversation, &row))),
            Err(refusal) if refusal.retryable => Err(refusal),
            Err(_) => Ok(None),
        }
    }
}
