//! The results of `apply`: an outcome per command, and effects for the current leader to carry out. Effects can be
//! lost, so they are only hints; correctness must rest on the rows.

use bytes::Bytes;
use stentor_proto::{
    ids::{Incarnation, SendNo, Seq, SessionNo, StampMs, Version},
    internal,
    reason::Reason,
    v1,
};

use crate::{apply::LEVEL, rights::Denied, rules::Rules};

/// The result of one command.
#[derive(Debug, Clone, PartialEq)]
pub enum Outcome {
    /// The command created an event, or is a retry of one that did.
    Accepted {
        /// The event's seq.
        seq: Seq,
        /// The display time of the first application.
        stamp: StampMs,
        /// True if this is a retry, answered with the original result.
        repeat: bool,
        /// The conversation's version afterwards.
        version: Version,
    },
    /// Nothing changed, except that a final refusal of a numbered send is recorded in its send state.
    Refused {
        /// Why.
        reason: Reason,
        /// The last consumed send number, if relevant.
        last: SendNo,
    },
    /// Like [`Self::Refused`], for a cause that expires, such as a mute.
    Barred {
        /// Why.
        reason: Reason,
        /// As in [`Self::Refused`].
        last: SendNo,
        /// When the cause expires.
        until: StampMs,
    },
    /// A session was opened or resumed.
    SessionOpened {
        /// The fencing number, higher than that of any earlier session of the device.
        session_no: SessionNo,
        /// The user's status; boxed, since few users have one.
        status: Option<Box<internal::UserStatus>>,
    },
    /// The user's new status.
    StatusSet(Box<internal::UserStatus>),
    /// A directory joined the cluster.
    Joined {
        /// Its incarnation, which is never assigned again.
        incarnation: Incarnation,
    },
    /// An earlier command with the same client id created the join link.
    LinkRepeated {
        /// The salt of that command, from which the proposer derives the token again.
        salt: internal::Salt,
        /// When the link was created.
        stamp: StampMs,
    },
    /// Success, with nothing to return.
    Done,
}

impl Outcome {
    /// A refusal without send numbers.
    pub fn refused(reason: Reason) -> Self {
        Self::Refused { reason, last: SendNo(0) }
    }

    /// Converts to the wire form.
    pub fn to_proto(&self) -> internal::Outcome {
        use internal::outcome::Outcome as O;
        let outcome = match self {
            &Self::Accepted { seq, stamp, repeat, version } => {
                O::Accepted(internal::Accepted { seq: seq.0, stamp_ms: stamp.0, repeat, version: version.0 })
            }
            &Self::Refused { reason, last } => {
                O::Refused(internal::Refused { reason: reason as u32, last: last.0, ..Default::default() })
            }
            &Self::Barred { reason, last, until } => O::Refused(internal::Refused {
                reason: reason as u32,
                last: last.0,
                until_ms: until.0,
                ..Default::default()
            }),
            Self::SessionOpened { session_no, status } => {
                let (session_no, status) = (session_no.0, status.clone());
                O::SessionOpened(internal::SessionOpened { session_no, status })
            }
            Self::StatusSet(status) => O::StatusSet(internal::StatusSet { status: Some(status.clone()) }),
            Self::Joined { incarnation } => O::Joined(internal::Joined { incarnation: incarnation.0 }),
            &Self::LinkRepeated { salt, stamp } => {
                O::LinkRepeated(internal::LinkRepeated { salt: Some(salt), stamp_ms: stamp.0 })
            }
            Self::Done => O::Done(internal::Done {}),
        };
        internal::Outcome { outcome: Some(outcome) }
    }

    /// Converts from the wire form. An unknown reason becomes an internal error, never a success.
    pub fn from_proto(outcome: &internal::Outcome) -> Self {
        use internal::outcome::Outcome as O;
        match &outcome.outcome {
            Some(O::Accepted(a)) => Self::Accepted {
                seq: Seq(a.seq),
                stamp: StampMs(a.stamp_ms),
                repeat: a.repeat,
                version: Version(a.version),
            },
            Some(O::Refused(r)) => {
                let reason = Reason::from_number(r.reason).unwrap_or(Reason::Internal);
                Denied { reason, until_ms: r.until_ms }.outcome(SendNo(r.last))
            }
            Some(O::SessionOpened(s)) => {
                Self::SessionOpened { session_no: SessionNo(s.session_no), status: s.status.clone() }
            }
            Some(O::StatusSet(s)) => Self::StatusSet(s.status.clone().unwrap_or_default()),
            Some(O::Joined(j)) => Self::Joined { incarnation: Incarnation(j.incarnation) },
            Some(O::LinkRepeated(first)) => {
                Self::LinkRepeated { salt: first.salt.unwrap_or_default(), stamp: StampMs(first.stamp_ms) }
            }
            Some(O::Done(_)) => Self::Done,
            None => Self::refused(Reason::Internal),
        }
    }

    /// Encodes a run's outcomes, merging neighbours that differ only by consecutive seqs.
    pub fn spans(outcomes: &[Self]) -> internal::Outcomes {
        let mut spans: Vec<internal::OutcomeSpan> = Vec::new();
        let mut first = None;
        for outcome in outcomes {
            match (spans.last_mut(), first) {
                (Some(span), Some(first)) if outcome.follows(first, u64::from(span.more) + 1) => span.more += 1,
                _ => {
                    first = Some(outcome);
                    spans.push(internal::OutcomeSpan { outcome: Some(outcome.to_proto()), more: 0 });
                }
            }
        }
        internal::Outcomes { spans }
    }

    /// The inverse of [`Self::spans`]; `None` if there are more outcomes than a run can have.
    pub fn from_spans(outcomes: &internal::Outcomes) -> Option<Vec<Self>> {
        let mut all = Vec::new();
        for span in &outcomes.spans {
            let first = span.outcome.as_ref().map_or_else(|| Self::refused(Reason::Internal), Self::from_proto);
            for further in 0..=u64::from(span.more) {
                if all.len() >= Rules::at(LEVEL).run_sends {
                    return None;
                }
                let mut next = first.clone();
                if let Self::Accepted { seq, .. } = &mut next {
                    *seq = Seq(seq.0.saturating_add(further));
                }
                all.push(next);
            }
        }
        Some(all)
    }

    /// Whether this outcome continues the span that starts with `first`, `places` sends earlier.
    fn follows(&self, first: &Self, places: u64) -> bool {
        match (first, self) {
            (
                &Self::Accepted { seq, stamp, repeat, version },
                &Self::Accepted { seq: at, stamp: then, repeat: again, version: now },
            ) => (at.0, then, again, now) == (seq.0.wrapping_add(places), stamp, repeat, version),
            (Self::Refused { .. }, Self::Refused { .. }) => self == first,
            _ => false,
        }
    }

    /// The outcome, or its refusal as an error.
    pub fn into_result(self) -> Result<Self, v1::Refusal> {
        self.refusal().map_or(Ok(self), Err)
    }

    /// The refusal for the caller, if this outcome is one.
    pub fn refusal(&self) -> Option<v1::Refusal> {
        match self {
            Self::Refused { reason, last } => Some(v1::Refusal { last: last.0, ..reason.refusal() }),
            Self::Barred { reason, last, until } => Some(v1::Refusal { last: last.0, ..reason.until(until.0) }),
            _ => None,
        }
    }
}

/// What the leader should do after an entry was applied.
#[derive(Debug, Clone, PartialEq)]
pub enum Effect {
    /// Send an event to the gateways with interest in its conversation.
    FanOut {
        /// The app. This and the other byte fields share a larger buffer, so do not keep them for long.
        app: Bytes,
        /// The conversation.
        conversation: Bytes,
        /// The event's seq.
        seq: Seq,
        /// The whole event record.
        record: Bytes,
    },
    /// The shard has a new durable task that should start at once.
    Tasks,
    /// The user's conversation list changed: notify the gateways with interest in the user.
    UserChanged {
        /// The tenant.
        app: Bytes,
        /// The user.
        user: Bytes,
        /// The head of the user's own stream.
        head: Seq,
    },
    /// A conversation was deleted. Its streams learn so when they try to read up to `head`.
    Deleted {
        /// The app.
        app: Bytes,
        /// The conversation.
        conversation: Bytes,
        /// The seq that the deletion took; it has no event.
        head: Seq,
    },
    /// A user's read cursors advanced: notify the gateways with interest in the user.
    ReadMoved {
        /// The app.
        app: Bytes,
        /// The user.
        user: Bytes,
        /// The new positions.
        read: Vec<internal::CursorMove>,
    },
    /// Participants' receipts advanced.
    Received {
        /// The app. This and the following fields share the entry's memory.
        app: Bytes,
        /// The conversation.
        conversation: Bytes,
        /// The number of participants.
        participants: u32,
        /// The new positions of those who moved.
        positions: Vec<internal::Position>,
    },
    /// Retention has removed events: notify the gateways with interest in the conversation.
    Expired {
        /// The app. This and the next field share the entry's memory.
        app: Bytes,
        /// The conversation.
        conversation: Bytes,
        /// The first event that stays.
        first: Seq,
    },
    /// An app's feed has changed.
    Feed {
        /// The app; it shares the entry's memory.
        app: Bytes,
        /// How.
        change: crate::feed::Changed,
    },
    /// A bot's inbox has new updates.
    Queued {
        /// The app. This and the next field share the entry's memory.
        app: Bytes,
        /// The bot's user.
        bot: Bytes,
        /// The number of the newest update.
        last: u64,
    },
    /// A user is at or near a limit. `apply` cannot scan rows, so the leader should look for some to evict.
    Crowded {
        /// The tenant.
        app: Bytes,
        /// The user.
        user: Bytes,
        /// Which limit.
        with: Crowd,
    },
}

/// The per-user resources that are subject to eviction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Crowd {
    /// Devices.
    Devices,
    /// The conversation list, which after many changes may hold conversations that the user has left.
    Conversations,
    /// Cursors; a new one was just refused.
    Cursors,
}

/// The outcomes and effects of applying one entry.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Applied {
    /// In command order; a run has one per send.
    pub outcomes: Vec<Outcome>,
    /// In the order they were emitted.
    pub effects: Vec<Effect>,
}
