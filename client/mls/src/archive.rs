//! The encrypted copy of the history and the pins on the server (docs/internals/encryption.md, "Archive").
//!
//! All devices of a user share its parts. A device merges the parts that have changed before it writes any, and writes again if
//! another device has overwritten its content unseen. The archive is kept while there is a recovery key, and for a week after an
//! approval.

#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicU64, Ordering},
};

use bytes::Bytes;
use futures_util::lock::Mutex;
use prost::Message;
use sha2::{Digest, Sha256};
use stentor_proto::{method::encryption, reason::Reason, v1};

use crate::{
    Error, Result,
    context::{Batch, Context, decode},
    identity::{DAY_MS, Identity, secret, warnings},
    ids,
    pb::{WarningKind, notice::Notice},
    rows::{ArchiveContent, ArchivePartRow, ArchiveRow, UserSecrets},
    vault,
};

const STATE: &str = "a/state";
const PARTS: &str = "a/part/";
/// Below the server's 256 KiB.
const PART_BYTES: usize = 240 * 1024;
/// The server's limit.
const MAX_PARTS: usize = 20_000;
const TRANSFER_MS: u64 = 7 * DAY_MS;
/// Messages that were sent during an approval reach the new device through the archive, so both look often at first.
const EAGER_MS: u64 = 60_000;
const EAGER_INTERVAL_MS: u64 = 5000;
/// How often changes are uploaded, and how often the server is asked without any.
const INTERVAL_MS: u64 = 60_000;
const IDLE_INTERVAL_MS: u64 = 60 * 60 * 1000;

/// When the archive is read and written.
#[derive(Default)]
pub(crate) struct Archive {
    archiving: Mutex<()>,
    synced_ms: AtomicU64,
    /// Uploads pause until then, because the archive is full.
    full_until_ms: AtomicU64,
    /// The first bytes of the digest of the pins at the last upload.
    pins: AtomicU64,
}

impl Archive {
    /// Returns when to call it again.
    pub(crate) async fn maintain(&self, context: &Context, identity: &Identity, connected: bool) -> Result<u64> {
        let Some(secrets) = identity.secrets() else { return Ok(u64::MAX) };
        let now_ms = context.host.now_ms();
        let state = {
            let _turn = self.archiving.lock().await;
            let state = state(context, identity, &secrets).await?;
            if !is_kept(context, identity, &state) {
                return Box::pin(end_transfer(context, identity, secrets, state)).await.map(|()| u64::MAX);
            }
            state
        };
        let eager = now_ms.abs_diff(state.approval_ms) < EAGER_MS;
        let interval_ms = if eager { EAGER_INTERVAL_MS } else { INTERVAL_MS };
        let since_ms = now_ms.abs_diff(self.synced_ms.load(Ordering::Relaxed));
        if !connected && since_ms < interval_ms {
            return Ok(now_ms + interval_ms - since_ms);
        }
        if connected || eager || since_ms >= IDLE_INTERVAL_MS || self.has_changes(context, identity).await? {
            self.sync_what_fits(context, identity).await?;
        }
        Ok(context.host.now_ms() + interval_ms)
    }

    /// Writes the archive for a device that is being approved.
    pub(crate) async fn transfer(&self, context: &Context, identity: &Identity) -> Result<()> {
        let secrets = identity.secrets().ok_or_else(Error::not_approved)?;
        let now_ms = context.host.now_ms();
        {
            let _turn = self.archiving.lock().await;
            let state = state(context, identity, &secrets).await?;
            let mut batch = Batch::default();
            batch.put(STATE.into(), &ArchiveRow { approval_ms: now_ms, ..state });
            batch.write(context).await?;
        }
        context.host.notify(Notice::MaintainMs(now_ms + EAGER_INTERVAL_MS));
        self.sync_what_fits(context, identity).await
    }

    /// As [`Archive::sync`], but a full archive is only a warning.
    pub(crate) async fn sync_what_fits(&self, context: &Context, identity: &Identity) -> Result<()> {
        match self.sync(context, identity).await {
            Err(error) if error.is(Reason::ArchiveFull) => Ok(()),
            result => result,
        }
    }

    /// Merges what other devices have written. While the archive is kept, it then writes what has changed here.
    pub(crate) async fn sync(&self, context: &Context, identity: &Identity) -> Result<()> {
        let _turn = self.archiving.lock().await;
        let secrets = identity.secrets().ok_or_else(Error::not_approved)?;
        let state = state(context, identity, &secrets).await?;
        let mut run = Run::new(context, identity, secrets).await?;
        Box::pin(run.read()).await?;
        let pins = pins_mark(identity);
        let result = if is_kept(context, identity, &state) { Box::pin(run.write()).await } else { Ok(()) };
        let now_ms = context.host.now_ms();
        match &result {
            Ok(()) => {}
            Err(error) if error.is(Reason::ArchiveFull) => {
                self.full_until_ms.store(now_ms + IDLE_INTERVAL_MS, Ordering::Relaxed);
                identity.warn(context, WarningKind::ArchiveFull, "", &context.user, "").await?;
            }
            Err(error) if error.is(Reason::WrongUserKey) => {
                identity.refresh(context).await?;
                return Err(Reason::Unavailable.with("the user key has changed").into());
            }
            Err(_) => return result,
        }
        if result.is_ok() {
            self.full_until_ms.store(0, Ordering::Relaxed);
            warnings::withdraw(context, WarningKind::ArchiveFull, &context.user).await?;
        }
        self.pins.store(pins, Ordering::Relaxed);
        self.synced_ms.store(now_ms, Ordering::Relaxed);
        result
    }

    async fn has_changes(&self, context: &Context, identity: &Identity) -> Result<bool> {
        if context.host.now_ms() < self.full_until_ms.load(Ordering::Relaxed) {
            return Ok(false);
        }
        Ok(pins_mark(identity) != self.pins.load(Ordering::Relaxed) || !vault::changed(context).await?.is_empty())
    }
}

/// Reads the archive's row. Under another user key the archive begins anew.
async fn state(context: &Context, identity: &Identity, secrets: &UserSecrets) -> Result<ArchiveRow> {
    let stored: ArchiveRow = context.get(STATE).await?.unwrap_or_default();
    let mut state = stored.clone();
    let mut batch = Batch::default();
    if state.user_key != secrets.public_key {
        vault::mark_all_changed(context).await?;
        for (key, _) in context.list(PARTS).await? {
            batch.remove(key);
        }
        state = ArchiveRow { user_key: secrets.public_key.clone(), approval_ms: 0 };
    }
    let approved_ms = identity.row().approved_ms;
    if approved_ms > state.approval_ms && in_transfer(context, approved_ms) {
        state.approval_ms = approved_ms;
    }
    if state != stored {
        batch.put(STATE.into(), &state);
    }
    batch.write(context).await.map(|()| state)
}

fn in_transfer(context: &Context, approval_ms: u64) -> bool {
    approval_ms > 0 && context.host.now_ms() < approval_ms.saturating_add(TRANSFER_MS)
}

fn is_kept(context: &Context, identity: &Identity, state: &ArchiveRow) -> bool {
    identity.row().recovery.is_some() || in_transfer(context, state.approval_ms)
}

/// Removes an archive that was only written for an approval.
async fn end_transfer(context: &Context, identity: &Identity, secrets: UserSecrets, state: ArchiveRow) -> Result<()> {
    if state.approval_ms == 0 {
        return Ok(());
    }
    // Another device may have just made a recovery key.
    identity.refresh(context).await?;
    if identity.row().recovery.is_some() || identity.secrets().as_ref() != Some(&secrets) {
        return Ok(());
    }
    let mut run = Run::new(context, identity, secrets).await?;
    run.read().await?;
    vault::mark_all_changed(context).await?;
    for id in list(context).await?.into_keys() {
        run.put(id, None).await?;
    }
    let mut batch = Batch::default();
    batch.put(STATE.into(), &ArchiveRow { approval_ms: 0, ..state });
    batch.write(context).await
}

/// One pass over the archive.
struct Run<'a> {
    context: &'a Context,
    identity: &'a Identity,
    secrets: UserSecrets,
    /// The rows of the parts, by their keys.
    known: BTreeMap<String, ArchivePartRow>,
}

impl<'a> Run<'a> {
    async fn new(context: &'a Context, identity: &'a Identity, secrets: UserSecrets) -> Result<Self> {
        let mut known = BTreeMap::new();
        for (key, value) in context.list(PARTS).await? {
            let row = decode(&key, value)?;
            known.insert(key, row);
        }
        Ok(Self { context, identity, secrets, known })
    }

    async fn read(&mut self) -> Result<()> {
        let listed = list(self.context).await?;
        let mut gone = self.known.clone();
        gone.retain(|_, row| !row.digest.is_empty());
        let mut marked = false;
        for (id, version) in listed {
            let key = key(&id);
            gone.remove(&key);
            let known = self.known.get(&key).cloned().unwrap_or_default();
            if known.version == Some(version) {
                continue;
            }
            let request = v1::GetArchivePartRequest { id: id.clone() };
            let data = self.context.call::<encryption::GetArchivePart>(request).await?.data;
            let plain = secret::open(self.context, &self.part_key(&id)?, &data);
            // A part that cannot be read blocks nothing, and is written again by a device that has its content.
            let content = plain.and_then(|plain| ArchiveContent::decode(plain).ok());
            let digest = content.as_ref().map(digest).unwrap_or_default();
            let same = digest == known.digest;
            let lost = content.as_ref().is_none_or(|content| known.own && content.replaces != known.digest);
            if !same && lost && !std::mem::replace(&mut marked, true) {
                vault::mark_all_changed(self.context).await?;
            }
            if let Some(content) = content.filter(|_| !same) {
                self.identity.import_pins(self.context, content.pins).await?;
                vault::import(self.context, content.rows).await?;
            }
            self.note(key, Some(ArchivePartRow { version: Some(version), digest, own: known.own && same })).await?;
        }
        if !gone.is_empty() && !marked {
            vault::mark_all_changed(self.context).await?;
        }
        for key in gone.into_keys() {
            self.note(key, None).await?;
        }
        Ok(())
    }

    /// A full archive still takes the parts that shrink, so it goes on after that refusal.
    async fn write(&mut self) -> Result<()> {
        let pins = pack(self.identity.export_pins(), Message::encoded_len);
        let pins = pins.into_iter().map(|pins| ArchiveContent { pins, ..Default::default() });
        // Devices pin at different times, so each has its own parts for that.
        let name = format!("pins/{}", self.context.device);
        let mut full = tolerate_full(self.write_section(&name, pins.collect()).await)?;
        for section in vault::changed(self.context).await? {
            let rows = pack(vault::export(self.context, &section).await?, Bytes::len);
            let contents = rows.into_iter().map(|rows| ArchiveContent { rows, ..Default::default() });
            match tolerate_full(self.write_section(&format!("history/{}", section.name()), contents.collect()).await)? {
                None => vault::mark_archived(self.context, &section).await?,
                refusal => full = refusal,
            }
        }
        full.map_or(Ok(()), Err)
    }

    async fn write_section(&mut self, name: &str, contents: Vec<ArchiveContent>) -> Result<()> {
        let count = contents.len();
        // From the end, so that an interruption leaves no gap that hides the parts behind it.
        let mut surplus = Vec::new();
        for index in count..MAX_PARTS {
            let id = self.part_id(name, index)?;
            if !self.known.contains_key(&key(&id)) {
                break;
            }
            surplus.push(id);
        }
        for (index, content) in contents.into_iter().enumerate() {
            self.put(self.part_id(name, index)?, Some(content)).await?;
        }
        for id in surplus.into_iter().rev() {
            self.put(id, None).await?;
        }
        Ok(())
    }

    /// Stores a part, unless the server has this content, or removes it.
    async fn put(&mut self, id: Bytes, content: Option<ArchiveContent>) -> Result<()> {
        let key = key(&id);
        let replaces = self.known.get(&key).map(|row| row.digest.clone()).unwrap_or_default();
        let row = content.as_ref().map(|content| ArchivePartRow { version: None, digest: digest(content), own: true });
        if row.as_ref().is_some_and(|row| row.digest == replaces) {
            return Ok(());
        }
        let data = match content {
            Some(content) => {
                let plain = ArchiveContent { replaces, ..content }.encode_to_vec();
                secret::seal(self.context, &self.part_key(&id)?, &plain)?
            }
            None => Bytes::new(),
        };
        let request = v1::PutArchivePartRequest { expect_user_key: self.secrets.public_key.clone(), id, data };
        match self.context.call::<encryption::PutArchivePart>(request).await {
            // Its retries would hold an approval until the operator acts.
            Err(error) if error.is(Reason::StorageQuota) => {
                Err(Reason::ArchiveFull.with("the app has reached its storage quota").into())
            }
            Err(error) => Err(error),
            Ok(_) => self.note(key, row).await,
        }
    }

    async fn note(&mut self, key: String, row: Option<ArchivePartRow>) -> Result<()> {
        let mut batch = Batch::default();
        match row {
            Some(row) => {
                batch.put(key.clone(), &row);
                self.known.insert(key, row);
            }
            None => {
                self.known.remove(&key);
                batch.remove(key);
            }
        }
        batch.write(self.context).await
    }

    /// It tells the server nothing about the conversation.
    fn part_id(&self, section: &str, index: usize) -> Result<Bytes> {
        let info = format!("{index}/{section}");
        Ok(secret::derive(self.context, &self.secrets.archive_key, "stentor archive id", info.as_bytes())?.slice(..16))
    }

    fn part_key(&self, id: &[u8]) -> Result<Bytes> {
        secret::derive(self.context, &self.secrets.archive_key, "stentor archive part", id)
    }
}

/// The versions of the server's parts, by their ids.
async fn list(context: &Context) -> Result<BTreeMap<Bytes, u64>> {
    let (mut parts, mut after) = (BTreeMap::new(), Bytes::new());
    loop {
        let page = context.call::<encryption::ListArchiveParts>(v1::ListArchivePartsRequest { after }).await?;
        let before = parts.len();
        parts.extend(page.parts.into_iter().filter(|part| part.id.len() == 16).map(|part| (part.id, part.version)));
        // Parts can be added while the pages are read.
        if parts.len() > 2 * MAX_PARTS || (parts.len() == before && !page.next.is_empty()) {
            return Err(Reason::Damaged.with("the list of the archive's parts does not end").into());
        }
        if page.next.is_empty() {
            return Ok(parts);
        }
        after = page.next;
    }
}

/// Divides items into parts, in their order.
fn pack<T>(items: Vec<T>, len: impl Fn(&T) -> usize) -> Vec<Vec<T>> {
    let (mut parts, mut bytes) = (Vec::<Vec<T>>::new(), 0);
    for item in items {
        let size = len(&item) + 4;
        bytes += size;
        match parts.last_mut() {
            Some(part) if bytes <= PART_BYTES => part.push(item),
            _ => {
                parts.push(vec![item]);
                bytes = size;
            }
        }
    }
    parts
}

fn tolerate_full(result: Result<()>) -> Result<Option<Error>> {
    match result {
        Err(error) if error.is(Reason::ArchiveFull) => Ok(Some(error)),
        result => result.map(|()| None),
    }
}

fn digest(content: &ArchiveContent) -> Bytes {
    let content = ArchiveContent { replaces: Bytes::new(), ..content.clone() };
    Sha256::digest(content.encode_to_vec()).to_vec().into()
}

fn pins_mark(identity: &Identity) -> u64 {
    let digest = digest(&ArchiveContent { pins: identity.export_pins(), ..Default::default() });
    digest.first_chunk().copied().map_or(0, u64::from_be_bytes)
}

fn key(id: &[u8]) -> String {
    format!("{PARTS}{}", ids::hex(id))
}
