//! Parses the first line of a message in WhatsApp's text export. The phone's system and region choose its form:
//! `25/12/2023, 21:14 - Ann: hi` on Android, `[25.12.23, 9:14:05 PM] Ann: hi` on iOS.

use stentor_proto::ids::MAX_USER_BYTES;

use super::entries::{Content, Said};
use crate::transfer::convert::moment::{self, Written};

const LEFT_TO_RIGHT: &str = "\u{200e}";
const RIGHT_TO_LEFT: &str = "\u{200f}";
/// No date and time are longer.
const STAMP_BYTES: usize = 96;
/// The zeros of ASCII, Arabic, Persian, Devanagari and Bengali digits.
const ZEROS: [char; 5] = ['0', '\u{660}', '\u{6f0}', '\u{966}', '\u{9e6}'];
/// Words between a date and its time. These lists are in lower case, without points and spaces.
const CONNECTORS: &str = "à às at um klo kl г ч u h น";
/// Words for the first and the second half of a day.
const MORNING: &str = "am vorm morgens vormittags öö πμ sa pg ص قبلازظهر 上午 凌晨 清晨 早上 午前 오전 \
                       damanhã damadrugada inthemorning";
const AFTERNOON: &str = "pm nachm mittags nachmittags abends ös μμ ch ptg م بعدازظهر 下午 中午 傍晚 晚上 午後 오후 \
                         datarde danoite intheafternoon intheevening";
/// Words for hours on both sides of midnight.
const NIGHT: &str = "nachts atnight";

/// What all message starts of one file have in common.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Shape {
    /// What ends the time: `]`, `-` or `:`.
    end: char,
    has_seconds: bool,
    is_time_first: bool,
}

/// Decides from the first lines of a file whether WhatsApp wrote it.
#[derive(Debug, Default)]
pub(super) struct Probe {
    shape: Option<Shape>,
    has_message: bool,
    is_other: bool,
}

impl Probe {
    pub(super) fn add(&mut self, line: &[u8]) {
        let start = start(line).filter(|(shape, ..)| self.shape.is_none_or(|first| first == *shape));
        let Some((shape, _, rest)) = start else {
            // A log that begins with times of its own form.
            self.is_other |= self.shape.is_none() && stentor_demo::time::time_of(line).is_some();
            return;
        };
        self.shape = Some(shape);
        self.is_other |= matches!(rest.trim_ascii_start(), [b'<', ..] | [b'*', b' ' | b'*', ..]);
        self.has_message |= speaker(rest).is_some();
    }

    pub(super) fn shape(&self) -> Option<Shape> {
        self.shape.filter(|_| self.has_message && !self.is_other)
    }
}

/// Parses a line that begins an entry of a file with this shape.
pub(super) fn parse(line: &[u8], shape: Shape) -> Option<(Written, Content)> {
    let (_, written, rest) = start(line).filter(|(found, ..)| *found == shape)?;
    let Some((name, text)) = speaker(rest) else { return Some((written, Content::System)) };
    // iOS puts a direction mark before text that no person wrote, and before the line of an attachment.
    let (is_marked, text) = (without_marks(text).len() < text.len(), without_marks(text));
    let shown = String::from_utf8_lossy(text);
    let is_attachment = is_marked && without_marks(line).len() < line.len() || is_attachment(shown.trim_end());
    let is_notice = is_marked && !is_attachment && shape.end == ']';
    let said = Said { name, text: text.to_vec(), may_continue: true, is_notice, is_attachment, is_action: false };
    Some((written, Content::Said(said)))
}

/// Whether a line begins with a date and a time, in a form that is not the file's or has unknown words.
pub(super) fn resembles_start(line: &[u8]) -> bool {
    split(line).is_some_and(|(_, stamp, _)| (5..=6).contains(&Tokens::of(stamp).numbers.len()))
}

/// `<Media omitted>` or `IMG-20231225-WA0001.jpg (file attached)`, in any language.
fn is_attachment(text: &str) -> bool {
    let is_omitted = text.starts_with('<') && text.ends_with('>') && text.contains(' ') && !text[1..].contains('<');
    is_omitted || text.contains("-WA") && text.ends_with(')')
}

/// The name in `NAME (file attached)` on the first line or in `<attached: NAME>`, in any language, and the other text.
pub(super) fn attached(text: &str) -> Option<(&str, String)> {
    let is_filler = |c: char| c.is_whitespace() || matches!(c, '\u{200e}' | '\u{200f}');
    let (first, rest) = text.split_once('\n').unwrap_or((text, ""));
    if let Some((name, _)) = first.trim_matches(is_filler).strip_suffix(')').and_then(|line| line.rsplit_once(" (")) {
        // Android repeats the name of a document.
        return Some((name, if rest.trim() == name { String::new() } else { rest.to_owned() }));
    }
    let (caption, mark) = text.trim_end_matches(is_filler).strip_suffix('>')?.rsplit_once('<')?;
    Some((mark.split_once(':')?.1.trim_matches(is_filler), caption.trim_matches(is_filler).to_owned()))
}

fn without_marks(mut text: &[u8]) -> &[u8] {
    let marks = [LEFT_TO_RIGHT, RIGHT_TO_LEFT, "\u{feff}"];
    while let Some(rest) = marks.iter().find_map(|mark| text.strip_prefix(mark.as_bytes())) {
        text = rest;
    }
    text
}

/// The name before the first colon, and the text. In a system line, a colon stands within quotes or far behind.
fn speaker(rest: &[u8]) -> Option<(String, &[u8])> {
    let (name, text) = (0..rest.len().min(2 * MAX_USER_BYTES)).find_map(|at| {
        let after = rest[at..].strip_prefix(b":")?;
        let text = [" ", "\u{a0}", "\u{202f}"].iter().find_map(|space| after.strip_prefix(space.as_bytes()));
        Some((String::from_utf8_lossy(&rest[..at]).into_owned(), text.or(after.is_empty().then_some(after))?))
    })?;
    let quotes = name.matches(['"', '“', '”', '„', '«', '»', '「', '」']).count();
    (quotes.is_multiple_of(2) && !name.trim().is_empty()).then_some((name, text))
}

/// What ends the time, the date and time, and the rest of the line.
fn split(line: &[u8]) -> Option<(char, &str, &[u8])> {
    let line = without_marks(line);
    let text = line[..line.len().min(STAMP_BYTES)].utf8_chunks().next()?.valid();
    let (start, is_bracketed) = if text.starts_with('[') { (1, true) } else { (0, false) };
    text.char_indices().find_map(|(at, c)| {
        let after = &text[at + c.len_utf8()..];
        let space = after.chars().next().filter(|next| next.is_whitespace())?;
        let end = match c {
            ']' if is_bracketed => ']',
            '-' | '–' if !is_bracketed && text[..at].ends_with(char::is_whitespace) => '-',
            ':' if !is_bracketed => ':',
            _ => return None,
        };
        Some((end, &text[start..at], &line[at + c.len_utf8() + space.len_utf8()..]))
    })
}

/// The numbers and the words of a date and time.
#[derive(Debug, Default)]
struct Tokens {
    /// Each with the character that follows it.
    numbers: Vec<(u32, char)>,
    words: Vec<String>,
}

impl Tokens {
    fn of(stamp: &str) -> Self {
        let digit = |c: char| ZEROS.iter().find_map(|&zero| u32::from(c).checked_sub(zero.into()).filter(|&n| n < 10));
        let (mut tokens, mut number, mut word) = (Self::default(), None::<u32>, String::new());
        let visible = stamp.chars().filter(|c| !matches!(c, '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}'));
        for c in visible.chain([' ']) {
            if let Some(digit) = digit(c) {
                number = Some(number.unwrap_or(0).saturating_mul(10).saturating_add(digit));
                tokens.words.extend((!word.is_empty()).then(|| std::mem::take(&mut word)));
                continue;
            }
            tokens.numbers.extend(number.take().map(|number| (number, c)));
            if !c.is_whitespace() && !".,:/-،".contains(c) {
                word.extend(c.to_lowercase());
            }
        }
        tokens.words.extend((!word.is_empty()).then_some(word));
        tokens
    }

    /// The hour on a clock of 24. `None`: a word is unknown, so that the half of the day may be too.
    fn hour(&self, written: u32) -> Option<u32> {
        self.words.iter().try_fold(written, |hour, word| {
            let is_in = |list: &str| list.split(' ').any(|known| known == word);
            match word {
                _ if is_in(CONNECTORS) => Some(hour),
                _ if is_in(MORNING) || is_in(NIGHT) && hour % 12 < 6 => Some(if hour == 12 { 0 } else { hour }),
                _ if is_in(AFTERNOON) || is_in(NIGHT) => Some(if hour < 12 { hour + 12 } else { hour }),
                _ => None,
            }
        })
    }
}

fn start(line: &[u8]) -> Option<(Shape, Written, &[u8])> {
    let (end, stamp, rest) = split(line)?;
    // A word before the date, such as a weekday, could be taken for a half of the day.
    let tokens = Some(stamp).filter(|stamp| stamp.starts_with(char::is_numeric)).map(Tokens::of)?;
    let numbers = Some(&tokens.numbers[..]).filter(|numbers| (5..=6).contains(&numbers.len()))?;
    let is_time_first = numbers[0].1 == ':';
    let (date, clock) = if is_time_first {
        let (clock, date) = numbers.split_at(numbers.len() - 3);
        (date, clock)
    } else {
        numbers.split_at(3)
    };
    let separators_fit = "./-".contains(date[0].1)
        && date[0].1 == date[1].1
        && clock[..clock.len() - 1].iter().all(|(_, separator)| ":.".contains(*separator));
    let second = clock.get(2).map_or(0, |(second, _)| *second);
    let time = moment::time_of(tokens.hour(clock[0].0)?, clock[1].0, second, 0);
    let written = Written::of([date[0].0, date[1].0, date[2].0], date[0].1 == '.', time);
    separators_fit.then_some((Shape { end, has_seconds: clock.len() == 3, is_time_first }, written, rest))
}
