//! Measures the lag of the feeds in the shards led here, and removes their expired pages and the notes of closed consumers.
//! It reads a feed only after a change and without a lease, so it wakes a shard only to remove something.

use std::{sync::Arc, time::Duration};

use futures_util::{StreamExt, stream};
use stentor_engine::{command, conversation::deletion::expire::cutoff_ms, feed};
use stentor_proto::{
    ids::{AppId, META_SHARD},
    internal::TrimFeed,
};
use tokio::time::Instant;

use crate::{
    node::{Node, router},
    query::{feed::Feed, reader::NotRead},
    replica::{feeds::Survey, shard::HostedShard},
};

const INTERVAL: Duration = Duration::from_secs(1);
/// A busy feed is read again after this time.
const SURVEY_INTERVAL: Duration = Duration::from_secs(4);
const SHARDS_AT_ONCE: usize = 16;
/// Commands per feed and round.
const TRIMS: usize = 8;

/// Runs until the broker stops.
pub(crate) async fn run(node: Arc<Node>) {
    loop {
        tokio::time::sleep(INTERVAL).await;
        let mut led = node.replicas.leaders();
        led.retain(|hosted| hosted.ready() && hosted.shard != META_SHARD);
        stream::iter(led).for_each_concurrent(SHARDS_AT_ONCE, |hosted| shard(&node, hosted)).await;
    }
}

async fn shard(node: &Node, hosted: Arc<HostedShard>) {
    let (feeds, term) = (&hosted.effects.feeds, hosted.leadership().term);
    let mut changed = feeds.take_changed();
    let end_slot = hosted.slots().end;
    if !feeds.surveys.lock().is_of(term, end_slot) {
        let Ok(apps) = hosted.reader.feed_apps().await else { return };
        changed.extend(apps);
        let mut surveys = feeds.surveys.lock();
        (surveys.term, surveys.end_slot) = (term, end_slot);
        surveys.apps.clear();
    }
    for app in changed.into_iter().filter_map(|app| AppId::new(app).ok()) {
        let is_fresh = feeds.surveys.lock().apps.get(&app).is_some_and(|it| it.read_at.elapsed() < SURVEY_INTERVAL);
        if is_fresh || survey(node, &hosted, &app).await.is_err() {
            feeds.mark_changed(&app);
        }
    }
    // The cutoff moves in steps, so that a parked shard is seldom woken.
    let cutoff_ms =
        cutoff_ms([node.config.store.feed_retention_ms, 0], node.time().reached_ms).unwrap_or_default().max(1);
    let due: Vec<AppId> = {
        let mut surveys = feeds.surveys.lock();
        if surveys.oldest_ms >= cutoff_ms {
            return;
        }
        surveys.oldest_ms = surveys.apps.values().filter_map(|survey| survey.oldest_ms).min().unwrap_or(u64::MAX);
        let due = surveys.apps.iter().filter(|(_, survey)| survey.oldest_ms.is_some_and(|ms| ms < cutoff_ms));
        due.map(|(app, _)| app.clone()).collect()
    };
    for app in due {
        if let Err(why) = trim(node, &hosted, &app, cutoff_ms).await {
            tracing::debug!(shard = %hosted.shard, %app, ?why, "a feed was not trimmed");
            return;
        }
    }
}

async fn survey(node: &Node, hosted: &HostedShard, app: &AppId) -> Result<(), NotRead> {
    let found = Feed::open(hosted, app.as_str()).await?;
    let oldest_ms = match found.consumers.closed.is_empty() {
        true => feed::oldest_ms(&found.row, found.closed_pages(0, 1).await?.first()),
        false => Some(0),
    };
    let survey = Survey { consumers: found.lags(node, node.wall_ms()).await?, oldest_ms, read_at: Instant::now() };
    let mut surveys = hosted.effects.feeds.surveys.lock();
    surveys.oldest_ms = surveys.oldest_ms.min(oldest_ms.unwrap_or(u64::MAX));
    match oldest_ms.is_none() && survey.consumers.iter().all(|consumer| consumer.saved >= consumer.head) {
        true => surveys.apps.remove(app),
        false => surveys.apps.insert(app.clone(), survey),
    };
    Ok(())
}

async fn trim(node: &Node, hosted: &HostedShard, app: &AppId, cutoff_ms: u64) -> Result<(), NotRead> {
    for _ in 0..TRIMS {
        let trim = next_trim(hosted, app, cutoff_ms).await?;
        if trim == TrimFeed::default() || !hosted.ready() {
            break;
        }
        router::commit(node, hosted.shard, &command::trim_feed(app, trim)).await?;
    }
    survey(node, hosted, app).await
}

/// The next rows to remove; the default if there are none.
async fn next_trim(hosted: &HostedShard, app: &AppId, cutoff_ms: u64) -> Result<TrimFeed, NotRead> {
    let found = Feed::open(hosted, app.as_str()).await?;
    if let Some(&number) = found.consumers.closed.first() {
        let notes = hosted.reader.scan(found.keys.note(number, &[]).as_bytes(), None, feed::AT_ONCE).await?;
        let purged = if notes.len() < feed::AT_ONCE { number } else { 0 };
        return Ok(TrimFeed { rows: notes.iter().map(|(key, _)| key.name()).collect(), purged, ..TrimFeed::default() });
    }
    let pages = found.closed_pages(0, feed::AT_ONCE).await?;
    Ok(feed::expired(&found.row, &pages, pages.len() < feed::AT_ONCE, cutoff_ms))
}
