//! Moves a session from one connection to the next. While a gateway drains, its connection is kept until a new one is ready.

use std::{pin::Pin, sync::Arc, time::Duration};

use tokio::time::{Instant, sleep_until};

use super::{Driver, End};
use crate::{
    ClientError, Incoming,
    dial::{Link, NoLink, STABLE_AFTER},
    shared::Command,
};

/// A new connection and its token.
pub(super) type Dialed = (Link, Arc<str>);
/// Boxed, so that an idle client does not carry the state of a handshake.
pub(super) type Dialing = Pin<Box<dyn Future<Output = Result<Dialed, NoLink>> + Send>>;

impl Driver {
    pub(crate) async fn run(mut self) {
        let refusal = loop {
            let next = match self.next.take() {
                Some(next) => Some(*next),
                None => self.offline().await,
            };
            let Some((mut link, token)) = next else { break None };
            let since = Instant::now();
            let end = self.online(&mut link, token).await;
            self.shared.connection.lock().offline(Instant::now());
            #[cfg(feature = "store")]
            self.tap.iter().for_each(|tap| tap.offline());
            self.session.disconnected();
            (self.dialing, self.welcomed) = (None, None);
            if self.renewal.take().is_some() {
                // A renewal that has not left must not replace the next connection's token.
                self.session.forget_requests(|ticket| !ticket.is_closed());
            }
            match end {
                End::Closed => {
                    link.writer.finish().await;
                    link.close(0, "closed");
                    break None;
                }
                End::Final(refusal) => break Some(refusal),
                End::Leave(reason) => {
                    link.writer.finish().await;
                    link.close(0, "leaving");
                    if self.next.is_none() {
                        self.dialer.leave();
                    }
                    self.disconnected(reason.into());
                }
                End::Lost(reason) => {
                    link.close(1, &reason);
                    match self.next {
                        Some(_) => {}
                        None if since.elapsed() >= STABLE_AFTER => self.dialer.lost(),
                        None => self.dialer.failed(),
                    }
                    self.disconnected(reason);
                }
            }
        };
        self.end(refusal).await;
    }

    fn disconnected(&mut self, reason: String) {
        tracing::debug!(%reason, "disconnected");
        self.shared.note_failure(reason.clone());
        // Requests that were under way are told first.
        let _ = self.outputs();
        if self.first.is_none() {
            self.notify(Incoming::Disconnected { reason });
            self.deliver();
        }
    }

    /// Tries gateways until one connects, and handles commands meanwhile. Returns `None` if the client is to end.
    async fn offline(&mut self) -> Option<Dialed> {
        let mut strangers = 0;
        loop {
            let (mut begins_at, mut attempt) = self.dial();
            self.shared.connection.lock().retry_at = begins_at;
            let dialed = loop {
                let due = self.due().unwrap_or_else(|| Instant::now() + Duration::from_secs(3_600));
                tokio::select! {
                    biased;
                    dialed = &mut attempt => break dialed,
                    command = self.commands.recv() => match command {
                        // An attempt that has begun goes on, so that frequent calls cannot keep the client offline.
                        Some(Command::Reconnect) if Instant::now() < begins_at => {
                            self.dialer.skip_backoff();
                            (begins_at, attempt) = self.dial();
                            self.shared.connection.lock().retry_at = begins_at;
                        }
                        command => self.command(command),
                    },
                    () = self.shared.wake.notified() => {}
                    () = sleep_until(due) => {}
                }
                self.housekeeping();
                // Nothing goes out, but what cannot be queued is told.
                let _ = self.outputs();
                if self.closing.is_some() || self.commands.is_closed() {
                    return None;
                }
            };
            match dialed {
                Ok(dialed) => return Some(dialed),
                Err(NoLink { why, is_stranger }) => {
                    tracing::debug!(why, "no connection");
                    self.shared.note_failure(why.clone());
                    self.dialer.failed();
                    strangers = if is_stranger { strangers + 1 } else { 0 };
                    if strangers >= self.dialer.gateways()
                        && let Some(first) = self.first.take()
                    {
                        let _ = first.send(Err(ClientError::Unreachable(why)));
                        return None;
                    }
                }
            }
        }
    }

    /// Returns the start time and the future of the next attempt.
    fn dial(&mut self) -> (Instant, Dialing) {
        let ((begins_at, dialing), source) = (self.dialer.attempt(), self.token.clone());
        let attempt = async move {
            let link = dialing.await?;
            Ok((link, source.token().await?))
        };
        (begins_at, Box::pin(attempt))
    }

    /// Starts connecting to another gateway while the current one drains.
    pub(super) fn look_elsewhere(&mut self) {
        if self.dialing.is_none() && self.next.is_none() {
            self.dialer.leave();
            self.dialing = Some(self.dial().1);
        }
    }

    /// Handles the result of that attempt.
    pub(super) fn found(&mut self, dialed: Result<Dialed, NoLink>) {
        self.dialing = None;
        match dialed {
            Ok(next) => {
                self.next = Some(next.into());
                self.session.leave(self.now());
            }
            Err(NoLink { why, .. }) => {
                tracing::debug!(why, "no other gateway yet");
                self.dialer.failed();
                self.dialing = Some(self.dial().1);
            }
        }
    }
}
