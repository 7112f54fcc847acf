//! Notifies large conversations in rounds. A round covers the messages since the previous one, for all who have not
//! read them. The state is one note per conversation, never one per participant.

use std::collections::{BTreeMap, BTreeSet};

use stentor_proto::internal::PushRound;

/// Steps that are under way at once in one shard.
const RUNNING: usize = 4;
/// With more conversations, further changes are kept in memory only: a consumer's notes are bounded.
const SAVED: usize = stentor_engine::feed::MAX_NOTES as usize / 5;

/// The next part of a round's scan.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    /// The conversation.
    pub conversation: String,
    /// The messages are those after this seq.
    pub after_seq: u64,
    /// The last message.
    pub upto_seq: u64,
    /// The scan continues after this participant.
    pub after: String,
}

/// The rounds of one shard. Each step that [`Self::poll`] returns needs one [`Self::stepped`].
#[derive(Debug, Default)]
pub struct Rounds {
    all: BTreeMap<String, PushRound>,
    running: BTreeSet<String>,
    changed: BTreeSet<String>,
    /// Nothing is to do before this time, unless something changes.
    due_ms: Option<u64>,
}

impl Rounds {
    /// Continues with the saved notes.
    pub fn new(saved: BTreeMap<String, PushRound>) -> Self {
        Self { all: saved, due_ms: Some(0), ..Self::default() }
    }

    /// The messages after the first seq, up to the second, wait for a round.
    pub fn add(&mut self, conversation: &str, after_seq: u64, upto_seq: u64) {
        let first = PushRound { upto_seq: after_seq, ..PushRound::default() };
        let round = self.all.entry(conversation.to_owned()).or_insert(first);
        round.waiting_seq = round.waiting_seq.max(upto_seq);
        self.changed.insert(conversation.to_owned());
        self.due_ms = Some(0);
    }

    /// The next step to run. It also forgets conversations whose next round could start at once.
    pub fn poll(&mut self, now_ms: u64, round_ms: u64) -> Option<Step> {
        if self.due_ms? > now_ms {
            return None;
        }
        self.due_ms = None;
        while self.running.len() < RUNNING {
            let idle = self.all.iter().filter(|(conversation, _)| !self.running.contains(*conversation));
            let (due_ms, conversation) =
                idle.map(|(conversation, round)| (due_ms(round, round_ms), conversation)).min()?;
            self.due_ms = Some(due_ms);
            if due_ms > now_ms {
                return None;
            }
            let conversation = conversation.clone();
            self.changed.insert(conversation.clone());
            let round = self.all.get_mut(&conversation)?;
            if round.is_scanning || round.waiting_seq > round.upto_seq {
                let step = begin(conversation.clone(), round, now_ms);
                self.running.insert(conversation);
                return Some(step);
            }
            self.all.remove(&conversation);
            self.due_ms = None;
        }
        None
    }

    /// A step has ended. `next` is where the scan continues; empty at its end.
    pub fn stepped(&mut self, conversation: &str, next: String) {
        self.running.remove(conversation);
        if let Some(round) = self.all.get_mut(conversation) {
            (round.is_scanning, round.next) = (!next.is_empty(), next);
            self.changed.insert(conversation.to_owned());
        }
        self.due_ms = Some(0);
    }

    /// The notes to save since the last call; `None` removes one.
    pub fn take_changes(&mut self) -> Vec<(String, Option<PushRound>)> {
        let changed = std::mem::take(&mut self.changed).into_iter();
        let has_room = self.all.len() <= SAVED;
        changed
            .map(|conversation| (conversation.clone(), self.all.get(&conversation).filter(|_| has_room).cloned()))
            .collect()
    }

    /// When [`Self::poll`] has something to do without another change.
    pub fn due_ms(&self) -> Option<u64> {
        self.due_ms
    }
}

fn due_ms(round: &PushRound, round_ms: u64) -> u64 {
    if round.is_scanning { round.started_ms } else { round.started_ms.saturating_add(round_ms) }
}

fn begin(conversation: String, round: &mut PushRound, now_ms: u64) -> Step {
    if !round.is_scanning {
        (round.after_seq, round.upto_seq) = (round.upto_seq, round.waiting_seq);
        (round.started_ms, round.is_scanning) = (now_ms, true);
    }
    Step { conversation, after_seq: round.after_seq, upto_seq: round.upto_seq, after: round.next.clone() }
}
