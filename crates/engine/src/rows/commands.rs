//! Applies single commands to [`MemoryRows`] in tests.

use bytes::BytesMut;
use stentor_proto::{
    ids::{ApplyLevel, StampMs},
    internal::Command,
    reason::Reason,
};

use super::MemoryRows;
use crate::{
    apply::{Context, apply_command},
    command,
    effect::{Applied, Outcome},
};

impl MemoryRows {
    /// All outcomes and effects of a command with this stamp and level.
    #[expect(clippy::unwrap_used, reason = "rows in memory are always loaded")]
    pub fn applied(&mut self, now_ms: u64, level: ApplyLevel, command: &Command) -> Applied {
        let (ctx, mut out) = (Context { stamp: StampMs(now_ms), level, time_ms: 0 }, Applied::default());
        apply_command(self, &ctx, &command::encode(command), &mut BytesMut::new(), &mut out).unwrap();
        out
    }

    /// Its first outcome.
    pub fn outcome(&mut self, now_ms: u64, level: ApplyLevel, command: &Command) -> Outcome {
        self.applied(now_ms, level, command).outcomes.remove(0)
    }

    /// The reason, if its first outcome is [`Outcome::Refused`].
    pub fn result(&mut self, now_ms: u64, level: ApplyLevel, command: &Command) -> Result<(), Reason> {
        if let Outcome::Refused { reason, .. } = self.outcome(now_ms, level, command) { Err(reason) } else { Ok(()) }
    }
}
