//! Finds the inputs of an import, recognises their formats, and turns each into the lines of an export.

use std::{
    fs,
    io::{self, Read},
    path::{Path, PathBuf},
    sync::{Arc, OnceLock},
};

use jiff::{Timestamp, civil::Date, tz::TimeZone};
use stentor_cli_core::failure::Failure;
use stentor_demo as demo;

use super::{
    archive::{self, Archive},
    args::ImportArgs,
    convert::{Converted, Person, UserMap, Writer, logs, telegram},
    file_entry::FOLDER_SUFFIX,
    line::Given,
    media::{Media, Root, Rules},
    source::{self, Lines, Mark, Source, invalid},
    survey::{given, is_blank},
    warnings::{Caveat, Warnings},
};

/// What no input has, if nothing is found.
pub(super) const EXPECTED: &str =
    "export of Stentor, Slack, Telegram or WhatsApp, nor lines of a chat log such as `[HH:MM] <name> text`";
/// The extensions of attachments that lie beside an unpacked chat.
const MEDIA: &str = "jpg jpeg png gif webp mp4 mov 3gp opus ogg m4a mp3 aac pdf vcf";
/// How much of a file is searched for the keys of a Telegram export.
const PROBE_BYTES: u64 = 64 * 1024;

/// A file, or a folder that is one export.
#[derive(Debug, Default)]
pub(super) struct Input {
    /// The id of its conversation, if it is a chat log. Empty for a stream.
    id: String,
    pub(super) path: PathBuf,
    /// What becomes of its files.
    pub(super) rules: Rules,
    /// The copy of a stream, which may be converted twice.
    spooled: OnceLock<fs::File>,
}

impl Input {
    fn open_file(&self) -> io::Result<fs::File> {
        if let Some(file) = self.spooled.get() {
            return file.try_clone();
        }
        let file = source::open_file(&self.path)?;
        if self.id.is_empty() { self.spooled.get_or_init(|| file).try_clone() } else { Ok(file) }
    }
}

/// An input as the lines of an export.
#[derive(Debug, Default)]
pub(super) struct Opened {
    pub(super) name: String,
    pub(super) files: Vec<Arc<Source>>,
    pub(super) warnings: Warnings,
    /// Each stands for at least one conversation that is not in the files.
    pub(super) errors: Vec<String>,
    /// Those who have an id in another product.
    pub(super) people: Vec<Person>,
    pub(super) converted: Vec<Converted>,
}

/// The inputs at a path.
pub(super) fn find(path: &Path, warnings: &mut Warnings) -> Result<Vec<Input>, Failure> {
    let is_stream = path.as_os_str() == "-" || fs::metadata(path).is_ok_and(|it| !it.is_dir() && !it.is_file());
    let is_list =
        |name: &&str| Source::open(&path.join(name)).and_then(|list| list.first_byte()).ok() == Some(Some(b'['));
    if is_stream || path.is_dir() && SLACK_LISTS.iter().any(is_list) {
        return Ok(vec![Input { path: path.to_owned(), ..Input::default() }]);
    }
    for entry in fs::read_dir(path).into_iter().flatten().flatten().filter(|entry| entry.path().is_dir()) {
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_telegram = telegram::FOLDERS.contains(&name.as_str()) && path.join("result.json").exists();
        let reason = if is_telegram || name.ends_with(FOLDER_SUFFIX) { Caveat::Attachment } else { Caveat::LeftOut };
        warnings.add(reason, &format!("the subfolder {name} is left out"));
    }
    let mut inputs: Vec<_> =
        demo::files(path)?.into_iter().map(|(id, path)| Input { id, path, ..Input::default() }).collect();
    let is_media =
        |file: &Path| file.extension().is_some_and(|it| MEDIA.split(' ').any(|known| it.eq_ignore_ascii_case(known)));
    for _ in inputs.extract_if(.., |input| path.is_dir() && is_media(&input.path)) {
        warnings.add(Caveat::Attachment, "a picture, a recording or a document is left out");
    }
    Ok(inputs)
}

/// Whether this is the file with the messages in an archive of Telegram or WhatsApp. The others are attachments.
fn is_chat(path: &str) -> bool {
    let name = file_name(path);
    matches!(name, "result.json" | "_chat.txt") || name.contains("WhatsApp") && name.ends_with(".txt")
}

/// Opens an input, and converts it if it is of another product.
pub(super) fn open(input: &Input, args: &ImportArgs, users: &UserMap) -> Result<Opened, Failure> {
    let path = &input.path;
    let unreadable = |error: io::Error| Failure::misuse(format_args!("cannot read {}: {error}", path.display()));
    let file = if path.is_dir() { None } else { Some(input.open_file().map_err(unreadable)?) };
    let name = source::name_of(path);
    let modified = fs::metadata(path).and_then(|file| file.modified()).ok().and_then(|at| at.try_into().ok());
    let modified = TimeZone::system().to_datetime(modified.unwrap_or_else(Timestamp::now)).date();
    let writer = Writer::new(users, &args.id_prefix).map_err(Failure::failed)?;
    let mut reader = Reader { input, args, modified, writer, root: Root::None, exports: Vec::new() };
    let read = match file {
        None => {
            reader.finds_files_in(Root::Folder(path.clone()));
            Archive::of_folder(path).and_then(|folder| reader.archive(&folder))
        }
        Some(file) if archive::is_zip(&file).map_err(unreadable)? => {
            Archive::of_zip(file).map(Arc::new).and_then(|zip| {
                reader.finds_files_in(Root::Archive(zip.clone()));
                reader.archive(&zip)
            })
        }
        Some(file) => match open_text(&name, file, args.allow_incomplete) {
            Ok(file) => {
                if input.id.is_empty() && format(&file).map_err(unreadable)? == Format::Text {
                    return Err(Failure::misuse(format_args!(
                        "{name} is no export; the conversation of a chat log has its file's name, so give the file itself"
                    )));
                }
                let folder = fs::canonicalize(path).ok().and_then(|path| Some(path.parent()?.to_owned()));
                reader.finds_files_in(folder.filter(|_| !input.id.is_empty()).map_or(Root::None, Root::Folder));
                reader.file(file, &input.id)
            }
            Err(error) if !matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof) => {
                return Err(unreadable(error));
            }
            Err(error) if input.id.is_empty() || archive::is_text(&name) || !super::source::is_binary(path) => {
                Err(error)
            }
            // A folder may have a file such as `.DS_Store` beside its conversations.
            Err(error) => {
                reader.writer.warnings.add_general(Caveat::LeftOut, &format!("left out, {error}"));
                Ok(())
            }
        },
    };
    let Reader { writer, exports, .. } = reader;
    match read.and_then(|()| writer.close(&name, exports)) {
        Ok(opened) => Ok(opened),
        Err(error) => {
            Ok(Opened { name, errors: vec![format!("{error}; nothing of it is imported")], ..Opened::default() })
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
enum Format {
    Lines,
    Telegram,
    Text,
}

/// Only an export may end inside a character, since only there the missing end is noticed and reported.
fn open_text(name: &str, file: fs::File, allow_incomplete: bool) -> io::Result<Arc<Source>> {
    match Source::of(name.to_owned(), file.try_clone()?) {
        Err(error) if allow_incomplete && error.kind() == io::ErrorKind::UnexpectedEof => {
            let truncated = Source::of_truncated(name.to_owned(), file, true)?;
            if format(&truncated)? == Format::Lines { Ok(truncated) } else { Err(error) }
        }
        opened => opened,
    }
}

fn format(file: &Arc<Source>) -> io::Result<Format> {
    if file.first_byte()? != Some(b'{') {
        return Ok(Format::Text);
    }
    let mut lines = Lines::new(file, Mark::default());
    while let Some(line) = lines.next()? {
        if matches!(given(&line), Ok(Given::Head(_) | Given::Conversation(Ok(_)))) {
            return Ok(Format::Lines);
        } else if !is_blank(&line) {
            break;
        }
    }
    let mut start = Vec::new();
    file.reader().take(PROBE_BYTES).read_to_end(&mut start)?;
    start.retain(|byte| !byte.is_ascii_whitespace());
    let start = String::from_utf8_lossy(&start);
    Ok(if telegram::MARKS.iter().any(|mark| start.contains(mark)) { Format::Telegram } else { Format::Lines })
}

struct Reader<'a> {
    input: &'a Input,
    args: &'a ImportArgs,
    modified: Date,
    writer: Writer<'a>,
    root: Root,
    /// Files that need no conversion.
    exports: Vec<Arc<Source>>,
}

/// Slack's lists of public channels, private channels, direct messages and group messages.
pub(super) const SLACK_LISTS: [&str; 4] = ["channels.json", "groups.json", "dms.json", "mpims.json"];

pub(super) fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

fn is_slack(archive: &Archive) -> bool {
    archive.names("").any(|name| SLACK_LISTS.contains(&file_name(name)))
}

impl Reader<'_> {
    fn finds_files_in(&mut self, root: Root) {
        self.writer.media = Some(Media::new(root.clone(), None, self.input.rules.clone()));
        self.root = root;
    }

    fn archive(&mut self, archive: &Archive) -> io::Result<()> {
        // A message then warns of its own file.
        let takes_files = self.input.rules.salt.is_some();
        if is_slack(archive) {
            #[cfg(feature = "extensions")]
            self.slack(archive)?;
            #[cfg(not(feature = "extensions"))]
            return Err(io::Error::other("an export of Slack needs a binary with the feature `extensions`"));
        } else {
            let has_chat = archive.names("").any(is_chat);
            for name in archive.names("") {
                name.clone_into(&mut self.writer.warnings.part);
                if has_chat && !is_chat(name) || name.contains(&format!("{FOLDER_SUFFIX}/")) {
                    if !takes_files {
                        self.writer.warnings.add_general(Caveat::Attachment, "an attached file is left out");
                    }
                    continue;
                }
                let id = Path::new(name).file_stem().unwrap_or_default().to_string_lossy();
                let read = archive.open(name).and_then(|file| self.file(file, &id));
                read.map_err(|error| invalid(format!("{name}: {error}")))?;
            }
        }
        self.writer.warnings.part.clear();
        if archive.other_files > 0 && !takes_files {
            let message = format!("files that are neither JSON nor text are left out: {}", archive.other_files);
            self.writer.warnings.add_general(Caveat::Attachment, &message);
        }
        Ok(())
    }

    #[cfg(feature = "extensions")]
    fn slack(&mut self, archive: &Archive) -> io::Result<()> {
        use super::convert::slack;
        let mut uploads = slack::uploads(archive.paths());
        let beside = fs::canonicalize(&self.input.path).ok().and_then(|path| Some(path.parent()?.to_owned()));
        if let Some(beside) = beside.filter(|folder| uploads.is_empty() && folder.join(slack::UPLOADS).is_dir()) {
            let folder = Archive::of_folder(&beside.join(slack::UPLOADS))?;
            uploads = slack::uploads(folder.paths().map(|path| format!("{}/{path}", slack::UPLOADS)));
            self.finds_files_in(Root::Folder(beside));
        }
        slack::convert(archive, &uploads, self.args.private, &mut self.writer)
    }

    fn file(&mut self, file: Arc<Source>, id: &str) -> io::Result<()> {
        match format(&file)? {
            Format::Telegram => telegram::convert(&file, &mut self.writer),
            Format::Text => {
                let id = if id == "_chat" { self.container_name()? } else { id.to_owned() };
                logs::convert(&file, (&id, self.modified), self.args.date_order, &mut self.writer)
            }
            Format::Lines => {
                if self.args.user_map.is_some() || !self.args.id_prefix.is_empty() {
                    return Err(invalid("--user-map and --id-prefix do not apply to Stentor's own format"));
                }
                let prefix = Some(self.writer.folder().to_owned());
                file.media.get_or_init(|| Media::new(self.root.clone(), prefix, self.input.rules.clone()));
                self.exports.push(file);
                Ok(())
            }
        }
    }

    /// WhatsApp on iOS calls every chat `_chat.txt`. The archive, or the folder that it was unpacked to, has the name.
    fn container_name(&self) -> io::Result<String> {
        match self.input.id.as_str() {
            "" => Err(invalid("the conversation has its archive's name, so give the file itself")),
            "_chat" => {
                let path = fs::canonicalize(&self.input.path)?;
                Ok(path.parent().and_then(Path::file_name).map_or("_chat".into(), |name| name.to_string_lossy().into()))
            }
            archive => Ok(archive.to_owned()),
        }
    }
}
