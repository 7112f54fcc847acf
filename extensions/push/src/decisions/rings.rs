//! Follows the calls of one shard in its feed, and decides when devices ring, stop ringing and learn of a missed call. The
//! tasks of a conversation run one after the other, so a stop never overtakes its ring.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use stentor_api::decisions::push::rtc::{Ending, Rung, Task, Work};
use stentor_proto::v1::{CallChange, CallReason, CallStep, Event, EventKind, Restriction};

/// Tasks that are under way at once.
const RUNNING: usize = 256;
/// At this many waiting tasks, the feed is not read further.
const WAITING: usize = 20_000;
/// Lets the feed deliver an answer that came at the end of the ring.
const GRACE_MS: u64 = 1_000;
/// An unanswered call ends with an event, unless its conversation is deleted. It is forgotten this long after its ring.
const FORGET_MS: u64 = 60_000;

/// A call whose ring is not over.
#[derive(Debug)]
struct Ringing {
    call: u64,
    caller: String,
    /// Of its latest event.
    seq: u64,
    until_ms: u64,
    /// The time of its entry in `Rings::timers`.
    due_ms: u64,
    is_answered: bool,
    /// The users for whom it no longer rings.
    settled: BTreeSet<String>,
}

#[derive(Debug, Default)]
struct Lane {
    ringing: Option<Ringing>,
    tasks: VecDeque<Task>,
    is_busy: bool,
    /// While a task is under way, it has these.
    rung: Vec<Rung>,
}

/// Call [`Self::add`] for each event of the feed, and [`Self::poll`] after every change and at [`Self::due_ms`]. Each task
/// that `poll` returns needs one [`Self::finish`].
#[derive(Debug, Default)]
pub struct Rings {
    lanes: BTreeMap<String, Lane>,
    /// The conversations that have a task and are not busy.
    ready: VecDeque<String>,
    timers: BTreeSet<(u64, String)>,
    /// The feed's positions before the events of unfinished tasks, with the number of these tasks.
    holds: BTreeMap<u64, usize>,
    running: usize,
}

impl Rings {
    /// `hold` is the feed's position before the event.
    pub fn add(&mut self, hold: u64, conversation: &str, event: &Event, now_ms: u64) {
        let ringing = self.lanes.get_mut(conversation).and_then(|lane| lane.ringing.as_mut());
        let (call, works) = match (event.call.as_deref(), ringing) {
            (Some(change), _) if change.step() == CallStep::Started && change.ring_ms > 0 => {
                let until_ms = event.time_ms.saturating_add(change.ring_ms);
                let (call, due_ms) = (change.call, until_ms.max(now_ms).saturating_add(GRACE_MS));
                let (caller, settled) = (event.sender.clone(), BTreeSet::from([event.sender.clone()]));
                let ringing = Ringing { call, caller, seq: event.seq, until_ms, due_ms, is_answered: false, settled };
                self.set_ringing(conversation, Some(ringing));
                (call, Vec::from_iter((until_ms > now_ms).then_some(Work::Ring)))
            }
            (Some(change), Some(ringing)) if ringing.call == change.call => {
                let mut works = Vec::from_iter(ringing.step(event, change));
                if change.step() == CallStep::Ended {
                    works.push(Work::Over { settled: std::mem::take(&mut ringing.settled) });
                    self.set_ringing(conversation, None);
                }
                (change.call, works)
            }
            (Some(change), _) => (change.call, Vec::from_iter(end_of_unknown(change))),
            (None, Some(ringing)) if bars_subject(event) => {
                (ringing.call, Vec::from_iter(ringing.settle(&event.subject, "", Ending::Ended)))
            }
            (None, _) => return,
        };
        for work in works {
            let (conversation, seq, time_ms) = (conversation.to_owned(), event.seq, event.time_ms);
            self.push(Task { conversation, call, seq, time_ms, work, rung: Vec::new(), hold: Some(hold) });
        }
        self.tidy(conversation);
    }

    /// The next task to run.
    pub fn poll(&mut self, now_ms: u64) -> Option<Task> {
        while self.due_ms().is_some_and(|due_ms| due_ms <= now_ms) {
            let (_, conversation) = self.timers.pop_first()?;
            self.expire(conversation, now_ms);
        }
        if self.running >= RUNNING {
            return None;
        }
        let lane = self.lanes.get_mut(&self.ready.pop_front()?)?;
        let task = lane.tasks.pop_front()?;
        (lane.is_busy, self.running) = (true, self.running + 1);
        Some(Task { rung: std::mem::take(&mut lane.rung), ..task })
    }

    /// A task has ended. Its `rung` are the devices that still ring.
    pub fn finish(&mut self, task: Task) {
        self.running = self.running.saturating_sub(1);
        if let Some(hold) = task.hold
            && let Some(count) = self.holds.remove(&hold).filter(|count| *count > 1)
        {
            self.holds.insert(hold, count - 1);
        }
        let Some(lane) = self.lanes.get_mut(&task.conversation) else { return };
        (lane.is_busy, lane.rung) = (false, task.rung);
        if !lane.tasks.is_empty() {
            self.ready.push_back(task.conversation.clone());
        }
        self.tidy(&task.conversation);
    }

    /// The feed's position from which a successor must read; `None` if no task waits.
    pub fn hold(&self) -> Option<u64> {
        self.holds.keys().next().copied()
    }

    /// Whether more events may be added.
    pub fn has_room(&self) -> bool {
        self.holds.len() < WAITING
    }

    /// When [`Self::poll`] has something to do without another change.
    pub fn due_ms(&self) -> Option<u64> {
        self.timers.first().map(|(due_ms, _)| *due_ms)
    }

    /// No event tells that the ring of a running call is over.
    fn expire(&mut self, conversation: String, now_ms: u64) {
        let Some(ringing) = self.lanes.get_mut(&conversation).and_then(|lane| lane.ringing.take()) else { return };
        let forget_ms = ringing.until_ms.saturating_add(FORGET_MS);
        if ringing.is_answered {
            let Ringing { call, seq, until_ms: time_ms, settled, .. } = ringing;
            let work = Work::Over { settled };
            self.push(Task { conversation, call, seq, time_ms, work, rung: Vec::new(), hold: None });
        } else if now_ms < forget_ms {
            let due_ms = now_ms.saturating_add(GRACE_MS);
            self.set_ringing(&conversation, Some(Ringing { due_ms, ..ringing }));
        } else {
            self.tidy(&conversation);
        }
    }

    fn set_ringing(&mut self, conversation: &str, ringing: Option<Ringing>) {
        let lane = self.lanes.entry(conversation.to_owned()).or_default();
        if let Some(old) = &lane.ringing {
            self.timers.remove(&(old.due_ms, conversation.to_owned()));
        }
        self.timers.extend(ringing.as_ref().map(|new| (new.due_ms, conversation.to_owned())));
        lane.ringing = ringing;
    }

    fn push(&mut self, task: Task) {
        if let Some(hold) = task.hold {
            *self.holds.entry(hold).or_default() += 1;
        }
        let lane = self.lanes.entry(task.conversation.clone()).or_default();
        if !lane.is_busy && lane.tasks.is_empty() {
            self.ready.push_back(task.conversation.clone());
        }
        lane.tasks.push_back(task);
    }

    fn tidy(&mut self, conversation: &str) {
        if self.lanes.get(conversation).is_some_and(|it| it.ringing.is_none() && it.tasks.is_empty() && !it.is_busy) {
            self.lanes.remove(conversation);
        }
    }
}

impl Ringing {
    fn step(&mut self, event: &Event, change: &CallChange) -> Option<Work> {
        self.seq = event.seq;
        let ending = match (change.step(), change.reason()) {
            (CallStep::Joined, _) => Ending::Answered,
            (CallStep::Declined, CallReason::Busy) => Ending::Missed,
            (CallStep::Declined, _) | (CallStep::Ended, CallReason::Declined) => Ending::Declined,
            _ => return None,
        };
        // A user can decline first and join later. The caller's further devices do not answer.
        self.is_answered |= ending == Ending::Answered && event.sender != self.caller;
        self.settle(&event.sender, &event.device, ending)
    }

    fn settle(&mut self, user: &str, device: &str, ending: Ending) -> Option<Work> {
        self.settled.insert(user.to_owned()).then(|| Work::Settle { user: user.into(), device: device.into(), ending })
    }
}

/// Whether the event's subject can no longer answer.
fn bars_subject(event: &Event) -> bool {
    let is_muted = event.access.as_ref().is_some_and(|it| it.restriction() == Restriction::Mute && !it.lifted);
    is_muted || event.kind() == EventKind::ParticipantRemoved
}

/// The start went to an earlier worker.
fn end_of_unknown(change: &CallChange) -> Option<Work> {
    let is_missed = change.step() == CallStep::Ended
        && change.duration_ms == 0
        && !change.silent
        && !matches!(change.reason(), CallReason::Declined | CallReason::HungUp);
    is_missed.then(|| Work::Over { settled: BTreeSet::new() })
}

#[cfg(test)]
mod tests;
