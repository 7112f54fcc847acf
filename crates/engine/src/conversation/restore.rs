//! Restores a conversation from a backup in several commands: events in order, then rows, and the head last. An
//! existing conversation is never overwritten, and seqs that the lost cluster may have assigned are not reused.

use bytes::Bytes;
use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, Seq},
    internal::{ClientKeyRow, Command, ConversationRow, GapsRow, Restore, Stay, command::Op},
    reason::Reason,
    record,
    v1::FeedEntryKind,
};

use super::encryption::skip_lost_epochs;
use crate::{
    apply::{FIRST_RESULTS, Txn},
    command,
    effect::{Effect, Outcome},
    key::{Class, Entity, Kind, RowKey},
    operation::{Operation, Scope, Stop},
    rescue,
    rows::{MOST, Row, Rows, is_restorable},
    rules::Rules,
    state,
};

/// A part of a conversation. Its parts are proposed one after the other.
pub fn restore(app: &AppId, conversation: &ConversationId, restore: Restore) -> Command {
    command::of(app, conversation.as_str(), Op::Restore(restore))
}

/// Whether only the restoration knows of the conversation. The only other head without a kind is a tombstone.
pub(crate) fn is_under_way(head: &ConversationRow) -> bool {
    head.kind == 0 && head.deletion == 0
}

impl Operation for Restore {
    const SCOPE: Scope = Scope::Conversation;

    fn since(&self) -> ApplyLevel {
        Kind::level_of(self.rows.iter().map(|row| row.kind))
    }

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        let allowed = |row| is_restorable(row, Class::Conversation);
        let whole =
            self.rows.iter().all(allowed) && (self.records.is_empty() || self.first_seq > 0) && self.first_seq < MOST;
        if whole { Ok(()) } else { Err(Reason::Malformed) }
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
        visit(entity.gaps());
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let entity = Entity::conversation(txn.app(), txn.target());
        let known = state::read::<ConversationRow>(txn.rows, &entity.head())?.cloned();
        let decoded = |told| Row::restored(told).map(|(kind, row)| (entity.key(kind, &[&told.sub]), row));
        let mut rows = self.rows.iter().map(decoded).collect::<Option<Vec<_>>>().ok_or(Reason::Malformed)?;
        rows.iter_mut().for_each(|(_, row)| row.drop_inbox_fields(txn.ctx.level));
        let end = rows.iter().find_map(|(_, row)| if let Row::Conversation(end) = row { Some(&**end) } else { None });
        let floor = txn.seq_floor();
        let follows = if txn.ctx.level >= rescue::SINCE { Seq::follows } else { Seq::follows_by_era };
        if let Some(head) = known.as_ref().filter(|head| !is_under_way(head)) {
            // The last part may come twice, as each of the others.
            let repeated = end.is_some_and(|end| {
                next_seq(end, self.leap, floor) == head.next_seq && is_as_before(end, head, self.leap)
            });
            return if repeated { Ok(Outcome::Done) } else { Err(Reason::AlreadyExists.into()) };
        }
        let gaps = state::read::<GapsRow>(txn.rows, &entity.gaps())?.cloned().unwrap_or_default();
        let first = self.first_seq.max(1);
        let begun =
            ConversationRow { first_seq: first, next_seq: first, version: self.source, ..ConversationRow::default() };
        let mut head = known.unwrap_or(begun);
        if head.version != self.source {
            return Err(Reason::WrongVersion.into());
        }
        let new = new_records(self, &head, follows).ok_or(Reason::WrongVersion)?;
        let crc = txn.command.key_crc;
        if new.iter().any(|(seq, event)| !is_event(event, *seq, crc)) {
            return Err(Reason::Damaged.into());
        }
        let next = new.last().map_or(Seq(head.next_seq), |(seq, _)| seq.next());
        if end.is_some_and(|end| is_under_way(end) || !is_whole(end, Seq(head.first_seq), next, follows)) {
            return Err(Reason::WrongVersion.into());
        }
        // From here on nothing is read.
        for (seq, event) in &new {
            txn.rows.append_event(&entity, *seq, event);
        }
        head.next_seq = next.0;
        write(txn, &entity, head, gaps, rows, self.leap);
        Ok(Outcome::Done)
    }
}

/// [`Seq::follows`] at the level of an entry.
type Follows = fn(Seq, Seq) -> bool;

/// Whether all events of a conversation with this head are there, if those from `first` up to the one before `next` are.
fn is_whole(head: &ConversationRow, first: Seq, next: Seq, follows: Follows) -> bool {
    let kept = Seq(head.first_seq.max(1));
    let from_the_first = first <= kept || follows(first, kept);
    // Perhaps none is kept any more.
    from_the_first && follows(Seq(head.next_seq), next) || head.first_seq == head.next_seq
}

/// The seq with which a restored conversation goes on. The floor is preferred: it differs for each restore.
fn next_seq(head: &ConversationRow, leap: bool, floor: u64) -> u64 {
    match leap {
        true if floor > head.next_seq => floor,
        true => Seq(head.next_seq).next_era().0,
        false => head.next_seq,
    }
}

fn is_as_before(restored: &ConversationRow, head: &ConversationRow, leap: bool) -> bool {
    let mut restored = ConversationRow { next_seq: head.next_seq, ..*restored };
    if leap {
        skip_lost_epochs(&mut restored);
    }
    restored == *head
}

/// The records that are not there yet; `None`: some before them are missing.
fn new_records<'a>(restore: &'a Restore, head: &ConversationRow, follows: Follows) -> Option<Vec<(Seq, &'a Bytes)>> {
    let first = Seq(restore.first_seq);
    let follows = first.0 <= head.next_seq || follows(first, Seq(head.next_seq));
    let numbered = restore.records.iter().enumerate().map(|(place, event)| (Seq(first.0 + place as u64), event));
    (restore.records.is_empty() || follows).then(|| numbered.filter(|(seq, _)| seq.0 >= head.next_seq).collect())
}

fn is_event(event: &Bytes, seq: Seq, crc: u32) -> bool {
    record::verify(event, crc).is_ok() && record::header(event).is_ok_and(|header| header.seq == seq.0)
}

fn write<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    mut head: ConversationRow,
    mut gaps: GapsRow,
    rows: Vec<(RowKey, Row)>,
    leap: bool,
) {
    for (key, row) in rows {
        match row {
            Row::Conversation(end) => head = *end,
            Row::Gaps(row) => gaps = row,
            // A replica of an older release drops these fields when it decodes the row.
            Row::ClientKey(row) if txn.ctx.level < FIRST_RESULTS => {
                txn.rows.put(key, ClientKeyRow { version: 0, salt: None, ..row }.into());
            }
            row => {
                if matches!(row, Row::Outbox(_)) {
                    txn.effects.push(Effect::Tasks);
                }
                txn.rows.put(key, row);
            }
        }
    }
    if head.kind != 0 {
        txn.record(FeedEntryKind::Restored, head.first_seq.max(1), head.next_seq.saturating_sub(1));
    }
    if leap && !is_under_way(&head) {
        let next = next_seq(&head, leap, txn.seq_floor());
        gaps.gaps.push(Stay { from: head.next_seq, to: next - 1 });
        head.next_seq = next;
        skip_lost_epochs(&mut head);
    }
    if !gaps.gaps.is_empty() {
        txn.rows.put(entity.gaps(), gaps.into());
    }
    txn.rows.put(entity.head(), head.into());
}

#[cfg(test)]
mod tests {
    use stentor_proto::{
        ids::{DeviceId, UserId},
        internal::{ChangeDetails, RestoredRow, Send},
        v1::Details,
    };

    use super::*;
    use crate::{
        access::View,
        apply::LEVEL,
        rows::MemoryRows,
        samples::{app, group_with_bob},
    };

    fn id(id: &str) -> ConversationId {
        ConversationId::new(id).unwrap()
    }

    fn apply(rows: &mut MemoryRows, command: &Command) -> Outcome {
        rows.outcome(5, LEVEL, command)
    }

    fn message(conversation: &str, body: &str) -> Command {
        let (ann, phone) = (UserId::new("ann").unwrap(), DeviceId::new("phone").unwrap());
        let actor = Some(command::actor(&ann, Some(&phone), false));
        command::send(&app(), &id(conversation), Send { actor, body: body.to_owned().into(), ..Send::default() })
    }

    /// A conversation of ann and bob with three messages, as a backup has it.
    fn backed_up() -> (MemoryRows, Vec<Bytes>, Vec<RestoredRow>) {
        let mut rows = MemoryRows::default();
        let create = group_with_bob(command::actor(&UserId::new("ann").unwrap(), None, false));
        apply(&mut rows, &command::create(&app(), &id("tea"), create));
        (0..3).for_each(|n| drop(apply(&mut rows, &message("tea", &n.to_string()))));
        let events = rows.events.values().map(|event| event.clone().into()).collect();
        let told = rows.rows.iter().filter_map(|(key, row)| {
            let parts = crate::key::Parts::of(key.as_bytes())?;
            Some(RestoredRow {
                kind: parts.kind as u32,
                sub: Bytes::copy_from_slice(parts.sub),
                value: row.message().into(),
            })
        });
        let told = told.collect();
        (rows, events, told)
    }

    fn part(first_seq: u64, records: &[Bytes]) -> Command {
        restore(&app(), &id("tea"), Restore { first_seq, records: records.to_vec(), ..Restore::default() })
    }

    fn end(rows: Vec<RestoredRow>, leap: bool) -> Command {
        restore(&app(), &id("tea"), Restore { rows, leap, ..Restore::default() })
    }

    #[test]
    fn a_conversation_comes_back_as_it_was_whatever_is_repeated() {
        let (before, events, rows) = backed_up();
        let mut after = MemoryRows::default();
        for (first, range) in [(1, 0..2), (1, 0..2), (2, 1..4), (5, 4..5), (3, 2..5)] {
            assert_eq!(apply(&mut after, &part(first, &events[range])), Outcome::Done);
            assert_eq!(apply(&mut after, &message("tea", "x")), Outcome::refused(Reason::UnknownConversation));
        }
        assert_eq!(apply(&mut after, &end(rows.clone(), false)), Outcome::Done);
        assert!(after == before);
        assert_eq!(apply(&mut after, &end(rows.clone(), false)), Outcome::Done);
        assert!(after == before);
        apply(&mut after, &message("tea", "x"));
        assert_eq!(apply(&mut after, &end(rows, false)), Outcome::refused(Reason::AlreadyExists), "it goes on");
    }

    #[test]
    fn it_goes_on_beyond_all_seqs_that_were_given_since() {
        let (_, events, rows) = backed_up();
        let mut after = MemoryRows::default();
        apply(&mut after, &part(1, &events));
        (0..2).for_each(|_| assert_eq!(apply(&mut after, &end(rows.clone(), true)), Outcome::Done));
        let Outcome::Accepted { seq, .. } = apply(&mut after, &message("tea", "again")) else { panic!("refused") };
        assert_eq!(seq, Seq(0).next_era());
        let entity = Entity::conversation("app", "tea");
        let row = |rows: &mut MemoryRows, key| rows.get(&key).unwrap().cloned();
        let (Some(Row::Conversation(head)), Some(Row::Gaps(gaps))) =
            (row(&mut after, entity.head()), row(&mut after, entity.gaps()))
        else {
            panic!("no rows");
        };
        let view = View::admin(*head).with_gaps(Some(gaps));
        assert!(view.sees(Seq(5)) && !view.sees(Seq(6)) && !view.sees(Seq(seq.0 - 1)) && view.sees(seq));
    }

    #[test]
    fn each_restore_goes_on_at_its_own_floor() {
        let (_, events, rows) = backed_up();
        let now_ms = 1_800_000_000_000;
        let seqs = [now_ms, now_ms + 1_000].map(|at_ms| {
            let mut after = MemoryRows::default();
            assert_eq!(apply(&mut after, &command::raise_seq_floor(rescue::floor::for_restore(at_ms))), Outcome::Done);
            apply(&mut after, &part(1, &events));
            (0..2).for_each(|_| assert_eq!(apply(&mut after, &end(rows.clone(), true)), Outcome::Done));
            let Outcome::Accepted { seq, .. } = apply(&mut after, &message("tea", "again")) else { panic!("refused") };
            seq.0
        });
        assert!(seqs[0] > rescue::floor::choose(now_ms, 0) && seqs[1] - seqs[0] == 1 << 24, "{seqs:?}");
    }

    #[test]
    fn a_lost_version_never_recurs() {
        let (rescued, events, rows) = backed_up();
        let floor = rescue::floor::for_restore(1_800_000_000_000);
        let mut restored = MemoryRows { seq_floor: floor, ..MemoryRows::default() };
        apply(&mut restored, &part(1, &events));
        apply(&mut restored, &end(rows, true));
        let rename = |expect_version| {
            let actor = Some(command::actor(&UserId::new("ann").unwrap(), None, false));
            let details = Some(Details { title: Some("Tea".into()), ..Details::default() });
            let change = ChangeDetails { actor, details, expect_version, ..ChangeDetails::default() };
            command::change_details(&app(), &id("tea"), change)
        };
        for mut rows in [restored, MemoryRows { seq_floor: floor, ..rescued }] {
            assert_eq!(rows.clone().result(5, ApplyLevel(5), &rename(Some(2))), Ok(()));
            let key = Entity::conversation("app", "tea").head();
            let head = *state::read::<ConversationRow>(&mut rows, &key).unwrap().unwrap();
            let shown = View::admin(head).version(floor);
            assert_eq!(rows.result(5, LEVEL, &rename(Some(shown))), Ok(()));
            // A lost change had version 3.
            assert_eq!(rows.result(5, LEVEL, &rename(Some(3))), Err(Reason::WrongVersion));
            assert_eq!(rows.result(5, LEVEL, &rename(Some(floor + 1))), Ok(()));
        }
    }

    /// A head from which nobody could count on.
    fn beyond_all() -> RestoredRow {
        let head = ConversationRow { kind: 2, first_seq: u64::MAX, next_seq: u64::MAX, ..ConversationRow::default() };
        RestoredRow { kind: Kind::Conversation as u32, sub: Bytes::new(), value: Row::from(head).message().into() }
    }

    #[test]
    fn what_does_not_belong_there_changes_nothing() {
        let (mut living, events, rows) = backed_up();
        let before = living.clone();
        assert_eq!(apply(&mut living, &part(1, &events)), Outcome::refused(Reason::AlreadyExists));
        assert!(living == before);
        let mut empty = MemoryRows::default();
        let other = |kind: Kind| RestoredRow { kind: kind as u32, sub: "x".into(), value: Bytes::new() };
        for (command, reason) in [
            (part(2, &events), Reason::Damaged),
            (part(u64::MAX, &events), Reason::Malformed),
            (end(vec![beyond_all()], true), Reason::Malformed),
            (part(1, &[events[0].slice(1..)]), Reason::Damaged),
            (end(rows.clone(), false), Reason::WrongVersion),
            (end(vec![other(Kind::User)], false), Reason::Malformed),
            (end(vec![other(Kind::EventBlock)], false), Reason::Malformed),
            (end(vec![RestoredRow { value: "\u{1}".into(), ..other(Kind::Participant) }], false), Reason::Malformed),
        ] {
            assert_eq!(apply(&mut empty, &command), Outcome::refused(reason));
        }
        assert!(empty == MemoryRows::default());
        apply(&mut empty, &part(1, &events[..2]));
        assert_eq!(apply(&mut empty, &part(4, &events[3..])), Outcome::refused(Reason::WrongVersion), "one is missing");
        let other = Restore { first_seq: 3, records: events[2..].to_vec(), source: 7, ..Restore::default() };
        let other = restore(&app(), &id("tea"), other);
        assert_eq!(apply(&mut empty, &other), Outcome::refused(Reason::WrongVersion), "of another conversation");
        assert_eq!(
            apply(&mut empty, &end(rows.clone(), false)),
            Outcome::refused(Reason::WrongVersion),
            "some are missing"
        );
        let mut late = MemoryRows::default();
        apply(&mut late, &part(4, &events[3..]));
        assert_eq!(apply(&mut late, &part(1, &events[..3])), Outcome::Done);
        assert_eq!(
            apply(&mut late, &end(rows, false)),
            Outcome::refused(Reason::WrongVersion),
            "the first are missing"
        );
    }
}
