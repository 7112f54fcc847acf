//! Writes the log to stderr, escaped so that quoted text can neither control a terminal nor forge a line.

use std::{
    io::{self, Write},
    sync::{
        LazyLock,
        mpsc::{SyncSender, sync_channel},
    },
};

use stentor_proto::text::push_harmless;
use tracing::Metadata;
use tracing_subscriber::fmt::MakeWriter;

/// The lines that wait for a stalled stderr. More are dropped.
const QUEUE_LINES: usize = 1_024;

static QUEUE: LazyLock<SyncSender<String>> = LazyLock::new(|| {
    let (queue, lines) = sync_channel::<String>(QUEUE_LINES);
    let write = move || lines.into_iter().for_each(|line| drop(io::stderr().write_all(line.as_bytes())));
    drop(std::thread::Builder::new().name("log".into()).spawn(write));
    queue
});

/// Takes whole events, one a write, as `tracing_subscriber::fmt` hands them over.
pub(crate) enum Log {
    Direct,
    /// For `request_failed`. Any caller can cause these lines, so they must not block a thread that serves.
    Queued,
}

impl<'a> MakeWriter<'a> for Log {
    type Writer = Self;

    fn make_writer(&'a self) -> Self {
        Self::Direct
    }

    fn make_writer_for(&'a self, event: &Metadata<'_>) -> Self {
        if event.fields().field("request_id").is_some() { Self::Queued } else { Self::Direct }
    }
}

impl Write for Log {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        let line = line(&String::from_utf8_lossy(event));
        match self {
            Self::Direct => io::stderr().lock().write_all(line.as_bytes())?,
            Self::Queued => drop(QUEUE.try_send(line)),
        }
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
