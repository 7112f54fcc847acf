//! Parses chat logs in UTF-8: `[HH:MM] <name> text`, `[HH:MM]  * name action`, `=== system line`, and variants
//! such as `name: text` or a tab after the name. Message bytes are sliced from the file.

use serde::Serialize;
pub use stentor_api::clean_user;
use stentor_proto::{Bytes, ids::UserId};

use super::time::{after_one, after_time};

/// Lines of one file that are named as unreadable.
const UNREAD_NAMED: usize = 10;
/// What stands before the name of who may do more than others.
const RANKS: &[u8] = b"@+%&~";
/// What system lines begin with, without or behind a time.
const SYSTEM: [&[u8]; 6] = [b"===", b"***", b"---", b"-!-", b"--", b"<--"];
/// What programs say about somebody in the form of an action.
const SYSTEM_ACTIONS: [&[u8]; 6] =
    [b"has joined", b"has left", b"has quit", b"is now known as", b"sets mode", b"was kicked by"];

/// What somebody said or did.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Line {
    /// The speaker.
    pub user: UserId,
    /// An action (` * name waves`) rather than a message.
    pub action: bool,
    /// The bytes after the one separator; never empty.
    pub text: Bytes,
}

/// Lines that are not sent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Skipped {
    /// Messages and actions without a single byte of text.
    pub empty: u64,
    /// Of the program and not of a person.
    pub system: u64,
    /// Neither: not in a form that is known.
    #[serde(skip_serializing_if = "is_zero")]
    pub unreadable: u64,
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde calls it so")]
fn is_zero(n: &u64) -> bool {
    *n == 0
}

impl std::ops::AddAssign for Skipped {
    fn add_assign(&mut self, other: Self) {
        self.empty += other.empty;
        self.system += other.system;
        self.unreadable += other.unreadable;
    }
}

/// A line that cannot be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unread {
    /// Its number in the file, from 1.
    pub number: usize,
    /// Why, in words.
    pub problem: String,
}

/// A file's lines in their order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Transcript {
    /// What is sent.
    pub lines: Vec<Line>,
    /// What is not.
    pub skipped: Skipped,
    /// The first unreadable ones.
    pub unread: Vec<Unread>,
}

impl Transcript {
    fn unreadable(&mut self, number: usize, problem: String) {
        self.skipped.unreadable += 1;
        if self.unread.len() < UNREAD_NAMED {
            self.unread.push(Unread { number, problem });
        }
    }
}

/// What a line is.
#[derive(Debug)]
pub enum Found<'l> {
    /// A message or an action.
    Said(Said<'l>),
    /// A line of the program.
    System,
}

/// Something that somebody said, whose text ends with the line.
#[derive(Debug)]
pub struct Said<'l> {
    /// The speaker.
    pub name: &'l [u8],
    /// An action rather than a message.
    pub action: bool,
    /// The rest of the line.
    pub text: &'l [u8],
    /// In a chat's export a message may go on in the lines that follow, which have no time.
    pub goes_on: bool,
}

/// Cuts a file into lines; each text shares the file's memory.
pub fn parse(file: &Bytes) -> Transcript {
    let mut transcript = Transcript::default();
    // Where the last text begins, if further lines may belong to it.
    let (mut next, mut open) = (0, None);
    for (at, line) in file.split(|&b| b == b'\n').enumerate() {
        let begin = next;
        next += line.len() + 1;
        let line = line.strip_suffix(b"\r").unwrap_or(line);
        let end = begin + line.len();
        if line.is_empty() {
            continue;
        }
        let timed = after_time(line);
        if let (None, Some(from), Some(last)) = (timed, open, transcript.lines.last_mut()) {
            last.text = file.slice(from..end);
            continue;
        }
        open = None;
        match classify(line) {
            None => transcript.unreadable(at + 1, "in no form that is known, such as `[HH:MM] <name> text`".into()),
            Some(Found::System) => transcript.skipped.system += 1,
            Some(Found::Said(Said { text: [], .. })) => transcript.skipped.empty += 1,
            Some(Found::Said(said)) => match UserId::new(clean_user(&String::from_utf8_lossy(said.name))) {
                Ok(user) => {
                    let from = end - said.text.len();
                    open = said.goes_on.then_some(from);
                    transcript.lines.push(Line { user, action: said.action, text: file.slice(from..end) });
                }
                Err(bad) => {
                    transcript.unreadable(at + 1, format!("the name {:?}: {bad}", String::from_utf8_lossy(said.name)))
                }
            },
        }
    }
    transcript
}

/// Parses one line without its end. `None`: it has no known form.
pub fn classify(line: &[u8]) -> Option<Found<'_>> {
    match after_time(line) {
        Some((rest, dated)) => found(rest, dated),
        None => is_system(line).then_some(Found::System),
    }
}

fn is_system(text: &[u8]) -> bool {
    SYSTEM.iter().any(|mark| text.starts_with(mark))
}

/// What stands behind a time.
fn found(rest: &[u8], dated: bool) -> Option<Found<'_>> {
    if is_system(rest) {
        return Some(Found::System);
    }
    let said = |name, action, text, goes_on| Some(Found::Said(Said { name, action, text, goes_on }));
    if let Some(rest) = rest.strip_prefix(b"<") {
        let (name, rest) = cut(rest, b">")?;
        return said(without_rank(name), false, text(rest)?, false).filter(|_| !name.is_empty());
    }
    if let Some(action) = rest.strip_prefix(b" ").unwrap_or(rest).strip_prefix(b"*").and_then(after_one) {
        let end = action.iter().position(|b| b" \t".contains(b)).unwrap_or(action.len());
        let (name, text) = (&action[..end], text(&action[end..])?);
        // Who writes two spaces before an action writes nothing else so.
        if !rest.starts_with(b" * ") && is_of_program(name, text) {
            return Some(Found::System);
        }
        return said(name, true, text, false).filter(|_| !name.is_empty());
    }
    match (cut(rest, b"\t"), cut(rest, b": ").or_else(|| Some((rest.strip_suffix(b":")?, &[][..])))) {
        (Some((name, text)), _) if !name.is_empty() && !name.contains(&b' ') => {
            said(without_rank(name), false, text, false)
        }
        (_, Some((name, text))) if !name.is_empty() => said(name, false, text, true),
        // An export says so that somebody has come or gone.
        _ => dated.then_some(Found::System),
    }
}

/// `* Joins: ann`, `* ann (ann@host) has joined #c`, `* ann has quit`.
fn is_of_program(name: &[u8], text: &[u8]) -> bool {
    let has_host = text.starts_with(b"(") && text.contains(&b'@');
    name.ends_with(b":") || has_host || SYSTEM_ACTIONS.iter().any(|words| text.starts_with(words))
}

/// What stands before a mark, and behind it.
fn cut<'l>(text: &'l [u8], mark: &[u8]) -> Option<(&'l [u8], &'l [u8])> {
    let at = text.windows(mark.len()).position(|window| window == mark)?;
    Some((&text[..at], &text[at + mark.len()..]))
}

/// One separator stands between a name and its text; a line that ends with the name has an empty text.
fn text(rest: &[u8]) -> Option<&[u8]> {
    if rest.is_empty() { Some(rest) } else { after_one(rest) }
}

/// A name without the mark of who may do more than others; a telephone number keeps its plus.
fn without_rank(name: &[u8]) -> &[u8] {
    match name {
        [rank, rest @ ..] if RANKS.contains(rank) && !rest.first().is_none_or(u8::is_ascii_digit) => rest,
        _ => name,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn one(line: &'static [u8]) -> Transcript {
        parse(&Bytes::from_static(line))
    }

    fn line(name: &str, action: bool, text: &'static [u8]) -> Line {
        Line { user: UserId::new(name).unwrap(), action, text: Bytes::from_static(text) }
    }

    #[test]
    fn messages_and_actions_keep_their_bytes() {
        let file = b"[12:18] <|trey|> usual  :)\n[12:19]  * ann waves\n[12:20] <bob>  two spaces \n";
        let expected =
            [line("|trey|", false, b"usual  :)"), line("ann", true, b"waves"), line("bob", false, b" two spaces ")];
        assert_eq!(one(file).lines, expected);
        assert_eq!(one(b"[09:59] <ann> tea \x15\x1e").lines, [line("ann", false, b"tea \x15\x1e")]);
        assert_eq!(one("[09:59] <René> hi".as_bytes()).lines, [line("René", false, b"hi")]);
    }

    #[test]
    fn empty_is_zero_bytes_after_the_one_separating_space() {
        for text in [&b"[12:15] <opteron>"[..], b"[12:15] <opteron> ", b"[07:09]  * homejoe", b"[07:09]  * homejoe "] {
            let transcript = parse(&Bytes::from_static(text));
            assert_eq!((transcript.lines.len(), transcript.skipped.empty), (0, 1), "{}", text.escape_ascii());
        }
        assert_eq!(one(b"[12:15] <opteron>  ").lines, [line("opteron", false, b" ")]);
    }

    #[test]
    fn system_lines_and_others_are_counted_apart() {
        let transcript =
            one(b"=== ann [~ann@host] has joined\nhello\n\n[12:00] <a/b> y\n[12:00] <> y\n[12:00] <ann>x\n\n");
        assert_eq!(transcript.skipped, Skipped { empty: 0, system: 1, unreadable: 4 });
        assert!(transcript.lines.is_empty());
        assert_eq!(transcript.unread.iter().map(|unread| unread.number).collect::<Vec<_>>(), [2, 4, 5, 6]);
        assert!(transcript.unread[1].problem.contains("\"a/b\": user id has a slash"), "{:?}", transcript.unread);
        let many = parse(&"hello\n".repeat(99).into());
        assert_eq!((many.skipped.unreadable, many.unread.len()), (99, UNREAD_NAMED));
    }

    #[test]
    fn logs_of_other_programs_say_the_same() {
        let (hi, waves) = (line("ann", false, b"hi"), line("ann", true, b"waves"));
        for log in [
            &b"[12:34:56] <ann> hi\n[12:34:57] * ann waves\n[12:34:58] *** Joins: bob (b@host)\n"[..],
            b"--- Log opened Mon Jan 02\r\n12:34 <@ann> hi\r\n12:34  * ann waves\r\n",
            b"12:34 < ann> hi\n12:34  * ann waves\n12:35 -!- bob [b@host] has joined #c\n",
            b"2006-01-02 12:34:56\t@ann\thi\n2006-01-02 12:34:57\t *\tann waves\n2006-01-02 12:34:58\t-->\tbob has joined\n",
            b"Jan 02 12:34:56 <ann>\thi\nJan 02 12:34:57 *\tann waves\nJan 02 12:34:58 *\tbob has joined\n",
            b"[12:34] <ann> hi\n[12:34] * ann waves\n[12:34] * bob (b@host) has joined #c\n",
        ] {
            let transcript = one(log);
            let counts = (transcript.skipped.system, transcript.skipped.unreadable);
            assert_eq!((&transcript.lines[..], counts), (&[hi.clone(), waves.clone()][..], (1, 0)), "{}", log.escape_ascii());
        }
    }

    #[test]
    fn exports_of_chats_are_read_with_messages_of_several_lines() {
        let marked = "02/01/06, 12:34 - Messages are encrypted.\r\n02/01/06, 12:35 - Ann Lee: one\r\ntwo\r\n\r\n--- three\r\n\
                      02/01/06, 12:36 - \u{202a}+49\u{a0}170 1\u{202c}: so: what\r\n";
        let transcript = parse(&marked.into());
        let expected = [line("Ann Lee", false, b"one\r\ntwo\r\n\r\n--- three"), line("+49 170 1", false, b"so: what")];
        assert_eq!(transcript.lines, expected);
        assert_eq!(transcript.skipped, Skipped { system: 1, ..Skipped::default() });
    }

    #[test]
    fn the_bundled_sample_reads_without_a_rest() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/sample");
        let read = |name| parse(&std::fs::read(format!("{folder}/{name}")).unwrap().into());
        let counts = |t: Transcript| (t.lines.len(), t.skipped.empty, t.skipped.system, t.skipped.unreadable);
        assert_eq!(counts(read("2005-06-27_12.txt")), (1017, 1, 232, 0));
        assert_eq!(counts(read("2008-07-14_18.txt")), (1467, 0, 33, 0));
        assert_eq!(counts(read("2016-12-19_20.txt")), (1184, 2, 64, 0));
    }
}
