//! The decrypted history. A message decrypts only once, so this is the device's only readable copy: nothing is evicted, and an
//! entry goes only when its message is deleted, vanishes or expires.
//!
//! | key | row |
//! |---|---|
//! | `c/CONVERSATION/` | `EncryptedConversation` |
//! | `m/CONVERSATION/SEQ` | the `VaultEntry` of an event |
//! | `r/CONVERSATION/TARGET/SEQ` | a copy of the entry of an annotation or, without its content, of an edit |
//! | `f/CONVERSATION/FILE` | `VaultFile` |
//! | `n/CONVERSATION/SEQ` | `VaultMissing`, for an entry without content that its sender can send again |
//! | `o/CONVERSATION/SECTION/ID` | `VaultReaders` |
//! | `x/CONVERSATION/SEQ/TIME` | a `VaultEntry` that the server's present log does not have |
//! | `v/TIME/CONVERSATION/…` | `VaultTimer` |
//! | `d/CONVERSATION/SECTION` | a random number: the section has changed since it was archived |
//! | `b/CONVERSATION/` | the seq before which everything is erased |
//! | `e/CONVERSATION/`, `e/` | the retention in ms of a conversation, and of the app |
//! | `t/CONVERSATION/` | the draft |
//! | `s/checked` | when the device has last looked for deleted and new conversations |

mod annotations;
pub(crate) mod aside;
mod erase;
pub(crate) mod missing;
pub(crate) mod readers;
mod record;
mod render;
mod search;
mod sections;

use std::collections::BTreeSet;

pub(crate) use annotations::{Annotations, Poll};
pub(crate) use erase::{forget, retention, revive, set_retention, set_vanishing, sweep};
pub(crate) use record::{check, fill, is_lost, record, record_hidden, record_vanished};
pub(crate) use render::{Renderer, Stalled, mentions};
pub(crate) use search::{Found, Rank, search};
pub(crate) use sections::{changed, export, import, mark_all_changed, mark_archived};
use stentor_proto::v1;

use crate::{
    Result, Scan,
    context::{Batch, Context, decode, end_of, prefix},
    ids,
    rows::{EncryptedConversation, VaultEntry, VaultFile, VaultTimer},
};

pub(crate) const CHECKED: &str = "s/checked";
/// The server drops an unsent upload long before this.
const UPLOAD_MS: u64 = 30 * 24 * 60 * 60 * 1_000;

fn entry_key(conversation: &str, seq: u64) -> String {
    format!("{}{seq:016x}", prefix("m", conversation))
}

fn relation_key(conversation: &str, target: u64, seq: u64) -> String {
    format!("{}{target:016x}/{seq:016x}", prefix("r", conversation))
}

fn file_key(conversation: &str, id: &str) -> String {
    prefix("f", conversation) + &ids::hex(&ids::hash(&[id.as_bytes()]))
}

fn timer_key(at_ms: u64, key: &str) -> String {
    format!("v/{at_ms:016x}/{key}")
}

/// The conversation's row, if the device has ever known it as encrypted.
pub(crate) async fn find(context: &Context, conversation: &str) -> Result<Option<EncryptedConversation>> {
    context.get(&prefix("c", conversation)).await
}

/// Remembers for good that the messages from this seq on are encrypted.
pub(crate) async fn pin(context: &Context, conversation: &str, from_seq: u64) -> Result<EncryptedConversation> {
    if let Some(row) = find(context, conversation).await? {
        return Ok(row);
    }
    let (row, mut batch) =
        (EncryptedConversation { conversation: conversation.into(), from_seq, ..<_>::default() }, Batch::default());
    batch.put(prefix("c", conversation), &row);
    batch.write(context).await?;
    Ok(row)
}

async fn conversations(context: &Context) -> Result<Vec<EncryptedConversation>> {
    context.list("c/").await?.into_iter().map(|(key, value)| decode(&key, value)).collect()
}

/// The conversations that the device knows as encrypted.
pub(crate) async fn encrypted_ids(context: &Context) -> Result<BTreeSet<String>> {
    Ok(conversations(context).await?.into_iter().map(|row| row.conversation).collect())
}

/// The conversations of which the vault has something.
pub(crate) async fn with_entries(context: &Context) -> Result<BTreeSet<String>> {
    let mut found = BTreeSet::new();
    for row in conversations(context).await? {
        let from = prefix("m", &row.conversation);
        let scan = Scan { to: end_of(&from), from, limit: 1, reverse: false };
        found.extend(context.host.scan(scan).await?.first().map(|_| row.conversation));
    }
    Ok(found)
}

pub(crate) async fn entry(context: &Context, conversation: &str, seq: u64) -> Result<Option<VaultEntry>> {
    context.get(&entry_key(conversation, seq)).await
}

/// The entries of a range of seqs, up to `limit`.
pub(crate) async fn entries(
    context: &Context,
    conversation: &str,
    seqs: v1::SeqRange,
    limit: usize,
) -> Result<Vec<VaultEntry>> {
    let (from, to) = (entry_key(conversation, seqs.from), entry_key(conversation, seqs.to.saturating_add(1)));
    let rows = if from < to { context.host.scan(Scan { from, to, limit, reverse: false }).await? } else { Vec::new() };
    rows.into_iter().map(|(key, value)| decode(&key, value)).collect()
}

/// The description and key of a file.
pub(crate) async fn file(context: &Context, conversation: &str, id: &str) -> Result<Option<v1::File>> {
    Ok(context.get::<VaultFile>(&file_key(conversation, id)).await?.and_then(|row| row.file))
}

/// Keeps the key of an upload until a message names it.
pub(crate) async fn add_upload(context: &Context, conversation: &str, file: v1::File) -> Result<()> {
    let (key, mut batch) = (file_key(conversation, &file.id), Batch::default());
    if context.get::<VaultFile>(&key).await?.is_some_and(|row| row.seq > 0) {
        return Ok(());
    }
    let timer = VaultTimer { conversation: conversation.into(), seq: 0, file: file.id.clone() };
    batch.put(timer_key(context.host.now_ms().saturating_add(UPLOAD_MS), &key), &timer);
    batch.put(key, &VaultFile { file: Some(record::described(file)), seq: 0 });
    batch.write(context).await
}

pub(crate) async fn draft(context: &Context, conversation: &str) -> Result<String> {
    Ok(context.get(&prefix("t", conversation)).await?.unwrap_or_default())
}

pub(crate) async fn count_unarchived(context: &Context) -> Result<crate::pb::Unarchived> {
    let mut counts = crate::pb::Unarchived { drafts: context.list("t/").await?.len() as u32, vanishing: 0 };
    // A message has a second timer after it was read.
    let mut seen = BTreeSet::new();
    for (key, value) in context.list("v/").await? {
        let VaultTimer { conversation, seq, .. } = decode(&key, value)?;
        let is_own = |entry: VaultEntry| entry.sender == context.user && entry.payload.is_some() && entry.target() == 0;
        if entry(context, &conversation, seq).await?.is_some_and(is_own) && seen.insert((conversation, seq)) {
            counts.vanishing += 1;
        }
    }
    Ok(counts)
}

pub(crate) async fn set_draft(context: &Context, conversation: &str, draft: String) -> Result<()> {
    let (key, mut batch) = (prefix("t", conversation), Batch::default());
    if draft.is_empty() {
        batch.remove(key)
    } else {
        batch.put(key, &draft)
    }
    batch.write(context).await
}

/// Writes an entry with the rows that are derived from it.
fn put(context: &Context, batch: &mut Batch, entry: &VaultEntry) -> Result<()> {
    let (conversation, seq) = (entry.conversation.as_str(), entry.seq);
    let key = entry_key(conversation, seq);
    if entry.vanishes_ms > 0 {
        let timer = VaultTimer { conversation: conversation.into(), seq, file: String::new() };
        batch.put(timer_key(entry.vanishes_ms, &key), &timer);
        context.host.notify(crate::pb::notice::Notice::MaintainMs(entry.vanishes_ms));
    } else if entry.cause.is_empty() && !entry.is_imported {
        sections::mark_changed(context, batch, conversation, seq)?;
    }
    batch.put(key, entry);
    let Some(payload) = &entry.payload else { return Ok(()) };
    for file in &payload.files {
        batch.put(file_key(conversation, &file.id), &VaultFile { file: Some(file.clone()), seq });
    }
    if is_change(payload.relation()) {
        let payload = crate::pb::Payload { body: <_>::default(), entities: Vec::new(), ..payload.clone() };
        let copy =
            VaultEntry { payload: Some(crate::pb::Payload { fields: <_>::default(), ..payload }), ..entry.clone() };
        batch.put(relation_key(conversation, entry.target(), seq), &copy);
    }
    Ok(())
}

/// Whether an event with this relation only changes an earlier one.
fn is_change(relation: v1::Relation) -> bool {
    !matches!(relation, v1::Relation::Unspecified | v1::Relation::Reply)
}

impl VaultEntry {
    /// The message that this edit or annotation changes; 0 for other entries.
    pub(crate) fn target(&self) -> u64 {
        self.payload.as_ref().filter(|it| is_change(it.relation())).map_or(0, |it| it.about_seq)
    }

    fn is_deleted(&self) -> bool {
        self.payload.is_none() && self.cause.is_empty()
    }
}
