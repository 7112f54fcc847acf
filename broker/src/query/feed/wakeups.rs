//! The queries with which a worker finds the apps whose consumers have work in a shard.

use stentor_control::feed::wakeups::MAX_STATES;
use stentor_engine::{
    bot::inbox,
    feed::{self, Keys},
    key::Entity,
    rows::Row,
};
use stentor_flow::limits;
use stentor_proto::{
    Message,
    ids::{AppId, UserId},
    internal::{FeedState, FeedStates, FeedStatesRead, FeedWakeups, FeedWakeupsRead},
    reason::Reason,
};

use crate::query::{
    Context, Query,
    access::Admin,
    bot_inbox::MAX_BOTS,
    reader::{NotRead, bad_id},
};

impl Query for FeedWakeupsRead {
    type Response = FeedWakeups;
    type Access = Admin;

    async fn run(&self, cx: Context<'_>, _: Admin) -> Result<FeedWakeups, NotRead> {
        Ok(cx.hosted.effects.feeds.wakeups(cx.hosted.leadership().term, cx.now.0, self.after))
    }
}

impl Query for FeedStatesRead {
    type Response = FeedStates;
    type Access = Admin;

    async fn run(&self, cx: Context<'_>, _: Admin) -> Result<FeedStates, NotRead> {
        Reason::Malformed.at_most("feeds", self.feeds.len(), MAX_STATES, "entries")?;
        let (hosted, mut keys, mut feeds) = (cx.hosted, Vec::new(), Vec::new());
        for wanted in &self.feeds {
            Reason::Malformed.at_most("inboxes", wanted.inboxes.len(), MAX_BOTS, "entries")?;
            hosted.effects.feeds.rearm(&AppId::new(&wanted.app).map_err(bad_id)?);
            let (feed, start) = (Keys::new(hosted.slots().start, &wanted.app), keys.len());
            keys.extend([feed.head(), feed.consumers()]);
            for bot in wanted.inboxes.iter().filter(|bot| hosted.has(&wanted.app, bot)) {
                keys.push(inbox::head_key(&Entity::user(&wanted.app, UserId::check(bot.as_bytes()).map_err(bad_id)?)));
            }
            feeds.push((keys.len() - start, hosted.reader.seq_floor(&wanted.app)));
        }
        let mut rows = hosted.reader.rows(keys).await?.into_iter();
        let (mut states, mut bytes) = (Vec::new(), 0);
        for (count, floor) in feeds {
            let mut state = FeedState::default();
            for row in rows.by_ref().take(count).flatten() {
                match row {
                    Row::Feed(row) => {
                        state.head = feed::head(&row, floor);
                        state.gap = state.head - feed::head(&row, 0);
                    }
                    Row::FeedConsumers(row) => state.consumers = row.consumers,
                    Row::BotInbox(row) => state.has_updates |= row.last > row.confirmed,
                    _ => {}
                }
            }
            bytes += state.encoded_len();
            states.push(state);
            if bytes >= limits::PAGE_BYTES {
                break;
            }
        }
        Ok(FeedStates { states })
    }
}
