//! The interface between the device store and the layer below it, which encrypts. The store caches whatever the layer returns.
#![cfg_attr(not(feature = "encryption"), allow(dead_code, reason = "only encryption is a layer"))]

use std::{
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use rusqlite::{OptionalExtension, params};
use stentor_proto::v1::{self, request::Call};
use tokio::sync::{mpsc, oneshot, watch};

use super::{db::Db, pump::Raw};
use crate::{
    ClientError, ConversationId, Identity, Incoming, StoreError,
    shared::{Command, Reply, Shared},
};

/// Why one attempt has failed. It is repeated with backoff, unless it is a refusal that is not retryable.
#[derive(Debug, Clone)]
pub(crate) enum Failure {
    Refused(v1::Refusal),
    /// The outcome is unknown.
    Lost(String),
}

/// Creates the layer when the client starts. The identity can still be unknown then.
pub(crate) type MakeLayer = fn(Wire) -> Arc<dyn Layer>;

/// Rewrites what passes between the store and the session. Calls run concurrently, and any future can be dropped.
pub(crate) trait Layer: Send + Sync + 'static {
    /// The layer's background work. It is dropped before the store closes.
    fn run(self: Arc<Self>) -> BoxFuture<'static, ()>;

    /// What it was created with.
    fn wire(&self) -> &Wire;

    /// One attempt of any request.
    fn call(&self, call: Call) -> BoxFuture<'_, Reply>;

    /// Whether sends go through [`Layer::send`]. `required`: the server has just refused a plain one with
    /// `ENCRYPTION_REQUIRED`. No send leaves before this has answered; a final refusal becomes the send's result.
    fn is_encrypted<'a>(&'a self, id: &'a ConversationId, required: bool) -> BoxFuture<'a, Result<bool, Failure>>;

    /// One attempt of a send that has its conversation, client id and `first_try_ms`. There is one at a time per conversation.
    fn send(&self, send: v1::Send) -> BoxFuture<'_, Result<v1::Sent, Failure>>;

    /// Returns the same items of a stream in plain text. Every failure is retried, and holds only this conversation.
    fn receive<'a>(
        &'a self,
        id: &'a ConversationId,
        items: Vec<v1::Item>,
    ) -> BoxFuture<'a, Result<Vec<v1::Item>, Failure>>;

    /// Rewrites a view that the server has sent.
    fn view(&self, changed: v1::ViewChanged) -> BoxFuture<'_, v1::ViewChanged>;

    /// Rewrites a signal that the application sends.
    fn signal_out(&self, signal: v1::Signal) -> BoxFuture<'_, Result<v1::Signal, ClientError>>;

    /// Rewrites or drops a received signal. It comes after the earlier items of its conversation.
    fn signal_in(&self, signaled: v1::Signaled) -> BoxFuture<'_, Option<v1::Signaled>>;

    /// The events before `before_seq` have expired; `u64::MAX` if the conversation was deleted.
    fn forget<'a>(&'a self, id: &'a ConversationId, before_seq: u64) -> BoxFuture<'a, ()>;
}

/// The session and the database, for a layer. It does not keep the client alive.
#[derive(Debug, Clone)]
pub(crate) struct Wire {
    pub(crate) shared: Arc<Shared>,
    pub(super) commands: mpsc::WeakSender<Command>,
    pub(super) raw: mpsc::UnboundedSender<Raw>,
    pub(super) welcome: watch::Receiver<Option<Arc<v1::Welcome>>>,
    pub(super) db: Db,
    pub(super) request_timeout: Duration,
    /// The cluster's clock minus the device's, since the last connection.
    pub(super) skew_ms: Arc<AtomicI64>,
}

impl Wire {
    /// The cluster's time, as far as it is known.
    pub(crate) fn now_ms(&self) -> u64 {
        self.shared.host.wall_ms().saturating_add_signed(self.skew_ms.load(Ordering::Relaxed))
    }

    /// One attempt of a request, past the cache and the layer. It waits for a connection, up to the request timeout.
    pub(crate) async fn call(&self, call: Call) -> Reply {
        let (reply, answer) = oneshot::channel();
        if !self.command(Command::Request { call: Box::new(call), reply }).await {
            return Reply::Lost { maybe_done: false };
        }
        match tokio::time::timeout(self.request_timeout, answer).await {
            Ok(Ok(reply)) => reply,
            _ => Reply::Lost { maybe_done: true },
        }
    }

    /// Returns false if the session has ended.
    pub(super) async fn command(&self, command: Command) -> bool {
        let Some(commands) = self.commands.upgrade() else { return false };
        commands.send(command).await.is_ok()
    }

    /// The `Welcome` of the current connection, or `None` while offline. It is set before anything else of the connection arrives.
    pub(crate) fn welcome(&self) -> watch::Receiver<Option<Arc<v1::Welcome>>> {
        self.welcome.clone()
    }

    /// The owner of the store. It is `None` only until the first connection of a new store.
    pub(crate) fn identity(&self) -> Option<&Identity> {
        self.shared.identity.get()
    }

    /// Passes an item to the application.
    pub(crate) fn notify(&self, item: Incoming) {
        self.shared.deliver(&mut vec![(item, 0)]);
    }

    /// Stores a view that the layer has changed, and passes it to the application.
    pub(crate) fn view_changed(&self, changed: v1::ViewChanged) {
        if let Ok(conversation) = ConversationId::new(&changed.conversation) {
            let _ = self.raw.send(Raw::View { conversation, view: changed.view.unwrap_or_default(), is_local: true });
        }
    }

    /// Drops the cached events of a conversation, or of all if `conversation` is empty. Later reads see the effect.
    pub(crate) fn drop_cached(&self, conversation: &str) {
        let conversation = conversation.to_owned();
        self.db.submit(move |tx| super::events::drop_cached(tx, &conversation));
    }

    /// Reads a row of the layer's table.
    pub(crate) async fn get(&self, key: String) -> Result<Option<Bytes>, StoreError> {
        let sql = "SELECT value FROM layer WHERE key = ?";
        let read = self.db.run(move |tx| tx.prepare_cached(sql)?.query_row([key], |row| row.get(0)).optional());
        let value: Option<Vec<u8>> = read.await?;
        Ok(value.map(Bytes::from))
    }

    /// Reads rows from `from` up to but not including `to`, in the order of their keys.
    pub(crate) async fn scan(
        &self,
        from: String,
        to: String,
        limit: usize,
        reverse: bool,
    ) -> Result<Vec<(String, Bytes)>, StoreError> {
        let order = if reverse { "DESC" } else { "ASC" };
        let sql = format!("SELECT key, value FROM layer WHERE key >= ? AND key < ? ORDER BY key {order} LIMIT ?");
        let limit = i64::try_from(limit).unwrap_or(i64::MAX);
        self.db
            .run(move |tx| {
                let mut select = tx.prepare_cached(&sql)?;
                let pair = |row: &rusqlite::Row<'_>| Ok((row.get(0)?, row.get::<_, Vec<u8>>(1)?.into()));
                select.query_map(params![from, to, limit], pair)?.collect()
            })
            .await
    }

    /// Writes all changes or none, and returns when they are durable. `None` removes a row. Old values are erased from the disk.
    pub(crate) async fn write(&self, changes: Vec<(String, Option<Bytes>)>) -> Result<(), StoreError> {
        self.db
            .run(move |tx| {
                tx.erased();
                for (key, value) in changes {
                    match value {
                        Some(value) => tx.change("REPLACE INTO layer VALUES (?, ?)", params![key, &value[..]])?,
                        None => tx.change("DELETE FROM layer WHERE key = ?", [key])?,
                    };
                }
                Ok(())
            })
            .await
    }
}
