//! Maps SDK results to the oracle's outcomes. A call that may have taken effect is unknown, not refused.

use stentor_client::{ClientError, Created, HistoryPage, ParticipantChanged, Sent, Seq};

use crate::oracle::{Answer, Item, Outcome, Page};

pub(super) fn sent(answer: &Result<Sent, ClientError>) -> Outcome<Answer> {
    outcome(answer, |sent| Answer::Event { seq: sent.seq.0, repeat: sent.repeat })
}

pub(super) fn changed(answer: &Result<ParticipantChanged, ClientError>) -> Outcome<Answer> {
    outcome(answer, |changed| Answer::Event { seq: changed.seq.0, repeat: changed.repeat })
}

pub(super) fn related(answer: &Result<Option<Seq>, ClientError>) -> Outcome<Answer> {
    outcome(answer, |told| told.map_or(Answer::Nothing, |seq| Answer::Event { seq: seq.0, repeat: false }))
}

/// The event of a creation is the first one, whatever came with it.
pub(super) fn created(answer: &Result<Created, ClientError>) -> Outcome<Answer> {
    outcome(answer, |created| Answer::Event { seq: 1, repeat: created.repeat })
}

pub(super) fn page(answer: &Result<HistoryPage, ClientError>) -> Outcome<Answer> {
    outcome(answer, |page| {
        let items = page.items.iter().map(Item::from).collect();
        Answer::Page(Page { items, head: page.head.0, more: page.more })
    })
}

pub(crate) fn outcome<T, A>(answer: &Result<T, ClientError>, acknowledged: impl FnOnce(&T) -> A) -> Outcome<A> {
    match answer {
        Ok(answer) => Outcome::Acknowledged(acknowledged(answer)),
        Err(ClientError::Refused(refusal) | ClientError::Ended(refusal)) => Outcome::Refused((*refusal.reason).into()),
        // The SDK says of each of these that nothing happened by the call.
        Err(ClientError::Closed | ClientError::Full(_) | ClientError::Unreachable(_) | ClientError::Config(_)) => {
            Outcome::Refused("NOT_ASKED".into())
        }
        Err(ClientError::Unknown(_) | ClientError::Damaged(_) | ClientError::Store(_)) => Outcome::Unknown,
    }
}
