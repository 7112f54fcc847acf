//! Keeps the entries that the server's log does not have, although nobody has deleted them: those after a restored backup,
//! and those of another log under the same id. They are neither shown nor served. A later restore can bring their events back.

use std::ops::Range;

use stentor_proto::v1::EventHeader;

use super::{entry_key, erase, readers::Records};
use crate::{
    Result, Scan,
    context::{Batch, Context, decode, end_of, prefix},
    pb::Payload,
    rows::VaultEntry,
};

fn key(conversation: &str, seq: u64, time_ms: u64) -> String {
    format!("{}{seq:016x}/{time_ms:016x}", prefix("x", conversation))
}

/// Takes a range of entries out of the vault. Vanishing ones are erased.
pub(super) async fn put(context: &Context, batch: &mut Batch, conversation: &str, seqs: Range<u64>) -> Result<()> {
    let (from, to) = (entry_key(conversation, seqs.start), entry_key(conversation, seqs.end));
    let (mut entries, mut records) = (Vec::new(), Records::default());
    for (key, value) in batch.range(context, from, to).await? {
        entries.push(decode::<VaultEntry>(&key, value)?);
    }
    // From the end, so that a message has no edits and annotations left to erase.
    for mut entry in entries.into_iter().rev() {
        erase::remove(context, batch, &entry).await?;
        if entry.payload.is_some() && entry.vanishes_ms == 0 {
            records.attach(context, &mut entry).await?;
            batch.put(key(conversation, entry.seq, entry.time_ms), &entry);
        }
    }
    Ok(())
}

/// Empties the vault of a conversation whose log is not the one that was followed. It stays encrypted.
pub(crate) async fn restart(context: &Context, batch: &mut Batch, conversation: &str) -> Result<()> {
    batch.remove(prefix("b", conversation));
    put(context, batch, conversation, 0..u64::MAX).await
}

pub(crate) async fn has_any(context: &Context, conversation: &str) -> Result<bool> {
    let from = prefix("x", conversation);
    Ok(!context.host.scan(Scan { to: end_of(&from), from, limit: 1, reverse: false }).await?.is_empty())
}

/// Removes and returns the content of this event.
pub(crate) async fn take(
    context: &Context,
    batch: &mut Batch,
    conversation: &str,
    header: &EventHeader,
) -> Result<Option<Payload>> {
    let key = key(conversation, header.seq, header.shown_ms());
    let Some(entry) = batch.get::<VaultEntry>(context, &key).await? else { return Ok(None) };
    batch.remove(key);
    Ok(entry.payload.filter(|_| header.sender == entry.sender))
}

/// Erases the entries before a seq that are older than a time.
pub(super) async fn erase(
    context: &Context,
    batch: &mut Batch,
    conversation: &str,
    (seq, time_ms): (u64, u64),
) -> Result<()> {
    for (key, value) in batch.range(context, prefix("x", conversation), key(conversation, seq, 0)).await? {
        if decode::<VaultEntry>(&key, value)?.time_ms < time_ms {
            batch.remove(key);
        }
    }
    Ok(())
}
