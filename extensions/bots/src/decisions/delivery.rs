//! The decisions of a delivery to a bot's webhook: whether it runs, how much it reads, how long it waits, and what it reports.
//! It goes in rounds: a read confirms the last round and returns the updates of the next one.
//!
//! An update that keeps failing stays in the inbox and holds up its own conversation, while the others go on. The updates that
//! wait are known in memory only: a new holder meets them again. `runs` serves a webhook with several connections.

mod retries;
mod runs;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use stentor_proto::{
    backoff::Backoff,
    internal::StoredBot,
    v1::{BotScope, BotUpdate, BotUpdateKind, SetBotWebhookRequest},
};
use stentor_worker::decisions::{Cause, Failure, MAX_RETRY_AFTER_MS};

use self::retries::Retries;
pub use self::runs::Run;

/// No request begins later than this in its round, in ms. It bounds stale content, and what a crash repeats.
pub const ROUND_MS: u64 = 100;
/// The most updates of a round.
const MAX_ROUND: u32 = 100;
/// An error that lasts is stored again after this time, in ms.
const REPORT_AGAIN_MS: u64 = 60_000;
/// The longest wait before a retry without `Retry-After`, in ms.
const MAX_WAIT_MS: u64 = 10_000;
/// Its waits are cut to [`MAX_WAIT_MS`] after the jitter, so that those of a lasting outage are all that long.
const RETRY: Backoff = Backoff { first_ms: 250, max_ms: 30_000 };
/// Other conversations wait this long for an update that fails, in ms.
const GRACE_MS: u64 = 1_000;

/// The webhook to which a bot's inbox is delivered now.
pub fn webhook_of(stored: &StoredBot) -> Option<&SetBotWebhookRequest> {
    let receives =
        stored.bot.as_ref().is_some_and(|bot| !bot.disabled && stentor_engine::bot::scope::has(bot, BotScope::Receive));
    stored.webhook.as_ref().filter(|webhook| receives && !webhook.url.is_empty())
}

/// The `webhook-id` of all attempts of an update. A restored cluster, which can repeat numbers, has another `instance`.
pub fn request_id(instance: u64, bot: u64, update: u64) -> String {
    format!("bot_{instance:x}_{bot}_{update}")
}

/// The `type` of a request's body.
pub fn type_name(kind: BotUpdateKind) -> &'static str {
    match kind {
        BotUpdateKind::Unspecified => "bot.unknown",
        BotUpdateKind::Message => "bot.message",
        BotUpdateKind::Edit => "bot.edit",
        BotUpdateKind::Press => "bot.press",
        BotUpdateKind::Command => "bot.command",
        BotUpdateKind::MiniApp => "bot.mini_app",
        BotUpdateKind::Participant => "bot.participant",
        BotUpdateKind::Vote => "bot.vote",
        BotUpdateKind::Card => "bot.card",
        BotUpdateKind::Checkout => "bot.checkout",
        BotUpdateKind::Reaction => "bot.reaction",
        BotUpdateKind::Applicant => "bot.applicant",
    }
}

/// The read that begins a round.
#[derive(Debug, Clone, Copy)]
pub struct Read {
    /// It returns the updates above this number.
    pub after: u64,
    /// A slow receiver gets few, since those that miss their round are read again.
    pub limit: u32,
    /// `None`: no update waits, and the read confirms all up to `after`. Otherwise it must keep them and end within this time,
    /// and [`Delivery::unconfirmed`] must be confirmed before it.
    pub retry_in_ms: Option<u64>,
}

/// One worker's state of one bot's delivery.
#[derive(Debug, Default)]
pub struct Delivery {
    /// Each update up to this one is delivered, gone, or in `retries`.
    after: u64,
    retries: Retries,
    /// The waiting update with which this round begins. Such rounds take turns with those for new updates.
    retrying: Option<u64>,
    /// How many updates the last round of each kind has handled.
    handled: [u32; 2],
    unconfirmed: BTreeMap<u64, u64>,
    failing_since_ms: Option<u64>,
    /// Waits of all conversations since the last success.
    waits: u32,
    /// The stored error and its time; `None` while an earlier holder may have stored any.
    reported: Option<(String, u64)>,
}

impl Delivery {
    /// Chooses the next round.
    pub fn next_read(&mut self, now_ms: u64) -> Read {
        let next = self.retries.earliest(now_ms);
        self.retrying =
            next.filter(|&(due_ms, _)| due_ms <= now_ms && self.retrying.is_none()).map(|(_, number)| number);
        Read {
            after: self.retrying.map_or(self.after, |number| number - 1),
            limit: self.handled().saturating_mul(2).clamp(1, MAX_ROUND),
            // Updates in flight have no due time.
            retry_in_ms: next
                .map(|(due_ms, _)| due_ms.saturating_sub(now_ms))
                .or(self.has_waiting().then_some(MAX_WAIT_MS)),
        }
    }

    /// Takes the result of the read. Waiting updates that it has passed are gone.
    pub fn begin_round(&mut self, updates: &[BotUpdate]) {
        self.confirmed();
        *self.handled() = 0;
        let Some(from) = self.retrying else { return };
        let first = updates.first().map_or(u64::MAX, |first| first.number);
        // The inbox was replaced, and its numbers have begun again.
        if first < from {
            *self = Self::default();
            return;
        }
        for number in self.retries.forget(from..first) {
            self.finish(number);
        }
    }

    /// Whether the round sends this update. Call it for each, in order.
    pub fn admit(&mut self, now_ms: u64, update: &BotUpdate) -> bool {
        if self.retries.contains(update.number) {
            return self.retrying == Some(update.number) || self.retries.is_due(now_ms, update);
        }
        let is_held = self.retries.holds(&update.conversation);
        if is_held {
            self.hold(update);
        }
        !is_held
    }

    /// The receiver has accepted an update.
    pub fn delivered(&mut self, update: &BotUpdate) {
        if !self.retries.contains(update.number) {
            self.after = update.number;
            self.retries.health.record(Ok(()));
        }
        self.retries.delivered(update);
        self.finish(update.number);
        *self.handled() += 1;
        self.failing_since_ms = None;
        self.waits = 0;
    }

    /// An attempt has failed, which ends the round. Returns whether all conversations must wait.
    pub fn failed(&mut self, (began_ms, now_ms): (u64, u64), update: &BotUpdate, failure: &Failure) -> bool {
        let is_down = failure.cause == Cause::Receiver;
        if !self.retries.contains(update.number) {
            self.retries.health.record(Err(failure.cause));
            if is_down {
                return true;
            }
            if !self.has_waiting() && now_ms < *self.failing_since_ms.get_or_insert(began_ms) + GRACE_MS {
                return true;
            }
            self.hold(update);
        }
        self.retries.failed((began_ms, now_ms), update, failure.cause);
        is_down || failure.retry_after_ms > 0
    }

    /// Whether any update waits for a retry of its own.
    pub fn has_waiting(&self) -> bool {
        self.retries.last_below(u64::MAX) > 0
    }

    /// The ranges to remove from the inbox: the numbers above the first, up to the second.
    pub fn unconfirmed(&self) -> Vec<(u64, u64)> {
        self.unconfirmed.iter().map(|(&after, &upto)| (after, upto)).collect()
    }

    /// These ranges are removed.
    pub fn confirmed(&mut self) {
        self.unconfirmed.clear();
    }

    fn handled(&mut self) -> &mut u32 {
        &mut self.handled[usize::from(self.retrying.is_some())]
    }

    fn hold(&mut self, update: &BotUpdate) {
        self.retries.push(update);
        self.after = update.number;
        *self.handled() += 1;
    }

    fn finish(&mut self, number: u64) {
        let upto = self.unconfirmed.entry(self.retries.last_below(number)).or_default();
        *upto = number.max(*upto);
    }

    /// Makes all retries due, and the next wait the shortest.
    pub fn wake(&mut self) {
        self.retries.wake();
        self.waits = 0;
    }

    /// An attempt has failed. Returns the wait in ms.
    pub fn wait_ms(&mut self, retry_after_ms: u64, random: u64) -> u64 {
        let wait_ms = RETRY.equal_jitter_ms(self.waits, random).min(MAX_WAIT_MS);
        self.waits = self.waits.saturating_add(1);
        wait_ms.max(retry_after_ms.min(MAX_RETRY_AFTER_MS))
    }

    /// Whether an attempt's error must be stored. It is empty after a success.
    pub fn is_news(&self, error: &str, now_ms: u64) -> bool {
        let is_old = |at_ms: u64| !error.is_empty() && now_ms.saturating_sub(at_ms) >= REPORT_AGAIN_MS;
        self.reported.as_ref().is_none_or(|(stored, at_ms)| stored != error || is_old(*at_ms))
    }

    /// The error is stored.
    pub fn reported(&mut self, error: &str, now_ms: u64) {
        self.reported = Some((error.to_owned(), now_ms));
    }
}
