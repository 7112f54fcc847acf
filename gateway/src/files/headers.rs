//! Reads and writes the HTTP headers of files: ranges, validators and names.

use std::ops::Range;

use http::{HeaderMap, HeaderName, HeaderValue, Response};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// What an extended parameter value encodes (RFC 8187).
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Sets headers in a chain of calls.
pub(super) trait Headers {
    /// Sets a header whose name is in lower case. A value with a control character is left out.
    fn with(self, name: &str, value: impl ToString) -> Self;
}

impl<B> Headers for Response<B> {
    fn with(mut self, name: &str, value: impl ToString) -> Self {
        if let (Ok(name), Ok(value)) =
            (HeaderName::try_from(name), HeaderValue::try_from(value.to_string().into_bytes()))
        {
            self.headers_mut().insert(name, value);
        }
        self
    }
}

pub(super) fn text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

/// A decimal number without a sign. One that is too large becomes the largest.
pub(super) fn number(text: &str) -> Option<u64> {
    (!text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())).then(|| text.parse().unwrap_or(u64::MAX))
}

/// Whether `If-None-Match` names this entity tag.
pub(super) fn is_cached(headers: &HeaderMap, etag: &str) -> bool {
    let mut known = text(headers, "if-none-match").unwrap_or_default().split(',').map(str::trim);
    known.any(|it| it == "*" || it.trim_start_matches("W/") == etag)
}

/// The bytes that a `Range` header asks for, which are none if it is unsatisfiable. `None` for a header that is ignored:
/// one that is invalid or has several ranges, and any for an empty file.
pub(super) fn range(header: &str, size: u64) -> Option<Range<u64>> {
    let (unit, range) = header.split_once('=').filter(|_| size > 0)?;
    let (first, last) = range.trim().split_once('-').filter(|_| unit.eq_ignore_ascii_case("bytes"))?;
    if first.is_empty() {
        return Some(size.saturating_sub(number(last)?)..size);
    }
    let (first, last) = (number(first)?, if last.is_empty() { u64::MAX } else { number(last)? });
    (first <= last).then(|| first.min(size)..last.saturating_add(1).min(size))
}

/// The value of `Content-Disposition` (RFC 6266). The name loses what would make it a path or disguise its extension.
pub(super) fn disposition(is_inline: bool, name: &str) -> String {
    let is_unsafe = |it: char| {
        let is_directional =
            matches!(it, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
        it.is_control() || is_directional || matches!(it, '/' | '\\')
    };
    let name = name.replace(is_unsafe, "_");
    let name = if name.trim_matches(['.', ' ']).is_empty() { "file" } else { name.as_str() };
    let ascii = name.replace(|it: char| !it.is_ascii() || matches!(it, '"' | '%' | ';'), "_");
    let kind = if is_inline { "inline" } else { "attachment" };
    format!("{kind}; filename=\"{ascii}\"; filename*=UTF-8''{}", utf8_percent_encode(name, ENCODED))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_follow_rfc_9110() {
        for (header, expected) in [
            ("bytes=0-1", Some(0..2)),
            ("BYTES=9-9", Some(9..10)),
            ("bytes=4-", Some(4..10)),
            ("bytes=4-99999999999999999999999", Some(4..10)),
            ("bytes=-3", Some(7..10)),
            ("bytes=-30", Some(0..10)),
            ("bytes=-0", Some(10..10)),
            ("bytes=10-", Some(10..10)),
            ("bytes=20-30", Some(10..10)),
        ] {
            assert_eq!(range(header, 10), expected, "{header}");
        }
        for ignored in ["", "bytes=", "bytes=-", "bytes=5-4", "bytes=+1-2", "bytes=0-1,3-4", "items=0-1"] {
            assert_eq!(range(ignored, 10), None, "{ignored}");
        }
        assert_eq!(range("bytes=0-", 0), None);
    }

    #[test]
    fn any_name_stays_one_parameter() {
        for (name, ascii, encoded) in [
            ("a b.txt", "a b.txt", "a%20b.txt"),
            ("报告.pdf", "__.pdf", "%E6%8A%A5%E5%91%8A.pdf"),
            ("a\"; filename=b%41", "a__ filename=b_41", "a%22%3B%20filename%3Db%2541"),
            ("../..\\x\r\n", ".._.._x__", ".._.._x__"),
            ("a\u{202e}gpj.exe", "a_gpj.exe", "a_gpj.exe"),
            ("..", "file", "file"),
            ("", "file", "file"),
        ] {
            assert_eq!(
                disposition(false, name),
                format!("attachment; filename=\"{ascii}\"; filename*=UTF-8''{encoded}")
            );
        }
    }
}
