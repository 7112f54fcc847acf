//! Tracks a resume, and reports when it is complete or waits only for unavailable shards.

use stentor_flow::limits;
use stentor_proto::{ids::MAX_CONVERSATION_BYTES, v1};

use super::Session;

const CHECK_INTERVAL_MS: u64 = 1_000;
/// The most that an id adds to a frame, with room for the frame's other bytes.
const ID_BYTES: usize = MAX_CONVERSATION_BYTES + 16;

/// Which streams of a resume start at their heads.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Skips {
    /// Those without a cursor.
    pub(super) history: bool,
    /// Those that are further behind.
    pub(super) max_backlog: Option<u64>,
}

/// A resume in progress.
#[derive(Debug)]
pub(super) struct Resume {
    skips: Skips,
    pub(super) conversations: u32,
    pub(super) pending: u32,
    listing: bool,
    /// When to check for delayed streams; `None` once they are reported, or if the caller does not want that.
    pub(super) check_ms: Option<u64>,
}

impl Session {
    pub(super) fn begin_resume(&mut self, listing: bool, reports_delay: bool, skips: Skips) {
        let check_ms = reports_delay.then_some(self.core.now_ms() + limits::PARTIAL_AFTER_MS);
        self.streams.resume = Some(Box::new(Resume { skips, conversations: 0, pending: 0, listing, check_ms }));
    }

    pub(super) fn skips(&self) -> Skips {
        self.streams.resume.as_ref().map(|resume| resume.skips).unwrap_or_default()
    }

    /// The whole list has come once.
    pub(in crate::session) fn listed(&mut self) {
        if let Some(resume) = &mut self.streams.resume {
            resume.listing = false;
        }
        self.check_up_to_date();
    }

    pub(super) fn check_up_to_date(&mut self) {
        if let Some(resume) = self.streams.resume.take_if(|resume| resume.pending == 0 && !resume.listing) {
            self.out.push(v1::UpToDate { conversations: resume.conversations });
        }
    }

    /// Sends `StreamsDelayed` if no stream that is still behind has a leader.
    pub(super) fn check_delayed(&mut self, now_ms: u64) {
        let Some(resume) = &mut self.streams.resume else { return };
        if resume.check_ms.is_none_or(|due_ms| now_ms < due_ms) {
            return;
        }
        let pending = self.streams.streams.values().filter(|stream| stream.resuming);
        if resume.listing || pending.clone().any(|stream| self.core.is_registered(stream.place)) {
            resume.check_ms = Some(now_ms + CHECK_INTERVAL_MS);
            return;
        }
        resume.check_ms = None;
        let named = pending.take((self.frame_bytes / ID_BYTES).min(limits::LIST_PAGE as usize));
        let conversations = named.map(|stream| stream.conversation.to_string()).collect();
        self.out.push(v1::StreamsDelayed { conversations, count: resume.pending });
    }
}
