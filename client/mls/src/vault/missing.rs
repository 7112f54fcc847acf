//! The index of the events that the device asks their senders for. Each has an entry with a cause, and leaves the index with it.

use stentor_proto::v1::{EventHeader, Relation};

use super::{entry, is_change};
use crate::{
    Cause, Result,
    context::{Batch, Context, decode, end_of, prefix},
    resend::due::{self, Work},
    rows::{VaultEntry, VaultMissing},
};

fn key(conversation: &str, seq: u64) -> String {
    format!("{}{seq:016x}", prefix("n", conversation))
}

/// Whether a copy can replace this entry. An invalid ciphertext can be the fault of the group's state.
pub(super) fn is_wanted(entry: &VaultEntry) -> bool {
    Cause::from_code(entry.cause.as_bytes()).is_some_and(|cause| cause.is_waiting() || cause == Cause::Invalid)
}

/// Whether an event counts as neither delivered nor read while it has this cause.
pub(crate) fn holds_receipt(context: &Context, header: &EventHeader, cause: Cause) -> bool {
    cause.is_waiting() && !is_change(header.relation()) && header.sender != context.user.as_bytes()
}

pub(super) fn add(context: &Context, batch: &mut Batch, entry: &VaultEntry, header: &EventHeader) -> Result<()> {
    let Some(cause) = Cause::from_code(entry.cause.as_bytes()) else { return Ok(()) };
    if !is_wanted(entry) || entry.sender.is_empty() {
        return Ok(());
    }
    let row = VaultMissing {
        seq: entry.seq,
        sender: entry.sender.clone(),
        target_seq: if header.relation() == Relation::Reply { 0 } else { header.about_seq },
        holds_receipt: holds_receipt(context, header, cause),
    };
    batch.put(key(&entry.conversation, entry.seq), &row);
    due::mark(context, batch, &entry.conversation, Work::Ask)
}

/// A store of 0.3.0 has entries with a cause, and no index.
pub(super) async fn add_if_absent(
    context: &Context,
    batch: &mut Batch,
    entry: &VaultEntry,
    header: &EventHeader,
) -> Result<()> {
    if is_wanted(entry) && batch.get::<VaultMissing>(context, &key(&entry.conversation, entry.seq)).await?.is_none() {
        add(context, batch, entry, header)?;
    }
    Ok(())
}

/// Call it for an entry that is replaced or removed.
pub(super) fn remove(context: &Context, batch: &mut Batch, entry: &VaultEntry) -> Result<()> {
    if !is_wanted(entry) {
        return Ok(());
    }
    batch.remove(key(&entry.conversation, entry.seq));
    due::mark(context, batch, &entry.conversation, Work::Ask)
}

/// The missing events after a seq, ascending. Edits and annotations go with their message, of which no event tells.
pub(crate) async fn list(context: &Context, conversation: &str, after_seq: u64) -> Result<Vec<VaultMissing>> {
    let (from, mut found) = (key(conversation, after_seq.saturating_add(1)), Vec::new());
    for (key, value) in context.range(from, end_of(&prefix("n", conversation))).await? {
        let row: VaultMissing = decode(&key, value)?;
        if row.target_seq == 0 || !entry(context, conversation, row.target_seq).await?.is_some_and(|it| it.is_deleted())
        {
            found.push(row);
        }
    }
    Ok(found)
}
