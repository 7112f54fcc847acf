//! Isolated parts of the gateway, exposed only for `gateway/benches`.

use std::sync::Arc;

use stentor_api::Receipts;
use stentor_proto::{
    Bytes,
    ids::{AppId, BadId, PlacementVersion},
    internal,
};

use crate::{
    fanout::{Fanout, Topic},
    inbox::Inbox,
    link::Links,
    metrics::Metrics,
    sessions::Sessions,
    shard::Around,
};

/// One conversation that so many sessions watch.
pub struct FanoutFigure {
    links: Links,
    metrics: Metrics,
    sessions: Sessions,
    receipts: Receipts,
    fanout: Fanout,
    inboxes: Vec<Arc<Inbox>>,
}

impl FanoutFigure {
    /// The conversation is `conversation` of the app `app`.
    pub fn new(sessions: usize) -> Result<Self, BadId> {
        let app = AppId::new("app")?;
        let (all, mut fanout) = (Sessions::default(), Fanout::new(0));
        let inboxes: Vec<_> = (0..sessions).map(|_| Arc::new(Inbox::default())).collect();
        for inbox in &inboxes {
            let place = all.enter(inbox);
            fanout.watch(&app, Topic::Conversation("conversation"), place, inbox);
        }
        let links = Links::new(&Default::default(), Default::default(), Default::default());
        let (metrics, receipts) = (Metrics::default(), Receipts::default());
        Ok(Self { links, metrics, sessions: all, receipts, fanout, inboxes })
    }

    /// Carries event records, which follow what was carried before, into every session's inbox. False: they cannot be
    /// used.
    pub fn live(&mut self, records: Vec<Bytes>) -> bool {
        let (app, conversation) = ("app".into(), "conversation".into());
        let (links, metrics, sessions) = (&self.links, &self.metrics, &self.sessions);
        let feed_hints = &stentor_api::FeedHints::default();
        let around = Around {
            feed_hints,
            links,
            metrics,
            traces: None,
            sessions,
            receipts: &self.receipts,
            placement: PlacementVersion(1),
            now_ms: 0,
            name: "gateway",
            frame_bytes: 64 * 1024,
        };
        let live = internal::Live { shard: 1, app, conversation, records };
        let slot = self.fanout.find(&live.app, Topic::Conversation(&live.conversation));
        slot.is_some_and(|slot| self.fanout.live(slot, &live, &around).is_ok())
    }

    /// Takes everything out of all inboxes, as their sessions do; how many pushes that were.
    pub fn take(&self) -> usize {
        self.inboxes.iter().map(|inbox| inbox.take().pushes.len()).sum()
    }
}
