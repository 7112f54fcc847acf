//! Pause and resume. A pause closes the Rust client, and a resume opens a new one on the same store, since an extension may have
//! changed the keys and the outbox in between. Streams and timelines belong to the core, and follow the current client.

use std::{
    sync::{Arc, atomic::Ordering::Relaxed},
    time::Duration,
};

use stentor_client::{Client, ConversationId, UserId};
use tokio::{
    sync::MutexGuard,
    time::{Instant, sleep},
};

use crate::{
    changes,
    client::{Connection, Core, NativeClient, set_connection},
    error::{Failure, Result},
    queued::Outbox,
    runtime,
};

/// How long a resume waits for an extension to release the store.
const STORE_TIMEOUT: Duration = Duration::from_secs(20);
const STORE_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The Rust client, and what the next one has to repeat. Its watchers are notified of each pause and resume.
pub(crate) struct Current {
    pub(crate) client: Client,
    /// Counts the pauses and resumes.
    pub(crate) generation: u64,
    /// Set during a pause: the outbox at its start.
    pub(crate) paused: Option<Outbox>,
    pub(crate) is_foreground: Option<bool>,
    pub(crate) watched: Option<(Vec<ConversationId>, Vec<UserId>)>,
}

impl Current {
    pub(crate) fn new(client: Client) -> Self {
        Self { client, generation: 0, paused: None, is_foreground: None, watched: None }
    }

    pub(crate) fn is_paused(&self) -> bool {
        self.paused.is_some()
    }
}

impl Core {
    pub(crate) fn generation(&self) -> u64 {
        self.current.borrow().generation
    }

    /// Changes it without notifying the watchers.
    pub(crate) fn update_current(&self, change: impl FnOnce(&mut Current)) {
        self.current.send_if_modified(|current| {
            change(current);
            false
        });
    }

    /// Cancels `work` at the next pause.
    pub(crate) fn until_paused<T, F: Future<Output = Result<T>>>(
        &self,
        work: F,
    ) -> impl Future<Output = Result<T>> + use<T, F> {
        let mut current = self.current.subscribe();
        async move {
            tokio::select! {
                biased;
                Ok(()) = current.changed() => Err(Failure { outcome_unknown: true, ..Failure::paused() }.into()),
                result = work => result,
            }
        }
    }

    /// Takes `closing`, and aborts a resume that holds it while it waits for the store.
    pub(crate) async fn lock_to_stop(&self) -> MutexGuard<'_, ()> {
        self.stoppers.fetch_add(1, Relaxed);
        let closing = self.closing.lock().await;
        self.stoppers.fetch_sub(1, Relaxed);
        closing
    }

    async fn pause(&self) {
        let _closing = self.lock_to_stop().await;
        if self.check_open().is_err() {
            return;
        }
        let (client, outbox) = (self.client(), self.outbox_now());
        self.current
            .send_modify(|current| (current.generation, current.paused) = (current.generation + 1, Some(outbox)));
        client.close().await;
        // iOS invalidates the sockets of a suspended app.
        stentor_transport::quic::release_sockets();
        set_connection(&self.connection, Connection::Offline { cause: Some(Failure::paused().reason) });
    }

    /// Opens the next client, if this one is paused. The caller holds `closing`. `gives_up` ends the wait for the store.
    pub(crate) async fn reopen(self: &Arc<Self>, gives_up: impl Fn() -> bool) -> Result<()> {
        self.check_not_ended()?;
        if !self.current.borrow().is_paused() {
            return Ok(());
        }
        let deadline = Instant::now() + STORE_TIMEOUT;
        let client = loop {
            match self.settings.open(&self.connection).await.map_err(|error| error.failure()) {
                Err(failure) if failure.reason == "STORE_IN_USE" && Instant::now() < deadline => {}
                opened => break opened?,
            }
            if gives_up() {
                return Err(Failure::paused().into());
            }
            sleep(STORE_POLL_INTERVAL).await;
        };
        let watched = self.current.borrow().watched.clone();
        if let Some((conversations, users)) = watched {
            let _ = client.watch_presence(&conversations, &users).await;
        }
        set_connection(&self.connection, Connection::Offline { cause: None });
        self.current.send_modify(|current| {
            current.is_foreground.into_iter().for_each(|is_foreground| client.set_foreground(is_foreground));
            (current.client, current.generation, current.paused) = (client, current.generation + 1, None);
        });
        runtime::detach(changes::pump(self));
        self.inbox_changed.send_replace(());
        self.outbox.send_modify(|_| ());
        Ok(())
    }
}

#[uniffi::export]
impl NativeClient {
    /// Returns when the store is released.
    pub async fn pause(&self) -> Result<()> {
        let core = Arc::clone(self.core());
        runtime::finish(async move {
            core.pause().await;
            Ok(())
        })
        .await
    }

    pub async fn resume(&self) -> Result<()> {
        let core = Arc::clone(self.core());
        runtime::finish(async move {
            let _closing = core.closing.lock().await;
            core.reopen(|| core.stoppers.load(Relaxed) > 0).await
        })
        .await
    }
}
