//! Reads one app out of a backup.

use stentor_engine::key::{app_of, toward_app};
use stentor_raft_store::snapshot::{put_row, rows_of};

use crate::{
    files,
    manifest::{Manifest, Piece, Totals},
    place::{BackupError, Place},
    restore::read,
    run::{damaged, summary},
};

/// The rows of a chunk that belong to the app.
pub(crate) fn filter(rows: &[u8], app: &str) -> Result<Vec<u8>, String> {
    let mut kept = Vec::new();
    for row in rows_of(rows) {
        let (key, value) = row?;
        if app_of(key) == Some(app.as_bytes()) {
            put_row(key, value, &mut kept);
        }
    }
    Ok(kept)
}

/// The id of the newest backup that has the app's settings, a complete one if possible.
async fn newest(place: &Place, app: &str) -> Result<String, BackupError> {
    let mut partial = None;
    for (id, at) in place.manifests().await?.into_iter().rev() {
        let manifest = place.manifest_at(&at).await?;
        match manifest.has_app(app) {
            true if !manifest.is_partial() => return Ok(id),
            true => partial = partial.or(Some(id)),
            false => {}
        }
    }
    partial.ok_or_else(|| BackupError::Place(format!("no backup has the app `{app}`")))
}

/// One app's part of a backup, by default of the newest one that has the app. The returned place is read-only, and yields
/// only the app's rows. It reads all their chunks, so that damage cannot leave half an app in a living cluster.
///
/// # Errors
/// [`BackupError::Place`] if the backup does not have the app.
pub async fn one_app(place: &Place, id: Option<&str>, app: &str) -> Result<(Place, Manifest), BackupError> {
    let id = match id {
        Some(id) => id.to_owned(),
        None => newest(place, app).await?,
    };
    let place = place.only(app);
    let mut manifest = place.manifest(Some(&id)).await?;
    if !manifest.has_app(app) {
        return Err(BackupError::Place(format!("backup {id} does not have the app `{app}`")));
    }
    let mut pieces = Vec::new();
    let candidates = manifest.pieces_in(|first, end| toward_app(app, first).is_none_or(|next| next.as_slice() < end));
    for piece in candidates {
        let rows = read(&place, piece).await?;
        if !rows.is_empty() {
            let ((first, count), files) = (summary(&rows).map_err(damaged)?, files::count(&rows).map_err(damaged)?);
            pieces.push(Piece { bytes: rows.len() as u64, first, count, files, ..piece.clone() });
        }
    }
    manifest.apps.retain(|known| known.app == app);
    (manifest.totals, manifest.pieces, manifest.app) = (Totals::of(&pieces), pieces, Some(app.to_owned()));
    Ok((place, manifest))
}
