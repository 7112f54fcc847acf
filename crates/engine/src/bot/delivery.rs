//! The decisions of a delivery to a bot's webhook: whether it runs, how much it reads, how long it waits, and what it reports.
//! It goes in rounds: a read confirms the last round and returns the updates of the next one.

use stentor_proto::{
    internal::StoredBot,
    v1::{BotScope, BotUpdateKind, SetBotWebhookRequest},
};

use crate::{webhook::MAX_RETRY_AFTER_MS, workers::Backoff};

/// No request begins later than this in its round, in ms. It bounds stale content, and what a crash repeats.
pub const ROUND_MS: u64 = 100;
/// The most updates of a round.
const MAX_ROUND: u32 = 100;
/// An error that lasts is stored again after this time, in ms.
const REPORT_AGAIN_MS: u64 = 60_000;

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

/// One worker's state of one bot's delivery.
#[derive(Debug, Default)]
pub struct Delivery {
    after: u64,
    /// Delivered in the present round.
    in_round: u32,
    backoff: Backoff,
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
        self.in_round.saturating_mul(2).clamp(1, MAX_ROUND)
    }

    /// A read has confirmed all delivered updates.
    pub fn begin_round(&mut self) {
        self.in_round = 0;
    }

    /// Whether this round has delivered anything.
    pub fn has_progressed(&self) -> bool {
        self.in_round > 0
    }

    /// The receiver has accepted an update.
    pub fn delivered(&mut self, number: u64) {
        (self.after, self.in_round) = (number, self.in_round + 1);
        self.reset_backoff();
    }

    /// Makes the next wait the shortest.
    pub fn reset_backoff(&mut self) {
        self.backoff = Backoff::default();
    }

    /// An attempt has failed. Returns the wait in ms.
    pub fn wait_ms(&mut self, retry_after_ms: u64, random: u64) -> u64 {
        self.backoff.wait_ms(0, random).max(retry_after_ms.min(MAX_RETRY_AFTER_MS))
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
