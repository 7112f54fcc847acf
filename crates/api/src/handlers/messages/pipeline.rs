//! Proposes many unnumbered sends of one conversation at once, and keeps their order.
//!
//! Concurrent proposals can overtake each other. A send therefore names its predecessor's client id, and `apply` refuses it
//! with `OUT_OF_ORDER` until that id is stored.

use std::{
    collections::{BTreeSet, VecDeque},
    time::Duration,
};

use futures_util::future::join_all;
use stentor_flow::limits;
use stentor_proto::{
    Bytes,
    ids::{AppId, ClientId},
    internal::{Predecessor, UsedIdsRequest},
    reason::Reason,
    send_queries::UsedIds,
    v1::{Refusal, Send, Sent},
};
use stentor_transport::token::Claims;
use tokio::time::{Instant, sleep};

use super::Prepared;
use crate::handlers::Handlers;

/// Sends of a stream that word filters and the hook check at a time.
const SCREENED_AT_ONCE: usize = 16;
/// A stream waits this long for room in a full queue, which its own pipelining may have filled.
const OVERLOAD_TIMEOUT: Duration = Duration::from_millis(limits::CALL_PATIENCE_MS);
const OVERLOAD_RETRY_DELAY: Duration = Duration::from_millis(100);

/// A send's index in its request, and its result.
pub(in crate::handlers) type Placed = (usize, Result<Sent, Refusal>);

/// A send that waits for its result.
pub(in crate::handlers) struct Pending {
    pub(in crate::handlers) index: usize,
    pub(in crate::handlers) send: Prepared,
    /// Its client id is stored already, so it would not hold back a successor.
    pub(in crate::handlers) is_repeat: bool,
}

impl Pending {
    fn as_predecessor(&self) -> Option<Box<Predecessor>> {
        let (actor, key) = (self.send.run.actor.as_ref()?, self.send.run.items.first()?.client_key.as_ref()?);
        (!self.is_repeat).then(|| Box::new(Predecessor { user: actor.user.clone(), client_id: key.client_id.clone() }))
    }
}

fn is_overloaded(refusal: &Refusal) -> bool {
    refusal.reason == Reason::Overloaded.code()
}

impl Handlers {
    /// How many unnumbered sends of a stream [`Self::send_unnumbered`] takes.
    pub(crate) fn pipeline_depth(&self, claims: &Claims) -> usize {
        match self.checks(claims) {
            Some(_) => SCREENED_AT_ONCE,
            None => limits::SESSION_SENDS_IN_FLIGHT,
        }
    }

    /// Sends messages of one caller to one conversation, and returns their results in order. Their client ids differ.
    pub(crate) async fn send_unnumbered(
        &self,
        claims: &Claims,
        conversation: &str,
        sends: Vec<Send>,
    ) -> Vec<Result<Sent, Refusal>> {
        let (used, window) = match self.used_ids(claims, conversation, &sends).await {
            Ok(used) => (used, sends.len()),
            Err(refusal) if refusal.retryable && !is_overloaded(&refusal) => return vec![Err(refusal); sends.len()],
            // The leader has shed the query, or its release lacks it.
            Err(_) => (BTreeSet::new(), 1),
        };
        let checks = self.checks(claims);
        let prepared = join_all(sends.into_iter().map(|send| self.prepare_send(claims, send, checks.as_deref()))).await;
        let (mut results, mut queue) = (Vec::new(), VecDeque::new());
        for (index, send) in prepared.into_iter().enumerate() {
            match send {
                Ok(send) => {
                    let key = send.run.items.first().and_then(|item| item.client_key.as_ref());
                    let is_repeat = key.is_some_and(|key| used.contains(&key.client_id));
                    queue.push_back(Pending { index, send, is_repeat });
                }
                Err(refusal) => results.push((index, Err(refusal))),
            }
        }
        results.extend(self.send_in_order(&claims.app, queue, window, OVERLOAD_TIMEOUT).await);
        results.sort_unstable_by_key(|(index, _)| *index);
        results.into_iter().map(|(_, result)| result).collect()
    }

    /// The caller's own client ids among these that are stored already.
    async fn used_ids(&self, claims: &Claims, conversation: &str, sends: &[Send]) -> Result<BTreeSet<Bytes>, Refusal> {
        let ids = sends.iter().map(|send| &send.client_id).filter(|id| ClientId::check(id.as_bytes()).is_ok());
        let request = UsedIdsRequest { conversation: conversation.into(), client_ids: ids.cloned().collect() };
        if request.client_ids.is_empty() || sends.len() == 1 {
            return Ok(BTreeSet::new());
        }
        let used =
            self.query::<UsedIds>(claims, crate::handlers::conversation_id(conversation)?.as_str(), &request).await?;
        Ok(used.client_ids.into_iter().map(Bytes::from).collect())
    }

    /// A round's first send has no predecessor. Rounds shrink while sends overtake each other or are shed. `OVERLOADED` is
    /// retried until no send has settled for `overload_timeout`.
    pub(in crate::handlers) async fn send_in_order(
        &self,
        app: &AppId,
        mut queue: VecDeque<Pending>,
        in_flight: usize,
        overload_timeout: Duration,
    ) -> Vec<Placed> {
        let (mut results, mut window) = (Vec::with_capacity(queue.len()), in_flight);
        let mut progressed = Instant::now();
        while !queue.is_empty() {
            let round: Vec<Pending> = queue.drain(..window.min(queue.len())).collect();
            let (mut sends, mut after) = (Vec::with_capacity(round.len()), None);
            for pending in &round {
                let next = pending.as_predecessor().or_else(|| after.clone());
                sends.push(self.commit_send(app, pending.send.clone(), std::mem::replace(&mut after, next)));
            }
            let outcomes = join_all(sends).await;
            let (mut again, mut failure, settled) = (VecDeque::new(), None, results.len());
            let (may_wait, mut was_shed) = (progressed.elapsed() < overload_timeout, false);
            for (place, (pending, outcome)) in round.into_iter().zip(outcomes).enumerate() {
                match outcome {
                    Err(refusal) if place > 0 && refusal.reason == Reason::OutOfOrder.code() => {
                        again.push_back(pending)
                    }
                    Err(refusal) if may_wait && is_overloaded(&refusal) => {
                        was_shed = true;
                        again.push_back(pending);
                    }
                    outcome => {
                        failure = failure.or(outcome.as_ref().err().filter(|refusal| refusal.retryable).cloned());
                        results.push((pending.index, outcome));
                    }
                }
            }
            again.append(&mut queue);
            if let Some(failure) = failure {
                // The caller retries the failed send, and no later one may get ahead of it.
                results.extend(again.into_iter().map(|pending| (pending.index, Err(failure.clone()))));
                break;
            }
            if results.len() > settled {
                progressed = Instant::now();
            }
            if was_shed {
                sleep(OVERLOAD_RETRY_DELAY).await;
            }
            (queue, window) = (again, (2 * (results.len() - settled) + 2).min(in_flight));
        }
        results
    }
}
