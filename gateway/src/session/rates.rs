//! Rate limits of a session. A send over the limit also holds back the later sends of its conversation. The refusal is
//! always retryable, so it consumes no send number.

use std::sync::Arc;

use stentor_api::Budget;
use stentor_control::rate_limit::{Class, Connection, Cost, Layer, Payer};
use stentor_engine::meta::rates::Meter;
use stentor_flow::limits;
use stentor_proto::{ids::ShardId, reason::Reason, v1::Refusal};
use stentor_session::server::HeldBack;
use stentor_transport::token::Caller;

use super::Session;
use crate::core::{Core, Who};

/// A session's share of the rates. It counts as a connection of its user and its app until it is dropped.
pub(super) struct Rates {
    core: Arc<Core>,
    connection: Option<Connection>,
    class: Class,
    held_back: HeldBack,
    /// Requests that were refused since the last pause.
    refused: usize,
    /// Whose rate the last refused send exceeded.
    layer: Layer,
    /// No frame is read before this time.
    paused_until_ms: u64,
    /// When the last refused send is within the rates, by the wall clock.
    retry_at_ms: u64,
}

impl Rates {
    /// Admits a new session.
    pub(super) fn open(core: &Arc<Core>, who: &Who, caller: &Caller) -> Result<Self, Refusal> {
        let class = Budget::class_of(caller);
        let budget = Budget::of_device(&**core, Payer { app: &who.app, user: &who.user, class, device: None });
        let budget = if caller.bot.is_some() { budget.for_bot() } else { budget };
        budget.admit(Cost::of(Meter::Sessions, 1))?;
        let (connection, held_back) = (Some(budget.connect()?), HeldBack::default());
        Ok(Self {
            core: core.clone(),
            connection,
            class,
            held_back,
            refused: 0,
            layer: Layer::Node,
            paused_until_ms: 0,
            retry_at_ms: 0,
        })
    }

    /// The end of the present pause.
    pub(super) fn paused_until_ms(&self, now_ms: u64) -> Option<u64> {
        Some(self.paused_until_ms).filter(|&until_ms| until_ms > now_ms)
    }

    /// A device that ignores refusals is read more slowly, so that refusing it costs little. A gateway's own
    /// rates never pause a connection: they also apply to released programs.
    fn note_refused(&mut self, layer: Layer, count: usize) {
        if layer == Layer::Node {
            return;
        }
        self.refused += count;
        if self.refused >= limits::RATE_PAUSE_REFUSALS {
            self.pause();
        }
    }

    fn pause(&mut self) {
        (self.refused, self.paused_until_ms) = (0, self.core.now_ms() + limits::RATE_PAUSE_MS);
    }
}

impl Drop for Rates {
    fn drop(&mut self) {
        if let Some(connection) = self.connection.take() {
            self.core.services.rates.disconnect(connection);
        }
    }
}

impl Session {
    /// The instances of a backend often share one user, so each of its devices has the gateway's rates.
    fn budget(&self) -> Budget<'_> {
        let (who, class) = (&self.who, self.rates.class);
        let device = (class == Class::Backend).then_some(&who.device);
        Budget::of_device(&*self.core, Payer { app: &who.app, user: &who.user, class, device })
    }

    /// How many of these consecutive sends, with the bytes of each, are admitted now, and why the others are not.
    pub(super) fn admit(
        &mut self,
        shard: ShardId,
        (conversation, send_no): (&str, u64),
        sizes: &[usize],
    ) -> (usize, Result<(), Refusal>) {
        if let Some(reason) = self.rates.held_back.is_behind(conversation, send_no) {
            if reason != Reason::RateLimited {
                return (0, Err(reason.refusal()));
            }
            self.rates.note_refused(self.rates.layer, sizes.len());
            return (0, Err(Refusal { until_ms: self.rates.retry_at_ms, ..reason.refusal() }));
        }
        if self.server.is_stuck(shard, self.core.now_ms()) {
            self.rates.held_back.refused(conversation, send_no, Reason::Unavailable);
            return (0, Err(Reason::Unavailable.refusal()));
        }
        let (count, limited) = self.budget().admit_each(sizes.iter().map(|&size| Cost::send(size)));
        if count > 0 {
            self.rates.held_back.admitted(conversation);
        }
        let Some(limited) = limited else { return (count, Ok(())) };
        let refusal = limited.refusal(self.core.wall_ms());
        self.rates.held_back.refused(conversation, send_no + count as u64, Reason::RateLimited);
        (self.rates.retry_at_ms, self.rates.layer) = (refusal.until_ms, limited.layer);
        self.rates.note_refused(limited.layer, sizes.len() - count);
        (count, Err(refusal))
    }

    /// Sends were refused because their sender has no access: each has left a row.
    pub(super) fn charge_stranger(&self, sends: usize) {
        self.budget().charge_stranger(sends);
    }

    /// Charges a call, a subscription or a signal.
    pub(super) fn charge(&mut self, cost: Cost) -> Result<(), Refusal> {
        let admitted = self.budget().try_admit(cost);
        let Err(limited) = admitted else { return Ok(()) };
        self.rates.note_refused(limited.layer, 1);
        Err(limited.refusal(self.core.wall_ms()))
    }

    /// Charges a frame of cursor moves. The SDKs do not repeat a refused move, so above the user's or the app's rate
    /// the frame is accepted and the connection pauses instead.
    pub(super) fn charge_cursors(&mut self) -> Result<(), Refusal> {
        let admitted = self.budget().try_admit(Cost::of(Meter::Calls, 1));
        match admitted {
            Ok(()) => {}
            Err(limited) if limited.layer == Layer::Node => return Err(limited.refusal(self.core.wall_ms())),
            Err(_) => self.rates.pause(),
        }
        Ok(())
    }
}
