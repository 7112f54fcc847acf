//! The undelivered entries of one conversation. The note holds references of a fixed size, however many entries wait. Events
//! are kept in memory for a moment only, so that deleted text is not delivered later.

use std::collections::VecDeque;

use stentor_proto::{
    Message,
    internal::{WebhookBacklog, WebhookMarker},
    v1::{FeedEntry, FeedEntryKind},
};

use super::batch;

/// An event that was read longer ago is read again before it is sent, in ms.
pub(super) const FRESH_MS: u64 = 1_000;
/// Entries without an event in one note. Beyond it, two of one kind are merged.
const MAX_MARKERS: usize = 5;
/// What an entry in memory takes besides its encoded length.
const ENTRY_OVERHEAD_BYTES: usize = 1_024;

/// What a conversation needs next.
pub(super) enum Next {
    Send(Vec<FeedEntry>),
    /// The events of this range must be read.
    Load(u64, u64),
}

#[derive(Default)]
pub(super) struct Job {
    pub(super) note: WebhookBacklog,
    /// All undelivered events up to `cached_to` that pass the filter, with the time of their read.
    cache: VecDeque<(u64, FeedEntry)>,
    cached_to: u64,
    pub(super) cached_bytes: usize,
    /// The note has changed since it was handed out.
    pub(super) is_dirty: bool,
    /// A note was handed out, and must be removed at the end.
    pub(super) is_saved: bool,
    /// Set when a batch fails, and doubled by each success.
    pub(super) batch_limit: Option<usize>,
    /// How many more entries of a backlog may be tried ahead of its deferred ones.
    pub(super) probes: u32,
    /// A later event of a deferred job that is tried next, as a probe. The cache then has no other.
    pub(super) probe_seq: Option<u64>,
    /// The receiver's health at the last failure.
    pub(super) seen_health: Option<i64>,
}

fn weight(entry: &FeedEntry) -> usize {
    entry.encoded_len() + ENTRY_OVERHEAD_BYTES
}

impl Job {
    pub(super) fn saved(note: WebhookBacklog) -> Self {
        Self { note, is_saved: true, ..Self::default() }
    }

    fn has_events(&self) -> bool {
        (1..=self.note.to_seq).contains(&self.note.from_seq)
    }

    pub(super) fn is_finished(&self) -> bool {
        !self.has_events() && self.note.markers.is_empty()
    }

    pub(super) fn has_several(&self) -> bool {
        let events = if self.has_events() { self.note.to_seq - self.note.from_seq + 1 } else { 0 };
        events + self.note.markers.len() as u64 > 1
    }

    /// Adds an entry that another job has moved past. After a restart, this job can have it already.
    pub(super) fn adopt(&mut self, entry: &FeedEntry) {
        if entry.kind() == FeedEntryKind::Event {
            let seq = entry.from_seq;
            let (from_seq, to_seq) =
                if self.has_events() { (self.note.from_seq, self.note.to_seq) } else { (seq, seq) };
            (self.note.from_seq, self.note.to_seq) = (from_seq.min(seq), to_seq.max(seq));
            self.clear_cache();
        } else {
            self.push_marker(entry.clone());
        }
    }

    /// Adds an entry of the feed. After a restart the feed can repeat entries that the note covers.
    pub(super) fn push(&mut self, now_ms: u64, position: u64, entry: FeedEntry) {
        if position <= self.note.position {
            return;
        }
        self.note.position = position;
        if self.is_finished() {
            self.note.oldest_ms = entry.time_ms;
        }
        if entry.kind() != FeedEntryKind::Event {
            return self.push_marker(entry);
        }
        let seq = entry.from_seq;
        if !self.has_events() {
            (self.note.from_seq, self.note.to_seq) = (seq, seq);
        } else if self.cached_to < self.note.to_seq || seq <= self.note.to_seq {
            self.note.to_seq = self.note.to_seq.max(seq);
            return;
        }
        (self.note.to_seq, self.cached_to) = (seq, seq);
        self.cached_bytes += weight(&entry);
        self.cache.push_back((now_ms, entry));
    }

    fn push_marker(&mut self, entry: FeedEntry) {
        let FeedEntry { id, kind, conversation_kind, from_seq, to_seq, time_ms, .. } = entry;
        let (after_seq, markers) = (self.note.to_seq, &mut self.note.markers);
        markers.push(WebhookMarker { id, kind, conversation_kind, from_seq, to_seq, time_ms, after_seq });
        if markers.len() <= MAX_MARKERS {
            return;
        }
        // The first may be in flight. There are three kinds, so the others have a pair.
        let later = |at: usize| (at + 1..markers.len()).find(|&other| markers[other].kind == markers[at].kind);
        if let Some((first, second)) = (1..markers.len()).find_map(|at| later(at).map(|other| (at, other))) {
            let merged = markers.remove(first);
            let kept = &mut markers[second - 1];
            (kept.from_seq, kept.to_seq) = (kept.from_seq.min(merged.from_seq), kept.to_seq.max(merged.to_seq));
        }
    }

    /// Takes the events of a [`Next::Load`], which covered the seqs up to `upto`.
    pub(super) fn loaded(&mut self, now_ms: u64, entries: Vec<FeedEntry>, upto: u64) {
        self.cached_bytes = entries.iter().map(weight).sum();
        self.cache = entries.into_iter().map(|entry| (now_ms, entry)).collect();
        if self.probe_seq.is_none() {
            self.cached_to = upto;
            self.skip_filtered();
        } else if self.cache.is_empty() {
            self.probe_seq = None;
        }
    }

    /// Chooses one of the later events as a probe, another at each attempt. They may have met only a transient error.
    pub(super) fn begin_probe(&mut self) {
        let first = self.note.from_seq + u64::from(self.next_marker().is_none());
        if self.has_events() && first <= self.note.to_seq {
            self.probe_seq = Some(first + u64::from(self.note.attempts) % (self.note.to_seq - first + 1));
        }
    }

    /// Returns false if the request was no such probe. An accepted event in the middle of the range is sent again later.
    pub(super) fn end_probe(&mut self, is_accepted: bool) -> bool {
        let Some(seq) = self.probe_seq.take() else { return false };
        self.note.to_seq -= u64::from(is_accepted && seq == self.note.to_seq);
        self.clear_cache();
        true
    }

    fn next_marker(&self) -> Option<&WebhookMarker> {
        self.note.markers.first().filter(|marker| !self.has_events() || marker.after_seq < self.note.from_seq)
    }

    /// Moves `from_seq` over events that are gone or do not pass the filter.
    fn skip_filtered(&mut self) {
        let next = self.cache.front().map_or(self.cached_to + 1, |(_, entry)| entry.from_seq);
        self.note.from_seq = self.note.from_seq.max(next);
    }

    pub(super) fn is_stale(&self, now_ms: u64) -> bool {
        self.cache.front().is_some_and(|(read_ms, _)| now_ms.abs_diff(*read_ms) > FRESH_MS)
    }

    pub(super) fn clear_cache(&mut self) {
        (self.cache, self.cached_to, self.cached_bytes) = (VecDeque::new(), 0, 0);
    }

    /// The next step of an unfinished job. An entry without an event lacks its app and conversation.
    pub(super) fn next(&mut self, now_ms: u64, max_batch: usize) -> Next {
        if let Some(marker) = self.next_marker().filter(|_| self.probe_seq.is_none()) {
            let WebhookMarker { id, kind, conversation_kind, from_seq, to_seq, time_ms, .. } = marker.clone();
            let entry = FeedEntry { id, kind, conversation_kind, from_seq, to_seq, time_ms, ..FeedEntry::default() };
            return Next::Send(vec![entry]);
        }
        if self.is_stale(now_ms) {
            self.clear_cache();
        }
        let Some((_, first)) = self.cache.front() else {
            return Next::Load(
                self.probe_seq.unwrap_or(self.note.from_seq),
                self.probe_seq.unwrap_or(self.note.to_seq),
            );
        };
        let last_seq = self.note.markers.first().map_or(u64::MAX, |marker| marker.after_seq);
        let (mut entries, mut bytes) = (vec![first.clone()], first.encoded_len());
        for (_, entry) in self.cache.iter().take(max_batch.min(self.batch_limit.unwrap_or(max_batch))).skip(1) {
            bytes += entry.encoded_len();
            if entry.from_seq > last_seq || bytes > batch::MAX_BYTES {
                break;
            }
            entries.push(entry.clone());
        }
        Next::Send(entries)
    }

    /// Moves past the entry that was sent. Returns it if it has no event.
    pub(super) fn advance(&mut self, sent: &FeedEntry) -> Option<WebhookMarker> {
        self.note.oldest_ms = sent.time_ms;
        if sent.kind() != FeedEntryKind::Event {
            return (!self.note.markers.is_empty()).then(|| self.note.markers.remove(0));
        }
        self.note.from_seq = sent.from_seq + 1;
        let passed = self.cache.partition_point(|(_, entry)| entry.from_seq <= sent.from_seq);
        self.cached_bytes -= self.cache.drain(..passed).map(|(_, entry)| weight(&entry)).sum::<usize>();
        self.skip_filtered();
        None
    }

    pub(super) fn clear_failures(&mut self) {
        let note = &mut self.note;
        (note.attempts, note.refusals, note.failing_since_ms, note.due_ms, note.not_before_ms) = (0, 0, 0, 0, 0);
        note.error.clear();
        self.seen_health = None;
    }

    /// Takes the events that were given up, as a dead letter.
    pub(super) fn take_dead(&mut self) -> Option<WebhookBacklog> {
        let (from_seq, to_seq) =
            (std::mem::take(&mut self.note.dead_from_seq), std::mem::take(&mut self.note.dead_to_seq));
        (from_seq > 0).then(|| WebhookBacklog { from_seq, to_seq, ..self.empty_dead_letter() })
    }

    pub(super) fn empty_dead_letter(&self) -> WebhookBacklog {
        let (error, failed_ms) = (self.note.error.clone(), self.note.failed_ms);
        WebhookBacklog { error, failed_ms, ..WebhookBacklog::default() }
    }
}
