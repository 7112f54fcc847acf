//! The files of a zip archive or a folder, by name. A zip entry is unpacked into an unnamed temporary file, so its name
//! never becomes a path.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, Read},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::Arc,
};

use flate2::read::DeflateDecoder;
use rawzip::{CompressionMethod, FileReader, RECOMMENDED_BUFFER_SIZE, ZipArchive, ZipArchiveEntryWayfinder};
use unicode_normalization::UnicodeNormalization;

use super::source::{Source, invalid, spooled};

/// An archive may unpack to this multiple of its size, plus the allowance. Deflate reaches about 1,000.
const MAX_EXPANSION: u64 = 100;
const ALLOWANCE_BYTES: u64 = 64 * 1024 * 1024;
/// Bounds the memory of the list of files.
const MAX_NAME_BYTES: usize = 256 * 1024 * 1024;
/// Slack's deepest path is `teams/WORKSPACE/CHANNEL/attachments/FILE`.
const MAX_DEPTH: usize = 5;

enum Location {
    Path(PathBuf),
    Entry { at: ZipArchiveEntryWayfinder, method: CompressionMethod, bytes: u64, is_encrypted: bool },
}

/// The JSON and text files of an archive. Names have `/` between their parts, and are in NFC.
#[derive(Default)]
pub(super) struct Archive {
    zip: Option<ZipArchive<FileReader>>,
    files: BTreeMap<String, Location>,
    /// All other files, which messages may name.
    media: BTreeMap<String, Location>,
    name_bytes: usize,
    /// Files of other types, such as pictures.
    pub(super) other_files: u64,
}

/// Whether a file's name says that it has JSON or text.
pub(super) fn is_text(name: &str) -> bool {
    let extension = name.rsplit('.').next().unwrap_or_default();
    ["json", "jsonl", "txt", "log"].iter().any(|known| extension.eq_ignore_ascii_case(known))
}

pub(super) fn is_zip(file: &File) -> io::Result<bool> {
    let mut magic = [0; 4];
    file.read_at(&mut magic, 0)?;
    Ok(matches!(&magic, b"PK\x03\x04" | b"PK\x05\x06"))
}

fn damaged(error: impl std::fmt::Display) -> io::Error {
    invalid(format!("the zip archive is truncated or damaged: {error}"))
}

impl Archive {
    pub(super) fn of_zip(file: File) -> io::Result<Self> {
        let limit = file.metadata()?.len().saturating_mul(MAX_EXPANSION).saturating_add(ALLOWANCE_BYTES);
        let mut buffer = vec![0; RECOMMENDED_BUFFER_SIZE];
        let zip = ZipArchive::from_file(file, &mut buffer).map_err(damaged)?;
        let (mut archive, mut unpacked) = (Self::default(), 0_u64);
        let mut entries = zip.entries(&mut buffer);
        while let Some(entry) = entries.next_entry().map_err(damaged)? {
            let (bytes, is_encrypted) = (entry.uncompressed_size_hint(), entry.flags().is_encrypted());
            let location =
                Location::Entry { at: entry.wayfinder(), method: entry.compression_method(), bytes, is_encrypted };
            // Slack writes UTF-8 without setting the flag for it.
            let name = String::from_utf8_lossy(entry.file_path().as_bytes()).replace('\\', "/");
            if !entry.is_dir() && archive.add(&name, location)? {
                unpacked = unpacked.saturating_add(bytes);
            }
        }
        if unpacked > limit {
            return Err(invalid(format!(
                "the zip archive unpacks to {unpacked} bytes, more than {MAX_EXPANSION} times its size; if you trust \
                 it, unpack it and import the folder"
            )));
        }
        let size = |location: &Location| if let Location::Entry { bytes, .. } = location { *bytes } else { 0 };
        if archive.media.values().map(size).fold(0, u64::saturating_add) > limit {
            archive.media.clear();
        }
        Ok(Self { zip: Some(zip), ..archive })
    }

    pub(super) fn of_folder(folder: &Path) -> io::Result<Self> {
        let (mut archive, mut pending) = (Self::default(), vec![(folder.to_owned(), String::new(), 1)]);
        while let Some((folder, prefix, depth)) = pending.pop() {
            for entry in fs::read_dir(folder)? {
                let entry = entry?;
                let (path, name) = (entry.path(), format!("{prefix}{}", entry.file_name().to_string_lossy()));
                if path.is_file() {
                    archive.add(&name, Location::Path(path))?;
                } else if path.is_dir() && depth < MAX_DEPTH {
                    pending.push((path, name + "/", depth + 1));
                } else {
                    archive.other_files += 1;
                }
            }
        }
        Ok(archive)
    }

    /// Returns whether the file may be read later.
    fn add(&mut self, name: &str, location: Location) -> io::Result<bool> {
        let name = name.trim_start_matches("./");
        // Metadata that macOS adds.
        if name.split('/').any(|part| part == "__MACOSX" || part == ".DS_Store" || part.starts_with("._")) {
            return Ok(false);
        }
        if !is_text(name) {
            self.other_files += 1;
            if self.name_bytes < MAX_NAME_BYTES / 2 {
                self.name_bytes += name.len() + size_of::<(String, Location)>();
                self.media.insert(name.nfc().collect(), location);
            }
            return Ok(false);
        }
        self.name_bytes += name.len() + size_of::<(String, Location)>();
        if self.name_bytes > MAX_NAME_BYTES {
            return Err(invalid("the archive has too many files; export a shorter period"));
        }
        match self.files.insert(name.nfc().collect(), location) {
            Some(_) => Err(invalid(format!("the archive has two files named {name}"))),
            None => Ok(true),
        }
    }

    /// The names that begin with `prefix`, in order.
    pub(super) fn names(&self, prefix: &str) -> impl Iterator<Item = &str> {
        let prefix: String = prefix.nfc().collect();
        let from = self.files.range(prefix.clone()..).map(|(name, _)| name.as_str());
        from.take_while(move |name| name.starts_with(&prefix))
    }

    /// The names of the files of all types. Those of a folder are spelled as on disk, which may not be NFC.
    #[cfg(feature = "extensions")]
    pub(super) fn paths(&self) -> impl Iterator<Item = String> {
        self.files.iter().chain(&self.media).map(|(name, location)| match location {
            Location::Path(path) => {
                let outer = path.iter().count().saturating_sub(name.split('/').count());
                path.iter().skip(outer).collect::<PathBuf>().to_string_lossy().into_owned()
            }
            Location::Entry { .. } => name.clone(),
        })
    }

    pub(super) fn open(&self, name: &str) -> io::Result<Arc<Source>> {
        Source::of(name.to_owned(), self.open_file(name)?)
    }

    /// The bytes of a file of any type.
    pub(super) fn open_file(&self, name: &str) -> io::Result<File> {
        let name: String = name.nfc().collect();
        let file = match (self.files.get(&name).or_else(|| self.media.get(&name)), &self.zip) {
            (Some(Location::Path(path)), _) => File::open(path)?,
            (Some(Location::Entry { is_encrypted: true, .. }), _) => {
                return Err(invalid("it is encrypted; unpack the archive and import the folder"));
            }
            (Some(&Location::Entry { at, method, bytes, .. }), Some(zip)) => {
                let entry = zip.get_entry(at).map_err(damaged)?;
                let content: Box<dyn Read> = match method {
                    CompressionMethod::STORE => Box::new(entry.reader()),
                    CompressionMethod::DEFLATE => Box::new(DeflateDecoder::new(entry.reader())),
                    _ => return Err(invalid(format!("it is compressed with {method}; unpack the archive first"))),
                };
                // An entry that is longer than it declares fails the verification after one more byte.
                spooled(entry.verifying_reader(content.take(bytes.saturating_add(1))))?
            }
            _ => return Err(io::ErrorKind::NotFound.into()),
        };
        Ok(file)
    }
}
