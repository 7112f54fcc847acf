//! Batches of sends, deletions and participant changes. Each item is an ordinary keyed command, and many are in flight at
//! once, so that they share log entries and fsyncs.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

use futures_util::{StreamExt, stream};
use stentor_proto::{
    ids::{ClientId, UserId},
    internal::change_participant::Change,
    reason::Reason,
    text::quoted,
    v1::{
        BatchDelete, BatchResponse, BatchResult, BatchSend, ChangeParticipantsRequest, DeleteBatchRequest,
        DeleteRequest, ParticipantAction, ParticipantChange, ParticipantRequest, Refusal, Role, Send, SendBatchRequest,
    },
};
use stentor_transport::token::Claims;

use super::pipeline::Pending;
use crate::handlers::{Handlers, conversation_id, fresh_id};

/// Items of one batch.
const MAX_ITEMS: usize = 500;
/// Bytes of a batch's client id, which leaves room for an item's index.
const MAX_CLIENT_ID_BYTES: usize = 60;
/// Commands in flight for one conversation, and conversations of a `SendBatch` that are served concurrently.
const IN_FLIGHT: usize = 128;

/// An item's index in the request, and its seq or refusal.
type Placed = (usize, Result<u64, Refusal>);

impl Handlers {
    /// Sends many messages.
    pub(crate) async fn send_batch(
        &self,
        claims: &Claims,
        request: SendBatchRequest,
    ) -> Result<BatchResponse, Refusal> {
        let key = self.begin_batch(claims, ("sends", request.sends.len()), &request.client_id)?;
        let permit = self.admit_sends(claims, request.sends.len())?;
        let (mut results, mut queues) = (Vec::new(), BTreeMap::<String, VecDeque<Pending>>::new());
        let items: Vec<_> = request.sends.into_iter().map(|item| sender_and_send(claims, item)).collect();
        let senders: Vec<&str> = items.iter().map(|item| item.as_ref().map_or("", |it| it.0.user.as_str())).collect();
        let suspensions = self.cluster.suspensions(&claims.app, &senders).await?;
        for (index, (item, suspension)) in items.into_iter().zip(suspensions).enumerate() {
            match suspension.map_or(item, |why| Err(why.into())) {
                Ok((claims, send)) => {
                    let send = Send { client_id: format!("{key}/{index}"), first_try_ms: request.first_try_ms, ..send };
                    let queue = queues.entry(send.conversation.clone()).or_default();
                    match self.prepare_send(&claims, send, None).await {
                        Ok(send) => queue.push_back(Pending { index, send, is_repeat: false }),
                        Err(refusal) => results.push((index, Err(refusal))),
                    }
                }
                Err(refusal) => results.push((index, Err(refusal))),
            }
        }
        let sends: Vec<_> = queues
            .into_values()
            .map(|queue| self.send_in_order(&claims.app, queue, IN_FLIGHT, Duration::ZERO))
            .collect();
        results.extend(run_all(sends).await.into_iter().flatten().map(|(index, sent)| (index, sent.map(|it| it.seq))));
        if let Some(mut permit) = permit
            && !results.iter().any(|(_, result)| result.as_ref().is_err_and(|refusal| refusal.retryable))
        {
            permit.mark_served();
        }
        Ok(response(results))
    }

    /// Deletes many messages.
    pub(crate) async fn delete_batch(
        &self,
        claims: &Claims,
        request: DeleteBatchRequest,
    ) -> Result<BatchResponse, Refusal> {
        let key = self.begin_batch(claims, ("messages", request.messages.len()), &request.client_id)?;
        let mut deletions = Vec::new();
        for (index, BatchDelete { conversation, seq }) in request.messages.into_iter().enumerate() {
            let request = DeleteRequest { conversation, seq, client_id: format!("{key}/{index}") };
            deletions.push(async move { (index, self.delete(claims, request).await.map(|deleted| deleted.seq)) });
        }
        Ok(response(run_all(deletions).await))
    }

    /// Changes many participants. With one change per user, only the rule about the last owner depends on their order.
    pub(crate) async fn change_participants(
        &self,
        claims: &Claims,
        request: ChangeParticipantsRequest,
    ) -> Result<BatchResponse, Refusal> {
        let key = self.begin_batch(claims, ("changes", request.changes.len()), &request.client_id)?;
        conversation_id(&request.conversation)?;
        let mut users = BTreeSet::new();
        if let Some(twice) = request.changes.iter().find(|change| !users.insert(change.user.clone())) {
            return Err(Reason::Malformed.with(format!("`changes` names the user {} twice", quoted(&twice.user))));
        }
        let (mut new_owners, mut others) = (Vec::new(), Vec::new());
        for (index, item) in request.changes.into_iter().enumerate() {
            let change = change_of(&item);
            let makes_owner = item.role() == Role::Owner && item.action() != ParticipantAction::Remove;
            let (conversation, client_id) = (request.conversation.clone(), format!("{key}/{index}"));
            let single =
                ParticipantRequest { conversation, user: item.user, role: item.role, client_id, ..Default::default() };
            let changed = async move {
                match change {
                    Ok(change) => (index, self.change(claims, single, change).await.map(|changed| changed.seq)),
                    Err(refusal) => (index, Err(refusal)),
                }
            };
            if makes_owner { new_owners.push(changed) } else { others.push(changed) }
        }
        let mut results = run_all(new_owners).await;
        results.extend(run_all(others).await);
        Ok(response(results))
    }

    /// Checks what all batches share, and returns the prefix of the items' keys.
    fn begin_batch(&self, claims: &Claims, (field, items): (&str, usize), client_id: &str) -> Result<String, Refusal> {
        if !claims.admin {
            return Err(Reason::AdminOnly.refusal());
        }
        if items == 0 {
            return Err(Reason::Malformed.invalid(field, "empty", "at least 1 item"));
        }
        Reason::Malformed.at_most(field, items, MAX_ITEMS, "items")?;
        if client_id.is_empty() {
            return Ok(fresh_id(self.cluster.host()));
        }
        Reason::BadId.at_most("clientId", client_id.len(), MAX_CLIENT_ID_BYTES, "bytes")?;
        ClientId::check_field("clientId", client_id.as_bytes()).map(str::to_owned)
    }
}

async fn run_all<F: Future>(calls: Vec<F>) -> Vec<F::Output> {
    stream::iter(calls).buffer_unordered(IN_FLIGHT).collect().await
}

fn sender_and_send(admin: &Claims, BatchSend { message, sender }: BatchSend) -> Result<(Claims, Send), Refusal> {
    let send = message.ok_or_else(|| Reason::Malformed.with("`message` is missing"))?;
    if send.send_no > 0 || send.done_no > 0 || send.first_try_ms > 0 || !send.client_id.is_empty() {
        return Err(Reason::Malformed.with("`message` cannot have `sendNo`, `doneNo`, `clientId` or `firstTryMs`"));
    }
    if sender.is_empty() {
        return Ok((admin.clone(), send));
    }
    Ok((Claims { user: UserId::from_field("sender", &sender)?, device: None, admin: false, ..admin.clone() }, send))
}

fn change_of(item: &ParticipantChange) -> Result<Change, Refusal> {
    match item.action() {
        ParticipantAction::Add => Ok(Change::Add),
        ParticipantAction::Remove => Ok(Change::Remove),
        ParticipantAction::ChangeRole => Ok(Change::Role),
        ParticipantAction::Unspecified => {
            Err(Reason::Malformed.invalid("action", item.action, "PARTICIPANT_ACTION_ADD, _REMOVE or _CHANGE_ROLE"))
        }
    }
}

fn response(mut placed: Vec<Placed>) -> BatchResponse {
    placed.sort_unstable_by_key(|(index, _)| *index);
    let refused = placed.iter().filter(|(_, result)| result.is_err()).count() as u32;
    let result = |(_, result): Placed| match result {
        Ok(seq) => BatchResult { seq, refusal: None },
        Err(refusal) => BatchResult { seq: 0, refusal: Some(refusal) },
    };
    BatchResponse { results: placed.into_iter().map(result).collect(), refused }
}
