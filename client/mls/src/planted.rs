//! Deliberate bugs, to prove that the model of people's lives finds them. Compiled only for tests.

use std::cell::Cell;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Bug {
    /// A sender serves whoever the server passes on.
    ServesLateJoiner,
    /// A sender serves a changed key without asking its user.
    ServesChangedKey,
    /// A sender records only the participants who have a device in the group.
    ForgetsNewcomer,
    /// A device reports no missing messages, so they count as read.
    ReportsNothing,
    /// A conversation that the server does not know is erased.
    ErasesUnknown,
}

thread_local! {
    pub(crate) static PLANTED: Cell<Option<Bug>> = const { Cell::new(None) };
}

pub(crate) fn is(bug: Bug) -> bool {
    PLANTED.get() == Some(bug)
}
