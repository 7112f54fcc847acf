//! Routes this broker's commands and reads to the shard's leader, with retries, so commands must be idempotent. Once an
//! attempt may have been applied, every failure is reported as `OUTCOME_UNKNOWN`.

use std::time::Duration;

use futures_util::future::BoxFuture;
use rand::RngExt;
use stentor_engine::{
    effect::Outcome,
    slots::{self, Slots, is_wrong_shard},
};
use stentor_proto::{
    Bytes,
    backoff::{Backoff, Draws},
    ids::{BrokerId, META_SHARD, ShardId},
    internal::{
        Command, Heads, HeadsDone, Lookup, LookupDone, NotLeader, Propose, Read, ReadDone, broker_frame::Frame as In,
        gateway_frame::Frame as Out, lookup_done, proposed, read_done,
    },
    reason::Reason,
    v1::{ConversationState, HistoryResponse, Refusal},
};
use stentor_transport::request_context::child_trace;
use tokio::time::{Instant, timeout_at};

use super::{
    Node,
    local::{Unfit, checked},
    reads, redirect, refusals,
    uploads::Upload,
};
use crate::{
    network::forward::NoAnswer,
    replica::batcher::{NotProposed, ProposalAnswer},
};

const RETRY: Backoff = Backoff { first_ms: 5, max_ms: 100 };

/// One call's search for a leader.
struct LeaderFinder<'a> {
    node: &'a Node,
    shard: ShardId,
    hint: Option<BrokerId>,
    attempt: usize,
    deadline: Instant,
}

impl<'a> LeaderFinder<'a> {
    fn new(node: &'a Node, shard: ShardId) -> Self {
        let deadline = Instant::now() + refusals::patience(&node.health.lock(), shard);
        Self { node, shard, hint: None, attempt: 0, deadline }
    }

    /// Whom to ask now.
    fn target(&mut self) -> Option<BrokerId> {
        self.attempt += 1;
        if let Some(hint) = self.hint.take() {
            return Some(hint);
        }
        // A replica behind a broken link never hears of a new leader, so every second retry asks the replicas in turn.
        let hosted = self.node.replicas.get(self.shard);
        let turn = if hosted.is_some() { self.attempt / 2 } else { self.attempt };
        if let Some(hosted) = hosted.filter(|_| self.attempt < 4 || self.attempt % 2 == 1) {
            let known = hosted.leadership();
            if known.leads {
                return Some(self.node.broker);
            }
            if let Some(leader) = known.elsewhere() {
                return Some(leader);
            }
        }
        let view = self.node.meta.view()?;
        let replicas = view.slots.replicas(self.shard);
        replicas.get(turn % replicas.len().max(1)).map(|replica| replica.broker)
    }

    /// The shard has refused these slots. The search continues in its child once the placement lists that.
    async fn follow_split(&mut self, slots: Option<Slots>, from: Option<BrokerId>) -> Result<(), Refusal> {
        self.shard = Box::pin(redirect::after_split(self.node, self.shard, slots, self.deadline)).await?;
        // The parent's leader elects itself in the child.
        (self.hint, self.attempt) = (from, 0);
        Ok(())
    }

    /// The target could not; perhaps it said who can. False when patience is at its end.
    async fn next(&mut self, hint: Option<BrokerId>) -> bool {
        // A hint is followed at once the first time; later two brokers may be naming each other.
        self.hint = hint.filter(|_| self.attempt < 3);
        if self.hint.is_none() {
            let wait_ms = RETRY.wait_ms(self.attempt as u32, &mut Draws::new(self.node.host.rng().random()));
            tokio::time::sleep(Duration::from_millis(wait_ms)).await;
        }
        Instant::now() < self.deadline && !self.node.stop.is_cancelled()
    }
}

/// Proposes a command to the shard's leader and waits for its outcome. A refusal of `apply` is an outcome here.
pub(crate) async fn propose(node: &Node, shard: ShardId, command: Bytes) -> Result<Outcome, Refusal> {
    first(propose_run(node, shard, command).await?)
}

/// As [`propose`], for a command whose outcome matters only if it is a refusal.
pub(crate) async fn commit(node: &Node, shard: ShardId, made: &Command) -> Result<(), Refusal> {
    propose(node, shard, stentor_engine::command::encode(made)).await?.into_result().map(drop)
}

fn first(outcomes: Vec<Outcome>) -> Result<Outcome, Refusal> {
    outcomes.into_iter().next().ok_or_else(|| Reason::OutcomeUnknown.refusal())
}

/// The same of a command with several outcomes. One with a target follows it into the child of a split.
pub(crate) async fn propose_run(node: &Node, shard: ShardId, command: Bytes) -> Result<Vec<Outcome>, Refusal> {
    let mut finder = LeaderFinder::new(node, shard);
    let mut fate = Fate::Unsent;
    loop {
        let (target, shard) = (finder.target(), finder.shard);
        // A leader that lost its quorum answers when it has one again, if ever.
        let Ok(attempt) = timeout_at(finder.deadline, attempt(node, target, shard, &command)).await else {
            return Err(refusals::explained(node, shard, Reason::OutcomeUnknown.refusal()));
        };
        if is_redirect(&attempt) {
            finder.follow_split(slots::of_command(&command), target).await.map_err(|refusal| fate.tell(refusal))?;
            continue;
        }
        let hint = match attempt.map_err(|refusal| fate.tell(refusal))? {
            // The app is frozen. As an outcome, a task could take the refusal for final.
            Ok(outcomes) if shard != META_SHARD && outcomes.first() == Some(&Outcome::refused(Reason::Unavailable)) => {
                return Err(fate.tell(Reason::Unavailable.refusal()));
            }
            Ok(outcomes) => return Ok(outcomes),
            Err(NotProposed::Overloaded) => return Err(fate.tell(Reason::Overloaded.refusal())),
            Err(NotProposed::NotLeader { leader, .. }) => leader,
            Err(NotProposed::Unknown { leader }) => {
                fate = Fate::Unknown;
                leader
            }
        };
        if !finder.next(hint).await {
            return Err(refusals::explained(node, shard, fate.tell(Reason::Unavailable.refusal())));
        }
    }
}

/// Whether a split has taken the command's slot, before it was proposed or before it was applied.
fn is_redirect(attempt: &Result<ProposalAnswer, Refusal>) -> bool {
    match attempt {
        Ok(Ok(outcomes)) => matches!(outcomes[..], [Outcome::Refused { reason: Reason::WrongShard, .. }, ..]),
        Ok(Err(_)) => false,
        Err(refusal) => is_wrong_shard(refusal),
    }
}

/// What is known of a command's attempts so far.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate {
    /// None can have been applied.
    Unsent,
    /// One may have been.
    Unknown,
}

impl Fate {
    /// A refusal of the last attempt says nothing of an earlier one that may have been applied.
    fn tell(self, refusal: Refusal) -> Refusal {
        match self {
            Self::Unsent => refusal,
            Self::Unknown => Reason::OutcomeUnknown.refusal(),
        }
    }
}

/// Proposes a command where the shard's leader is said to be, once and nowhere else: for commands that should not be
/// carried out later than they were asked for.
///
/// # Errors
/// `OUTCOME_UNKNOWN` when the leader was lost with it, or has no quorum; with any other reason nothing was proposed.
pub(crate) async fn propose_once(node: &Node, shard: ShardId, command: Bytes) -> Result<Outcome, Refusal> {
    let mut finder = LeaderFinder::new(node, shard);
    let target = finder.target();
    let attempt = timeout_at(finder.deadline, attempt(node, target, shard, &command)).await;
    let unknown = |_| refusals::explained(node, shard, Reason::OutcomeUnknown.refusal());
    first(attempt.map_err(unknown)??.map_err(told_once)?)
}

fn told_once(not: NotProposed) -> Refusal {
    let reason = match not {
        NotProposed::NotLeader { .. } => Reason::Unavailable,
        NotProposed::Overloaded => Reason::Overloaded,
        NotProposed::Unknown { .. } => Reason::OutcomeUnknown,
    };
    reason.refusal()
}

async fn attempt(
    node: &Node,
    target: Option<BrokerId>,
    shard: ShardId,
    command: &Bytes,
) -> Result<ProposalAnswer, Refusal> {
    let nobody = NotProposed::NotLeader { leader: None, retry_here: false };
    let Some(target) = target else { return Ok(Err(nobody)) };
    if target == node.broker {
        return match checked(node, shard, command) {
            Ok(fit) => match Upload::of(node, &fit.decoded) {
                Some(upload) => Box::pin(upload.propose(node, fit, command.clone())).await,
                None => Ok(fit.hosted.proposer.call_for(fit.owner, command.clone(), fit.outcomes).await),
            },
            Err(Unfit::NotHere | Unfit::Early) => Ok(Err(nobody)),
            Err(Unfit::Refused(reason)) => Err(reason.refusal()),
        };
    }
    let Some(forwarder) = node.links.forwarder(target) else { return Ok(Err(nobody)) };
    let placement_version = node.meta.view().map_or(0, |view| view.version());
    let trace = child_trace().map(Box::new);
    let make = |id| {
        Out::Propose(Propose { id, shard: shard.0, placement_version, command: command.clone(), trace, defer_ms: 0 })
    };
    match forwarder.call(make).await {
        Ok(In::Proposed(done)) => match done.result {
            Some(proposed::Result::Outcome(outcome)) => Ok(Ok(vec![Outcome::from_proto(&outcome)])),
            Some(proposed::Result::Outcomes(outcomes)) => {
                Ok(Outcome::from_spans(&outcomes).ok_or(NotProposed::Unknown { leader: None }))
            }
            Some(proposed::Result::NotLeader(not)) if not.unknown => {
                Ok(Err(NotProposed::Unknown { leader: named(&not) }))
            }
            Some(proposed::Result::NotLeader(not)) => {
                Ok(Err(NotProposed::NotLeader { leader: named(&not), retry_here: not.retry_here }))
            }
            Some(proposed::Result::Refusal(refusal)) => Err(refusal),
            // An answer that this version does not know is none.
            None => Ok(Err(NotProposed::Unknown { leader: None })),
        },
        Ok(_) => Ok(Err(NotProposed::Unknown { leader: None })),
        Err(NoAnswer::Overloaded) => Ok(Err(NotProposed::Overloaded)),
        Err(NoAnswer::NotSent) => Ok(Err(nobody)),
        Err(NoAnswer::Unknown) => Ok(Err(NotProposed::Unknown { leader: None })),
    }
}

fn named(not: &NotLeader) -> Option<BrokerId> {
    (not.leader != 0).then_some(BrokerId(not.leader))
}

/// Asks the shard's leader; reads may be asked as often as needed. `make` gets the frame's id and its shard.
async fn ask(node: &Node, shard: ShardId, make: impl Fn(u64, u32) -> Out + Sync) -> Result<In, Refusal> {
    let mut finder = LeaderFinder::new(node, shard);
    loop {
        let (target, shard) = (finder.target(), finder.shard);
        let make = |id| make(id, shard.0);
        let asked = async {
            match target {
                Some(target) if target == node.broker => Ok(reads::call(node, make(0)).await),
                Some(target) => node.links.forwarder(target).ok_or(NoAnswer::NotSent)?.call(&make).await,
                None => Err(NoAnswer::NotSent),
            }
        };
        let answer = timeout_at(finder.deadline, asked).await.unwrap_or(Err(NoAnswer::Unknown));
        let hint = match answer {
            Ok(answer) if refusal_of(&answer).is_some_and(is_wrong_shard) => {
                finder.follow_split(slots::of_read(&make(0)), target).await?;
                continue;
            }
            Ok(answer) => match elsewhere(&answer) {
                Some(not) => named(not),
                None => return Ok(answer),
            },
            Err(NoAnswer::Overloaded) => return Err(Reason::Overloaded.refusal()),
            Err(_) => None,
        };
        if !finder.next(hint).await {
            return Err(refusals::explained(node, shard, Reason::Unavailable.refusal()));
        }
    }
}

pub(super) fn refusal_of(answer: &In) -> Option<&Refusal> {
    match answer {
        In::Read(ReadDone { result: Some(read_done::Result::Refusal(refusal)), .. }) => Some(refusal),
        In::Heads(HeadsDone { refusal, .. }) => refusal.as_ref(),
        In::Lookup(LookupDone { result: Some(lookup_done::Result::Refusal(refusal)), .. }) => Some(refusal),
        _ => None,
    }
}

fn elsewhere(answer: &In) -> Option<&NotLeader> {
    match answer {
        In::Read(ReadDone { result: Some(read_done::Result::NotLeader(not)), .. }) => Some(not),
        In::Heads(HeadsDone { not_leader: Some(not), .. }) => Some(not),
        In::Lookup(LookupDone { result: Some(lookup_done::Result::NotLeader(not)), .. }) => Some(not),
        _ => None,
    }
}

/// One page.
pub(crate) async fn read(node: &Node, mut read: Read) -> Result<HistoryResponse, Refusal> {
    read.trace = child_trace().map(Box::new);
    match ask(node, ShardId(read.shard), |id, shard| Out::Read(Read { id, shard, ..read.clone() })).await? {
        In::Read(ReadDone { result: Some(read_done::Result::Page(page)), .. }) => Ok(page),
        In::Read(ReadDone { result: Some(read_done::Result::Refusal(refusal)), .. }) => Err(refusal),
        _ => Err(Reason::Internal.refusal()),
    }
}

/// Where streams begin.
pub(crate) async fn heads(node: &Node, mut heads: Heads) -> Result<Vec<ConversationState>, Refusal> {
    heads.trace = child_trace().map(Box::new);
    let shard = ShardId(heads.shard);
    match ask(node, shard, |id, shard| Out::Heads(Heads { id, shard, ..heads.clone() })).await? {
        In::Heads(HeadsDone { refusal: Some(refusal), .. }) => Err(refusal),
        In::Heads(done) => Ok(done.states),
        _ => Err(Reason::Internal.refusal()),
    }
}

/// Reads of a user's shard, or one conversation's description.
pub(crate) async fn lookup(node: &Node, mut lookup: Lookup) -> Result<lookup_done::Result, Refusal> {
    lookup.trace = child_trace().map(Box::new);
    let shard = ShardId(lookup.shard);
    match ask(node, shard, |id, shard| Out::Lookup(Lookup { id, shard, ..lookup.clone() })).await? {
        In::Lookup(LookupDone { result: Some(lookup_done::Result::Refusal(refusal)), .. }) => Err(refusal),
        In::Lookup(LookupDone { result: Some(result), .. }) => Ok(result),
        _ => Err(Reason::Internal.refusal()),
    }
}

impl crate::query::Router for Node {
    fn lookup(&self, asked: Lookup) -> BoxFuture<'_, Result<lookup_done::Result, Refusal>> {
        Box::pin(lookup(self, asked))
    }

    fn propose(&self, shard: ShardId, command: Bytes) -> BoxFuture<'_, Result<(), Refusal>> {
        Box::pin(async move { propose(self, shard, command).await?.into_result().map(drop) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_that_is_proposed_once_is_never_refused_as_if_nothing_had_happened() {
        let not_leader = NotProposed::NotLeader { leader: None, retry_here: true };
        assert_eq!(told_once(not_leader).reason, "UNAVAILABLE");
        assert_eq!(told_once(NotProposed::Overloaded).reason, "OVERLOADED");
        let unknown = told_once(NotProposed::Unknown { leader: Some(BrokerId(1)) });
        assert_eq!((unknown.reason.as_str(), unknown.retryable), ("OUTCOME_UNKNOWN", true));
    }

    #[test]
    fn once_an_attempt_may_have_been_applied_no_refusal_says_that_nothing_happened() {
        for reason in [Reason::Unavailable, Reason::Overloaded, Reason::Internal] {
            assert_eq!(Fate::Unsent.tell(reason.refusal()), reason.refusal());
            let told = Fate::Unknown.tell(reason.refusal());
            assert_eq!((told.reason.as_str(), told.retryable), ("OUTCOME_UNKNOWN", true));
        }
    }
}
