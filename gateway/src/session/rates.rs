//! Rate limits of a session. A send over the limit also holds back the later sends of its conversation. The refusal is
//! always retryable, so it consumes no send number.

use stentor_engine::{limits, rate::Bucket, session::server::HeldBack};
use stentor_proto::{ids::ShardId, reason::Reason};

use super::Session;
use crate::core::{Core, Who};

/// What a session has left to spend.
pub(super) struct Rates {
    sends: Bucket,
    bytes: Bucket,
    calls: Bucket,
    held_back: HeldBack,
}

impl Rates {
    /// Those of a device that may have been here a moment ago.
    pub(super) fn of(core: &Core, who: &Who) -> Self {
        let now_ms = core.now_ms();
        let (sends, bytes) = core.lend_rates(who);
        let calls = Bucket::new(core.config.limits.calls, now_ms);
        Self { sends, bytes, calls, held_back: HeldBack::default() }
    }
}

impl Session {
    /// Which of these sends in a row, with the bytes of each, go on now: so many, and why the others do not. What is behind
    /// a refused one is refused as well.
    pub(super) fn admit(
        &mut self,
        shard: ShardId,
        (conversation, send_no): (&str, u64),
        sizes: &[usize],
    ) -> (usize, Result<(), Reason>) {
        let now_ms = self.core.now_ms();
        let Rates { sends, bytes, held_back, .. } = &mut self.rates;
        if let Some(reason) = held_back.is_behind(conversation, send_no) {
            return (0, Err(reason));
        }
        let allowed = &self.core.config.limits;
        let (mut count, mut refused) = (0, self.server.is_stuck(shard, now_ms).then_some(Reason::Unavailable));
        for &size in sizes {
            if refused.is_some() {
                break;
            }
            if sends.take(allowed.sends, 1, now_ms) && bytes.take(allowed.send_bytes, size as u64, now_ms) {
                count += 1;
            } else {
                self.core.metrics.rate_limited.inc();
                refused = Some(Reason::RateLimited);
            }
        }
        if count > 0 {
            held_back.admitted(conversation);
        }
        let Some(reason) = refused else { return (count, Ok(())) };
        held_back.refused(conversation, send_no + count as u64, reason);
        (count, Err(reason))
    }

    /// A send was refused because its sender has no access: it has left a row.
    pub(super) fn charge_stranger(&mut self) {
        self.rates.sends.charge(self.core.config.limits.sends, limits::STRANGERS_SEND_COST, self.core.now_ms());
    }

    /// Whether one more call, subscription or frame of cursor moves may be carried out now.
    pub(super) fn may_call(&mut self) -> Result<(), Reason> {
        if self.rates.calls.take(self.core.config.limits.calls, 1, self.core.now_ms()) {
            return Ok(());
        }
        self.core.metrics.rate_limited.inc();
        Err(Reason::RateLimited)
    }

    /// Whether one more signal may go on now: it costs what a send does.
    pub(super) fn may_signal(&mut self, bytes: usize) -> bool {
        let (allowed, now_ms) = (&self.core.config.limits, self.core.now_ms());
        let Rates { sends, bytes: sent, .. } = &mut self.rates;
        let may = sends.take(allowed.sends, 1, now_ms) && sent.take(allowed.send_bytes, bytes as u64, now_ms);
        if !may {
            self.core.metrics.rate_limited.inc();
        }
        may
    }

    /// What the device has spent goes with it to its next session here.
    pub(super) fn return_rates(&self) {
        self.core.return_rates(&self.who, self.rates.sends, self.rates.bytes);
    }
}
