//! Replaces the connection's token before it expires. If that fails, the gateway ends the session at the expiry, and the client
//! reconnects with a new token.

use std::{future::pending, sync::Arc, time::Duration};

use futures_util::{FutureExt, future::BoxFuture};
use stentor_proto::{
    method::{Method, users::RenewToken},
    v1,
};
use tokio::{
    sync::oneshot,
    time::{Instant, sleep},
};

use super::Driver;
use crate::{
    shared::Reply,
    token::{self, TokenSource},
};

/// The first attempt is this long before the expiry. Each later one is after half of the remaining time.
const AHEAD: Duration = Duration::from_secs(60);
/// No attempt is planned with less time left.
const MIN_LEFT: Duration = Duration::from_secs(1);

/// Yields the next token when it is due.
pub(super) type Renewal = BoxFuture<'static, Box<NextToken>>;

pub(super) struct NextToken {
    token: Arc<str>,
    expires_ms: u64,
    current: Schedule,
}

/// The expiry of the connection's token, by the gateway's clock.
struct Schedule {
    source: TokenSource,
    expires_ms: u64,
    welcomed_at: Instant,
    welcomed_ms: u64,
}

impl Schedule {
    async fn next_token(self) -> Box<NextToken> {
        loop {
            let left = Duration::from_millis(self.expires_ms.saturating_sub(self.welcomed_ms))
                .saturating_sub(self.welcomed_at.elapsed());
            if left < MIN_LEFT {
                return pending().await;
            }
            sleep(left - AHEAD.min(left / 2)).await;
            let Ok(token) = self.source.token().await else { continue };
            // A callback with a cache can return the same token for a while.
            if let Some(expires_ms) = token::expires_ms(&token).filter(|&ms| ms > self.expires_ms) {
                return Box::new(NextToken { token, expires_ms, current: self });
            }
        }
    }
}

impl Driver {
    pub(super) fn schedule_renewal(&mut self, welcomed_ms: u64) {
        self.renewal = self.token_expires_ms.map(|expires_ms| {
            let schedule =
                Schedule { source: self.token.clone(), expires_ms, welcomed_at: Instant::now(), welcomed_ms };
            schedule.next_token().boxed()
        });
    }

    #[allow(clippy::boxed_local, reason = "unboxed, it would enlarge the task of every client")]
    pub(super) fn renew(&mut self, next: Box<NextToken>) {
        let (NextToken { token, expires_ms, mut current }, (reply, answer)) = (*next, oneshot::channel());
        let _ = self.session.request(RenewToken::into_call(v1::RenewTokenRequest { token: token.to_string() }), reply);
        let renewal = async move {
            match answer.await {
                Ok(Reply::Answer(Ok(_))) => current.expires_ms = expires_ms,
                Ok(Reply::Answer(Err(refusal))) if !refusal.retryable => {
                    tracing::info!(reason = refusal.reason, "the token was not renewed");
                    return pending().await;
                }
                _ => {}
            }
            current.next_token().await
        };
        self.renewal = Some(renewal.boxed());
    }
}
