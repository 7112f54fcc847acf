//! A bot's inbox has each event and request once and in order, under the same number, until the bot confirms it.

use rand::{RngExt, rngs::StdRng};
use stentor_engine::{bot::inbox::update_key, effect::Outcome, key::Entity, planted::Bug, rows::Row};
use stentor_proto::internal::{
    BotEvents, BotRequest, BotUpdateRow, ChangeBotInbox, change_bot_inbox::Step, command::Op,
};
use stentor_raft_store::ShardReader;

use super::{APP, Model, ensure, verify};

#[derive(Default)]
struct Inbox {
    /// The last seq of each conversation.
    heads: [u64; 2],
    /// Every distinct update, in the order of its first proposal.
    updates: Vec<BotUpdateRow>,
    confirmed: u64,
}

impl Inbox {
    /// Returns the update's number, and whether it was there already.
    fn add(&mut self, update: &BotUpdateRow) -> (u64, bool) {
        let known = self.updates.iter().position(|it| it == update);
        self.updates.extend(known.is_none().then(|| update.clone()));
        (known.map_or(self.updates.len(), |index| index + 1) as u64, known.is_some())
    }
}

impl Model for Inbox {
    const TARGET: &str = "echo";

    fn draw(&mut self, random: &mut StdRng, step: u64) -> Op {
        let index = random.random_range(0..2usize);
        let (conversation, user) = (["tea", "direct/ann/echo"][index].into(), format!("user-{}", step % 4));
        let update = BotUpdateRow { conversation, user: "ann".into(), bot: 7, ..BotUpdateRow::default() };
        let number = (self.updates.len() as u64 + 2).saturating_sub(random.random_range(0..12));
        let step = match random.random_range(0..8) {
            0 => Step::Confirm(number),
            1 => Step::Expire(number),
            2..4 => {
                let update = Some(BotUpdateRow { user, data: step.to_string(), ..update });
                Step::Request(BotRequest { update, client_id: step.to_string() })
            }
            // A restarted worker reads the feed from an earlier position.
            _ => {
                let from = self.heads[index].saturating_sub(random.random_range(0..3)) + 1;
                self.heads[index] += random.random_range(1..3u64);
                let updates = (from..=self.heads[index]).map(|seq| BotUpdateRow { seq, ..update.clone() });
                Step::Events(BotEvents { updates: updates.collect() })
            }
        };
        Op::ChangeBotInbox(ChangeBotInbox { bot: 7, step: Some(step) })
    }

    fn record(&mut self, op: &Op, outcome: &Outcome, _: u64) -> Result<&'static str, String> {
        let Op::ChangeBotInbox(ChangeBotInbox { step: Some(step), .. }) = op else { unreachable!() };
        let (case, expected) = match step {
            Step::Events(events) => {
                let repeats = events.updates.iter().filter(|update| self.add(update).1).count();
                ensure(*outcome == Outcome::Done, "events are refused")?;
                return Ok(if repeats > 0 { "replay" } else { "events" });
            }
            Step::Request(request) => {
                let added = self.add(request.update.as_ref().unwrap());
                (if added.1 { "retry" } else { "request" }, added)
            }
            Step::Confirm(number) | Step::Expire(number) if *number <= self.updates.len() as u64 => {
                self.confirmed = self.confirmed.max(*number);
                ("confirmation", (self.confirmed, false))
            }
            _ => ("unknown number", (self.confirmed, false)),
        };
        let is_expected = matches!(outcome, Outcome::Accepted { seq, repeat, .. } if (seq.0, *repeat) == expected);
        ensure(is_expected, &format!("the number is not {expected:?}")).map(|()| case)
    }

    async fn check(&self, reader: &ShardReader, _: u64) -> Result<(), String> {
        let bot = Entity::user(APP, Self::TARGET);
        let rows = reader.scan(bot.as_bytes(), None, 10_000).await.unwrap();
        let stored = rows.iter().filter_map(|(key, row)| match row {
            Row::BotUpdate(row) => Some((key.clone(), BotUpdateRow { time_ms: 0, ..BotUpdateRow::clone(row) })),
            _ => None,
        });
        let all = (1..).map(|number| update_key(&bot, number)).zip(self.updates.iter().cloned());
        ensure(stored.eq(all.skip(self.confirmed as usize)), "the inbox differs from the unconfirmed updates")
    }
}

#[test]
fn a_bot_gets_each_update_once() {
    let cases = ["events", "replay", "request", "retry", "confirmation", "unknown number"];
    verify::<Inbox>(&cases, Bug::ReplayQueuesUpdateTwice, "the inbox differs");
}
