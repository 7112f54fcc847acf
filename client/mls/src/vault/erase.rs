//! Erases decrypted copies: on the server's word, and by the device's own clock when they vanish or expire.

use std::ops::Range;

use stentor_proto::v1::{Details, EventHeader};

use super::{aside, conversations, entry_key, file_key, missing, readers, relation_key, sections, timer_key};
use crate::{
    Result, Scan,
    context::{Batch, Context, decode, end_of, prefix},
    pb::ForgetRequest,
    rows::{EncryptedConversation, VaultEntry, VaultFile, VaultTimer},
};

/// The entries that one read of a range returns.
const PAGE: usize = 256;

/// Erases one event's content. An entry without content stays, so that the archive cannot bring it back.
pub(super) async fn entry(context: &Context, batch: &mut Batch, conversation: &str, seq: u64) -> Result<()> {
    match batch.get::<VaultEntry>(context, &entry_key(conversation, seq)).await? {
        Some(entry) if entry.is_deleted() => Ok(()),
        Some(entry) => delete(context, batch, entry).await,
        // The edits of a message from before the encryption.
        None => remove_relations(context, batch, conversation, seq).await,
    }
}

/// Like [`entry`]. An own event leaves an entry even if the device never had it: a later import would send it again.
pub(super) async fn event(
    context: &Context,
    batch: &mut Batch,
    conversation: &str,
    header: &EventHeader,
) -> Result<()> {
    let (seq, time_ms) = (header.seq, header.shown_ms());
    entry(context, batch, conversation, seq).await?;
    if header.sender != context.user.as_bytes() || header.vanishes_ms > 0 {
        return Ok(());
    }
    let row = batch.get::<EncryptedConversation>(context, &prefix("c", conversation)).await?;
    let kept_from = batch.get::<u64>(context, &prefix("b", conversation)).await?.unwrap_or(0);
    let is_kept = row.is_some_and(|row| seq >= row.from_seq.max(kept_from));
    if is_kept && batch.get::<VaultEntry>(context, &entry_key(conversation, seq)).await?.is_none() {
        let deleted = VaultEntry { conversation: conversation.into(), seq, time_ms, ..VaultEntry::default() };
        super::put(context, batch, &deleted)?;
    }
    Ok(())
}

async fn delete(context: &Context, batch: &mut Batch, entry: VaultEntry) -> Result<()> {
    remove(context, batch, &entry).await?;
    if entry.vanishes_ms > 0 {
        return Ok(());
    }
    let VaultEntry { conversation, seq, time_ms, .. } = entry;
    super::put(context, batch, &VaultEntry { conversation, seq, time_ms, ..VaultEntry::default() })
}

/// Removes an entry with its files, edits and annotations.
pub(super) async fn remove(context: &Context, batch: &mut Batch, entry: &VaultEntry) -> Result<()> {
    let conversation = entry.conversation.as_str();
    remove_one(context, batch, entry)?;
    for file in entry.payload.iter().flat_map(|payload| &payload.files) {
        batch.remove(file_key(conversation, &file.id));
    }
    if entry.payload.is_none() || entry.target() == 0 {
        remove_relations(context, batch, conversation, entry.seq).await?;
    }
    Ok(())
}

fn remove_one(context: &Context, batch: &mut Batch, entry: &VaultEntry) -> Result<()> {
    batch.remove(entry_key(&entry.conversation, entry.seq));
    missing::remove(context, batch, entry)?;
    if entry.target() > 0 {
        batch.remove(relation_key(&entry.conversation, entry.target(), entry.seq));
    }
    match entry.vanishes_ms {
        0 => sections::mark_changed(context, batch, &entry.conversation, entry.seq),
        _ => Ok(()),
    }
}

async fn remove_relations(context: &Context, batch: &mut Batch, conversation: &str, target: u64) -> Result<()> {
    let (from, to) = (relation_key(conversation, target, 0), relation_key(conversation, target, u64::MAX));
    for (key, value) in batch.range(context, from, to).await? {
        let entry: VaultEntry = decode(&key, value)?;
        remove_one(context, batch, &entry)?;
        if entry.vanishes_ms == 0 {
            let VaultEntry { conversation, seq, time_ms, .. } = entry;
            super::put(context, batch, &VaultEntry { conversation, seq, time_ms, ..VaultEntry::default() })?;
        }
    }
    Ok(())
}

pub(super) async fn range(context: &Context, batch: &mut Batch, conversation: &str, seqs: Range<u64>) -> Result<()> {
    if seqs.start <= 1 {
        return before(context, batch, conversation, seqs.end).await;
    }
    for (key, value) in
        batch.range(context, entry_key(conversation, seqs.start), entry_key(conversation, seqs.end)).await?
    {
        let entry: VaultEntry = decode(&key, value)?;
        if !entry.is_deleted() {
            delete(context, batch, entry).await?;
        }
    }
    Ok(())
}

/// Erases everything before a seq. The highest seq stands for a conversation that is gone, and that a restore can bring back.
pub(super) async fn before(context: &Context, batch: &mut Batch, conversation: &str, seq: u64) -> Result<()> {
    let bound = prefix("b", conversation);
    if seq <= batch.get::<u64>(context, &bound).await?.unwrap_or(0) {
        return Ok(());
    }
    for (key, value) in batch.range(context, entry_key(conversation, 0), entry_key(conversation, seq)).await? {
        remove(context, batch, &decode(&key, value)?).await?;
    }
    readers::erase_before(context, batch, conversation, seq).await?;
    aside::erase(context, batch, conversation, (seq, u64::MAX)).await?;
    if seq == u64::MAX {
        batch.remove(bound)
    } else {
        batch.put(bound, &seq)
    }
    Ok(())
}

/// Erases what the SDK has learned to be gone. `before_seq` with its highest value stands for a deleted conversation.
pub(crate) async fn forget(context: &Context, request: &ForgetRequest) -> Result<()> {
    let (conversation, mut batch) = (request.conversation.as_str(), Batch::default());
    before(context, &mut batch, conversation, request.before_seq).await?;
    for &seq in &request.seqs {
        entry(context, &mut batch, conversation, seq).await?;
    }
    if request.before_seq == u64::MAX {
        batch.remove(prefix("t", conversation));
        if let Some(row) = super::find(context, conversation).await? {
            batch.put(prefix("c", conversation), &EncryptedConversation { is_deleted: true, ..row });
        }
    }
    batch.write(context).await
}

/// Notes that the server has shown the conversation. A restore can bring a deleted one back, and its id can be used again.
pub(crate) async fn revive(context: &Context, mut row: EncryptedConversation) -> Result<EncryptedConversation> {
    let mut batch = Batch::default();
    if std::mem::take(&mut row.is_deleted) {
        batch.put(prefix("c", &row.conversation), &row);
    }
    batch.write(context).await.map(|()| row)
}

/// Stores the retention of a conversation, or of the app; 0: none.
pub(crate) async fn set_retention(context: &Context, conversation: Option<&str>, retention_ms: u64) -> Result<()> {
    let (key, mut batch) = (conversation.map_or_else(|| "e/".into(), |id| prefix("e", id)), Batch::default());
    if context.get::<u64>(&key).await?.unwrap_or(0) != retention_ms {
        batch.put(key, &retention_ms);
    }
    batch.write(context).await
}

/// The age at which a conversation's events expire, by its own retention or the app's.
pub(crate) async fn retention(context: &Context, conversation: &str) -> Result<Option<u64>> {
    let both = [context.get::<u64>("e/").await?, context.get::<u64>(&prefix("e", conversation)).await?];
    Ok(both.into_iter().flatten().filter(|&ms| ms > 0).min())
}

/// Stores when a conversation's messages vanish, as far as `details` say it. Returns the conversation's row.
pub(crate) fn set_vanishing(
    batch: &mut Batch,
    row: &EncryptedConversation,
    details: &Details,
) -> EncryptedConversation {
    let next = EncryptedConversation {
        vanish_after_ms: details.vanish_after_ms.or(row.vanish_after_ms),
        vanish_from_read: details.vanish_from_read.unwrap_or(row.vanish_from_read),
        ..row.clone()
    };
    if next != *row {
        batch.put(prefix("c", &row.conversation), &next);
    }
    next
}

/// Erases what has vanished or expired, and returns when the next entry does.
pub(crate) async fn sweep(context: &Context) -> Result<u64> {
    let (now_ms, mut batch) = (context.host.now_ms(), Batch::default());
    let later = timer_key(now_ms.saturating_add(1), "");
    for (key, value) in context.range("v/".into(), later.clone()).await? {
        let VaultTimer { conversation, seq, file } = decode(&key, value)?;
        let file = file_key(&conversation, &file);
        if seq > 0 {
            entry(context, &mut batch, &conversation, seq).await?;
        } else if context.get::<VaultFile>(&file).await?.is_some_and(|row| row.seq == 0) {
            batch.remove(file);
        }
        batch.remove(key);
    }
    batch.write(context).await?;
    let next = context.host.scan(Scan { from: later, to: end_of("v/"), limit: 1, reverse: false }).await?;
    let mut due_ms =
        next.first().and_then(|(key, _)| u64::from_str_radix(key.get(2..18)?, 16).ok()).unwrap_or(u64::MAX);
    // Without any retention, the conversations need not be read.
    if context.list("e/").await?.iter().all(|(_, retention_ms)| retention_ms.is_empty()) {
        return Ok(due_ms);
    }
    for row in conversations(context).await? {
        if let Some(retention_ms) = retention(context, &row.conversation).await? {
            due_ms = due_ms.min(expire(context, &row.conversation, retention_ms, now_ms).await?);
        }
    }
    Ok(due_ms)
}

/// Returns when the next entry expires. One that arrives later does not expire before the retention has passed.
async fn expire(context: &Context, conversation: &str, retention_ms: u64, now_ms: u64) -> Result<u64> {
    let (all, mut batch) = (prefix("m", conversation), Batch::default());
    aside::erase(context, &mut batch, conversation, (u64::MAX, now_ms.saturating_sub(retention_ms))).await?;
    loop {
        let page = context.host.scan(Scan { from: all.clone(), to: end_of(&all), limit: PAGE, reverse: false }).await?;
        let (mut next_ms, mut first_seq) = ((page.len() < PAGE).then(|| now_ms.saturating_add(retention_ms)), 0);
        for (key, value) in page {
            let entry: VaultEntry = decode(&key, value)?;
            let expires_ms = entry.time_ms.saturating_add(retention_ms);
            if expires_ms > now_ms {
                next_ms = Some(expires_ms);
                break;
            }
            remove(context, &mut batch, &entry).await?;
            first_seq = entry.seq.saturating_add(1);
        }
        if first_seq > 0 {
            batch.put(prefix("b", conversation), &first_seq);
            readers::erase_before(context, &mut batch, conversation, first_seq).await?;
        }
        batch.write(context).await?;
        if let Some(next_ms) = next_ms {
            return Ok(next_ms);
        }
    }
}
