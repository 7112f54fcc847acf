//! Returns a command's outcomes to the call or the line that proposed it.

use std::sync::Arc;

use stentor_engine::effect::Outcome;
use stentor_proto::{
    ids::BrokerId,
    internal::{NotLeader, Proposed, TraceContext, broker_frame::Frame, proposed},
    reason::Reason,
};
use stentor_telemetry::{Span, Traces};
use stentor_transport::request_context::OpenSpan;
use tokio::sync::oneshot;

use crate::replica::interest::Attached;

/// Why a command has no outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NotProposed {
    /// This replica does not lead: nothing was proposed.
    NotLeader {
        /// Who does, if known.
        leader: Option<BrokerId>,
        /// The same broker may lead again shortly.
        retry_here: bool,
    },
    /// Its entry may or may not have been committed.
    Unknown {
        /// Who leads now, if known.
        leader: Option<BrokerId>,
    },
    /// Too much waits: nothing was proposed.
    Overloaded,
}

/// What came of a command: `command::outcomes` of them.
pub(crate) type ProposalAnswer = Result<Vec<Outcome>, NotProposed>;

/// Who waits for it.
pub(crate) enum Reply {
    /// A call of this broker.
    Once(oneshot::Sender<ProposalAnswer>),
    /// A proposal that came on a stream.
    Stream {
        /// The stream.
        stream: Arc<Attached>,
        /// The proposal's id there.
        id: u64,
        /// Told to callers whose placement may be older.
        placement_version: u64,
    },
    /// Either of them for a traced call. The span ends with the response.
    Traced(Box<Reply>, Box<Span>),
}

impl Reply {
    /// Begins a span if the command has a trace context.
    pub(crate) fn traced(self, traces: Option<&Traces>, parent: Option<TraceContext>, shard: u32) -> Self {
        match parent.and_then(|parent| traces?.shard_span(parent, "propose", shard)) {
            Some(span) => Self::Traced(Box::new(self), span),
            None => self,
        }
    }

    /// Records in the span that the command is refused before it is queued.
    pub(crate) fn note_refusal(&self, reason: Reason) {
        if let Self::Traced(_, span) = self {
            span.refuse(&reason.refusal());
        }
    }

    /// Tells a gateway that `apply` would accept its deferred command now.
    pub(super) fn note_validated(&self) {
        if let Self::Stream { stream, id, .. } = self {
            stream.answer(Frame::Validated(*id), 0);
        }
    }

    /// Whether the call was cancelled or the line has ended.
    pub(super) fn is_abandoned(&self) -> bool {
        match self {
            Self::Once(sender) => sender.is_closed(),
            Self::Stream { stream, .. } => stream.queue.is_closed(),
            Self::Traced(reply, _) => reply.is_abandoned(),
        }
    }

    /// Hands the answer over: the command's outcomes, or why it has none.
    pub(crate) fn answer(self, answer: Result<&[Outcome], NotProposed>) {
        match self {
            Self::Once(sender) => drop(sender.send(answer.map(<[_]>::to_vec))),
            Self::Traced(reply, span) => {
                match answer {
                    Ok([Outcome::Refused { reason, .. }]) => span.refuse(&reason.refusal()),
                    Ok(_) => {}
                    Err(NotProposed::NotLeader { .. }) => span.fail("NOT_LEADER", false),
                    Err(NotProposed::Unknown { .. }) => span.refuse(&Reason::OutcomeUnknown.refusal()),
                    Err(NotProposed::Overloaded) => span.refuse(&Reason::Overloaded.refusal()),
                }
                reply.answer(answer);
            }
            Self::Stream { stream, id, placement_version } => {
                let result = match answer {
                    Ok([Outcome::Refused { reason: Reason::WrongShard, .. }, ..]) => {
                        proposed::Result::Refusal(Reason::WrongShard.refusal())
                    }
                    Ok([outcome]) => proposed::Result::Outcome(outcome.to_proto()),
                    Ok(outcomes) => proposed::Result::Outcomes(Outcome::spans(outcomes)),
                    Err(NotProposed::Overloaded) => proposed::Result::Refusal(Reason::Overloaded.refusal()),
                    Err(NotProposed::NotLeader { leader, retry_here }) => {
                        proposed::Result::NotLeader(not_leader(leader, retry_here, placement_version))
                    }
                    Err(NotProposed::Unknown { leader }) => {
                        let elsewhere = not_leader(leader, false, placement_version);
                        proposed::Result::NotLeader(NotLeader { unknown: true, ..elsewhere })
                    }
                };
                stream.answer(Frame::Proposed(Proposed { id, result: Some(result) }), 32);
            }
        }
    }
}

/// As it travels.
pub(crate) fn not_leader(leader: Option<BrokerId>, retry_here: bool, placement_version: u64) -> NotLeader {
    NotLeader { leader: leader.map_or(0, |l| l.0), retry_here, placement_version, unknown: false }
}
