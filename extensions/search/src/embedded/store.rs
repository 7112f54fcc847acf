//! The index on disk: opening and verifying it, commits with the consumer's state, and merges. Everything here blocks.

use std::{
    collections::HashSet,
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use futures_util::FutureExt;
use stentor_proto::ids::AppId;
use tantivy::{
    Directory, FutureResult, Index, IndexSettings, IndexWriter, SegmentMeta, TantivyDocument, TantivyError,
    directory::{META_LOCK, error::OpenReadError},
    index::SegmentId,
    indexer::{IndexWriterOptions, NoMergePolicy, UserOperation},
};

use super::{
    batch,
    directory::{Folder, list},
    schema::{Prefixes, TOKENIZER, schema},
    snapshot::{Segment, Snapshot, corrupt, files},
    states::{Checkpoint, States},
};
use crate::{Change, IndexError};

const META: &str = "meta.json";
/// The writer starts another segment when it has used this much memory.
const WRITER_BYTES: usize = 48 * 1024 * 1024;

pub(super) struct Store {
    path: PathBuf,
    index: Index,
    checkpoint: Checkpoint,
    /// Exists only while the index is written to, since it has three threads.
    writer: Option<IndexWriter>,
    merge: Option<FutureResult<Option<SegmentMeta>>>,
    pub(super) snapshot: Arc<Snapshot>,
}

impl Store {
    /// Whether a folder has an index, or the remains of one.
    pub(super) fn exists(path: &Path) -> io::Result<bool> {
        Ok(path.try_exists()? && list(path)?.iter().any(|name| !name.starts_with('.')))
    }

    pub(super) fn create(path: &Path) -> tantivy::Result<()> {
        fs::create_dir_all(path)?;
        let settings = IndexSettings { docstore_compress_dedicated_thread: false, ..IndexSettings::default() };
        Index::create(Folder::open(path)?, schema(), settings).map(drop)
    }

    /// Also deletes what an interrupted commit or merge has left: it can hold removed words, and the name of the next file.
    pub(super) fn open(path: &Path, verify: bool) -> tantivy::Result<(Self, States)> {
        if !path.join(META).try_exists()? {
            return Err(corrupt("meta.json is missing"));
        }
        let index = Index::open(Folder::open(path)?)?;
        index.tokenizers().register(TOKENIZER, Prefixes);
        let meta = index.load_metas()?;
        let (checkpoint, states) = match &meta.payload {
            Some(payload) => Checkpoint::load(path, payload)?,
            None if meta.segments.is_empty() => (Checkpoint::default(), States::new()),
            None => return Err(corrupt("the last commit has no payload")),
        };
        if meta.schema != schema() {
            return Err(corrupt("the index has another schema"));
        }
        let mut store =
            Self { path: path.to_owned(), index, checkpoint, writer: None, merge: None, snapshot: Arc::default() };
        let live: HashSet<PathBuf> = meta.segments.iter().flat_map(files).collect();
        if verify {
            live.iter().try_for_each(|file| store.verify(file))?;
        }
        store.reload()?;
        for name in list(path)?
            .iter()
            .filter(|name| *name != META && **name != store.checkpoint.file && !live.contains(Path::new(name)))
        {
            fs::remove_file(path.join(name))?;
        }
        Ok((store, states))
    }

    fn verify(&self, file: &Path) -> tantivy::Result<()> {
        match self.index.directory().validate_checksum(file)? {
            true => Ok(()),
            false => Err(corrupt(&format!("{} has a wrong checksum", file.display()))),
        }
    }

    fn reload(&mut self) -> tantivy::Result<()> {
        // Keeps the end of a merge from deleting files meanwhile.
        let _lock = self.index.directory().acquire_lock(&META_LOCK)?;
        let mut segments = Vec::new();
        for meta in self.index.load_metas()?.segments {
            let sizes = files(&meta).into_iter().map(|file| fs::metadata(self.path.join(file)).map(|it| it.len()));
            segments.push(Segment::open(&self.index, meta, sizes.sum::<io::Result<u64>>()?)?);
        }
        self.snapshot = Arc::new(Snapshot { segments });
        Ok(())
    }

    fn writer(&mut self) -> tantivy::Result<&mut IndexWriter> {
        let writer = match self.writer.take() {
            Some(writer) => writer,
            None => {
                let options = IndexWriterOptions::builder().memory_budget_per_thread(WRITER_BYTES);
                let writer: IndexWriter = self.index.writer_with_options(options.num_merge_threads(1).build())?;
                writer.set_merge_policy(Box::new(NoMergePolicy));
                // A new writer's first operation has the stamp of the last commit. If it were a deletion, a merge would
                // take it for committed.
                writer.run(Vec::<UserOperation<TantivyDocument>>::new())?;
                writer
            }
        };
        Ok(self.writer.insert(writer))
    }

    pub(super) fn commit(&mut self, changes: &[(AppId, Change)], states: &States) -> tantivy::Result<()> {
        let committed = self.snapshot.clone();
        let previous = self.checkpoint.file.clone();
        let payload = self.checkpoint.payload(&self.path, states)?;
        let writer = self.writer()?;
        let applied = batch::apply(writer, &committed, changes);
        // If the writer's thread has failed, only this call tells why.
        let mut commit = writer.prepare_commit()?;
        applied?;
        commit.set_payload(&payload);
        commit.commit()?;
        if !previous.is_empty() && previous != self.checkpoint.file {
            fs::remove_file(self.path.join(previous))?;
        }
        self.reload()
    }

    pub(super) fn has_writer(&self) -> bool {
        self.writer.is_some()
    }

    pub(super) fn is_merging(&self) -> bool {
        self.merge.is_some()
    }

    /// Rewrites segments as one, in the background. Their checksums are verified, since the result gets new ones.
    pub(super) fn start_merge(&mut self, ids: &[SegmentId]) -> tantivy::Result<()> {
        let sources = self.snapshot.segments.iter().filter(|segment| ids.contains(&segment.reader.segment_id()));
        sources.flat_map(|segment| &segment.files).try_for_each(|file| self.verify(file))?;
        self.merge = Some(self.writer()?.merge(ids));
        Ok(())
    }

    /// Takes up the result of a merge that has ended.
    pub(super) fn poll_merge(&mut self) -> tantivy::Result<()> {
        let Some(result) = self.merge.as_mut().and_then(|merge| merge.now_or_never()) else { return Ok(()) };
        self.merge = None;
        drop(result?);
        self.reload()?;
        // The merge has tried this too, but ignores errors.
        self.writer()?.garbage_collect_files().wait().map(drop)
    }

    /// Stops the writer's threads and frees its memory.
    pub(super) fn close_writer(&mut self) {
        if let Some(writer) = self.writer.take() {
            // This waits for a running merge, which would otherwise go on writing into the folder.
            let _ = writer.wait_merging_threads();
        }
        self.merge = None;
    }
}

impl Drop for Store {
    fn drop(&mut self) {
        self.close_writer();
    }
}

/// Tells damage from conditions that pass, for an error while reading.
pub(super) fn classify(error: &TantivyError) -> IndexError {
    let io = match error {
        TantivyError::IoError(error) => Some(error),
        TantivyError::OpenReadError(OpenReadError::IoError { io_error, .. }) => Some(io_error),
        TantivyError::OpenDirectoryError(_) | TantivyError::OpenWriteError(_) | TantivyError::LockFailure(..) => {
            return IndexError::Unavailable(error.to_string());
        }
        _ => None,
    };
    // Decoders make their errors without the operating system.
    let passes = |error: &Arc<io::Error>| match error.kind() {
        io::ErrorKind::NotFound => false,
        io::ErrorKind::StorageFull | io::ErrorKind::TimedOut => true,
        _ => error.raw_os_error().is_some(),
    };
    if io.is_some_and(passes) {
        return IndexError::Unavailable(error.to_string());
    }
    IndexError::Damaged(error.to_string().chars().take(300).collect())
}
