//! The commands of a bundle that wait for their outcomes, and their traces.

use openraft::raft::ClientWriteResult;
use stentor_api::overload::Permit;
use stentor_engine::effect::Outcome;
use stentor_proto::{Bytes, Message, internal::Command};
use stentor_raft_store::types::TypeConfig;
use stentor_telemetry::{Conversation, Hop, Trace, Traces};
use tokio::time::Instant;

use super::{deferred::Deferral, reply::Reply};

/// Who waits, and for how many outcomes.
pub(super) struct Replying {
    pub(super) permit: Permit,
    pub(super) reply: Reply,
    pub(super) outcomes: usize,
    pub(super) since: Instant,
    /// Where its events are, if messages are traced.
    pub(super) traced: Option<Conversation>,
    pub(super) deferral: Option<Box<Deferral>>,
}

/// Adds a bundle's stages to the spans of its traced calls.
pub(super) fn record_stages(replies: &[Replying], proposed: Instant, committed: Instant) {
    for waiting in replies {
        if let Reply::Traced(_, span) = &waiting.reply {
            span.record(Hop::Bundle, waiting.since, proposed);
            span.record(Hop::Commit, proposed, committed);
            span.record(Hop::Apply, committed, Instant::now());
        }
    }
}

/// Whose events a command makes.
pub(super) fn conversation(command: &Bytes) -> Option<Conversation> {
    let command = Command::decode(command.clone()).ok()?;
    Some(Conversation::new(&command.app, &command.target))
}

/// The traced messages of a bundle, each with the time since which it had waited.
pub(super) fn traced(
    traces: &Traces,
    replies: &[Replying],
    result: Option<&ClientWriteResult<TypeConfig>>,
) -> Vec<(Trace, Instant)> {
    let Some(Ok(written)) = result else { return Vec::new() };
    let commands = replies.iter().flat_map(|waiting| std::iter::repeat_n(waiting, waiting.outcomes));
    let trace = |(waiting, outcome): (&Replying, &Outcome)| match outcome {
        Outcome::Accepted { seq, repeat: false, .. } => Some((traces.of(waiting.traced?, seq.0)?, waiting.since)),
        _ => None,
    };
    commands.zip(&written.data.outcomes).filter_map(trace).collect()
}
