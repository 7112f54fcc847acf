//! One group on the real `apply`, in memory. A check can copy it and try commands on the copy.

use std::collections::BTreeMap;

use bytes::{Bytes, BytesMut};
use stentor_engine::{
    apply::{Context, LEVEL, apply_command},
    command,
    effect::{Applied, Outcome},
    key::{Entity, Kind},
    rows::{MemoryRows, Row},
};
use stentor_proto::{
    ids::{StampMs, key_crc},
    internal::{Actor, Command, ConversationRow, DetailsRow, DueRow, LinkRow, ParticipantRow, RelatedRow, command::Op},
    record::{self, Event},
    v1::{EventKind, Relation},
};

use super::{
    naive::{bytes, text},
    seen::APP,
};

const ID: &str = "general";
/// The user of the admin token.
pub(super) const BACKEND: &str = "backend";

#[derive(Clone, Default)]
pub(super) struct Sandbox {
    rows: MemoryRows,
    /// All events as they were appended, including those that have expired or lost their content since.
    pub(super) events: Vec<Event>,
    pub(super) now_ms: u64,
}

pub(super) fn actor(user: &str) -> Option<Actor> {
    Some(Actor { user: bytes(user), device: bytes("desk"), admin: user == BACKEND })
}

pub(super) fn wrapped(op: Op) -> Command {
    command::wrap(bytes(APP), bytes(ID), op)
}

pub(super) fn is_refused(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::Refused { .. } | Outcome::Barred { .. })
}

/// The options of a poll, which is written as "poll" and its options.
pub(super) fn options(body: &[u8]) -> Option<Vec<String>> {
    Some(text(body).strip_prefix("poll ")?.split(' ').map(str::to_owned).collect())
}

fn number(bytes: &[u8]) -> u64 {
    u64::from_be_bytes(bytes.try_into().unwrap())
}

impl Sandbox {
    pub(super) fn apply(&mut self, op: Op) -> Outcome {
        let (ctx, mut out) = (Context { stamp: StampMs(self.now_ms), level: LEVEL, time_ms: 0 }, Applied::default());
        apply_command(&mut self.rows, &ctx, &command::encode(&wrapped(op)), &mut BytesMut::new(), &mut out).unwrap();
        let crc = key_crc(APP.as_bytes(), ID.as_bytes());
        let appended = std::mem::take(&mut self.rows.events).into_values();
        self.events.extend(appended.map(|event| record::decode(&event.into(), crc).unwrap()));
        out.outcomes.remove(0)
    }

    /// A copy for trying commands. It has no events.
    pub(super) fn probe(&self) -> Self {
        Self { rows: self.rows.clone(), events: Vec::new(), now_ms: self.now_ms }
    }

    /// The rows of one kind with their sub keys.
    pub(super) fn rows(&self, kind: Kind) -> Vec<(Bytes, &Row)> {
        let of = Entity::conversation(APP, ID).key(kind, &[]);
        let rows = self.rows.rows.range(of.clone()..).take_while(|(key, _)| key.as_bytes().starts_with(of.as_bytes()));
        rows.map(|(key, row)| (key.name().sub, row)).collect()
    }

    pub(super) fn head(&self) -> ConversationRow {
        if let [(_, Row::Conversation(row))] = self.rows(Kind::Conversation)[..] {
            **row
        } else {
            ConversationRow::default()
        }
    }

    pub(super) fn details(&self) -> DetailsRow {
        if let [(_, Row::Details(row))] = self.rows(Kind::Details)[..] {
            (**row).clone()
        } else {
            DetailsRow::default()
        }
    }

    pub(super) fn links(&self) -> Vec<LinkRow> {
        if let [(_, Row::Links(row))] = self.rows(Kind::Links)[..] { row.links.clone() } else { Vec::new() }
    }

    /// Those who take part now.
    pub(super) fn participants(&self) -> BTreeMap<String, &ParticipantRow> {
        let present = self.rows(Kind::Participant).into_iter().filter_map(|(user, row)| match row {
            Row::Participant(row) if row.stays.last()?.to == 0 => Some((text(&user), row)),
            _ => None,
        });
        present.collect()
    }

    pub(super) fn related(&self) -> BTreeMap<u64, &RelatedRow> {
        let rows = self.rows(Kind::Related).into_iter();
        rows.filter_map(|(seq, row)| if let Row::Related(row) = row { Some((number(&seq), &**row)) } else { None })
            .collect()
    }

    /// The timers with the time and the number of their keys.
    pub(super) fn timers(&self) -> Vec<(u64, u64, &DueRow)> {
        let timers = self.rows(Kind::Due).into_iter().filter_map(|(sub, row)| match row {
            Row::Due(row) => Some((number(&sub[..8]), number(&sub[8..]), &**row)),
            _ => None,
        });
        timers.collect()
    }

    /// The events that have neither expired nor lost their content.
    pub(super) fn intact(&self) -> Vec<&Event> {
        let rows = self.rows(Kind::Erased).into_iter();
        let erased: Vec<_> =
            rows.flat_map(|(_, row)| if let Row::Erased(row) = row { row.parts.clone() } else { vec![] }).collect();
        let first = self.head().first_seq;
        let is_intact = |seq: u64| seq >= first && !erased.iter().any(|part| (part.from..=part.to).contains(&seq));
        self.events.iter().filter(|event| is_intact(event.header.seq)).collect()
    }

    pub(super) fn messages(&self) -> Vec<&Event> {
        self.intact().into_iter().filter(|event| event.header.kind() == EventKind::Message).collect()
    }

    pub(super) fn event(&self, seq: u64) -> &Event {
        &self.events[seq as usize - 1]
    }

    /// The event that has a message's current content.
    pub(super) fn current(&self, seq: u64) -> &Event {
        let is_edit = |event: &&Event| event.header.relation() == Relation::Edit && event.header.about_seq == seq;
        self.events.iter().rfind(is_edit).unwrap_or_else(|| self.event(seq))
    }
}
