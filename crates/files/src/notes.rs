//! Small objects beside the files: named notes, and the queue of files that the sweeper must visit again. An entry of the
//! queue is the empty object `sweep-queue/<time>-<conversation's folder>-<id>`, so it names no app or conversation.

use std::time::SystemTime;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream::BoxStream};
use object_store::{ObjectMeta, ObjectStore, PutMode, PutPayload, path::Path};

use crate::{FileName, Store, StoreError, name::is_hex, store::OWNER};

const QUEUE: &str = "sweep-queue";

/// An entry of the sweeper's queue.
pub(crate) struct Queued {
    pub(crate) path: Path,
    pub(crate) written: SystemTime,
    /// Since when the file is unused; 0 after [`Store::schedule_check`].
    pub(crate) unused_ms: u64,
    group: String,
    id: String,
}

impl Queued {
    fn parse(object: &ObjectMeta) -> Option<Self> {
        let (time, rest) = object.location.filename()?.split_once('-')?;
        let (group, id) = rest.split_once('-').filter(|(group, id)| is_hex(group, 32) && is_hex(id, 32))?;
        let (path, written) = (object.location.clone(), object.last_modified.into());
        Some(Self { path, written, unused_ms: time.parse().ok()?, group: group.into(), id: id.into() })
    }
}

impl Store {
    /// Reads the object `name` at the top of the store, if it exists.
    ///
    /// # Errors
    /// [`StoreError::Unavailable`].
    pub async fn note(&self, name: &str) -> Result<Option<Bytes>, StoreError> {
        self.get_optional(&self.at.prefix.clone().join(name)).await
    }

    /// Replaces that object, or removes it.
    ///
    /// # Errors
    /// [`StoreError::Unavailable`].
    pub async fn set_note(&self, name: &str, content: Option<Vec<u8>>) -> Result<(), StoreError> {
        let path = self.at.prefix.clone().join(name);
        match content {
            Some(content) => self.put(&path, content.into(), PutMode::Overwrite).await,
            None => self.delete(&path).await,
        }
    }

    /// Makes the sweeper visit a file. Call it before storing a file whose row is written later, and so perhaps never.
    ///
    /// # Errors
    /// [`StoreError::Unavailable`].
    pub async fn schedule_check(&self, file: &FileName) -> Result<(), StoreError> {
        self.enqueue(file, 0).await
    }

    pub(crate) async fn enqueue(&self, file: &FileName, unused_ms: u64) -> Result<(), StoreError> {
        let path = self.at.prefix.clone().join(QUEUE).join(format!("{unused_ms}-{}-{}", file.group(), file.id()));
        self.put(&path, PutPayload::new(), PutMode::Overwrite).await
    }

    pub(crate) fn queue(&self) -> BoxStream<'static, Result<Queued, StoreError>> {
        let objects = self.at.objects.list(Some(&self.at.prefix.clone().join(QUEUE)));
        let entries = objects.try_filter_map(|object| std::future::ready(Ok(Queued::parse(&object))));
        entries.map_err(|error| StoreError::Unavailable(error.to_string())).boxed()
    }

    /// The file of an entry, unless it is gone.
    pub(crate) async fn queued_file(&self, Queued { group, id, .. }: &Queued) -> Result<Option<FileName>, StoreError> {
        let path = self.at.prefix.clone().join(&group[..2]).join(group.as_str()).join(id.as_str()).join(OWNER);
        Ok(self.get_optional(&path).await?.and_then(|owner| FileName::from_owner(&owner, id)))
    }

    async fn get_optional(&self, path: &Path) -> Result<Option<Bytes>, StoreError> {
        match self.get(path).await {
            Err(StoreError::Damaged(_)) => Ok(None),
            found => found.map(Some),
        }
    }
}
