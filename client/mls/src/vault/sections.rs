//! The vault in sections of 256 seqs, for the archive. A section is written again after each change, so a deletion reaches the
//! archive too. Vanishing messages are never in it.

use std::collections::BTreeSet;

use bytes::Bytes;
use prost::Message;

use super::{entry_key, erase, find, missing, pin, put, readers};
use crate::{
    Result, Scan,
    context::{Batch, Context, decode, end_of, prefix},
    pb::notice::Notice,
    resend,
    rows::VaultEntry,
};

/// The hex digits at the end of an entry's key that do not name its section.
const DIGITS: usize = 2;
/// The seqs of a section.
pub(super) const SEQS: u64 = 1 << (4 * DIGITS);
/// Changes are collected for this long.
const ARCHIVE_DELAY_MS: u64 = 30_000;

/// A section that has changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Section {
    name: String,
    mark: Bytes,
}

impl Section {
    /// Equal on all devices.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }
}

fn mark(context: &Context, batch: &mut Batch, entry_key: &str) -> Result<String> {
    let name = entry_key.get(2..entry_key.len().saturating_sub(DIGITS)).unwrap_or_default();
    batch.put_bytes(format!("d/{name}"), Bytes::copy_from_slice(&context.random::<8>()?));
    Ok(name.into())
}

pub(super) fn mark_changed(context: &Context, batch: &mut Batch, conversation: &str, seq: u64) -> Result<()> {
    if !batch.has_any("d/") {
        context.host.notify(Notice::MaintainMs(context.host.now_ms().saturating_add(ARCHIVE_DELAY_MS)));
    }
    mark(context, batch, &entry_key(conversation, seq)).map(drop)
}

pub(crate) async fn mark_all_changed(context: &Context) -> Result<()> {
    let (mut from, mut batch) = ("m/".to_owned(), Batch::default());
    while let Some((key, _)) = context.host.scan(Scan { from, to: end_of("m/"), limit: 1, reverse: false }).await?.pop()
    {
        from = end_of(&format!("m/{}", mark(context, &mut batch, &key)?));
    }
    batch.write(context).await
}

pub(crate) async fn changed(context: &Context) -> Result<Vec<Section>> {
    let section = |(key, mark): (String, Bytes)| Section { name: key.get(2..).unwrap_or_default().into(), mark };
    Ok(context.list("d/").await?.into_iter().map(section).collect())
}

pub(crate) async fn export(context: &Context, section: &Section) -> Result<Vec<Bytes>> {
    let (mut rows, mut encrypted_from_seq) = (Vec::new(), 0);
    let (mut records, mut attached) = (readers::Records::default(), BTreeSet::new());
    for (key, value) in context.list(&format!("m/{}", section.name)).await? {
        let mut entry: VaultEntry = decode(&key, value)?;
        if encrypted_from_seq == 0 {
            encrypted_from_seq = find(context, &entry.conversation).await?.map_or(1, |row| row.from_seq);
        }
        if entry.vanishes_ms == 0 && entry.cause.is_empty() {
            if attached.insert(entry.readers_id.clone()) {
                records.attach(context, &mut entry).await?;
            }
            rows.push(VaultEntry { is_imported: false, encrypted_from_seq, ..entry }.encode_to_vec().into());
        }
    }
    Ok(rows)
}

/// The section stays marked if it has changed again.
pub(crate) async fn mark_archived(context: &Context, section: &Section) -> Result<()> {
    let (key, mut batch) = (format!("d/{}", section.name), Batch::default());
    if context.host.get(key.clone()).await?.as_ref() == Some(&section.mark) {
        batch.remove(key);
    }
    batch.write(context).await
}

/// Adds the entries that the device lacks, and applies the deletions among them. A section is written again if it has
/// entries that the device has erased.
pub(crate) async fn import(context: &Context, rows: Vec<Bytes>) -> Result<()> {
    let (mut batch, mut changed) = (Batch::default(), BTreeSet::new());
    for mut entry in rows.into_iter().filter_map(|row| VaultEntry::decode(row).ok()) {
        // Later entries can need these, also if this one is not taken.
        readers::store(context, &mut batch, &mut entry, false).await?;
        let is_erased = entry.seq < batch.get::<u64>(context, &prefix("b", &entry.conversation)).await?.unwrap_or(0);
        let is_taken = changed.contains(&entry.conversation);
        if is_erased || (!is_taken && find(context, &entry.conversation).await?.is_some_and(|row| row.is_deleted)) {
            mark_changed(context, &mut batch, &entry.conversation, entry.seq)?;
            continue;
        }
        entry.is_imported = true;
        match batch.get::<VaultEntry>(context, &entry_key(&entry.conversation, entry.seq)).await? {
            Some(known) if known.is_deleted() => {
                if !entry.is_deleted() {
                    mark_changed(context, &mut batch, &entry.conversation, entry.seq)?;
                }
                continue;
            }
            Some(known) if entry.is_deleted() => erase::remove(context, &mut batch, &known).await?,
            Some(known) if known.cause.is_empty() => {
                let adds_readers = known.readers_id.is_empty() && !entry.readers_id.is_empty();
                if known.edited_seq >= entry.edited_seq && !adds_readers {
                    continue;
                }
                entry.edited_seq = entry.edited_seq.max(known.edited_seq);
                entry.readers_id = if adds_readers { entry.readers_id } else { known.readers_id };
            }
            Some(known) => missing::remove(context, &mut batch, &known)?,
            None => {}
        }
        let from_seq = std::mem::take(&mut entry.encrypted_from_seq).max(1);
        if !is_taken {
            pin(context, &entry.conversation, from_seq).await?;
        }
        put(context, &mut batch, &entry)?;
        changed.insert(entry.conversation);
    }
    for conversation in &changed {
        resend::note_import(context, &mut batch, conversation).await?;
    }
    batch.write(context).await?;
    changed.into_iter().for_each(|conversation| context.host.notify(Notice::Reload(conversation)));
    Ok(())
}
