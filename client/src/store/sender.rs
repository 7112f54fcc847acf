//! Transmits the outbox, each conversation in its order. A send is marked on disk, with the time of its first attempt, before
//! it can leave. A later run repeats it under the same client id, and the server then returns the first result.

use std::{
    collections::{HashMap, HashSet},
    convert::Infallible,
    sync::Arc,
};

use futures_util::{StreamExt, stream::FuturesUnordered};
use prost::Message;
use rusqlite::params;
use stentor_proto::{
    method::messages,
    reason::Reason,
    record,
    v1::{self, item::Item},
};
use tokio::sync::oneshot;

use super::{
    Store,
    layer::{Failure, Layer},
    outbox::Entry,
};
use crate::{
    ClientError, ConversationId, Incoming, SendNo, Sent, Seq, StampMs,
    error::Result,
    rpc::default,
    shared::{Command, SendTicket},
};

/// The most plain sends of a conversation that are in the session at once.
const ROUND: usize = 256;
/// The search for sends with an unknown outcome reads at most this many pages of history.
const SEARCH_PAGES: usize = 200;
/// It reads this far before their first attempt, for clocks that differ.
const SEARCH_SLACK_MS: u64 = 3_600_000;

/// A send that is about to leave.
struct Started {
    position: u64,
    send: v1::Send,
    /// An earlier attempt may have been accepted.
    in_doubt: bool,
}

impl Store {
    pub(super) async fn send_all(self: &Arc<Self>) -> Infallible {
        let (mut active, mut busy) = (HashSet::new(), FuturesUnordered::new());
        loop {
            let fresh = std::mem::take(&mut self.outbox.queues.lock().fresh);
            for id in fresh {
                if active.insert(id.clone()) {
                    busy.push(self.send_in(id));
                }
            }
            tokio::select! {
                () = self.outbox.queued.notified() => {}
                Some(id) = busy.next() => {
                    active.remove(&id);
                    if self.has_waiting(&id) {
                        self.outbox.queues.lock().fresh.insert(id);
                    }
                }
            }
        }
    }

    fn has_waiting(&self, id: &ConversationId) -> bool {
        self.outbox.queues.lock().waiting(id).next().is_some()
    }

    /// Sends until the conversation has nothing left.
    async fn send_in(self: &Arc<Self>, id: ConversationId) -> ConversationId {
        let (mut attempt, mut required) = (0, false);
        while self.has_waiting(&id) {
            self.until_online(true).await;
            if let Some(is_done) = Box::pin(self.run_action(&id)).await {
                if !is_done {
                    self.back_off(&mut attempt).await;
                }
                continue;
            }
            let is_encrypted = match &self.layer {
                Some(layer) => layer.is_encrypted(&id, required).await,
                None => Ok(false),
            };
            let is_encrypted = match is_encrypted {
                Ok(is_encrypted) => is_encrypted,
                Err(Failure::Refused(refusal)) if !refusal.retryable => {
                    let first = self.outbox.queues.lock().waiting(&id).next().map(|(at, it)| (at, it.in_doubt));
                    if let Some((position, in_doubt)) = first {
                        self.finish(&id, position, Err(final_error(refusal, in_doubt)));
                    }
                    continue;
                }
                Err(failure) => {
                    self.pause(failure, &mut attempt).await;
                    continue;
                }
            };
            let Some(round) = self.start_round(&id, is_encrypted).await else {
                self.back_off(&mut attempt).await;
                continue;
            };
            attempt = 0;
            match self.layer.as_ref().filter(|_| is_encrypted) {
                Some(layer) => self.send_encrypted(&id, &**layer, round).await,
                None => required = self.send_plain(&id, round, self.layer.is_some() && !required).await,
            }
        }
        id
    }

    pub(super) async fn pause(&self, failure: Failure, attempt: &mut u32) {
        match failure {
            Failure::Refused(refusal) => {
                *self.wire.shared.retry_reason.lock() = Some(refusal.clone().into());
                self.back_off_after(&refusal, attempt).await;
            }
            Failure::Lost(why) => {
                tracing::debug!(why, "a send is repeated");
                self.back_off(attempt).await;
            }
        }
    }

    /// Marks the next sends as started. Returns `None` if that could not be stored.
    async fn start_round(&self, id: &ConversationId, is_encrypted: bool) -> Option<Vec<Started>> {
        let mut round = Vec::new();
        // A message with local files goes alone, so that no later one overtakes it if they must be uploaded again.
        let has_files = self.outbox.queues.lock().waiting(id).next().is_some_and(|it| it.1.action.is_some());
        let most = if is_encrypted || has_files { 1 } else { ROUND };
        let is_ready = |entry: &Entry| entry.action.as_ref().is_none_or(|action| action.is_uploaded);
        for (position, entry) in self.outbox.queues.lock().waiting(id).take(most).take_while(|it| is_ready(it.1)) {
            if is_encrypted && entry.send.client_id.is_empty() {
                entry.send.client_id = self.new_client_id();
            }
            if (self.is_full || is_encrypted) && entry.send.first_try_ms == 0 {
                entry.send.first_try_ms = self.now_ms();
            }
            entry.started = true;
            round.push(Started { position, send: entry.send.clone(), in_doubt: entry.in_doubt });
        }
        if self.is_full {
            let rows: Vec<_> = round.iter().map(|it| (it.position, it.send.encode_to_vec())).collect();
            let sql = "UPDATE outbox SET send = ?, started = 1 WHERE position = ? AND started = 0";
            let write = self.wire.db.run(move |tx| {
                rows.iter().try_for_each(|(position, send)| tx.change(sql, params![send, position]).map(drop))
            });
            write.await.map_err(|error| self.wire.notify(Incoming::StoreFailed(error))).ok()?;
        }
        Some(round)
    }

    /// Sends a round with send numbers. Returns true if some were left in the outbox, to be encrypted.
    async fn send_plain(self: &Arc<Self>, id: &ConversationId, round: Vec<Started>, can_encrypt: bool) -> bool {
        let mut answers = Vec::with_capacity(round.len());
        for started in &round {
            let (reply, answer) = oneshot::channel();
            let ticket = SendTicket { reply, conversation: id.clone(), _window: None };
            self.wire.command(Command::Send { send: Box::new(started.send.clone()), ticket }).await;
            answers.push(answer);
        }
        let (mut required, mut doubtful) = (false, Vec::new());
        for (started, answer) in round.into_iter().zip(answers) {
            // Without an answer the session is ending, and so is this task.
            let Ok(result) = answer.await else { return std::future::pending().await };
            match result {
                Err(ClientError::Refused(it)) if can_encrypt && it.reason == Reason::EncryptionRequired.code() => {
                    required = true
                }
                Err(ClientError::Refused(it)) => self.conclude(id, started, Err(it.into()), &mut doubtful),
                Err(ClientError::Unknown(why)) => doubtful.push((started, why)),
                result => self.finish(id, started.position, result),
            }
        }
        self.search(id, doubtful).await;
        required
    }

    async fn send_encrypted(self: &Arc<Self>, id: &ConversationId, layer: &dyn Layer, round: Vec<Started>) {
        let mut doubtful = Vec::new();
        for mut started in round {
            let mut attempt = 0;
            self.wire.shared.retries.first_attempt();
            let result = loop {
                match layer.send(started.send.clone()).await {
                    Ok(sent) => {
                        self.wire.shared.retries.record(None, std::time::Duration::ZERO);
                        break Ok(sent);
                    }
                    Err(Failure::Refused(refusal)) if !refusal.retryable => break Err(refusal),
                    Err(failure) => {
                        started.in_doubt |= match &failure {
                            Failure::Refused(refusal) => refusal.reason == Reason::OutcomeUnknown.code(),
                            Failure::Lost(_) => true,
                        };
                        self.pause(failure, &mut attempt).await;
                    }
                }
                self.until_online(true).await;
            };
            self.conclude(id, started, result, &mut doubtful);
        }
        self.search(id, doubtful).await;
    }

    /// Finishes a send, unless its refusal leaves open whether an earlier attempt was accepted.
    fn conclude(
        self: &Arc<Self>,
        id: &ConversationId,
        started: Started,
        result: std::result::Result<v1::Sent, v1::Refusal>,
        doubtful: &mut Vec<(Started, String)>,
    ) {
        let result: Result<Sent> = result.map_err(|refusal| final_error(refusal, started.in_doubt)).map(|it| Sent {
            seq: Seq(it.seq),
            stamp_ms: StampMs(it.stamp_ms),
            repeat: it.repeat,
            send_no: SendNo(it.send_no),
        });
        match result {
            // `final_error` has made it an unknown outcome if the send is in doubt.
            Err(ClientError::Refused(it))
                if it.reason == Reason::UnknownFile.code() && self.restart_uploads(id, started.position) => {}
            Err(ClientError::Unknown(why)) => doubtful.push((started, why)),
            result => self.finish(id, started.position, result),
        }
    }

    /// Looks in the history for sends whose outcome the server cannot tell. Those that are not there are never sent again.
    async fn search(self: &Arc<Self>, id: &ConversationId, doubtful: Vec<(Started, String)>) {
        let keyed: Vec<_> = doubtful.iter().map(|(it, _)| &it.send).filter(|send| !send.client_id.is_empty()).collect();
        let wanted: HashSet<_> = keyed.iter().map(|send| (send.client_id.as_bytes(), send.sent_at_ms)).collect();
        let since_ms = keyed.iter().map(|send| send.first_try_ms).min().unwrap_or(0).saturating_sub(SEARCH_SLACK_MS);
        let user = self.wire.identity().map_or("", |identity| identity.user.as_str());
        let (mut found, mut before_seq) = (HashMap::new(), None);
        for _ in 0..SEARCH_PAGES {
            if found.len() == wanted.len() {
                break;
            }
            let request =
                v1::HistoryRequest { conversation: id.to_string(), before_seq, with_deleted: true, ..default() };
            let Ok(page) = self.ask::<messages::History>(v1::HistoryRequest { linearizable: true, ..request }).await
            else {
                break;
            };
            let (mut first, mut is_older) = (None, false);
            for item in page.items.into_iter().filter_map(|item| item.item) {
                let header = match item {
                    Item::Record(bytes) => record::header(&bytes).unwrap_or_default(),
                    Item::Hidden(hidden) => v1::EventHeader { seq: hidden.from, stamp_ms: u64::MAX, ..default() },
                };
                (first, is_older) = (first.or(Some(header.seq)), is_older || header.stamp_ms < since_ms);
                if header.sender == user.as_bytes() && wanted.contains(&(&header.client_id[..], header.sent_at_ms)) {
                    let (seq, stamp_ms) = (Seq(header.seq), StampMs(header.stamp_ms));
                    found.insert(
                        header.client_id.to_vec(),
                        Sent { seq, stamp_ms, repeat: true, send_no: SendNo(header.send_no) },
                    );
                }
            }
            before_seq = first.filter(|&first| first > 1 && !is_older);
            if before_seq.is_none() {
                break;
            }
        }
        for (started, why) in &doubtful {
            let sent = found.get(started.send.client_id.as_bytes()).copied();
            self.finish(id, started.position, sent.ok_or_else(|| ClientError::Unknown(why.clone())));
        }
    }
}

/// The error for a final refusal. The server looks for the first result of a client id before it judges a send, but not if it
/// has forgotten the id or the sender, or the send has become ciphertext since. A device forgets a file's key with its message.
pub(super) fn final_error(refusal: v1::Refusal, in_doubt: bool) -> ClientError {
    use Reason::{ClientIdReused, DedupWindowPassed, NotAParticipant, UnknownConversation, UnknownFile};
    match Reason::from_code(&refusal.reason) {
        Some(DedupWindowPassed) => ClientError::Unknown(refusal.message),
        Some(ClientIdReused | NotAParticipant | UnknownConversation | UnknownFile) if in_doubt => {
            ClientError::Unknown(refusal.message)
        }
        _ => ClientError::Refused(refusal.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::{ClientError, Reason, final_error};

    #[test]
    fn a_forgotten_file_leaves_open_whether_an_earlier_attempt_was_accepted() {
        assert!(matches!(final_error(Reason::UnknownFile.refusal(), true), ClientError::Unknown(_)));
        assert!(matches!(final_error(Reason::UnknownFile.refusal(), false), ClientError::Refused(_)));
        assert!(matches!(final_error(Reason::EmptyBody.refusal(), true), ClientError::Refused(_)));
    }
}
