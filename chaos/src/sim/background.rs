//! The workload for what leaders do in the background: blocks, scheduled and vanishing messages, retention and erasure.
//! It runs during the faults, with users and conversations of its own, so the invariants of the main workload need no
//! exception for content that disappears.

mod across_shards;
mod files;

use std::{sync::Arc, time::Duration};

use futures_util::future::{join_all, try_join_all};
use parking_lot::Mutex;
use stentor_client::{
    Client, ClientError, ConversationId, Create, Details, History, Item, MemoryCursors, Message, Reason, SendOptions,
    Seq, UserId,
    rpc::{HistoryRequest, item, messages},
};
use stentor_proto::{ids::key_crc, record};
use tokio::time::{Instant, sleep, timeout};

use self::{across_shards::AcrossShards, files::Files};
use super::Cluster;
use crate::{
    oracle::{Device, Fact, Outcome, Promises},
    workload::{Connect, Dice, outcome},
};

/// The shortest time that the product allows for vanishing and retention.
const LIFETIME: Duration = Duration::from_secs(5);
/// A call without an answer for this long has an unknown outcome.
const CALL_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// Who owns the groups, and who is erased.
const OWNER: &str = "ann";
const ERASED: &str = "eve";
/// Who blocks whom.
const PAIRS: [(&str, &str); 2] = [("bea", "bob"), ("cat", "cid")];

/// Sessions, conversations and promises of one run.
pub(super) struct Background<'a> {
    cluster: &'a Cluster,
    owner: Client,
    erased: Client,
    blockers: Vec<Client>,
    /// A group that keeps its messages, and one with a retention.
    kept: ConversationId,
    expiring: ConversationId,
    across_shards: AcrossShards,
    files: Files<'a>,
    promises: Mutex<Promises>,
}

pub(super) fn user(name: &str) -> UserId {
    UserId::new(name).unwrap_or_else(|error| unreachable!("{name}: {error}"))
}

pub(super) async fn connect(cluster: &Cluster, name: &str, gateway: usize) -> Result<Client, ClientError> {
    cluster.connect(&Device::new(name, "phone"), Arc::new(MemoryCursors::new()), gateway).await
}

/// Waits for a random time of up to `max_ms`, then makes the call.
pub(super) async fn call<T: Clone>(
    dice: &mut Dice,
    max_ms: u64,
    call: impl Future<Output = Result<T, ClientError>>,
) -> Outcome<T> {
    sleep(Duration::from_millis(dice.below(max_ms + 1))).await;
    timeout(CALL_TIMEOUT, call).await.map_or(Outcome::Unknown, |answer| outcome(&answer, T::clone))
}

/// The events of a conversation that fits into one page of `limit`, where 0 is the server's default.
pub(super) async fn events(
    client: &Client,
    id: &ConversationId,
    limit: u32,
) -> Result<Vec<record::Event>, ClientError> {
    let mut request = HistoryRequest::default();
    (request.conversation, request.after_seq, request.linearizable) = (id.to_string(), Some(0), true);
    request.limit = limit;
    let crc = key_crc(Cluster::app().as_str().as_bytes(), id.as_str().as_bytes());
    let mut events = Vec::new();
    for item in client.call::<messages::History>(request).await?.items {
        let Some(item::Item::Record(record)) = item.item else { continue };
        events.push(record::decode(&record, crc).map_err(|e| ClientError::Damaged(e.to_string()))?);
    }
    Ok(events)
}

impl<'a> Background<'a> {
    /// Connects the users and creates their conversations, before any fault.
    pub(super) async fn begin(cluster: &'a Cluster, seed: u64) -> Result<Self, ClientError> {
        let (owner, erased) = (connect(cluster, OWNER, 0).await?, connect(cluster, ERASED, 1).await?);
        // The seed is part of the ids, so that the groups land in different shards from run to run.
        let group = async |name: &str| {
            let id = ConversationId::new(format!("{name}-{seed:x}")).map_err(|e| ClientError::Config(e.to_string()))?;
            owner.create_conversation(Create::group([user(ERASED)]).id(id)).await.map(|created| created.conversation)
        };
        let (kept, expiring) = (group("kept").await?, group("expiring").await?);
        let files = Files::new(cluster, group("files").await?);
        let retention_ms = Some(LIFETIME.as_millis() as u64);
        let mut details = Details::default();
        details.retention_ms = retention_ms;
        owner.update(&expiring, details, None).await?;
        let blockers = PAIRS.into_iter().enumerate().map(async |(n, (blocker, other))| {
            let client = connect(cluster, blocker, n).await?;
            client.create_conversation(Create::direct(user(other))).await.map(|_| client)
        });
        let blockers = try_join_all(blockers).await?;
        let across_shards = Box::pin(AcrossShards::begin(cluster, seed)).await?;
        Ok(Self { cluster, owner, erased, blockers, kept, expiring, across_shards, files, promises: Mutex::default() })
    }

    /// Makes all calls, spread over about the first 14 s.
    pub(super) async fn run(&self, seed: u64) {
        let mut dice = Dice::new(seed).fork("background");
        let blocks: Vec<_> = (0..PAIRS.len()).map(|pair| self.block(pair, dice.fork("block"))).collect();
        let (schedule, send, erase) = (dice.fork("schedule"), dice.fork("send"), dice.fork("erase"));
        let across_shards = Box::pin(self.across_shards.run(dice.fork("across shards")));
        let files = Box::pin(self.files.run(&self.owner, dice.fork("files")));
        tokio::join!(
            join_all(blocks),
            self.schedule(schedule),
            self.send(send),
            self.erase(erase),
            across_shards,
            files
        );
    }

    async fn block(&self, pair: usize, mut dice: Dice) {
        let (client, (_, other)) = (&self.blockers[pair], PAIRS[pair]);
        let (id, fact) = (user(other), Fact::Blocked(other.into()));
        let blocked = call(&mut dice, 14_000, client.block(&id)).await;
        self.promises.lock().made("block", fact.clone(), &blocked);
        if matches!(blocked, Outcome::Acknowledged(())) && dice.chance(1, 4) {
            let lifted = call(&mut dice, 3_000, client.unblock(&id)).await;
            self.promises.lock().undone(&fact, &lifted);
        }
        // A later session of this user could make up for a notification that a leader has lost.
        let _ = timeout(CALL_TIMEOUT, client.close()).await;
    }

    async fn schedule(&self, mut dice: Dice) {
        self.promises.lock().never("schedule", Fact::Waiting);
        for n in 0..4 {
            sleep(Duration::from_millis(dice.below(4_000))).await;
            let (text, at_ms) = (format!("scheduled {n}"), self.cluster.wall_ms() + 1_000 + dice.below(3_000));
            let fact = Fact::Readable(text.clone());
            let scheduled = call(&mut dice, 0, self.owner.schedule(&self.kept, Message::text(text), at_ms)).await;
            self.promises.lock().made("schedule", fact.clone(), &scheduled);
            if let Outcome::Acknowledged(id) = scheduled
                && dice.chance(1, 2)
            {
                // Sometimes too late: then it is refused, and the message must be there.
                let cancelled = call(&mut dice, 2_500, self.owner.unschedule(&self.kept, at_ms, id)).await;
                self.promises.lock().undone(&fact, &cancelled);
            }
        }
    }

    /// Messages that vanish, that expire, and that must outlast both and the erasure of another user.
    async fn send(&self, mut dice: Dice) {
        for (n, rule) in ["vanish", "retention", "keep"].into_iter().cycle().take(6).enumerate() {
            let (text, to) = (format!("{rule} {n}"), if rule == "retention" { &self.expiring } else { &self.kept });
            let options = SendOptions { vanish_after: (rule == "vanish").then_some(LIFETIME), ..Default::default() };
            let sent = call(&mut dice, 4_000, self.owner.send_with(to, Message::text(&text), options)).await;
            match rule {
                "keep" => self.promises.lock().made(rule, Fact::Readable(text), &sent),
                _ => self.promises.lock().never(rule, Fact::Readable(text)),
            }
        }
    }

    /// A user writes, and an operator repeats the erasure until it reports that it is complete.
    async fn erase(&self, mut dice: Dice) {
        let (text, later) = ("erased", "erased before its time");
        call(&mut dice, 4_000, self.erased.send(&self.kept, Message::text(text))).await;
        let at_ms = self.cluster.wall_ms() + 10_000;
        call(&mut dice, 2_000, self.erased.schedule(&self.kept, Message::text(later), at_ms)).await;
        sleep(Duration::from_millis(dice.below(10_000))).await;
        let (deadline, mut after) = (Instant::now() + 2 * CALL_TIMEOUT, Default::default());
        while Instant::now() < deadline {
            let broker = dice.below(self.cluster.brokers() as u64) as usize;
            match timeout(LIFETIME, self.cluster.erase_user(broker, ERASED, &after)).await {
                Ok(Some(next)) if next.is_empty() => break,
                Ok(Some(next)) => after = next,
                Ok(None) | Err(_) => sleep(RETRY_DELAY).await,
            }
        }
        for fact in [Fact::Readable(text.into()), Fact::Readable(later.into()), Fact::Named(ERASED.into())] {
            self.promises.lock().never("erasure", fact);
        }
    }

    /// After healing: waits until every promise is kept. Returns those that are still broken after `within`.
    pub(super) async fn settle(&self, within: Duration) -> Vec<String> {
        let (began, mut delay) = (Instant::now(), RETRY_DELAY);
        loop {
            let observed = async { Ok::<_, ClientError>((self.observe().await?, self.across_shards.broken().await?)) };
            let mut broken = match timeout(CALL_TIMEOUT, Box::pin(observed)).await {
                Ok(Ok((facts, others))) => [self.promises.lock().broken(&facts), others].concat(),
                Ok(Err(error)) => vec![format!("L: the result of background work cannot be read: {error}")],
                Err(_) => vec!["L: reading the result of background work times out".into()],
            };
            broken.extend(Box::pin(self.files.broken()).await);
            if broken.is_empty() || began.elapsed() >= within {
                return broken;
            }
            sleep(delay).await;
            delay = (2 * delay).min(CALL_TIMEOUT);
        }
    }

    async fn observe(&self) -> Result<Vec<Fact>, ClientError> {
        // Before history: a message that is sent between the two reads is then seen in at least one.
        let mut facts = vec![Fact::Waiting; self.owner.scheduled(&self.kept).await?.len()];
        for conversation in [&self.kept, &self.expiring] {
            // These conversations fit into one page.
            for item in self.owner.history(conversation, History::after(Seq(0)).linearizable()).await?.items {
                let Item::Event(event) = item else { continue };
                facts.push(Fact::Readable(String::from_utf8_lossy(&event.body).into()));
                facts.extend([event.sender, event.subject].map(|name| Fact::Named(name.to_string())));
            }
        }
        for (n, (blocker, other)) in PAIRS.into_iter().enumerate() {
            let client = connect(self.cluster, other, n).await?;
            let sent = client.send(&ConversationId::direct(&user(blocker), &user(other)), Message::text("hi")).await;
            client.close().await;
            match sent {
                Err(ClientError::Refused(refusal)) if refusal.reason == Reason::PermissionDenied.code() => {
                    facts.push(Fact::Blocked(other.into()));
                }
                other => drop(other?),
            }
        }
        Ok(facts)
    }
}
