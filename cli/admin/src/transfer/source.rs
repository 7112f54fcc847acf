//! A text file that can be read line by line several times. Only one line is in memory, however long it is.

use std::{
    fs::File,
    io::{self, BufRead, BufReader, BufWriter, Read, Seek, Write},
    os::unix::fs::FileExt,
    path::Path,
    sync::{Arc, OnceLock},
};

use stentor_cli_core::text_file;

use super::{convert::Orphans, media::Media};

/// No line of an export is longer: the longest body, with every character written by its number.
const LINE_BYTES: u64 = 8 * 1024 * 1024;
const BUFFER_BYTES: usize = 64 * 1024;

/// A file, and what people call it.
#[derive(Debug)]
pub(super) struct Source {
    pub(super) name: String,
    file: File,
    /// The files that its lines name.
    pub(super) media: OnceLock<Arc<Media>>,
    /// Set if it was converted from another product's export.
    pub(super) orphans: OnceLock<Orphans>,
}

/// An error in the content of an input.
pub(super) fn invalid(why: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why.into())
}

/// What messages call a path.
pub(super) fn name_of(path: &Path) -> String {
    if path.as_os_str() == "-" { "the standard input".into() } else { path.display().to_string() }
}

/// Opens a file. What can be read only once is copied to a temporary file.
pub(super) fn open_file(path: &Path) -> io::Result<File> {
    if path.as_os_str() == "-" {
        return spooled(io::stdin().lock());
    }
    let file = File::open(path)?;
    if file.metadata()?.is_file() { Ok(file) } else { spooled(file) }
}

impl Source {
    pub(super) fn open(path: &Path) -> io::Result<Arc<Self>> {
        Self::of(name_of(path), open_file(path)?)
    }

    /// A file with a byte order mark, or with carriage returns as line ends, is rewritten to a temporary one. Any other is
    /// read in place, since an export can be larger than `TMPDIR`.
    pub(super) fn of(name: String, file: File) -> io::Result<Arc<Self>> {
        Self::of_truncated(name, file, false)
    }

    /// With `may_be_truncated`, a file that ends inside a character has the text before that.
    pub(super) fn of_truncated(name: String, mut file: File, may_be_truncated: bool) -> io::Result<Arc<Self>> {
        file.rewind()?;
        let is_plain = match text_file::decode(&file, |_| Ok(())) {
            Err(error) if may_be_truncated && error.kind() == io::ErrorKind::UnexpectedEof => false,
            is_plain => is_plain?,
        };
        let file = if is_plain { file } else { decoded(file)? };
        let file = if ends_lines_with_cr(&file)? { with_line_feeds(file)? } else { file };
        Ok(Arc::new(Self { name, file, media: OnceLock::new(), orphans: OnceLock::new() }))
    }

    /// Reads it from the start.
    pub(super) fn reader(self: &Arc<Self>) -> Reader {
        BufReader::with_capacity(BUFFER_BYTES, At { source: self.clone(), at: 0 })
    }

    /// The first byte that is not white space.
    pub(super) fn first_byte(self: &Arc<Self>) -> io::Result<Option<u8>> {
        self.reader().bytes().find(|byte| !byte.as_ref().is_ok_and(u8::is_ascii_whitespace)).transpose()
    }
}

/// Whether the beginning of a file has more lone carriage returns than line feeds.
fn ends_lines_with_cr(file: &File) -> io::Result<bool> {
    let mut start = vec![0; BUFFER_BYTES];
    let read = file.read_at(&mut start, 0)?;
    let start = &start[..read];
    let lone = start.windows(2).filter(|pair| pair[0] == b'\r' && !matches!(pair[1], b'\r' | b'\n')).count();
    Ok(lone > start.iter().filter(|&&byte| byte == b'\n').count())
}

fn with_line_feeds(mut file: File) -> io::Result<File> {
    file.rewind()?;
    let (mut to, mut previous) = (BufWriter::new(tempfile::tempfile()?), 0);
    for byte in BufReader::new(file).bytes() {
        let byte = byte?;
        match (std::mem::replace(&mut previous, byte), byte) {
            (b'\r', b'\n') => {}
            (_, b'\r') => to.write_all(b"\n")?,
            _ => to.write_all(&[byte])?,
        }
    }
    to.into_inner().map_err(io::IntoInnerError::into_error)
}

pub(super) fn spooled(mut from: impl Read) -> io::Result<File> {
    let mut file = tempfile::tempfile()?;
    io::copy(&mut from, &mut file)?;
    Ok(file)
}

fn decoded(mut file: File) -> io::Result<File> {
    file.rewind()?;
    let mut to = tempfile::tempfile()?;
    match text_file::decode(file, |piece| to.write_all(piece.as_bytes())) {
        Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => Err(error),
        _ => Ok(to),
    }
}

/// Whether a file has a NUL byte near its start, and no byte order mark of UTF-16.
pub(super) fn is_binary(path: &Path) -> bool {
    let mut start = Vec::new();
    File::open(path).and_then(|file| file.take(BUFFER_BYTES as u64).read_to_end(&mut start)).is_ok()
        && start.contains(&0)
        && !matches!(start[..], [0xff, 0xfe, ..] | [0xfe, 0xff, ..])
}

/// A place between two lines.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Mark {
    at: u64,
    /// Lines before it.
    lines: u64,
}

/// A line without its end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Line {
    /// From 1.
    pub(super) number: u64,
    pub(super) text: Vec<u8>,
    /// It is longer than any may be, and what is here is its beginning.
    pub(super) is_cut: bool,
    /// Where it begins.
    pub(super) from: Mark,
}

pub(super) type Reader = BufReader<At>;

/// A reader that several can have of one file.
#[derive(Debug)]
pub(super) struct At {
    source: Arc<Source>,
    at: u64,
}

impl Read for At {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.source.file.read_at(buffer, self.at)?;
        self.at += read as u64;
        Ok(read)
    }
}

/// The lines of a file from some place on.
#[derive(Debug)]
pub(super) struct Lines {
    from: Reader,
    next: Mark,
    ahead: Option<Line>,
}

impl Lines {
    pub(super) fn new(source: &Arc<Source>, from: Mark) -> Self {
        let at = At { source: source.clone(), at: from.at };
        Self { from: BufReader::with_capacity(BUFFER_BYTES, at), next: from, ahead: None }
    }

    /// The files that the lines name.
    pub(super) fn media(&self) -> Option<Arc<Media>> {
        self.from.get_ref().source.media.get().cloned()
    }

    /// The next one.
    pub(super) fn next(&mut self) -> io::Result<Option<Line>> {
        if let Some(line) = self.ahead.take() {
            return Ok(Some(line));
        }
        let (from, mut text) = (self.next, Vec::new());
        let mut read = self.from.by_ref().take(LINE_BYTES).read_until(b'\n', &mut text)? as u64;
        if read == 0 {
            return Ok(None);
        }
        let is_cut = text.last() != Some(&b'\n') && read == LINE_BYTES;
        if is_cut {
            read += self.from.skip_until(b'\n')? as u64;
        } else if text.last() == Some(&b'\n') {
            text.pop();
        }
        self.next = Mark { at: from.at + read, lines: from.lines + 1 };
        Ok(Some(Line { number: self.next.lines, text, is_cut, from }))
    }

    /// Gives one back: it is the next one again.
    pub(super) fn put_back(&mut self, line: Line) {
        self.ahead = Some(line);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(bytes: &[u8]) -> Arc<Source> {
        Source::of("it".into(), spooled(bytes).unwrap()).unwrap()
    }

    fn texts(source: &Arc<Source>, from: Mark) -> Vec<Vec<u8>> {
        let mut lines = Lines::new(source, from);
        std::iter::from_fn(|| lines.next().unwrap()).map(|line| line.text).collect()
    }

    #[test]
    fn lines_can_be_read_again_from_any_of_them() {
        let source = source(b"\xef\xbb\xbfone\r\n\ntwo");
        let mut lines = Lines::new(&source, Mark::default());
        assert_eq!(lines.next().unwrap().unwrap().text, b"one\r");
        let second = lines.next().unwrap().unwrap();
        assert_eq!((second.number, &second.text[..]), (2, &b""[..]));
        lines.put_back(second.clone());
        assert_eq!(lines.next().unwrap(), Some(second.clone()));
        assert_eq!(texts(&source, second.from), [&b""[..], b"two"]);
        assert_eq!(Lines::new(&source, second.from).next().unwrap(), Some(second));
    }

    #[test]
    fn a_line_beyond_every_limit_is_cut_and_the_next_one_is_whole() {
        let long = [vec![b'x'; LINE_BYTES as usize + 10], b"\nnext\n".to_vec()].concat();
        let mut lines = Lines::new(&source(&long), Mark::default());
        let (first, second) = (lines.next().unwrap().unwrap(), lines.next().unwrap().unwrap());
        assert_eq!((first.is_cut, first.text.len()), (true, LINE_BYTES as usize));
        assert_eq!((second.number, &second.text[..], second.is_cut), (2, &b"next"[..], false));
        assert_eq!(lines.next().unwrap(), None);
    }

    #[test]
    fn utf_16_is_read_as_utf_8() {
        let text = "{\"a\": \"é👍\"}\r\n";
        let words = || [0xfeff].into_iter().chain(text.encode_utf16());
        let little: Vec<u8> = words().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = words().flat_map(u16::to_be_bytes).collect();
        for bytes in [&little, &big] {
            let source = source(bytes);
            assert_eq!(source.first_byte().unwrap(), Some(b'{'));
            assert_eq!(texts(&source, Mark::default()), [text.trim_end_matches('\n').as_bytes()]);
        }
        assert_eq!(source(b"\n[12:00] <ann> hi\n").first_byte().unwrap(), Some(b'['));
        assert_eq!(source(b"").first_byte().unwrap(), None);
    }

    #[test]
    fn carriage_returns_end_lines_where_they_outnumber_line_feeds() {
        assert_eq!(texts(&source(b"a\rb\r\rc\r\n"), Mark::default()), [&b"a"[..], b"b", b"", b"c"]);
        assert_eq!(texts(&source(b"a\rb\nc\n"), Mark::default()), [&b"a\rb"[..], b"c"]);
    }

    #[test]
    fn a_file_that_ends_inside_a_character_is_read_only_if_it_may_be_truncated() {
        let open =
            |is_allowed| Source::of_truncated("it".into(), spooled(&"tea\n茶".as_bytes()[..6]).unwrap(), is_allowed);
        assert!(open(false).is_err());
        assert_eq!(io::read_to_string(open(true).unwrap().reader()).unwrap(), "tea\n");
    }
}
