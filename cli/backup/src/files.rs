//! The copies of files in a backup place (docs/operations/backup.md, "Files"). They stay encrypted with the keys in the
//! backup's rows. All backups share them, since an id always stands for the same key and bytes.

use std::{
    collections::{HashMap, HashSet},
    time::Duration,
};

use bytes::Bytes;
use futures_util::{Stream, StreamExt, TryStreamExt, stream};
use stentor_engine::{key::Kind, rows::Row};
use stentor_files::{FileName, Key, Store, StoreError, StoredFile};
use stentor_proto::ids::Slot;
use stentor_raft_store::snapshot::rows_of;

use crate::{
    copy::Wanted,
    manifest::{Manifest, Piece},
    place::{BackupError, FILE_COPIES, Place},
    restore::read,
    run::{damaged, parts_of},
    verify::{Finding, Verified},
};

/// Files that are copied or verified at a time.
const AT_ONCE: usize = 4;
/// The app of all copies. They name no real app or conversation, which an encrypted backup must not reveal.
const COPY_APP: &str = "backup";

/// A complete file in a backup's rows.
#[derive(Debug)]
struct Entry {
    /// Its name in the cluster's store.
    name: FileName,
    /// Its name in the backup place.
    copy: FileName,
    key: Bytes,
    size: u64,
    seq: u64,
    has_thumbnail: bool,
}

impl Entry {
    fn describe(&self) -> String {
        format!("{}/{}: file {} of message {}", self.name.app(), self.name.conversation(), self.name.id(), self.seq)
    }
}

/// What a backup or a restore has done with files.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FilesCopied {
    /// The files that the target has now.
    pub files: u64,
    /// The bytes that were written; the rest was there.
    pub bytes: u64,
    /// The id and a description of each file that was not found.
    pub missing: Vec<(String, String)>,
}

impl FilesCopied {
    fn add(&mut self, entry: &Entry, written: Option<u64>) {
        match written {
            Some(bytes) => (self.files, self.bytes) = (self.files + 1, self.bytes + bytes),
            None => self.missing.push((entry.name.id().to_owned(), entry.describe())),
        }
    }
}

fn failed(error: StoreError) -> BackupError {
    BackupError::Store { object: "files".into(), why: error.to_string() }
}

/// The complete files among a chunk's rows.
fn entries(rows: &[u8]) -> Result<Vec<Entry>, String> {
    let mut entries = Vec::new();
    for row in rows_of(rows) {
        let (key, value) = row?;
        let parts = parts_of(key)?;
        if parts.kind != Kind::File {
            continue;
        }
        let Row::File(row) = Row::decode(key, value).map_err(|error| error.to_string())? else { continue };
        let Some(file) = row.file.as_ref().filter(|_| row.complete) else { continue };
        let [app, conversation, id] = [parts.app, parts.id, parts.sub].map(String::from_utf8_lossy);
        let name = FileName::new(&app, &conversation, &id).map_err(|error| error.to_string())?;
        let copy = FileName::new(COPY_APP, &id[..2], &id).map_err(|error| error.to_string())?;
        let (size, seq, has_thumbnail) = (file.size, file.seq, file.has_thumbnail);
        entries.push(Entry { name, copy, key: row.key.clone(), size, seq, has_thumbnail });
    }
    Ok(entries)
}

/// The number of complete files among a chunk's rows.
pub(crate) fn count(rows: &[u8]) -> Result<u64, String> {
    entries(rows).map(|entries| entries.len() as u64)
}

/// The files of these chunks. One chunk is in memory at a time.
fn listed<'a>(place: &'a Place, pieces: Vec<&'a Piece>) -> impl Stream<Item = Result<Entry, BackupError>> + 'a {
    let chunks = stream::iter(pieces.into_iter().filter(|piece| piece.files > 0)).then(move |piece| async move {
        let entries = entries(&read(place, piece).await?).map_err(damaged)?;
        Ok::<_, BackupError>(stream::iter(entries.into_iter().map(Ok::<_, BackupError>)))
    });
    Box::pin(chunks.try_flatten())
}

/// All files of a store whose owner is known.
async fn inventory(store: &Store) -> Result<HashMap<FileName, StoredFile>, BackupError> {
    let (mut listing, mut found) = (store.list(), HashMap::new());
    while let Some(file) = listing.next().await {
        match file {
            Ok(file) => drop(found.insert(file.name.clone(), file)),
            Err(StoreError::Damaged(_)) => {}
            Err(error) => return Err(failed(error)),
        }
    }
    Ok(found)
}

/// Copies what `target` lacks of a file, and returns the bytes written. `None` if the target is not whole afterwards.
async fn transfer(
    (source, from): (&Store, &FileName),
    (target, to): (&Store, &FileName),
    size: u64,
) -> Result<Option<u64>, StoreError> {
    let written = match source.copy_as(from, target, to).await {
        Ok(copied) => copied.bytes,
        Err(StoreError::Damaged(_)) => 0,
        Err(error) => return Err(error),
    };
    Ok(target.find(to).await?.filter(|file| file.length == size).map(|_| written))
}

/// Copies the files of a new backup that the place does not have yet.
pub(crate) async fn back_up(place: &Place, manifest: &Manifest, store: &Store) -> Result<FilesCopied, BackupError> {
    place.copies.create_folder().await.map_err(failed)?;
    let (originals, copies) = (&inventory(store).await?, &inventory(&place.copies).await?);
    let copied = listed(place, manifest.pieces.iter().collect()).map_ok(|entry| async move {
        let is_current = copies.get(&entry.copy).is_some_and(|copy| {
            copy.length == entry.size
                && originals.get(&entry.name).is_none_or(|it| it.content_bytes() == copy.content_bytes())
        });
        let written = match is_current {
            true => Some(0),
            false => transfer((store, &entry.name), (&place.copies, &entry.copy), entry.size).await.map_err(failed)?,
        };
        Ok::<_, BackupError>((entry, written))
    });
    total(copied.try_buffer_unordered(AT_ONCE)).await
}

async fn total(
    copied: impl Stream<Item = Result<(Entry, Option<u64>), BackupError>>,
) -> Result<FilesCopied, BackupError> {
    let (mut copied, mut total) = (Box::pin(copied), FilesCopied::default());
    while let Some((entry, written)) = copied.try_next().await? {
        total.add(&entry, written);
    }
    total.missing.sort();
    Ok(total)
}

/// Puts a backup's files into a cluster's store: all, or those of the copy of one conversation. Call it before the rows
/// are restored. What the store has already stays, and is kept from the sweeper.
///
/// # Errors
/// See [`BackupError`]. Running it again continues.
pub async fn restore_files(
    place: &Place,
    manifest: &Manifest,
    store: &Store,
    only: Option<&Wanted>,
) -> Result<FilesCopied, BackupError> {
    // The gateways, which create it otherwise, start after the restore.
    store.create_folder().await.map_err(failed)?;
    let shard = only.map(|only| manifest.shard_of(Slot::of(&only.app, &only.conversation).0));
    let pieces = manifest.pieces.iter().filter(|piece| shard.is_none_or(|shard| shard == Some(piece.shard)));
    let is_wanted = |entry: &Entry| {
        only.is_none_or(|only| {
            let is_its = entry.name.app().as_str() == only.app && entry.name.conversation() == only.conversation;
            is_its && (1..=only.upto_seq.unwrap_or(u64::MAX)).contains(&entry.seq)
        })
    };
    let wanted = listed(place, pieces.collect()).try_filter(|entry| std::future::ready(is_wanted(entry)));
    let copied = wanted.map_ok(|entry| async move {
        let written = restore_one(place, store, &entry, only).await.map_err(failed)?;
        Ok::<_, BackupError>((entry, written))
    });
    total(copied.try_buffer_unordered(AT_ONCE)).await
}

async fn restore_one(
    place: &Place,
    store: &Store,
    entry: &Entry,
    only: Option<&Wanted>,
) -> Result<Option<u64>, StoreError> {
    let renamed = only.map(|only| FileName::new(&only.app, &only.copy, entry.name.id())).transpose()?;
    let name = renamed.as_ref().unwrap_or(&entry.name);
    if store.find(name).await?.is_some_and(|file| file.unused_since.is_some()) {
        store.mark_used(name).await?;
    }
    if place.may_have_copies()
        && let Some(written) = transfer((&place.copies, &entry.copy), (store, name), entry.size).await?
    {
        return Ok(Some(written));
    }
    // The backup has no copy, but the store may still have the original.
    transfer((store, &entry.name), (store, name), entry.size).await
}

/// Decrypts every copy that a backup should have.
pub(crate) async fn verify(place: &Place, manifest: &Manifest, verified: &mut Verified) -> Result<(), BackupError> {
    let absent: HashSet<&str> = manifest.missing_files.iter().map(String::as_str).collect();
    let expected = listed(place, manifest.pieces.iter().collect())
        .try_filter(|entry| std::future::ready(!absent.contains(entry.name.id())));
    let read = expected.map_ok(|entry| async move {
        let outcome = match place.may_have_copies() {
            true => decrypt(&place.copies, &entry).await,
            false => Err(StoreError::Damaged("it is missing".into())),
        };
        Ok::<_, BackupError>((entry, outcome))
    });
    let mut read = Box::pin(read.try_buffer_unordered(AT_ONCE));
    while let Some((entry, outcome)) = read.try_next().await? {
        verified.files += 1;
        match outcome {
            Ok(()) => verified.bytes += entry.size,
            Err(error @ StoreError::Unavailable(_)) => return Err(failed(error)),
            Err(error) => {
                let object = format!("{FILE_COPIES}/*/*/{}", entry.name.id());
                verified.findings.push(Finding { object, what: format!("{}: {error}", entry.describe()) });
            }
        }
    }
    Ok(())
}

async fn decrypt(copies: &Store, entry: &Entry) -> Result<(), StoreError> {
    let key = Key::new(&entry.key)?;
    let mut content = Box::pin(copies.reader(&entry.copy, &key, entry.size).await?.stream(0..entry.size));
    while content.try_next().await?.is_some() {}
    if entry.has_thumbnail { copies.thumbnail(&entry.copy, &key).await.map(drop) } else { Ok(()) }
}

/// Removes the copies that no backup has a row for and that are at least `min_age` old. Returns their number. Chunks are
/// read only while such a copy may be left.
pub(crate) async fn prune(place: &Place, min_age: Duration) -> Result<u64, BackupError> {
    if place.is_dry_run || !place.may_have_copies() {
        return Ok(0);
    }
    let mut unused = inventory(&place.copies).await?;
    unused
        .retain(|name, file| name.app().as_str() == COPY_APP && file.modified.elapsed().unwrap_or_default() >= min_age);
    let mut seen = HashSet::new();
    for (_, at) in place.manifests().await?.iter().rev() {
        if unused.is_empty() {
            break;
        }
        let manifest = place.manifest_at(at).await?;
        let new = manifest.pieces.iter().filter(|piece| piece.files > 0 && seen.insert(piece.chunk.clone()));
        let mut entries = Box::pin(listed(place, new.collect()));
        while let Some(entry) = entries.try_next().await? {
            unused.remove(&entry.copy);
        }
    }
    for name in unused.keys() {
        place.copies.remove(name).await.map_err(failed)?;
    }
    Ok(unused.len() as u64)
}
