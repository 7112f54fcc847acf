//! Turns the feed's entries into jobs. A job names what has happened; its notifications follow from the state when it runs.

use stentor_api::decisions::push::message::may_notify;
use stentor_proto::{
    ids::{Slot, id_hash},
    internal::{PushJob, PushJobKind},
    v1::{FeedEntry, FeedEntryKind, Relation},
};

/// Jobs with equal topics are merged: kind, conversation, user, and the calendar event or call.
pub type Topic = (i32, String, u64, u64);

/// The topic of a job.
pub fn topic(job: &PushJob) -> Topic {
    let is_single = matches!(job.kind(), PushJobKind::Reminder | PushJobKind::MissedCall);
    (job.kind, job.conversation.clone(), job.user, if is_single { job.after_seq } else { 0 })
}

/// Makes a job cover another one of its topic.
pub fn merge(job: &mut PushJob, other: &PushJob) {
    job.after_seq = job.after_seq.min(other.after_seq);
    job.upto_seq = job.upto_seq.max(other.upto_seq);
    job.time_ms = job.time_ms.max(other.time_ms);
}

/// The slot whose shard runs a job.
pub fn slot(app: &str, job: &PushJob) -> Slot {
    if job.user == 0 || job.kind() == PushJobKind::Replied {
        Slot::of(app, &job.conversation)
    } else {
        Slot::of_hash(job.user)
    }
}

/// Whether a job corrects earlier notifications.
pub fn is_follow_up(job: &PushJob) -> bool {
    !matches!(job.kind(), PushJobKind::Messages | PushJobKind::Round | PushJobKind::Reminder | PushJobKind::MissedCall)
}

fn job(entry: &FeedEntry, kind: PushJobKind, user: u64, (from_seq, upto_seq): (u64, u64)) -> PushJob {
    let (conversation, after_seq) = (entry.conversation.clone(), from_seq.saturating_sub(1));
    PushJob { kind: kind.into(), conversation, user, after_seq, upto_seq, time_ms: entry.time_ms }
}

/// The job of a new message. Restored and imported history has another kind.
pub fn of_message(entry: &FeedEntry) -> Option<PushJob> {
    let event = entry.event.as_ref().filter(|event| entry.kind() == FeedEntryKind::Event && may_notify(event))?;
    Some(job(entry, PushJobKind::Messages, 0, (event.seq, event.seq)))
}

/// The job of a calendar event's reminder.
pub fn of_reminder(entry: &FeedEntry) -> Option<PushJob> {
    let event = entry.event.as_ref().filter(|event| event.card.as_ref().is_some_and(|change| change.reminder))?;
    Some(job(entry, PushJobKind::Reminder, 0, (event.about_seq, event.about_seq)))
}

/// The job of an entry that can outdate notifications or badges.
pub fn follow_up(entry: &FeedEntry) -> Option<PushJob> {
    let range = (entry.from_seq, entry.to_seq);
    if matches!(entry.kind(), FeedEntryKind::Erased | FeedEntryKind::Expired) {
        return Some(job(entry, PushJobKind::Deleted, 0, range));
    }
    let event = entry.event.as_ref()?;
    let (sender, about) = (event.sender.as_str(), (event.about_seq, event.about_seq));
    Some(match (entry.kind(), event.relation()) {
        (FeedEntryKind::Unspecified, Relation::Opened) => job(entry, PushJobKind::Read, entry.id.parse().ok()?, range),
        (FeedEntryKind::Unspecified, Relation::Deleted) => {
            job(entry, PushJobKind::Deleted, entry.id.parse().ok()?, range)
        }
        (FeedEntryKind::Unspecified, _) => job(entry, PushJobKind::Listed, entry.id.parse().ok()?, range),
        (_, Relation::Edit) => job(entry, PushJobKind::Edited, 0, about),
        (_, Relation::Deleted) => job(entry, PushJobKind::Deleted, 0, about),
        _ if !sender.is_empty() && (event.deleted || may_notify(event)) => {
            job(entry, PushJobKind::Replied, id_hash(&entry.app, sender), range)
        }
        _ => return None,
    })
}
