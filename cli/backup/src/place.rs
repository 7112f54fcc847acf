//! The location of backups: a folder or an object store bucket. A partial object is not taken for a whole one.

use std::{collections::HashMap, sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::{ObjectStore, ObjectStoreExt, RetryConfig, path::Path};
use stentor_files::Location;
use thiserror::Error;

use crate::{
    encryption::{self, Key},
    manifest::Manifest,
};

const BACKUPS: &str = "backups";
const CHUNKS: &str = "chunks";
const NOTES: &str = "notes";
pub(crate) const FILE_COPIES: &str = "file-copies";
/// For one request about a file.
const FILE_TIMEOUT: Duration = Duration::from_secs(120);
/// Manifests that are read at a time.
const MANIFESTS_AT_ONCE: usize = 8;

/// Why a backup could not be made, read or restored.
#[derive(Debug, Error)]
pub enum BackupError {
    /// The place is none.
    #[error("{0}")]
    Place(String),
    /// The store does not do what it is asked.
    #[error("{object}: {why}")]
    Store {
        /// Which object.
        object: String,
        /// In the store's words.
        why: String,
    },
    /// An object is not what was written.
    #[error("{object}: {what}")]
    Damaged {
        /// Which object.
        object: String,
        /// What is wrong with it.
        what: String,
    },
    /// The cluster does not do what it is asked.
    #[error("{0}")]
    Cluster(String),
}

/// A folder or a bucket with backups.
#[derive(Debug, Clone)]
pub struct Place {
    store: Arc<dyn ObjectStore>,
    prefix: Path,
    pub(crate) key: Option<Arc<Key>>,
    pub(crate) is_dry_run: bool,
    /// Chunks yield only the rows of this app.
    pub(crate) app: Option<String>,
    /// The copies of files.
    pub(crate) copies: stentor_files::Store,
    /// Up to this many chunks, every backup lists them.
    pub(crate) few_chunks: usize,
}

impl Place {
    /// A path, or a URL: `file:///backups`, `s3://bucket/prefix`, `gs://…`, `az://…`. Credentials come from the variables that
    /// the stores' own tools use.
    ///
    /// # Errors
    /// [`BackupError::Place`].
    pub fn open(at: &str) -> Result<Self, BackupError> {
        let location = Location::open(at, std::env::vars(), RetryConfig::default());
        let Location { objects: store, prefix, .. } =
            location.map_err(|error| BackupError::Place(error.to_string()))?;
        let copies = stentor_files::Store::open(at).map_err(|error| BackupError::Place(error.to_string()))?;
        let copies = copies.within(FILE_COPIES).with_timeout(FILE_TIMEOUT);
        Ok(Self {
            store,
            prefix,
            key: None,
            is_dry_run: false,
            app: None,
            copies,
            few_chunks: crate::listing::FEW_CHUNKS,
        })
    }

    /// False for a folder in which no backup has ever copied a file.
    pub(crate) fn may_have_copies(&self) -> bool {
        self.copies.local_folder().is_none_or(|folder| folder.exists())
    }

    /// The same place with the key that encrypts new backups and decrypts existing ones.
    #[must_use]
    pub fn with_key(self, key: Option<Key>) -> Self {
        Self { key: key.map(Arc::new), ..self }
    }

    /// The same place, in which nothing is written or deleted if `is_dry_run` is set.
    #[must_use]
    pub fn dry_run(self, is_dry_run: bool) -> Self {
        Self { is_dry_run, ..self }
    }

    /// The same place for reading one app.
    pub(crate) fn only(&self, app: &str) -> Self {
        Self { app: Some(app.to_owned()), is_dry_run: true, ..self.clone() }
    }

    /// The place that rewrites a backup as it is: encrypted or not.
    pub(crate) fn like(&self, manifest: &Manifest) -> Self {
        Self { key: self.key.clone().filter(|_| manifest.encrypted), ..self.clone() }
    }

    fn path(&self, parts: &[&str]) -> Path {
        parts.iter().fold(self.prefix.clone(), |path, part| path.join(*part))
    }

    /// Where a chunk lies: few files in many folders, for stores that are folders.
    pub(crate) fn chunk(&self, name: &str) -> Path {
        self.path(&[CHUNKS, name.get(..2).unwrap_or_default(), name])
    }

    /// The path of a note that one command leaves for later ones.
    pub(crate) fn note(&self, name: &str) -> Path {
        self.path(&[NOTES, name])
    }

    pub(crate) async fn exists(&self, at: &Path) -> Result<bool, BackupError> {
        match self.store.head(at).await {
            Ok(_) => Ok(true),
            Err(object_store::Error::NotFound { .. }) => Ok(false),
            Err(error) => Err(refused(at, &error)),
        }
    }

    pub(crate) async fn put(&self, at: &Path, bytes: Bytes) -> Result<(), BackupError> {
        if self.is_dry_run {
            return Ok(());
        }
        self.store.put(at, bytes.into()).await.map(drop).map_err(|error| refused(at, &error))
    }

    pub(crate) async fn get(&self, at: &Path) -> Result<Bytes, BackupError> {
        let found = self.store.get(at).await.map_err(|error| match error {
            object_store::Error::NotFound { .. } => {
                BackupError::Damaged { object: at.to_string(), what: "it is missing".into() }
            }
            error => refused(at, &error),
        })?;
        found.bytes().await.map_err(|error| refused(at, &error))
    }

    pub(crate) async fn delete(&self, at: &Path) -> Result<(), BackupError> {
        if self.is_dry_run {
            return Ok(());
        }
        match self.store.delete(at).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(refused(at, &error)),
        }
    }

    /// The ids and paths of all manifests, the oldest first. One that is written anew has its path beside the old one for a
    /// moment.
    pub(crate) async fn manifests(&self) -> Result<Vec<(String, Path)>, BackupError> {
        let folder = self.path(&[BACKUPS]);
        let all: Vec<_> =
            self.store.list(Some(&folder)).try_collect().await.map_err(|error| refused(&folder, &error))?;
        let named = all.into_iter().filter_map(|found| {
            let (id, _) = found.location.filename()?.strip_suffix(".json")?.rsplit_once('-')?;
            Some((id.to_owned(), found.location.clone()))
        });
        let mut named: Vec<_> = named.collect();
        named.sort();
        Ok(named)
    }

    /// Writes a manifest, whose name has a part of its hash.
    pub(crate) async fn put_manifest(&self, manifest: &Manifest) -> Result<Path, BackupError> {
        let mut text = manifest.to_json();
        if let Some(key) = &self.key {
            let failed = |error| BackupError::Cluster(format!("cannot encrypt: {error}"));
            text = key.encrypt(&manifest.id, &text).map_err(failed)?;
        }
        let at = self.path(&[BACKUPS, &format!("{}-{}.json", manifest.id, Manifest::mark(&text))]);
        self.put(&at, text.into()).await?;
        Ok(at)
    }

    /// Reads a manifest: a backup by its id, or else the newest complete one, or else the newest.
    ///
    /// # Errors
    /// [`BackupError::Place`] when there is none or the key does not fit it, [`BackupError::Damaged`] when it is not what
    /// was written.
    pub async fn any_manifest(&self, id: Option<&str>) -> Result<Manifest, BackupError> {
        let mut all = self.manifests().await?;
        all.retain(|(known, _)| id.is_none_or(|id| id == known));
        let mut chosen = None;
        for (_, at) in all.iter().rev() {
            let manifest = self.manifest_at(at).await?;
            if !manifest.is_partial() {
                chosen = Some(manifest);
                break;
            }
            chosen.get_or_insert(manifest);
        }
        let missing = || id.map_or("there is no backup".into(), |id| format!("there is no backup {id}"));
        chosen.ok_or_else(|| BackupError::Place(missing()))
    }

    /// As [`Self::any_manifest`], but with a key only an encrypted one: anybody who can write to the store can plant another.
    /// It also reads the settings that lie in chunks.
    ///
    /// # Errors
    /// The same, and [`BackupError::Place`] for a backup that is not encrypted.
    pub async fn manifest(&self, id: Option<&str>) -> Result<Manifest, BackupError> {
        let mut manifest = self.any_manifest(id).await?;
        if self.key.is_some() && !manifest.encrypted {
            let id = &manifest.id;
            return Err(BackupError::Place(format!(
                "backup {id} is not encrypted: to trust it, give no encryption key"
            )));
        }
        crate::settings::load(self, &mut manifest).await?;
        Ok(manifest)
    }

    pub(crate) async fn manifest_at(&self, at: &Path) -> Result<Manifest, BackupError> {
        let damaged = |what: String| BackupError::Damaged { object: at.to_string(), what };
        let text = self.get(at).await?;
        let (id, mark) =
            at.filename().and_then(|name| name.strip_suffix(".json")?.rsplit_once('-')).unwrap_or_default();
        if mark != Manifest::mark(&text) {
            return Err(damaged("its bytes are not those that were written".into()));
        }
        if !encryption::is_encrypted(&text) {
            return Manifest::from_json(&text).map_err(damaged);
        }
        let Some(key) = &self.key else {
            let hint = "name the key's file by --encryption-key or STENTOR_BACKUP_KEY_FILE";
            return Err(BackupError::Place(format!("backup {id} is encrypted: {hint}")));
        };
        if !key.fits(&text) {
            return Err(BackupError::Place(format!("backup {id} is encrypted with another key")));
        }
        let mut manifest = key.decrypt(id, &text).and_then(|text| Manifest::from_json(&text)).map_err(damaged)?;
        manifest.encrypted = true;
        Ok(manifest)
    }

    /// All backups without their lists of chunks, the oldest first; one that cannot be read is an error of its own.
    ///
    /// # Errors
    /// [`BackupError::Store`] when the place cannot be listed.
    pub async fn all(&self) -> Result<Vec<Result<Manifest, BackupError>>, BackupError> {
        let read = |(_, at): (String, Path)| async move {
            let mut manifest = self.manifest_at(&at).await?;
            (manifest.pieces, manifest.cursors) = (Vec::new(), Vec::new());
            Ok(manifest)
        };
        Ok(stream::iter(self.manifests().await?).map(read).buffered(MANIFESTS_AT_ONCE).collect().await)
    }

    /// The paths and ages of all chunks, by name.
    pub(crate) async fn chunks(&self) -> Result<HashMap<String, (Path, Duration)>, BackupError> {
        let folder = self.path(&[CHUNKS]);
        let found: Vec<_> =
            self.store.list(Some(&folder)).try_collect().await.map_err(|error| refused(&folder, &error))?;
        let now = std::time::SystemTime::now();
        let named = found.into_iter().filter_map(|chunk| {
            let age = now.duration_since(chunk.last_modified.into()).unwrap_or_default();
            Some((chunk.location.filename()?.to_owned(), (chunk.location, age)))
        });
        Ok(named.collect())
    }
}

fn refused(at: &Path, error: &object_store::Error) -> BackupError {
    BackupError::Store { object: at.to_string(), why: error.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn places_that_are_none_are_named() {
        for at in ["ftp://host/x", "s3://", "https://example.org/x", "memory:///x"] {
            let Err(BackupError::Place(told)) = Place::open(at) else { panic!("{at} is a place") };
            assert!(told.starts_with(at), "{told}");
        }
    }
}
