//! Describes the files of messages for people and as JSON, and turns a sender's file name into a safe local one.

use std::{collections::HashMap, path::Path};

use serde::Serialize;
use stentor_client::{
    Client, ConversationId, Event, Item,
    files::{Attachment, File, FileKind, TransferError},
};

use crate::{event_line::short, failure::Failure};

/// The longest local name. Most file systems allow 255 bytes, and a number may be added.
const NAME_BYTES: usize = 200;
const EXTENSION_BYTES: usize = 16;

/// The descriptions of files, by id. Events carry only ids and kinds.
#[derive(Debug, Default)]
pub struct Descriptions(HashMap<String, File>);

impl FromIterator<File> for Descriptions {
    fn from_iter<I: IntoIterator<Item = File>>(files: I) -> Self {
        Self(files.into_iter().map(|file| (file.id.clone(), file)).collect())
    }
}

impl Descriptions {
    /// Asks for these files. If that fails, they are shown without names.
    pub async fn fetch(client: &Client, conversation: &ConversationId, ids: &[String]) -> Self {
        if ids.is_empty() {
            return Self::default();
        }
        Box::pin(client.files(conversation, ids)).await.unwrap_or_default().into_iter().collect()
    }

    /// Asks for the files of a page.
    pub async fn of_items(client: &Client, conversation: &ConversationId, items: &[Item]) -> Self {
        let mut ids = Vec::new();
        for item in items {
            if let Item::Event(event) = item {
                ids.extend_from_slice(&event.extras().files);
            }
        }
        Self::fetch(client, conversation, &ids).await
    }

    /// The JSON form of an event's files.
    pub(crate) fn lines<'a>(&'a self, event: &'a Event) -> Vec<FileLine<'a>> {
        let line = |file: &'a Attachment| match self.0.get(&file.id) {
            Some(described) => FileLine::of(described),
            None => FileLine {
                id: &file.id,
                kind: kind_name(file.kind),
                width: file.width,
                height: file.height,
                ..FileLine::default()
            },
        };
        event.files().iter().map(line).collect()
    }

    /// An event's files in words, such as `[picture: cup.jpg, 1.2 MB]`. The caller escapes the result for display.
    pub fn words(&self, event: &Event) -> String {
        let words = |file: &Attachment| match self.0.get(&file.id) {
            Some(described) => format!("[{}: {}, {}]", kind_name(file.kind), described.name, size(described.size)),
            None => format!("[{}]", kind_name(file.kind)),
        };
        event.files().iter().map(words).collect::<Vec<_>>().join(" ")
    }
}

/// A file as JSON.
#[derive(Debug, Default, Serialize)]
pub struct FileLine<'a> {
    id: &'a str,
    kind: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    content_type: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    size: Option<u64>,
    #[serde(skip_serializing_if = "is_default")]
    width: u32,
    #[serde(skip_serializing_if = "is_default")]
    height: u32,
    #[serde(skip_serializing_if = "is_default")]
    duration_ms: u64,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl<'a> FileLine<'a> {
    /// All that is known of a file, without its addresses, which are credentials.
    pub fn of(file: &'a File) -> Self {
        Self {
            id: &file.id,
            kind: kind_name(file.kind()),
            name: Some(&file.name),
            content_type: Some(&file.content_type),
            size: Some(crate::event_line::json_number(file.size)),
            width: file.width,
            height: file.height,
            duration_ms: crate::event_line::json_number(file.duration_ms),
        }
    }
}

/// `file`, `picture`, `voice`…
pub fn kind_name(kind: FileKind) -> String {
    if kind == FileKind::Unspecified { "file".into() } else { short(kind.as_str_name(), "FILE_KIND_") }
}

/// Parses the name of a kind.
pub fn kind_from_name(name: &str) -> Result<FileKind, String> {
    let known = FileKind::from_str_name(&format!("FILE_KIND_{}", name.to_ascii_uppercase()));
    let kind = if name == "file" { Some(FileKind::Unspecified) } else { known };
    kind.ok_or_else(|| "the kinds of files are file, picture, video, audio, voice and sticker".into())
}

/// The media type that a file's name suggests.
pub fn media_type(name: &str) -> &'static str {
    mime_guess::from_path(Path::new(name)).first_raw().unwrap_or("application/octet-stream")
}

/// Bytes for people.
pub fn size(bytes: u64) -> String {
    let units = ["bytes", "kB", "MB", "GB"];
    let (mut amount, mut unit) = (bytes as f64, 0);
    while amount >= 1_000.0 && unit + 1 < units.len() {
        (amount, unit) = (amount / 1_000.0, unit + 1);
    }
    if unit == 0 { format!("{bytes} bytes") } else { format!("{amount:.1} {}", units[unit]) }
}

/// A sender's file name as one path component that is neither hidden nor an option, and has no invisible characters.
pub fn safe_name(name: &str) -> String {
    let is_unsafe = |c: char| {
        let mut shown = String::new();
        stentor_proto::text::push_harmless(&mut shown, c);
        !shown.starts_with(c) || "<>:\"|?*".contains(c)
    };
    let last = name.rsplit(['/', '\\']).next().unwrap_or_default().replace(is_unsafe, "_");
    let name = last.trim_start_matches(['.', '-', '~', ' ']).trim_end_matches(['.', ' ']);
    let (stem, extension) = split_extension(name);
    let cut = (0..=stem.len().min(NAME_BYTES - extension.len())).rfind(|&at| stem.is_char_boundary(at));
    let stem = &stem[..cut.unwrap_or_default()];
    if stem.is_empty() { "file".into() } else { format!("{stem}{extension}") }
}

/// A name's stem, and its extension with the dot.
pub fn split_extension(name: &str) -> (&str, &str) {
    let dot = name.rfind('.').filter(|dot| name.len() - dot <= EXTENSION_BYTES);
    name.split_at(dot.unwrap_or(name.len()))
}

/// The failure of a transfer of this local file.
pub fn failure(path: &Path, error: TransferError) -> Failure {
    match error {
        TransferError::Refused(refusal) => {
            let message = format!("{}: {}", path.display(), refusal.message);
            Failure::Refused(stentor_proto::v1::Refusal { message, ..refusal.into() })
        }
        TransferError::Io(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Failure::ReaderGone,
        other => Failure::failed(format_args!("{}: {other}", path.display())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_senders_name_chooses_no_path() {
        for (name, safe) in [
            ("报告 2.pdf", "报告 2.pdf"),
            ("../../.ssh/authorized_keys", "authorized_keys"),
            ("C:\\Users\\x\\a.txt", "a.txt"),
            (".bashrc", "bashrc"),
            ("-rf", "rf"),
            ("..", "file"),
            ("a/", "file"),
            ("", "file"),
            ("a\0\n\x1b[2J\u{202e}gpj.exe", "a___[2J_gpj.exe"),
        ] {
            assert_eq!(safe_name(name), safe);
        }
        let long = safe_name(&format!("{}.jpeg", "字".repeat(100)));
        assert!(long.len() <= NAME_BYTES && long.ends_with("字.jpeg"), "{long}");
    }

    #[test]
    fn kinds_have_names() {
        for name in ["file", "picture", "video", "audio", "voice", "sticker"] {
            assert_eq!(kind_from_name(name).map(kind_name).as_deref(), Ok(name));
        }
        assert!(kind_from_name("photo").is_err());
    }
}
