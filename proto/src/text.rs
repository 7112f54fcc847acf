//! Sanitizes user text for terminals, logs and web pages: escapes control characters and bidirectional overrides, and
//! drops invisible characters that no glyph needs. Also formats timestamps.

/// Appends a character in a form that is safe to display on one line. Multi-line callers handle line breaks first.
pub fn push_harmless(out: &mut String, c: char) {
    match c {
        '\0'..='\u{1f}' => out.extend(char::from_u32(0x2400 + c as u32)),
        '\u{7f}' => out.push('\u{2421}'),
        // These turn the direction of what follows, also of what others wrote.
        '\u{80}'..='\u{9f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => out.extend(c.escape_unicode()),
        // Invisible, and not needed to form a glyph.
        '\u{ad}'
        | '\u{180e}'
        | '\u{200b}'
        | '\u{2028}'
        | '\u{2029}'
        | '\u{2060}'..='\u{2065}'
        | '\u{206a}'..='\u{206f}'
        | '\u{feff}'
        | '\u{fff9}'..='\u{fffb}' => {}
        _ => out.push(c),
    }
}

/// A caller's value for an error message: in quotes, escaped, and cut after 48 bytes.
pub fn quoted(value: impl AsRef<[u8]>) -> String {
    let value = value.as_ref();
    let shown = String::from_utf8_lossy(&value[..value.len().min(48)]);
    if value.len() <= 48 { format!("{shown:?}") } else { format!("{shown:?}… ({} bytes)", value.len()) }
}

/// Formats a time as RFC 3339 in UTC, rounded up to the second.
pub fn utc(ms: u64) -> String {
    // It shows no later year.
    let seconds = ms.div_ceil(1_000).min(253_402_300_799) as i64;
    prost_types::Timestamp { seconds, nanos: 0 }.to_string()
}

/// Formats a time as RFC 3339 in UTC, with its milliseconds.
pub fn utc_exact(ms: u64) -> String {
    let seconds = (ms / 1_000).min(253_402_300_799) as i64;
    prost_types::Timestamp { seconds, nanos: (ms % 1_000) as i32 * 1_000_000 }.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_those_of_the_calendar() {
        for (ms, told) in [
            (0, "1970-01-01T00:00:00Z"),
            (951_782_400_000, "2000-02-29T00:00:00Z"),
            (1_709_251_199_001, "2024-03-01T00:00:00Z"),
            (1_767_225_599_000, "2025-12-31T23:59:59Z"),
            (4_107_542_400_000, "2100-03-01T00:00:00Z"),
        ] {
            assert_eq!(utc(ms), told);
        }
        assert!(utc(u64::MAX).ends_with('Z'));
    }

    #[test]
    fn no_character_steers_what_shows_it() {
        let shown = |text: &str| {
            text.chars().fold(String::new(), |mut out, c| {
                push_harmless(&mut out, c);
                out
            })
        };
        assert_eq!(shown("a\x1b[2J\n\u{7f}\u{9b}é"), "a␛[2J␊␡\\u{9b}é");
        assert_eq!(shown("evil\u{202e}txt.exe\u{feff}"), "evil\\u{202e}txt.exe");
        let every = (0..=0x10_ffff).filter_map(char::from_u32).collect::<String>();
        assert!(!shown(&every).chars().any(|c| c.is_control() || ('\u{202a}'..='\u{202e}').contains(&c)));
    }
}
