//! The decisions of a delivery to a bot's webhook: whether it runs, how much it reads, how long it waits, and what it reports.
//! It goes in rounds: a read confirms the last round and returns the updates of the next one.
//!
//! Behind an update that the receiver refuses, later ones are sent as probes. Only if one is accepted, and the update is then
//! refused again, is it dropped. So a receiver that refuses everything loses nothing.

use stentor_proto::{
    internal::StoredBot,
    v1::{BotScope, BotUpdateKind, SetBotWebhookRequest},
};

use crate::{
    webhook::{Cause, Failure, MAX_RETRY_AFTER_MS},
    workers::Backoff,
};

/// No request begins later than this in its round, in ms. It bounds stale content, and what a crash repeats.
pub const ROUND_MS: u64 = 100;
/// The most updates of a round.
const MAX_ROUND: u32 = 100;
/// An error that lasts is stored again after this time, in ms.
const REPORT_AGAIN_MS: u64 = 60_000;
/// The longest wait before a retry without `Retry-After`, in ms.
const MAX_WAIT_MS: u64 = 10_000;
/// An update counts as refused after this many failures in a row whose cause is unclear, which take about 5 minutes.
const REFUSALS: u32 = 36;

/// The webhook to which a bot's inbox is delivered now.
pub fn webhook_of(stored: &StoredBot) -> Option<&SetBotWebhookRequest> {
    let receives = stored.bot.as_ref().is_some_and(|bot| !bot.disabled && super::scope::has(bot, BotScope::Receive));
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
    }
}

/// What follows a failed attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AfterFailure {
    /// The oldest update is retried after a wait.
    Wait,
    /// A later update is tried at once.
    Probe,
    /// The update is dropped, and the next one is tried at once.
    Dropped,
}

/// One worker's state of one bot's delivery.
#[derive(Debug, Default)]
pub struct Delivery {
    after: u64,
    /// Delivered in the present round.
    in_round: u32,
    backoff: Backoff,
    /// The oldest update, and its consecutive failures that it may have caused.
    refusals: (u64, u32),
    /// The updates up to this one have been refused.
    refused_upto: u64,
    is_probing: bool,
    /// The last probe that was accepted.
    accepted_probe: u64,
    /// The stored error and its time; `None` while an earlier holder may have stored any.
    reported: Option<(String, u64)>,
}

impl Delivery {
    /// The last delivered update.
    pub fn after(&self) -> u64 {
        self.after
    }

    /// How many updates to read. A slow receiver gets few, since those that miss their round are read again.
    pub fn limit(&self) -> u32 {
        if self.is_probing { MAX_ROUND } else { self.in_round.saturating_mul(2).clamp(1, MAX_ROUND) }
    }

    /// A read has confirmed all delivered updates.
    pub fn begin_round(&mut self) {
        self.in_round = 0;
    }

    /// Whether this round has delivered anything.
    pub fn has_progressed(&self) -> bool {
        self.in_round > 0
    }

    /// Whether the round passes this update without a request.
    pub fn skips(&mut self, number: u64) -> bool {
        if self.is_probing {
            return number <= self.refused_upto;
        }
        let is_delivered = number == self.accepted_probe;
        if is_delivered {
            self.accepted_probe = 0;
            self.delivered(number);
        }
        is_delivered
    }

    /// The receiver has accepted an update. Returns false for a probe, which ends the round.
    pub fn accepted(&mut self, number: u64) -> bool {
        self.refused_upto = 0;
        if self.end_probing() {
            self.accepted_probe = number;
            return false;
        }
        self.delivered(number);
        true
    }

    /// Returns whether the round was looking for a probe.
    pub fn end_probing(&mut self) -> bool {
        std::mem::take(&mut self.is_probing)
    }

    /// An attempt has failed, which ends the round.
    pub fn failed(&mut self, number: u64, failure: &Failure) -> AfterFailure {
        let was_probe = self.end_probing();
        if failure.retry_after_ms > 0 || matches!(failure.cause, Cause::Receiver | Cause::NoResponse) {
            self.refusals = (0, 0);
            return AfterFailure::Wait;
        }
        if !was_probe {
            let earlier = if self.refusals.0 == number { self.refusals.1 } else { 0 };
            self.refusals = (number, earlier.saturating_add(1));
            if failure.cause == Cause::Unclear && self.refusals.1 < REFUSALS {
                return AfterFailure::Wait;
            }
            if number < self.accepted_probe {
                self.delivered(number);
                return AfterFailure::Dropped;
            }
            // The last probe may have met a transient error, so it is repeated.
            self.refused_upto = self.refused_upto.saturating_sub(1);
        }
        (self.is_probing, self.refused_upto) = (true, self.refused_upto.max(number));
        AfterFailure::Probe
    }

    fn delivered(&mut self, number: u64) {
        (self.after, self.in_round) = (number, self.in_round + 1);
        self.reset_backoff();
    }

    /// Makes the next wait the shortest.
    pub fn reset_backoff(&mut self) {
        self.backoff = Backoff::default();
    }

    /// An attempt has failed. Returns the wait in ms.
    pub fn wait_ms(&mut self, retry_after_ms: u64, random: u64) -> u64 {
        self.backoff.wait_ms(0, random).min(MAX_WAIT_MS).max(retry_after_ms.min(MAX_RETRY_AFTER_MS))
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

#[cfg(test)]
mod tests {
    use stentor_proto::v1::Bot;

    use super::*;

    #[test]
    fn only_an_enabled_bot_that_may_receive_is_served() {
        let is_served = |scope: BotScope, disabled, url: &str| {
            let bot = Some(Bot { scopes: vec![scope.into()], disabled, ..Bot::default() });
            let webhook = Some(SetBotWebhookRequest { url: url.into(), ..Default::default() });
            webhook_of(&StoredBot { bot, webhook, ..StoredBot::default() }).is_some()
        };
        assert!(is_served(BotScope::Receive, false, "https://bot.example"));
        assert!(!is_served(BotScope::Receive, true, "https://bot.example"));
        assert!(!is_served(BotScope::Send, false, "https://bot.example"));
        assert!(!is_served(BotScope::Receive, false, ""));
    }

    #[test]
    fn rounds_grow_with_the_receiver_and_shrink_to_one_after_a_failure() {
        let (mut delivery, mut limits) = (Delivery::default(), Vec::new());
        for _ in 0..9 {
            let limit = delivery.limit();
            limits.push(limit);
            delivery.begin_round();
            (0..limit).for_each(|_| delivery.delivered(delivery.after() + 1));
        }
        assert_eq!((limits, delivery.after()), (vec![1, 2, 4, 8, 16, 32, 64, 100, 100], 327));
        delivery.begin_round();
        assert_eq!((delivery.limit(), delivery.has_progressed()), (1, false));
    }

    #[test]
    fn waits_double_until_a_success_and_follow_retry_after_within_a_bound() {
        let mut delivery = Delivery::default();
        assert_eq!([0, 0, 5_000, u64::MAX].map(|asked| delivery.wait_ms(asked, 0)), [250, 500, 5_000, 3_600_000]);
        delivery.delivered(1);
        assert_eq!(delivery.wait_ms(0, 0), 250);
    }

    /// Runs rounds over the updates 1 to 5, and returns those that the receiver has accepted.
    fn run(delivery: &mut Delivery, rounds: u32, cause: Cause, refused: &[u64]) -> Vec<u64> {
        let mut accepted = Vec::new();
        'rounds: for _ in 0..rounds {
            for number in (delivery.after() + 1..=5).take(delivery.limit() as usize) {
                if delivery.skips(number) {
                    continue;
                }
                if refused.contains(&number) {
                    delivery.failed(number, &Failure { cause, ..Failure::default() });
                    continue 'rounds;
                }
                accepted.push(number);
                if !delivery.accepted(number) {
                    break;
                }
            }
            delivery.end_probing();
        }
        accepted
    }

    #[test]
    fn an_update_is_dropped_only_if_a_later_one_is_accepted() {
        let accepted = |rounds, cause| run(&mut Delivery::default(), rounds, cause, &[2, 3]);
        assert_eq!([accepted(10, Cause::Body), accepted(100, Cause::Unclear)], [[1, 4, 5]; 2]);
        assert_eq!([accepted(30, Cause::Unclear), accepted(100, Cause::Receiver)], [[1]; 2]);
        let mut repaired = Delivery::default();
        run(&mut repaired, 6, Cause::Body, &[1, 2, 3, 4, 5]);
        assert_eq!(run(&mut repaired, 10, Cause::Body, &[1]), [5, 2, 3, 4]);
        for rounds in 1..20 {
            let mut delivery = Delivery::default();
            run(&mut delivery, rounds, Cause::Body, &[1, 2, 3, 4, 5]);
            let mut accepted = run(&mut delivery, 10, Cause::Body, &[]);
            accepted.sort_unstable();
            assert_eq!((accepted, delivery.after()), (vec![1, 2, 3, 4, 5], 5), "repaired after {rounds} rounds");
        }
    }

    #[test]
    fn an_error_is_stored_when_it_changes_and_once_a_minute() {
        let mut delivery = Delivery::default();
        assert!(delivery.is_news("", 0), "an earlier holder may have left an error");
        delivery.reported("HTTP status 500", 1_000);
        assert!(!delivery.is_news("HTTP status 500", 60_999) && delivery.is_news("HTTP status 500", 61_000));
        assert!(delivery.is_news("HTTP status 502", 1_001) && delivery.is_news("", 1_001));
        delivery.reported("", 2_000);
        assert!(!delivery.is_news("", u64::MAX));
    }
}
