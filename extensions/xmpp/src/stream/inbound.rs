//! The client's stanzas while they are handled. A stanza counts as handled (XEP-0198) only when it and all before it are
//! done.

use std::{
    collections::{BTreeSet, VecDeque},
    sync::Arc,
    task::{Context, Poll},
};

use futures_util::{
    FutureExt, StreamExt,
    future::{BoxFuture, Join, Ready, join, ready},
    stream::FuturesUnordered,
};
use tokio::task::{Unconstrained, unconstrained};

use crate::{
    dispatch::{self, Pending},
    error::StanzaError,
    session::Session,
    xml::Element,
};

/// The client is not read while this many stanzas and requests for an acknowledgement wait, or stanzas of this many bytes.
const MAX_WAITING: usize = 1_024;
const MAX_WAITING_BYTES: usize = 1024 * 1024;

struct Stanza {
    /// How many came before it.
    number: u64,
    bytes: usize,
    element: Element,
}

type Handling = BoxFuture<'static, (Stanza, Result<Option<Pending>, StanzaError>)>;

#[derive(Default)]
pub(super) struct Inbound {
    received: u64,
    /// The value of `received` when stream management was enabled.
    base: u64,
    current: Option<Handling>,
    /// One response can complete hundreds, which tokio's budget would spread over many polls.
    pending: FuturesUnordered<Join<Unconstrained<Pending>, Ready<Stanza>>>,
    /// The numbers of the current and the pending stanzas.
    unfinished: BTreeSet<u64>,
    unfinished_bytes: usize,
    /// For each `<r/>` without a response, the number of stanzas before it.
    requests: VecDeque<u64>,
}

impl Inbound {
    /// The client counts stanzas from here on.
    pub(super) fn enable(&mut self) {
        self.base = self.received;
    }

    pub(super) fn has_room(&self) -> bool {
        self.current.is_none()
            && self.unfinished.len() + self.requests.len() < MAX_WAITING
            && self.unfinished_bytes < MAX_WAITING_BYTES
    }

    pub(super) fn is_idle(&self) -> bool {
        self.unfinished.is_empty()
    }

    fn handled(&self) -> u64 {
        self.unfinished.first().copied().unwrap_or(self.received)
    }

    /// The `h` of an acknowledgement.
    pub(super) fn handled_count(&self) -> u32 {
        self.handled().saturating_sub(self.base) as u32
    }

    /// Counts a stanza that needs no handler.
    pub(super) fn skip(&mut self) {
        self.received += 1;
    }

    /// Begins to handle a stanza. There must be room.
    pub(super) fn start(&mut self, context: &mut Context<'_>, session: &Arc<Session>, element: Element, bytes: usize) {
        let (stanza, shared) = (Stanza { number: self.received, bytes, element }, session.clone());
        self.unfinished.insert(self.received);
        self.unfinished_bytes += bytes;
        self.received += 1;
        self.current = Some(Box::pin(async move {
            let result = dispatch::stanza(&shared, &stanza.element).await;
            (stanza, result)
        }));
        self.poll_current(context, session);
    }

    /// Notes an `<r/>`. Its response waits for the stanzas before it, so the client need not ask again.
    pub(super) fn request_ack(&mut self) {
        self.requests.push_back(self.received);
    }

    /// Takes an `<r/>` whose response is due.
    pub(super) fn take_request(&mut self) -> bool {
        let is_due = self.requests.front().is_some_and(|&before| before <= self.handled());
        if is_due {
            self.requests.pop_front();
            self.requests.shrink_to(2 * self.requests.len());
        }
        is_due
    }

    /// True if a handler has ended.
    pub(super) fn poll(&mut self, context: &mut Context<'_>, session: &Session) -> bool {
        let mut has_progressed = self.poll_current(context, session);
        while let Poll::Ready(Some((result, stanza))) = self.pending.poll_next_unpin(context) {
            self.finish(session, &stanza, result);
            has_progressed = true;
        }
        has_progressed
    }

    fn poll_current(&mut self, context: &mut Context<'_>, session: &Session) -> bool {
        let Some(Poll::Ready((mut stanza, result))) = self.current.as_mut().map(|it| it.poll_unpin(context)) else {
            return false;
        };
        self.current = None;
        match result {
            Ok(Some(pending)) => {
                // An error response needs only the attributes.
                stanza.element.nodes = Vec::new();
                self.pending.push(join(unconstrained(pending), ready(stanza)));
            }
            done => self.finish(session, &stanza, done.map(drop)),
        }
        true
    }

    fn finish(&mut self, session: &Session, stanza: &Stanza, result: Result<(), StanzaError>) {
        if let Some(response) = result.err().and_then(|error| dispatch::error_response(&stanza.element, &error)) {
            session.emit(response);
        }
        self.unfinished.remove(&stanza.number);
        self.unfinished_bytes -= stanza.bytes;
    }
}
