//! Gives the rules of `stentor-mls` their IO: the session, the store's rows, the clock and the application's inbox.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use bytes::Bytes;
use futures_util::{FutureExt, TryFutureExt, future::BoxFuture};
use stentor_flow::limits::FRAME_OVERHEAD_BYTES;
use stentor_mls::{Change, Error, Result, Scan, pb::notice};
use stentor_proto::{
    reason::Reason,
    v1::{request::Call, response},
};
use tokio::sync::Notify;

use super::Notice;
use crate::{ConversationId, Incoming, StoreError, shared::Reply, store::layer::Wire};

/// What a frame adds to a request: its head and the id.
const FRAME_SLACK_BYTES: usize = 32;

/// When the device next needs `Maintain`.
#[derive(Debug, Default)]
pub(super) struct Alarm {
    /// By the cluster's clock.
    due_ms: AtomicU64,
    pub(super) changed: Notify,
}

impl Alarm {
    /// Keeps the earliest time.
    pub(super) fn set(&self, due_ms: u64) {
        self.due_ms.fetch_min(due_ms, Ordering::Relaxed);
        self.changed.notify_one();
    }

    pub(super) fn due_ms(&self) -> u64 {
        self.due_ms.load(Ordering::Relaxed)
    }

    pub(super) fn clear(&self) {
        self.due_ms.store(u64::MAX, Ordering::Relaxed);
    }
}

pub(super) struct Host {
    pub(super) wire: Wire,
    pub(super) alarm: Arc<Alarm>,
}

impl Host {
    /// A gateway closes the connection at a frame above its limit, so such a request would be retried for ever.
    async fn check_size(&self, call: &Call) -> Result<()> {
        let bytes = call.encoded_len() + FRAME_SLACK_BYTES;
        // That service has a higher limit.
        if bytes <= FRAME_OVERHEAD_BYTES
            || matches!(call, Call::Rpc(rpc) if rpc.method.starts_with("/stentor.v1.Encryption/"))
        {
            return Ok(());
        }
        let mut welcomes = self.wire.welcome();
        let limit =
            welcomes.wait_for(Option::is_some).await.ok().and_then(|it| Some(it.as_ref()?.max_frame_bytes as usize));
        match limit {
            Some(limit) if limit > 0 && bytes > limit => {
                Err(Reason::BodyTooLarge.with(format!("the request has {bytes} bytes; the limit is {limit}")).into())
            }
            _ => Ok(()),
        }
    }
}

pub(super) fn storage(error: StoreError) -> Error {
    Error::Storage(error.to_string())
}

/// A reply of the session as a result of the device.
pub(super) fn result_of(reply: Reply) -> Result<response::Result> {
    match reply {
        Reply::Answer(answer) => Ok(answer?),
        Reply::Lost { .. } => Err(Error::Lost("the connection ended before the response arrived".into())),
        Reply::Full(full) => Err(Reason::Overloaded.with(full.to_string()).into()),
    }
}

impl stentor_mls::Host for Host {
    fn call(&self, call: Call) -> BoxFuture<'_, Result<response::Result>> {
        async move {
            self.check_size(&call).await?;
            result_of(self.wire.call(call).await)
        }
        .boxed()
    }

    fn get(&self, key: String) -> BoxFuture<'_, Result<Option<Bytes>>> {
        self.wire.get(key).map_err(storage).boxed()
    }

    fn scan(&self, scan: Scan) -> BoxFuture<'_, Result<Vec<(String, Bytes)>>> {
        self.wire.scan(scan.from, scan.to, scan.limit, scan.reverse).map_err(storage).boxed()
    }

    fn write(&self, changes: Vec<Change>) -> BoxFuture<'_, Result<()>> {
        self.wire.write(changes).map_err(storage).boxed()
    }

    fn now_ms(&self) -> u64 {
        self.wire.now_ms()
    }

    fn notify(&self, notice: notice::Notice) {
        let notice = match notice {
            notice::Notice::Warning(warning) => Notice::Warning(warning),
            notice::Notice::Status(status) => Notice::Status(status),
            notice::Notice::Reload(conversation) => {
                self.wire.drop_cached(&conversation);
                Notice::Readable(ConversationId::new(&conversation).ok())
            }
            notice::Notice::NewEpoch(conversation) => match ConversationId::new(&conversation) {
                Ok(conversation) => Notice::NewEpoch(conversation),
                Err(_) => return,
            },
            notice::Notice::Waiting(conversation) => match ConversationId::new(&conversation) {
                Ok(conversation) => Notice::Waiting(conversation),
                Err(_) => return,
            },
            notice::Notice::MaintainMs(due_ms) => return self.alarm.set(due_ms),
            notice::Notice::View(changed) => return self.wire.view_changed(changed),
            _ => return,
        };
        self.wire.notify(Incoming::Encryption(notice));
    }
}
