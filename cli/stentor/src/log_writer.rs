//! Writes the log to stderr, escaped so that quoted text can neither control a terminal nor forge a line.

use std::io::{self, Write};

use stentor_proto::text::push_harmless;

/// Takes whole events, one a write, as `tracing_subscriber::fmt` hands them over.
pub(crate) struct Log;

impl Write for Log {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        io::stderr().lock().write_all(line(&String::from_utf8_lossy(event)).as_bytes())?;
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
    }
}

fn line(event: &str) -> String {
    let mut out = String::with_capacity(event.len());
    for c in event.trim_end_matches('\n').chars() {
        match c {
            // A colour of the subscriber's own: it shows those of values by their numbers.
            '\x1b' => out.push(c),
            _ => push_harmless(&mut out, c),
        }
    }
    out.push('\n');
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_is_one_line_that_reads_from_left_to_right() {
        assert_eq!(line("\x1b[33m WARN\x1b[0m user=eve\u{202e}nna\n"), "\x1b[33m WARN\x1b[0m user=eve\\u{202e}nna\n");
        assert_eq!(line("agent=x\n ERROR forged\n"), "agent=x␊ ERROR forged\n");
    }
}
