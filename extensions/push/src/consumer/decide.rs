//! Reads messages, participants and users, and turns the engine's verdicts into notifications. It writes nothing.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures_util::{StreamExt, stream};
use stentor_api::is_quiet;
use stentor_engine::push::providers::is_configured;
use stentor_engine::push::{
    SMALL_PARTICIPANTS,
    decide::{Judge, Pass, Verdict},
    message::{Message, Place, REMINDER, payload},
    rounds::Step,
    rtc::{News, Rung},
    schedule::Batch,
};
use stentor_proto::{
    ids::{ShardId, UserId},
    internal::{PushAudience, PushAudienceRequest, PushReader, PushRegistration, PushUser, PushUsersRequest},
    push_queries::USERS,
    v1::{ConversationKind, CountUnreadRequest, PushPayload, PushProvider, PushToken},
};
use stentor_transport::token::Claims;
use tokio::{
    sync::{OnceCell, mpsc},
    time::{Instant, timeout, timeout_at},
};

use super::app::App;

/// How long the conversation's own shard is waited for, and a shard of some of its users.
pub(super) const CONVERSATION_TIMEOUT: Duration = Duration::from_secs(60);
const USERS_TIMEOUT: Duration = Duration::from_secs(15);
/// After this time, a notification goes without the sender's name or the badge.
const EXTRAS_TIMEOUT: Duration = Duration::from_secs(2);
/// Lookups that one batch has in flight.
const LOOKUPS_AT_ONCE: usize = 16;
const BADGES_AT_ONCE: usize = 4;

/// The verdict for one device. The payload has content only if it is `Notify`.
pub(super) struct Notice {
    pub(super) verdict: Verdict,
    pub(super) to: PushRegistration,
    pub(super) payload: PushPayload,
    /// It is part of a round.
    pub(super) is_bulk: bool,
    pub(super) decided_ms: u64,
    /// Dropped after the first attempt.
    pub(super) unsent: Option<mpsc::Sender<()>>,
}

impl Notice {
    pub(super) fn provider(&self) -> PushProvider {
        self.to.token.as_ref().map(PushToken::provider).unwrap_or_default()
    }
}

/// Where notices go.
pub(super) struct Sink {
    pub(super) queue: mpsc::Sender<Notice>,
    pub(super) unsent: mpsc::Sender<()>,
}

impl Sink {
    pub(super) async fn send(&self, notice: Notice) {
        // Without a dispatcher, the shard's loop ends too.
        let _ = self.queue.send(Notice { unsent: Some(self.unsent.clone()), ..notice }).await;
    }
}

/// Messages of one conversation, or the start of a call.
pub(super) struct Subject {
    query: PushAudienceRequest,
    messages: Vec<Message>,
    /// Only of a call.
    news: Option<News>,
    senders: Vec<String>,
    /// The first page of the audience. Its readers are taken out.
    audience: PushAudience,
    names: OnceCell<BTreeMap<String, String>>,
}

impl App {
    /// Notifies a small conversation, or those whom the batch mentions in a large one. True: it needs a round.
    pub(super) async fn notify(&self, batch: &Batch, sink: &Sink) -> bool {
        let Batch { conversation, after_seq, upto_seq, .. } = batch.clone();
        let query = PushAudienceRequest { conversation, after_seq, upto_seq, ..Default::default() };
        let Some(mut subject) = self.subject(query).await else { return false };
        let mut readers = self.all_readers(&mut subject).await;
        let is_large = subject.audience.participants > SMALL_PARTICIPANTS;
        if is_large {
            let mentioned: BTreeSet<String> = subject.messages.iter().flat_map(|it| it.mentioned.clone()).collect();
            let mentioned: Vec<String> = mentioned.into_iter().filter(|user| UserId::new(user).is_ok()).collect();
            for only in mentioned.chunks(USERS) {
                let query = PushAudienceRequest { only: only.to_vec(), ..subject.query.clone() };
                readers.extend(self.audience(&query).await.unwrap_or_default().readers);
            }
        }
        self.fan_out(&subject, readers, if is_large { Pass::Mentions } else { Pass::All }, sink).await;
        is_large
    }

    /// Former participants keep their rows, so a small conversation can have several pages.
    pub(super) async fn all_readers(&self, subject: &mut Subject) -> Vec<PushReader> {
        let mut readers = std::mem::take(&mut subject.audience.readers);
        let mut after = subject.audience.next.clone();
        while !after.is_empty() {
            let query = PushAudienceRequest { after, ..subject.query.clone() };
            let page = self.audience(&query).await.unwrap_or_default();
            readers.extend(page.readers);
            after = page.next;
        }
        readers
    }

    /// Notifies one page of a round. Returns where the round continues; empty at its end.
    pub(super) async fn step(&self, step: &Step, sink: &Sink) -> String {
        let Step { conversation, after_seq, upto_seq, min_read, after } = step.clone();
        let query = PushAudienceRequest {
            conversation,
            after_seq,
            upto_seq,
            only: Vec::new(),
            is_round: true,
            min_read,
            after,
        };
        let Some(mut subject) = self.subject(query).await else { return String::new() };
        let readers = std::mem::take(&mut subject.audience.readers);
        self.fan_out(&subject, readers, Pass::Round, sink).await;
        subject.audience.next
    }

    /// Decides a notice again, since the message may have been read or deleted, or the device signed out.
    pub(super) async fn decide_again(&self, old: &Notice) -> Option<Notice> {
        if old.payload.call != 0 {
            return Box::pin(self.decide_call_again(old)).await;
        }
        if old.payload.kind == REMINDER {
            return Box::pin(self.decide_reminder_again(old)).await;
        }
        let PushPayload { conversation, seq, user, .. } = old.payload.clone();
        let query = PushAudienceRequest {
            conversation,
            after_seq: seq.saturating_sub(1),
            upto_seq: seq,
            only: vec![user],
            ..Default::default()
        };
        let mut subject = self.subject(query).await?;
        let readers = std::mem::take(&mut subject.audience.readers);
        let notices = self.notices(&subject, readers, if old.is_bulk { Pass::Round } else { Pass::All }).await;
        notices.into_iter().find(|new| new.to.device == old.to.device)
    }

    /// `None` if no message of the query can notify anybody.
    async fn subject(&self, mut query: PushAudienceRequest) -> Option<Subject> {
        let (conversation, seqs) = (query.conversation.clone(), (query.after_seq, query.upto_seq));
        let mut messages =
            self.read(CONVERSATION_TIMEOUT, || self.handlers.push_messages(&self.id, &conversation, seqs)).await?;
        messages.retain(|message| message.excluded.is_none() && !message.sender.is_empty());
        query.upto_seq = messages.last()?.seq;
        if messages.iter().any(|message| message.mentions_all) {
            query.min_read = 0;
        }
        self.subject_of(query, messages, None).await
    }

    pub(super) async fn subject_of(
        &self,
        query: PushAudienceRequest,
        messages: Vec<Message>,
        news: Option<News>,
    ) -> Option<Subject> {
        let senders: BTreeSet<String> = messages.iter().map(|message| message.sender.clone()).collect();
        let audience = self.audience(&query).await?;
        Some(Subject {
            query,
            messages,
            news,
            senders: senders.into_iter().collect(),
            audience,
            names: OnceCell::new(),
        })
    }

    async fn audience(&self, query: &PushAudienceRequest) -> Option<PushAudience> {
        self.read(CONVERSATION_TIMEOUT, || self.handlers.push_audience(&self.id, query)).await
    }

    /// Asks each shard once per [`USERS`] readers. A shard that is slow delays only its own users. For a call, it returns the
    /// devices that are notified.
    pub(super) async fn fan_out(
        &self,
        subject: &Subject,
        readers: Vec<PushReader>,
        pass: Pass,
        sink: &Sink,
    ) -> Vec<Rung> {
        let mut by_shard = BTreeMap::<ShardId, Vec<Vec<PushReader>>>::new();
        for reader in readers {
            let Ok(shard) = self.cluster.shard_of(&self.id, &reader.user) else { continue };
            let chunks = by_shard.entry(shard).or_default();
            match chunks.last_mut().filter(|chunk| chunk.len() < USERS) {
                Some(chunk) => chunk.push(reader),
                None => chunks.push(vec![reader]),
            }
        }
        let lookups: Vec<_> =
            by_shard.into_values().flatten().map(|chunk| self.notices(subject, chunk, pass)).collect();
        let mut lookups = stream::iter(lookups).buffer_unordered(LOOKUPS_AT_ONCE);
        let mut told = Vec::new();
        while let Some(notices) = lookups.next().await {
            for notice in notices {
                if subject.news.is_some() && notice.verdict == Verdict::Notify {
                    told.push(Rung { to: notice.to.clone(), payload: notice.payload.clone() });
                }
                sink.send(notice).await;
            }
        }
        told
    }

    /// The verdicts for readers of one shard.
    pub(super) async fn notices(&self, subject: &Subject, readers: Vec<PushReader>, pass: Pass) -> Vec<Notice> {
        let request = PushUsersRequest {
            users: readers.iter().map(|reader| reader.user.clone()).collect(),
            conversation_id: subject.query.conversation.clone(),
            senders: subject.senders.clone(),
            without_tokens: false,
        };
        let users =
            self.read(USERS_TIMEOUT, || self.handlers.push_users(&self.id, request.clone())).await.unwrap_or_default();
        if users.is_empty() {
            return Vec::new();
        }
        let ids: Vec<&str> = users.iter().map(|user| user.user.as_str()).collect();
        let suspensions =
            self.read(USERS_TIMEOUT, || self.cluster.suspensions(&self.id, &ids)).await.unwrap_or_default();
        let names = subject.names.get_or_init(|| self.names(subject.senders.clone())).await;
        let (deadline, mut pending) = (Instant::now() + EXTRAS_TIMEOUT, Vec::new());
        for (user, suspension) in users.into_iter().zip(suspensions) {
            let Some(reader) = readers.iter().find(|reader| reader.user == user.user) else { continue };
            let Ok(id) = UserId::new(&user.user) else { continue };
            let claims = Claims { app: self.id.clone(), user: id, device: None, admin: false, expires_s: 0 };
            let notices = self.of_user(subject, names, (reader, &user, suspension.is_some()), pass);
            pending.push(self.with_badge(claims, notices, deadline));
        }
        stream::iter(pending).buffer_unordered(BADGES_AT_ONCE).concat().await
    }

    async fn names(&self, senders: Vec<String>) -> BTreeMap<String, String> {
        timeout(EXTRAS_TIMEOUT, self.handlers.push_names(&self.id, senders))
            .await
            .ok()
            .and_then(Result::ok)
            .unwrap_or_default()
    }

    fn of_user(
        &self,
        subject: &Subject,
        names: &BTreeMap<String, String>,
        (reader, user, is_suspended): (&PushReader, &PushUser, bool),
        pass: Pass,
    ) -> Vec<Notice> {
        let (kind, now_ms, integrations) = (subject.audience.kind(), self.now_ms(), self.integrations());
        let place = Place {
            app: self.id.as_str(),
            conversation: &subject.query.conversation,
            kind,
            title: &subject.audience.title,
        };
        let judge = Judge { reader, user, is_direct: kind == ConversationKind::Direct, is_suspended, now_ms, is_quiet };
        let mut notices = Vec::new();
        for to in &user.registrations {
            let Some((message, verdict)) = judge.choose(&subject.messages, to, pass) else { continue };
            let preview = verdict == Verdict::Notify && judge.has_preview(to);
            let mut payload =
                payload(place, &user.user, message, names.get(&message.sender).map(String::as_str), preview);
            if let Some(news) = subject.news {
                payload = news.payload(message, payload);
            }
            let mut notice = Notice {
                verdict,
                to: to.clone(),
                payload,
                is_bulk: pass == Pass::Round,
                decided_ms: now_ms,
                unsent: None,
            };
            if verdict == Verdict::Notify && !is_configured(&integrations, to.token.as_ref()) {
                notice.verdict = Verdict::NotConfigured;
            }
            notices.push(notice);
        }
        notices
    }

    /// A badge costs a pass over the user's list, so rounds and calls have none.
    async fn with_badge(&self, claims: Claims, mut notices: Vec<Notice>, deadline: Instant) -> Vec<Notice> {
        if Instant::now() < deadline
            && notices.iter().any(|it| it.verdict == Verdict::Notify && !it.is_bulk && it.payload.call == 0)
        {
            let total =
                timeout_at(deadline, Box::pin(self.handlers.count_unread(&claims, CountUnreadRequest::default())))
                    .await;
            let badge = total.ok().and_then(Result::ok).map(|total| total.conversations);
            notices.iter_mut().for_each(|notice| notice.payload.badge = badge);
        }
        notices
    }
}
