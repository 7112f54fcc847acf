//! Expires the updates that bots have not confirmed in time. It reads the local replica, so a shard with nothing to expire
//! stays parked.

use std::sync::Arc;

use stentor_engine::{
    bot::inbox::{self, KEPT_MS},
    key::{Entity, Kind},
    rows::Row,
};
use stentor_proto::{
    ids::{AppId, Slot, UserId},
    internal::change_bot_inbox::Step,
};

use crate::{
    node::{Node, router},
    query::reader::NotRead,
    replica::shard::HostedShard,
};

/// Updates that one scan reads. Most scans end at the first.
const PAGE: usize = 128;

/// Visits the inboxes once. `led` returns a slot's shard if this broker leads it.
pub(super) async fn expire(node: &Node, led: impl Fn(Slot) -> Option<Arc<HostedShard>>) {
    let Some(view) = node.meta.view() else { return };
    let apps: Vec<_> = view.keys.all_integrations().collect();
    for (app, settings) in apps {
        for bot in settings.bots.iter().filter_map(|stored| stored.bot.as_ref()) {
            let Some(hosted) = led(Slot::of(app, &bot.user)) else { continue };
            let (Ok(app), Ok(user)) = (AppId::new(app), UserId::new(&bot.user)) else { continue };
            if let Err(why) = expire_one(node, &hosted, &app, &user).await {
                tracing::warn!(event = "expiry_failed", shard = %hosted.shard, ?why, "old updates stay until the next round");
            }
        }
    }
}

async fn expire_one(node: &Node, hosted: &HostedShard, app: &AppId, bot: &UserId) -> Result<(), NotRead> {
    let (entity, cutoff_ms) =
        (Entity::user(app.as_str(), bot.as_str()), node.time().reached_ms.saturating_sub(KEPT_MS));
    let (prefix, mut after) = (entity.key(Kind::BotUpdate, &[]), None);
    while hosted.ready() && !node.meta.is_paused(app.as_str().as_bytes()) && hosted.has(app.as_str(), bot.as_str()) {
        let rows = hosted.reader.scan(prefix.as_bytes(), after.as_ref(), PAGE).await?;
        let is_old = |row: &Row| matches!(row, Row::BotUpdate(update) if update.time_ms < cutoff_ms);
        let Some((last, _)) = rows.into_iter().take_while(|(_, row)| is_old(row)).last() else { break };
        let index = last.as_bytes().last_chunk().map_or(0, |index| u64::from_be_bytes(*index));
        let made =
            inbox::change(app, (bot, 0), Step::Expire(index.saturating_add(hosted.reader.seq_floor(app.as_str()))));
        router::commit(node, hosted.shard, &made).await?;
        after = Some(last);
    }
    Ok(())
}
