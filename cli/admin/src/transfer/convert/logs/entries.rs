//! Splits a text file into entries: a line with a time, and the lines that continue its message. Colour codes and
//! carriage returns at line ends are removed; all other bytes of a message stay.

use std::{borrow::Cow, collections::VecDeque, io, sync::Arc};

use jiff::civil::Date;
use stentor_demo::{
    parse::{self, Found},
    time,
};
use stentor_proto::record::MAX_BODY_BYTES;

use super::whatsapp::{self, Shape};
use crate::transfer::{
    convert::moment::{self, Written},
    source::{Lines, Mark, Source},
    warnings::{Caveat, Warnings},
};

/// Lines that are searched for WhatsApp's format.
const PROBE_LINES: usize = 200;
const NO_BREAK_SPACES: [&[u8]; 2] = ["\u{a0}".as_bytes(), "\u{202f}".as_bytes()];

#[derive(Debug)]
pub(super) struct Entry {
    pub(super) line: u64,
    pub(super) written: Written,
    pub(super) content: Content,
}

#[derive(Debug)]
pub(super) enum Content {
    Said(Said),
    System,
    /// A day begins.
    Day(Date),
    Unreadable,
}

#[derive(Debug, Default)]
pub(super) struct Said {
    pub(super) name: String,
    pub(super) text: Vec<u8>,
    pub(super) is_action: bool,
    /// The format lets a message continue on the next lines.
    pub(super) may_continue: bool,
    /// WhatsApp wrote the text, under the name of a person or of the group.
    pub(super) is_notice: bool,
    pub(super) is_attachment: bool,
}

pub(super) struct Entries {
    lines: Lines,
    /// Lines that were read ahead, with their numbers.
    ahead: VecDeque<(u64, Vec<u8>)>,
    /// The form of the times, if WhatsApp wrote the file.
    whatsapp: Option<Shape>,
    is_first: bool,
}

impl Entries {
    pub(super) fn new(file: &Arc<Source>) -> io::Result<Self> {
        let (mut lines, mut probe) = (Lines::new(file, Mark::default()), whatsapp::Probe::default());
        for _ in 0..PROBE_LINES {
            let Some(line) = lines.next()? else { break };
            probe.add(&without_colours(&line.text));
        }
        let lines = Lines::new(file, Mark::default());
        Ok(Self { lines, ahead: VecDeque::new(), whatsapp: probe.shape(), is_first: true })
    }

    pub(super) fn next(&mut self, warnings: &mut Warnings) -> io::Result<Option<Entry>> {
        let (line, first) = loop {
            match self.next_line(warnings)? {
                Some((_, text)) if text.trim_ascii().is_empty() => {}
                Some(first) => break first,
                None => return Ok(None),
            }
        };
        let (written, mut content) = match self.whatsapp {
            Some(shape) => whatsapp::parse(&first, shape).unwrap_or((Written::default(), Content::Unreadable)),
            None => log_line(&first),
        };
        let is_first = std::mem::take(&mut self.is_first);
        match &mut content {
            // The note about encryption, which iOS puts under the name of the contact.
            Content::Said(said) if said.is_notice && is_first => content = Content::System,
            Content::Said(said) if said.may_continue => self.continue_text(&first, &mut said.text, warnings)?,
            _ => {}
        }
        Ok(Some(Entry { line, written, content }))
    }

    fn continue_text(&mut self, first: &[u8], text: &mut Vec<u8>, warnings: &mut Warnings) -> io::Result<()> {
        let was_dated = time::after_time(&with_plain_spaces(first)).is_some_and(|(_, is_dated)| is_dated);
        // Blank lines belong to the message only if more text follows.
        let mut pending = Vec::new();
        while let Some((number, line)) = self.next_line(warnings)? {
            if self.ends_message(first, was_dated, &line) {
                self.ahead.push_front((number, line));
                break;
            }
            if time::time_of(&line).is_some() || whatsapp::resembles_start(&line) {
                warnings.line = number;
                warnings.add(Caveat::Changed, "a line with a time in another form continues the message before it");
            }
            if pending.len() <= MAX_BODY_BYTES {
                pending.extend(b"\n".iter().chain(&line));
            }
            if !line.trim_ascii().is_empty() && text.len() <= MAX_BODY_BYTES {
                text.extend_from_slice(&pending[usize::from(text.is_empty())..]);
                pending.clear();
            }
        }
        Ok(())
    }

    /// Whether a line ends the message that began with `first`. People begin lines with times too, but in other forms.
    fn ends_message(&self, first: &[u8], was_dated: bool, line: &[u8]) -> bool {
        if let Some(shape) = self.whatsapp {
            return whatsapp::parse(line, shape).is_some();
        }
        let line = with_plain_spaces(line);
        let Some((rest, is_dated)) = time::after_time(&line) else { return moment::day(&line).is_some() };
        let is_bracketed = |line: &[u8]| matches!(line.first(), Some(b'[' | b'('));
        is_bracketed(&line) || rest.starts_with(b"<") || !is_bracketed(first) && (is_dated || !was_dated)
    }

    /// A carriage return within a line ends it, if another entry follows.
    fn next_line(&mut self, warnings: &mut Warnings) -> io::Result<Option<(u64, Vec<u8>)>> {
        if self.ahead.is_empty()
            && let Some(line) = self.lines.next()?
        {
            let text = without_colours(&line.text);
            if text.len() < line.text.len() {
                warnings.line = line.number;
                warnings.add(Caveat::Changed, "colour and formatting codes are removed from a line");
            }
            let end = text.iter().rposition(|&byte| byte != b'\r').map_or(0, |last| last + 1);
            for piece in text[..end].split(|&byte| byte == b'\r') {
                let is_entry = || match self.whatsapp {
                    Some(shape) => whatsapp::parse(piece, shape).is_some(),
                    None => !matches!(log_line(piece).1, Content::Unreadable),
                };
                match self.ahead.back_mut() {
                    Some((_, before)) if !is_entry() => before.extend(b"\r".iter().chain(piece)),
                    _ => self.ahead.push_back((line.number, piece.to_vec())),
                }
            }
        }
        Ok(self.ahead.pop_front())
    }
}

/// Parses a line of a log in which no-break spaces may stand for the separators.
fn log_line(line: &[u8]) -> (Written, Content) {
    let plain = with_plain_spaces(line);
    let written = time::time_of(&plain).map(moment::read).unwrap_or_default();
    let content = match (moment::day(&plain), parse::classify(&plain)) {
        (Some(day), _) => Content::Day(day),
        (_, None) => Content::Unreadable,
        (_, Some(Found::System)) => Content::System,
        (_, Some(Found::Said(said))) => {
            let start = (said.text.len()..plain.len()).fold(0, |at, _| at + no_break_space(&line[at..]).unwrap_or(1));
            let (name, text) = (String::from_utf8_lossy(said.name).into_owned(), line[start..].to_vec());
            Content::Said(Said { name, text, is_action: said.action, may_continue: said.goes_on, ..Said::default() })
        }
    };
    (written, content)
}

/// The length of the no-break space that a text begins with.
fn no_break_space(text: &[u8]) -> Option<usize> {
    NO_BREAK_SPACES.iter().find(|space| text.starts_with(space)).map(|space| space.len())
}

fn with_plain_spaces(line: &[u8]) -> Cow<'_, [u8]> {
    if line.is_ascii() {
        return line.into();
    }
    let (mut plain, mut rest) = (Vec::with_capacity(line.len()), line);
    while let Some(&byte) = rest.first() {
        let space = no_break_space(rest);
        plain.push(if space.is_some() { b' ' } else { byte });
        rest = &rest[space.unwrap_or(1)..];
    }
    plain.into()
}

/// Removes the colour and style codes of terminals and of IRC.
fn without_colours(line: &[u8]) -> Vec<u8> {
    let digits = |text: &[u8]| text.iter().take(2).take_while(|byte| byte.is_ascii_digit()).count();
    let (mut plain, mut rest) = (Vec::with_capacity(line.len()), line);
    while let Some(&byte) = rest.first() {
        let code = match rest {
            [0x1b, b'[', after @ ..] => {
                let parameters = after.iter().take_while(|byte| byte.is_ascii_digit() || b";:".contains(byte)).count();
                if matches!(after.get(parameters), Some(b'm' | b'K')) { parameters + 3 } else { 0 }
            }
            [0x03, after @ ..] => match (digits(after), &after[digits(after)..]) {
                (foreground @ 1.., [b',', background @ ..]) if digits(background) > 0 => {
                    2 + foreground + digits(background)
                }
                (foreground, _) => 1 + foreground,
            },
            [0x02 | 0x0f | 0x16 | 0x1d | 0x1f, ..] => 1,
            _ => 0,
        };
        plain.extend((code == 0).then_some(byte));
        rest = &rest[code.max(1)..];
    }
    plain
}
