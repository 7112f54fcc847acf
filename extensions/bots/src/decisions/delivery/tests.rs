//! Runs [`Delivery`] on a virtual clock, with an inbox and a receiver.

use stentor_proto::v1::Bot;
use twox_hash::XxHash3_64;

use super::*;

#[derive(Default)]
struct World {
    delivery: Delivery,
    /// The conversations of the pending updates.
    inbox: BTreeMap<u64, u64>,
    last: u64,
    now_ms: u64,
    limits: Vec<u32>,
    accepted: Vec<u64>,
}

impl World {
    fn append(&mut self, conversations: impl IntoIterator<Item = u64>) {
        for conversation in conversations {
            self.last += 1;
            self.inbox.insert(self.last, conversation);
        }
    }

    fn confirm(&mut self, ranges: &[(u64, u64)]) {
        for &(after, upto) in ranges {
            self.inbox.retain(|&number, _| number <= after || upto < number);
        }
    }

    fn run(&mut self, ms: u64, mut status_for: impl FnMut(u64) -> u16) {
        let end_ms = self.now_ms + ms;
        while self.now_ms < end_ms {
            let Read { after, limit, retry_in_ms } = self.delivery.next_read(self.now_ms);
            let ranges = if retry_in_ms.is_some() { self.delivery.unconfirmed() } else { vec![(0, after)] };
            self.confirm(&ranges);
            self.limits.push(limit);
            let page = self.inbox.range(after + 1..).take(limit as usize);
            let updates: Vec<_> = page
                .map(|(&number, id)| BotUpdate { number, conversation: id.to_string(), ..Default::default() })
                .collect();
            self.now_ms += if updates.is_empty() { retry_in_ms.unwrap_or(1_000).clamp(1, 1_000) } else { 1 };
            self.delivery.begin_round(&updates);
            for update in &updates {
                if !self.delivery.admit(self.now_ms, update) {
                    continue;
                }
                let status = status_for(update.number);
                if status != 200 {
                    let failure = Failure { cause: Cause::of_status(status), ..Failure::default() };
                    if self.delivery.failed((self.now_ms, self.now_ms), update, &failure) {
                        self.now_ms += self.delivery.wait_ms(0, 0);
                    }
                    break;
                }
                self.accepted.push(update.number);
                self.delivery.delivered(update);
            }
        }
    }
}

#[test]
fn a_flood_of_failing_updates_is_kept_and_blocks_no_other_conversation() {
    for status in [400, 403, 500, 502] {
        let mut world = World::default();
        world.append([0; 150].into_iter().chain(1..=151));
        world.run(5_000, |number| if number <= 300 { status } else { 200 });
        assert_eq!(world.accepted, [301], "{status}");
        world.run(60_000, |_| status);
        assert_eq!(world.inbox.len(), 300, "{status}");
        world.run(30_000, |_| 200);
        assert_eq!((world.accepted.len(), world.inbox.len()), (301, 0), "{status}");
    }
}

#[test]
fn a_refused_update_is_overtaken_in_its_conversation_and_kept_until_it_is_gone() {
    let mut world = World::default();
    world.append([0, 0, 1, 1]);
    let status_for = |number: u64| [413, 200, 500].get(number as usize - 1).copied().unwrap_or(200);
    world.run(600_000, status_for);
    assert_eq!(world.accepted, [2], "500 alone can be an outage");
    for _ in 0..30 {
        world.append([2]);
        world.run(5_000, status_for);
    }
    assert_eq!(world.inbox.keys().copied().collect::<Vec<_>>(), [1, 3]);
    world.inbox.clear();
    world.run(30_000, status_for);
    assert!(!world.delivery.has_waiting());
}

#[test]
fn an_update_that_failed_in_an_outage_does_not_stay_behind_a_refused_one() {
    let mut world = World::default();
    world.append([0; 3]);
    world.run(60_000, |_| 400);
    world.run(30_000, |number| if number == 2 { 200 } else { 400 });
    assert_eq!(world.accepted, [2]);
}

#[test]
fn outages_random_errors_and_new_holders_lose_nothing_and_reorder_no_conversation() {
    for seed in 0..100_u64 {
        let (mut world, mut draws, mut outage, mut all) = (World::default(), 0_u64, (0, 0), Vec::new());
        let mut below = |limit: u64| {
            draws += 1;
            XxHash3_64::oneshot_with_seed(seed, &draws.to_le_bytes()) % limit
        };
        let healthy = |number: u64| if seed >= 50 && number % 29 == 7 { 413 } else { 200 };
        for _ in 0..150 {
            let conversation = below(1 + seed % 4 * 3);
            world.append([conversation]);
            all.push((conversation, world.last));
            if below(50) == 0 {
                world.confirm(&world.delivery.unconfirmed());
                world.delivery = Delivery::default();
            }
            world.run(below(3) * 2_000, |number| {
                if outage.0 > 0 {
                    outage.0 -= 1;
                    return outage.1;
                }
                if below(100) == 0 {
                    outage = (below(100), [404, 500, 502, 503][below(4) as usize]);
                }
                if below(100) < [5, 25, 50, 75, 95][seed as usize % 5] { 500 } else { healthy(number) }
            });
        }
        world.run(120_000, healthy);
        world.accepted.sort_by_key(|&number| all[number as usize - 1].0);
        all.sort_unstable();
        let (good, poison): (Vec<u64>, Vec<u64>) = all.iter().map(|it| it.1).partition(|&it| healthy(it) == 200);
        assert_eq!((world.accepted, world.inbox.len()), (good, poison.len()), "seed {seed}");
    }
}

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
    let mut world = World::default();
    world.append([0; 400]);
    world.run(500, |number| if number <= 327 { 200 } else { 503 });
    assert_eq!(world.limits, [1, 2, 4, 8, 16, 32, 64, 100, 100, 100, 1]);
}

#[test]
fn waits_double_until_a_success_and_follow_retry_after_within_a_bound() {
    let mut delivery = Delivery::default();
    assert_eq!([0, 0, 5_000, u64::MAX].map(|asked| delivery.wait_ms(asked, 0)), [250, 500, 5_000, 3_600_000]);
    delivery.delivered(&BotUpdate::default());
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
