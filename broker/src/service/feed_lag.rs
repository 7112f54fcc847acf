//! The lag metrics of feed consumers, from the last survey of each shard that is led here.

use std::{cmp::Reverse, collections::BTreeMap, fmt};

use stentor_telemetry::Figures;

use crate::node::Node;

/// Label sets per broker. Those of the consumers that are furthest behind are kept.
const MAX_SERIES: usize = 200;

/// One consumer in all shards that are led here.
#[derive(Default)]
struct Lag {
    expired_shards: u64,
    age_ms: u64,
    entries: u64,
}

pub(super) fn figures(node: &Node, out: &mut Figures<'_>) -> fmt::Result {
    let (now_ms, mut lags) = (node.wall_ms(), BTreeMap::<_, Lag>::new());
    let view = node.meta.view().unwrap_or_default();
    for hosted in node.replicas.leaders() {
        let (term, surveys) = (hosted.leadership().term, hosted.effects.feeds.surveys.lock());
        for (app, survey) in surveys.apps.iter().filter(|(app, _)| surveys.term == term && view.keys.has_app(app)) {
            for consumer in &survey.consumers {
                let labels = [("app", app.as_str().to_owned()), ("consumer", consumer.name.clone())];
                let lag = lags.entry(labels).or_default();
                lag.expired_shards += u64::from(consumer.saved < consumer.first);
                lag.entries += consumer.lag_entries;
                if consumer.lag_entries > 0 {
                    lag.age_ms = lag.age_ms.max(now_ms.saturating_sub(consumer.oldest_ms));
                }
            }
        }
    }
    let mut lags: Vec<_> = lags.into_iter().collect();
    lags.sort_by_key(|(_, lag)| Reverse((lag.expired_shards > 0, lag.age_ms)));
    lags.truncate(MAX_SERIES);
    if lags.is_empty() {
        // A dashboard can then tell "no lag" from "no data".
        lags.push(([("app", String::new()), ("consumer", String::new())], Lag::default()));
    }
    let help = "Feed entries after a consumer's saved position, in the shards led here.";
    out.labelled("stentor_broker_feed_lag_entries", help, lags.iter().map(|(of, lag)| (of, lag.entries)))?;
    let ages = lags.iter().map(|(of, lag)| (of, lag.age_ms / 1_000));
    out.labelled("stentor_broker_feed_lag_seconds", "The age of a consumer's oldest unsaved entry.", ages)?;
    let help = "Shards led here in which entries have expired before a consumer read them.";
    out.labelled("stentor_broker_feed_expired_shards", help, lags.iter().map(|(of, lag)| (of, lag.expired_shards)))
}
