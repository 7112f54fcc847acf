//! Stores the apps' settings, revocations and suspensions in chunks once they are too large for a manifest, so that
//! backups share the unchanged ones. The value of each row is an [`App`] as JSON.

use std::collections::{BTreeMap, HashMap};

use bytes::Bytes;
use object_store::path::Path;
use stentor_raft_store::snapshot::rows_of;

use crate::{
    create::Leaders,
    cutter::Cutter,
    manifest::{App, Hex, Manifest},
    place::{BackupError, Place},
    restore::read_chunk,
    run::{Store, damaged},
};

/// The most bytes of settings in a manifest.
const INLINE_BYTES: usize = 512 * 1024;
/// The most revocations and suspensions from pages in a manifest.
const INLINE_ENTRIES: usize = 1_000;

/// Where a cluster's pages of revocations and suspensions are read.
#[derive(Debug, Clone, Default)]
pub struct AccessSource {
    /// The broker that has reported the settings.
    pub broker: String,
    /// Changes with the pages.
    pub version: Hex,
}

fn json(app: &App) -> Vec<u8> {
    // Texts and numbers alone: it cannot fail.
    serde_json::to_vec(app).unwrap_or_default()
}

struct Writer<'a> {
    store: Store<'a>,
    cutter: Cutter,
    chunks: Vec<String>,
}

impl<'a> Writer<'a> {
    fn new(store: Store<'a>) -> Self {
        Self { store, cutter: Cutter::new(true), chunks: Vec::new() }
    }

    async fn extend(&mut self, apps: &[App]) -> Result<(), BackupError> {
        for app in apps {
            // The key only decides where chunks end.
            let value = json(app);
            if let Some(rows) = self.cutter.push(&crc32fast::hash(&value).to_be_bytes(), &value) {
                self.chunks.push(self.store.put_chunk(rows).await?);
            }
        }
        Ok(())
    }

    async fn finish(mut self) -> Result<Vec<String>, BackupError> {
        if let Some(rows) = self.cutter.finish() {
            self.chunks.push(self.store.put_chunk(rows).await?);
        }
        Ok(self.chunks)
    }
}

/// The rows of a chunk.
pub(crate) async fn read(place: &Place, chunk: &str) -> Result<Vec<App>, BackupError> {
    let (rows, mut apps) = (read_chunk(place, chunk).await?, Vec::<App>::new());
    for row in rows_of(&rows) {
        apps.push(serde_json::from_slice(row.map_err(damaged)?.1).map_err(|error| damaged(error.to_string()))?);
    }
    apps.retain(|app| place.app.as_ref().is_none_or(|only| *only == app.app));
    Ok(apps)
}

/// Adds revocations and suspensions to their apps.
fn merged(apps: Vec<App>, entries: Vec<App>) -> Vec<App> {
    let mut apps: BTreeMap<String, App> = apps.into_iter().map(|app| (app.app.clone(), app)).collect();
    for entry in entries {
        let app = apps.entry(entry.app).or_insert_with_key(|name| App::named(name));
        app.revocations.extend(entry.revocations);
        app.suspensions.extend(entry.suspensions);
    }
    apps.into_values().collect()
}

/// The revocations and suspensions in a chunk of [`Manifest::access`], by app.
///
/// # Errors
/// See [`BackupError`].
pub async fn read_access(place: &Place, chunk: &str) -> Result<Vec<App>, BackupError> {
    Ok(merged(Vec::new(), read(place, chunk).await?))
}

/// Backs up the pages of revocations and suspensions. It reads none if they are as in `base`.
pub(crate) async fn back_up_access<S: Leaders>(
    store: Store<'_>,
    (cluster, source): (&S, &AccessSource),
    base: &Manifest,
    manifest: &mut Manifest,
) -> Result<(), BackupError> {
    if source.version == base.access_version && base.access.iter().all(|chunk| store.known.contains(chunk)) {
        (manifest.access, manifest.access_version) = (base.access.clone(), source.version.clone());
        return Ok(());
    }
    let (mut writer, mut entries, mut is_inline, mut after) = (Writer::new(store), Vec::new(), true, Bytes::new());
    loop {
        let (page, next) = cluster.access(&source.broker, after).await?;
        entries.extend(page);
        is_inline &= entries.len() <= INLINE_ENTRIES;
        if !is_inline {
            writer.extend(&std::mem::take(&mut entries)).await?;
        }
        if next.is_empty() {
            break;
        }
        after = next;
    }
    if is_inline {
        manifest.apps = merged(std::mem::take(&mut manifest.apps), entries);
    } else {
        (manifest.access, manifest.access_version) = (writer.finish().await?, source.version.clone());
    }
    Ok(())
}

/// Removes entries from [`Manifest::access`], and returns whether there were any. `done` has the results for earlier backups.
pub(crate) async fn remove_access(
    store: Store<'_>,
    manifest: &mut Manifest,
    is_removed: &(dyn Fn(&App) -> bool + Sync),
    done: &mut HashMap<String, Vec<String>>,
) -> Result<bool, BackupError> {
    let old = std::mem::take(&mut manifest.access);
    for chunk in &old {
        if !done.contains_key(chunk) {
            let (mut entries, mut new) = (read(store.place, chunk).await?, vec![chunk.clone()]);
            if entries.iter().any(is_removed) {
                entries.retain(|entry| !is_removed(entry));
                let mut writer = Writer::new(store);
                writer.extend(&entries).await?;
                new = writer.finish().await?;
            }
            done.insert(chunk.clone(), new);
        }
        manifest.access.extend_from_slice(&done[chunk]);
    }
    let is_changed = manifest.access != old;
    if is_changed {
        manifest.access_version = Hex::default();
    }
    Ok(is_changed)
}

/// Completes the apps of a manifest that has only their names.
pub(crate) async fn load(place: &Place, manifest: &mut Manifest) -> Result<(), BackupError> {
    if !manifest.settings.is_empty() {
        manifest.apps.clear();
    }
    for chunk in &manifest.settings {
        manifest.apps.extend(read(place, chunk).await?);
    }
    Ok(())
}

/// Stores the apps in chunks if they are too large for the manifest.
pub(crate) async fn store(store: Store<'_>, manifest: &mut Manifest) -> Result<(), BackupError> {
    let fits = manifest.apps.iter().try_fold(INLINE_BYTES, |room, app| room.checked_sub(json(app).len())).is_some();
    let mut writer = Writer::new(store);
    if !fits {
        writer.extend(&manifest.apps).await?;
    }
    manifest.settings = writer.finish().await?;
    Ok(())
}

/// Writes a manifest without what [`store`] has put into chunks.
pub(crate) async fn put_manifest(place: &Place, manifest: &mut Manifest) -> Result<Path, BackupError> {
    manifest.set_format();
    if manifest.settings.is_empty() {
        return place.put_manifest(manifest).await;
    }
    let names = manifest.apps.iter().map(|app| App::named(&app.app)).collect();
    let apps = std::mem::replace(&mut manifest.apps, names);
    let written = place.put_manifest(manifest).await;
    manifest.apps = apps;
    written
}
