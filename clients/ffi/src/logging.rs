//! Passes the library's log to the application, on a thread of its own. A logger that falls behind loses lines.

use std::{
    fmt::Write,
    sync::{Arc, Once, mpsc},
};

use parking_lot::RwLock;
use tracing::{Level, Metadata, field::Field, span, subscriber::Interest};

use crate::error::Result;

/// The lines that wait for the logger.
const BACKLOG: usize = 1_024;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, uniffi::Enum)]
pub enum LogLevel {
    Debug,
    Info,
    Warning,
    Error,
}

#[uniffi::export(with_foreign)]
pub trait NativeLogger: Send + Sync {
    fn log(&self, level: LogLevel, line: String) -> Result<()>;
}

struct Sink {
    level: LogLevel,
    lines: mpsc::SyncSender<(LogLevel, String)>,
}

static SINK: RwLock<Option<Sink>> = RwLock::new(None);

/// `None` for other crates, whose lines could have secrets, and for spans and traces.
fn level_of(metadata: &Metadata<'_>) -> Option<LogLevel> {
    let level = match *metadata.level() {
        Level::ERROR => LogLevel::Error,
        Level::WARN => LogLevel::Warning,
        Level::INFO => LogLevel::Info,
        Level::DEBUG => LogLevel::Debug,
        _ => return None,
    };
    (metadata.is_event() && metadata.target().starts_with("stentor")).then_some(level)
}

struct Subscriber;

impl tracing::Subscriber for Subscriber {
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        if level_of(metadata).is_some() { Interest::sometimes() } else { Interest::never() }
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        level_of(metadata).zip(SINK.read().as_ref()).is_some_and(|(level, sink)| level >= sink.level)
    }

    fn event(&self, event: &tracing::Event<'_>) {
        let mut line = String::new();
        event.record(&mut |field: &Field, value: &dyn std::fmt::Debug| {
            let _ = match field.name() {
                "message" => write!(line, "{value:?}"),
                name => write!(line, " {name}={value:?}"),
            };
        });
        if let Some((level, sink)) = level_of(event.metadata()).zip(SINK.read().as_ref()) {
            let _ = sink.lines.try_send((level, line));
        }
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}

    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}

    fn enter(&self, _: &span::Id) {}

    fn exit(&self, _: &span::Id) {}
}

/// Replaces the process's logger.
#[uniffi::export]
pub fn native_set_logger(level: LogLevel, logger: Option<Arc<dyn NativeLogger>>) {
    static INSTALL: Once = Once::new();
    INSTALL.call_once(|| drop(tracing::subscriber::set_global_default(Subscriber)));
    *SINK.write() = logger.and_then(|logger| {
        let (lines, received) = mpsc::sync_channel(BACKLOG);
        let forward = move || received.into_iter().for_each(|(level, line)| drop(logger.log(level, line)));
        std::thread::Builder::new().name("stentor-log".into()).spawn(forward).ok().map(|_| Sink { level, lines })
    });
}
