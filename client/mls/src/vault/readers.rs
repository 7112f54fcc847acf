//! The record of who could read an event of the device's own user. Only this record decides who gets the event again.
//!
//! Events share a row while the participants stay the same. Each section of the archive has its own rows, so that they are
//! archived and erased with it.

use bytes::Bytes;

use super::sections::SEQS;
use crate::{
    Result,
    context::{Batch, Context, prefix},
    ids::{self, Id},
    rows::{VaultEntry, VaultReaders},
};

/// The bytes of a user key by which an entry names it.
const KEY_BYTES: usize = 16;

fn key(entry: &VaultEntry) -> String {
    format!("{}{}", section_key(&entry.conversation, entry.seq), ids::hex(&entry.readers_id))
}

fn section_key(conversation: &str, seq: u64) -> String {
    format!("{}{:016x}/", prefix("o", conversation), seq / SEQS)
}

/// A participant with the user key that the sender knows. The key is empty if there is none.
pub(crate) fn reader(user: &Id, user_key: &[u8]) -> Bytes {
    [user, user_key.get(..KEY_BYTES).unwrap_or_default()].concat().into()
}

/// Moves the readers out of the entry's payload. Unless `is_new`, the entry has their id already.
pub(super) async fn store(context: &Context, batch: &mut Batch, entry: &mut VaultEntry, is_new: bool) -> Result<()> {
    let mut readers = entry.payload.as_mut().map(|it| std::mem::take(&mut it.readers)).unwrap_or_default();
    if readers.is_empty() || entry.sender != context.user {
        return Ok(());
    }
    if is_new {
        readers.sort_unstable();
        readers.dedup();
        entry.readers_id = ids::hash(&Vec::from_iter(readers.iter().map(|it| &it[..]))).to_vec().into();
    }
    if batch.get::<VaultReaders>(context, &key(entry)).await?.is_none() {
        batch.put(key(entry), &VaultReaders { readers });
    }
    Ok(())
}

/// Reads the records of many entries of a conversation.
#[derive(Default)]
pub(crate) struct Records {
    key: String,
    readers: Vec<Bytes>,
}

impl Records {
    /// Empty if the device has no record.
    pub(crate) async fn of(&mut self, context: &Context, entry: &VaultEntry) -> Result<&[Bytes]> {
        if entry.readers_id.is_empty() {
            return Ok(&[]);
        }
        let key = key(entry);
        if key != self.key {
            self.readers = context.get::<VaultReaders>(&key).await?.unwrap_or_default().readers;
            self.key = key;
        }
        Ok(&self.readers)
    }

    /// Puts an entry's readers into its payload.
    pub(crate) async fn attach(&mut self, context: &Context, entry: &mut VaultEntry) -> Result<()> {
        let readers = self.of(context, entry).await?.to_vec();
        entry.payload.iter_mut().for_each(|payload| payload.readers.clone_from(&readers));
        Ok(())
    }
}

/// Erases the rows of the sections that end before a seq.
pub(super) async fn erase_before(context: &Context, batch: &mut Batch, conversation: &str, seq: u64) -> Result<()> {
    for (key, _) in batch.range(context, prefix("o", conversation), section_key(conversation, seq)).await? {
        batch.remove(key);
    }
    Ok(())
}
