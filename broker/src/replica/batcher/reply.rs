//! Returns a command's outcomes to the call or the line that proposed it.

use std::sync::Arc;

use stentor_engine::effect::Outcome;
use stentor_proto::{
    ids::BrokerId,
    internal::{NotLeader, Proposed, broker_frame::Frame, proposed},
    reason::Reason,
};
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
}

impl Reply {
    /// Whether the call was cancelled or the line has ended.
    pub(super) fn is_abandoned(&self) -> bool {
        match self {
            Self::Once(sender) => sender.is_closed(),
            Self::Stream { stream, .. } => stream.queue.is_closed(),
        }
    }

    /// Hands the answer over: the command's outcomes, or why it has none.
    pub(crate) fn answer(self, answer: Result<&[Outcome], NotProposed>) {
        match self {
            Self::Once(sender) => drop(sender.send(answer.map(<[_]>::to_vec))),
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
