//! Finds the timestamp at the start of a chat log line: where it ends and whether it has a date. Callers parse its
//! value.

/// Words of a date before its time: `Mon 2 Jan 2006`.
const DATE_WORDS: usize = 4;
/// Chat exports put it before a line; it cannot be seen.
const LEFT_TO_RIGHT: &[u8] = "\u{200e}".as_bytes();
const MONTHS_AND_DAYS: [&[u8]; 19] = [
    b"jan", b"feb", b"mar", b"apr", b"may", b"jun", b"jul", b"aug", b"sep", b"oct", b"nov", b"dec", b"mon", b"tue",
    b"wed", b"thu", b"fri", b"sat", b"sun",
];
/// What may follow a time and still belongs to it.
const BEHIND_TIME: [&[u8]; 8] = [b"am", b"pm", b"a.m.", b"p.m.", b"utc", b"gmt", b"z", b"+0000"];

/// What follows a line's time and the one separator behind it, and whether there was a date: `[12:34] `, `12:34:56 `,
/// `(1:34 PM) `, `[2006-01-02 12:34] `, `2006-01-02T12:34:56Z `, `Jan 02 12:34:56 `, `02/01/06, 12:34 - `.
pub fn after_time(line: &[u8]) -> Option<(&[u8], bool)> {
    cut(line).map(|(_, rest, dated)| (rest, dated))
}

/// The time itself, as it is written.
pub fn time_of(line: &[u8]) -> Option<&[u8]> {
    cut(line).map(|(time, ..)| time)
}

fn cut(line: &[u8]) -> Option<(&[u8], &[u8], bool)> {
    let line = line.strip_prefix(LEFT_TO_RIGHT).unwrap_or(line);
    let closing = match line.first()? {
        b'[' => Some(b']'),
        b'(' => Some(b')'),
        _ => None,
    };
    let (time, rest) = match closing {
        Some(closing) => {
            let end = line.iter().position(|&b| b == closing)?;
            (line.get(1..end)?, line.get(end + 1..)?)
        }
        None => (line, line),
    };
    let (length, dated) = time_at(time)?;
    let rest = match closing {
        Some(_) if length == time.len() => rest,
        Some(_) => return None,
        None => line.get(length..)?,
    };
    let rest = rest.strip_prefix(b" - ").or_else(|| after_one(rest))?;
    Some((time.get(..length)?, rest, dated))
}

/// What follows one space or tab.
pub(super) fn after_one(rest: &[u8]) -> Option<&[u8]> {
    rest.strip_prefix(b" ").or_else(|| rest.strip_prefix(b"\t"))
}

/// How long the date and the time are with which a text begins, and whether there is a date.
fn time_at(text: &[u8]) -> Option<(usize, bool)> {
    let mut begin = 0;
    for words in 0..=DATE_WORDS {
        let word = word(text.get(begin..)?);
        let mut end = begin + word.len();
        if is_clock(word) {
            for _ in 0..2 {
                let Some(gap) = gap(text.get(end..)?) else { break };
                let behind = self::word(text.get(end + gap..)?);
                if !BEHIND_TIME.iter().any(|known| behind.eq_ignore_ascii_case(known)) {
                    break;
                }
                end += gap + behind.len();
            }
            return Some((end, words > 0 || word.contains(&b'T')));
        }
        if !is_date(word) {
            return None;
        }
        begin = end + gap(text.get(end..)?)?;
    }
    None
}

/// Bytes up to the next separator.
fn word(text: &[u8]) -> &[u8] {
    let end = (0..text.len()).find(|&at| gap(&text[at..]).is_some()).unwrap_or(text.len());
    &text[..end]
}

/// The length of the separator that stands here; some systems write `PM` behind a space that no line breaks at.
fn gap(text: &[u8]) -> Option<usize> {
    let gaps = [" ", "\t", "\u{a0}", "\u{202f}"];
    gaps.iter().find(|gap| text.starts_with(gap.as_bytes())).map(|gap| gap.len())
}

/// `12:34`, `1:34:56`, also with a fraction or a zone, also behind a date and a `T`.
fn is_clock(word: &[u8]) -> bool {
    let clock = match word.iter().position(|&b| b == b'T') {
        Some(at) if is_date(&word[..at]) => &word[at + 1..],
        _ => word,
    };
    let hours = clock.iter().take_while(|b| b.is_ascii_digit()).count();
    let minutes = clock.get(hours + 1..hours + 3);
    (1..=2).contains(&hours)
        && clock.get(hours) == Some(&b':')
        && minutes.is_some_and(|digits| digits.iter().all(u8::is_ascii_digit))
        && clock[hours + 3..].iter().all(|b| b.is_ascii_digit() || b":.,+-ZAPMapm".contains(b))
}

/// A part of a date: `2006-01-02`, `02/01/06,`, `Jan`, `2006`.
fn is_date(word: &[u8]) -> bool {
    let word = word.strip_suffix(b",").unwrap_or(word);
    let is_number = word.first().is_some_and(u8::is_ascii_digit);
    is_number && word.iter().all(|b| b.is_ascii_digit() || b"-/.".contains(b))
        || MONTHS_AND_DAYS.iter().any(|name| word.eq_ignore_ascii_case(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_found_as_programs_write_them() {
        for (time, dated) in [
            ("[12:34] ", false),
            ("[1:34] ", false),
            ("[12:34:56] ", false),
            ("12:34 ", false),
            ("12:34:56\t", false),
            ("(1:34:56 PM) ", false),
            ("[1:34 pm] ", false),
            ("[1:34PM] ", false),
            ("[2006-01-02 12:34:56] ", true),
            ("2006-01-02 12:34:56\t", true),
            ("2006-01-02T12:34:56.123Z ", true),
            ("2006-01-02T12:34:56+01:00 ", true),
            ("[2006-01-02 12:34:56 UTC] ", true),
            ("Jan 02 12:34:56 ", true),
            ("Mon 2 Jan 2006 12:34 ", true),
            ("02/01/06, 12:34 - ", true),
            ("1/2/06, 1:34\u{202f}PM - ", true),
            ("[02.01.06, 12:34:56] ", true),
            ("\u{200e}[02/01/06, 12:34:56] ", true),
        ] {
            let line = format!("{time}<ann> hi");
            assert_eq!(after_time(line.as_bytes()), Some((&b"<ann> hi"[..], dated)), "{time}");
        }
    }

    #[test]
    fn what_is_no_time_is_none() {
        for line in
            ["", "hello", "[hello] x", "[12:34 x] x", "[12:34", "12 x", "1234 x", "[12:3] x", "12:34", "2006 Jan x"]
        {
            assert_eq!(after_time(line.as_bytes()), None, "{line}");
        }
    }
}
