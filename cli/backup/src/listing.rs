//! Decides when a place with many chunks is listed. In between, a backup trusts the chunks of the previous one.

use std::{collections::HashSet, time::SystemTime};

use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::path::Path;

use crate::{
    create::DAY_MS,
    manifest::Manifest,
    place::{BackupError, Place},
};

/// An object store lists this many chunks in one request.
pub(crate) const FEW_CHUNKS: usize = 1_000;
/// Chunks that are looked up at a time.
const AT_ONCE: usize = 16;
/// The note with the day on which a damaged chunk was last read.
const DAMAGED: &str = "damaged";
/// For so many days afterwards, every backup lists the chunks. The operator deletes a damaged one by hand.
const REPAIR_DAYS: u64 = 7;
/// The note with the day on which chunks were last pruned.
const PRUNED: &str = "pruned";

fn has_many(place: &Place, manifest: &Manifest) -> bool {
    manifest.chunks().count() > place.few_chunks
}

/// The chunks of `base` that a backup at `now_ms` can reuse.
pub(crate) async fn reusable(
    place: &Place,
    base: &Manifest,
    (is_full, now_ms): (bool, u64),
) -> Result<HashSet<String>, BackupError> {
    let is_recent = base.begun_ms / DAY_MS == now_ms / DAY_MS;
    if !is_full && is_recent && has_many(place, base) && !is_noted(place, DAMAGED, REPAIR_DAYS).await? {
        return Ok(base.chunks().cloned().collect());
    }
    let listed = place.chunks().await?;
    Ok(base.chunks().filter(|chunk| listed.contains_key(*chunk)).cloned().collect())
}

/// A chunk of a new backup that was removed while it was made. An erasure or a pruning removes a reused chunk only after
/// its manifest, so those are not checked while the manifests are the same as at the start.
pub(crate) async fn find_removed(
    place: &Place,
    manifest: &Manifest,
    reused: &HashSet<String>,
    manifests_at_start: &[(String, Path)],
) -> Result<Option<String>, BackupError> {
    let new: Vec<String> = manifest.chunks().filter(|chunk| !reused.contains(*chunk)).cloned().collect();
    if has_many(place, manifest) && new.len() <= FEW_CHUNKS {
        let lookups = stream::iter(new).map(|chunk: String| async move { place.exists(&place.chunk(&chunk)).await });
        let found: Vec<bool> = lookups.buffer_unordered(AT_ONCE).try_collect().await?;
        if !found.contains(&false) && place.manifests().await? == manifests_at_start {
            return Ok(None);
        }
    }
    let listed = place.chunks().await?;
    Ok(manifest.chunks().find(|chunk| !listed.contains_key(*chunk)).cloned())
}

/// Makes the next backups list the chunks. Errors are ignored, since the caller may have read access only.
pub(crate) async fn note_damage(place: &Place) {
    // A place that is limited to one app is read-only to protect the other apps' rows.
    let place = place.clone().dry_run(place.is_dry_run && place.app.is_none());
    let _ = note_today(&place, DAMAGED).await;
}

pub(crate) async fn was_pruned_today(place: &Place) -> Result<bool, BackupError> {
    is_noted(place, PRUNED, 0).await
}

pub(crate) async fn note_pruned(place: &Place) -> Result<(), BackupError> {
    note_today(place, PRUNED).await
}

fn today() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64 / DAY_MS
}

async fn note_today(place: &Place, name: &str) -> Result<(), BackupError> {
    place.put(&place.note(name), today().to_string().into()).await
}

/// Whether a note exists and is at most `max_days` old.
async fn is_noted(place: &Place, name: &str, max_days: u64) -> Result<bool, BackupError> {
    match place.get(&place.note(name)).await {
        Ok(day) => Ok(String::from_utf8_lossy(&day).parse::<u64>().is_ok_and(|day| today().abs_diff(day) <= max_days)),
        Err(BackupError::Damaged { .. }) => Ok(false),
        Err(error) => Err(error),
    }
}
