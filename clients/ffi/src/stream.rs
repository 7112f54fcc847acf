//! The one kind of stream, which the languages wrap as `Flow` and `AsyncSequence`. It works only while it is asked.

use std::sync::Arc;

use futures_util::{StreamExt, stream::BoxStream};
use tokio::sync::{Mutex, watch};

use crate::{
    changes::Change,
    client::{Connection, Session},
    error::Result,
    files::TransferProgress,
    inbox::Inbox,
    messages::Sent,
    runtime::Task,
    timeline::TimelineState,
};

#[derive(Debug, uniffi::Enum)]
pub enum NativeItem {
    OfChanges { changes: Vec<Change> },
    OfConnection { connection: Connection },
    OfInbox { inbox: Inbox },
    OfTimeline { state: TimelineState },
    OfTransfer { progress: TransferProgress },
    Transferred { id: String },
    Acknowledged { sent: Sent },
}

/// The state of a stream.
pub(crate) trait Source: Send + 'static {
    fn next(&mut self) -> impl Future<Output = Result<Option<NativeItem>>> + Send;
}

#[derive(uniffi::Object)]
pub struct NativeStream {
    items: Mutex<BoxStream<'static, Result<NativeItem>>>,
    is_cancelled: watch::Sender<bool>,
    /// Keeps the client open.
    _session: Arc<Session>,
}

impl NativeStream {
    pub(crate) fn new<S: Source>(session: &Arc<Session>, source: S) -> Arc<Self> {
        let step = |mut source: S| async move { Ok(source.next().await?.map(|item| (item, source))) };
        let items = Mutex::new(futures_util::stream::try_unfold(source, step).fuse().boxed());
        Arc::new(Self { items, is_cancelled: watch::Sender::new(false), _session: Arc::clone(session) })
    }
}

#[uniffi::export]
impl NativeStream {
    /// Returns nothing at the end.
    pub async fn next(self: Arc<Self>) -> Result<Option<NativeItem>> {
        let next = async move {
            let (mut items, mut is_cancelled) = (self.items.lock().await, self.is_cancelled.subscribe());
            tokio::select! {
                biased;
                _ = is_cancelled.wait_for(|it| *it) => {}
                item = items.next() => return item.transpose(),
            }
            *items = futures_util::stream::empty().boxed();
            Ok(None)
        };
        Task::spawn(next)?.await
    }

    /// Ends a waiting `next`, which a cancelled Swift task does not.
    pub fn cancel(&self) {
        self.is_cancelled.send_replace(true);
    }
}
