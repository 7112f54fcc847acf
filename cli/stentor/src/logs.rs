//! Sets up logging: warnings, and for nodes the events that operators need. Repeated warnings are rate-limited and
//! counted.

use std::{
    collections::HashMap,
    fmt,
    hash::{DefaultHasher, Hash, Hasher},
    io::{IsTerminal, stderr},
    sync::{Mutex, PoisonError},
    time::{Duration, Instant},
};

use stentor_cli_core::output::Output;
use stentor_control::health::NEWS;
use stentor_transport::request_context;
use tracing::{Event, Level, Subscriber, level_filters::LevelFilter};
use tracing_subscriber::{
    EnvFilter,
    fmt::{
        FmtContext, FormatEvent, FormatFields,
        format::{Format, Writer},
    },
    registry::LookupSpan,
};

use crate::{log_json, log_writer::Log};

/// What libraries show unless somebody asks for one by its name. `raft_inner` logs an error for each call that a replica does
/// not answer, also after an ordinary stop. Such a call fails, and the broker itself reports a replica that has failed.
const LIBRARIES: &str =
    "openraft=error,openraft::raft::api::management=off,openraft::raft::raft_inner=off,tokio_xmpp=off,lapin=off";
/// The same warning comes once in so long.
const ONCE_IN: Duration = Duration::from_secs(10);
/// Warnings that are remembered for it.
const REMEMBERED: usize = 1_024;

/// Whether `STENTOR_LOG_FORMAT` asks for JSON.
pub(crate) fn are_json() -> bool {
    std::env::var_os("STENTOR_LOG_FORMAT").is_some_and(|format| format == "json")
}

/// Begins to log, as `STENTOR_LOG` and `STENTOR_LOG_FORMAT` say.
pub(crate) fn begin(is_node: bool) {
    let asked = std::env::var("STENTOR_LOG").unwrap_or_default();
    let filter = EnvFilter::try_new(directives(&asked, is_node)).unwrap_or_else(|error| {
        Output::new(false).notice(&format!("STENTOR_LOG is left out, since it cannot be read: {error}"));
        EnvFilter::new(directives("", is_node))
    });
    let colours = stderr().is_terminal() && std::env::var_os("NO_COLOR").is_none_or(|set| set.is_empty());
    let line = if are_json() { Line::Json } else { Line::Text(Box::new(Format::default().with_ansi(colours))) };
    let line = Limited { line, recent: Mutex::default() };
    let log = tracing_subscriber::fmt().with_env_filter(filter).with_writer(Log::Direct).with_ansi(colours);
    // A log that cannot be written, on a full disk for example, must not bring down the thread that logs.
    log.log_internal_errors(false).event_format(line).init();
    if are_json() {
        std::panic::set_hook(Box::new(|panic| tracing::error!(event = "panic", "{panic}")));
    }
}

/// How an event is written.
enum Line {
    Text(Box<Format>),
    Json,
}

/// A level alone is for our own lines; libraries say more when they are named, and less with everybody else.
fn directives(asked: &str, is_node: bool) -> String {
    let parts = asked.split(',').map(str::trim).filter(|part| !part.is_empty());
    let (levels, named): (Vec<&str>, Vec<&str>) = parts.partition(|part| part.parse::<LevelFilter>().is_ok());
    let level = levels.last().and_then(|level| level.parse::<LevelFilter>().ok());
    let all = match level {
        Some(LevelFilter::OFF) => "off".to_owned(),
        Some(LevelFilter::ERROR) => format!("error,{LIBRARIES}"),
        Some(level) => format!("warn,{LIBRARIES},stentor={level}"),
        None if is_node => format!("warn,{LIBRARIES},{NEWS}=info"),
        None => format!("warn,{LIBRARIES}"),
    };
    [&[all.as_str()][..], &named].concat().join(",")
}

/// The usual line, but of a warning that was said a moment ago.
struct Limited {
    line: Line,
    recent: Mutex<Recent>,
}

impl<S, N> FormatEvent<S, N> for Limited
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(&self, context: &FmtContext<'_, S, N>, mut writer: Writer<'_>, event: &Event<'_>) -> fmt::Result {
        let mut left_out = 0;
        if *event.metadata().level() <= Level::WARN {
            let mut words = String::new();
            context.format_fields(Writer::new(&mut words), event)?;
            let mut hasher = DefaultHasher::new();
            (event.metadata().target(), words).hash(&mut hasher);
            let mut recent = self.recent.lock().unwrap_or_else(PoisonError::into_inner);
            let Some(skipped) = recent.admit(hasher.finish(), Instant::now()) else { return Ok(()) };
            left_out = skipped;
        }
        // A line from a request's own task gets its id.
        let has_id = event.metadata().fields().field("request_id").is_some();
        let request_id = request_context::with_current(|request| (!has_id).then(|| request.id().to_owned()));
        match &self.line {
            Line::Json => log_json::write(writer, event, request_id, left_out),
            Line::Text(format) if left_out == 0 && request_id.is_none() => format.format_event(context, writer, event),
            Line::Text(format) => {
                let mut line = String::new();
                format.format_event(context, Writer::new(&mut line), event)?;
                write!(writer, "{}", line.trim_end())?;
                if let Some(id) = request_id {
                    write!(writer, " request_id={id:?}")?;
                }
                if left_out > 0 {
                    write!(writer, " ({left_out} more of these were left out)")?;
                }
                writeln!(writer)
            }
        }
    }
}

/// When warnings were last said, by their hashes, and how often they were left out since.
#[derive(Default)]
struct Recent(HashMap<u64, (Instant, u64)>);

impl Recent {
    /// How often this one was left out before; `None`: it is left out now.
    fn admit(&mut self, warning: u64, now: Instant) -> Option<u64> {
        let is_recent = |said: Instant| now.duration_since(said) < ONCE_IN;
        if let Some((_, left_out)) = self.0.get_mut(&warning).filter(|(said, _)| is_recent(*said)) {
            *left_out += 1;
            return None;
        }
        if self.0.len() >= REMEMBERED {
            self.0.retain(|known, (said, _)| *known == warning || is_recent(*said));
        }
        if self.0.len() >= REMEMBERED {
            // So many different ones: each is said, and some too often.
            self.0.clear();
        }
        Some(self.0.insert(warning, (now, 0)).map_or(0, |(_, left_out)| left_out))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_level_alone_is_for_our_own_lines() {
        assert_eq!(directives("", false), format!("warn,{LIBRARIES}"));
        assert_eq!(directives("", true), format!("warn,{LIBRARIES},stentor::node=info"));
        assert_eq!(directives("info", true), format!("warn,{LIBRARIES},stentor=info"));
        assert_eq!(directives("debug, openraft=info", false), format!("warn,{LIBRARIES},stentor=debug,openraft=info"));
        assert_eq!(
            directives("stentor_broker=debug", true),
            format!("warn,{LIBRARIES},{NEWS}=info,stentor_broker=debug")
        );
        assert_eq!((directives("off", true), directives("error", true)), ("off".into(), format!("error,{LIBRARIES}")));
        for text in ["", "info", "off", "debug,openraft=info"] {
            assert!(EnvFilter::try_new(directives(text, true)).is_ok(), "{text}");
        }
    }

    #[test]
    fn the_same_warning_comes_once_in_a_while_with_a_count() {
        let (mut recent, began) = (Recent::default(), Instant::now());
        let mut at = |second, warning| recent.admit(warning, began + Duration::from_secs(second));
        assert_eq!([at(0, 1), at(1, 1), at(1, 2), at(9, 1)], [Some(0), None, Some(0), None]);
        assert_eq!([at(10, 1), at(11, 1), at(40, 1), at(60, 1)], [Some(2), None, Some(1), Some(0)]);
    }

    #[test]
    fn what_is_remembered_is_bounded() {
        let (mut recent, now) = (Recent::default(), Instant::now());
        for warning in 0..10 * REMEMBERED as u64 {
            assert_eq!(recent.admit(warning, now), Some(0));
            assert!(recent.0.len() <= REMEMBERED);
        }
    }
}
