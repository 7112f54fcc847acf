//! Sheds the calls that have waited too long in an HTTP/2 connection's buffers, where no other admission control sees them.
//! A busy node would otherwise serve only calls whose callers have given up (docs/internals/overload.md, "Late calls").

use std::{
    sync::{
        LazyLock,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use http::{HeaderValue, Request, Response, header};
use stentor_proto::reason::Reason;
use tonic::Status;

use crate::{
    connect::grpc_refusal,
    request_context::{ID_HEADER, id_of},
    status::from_refusal,
};

/// Input that has waited this long is a backlog, whose age pings measure.
const BACKLOG_AFTER: Duration = Duration::from_millis(100);
/// A shorter backlog is a burst, which meets only back-pressure.
const BURST: Duration = Duration::from_secs(2);
const LATE_AFTER: Duration = Duration::from_millis(400);

static LATE_CALLS: AtomicU64 = AtomicU64::new(0);

/// How many late calls this process has refused.
pub fn late_calls() -> u64 {
    LATE_CALLS.load(Relaxed)
}

/// Marks a request that must be refused in the form of its protocol.
#[derive(Clone)]
pub(crate) struct Late;

impl Late {
    pub(crate) fn status() -> Status {
        from_refusal(&Reason::Overloaded.with("calls arrive faster than this node serves them"))
    }

    pub(super) fn grpc_response<B>(request: &Request<B>) -> Response<()> {
        static RESPONSE: LazyLock<Response<()>> = LazyLock::new(|| grpc_refusal(Late::status()).map(drop));
        let mut response = RESPONSE.clone();
        if let Some(id) = id_of(request, true) {
            response.headers_mut().insert(&ID_HEADER, id);
        }
        response
    }
}

/// Estimates the age of a connection's input. A pong waits in the same buffers as the calls, including the client's. Time
/// without unread input is subtracted, since a slow link delays pongs too.
#[derive(Default)]
pub(super) struct InputAge {
    /// Since the last ping or pong.
    waited: Duration,
    /// Between the last answered ping and its pong.
    pong_waited: Duration,
    /// Since h2 has read the calls that it still holds. Pongs overtake those.
    queued: Duration,
    /// Grows while input waits, and shrinks otherwise.
    pressure: Duration,
    last_token: Option<HeaderValue>,
}

impl InputAge {
    pub(super) fn advance(&mut self, elapsed: Duration, has_unread_bytes: bool, has_waiting_calls: bool) {
        self.queued = if has_waiting_calls { self.queued + elapsed } else { Duration::ZERO };
        if has_unread_bytes || has_waiting_calls {
            self.waited += elapsed;
            self.pressure = (self.pressure + elapsed).min(2 * BURST);
        } else {
            self.waited = self.waited.saturating_sub(elapsed);
            self.pressure = self.pressure.saturating_sub(elapsed);
        }
    }

    pub(super) fn needs_ping(&self) -> bool {
        self.waited.max(self.pong_waited) >= BACKLOG_AFTER
    }

    pub(super) fn note_ping(&mut self) {
        self.waited = Duration::ZERO;
    }

    pub(super) fn note_pong(&mut self) {
        self.pong_waited = std::mem::take(&mut self.waited);
    }

    pub(super) fn is_late(&self) -> bool {
        self.exceeds(LATE_AFTER)
    }

    fn exceeds(&self, age: Duration) -> bool {
        self.pressure >= BURST && self.waited.max(self.pong_waited + self.queued) > age
    }

    /// Whether to refuse the next call. Callers can share a connection through a proxy, so a call with the token of its
    /// predecessor goes first.
    pub(super) fn sheds<B>(&mut self, request: &Request<B>) -> bool {
        let path = request.uri().path();
        if !self.is_late() || !path.starts_with("/stentor.v1.") || path.starts_with("/stentor.v1.Admin/") {
            return false;
        }
        let previous = std::mem::replace(&mut self.last_token, request.headers().get(header::AUTHORIZATION).cloned());
        let sheds = previous == self.last_token || self.exceeds(3 * LATE_AFTER);
        LATE_CALLS.fetch_add(sheds.into(), Relaxed);
        sheds
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_heavy_caller_is_shed_first_and_admin_and_health_calls_never() {
        let mut age = InputAge::default();
        let mut sheds_after = |waited_ms, idle_ms| {
            age.note_ping();
            age.advance(Duration::from_millis(waited_ms), true, false);
            age.advance(Duration::from_millis(idle_ms), false, false);
            age.note_pong();
            let mut sheds = |path: &str, token: &str| {
                age.sheds(&Request::post(path).header(header::AUTHORIZATION, token).body(()).unwrap())
            };
            assert!(!sheds("/stentor.v1.Admin/Status", "bob") && !sheds("/grpc.health.v1.Health/Check", "bob"));
            ["ann", "ann", "bob"].map(|token| sheds("/stentor.v1.Messages/Send", token))
        };
        assert_eq!(sheds_after(1_900, 0), [false; 3], "a burst");
        assert_eq!(sheds_after(500, 0), [false, true, false]);
        assert_eq!(sheds_after(1_500, 0), [true; 3]);
        assert_eq!(sheds_after(300, 0), [false; 3], "the node has caught up");
        assert_eq!(sheds_after(600, 400), [false; 3], "a slow link");
    }
}
