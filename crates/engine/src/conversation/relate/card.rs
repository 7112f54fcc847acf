//! Ticks and assigns tasks, and counts the responses to a calendar event. The state is part of the card's `RelatedRow`, so
//! it is deleted, expired and restored with its message. `apply` parses no JSON: the proposer passes the card's rules.

use bytes::Bytes;
use stentor_proto::{
    Message,
    ids::UserId,
    internal::{AttendeeRow, CardRow, CardRules, Relate, RelatedRow, TaskRow},
    reason::Reason,
    v1::{Attendance, Attendee, CardChange, CardState, Permission, Refusal, Relation, TaskState},
};

use super::{Also, By, Kind};
use crate::{apply::Txn, command::text, key::Entity, operation::Stop, rights::Denied, rows::Rows, rules::Rules, state};

/// Tasks of a list. This and the next two are frozen: another value needs a new apply level.
pub const TASKS: usize = 100;
/// Bytes of a task's id.
pub const TASK_ID_BYTES: usize = 32;
/// Responses to one calendar event: each stands with its user's name in one row.
const ATTENDEES: usize = 10_000;
/// Attendees of one [`CardState`].
pub const ATTENDEES_AT_ONCE: usize = 100;

pub(super) struct Change;

/// Whether a text can be the id of a task.
pub fn is_task_id(id: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
    (1..=TASK_ID_BYTES).contains(&id.len()) && id.bytes().all(is_plain)
}

fn change_of(relate: &Relate) -> CardChange {
    CardChange::decode(relate.body.clone()).unwrap_or_default()
}

/// The user to whom the command assigns a task.
pub fn assignee(relate: &Relate) -> Option<&Bytes> {
    relate.card.as_ref().map(|rules| &rules.assignee).filter(|user| !user.is_empty())
}

/// Validates the rules of any relation.
pub(super) fn check_rules(relate: &Relate) -> Result<(), Refusal> {
    let Some(rules) = &relate.card else { return Ok(()) };
    let is_allowed = match relate.relation() {
        Relation::Edit => rules.assignee.is_empty(),
        Relation::Card => rules.assignee.is_empty() || change_of(relate).assigned,
        _ => false,
    };
    if !is_allowed || rules.tasks.len() > TASKS || rules.remind_ms > rules.start_ms {
        return Err(Reason::Malformed.into());
    }
    assignee(relate).map_or(Ok(()), |user| UserId::check_field("assignee", user).map(drop))
}

/// Refuses an assignee who does not take part, and a change whose proposer has read an earlier version of the card.
pub(super) fn check_state<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    relate: &Relate,
    row: &RelatedRow,
) -> Result<(), Stop> {
    if relate.relation() != Relation::Card {
        return Ok(());
    }
    if relate.edited_seq != Some(row.edited_seq) {
        return Err(Reason::WrongVersion.into());
    }
    let Some(user) = assignee(relate) else { return Ok(()) };
    let participant = state::read(txn.rows, &entity.participant(text(user)))?;
    if participant.and_then(crate::access::role).is_none() {
        return Err(Reason::NotAParticipant.into());
    }
    Ok(())
}

impl Kind for Change {
    fn check(&self, relate: &Relate, _: &Rules) -> Result<(), Refusal> {
        let CardChange { task, done, assigned, attendance, .. } = change_of(relate);
        let change = match attendance {
            Some(number) if Attendance::try_from(number).is_err() => {
                return Err(Reason::Malformed.invalid("attendance", number, "accepted, tentative or declined"));
            }
            Some(_) => CardChange { attendance, ..CardChange::default() },
            None if !is_task_id(&task) => {
                let expected = "the id of a task in the list";
                return Err(Reason::BadCard.invalid("task", stentor_proto::text::quoted(&task), expected));
            }
            None if done.is_none() && !assigned => return Err(Reason::Malformed.with("set `done` or `assignee`")),
            None => CardChange { task, done, assigned, ..CardChange::default() },
        };
        // Payments and reminders have operations of their own.
        if relate.body == change.encode_to_vec() { Ok(()) } else { Err(Reason::Malformed.into()) }
    }

    fn needs(&self) -> Option<Permission> {
        None
    }

    fn may(&self, relate: &Relate, by: &By) -> Result<(), Denied> {
        if change_of(relate).attendance.is_some() { Ok(()) } else { by.rights.may(Permission::Send, by.now) }
    }

    /// The rules count here and not in `check`: a repeat has its first answer, though nobody can read the card any more.
    fn count(&self, row: &mut RelatedRow, relate: &Relate, seq: u64) -> Result<Option<Also>, Reason> {
        let change = change_of(relate);
        let is_meant = |rules: &&CardRules| match change.attendance {
            Some(_) => rules.start_ms > 0,
            None => !rules.tasks.is_empty(),
        };
        let rules = relate.card.as_deref().filter(is_meant).ok_or(Reason::BadKind)?;
        if change.attendance.is_none() && !rules.tasks.contains(&change.task) {
            return Err(Reason::BadCard);
        }
        let user = super::moderate::user(relate);
        let card = row.card.get_or_insert_default();
        keep_tasks(card, rules);
        let is_changed = count(card, &change, (user, &rules.assignee), seq)?;
        Ok(is_changed.then(Also::default))
    }
}

/// Drops the states of tasks that the list no longer has.
pub(super) fn keep_tasks(card: &mut CardRow, rules: &CardRules) {
    card.tasks.retain(|known| rules.tasks.contains(&known.task));
}

/// Counts an event that was applied before. Its sender or subject may be erased by now.
pub(super) fn recount(row: &mut RelatedRow, event: &stentor_proto::v1::EventHeader, body: &Bytes) {
    let change = CardChange::decode(body.clone()).unwrap_or_default();
    let is_response = change.attendance.is_some() && !event.sender.is_empty();
    if !is_response && !is_task_id(&change.task) {
        return;
    }
    let card = row.card.get_or_insert_default();
    // It was within all bounds.
    let _ = count(card, &change, (&event.sender, &event.subject), event.seq);
    // Events do not say which tasks an edit has removed. The next change drops their states.
    card.tasks.drain(..card.tasks.len().saturating_sub(TASKS));
}

/// Returns whether anything has changed.
fn count(card: &mut CardRow, change: &CardChange, (user, assignee): (&[u8], &[u8]), seq: u64) -> Result<bool, Reason> {
    let is_changed = match change.attendance {
        Some(_) => respond(card, user, change.attendance())?,
        None => change_task(card, change, user, assignee),
    };
    if is_changed {
        card.changed_seq = seq;
    }
    Ok(is_changed)
}

fn change_task(card: &mut CardRow, change: &CardChange, user: &[u8], assignee: &[u8]) -> bool {
    let blank = TaskRow { task: change.task.clone(), ..TaskRow::default() };
    let before = card.tasks.iter().find(|known| known.task == change.task).unwrap_or(&blank);
    let mut task = before.clone();
    // The first tick keeps its credit.
    if let Some(done) = change.done.filter(|&done| done != task.done) {
        (task.done, task.done_by) = (done, if done { Bytes::copy_from_slice(user) } else { Bytes::new() });
    }
    if change.assigned {
        task.assignee = Bytes::copy_from_slice(assignee);
    }
    if task == *before {
        return false;
    }
    card.tasks.retain(|known| known.task != change.task);
    card.tasks.extend((task != blank).then_some(task));
    true
}

fn respond(card: &mut CardRow, user: &[u8], attendance: Attendance) -> Result<bool, Reason> {
    match (card.attendees.binary_search_by(|known| known.user[..].cmp(user)), attendance) {
        (Err(_), Attendance::Unspecified) => return Ok(false),
        (Err(_), _) if card.attendees.len() >= ATTENDEES => return Err(Reason::TooManyReactions),
        (Err(at), _) => {
            card.attendees.insert(at, AttendeeRow { user: Bytes::copy_from_slice(user), attendance: attendance.into() })
        }
        (Ok(at), Attendance::Unspecified) => drop(card.attendees.remove(at)),
        (Ok(at), _) if card.attendees[at].attendance() == attendance => return Ok(false),
        (Ok(at), _) => card.attendees[at].set_attendance(attendance),
    }
    Ok(true)
}

/// Takes an erased user out. A task that they have ticked stays ticked.
pub(crate) fn forget(card: &mut CardRow, user: &[u8]) {
    card.attendees.retain(|attendee| attendee.user != user);
    for task in &mut card.tasks {
        [&mut task.done_by, &mut task.assignee].into_iter().filter(|name| **name == user).for_each(Bytes::clear);
    }
    card.tasks.retain(|task| task.done || !task.assignee.is_empty());
}

/// The state as a reader sees it, with the attendees behind the user `after`. If the participants are concealed from the
/// reader, it names nobody else.
pub fn view(seq: u64, card: &CardRow, reader: &str, after: &str, conceals: bool) -> CardState {
    let is_shown = |user: &Bytes| !conceals || user == reader;
    let name = |user: &Bytes| if is_shown(user) { text(user).to_owned() } else { String::new() };
    let task = |task: &TaskRow| TaskState {
        task: task.task.clone(),
        done: task.done,
        done_by: name(&task.done_by),
        assignee: name(&task.assignee),
    };
    let count = |wanted| card.attendees.iter().filter(|it| it.attendance() == wanted).count() as u32;
    let listed = card.attendees.iter().filter(|it| it.user[..] > *after.as_bytes() && is_shown(&it.user));
    let attendee = |it: &AttendeeRow| Attendee { user: name(&it.user), attendance: it.attendance };
    CardState {
        seq,
        changed_seq: card.changed_seq,
        tasks: card.tasks.iter().map(task).collect(),
        attendees: listed.take(ATTENDEES_AT_ONCE).map(attendee).collect(),
        accepted: count(Attendance::Accepted),
        tentative: count(Attendance::Tentative),
        declined: count(Attendance::Declined),
        own: card.attendees.iter().find(|it| it.user == reader).map_or(0, |it| it.attendance),
    }
}

#[cfg(test)]
#[path = "card_tests.rs"]
mod tests;
