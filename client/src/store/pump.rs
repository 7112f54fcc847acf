//! Takes what the session receives through the layer and into the cache, and only then to the application. Each conversation
//! has a lane, so its items keep their order, and one that waits for the layer holds no other.

use std::{
    collections::HashMap,
    convert::Infallible,
    sync::{Arc, atomic::Ordering},
};

use futures_util::{FutureExt, StreamExt, future::BoxFuture, stream::FuturesUnordered};
use rusqlite::params;
use stentor_proto::{
    ids::key_crc,
    record,
    v1::{self, item::Item},
};
use stentor_session::client::Step;
use tokio::{
    sync::{mpsc, watch},
    task::JoinHandle,
};

use super::{
    Store,
    events::{Log, MAX},
    layer::Failure,
};
use crate::{ConversationId, CursorStore, Identity, Incoming, Seq, StoreError};

/// What a step adds to the backlog besides its credit, so that hidden ranges count too.
const STEP_BYTES: u64 = 16;
/// A lane that waits holds this many items that cost no credit, and drops further hints.
const LANE_HINTS: usize = 256;

/// An output of the session, before the layer has seen it.
#[derive(Debug)]
#[allow(clippy::large_enum_variant, reason = "steps are the rule")]
pub(crate) enum Raw {
    Step {
        conversation: ConversationId,
        step: Step,
        credit_bytes: u64,
    },
    View {
        conversation: ConversationId,
        view: v1::ConversationView,
        is_local: bool,
    },
    Signal {
        conversation: ConversationId,
        signaled: v1::Signaled,
    },
    Other(Incoming),
    /// `UpToDate`, in each lane that was busy then. The last lane that reaches it passes it on.
    Barrier(Arc<()>),
}

/// The driver's end of the store.
pub(crate) struct Tap {
    store: Arc<Store>,
    welcomes: watch::Sender<Option<Arc<v1::Welcome>>>,
    batch: Vec<Raw>,
    task: JoinHandle<Infallible>,
}

impl Tap {
    pub(super) fn start(
        store: Arc<Store>,
        received: mpsc::UnboundedReceiver<Raw>,
        welcomes: watch::Sender<Option<Arc<v1::Welcome>>>,
    ) -> Self {
        let own = Arc::clone(&store);
        // All work is in one task, so that ending it ends every use of the file.
        let task = tokio::spawn(async move {
            let mut loops = vec![own.pump(received).boxed(), own.send_all().boxed()];
            if own.is_full {
                loops.extend([own.sweep().boxed(), own.synchronize().boxed()]);
            }
            loops.extend(own.layer.clone().map(|layer| layer.run().then(|()| std::future::pending()).boxed()));
            futures_util::future::select_all(loops).await.0
        });
        Self { store, welcomes, batch: Vec::new(), task }
    }

    pub(crate) fn push(&mut self, raw: Raw) {
        self.batch.push(raw);
    }

    /// Passes on what was pushed.
    pub(crate) fn flush(&mut self) {
        for raw in std::mem::take(&mut self.batch) {
            if let Raw::Step { credit_bytes, .. } = &raw {
                self.store.wire.shared.backlog_bytes.fetch_add(credit_bytes + STEP_BYTES, Ordering::Relaxed);
            }
            let _ = self.store.wire.raw.send(raw);
        }
    }

    /// Fails if the store belongs to another device.
    pub(crate) fn bind(&self, identity: &Identity) -> Result<(), StoreError> {
        self.store.cursors.bind(identity)
    }

    pub(crate) fn online(&self, welcome: &v1::Welcome) {
        let store = &self.store;
        if welcome.server_ms > 0 {
            let skew = welcome.server_ms.wrapping_sub(store.wire.shared.host.wall_ms()).cast_signed();
            store.wire.skew_ms.store(skew, Ordering::Relaxed);
        }
        let (sql, retention_ms) = ("UPDATE owner SET retention_ms = ?1 WHERE retention_ms != ?1", welcome.retention_ms);
        store.cache(move |tx, _| tx.change(sql, [retention_ms.min(MAX)]).map(drop));
        self.welcomes.send_replace(Some(Arc::new(welcome.clone())));
    }

    pub(crate) fn offline(&self) {
        self.welcomes.send_replace(None);
    }

    /// Ends the store's work. This comes before the session abandons its sends, which must stay in the outbox.
    pub(crate) async fn stop(&mut self) {
        self.task.abort();
        let _ = (&mut self.task).await;
        self.store.flushed().await;
        self.store.outbox.close(&self.store.wire.shared);
    }

    /// Releases the file.
    pub(crate) async fn close(self) {
        self.store.close().await;
    }
}

impl Drop for Tap {
    fn drop(&mut self) {
        self.task.abort();
        self.store.wire.db.abandon();
    }
}

/// The items that wait while a lane is busy.
#[derive(Default)]
struct Lane {
    waiting: Vec<Raw>,
    hints: usize,
}

impl Lane {
    fn push(&mut self, raw: Raw) {
        let is_hint = !matches!(raw, Raw::Step { .. });
        let must_arrive = matches!(raw, Raw::Step { .. } | Raw::Other(Incoming::Ended { .. }));
        if must_arrive && !is_hint || self.hints < LANE_HINTS * (1 + usize::from(must_arrive)) {
            self.hints += usize::from(is_hint);
            self.waiting.push(raw);
        }
    }
}

impl Raw {
    /// The conversation whose order it belongs to.
    fn lane(&self) -> Option<&ConversationId> {
        match self {
            Self::Step { conversation, .. }
            | Self::View { conversation, .. }
            | Self::Signal { conversation, .. }
            | Self::Other(
                Incoming::State { conversation, .. }
                | Incoming::HistorySkipped { conversation, .. }
                | Incoming::Expired { conversation, .. }
                | Incoming::Ended { conversation, .. }
                | Incoming::Received { conversation, .. },
            ) => Some(conversation),
            _ => None,
        }
    }
}

impl Store {
    async fn pump(&self, mut received: mpsc::UnboundedReceiver<Raw>) -> Infallible {
        let mut lanes: HashMap<ConversationId, Lane> = HashMap::new();
        let mut busy: FuturesUnordered<BoxFuture<'_, ConversationId>> = FuturesUnordered::new();
        let mut batch = Vec::new();
        loop {
            // The lanes that are not busy and may have items.
            let mut ready = Vec::new();
            tokio::select! {
                Some(id) = busy.next() => ready.push(id),
                _ = received.recv_many(&mut batch, 1_024) => {}
            }
            for raw in std::mem::take(&mut batch) {
                match (raw.lane().cloned(), raw) {
                    (Some(id), raw) => {
                        ready.extend((!lanes.contains_key(&id)).then(|| id.clone()));
                        lanes.entry(id).or_default().push(raw);
                    }
                    (None, Raw::Other(Incoming::UpToDate)) => {
                        let barrier = Arc::new(());
                        lanes.values_mut().for_each(|lane| lane.push(Raw::Barrier(Arc::clone(&barrier))));
                        self.reach(barrier);
                    }
                    (None, Raw::Other(item)) => self.pass(item),
                    (None, _) => {}
                }
            }
            for id in ready {
                match lanes.get_mut(&id).map(std::mem::take).filter(|lane| !lane.waiting.is_empty()) {
                    Some(lane) => busy.push(self.run_lane(id, lane.waiting).boxed()),
                    None => drop(lanes.remove(&id)),
                }
            }
        }
    }

    fn reach(&self, barrier: Arc<()>) {
        if Arc::into_inner(barrier).is_some() {
            self.end_skipping();
            self.wire.notify(Incoming::UpToDate);
        }
    }

    /// Handles an item that belongs to no lane.
    fn pass(&self, item: Incoming) {
        if let Incoming::CursorsMoved { read, refused, .. } = &item {
            read.iter().for_each(|(id, seq)| self.note_confirmed(id, *seq));
            refused.iter().filter(|(_, refusal)| !refusal.retryable).for_each(|(id, _)| self.note_refused(id));
        }
        self.wire.notify(item);
    }

    async fn run_lane(&self, id: ConversationId, items: Vec<Raw>) -> ConversationId {
        let mut steps = Vec::new();
        for raw in items {
            if let Raw::Step { step, credit_bytes, .. } = raw {
                steps.push((step, credit_bytes));
                continue;
            }
            self.steps(&id, std::mem::take(&mut steps)).await;
            self.hint(&id, raw).await;
        }
        self.steps(&id, steps).await;
        id
    }

    async fn steps(&self, id: &ConversationId, steps: Vec<(Step, u64)>) {
        if steps.is_empty() {
            return;
        }
        let app = self.wire.identity().map_or("", |identity| identity.app.as_str());
        let crc = key_crc(app.as_bytes(), id.as_str().as_bytes());
        let (mut items, credits): (Vec<_>, Vec<_>) =
            steps.into_iter().map(|(step, credit)| (item(step, crc), credit)).unzip();
        let mut attempt = 0;
        while let Some(layer) = &self.layer {
            match layer.receive(id, items.clone()).await {
                Ok(plain) => {
                    items = plain;
                    break;
                }
                Err(failure) => {
                    tracing::debug!(?failure, "a conversation waits for its encryption");
                    match failure {
                        Failure::Refused(refusal) => self.back_off_after(&refusal, &mut attempt).await,
                        Failure::Lost(_) => self.back_off(&mut attempt).await,
                    }
                }
            }
        }
        let (stored, own) = (items.clone(), id.clone());
        self.cache(move |tx, scope| Log::new(tx, scope, own.as_str()).save_stream(&stored));
        self.flushed().await;
        let (backlog, mut credits) = (credits.iter().map(|credit| credit + STEP_BYTES).sum(), credits.into_iter());
        let incoming = items.into_iter().filter_map(|item| match item.item? {
            Item::Hidden(hidden) => Some(Incoming::Hidden { conversation: id.clone(), hidden: hidden.into() }),
            Item::Record(bytes) => {
                Some(Incoming::Event { conversation: id.clone(), event: record::decode(&bytes, crc).ok()?.into() })
            }
        });
        let shared = &self.wire.shared;
        shared.deliver(&mut incoming.map(|item| (item, credits.next().unwrap_or(0))).collect());
        shared.leave_backlog(backlog, credits.sum());
    }

    async fn hint(&self, id: &ConversationId, raw: Raw) {
        let own = id.to_string();
        let item = match raw {
            Raw::Step { .. } => return,
            Raw::Barrier(barrier) => return self.reach(barrier),
            Raw::Signal { conversation, signaled } => match &self.layer {
                None => crate::signals::incoming(conversation, signaled),
                Some(layer) => match layer.signal_in(signaled).await {
                    Some(signaled) => crate::signals::incoming(conversation, signaled),
                    None => return,
                },
            },
            Raw::View { conversation, mut view, is_local } => {
                if let Some(layer) = self.layer.as_ref().filter(|_| !is_local) {
                    let changed = v1::ViewChanged { conversation: own.clone(), view: Some(view) };
                    view = layer.view(changed).await.view.unwrap_or_default();
                }
                let stored = view.clone();
                self.cache(move |tx, scope| Log::new(tx, scope, &own).save_view(stored));
                Incoming::ViewChanged { conversation, view: view.into() }
            }
            Raw::Other(item) => {
                self.note(id, &item).await;
                item
            }
        };
        self.wire.notify(item);
    }

    async fn note(&self, id: &ConversationId, item: &Incoming) {
        let own = id.to_string();
        match *item {
            Incoming::State { head, read, .. } => {
                self.note_confirmed(id, read);
                self.note_head(id, head);
            }
            Incoming::Expired { first, .. } => {
                self.cache(move |tx, scope| Log::new(tx, scope, &own).expire(first.0.saturating_sub(1)));
                if let Some(layer) = &self.layer {
                    layer.forget(id, first.0.min(MAX)).await;
                }
            }
            Incoming::Ended { ref refusal, .. } => self.refused(&own, &refusal.reason).await,
            _ => {}
        }
    }

    /// Notes that a conversation has an event with this seq. The keeper reads it, unless a stream brings it first.
    pub(super) fn note_head(&self, id: &ConversationId, head: Seq) {
        let id = id.clone();
        self.cache(move |tx, scope| {
            Log::new(tx, scope, id.as_str()).create()?;
            let sql = "UPDATE conversations SET head = ?2, stale = stale + (seen IS NULL) WHERE id = ?1 AND head < ?2";
            tx.change(sql, params![id.as_str(), head.0.min(MAX)]).map(drop)
        });
    }
}

fn item(step: Step, crc: u32) -> v1::Item {
    let item = match step {
        Step::Hidden(hidden) => Item::Hidden(hidden),
        Step::Event(record::Event { header, body }) => {
            let mut bytes = Vec::new();
            record::encode(&header, &body, crc, crc32fast::hash(&body), &mut bytes);
            Item::Record(bytes.into())
        }
    };
    v1::Item { item: Some(item) }
}
