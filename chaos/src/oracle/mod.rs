//! What clients were promised and what readers saw, turned into a verdict without I/O or clocks. A timeout is an
//! unknown outcome, not a refusal.

mod case;
mod feed;
mod history;
mod membership;
mod promises;
mod recorder;
mod rtc;
mod verdict;

pub use case::{Case, Conversation, MessageKey, Sighting};
pub use feed::Delivered;
pub use history::{
    About, Answer, Call, Content, CursorMove, CursorSeen, Device, Event, Final, History, Interval, Item, Message,
    Moment, Name, Operation, Outcome, Page, Start, Stream,
};
pub use membership::{Membership, Stay};
pub use promises::{Fact, Promises};
pub use recorder::{OperationId, Recorder, StreamId};
pub use rtc::{CallEvent, CallLog, CallSnapshot};
pub use verdict::{Judged, Verdict, Violation, Violations, judge};
