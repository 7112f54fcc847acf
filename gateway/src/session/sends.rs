//! Turns a session's sends into one command per run and a response per send. No send number may be skipped: a send that
//! is not proposed gets a retryable refusal, as do all after it, and a final refusal goes through `apply` because it
//! consumes the number.

use std::ops::{Range, RangeInclusive};

use stentor_api::{Cluster, card};
use stentor_engine::{command, conversation::extras, effect::Outcome};
use stentor_flow::limits;
use stentor_proto::{
    Bytes,
    ids::{ConversationId, ShardId},
    internal::{self, OutcomeSpan, RunItem},
    reason::Reason,
    v1::{self, Refusal},
};
use tokio::time::Instant;

use super::{Session, screening::Run, unexpected};
use crate::inbox::{Purpose, Reply};

/// What an item counts for in a device's bytes besides its body and its content type.
const ITEM_BYTES: usize = 16;

/// Who sent it where, and its first number.
pub(super) struct Head {
    pub(super) conversation: String,
    pub(super) send_no: u64,
    pub(super) done_no: u64,
}

impl Session {
    /// One send. What nothing can come of is refused at once, since no number can be taken for it.
    pub(super) fn send(&mut self, mut send: v1::Send, frame_bytes: usize) {
        self.core.metrics.sends.inc();
        let head =
            Head { conversation: std::mem::take(&mut send.conversation), send_no: send.send_no, done_no: send.done_no };
        let client_key = (!send.client_id.is_empty()).then(|| internal::ClientKey {
            client_id: std::mem::take(&mut send.client_id).into(),
            first_try_ms: send.first_try_ms,
        });
        let mut item = command::item_of(send, client_key);
        let linked = self.link_send(&head, &mut item);
        if let Err(refusal) = linked.and_then(|()| self.take(&head, vec![item], &[frame_bytes])) {
            self.refuse_sends(&head.conversation, head.send_no, 0..1, &refusal);
        }
    }

    /// Sends in a row. A refusal ends the connection: no client makes such a run.
    pub(super) fn send_run(&mut self, run: v1::SendRun) -> Result<(), Refusal> {
        let bytes: usize = run.items.iter().map(|item| item.body.len()).sum();
        if run.items.is_empty() {
            return Err(Reason::Malformed.invalid("items", "empty", "at least 1 send"));
        }
        Reason::Malformed.at_most("items", run.items.len(), limits::RUN_SENDS, "sends")?;
        Reason::Malformed.at_most("items", bytes, limits::RUN_BYTES, "bytes")?;
        self.core.metrics.sends.inc_by(run.items.len() as u64);
        let head = Head { conversation: run.conversation, send_no: run.send_no, done_no: run.done_no };
        let sizes = run.items.iter().map(|item| ITEM_BYTES + item.body.len() + item.content_type.len());
        let sizes: Vec<usize> = sizes.collect();
        let plain = |item: v1::SendItem| RunItem {
            kind: item.kind,
            content_type: Bytes::from(item.content_type),
            sent_at_ms: item.sent_at_ms,
            body: item.body,
            reply_to: item.reply_to,
            vanish_after_ms: item.vanish_after_ms,
            ..RunItem::default()
        };
        self.take(&head, run.items.into_iter().map(plain).collect(), &sizes)
    }

    /// Proposes what the device's rates allow, and refuses the rest for now. An error is for what no number can be taken for.
    fn take(&mut self, head: &Head, mut items: Vec<RunItem>, sizes: &[usize]) -> Result<(), Refusal> {
        let (count, send_no) = (items.len(), head.send_no);
        command::check_numbers(send_no, head.done_no, count)?;
        // Before anything is remembered of it: what is no id may be as long as a frame.
        let conversation = ConversationId::from_field("conversation", &head.conversation)?;
        let (admitted, refused) = match self.core.shard_of(&self.who.app, conversation.as_str()) {
            Ok(shard) => {
                let (admitted, refused) = self.admit(shard, (conversation.as_str(), send_no), sizes);
                items.truncate(admitted);
                self.propose_sends(shard, &conversation, head, items)?;
                (admitted, refused)
            }
            Err(reason) => (0, Err(reason.refusal())),
        };
        if let Err(refusal) = refused {
            self.refuse_sends(conversation.as_str(), send_no, admitted..count, &refusal);
        }
        Ok(())
    }

    fn propose_sends(
        &mut self,
        shard: ShardId,
        conversation: &ConversationId,
        &Head { send_no, done_no, .. }: &Head,
        items: Vec<RunItem>,
    ) -> Result<(), Refusal> {
        let count = items.len();
        if count == 0 {
            return Ok(());
        }
        let (largest, mut invalid) = (self.core.config.limits.max_body_bytes, Vec::new());
        let has_entities = !self.admin && items.iter().any(|item| !item.entities.is_empty());
        let config = has_entities.then(|| self.core.keys().config(&self.who.app));
        let policy = config.as_ref().and_then(|config| config.policy.as_ref());
        // Other sends of an admin's device have the rights of its user.
        let as_admin = self.admin && items.iter().all(|item| item.system);
        let check = |(place, mut item): (usize, RunItem)| {
            item.needs_role = extras::needed_role(policy, &item.entities);
            let (item, refusal) = card::checked(command::try_item(item, largest), || self.admin);
            invalid.extend(refusal.map(|refusal| (place, refusal)));
            item
        };
        let mut run = internal::SendRun {
            actor: Some(command::actor(&self.who.user, Some(&self.who.device), as_admin)),
            send_no,
            done_no,
            session_no: self.server.session_no().0,
            items: items.into_iter().enumerate().map(check).collect(),
        };
        if self.shared.is_some() {
            (run.send_no, run.done_no, run.session_no) = (0, 0, 0);
            invalid.pop().map_or(Ok(()), |(_, refusal)| Err(refusal))?;
        }
        let checks = if self.admin { None } else { <dyn Cluster>::content_checks(&*self.core, &self.who.app) };
        let held = (checks.is_some() || !self.screening.is_empty()).then(|| run.clone());
        let command = command::send_run(&self.who.app, conversation, run);
        command::validate(&command)?;
        self.server.sends_started(shard, count, self.core.now_ms());
        if let Some(run) = held {
            let (conversation, since) = (conversation.clone(), Instant::now());
            self.screening.push(checks, Run { shard, conversation, run, send_no, invalid, since });
            return Ok(());
        }
        let (conversation, since) = (conversation.to_string(), Instant::now());
        self.propose_to(shard, &command, Purpose::Sends { shard, conversation, send_no, count, invalid, since });
        Ok(())
    }

    /// Proposes a run that was valid before its checks, which leave it valid.
    pub(super) fn propose_screened(&mut self, Run { shard, conversation, run, send_no, invalid, since }: Run) {
        let count = run.items.len();
        let command = command::send_run(&self.who.app, &conversation, run);
        let conversation = conversation.to_string();
        self.propose_to(shard, &command, Purpose::Sends { shard, conversation, send_no, count, invalid, since });
    }

    /// Tells of those that are traced, if any are.
    pub(super) fn trace_sends(&self, conversation: &str, result: &Result<Reply, Refusal>, since: Instant) {
        let (Some(traces), Ok(reply)) = (&self.core.traces, result) else { return };
        let accepted = |outcome: &Outcome, more: u32| match outcome {
            Outcome::Accepted { seq, repeat: false, .. } => seq.0..=seq.0.saturating_add(more.into()),
            _ => RangeInclusive::new(1, 0),
        };
        let app = self.who.app.as_str();
        match reply {
            Reply::Outcome(outcome) => traces.sent(app, conversation, accepted(outcome, 0), since),
            Reply::Outcomes(spans) => {
                for span in spans {
                    let outcome = span.outcome.as_ref().map(Outcome::from_proto);
                    let seqs = outcome.map(|outcome| accepted(&outcome, span.more.min(limits::RUN_SENDS as u32)));
                    seqs.into_iter().for_each(|seqs| traces.sent(app, conversation, seqs, since));
                }
            }
            _ => {}
        }
    }

    pub(super) fn sends_answered(
        &mut self,
        shard: ShardId,
        conversation: String,
        send_no: u64,
        count: usize,
        invalid: &[(usize, Refusal)],
        result: Result<Reply, Refusal>,
    ) {
        self.server.sends_answered(shard, count, result.is_ok(), self.core.now_ms());
        let result = match result {
            // A run of one has one.
            Ok(Reply::Outcome(outcome)) if count == 1 => {
                Ok(Reply::Outcomes(vec![OutcomeSpan { outcome: Some(outcome.to_proto()), more: 0 }]))
            }
            result => result,
        };
        match result {
            Ok(Reply::Outcomes(spans)) => {
                let mut told = 0;
                for span in spans {
                    // A broker that says more than was asked is believed no further.
                    let places = told..(told + 1 + span.more as usize).min(count);
                    told = places.end;
                    self.span_answered(&conversation, send_no, places, &span, invalid);
                }
                if told < count {
                    let unknown = Reason::OutcomeUnknown.refusal();
                    self.refuse_sends(&conversation, send_no, told..count, &unknown);
                }
            }
            other => self.refuse_sends(&conversation, send_no, 0..count, &unexpected(other)),
        }
    }

    fn span_answered(
        &mut self,
        conversation: &str,
        send_no: u64,
        places: Range<usize>,
        span: &OutcomeSpan,
        invalid: &[(usize, Refusal)],
    ) {
        if places.is_empty() {
            return;
        }
        match span.outcome.as_ref().map(Outcome::from_proto) {
            Some(Outcome::Accepted { seq, stamp, repeat, .. }) => self.out.push(v1::Sent {
                conversation: conversation.into(),
                send_no: send_no + places.start as u64,
                seq: seq.0,
                stamp_ms: stamp.0,
                repeat,
                more: (places.len() - 1) as u32,
            }),
            Some(Outcome::Refused { reason, last }) => {
                if matches!(reason, Reason::NotAParticipant | Reason::UnknownConversation) {
                    self.charge_stranger(places.len());
                }
                for place in places {
                    let detailed = invalid.iter().find(|(at, refusal)| *at == place && refusal.reason == reason.code());
                    let refusal = detailed.map_or_else(|| reason.refusal(), |(_, refusal)| refusal.clone());
                    self.refuse_sends(conversation, send_no, place..place + 1, &Refusal { last: last.0, ..refusal });
                }
            }
            Some(barred @ Outcome::Barred { .. }) => {
                self.refuse_sends(conversation, send_no, places, &barred.refusal().unwrap_or_default());
            }
            _ => self.refuse_sends(conversation, send_no, places, &Reason::Internal.refusal()),
        }
    }

    /// Refuses the sends at these places behind the one with `send_no`.
    fn refuse_sends(&mut self, conversation: &str, send_no: u64, places: Range<usize>, refusal: &Refusal) {
        for place in places {
            self.core.metrics.refused_sends.inc();
            let (conversation, send_no) = (conversation.into(), send_no + place as u64);
            // The client of a shared session must not take the device's count for its own.
            let last = if self.shared.is_some() { send_no.saturating_sub(1) } else { refusal.last };
            let refusal = Some(Refusal { last, ..refusal.clone() });
            self.out.push(v1::SendRefused { conversation, send_no, refusal });
        }
    }
}
