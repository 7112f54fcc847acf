//! The connection state, for display. It is a snapshot: the connection may have failed without being detected yet.

use std::time::Duration;

use tokio::time::Instant;

/// The current state of the connection; see [`Client::connection`](crate::Client::connection).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Connection {
    /// The session is connected to a gateway.
    Online {
        /// The gateway's name.
        gateway: String,
        /// How long it has been connected.
        lasted: Duration,
    },
    /// The client is disconnected and keeps trying to reconnect.
    Offline {
        /// How long it has been disconnected.
        lasted: Duration,
        /// The time until the next attempt; zero while one is in progress.
        retry_in: Duration,
        /// Why the last attempt or connection failed.
        reason: Option<String>,
    },
}

/// The state behind [`Connection`], with instants instead of durations.
#[derive(Debug)]
pub(crate) struct ConnectionState {
    /// The gateway's name while connected.
    gateway: Option<String>,
    since: Instant,
    pub(crate) retry_at: Instant,
    pub(crate) reason: Option<String>,
}

impl ConnectionState {
    pub(crate) fn new(now: Instant) -> Self {
        Self { gateway: None, since: now, retry_at: now, reason: None }
    }

    pub(crate) fn online(&mut self, now: Instant, gateway: &str) {
        (self.gateway, self.since) = (Some(gateway.to_owned()), now);
    }

    /// Does nothing if already offline, so that the offline time keeps counting.
    pub(crate) fn offline(&mut self, now: Instant) {
        if self.gateway.take().is_some() {
            (self.since, self.retry_at) = (now, now);
        }
    }

    pub(crate) fn is_online(&self) -> bool {
        self.gateway.is_some()
    }

    pub(crate) fn at(&self, now: Instant) -> Connection {
        let lasted = now.saturating_duration_since(self.since);
        match &self.gateway {
            Some(gateway) => Connection::Online { gateway: gateway.clone(), lasted },
            None => Connection::Offline {
                lasted,
                retry_in: self.retry_at.saturating_duration_since(now),
                reason: self.reason.clone(),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_without_a_connection_goes_on_over_failed_attempts() {
        let began = Instant::now();
        let after = |seconds| began + Duration::from_secs(seconds);
        let mut state = ConnectionState::new(began);
        state.online(after(1), "gateway-1");
        let lasted = Duration::from_secs(4);
        assert_eq!(state.at(after(5)), Connection::Online { gateway: "gateway-1".into(), lasted });
        state.offline(after(5));
        state.retry_at = after(6);
        state.reason = Some("refused".into());
        state.offline(after(6));
        state.retry_at = after(10);
        let offline = Connection::Offline {
            lasted: Duration::from_secs(2),
            retry_in: Duration::from_secs(3),
            reason: Some("refused".into()),
        };
        assert_eq!(state.at(after(7)), offline);
        let Connection::Offline { retry_in, .. } = state.at(after(11)) else { panic!("still offline") };
        assert_eq!(retry_in, Duration::ZERO, "an attempt is under way");
    }
}
