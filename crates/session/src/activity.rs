//! Decides whether a device is in use, for presence: as the application reports, or else from the user's actions.
//! Automatic traffic, such as acknowledging events, does not count.

use stentor_flow::limits;
use stentor_proto::{frame::ClientFrame, v1::PresenceState};

/// See the module.
#[derive(Debug, Clone, Copy)]
pub struct Activity {
    used_ms: u64,
    /// The application has said that nobody looks at it.
    in_background: bool,
    state: PresenceState,
}

impl Activity {
    /// A device that has just connected.
    pub fn new(now_ms: u64) -> Self {
        Self { used_ms: now_ms, in_background: false, state: PresenceState::Online }
    }

    /// Online or away.
    pub fn state(&self) -> PresenceState {
        self.state
    }

    /// The device sent this frame. True: its state has changed.
    pub fn frame(&mut self, now_ms: u64, frame: &ClientFrame) -> bool {
        match frame {
            ClientFrame::Activity(told) => self.in_background = told.away,
            ClientFrame::Send(_) | ClientFrame::SendRun(_) | ClientFrame::Signal(_) => self.in_background = false,
            ClientFrame::MoveCursors(moves) if !moves.read.is_empty() => {}
            _ => return false,
        }
        self.used_ms = now_ms;
        self.time(now_ms)
    }

    /// When it may change by itself.
    pub fn due_ms(&self) -> Option<u64> {
        (self.state == PresenceState::Online).then(|| self.used_ms + limits::IDLE_MS)
    }

    /// Updates the state for the current time. True if it has changed.
    pub fn time(&mut self, now_ms: u64) -> bool {
        let is_away = self.in_background || now_ms >= self.used_ms + limits::IDLE_MS;
        let state = if is_away { PresenceState::Away } else { PresenceState::Online };
        std::mem::replace(&mut self.state, state) != state
    }
}

#[cfg(test)]
mod tests {
    use stentor_proto::v1;

    use super::*;

    #[test]
    fn who_does_nothing_is_away_until_he_does_something() {
        let mut activity = Activity::new(1_000);
        let idle_ms = activity.due_ms().unwrap();
        let delivered = v1::MoveCursors { delivered: vec![v1::Cursor::default()], read: Vec::new() };
        assert!(!activity.frame(idle_ms - 5, &delivered.into()), "devices confirm by themselves");
        assert!(!activity.time(idle_ms - 1) && activity.time(idle_ms));
        assert_eq!((activity.state(), activity.due_ms()), (PresenceState::Away, None));
        assert!(activity.frame(idle_ms + 9, &v1::Send::default().into()));
        assert_eq!(activity.state(), PresenceState::Online);
    }

    #[test]
    fn the_application_may_say_it() {
        let mut activity = Activity::new(0);
        assert!(activity.frame(1, &v1::Activity { away: true }.into()));
        assert!(!activity.frame(2, &v1::Activity { away: true }.into()));
        assert_eq!(activity.state(), PresenceState::Away);
        assert!(activity.frame(3, &v1::Activity { away: false }.into()));
        assert_eq!(activity.state(), PresenceState::Online);
    }
}
