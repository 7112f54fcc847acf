//! Builds the reader's view of a conversation from a replica alone, without the model.

use std::collections::BTreeMap;

use stentor_engine::{
    access::{Segment, View},
    conversation::read_state::receive::position,
    key::{Entity, Kind, Parts, RowKey},
    rows::Row,
};
use stentor_proto::{
    Bytes, Message,
    ids::{Seq, key_crc},
    internal::{ConversationRow, ParticipantRow, RelatedRow},
    record,
    v1::{CallChange, Details, EventKind, Relation},
};
use stentor_raft_store::ShardReader;

use super::naive::{Event, Participant, Shown, text};

pub(super) const APP: &str = "app";

/// `None`: there is none.
pub(super) async fn conversation(reader: &ShardReader, id: &str) -> Option<Shown> {
    let entity = Entity::conversation(APP, id);
    let Some(Row::Conversation(head)) = reader.row(&entity.head()).await.unwrap() else { return None };
    let records = reader.events(&entity, Seq(1), Seq(u64::MAX), usize::MAX).await.unwrap();
    assert_eq!(records.len() as u64 + 1, head.next_seq);
    let events = records.iter().map(|record| event(record, id)).collect();
    let mut shown = Shown { kind: head.kind(), version: head.version, events, ..Shown::default() };
    for (key, row) in reader.scan(entity.as_bytes(), None, 100_000).await.unwrap() {
        match row {
            Row::Related(row) => related(&mut shown.events, seq_of(&key), &row),
            Row::Details(row) => (shown.details, shown.pinned) = (row.details.unwrap_or_default(), row.pinned),
            Row::Hold(_) => shown.held = true,
            Row::Access(row) => shown.permissions = row.permissions.unwrap_or_default(),
            Row::Participant(row) => participant(&mut shown, text(sub_key(&key)), *head, row),
            _ => {}
        }
    }
    assert_eq!(head.participants as usize, shown.participants.len());
    Some(shown)
}

fn sub_key(key: &RowKey) -> &[u8] {
    Parts::of(key.as_bytes()).unwrap().sub
}

fn seq_of(key: &RowKey) -> u64 {
    assert_eq!(key.kind(), Some(Kind::Related));
    u64::from_be_bytes(sub_key(key).try_into().unwrap())
}

fn event(record: &Bytes, id: &str) -> Event {
    let record::Event { header, body } = record::decode(record, key_crc(APP.as_bytes(), id.as_bytes())).unwrap();
    let told = match (header.kind(), header.relation()) {
        (EventKind::Message | EventKind::Action, _) => String::new(),
        (_, Relation::Details) => format!("{:?}", Details::decode(body.clone()).unwrap()),
        (_, Relation::Permissions | Relation::Restricted) => text(&header.subject),
        (_, Relation::Call) => format!("{} {:?}", text(&header.subject), CallChange::decode(body.clone()).unwrap()),
        (_, Relation::Unspecified) => format!("{} as {:?}", text(&header.subject), header.role()),
        _ => format!("{}{:?}", text(&header.reaction), header.choices),
    };
    let is_text =
        !matches!(header.relation(), Relation::Details | Relation::Permissions | Relation::Restricted | Relation::Call);
    let said = if is_text { text(&body) } else { String::new() };
    Event {
        by: text(&header.sender),
        kind: header.kind(),
        relation: header.relation(),
        about: header.about_seq,
        told,
        text: said.clone(),
        said,
        deleted: header.erased,
        number: header.message_no,
        silent: header.silent,
        system: header.system,
        fields: header.fields.clone(),
        ..Event::default()
    }
}

fn related(events: &mut [Event], seq: u64, row: &RelatedRow) {
    let shows = if row.edited_seq > 0 { row.edited_seq } else { seq };
    let text_now = events[shows as usize - 1].said.clone();
    let event = &mut events[seq as usize - 1];
    event.text = text_now;
    let names = |users: &[Bytes]| users.iter().map(|user| text(user)).collect();
    event.reactions = row.reactions.iter().map(|row| (text(&row.reaction), names(&row.users))).collect();
    event.replies = row.replies.len() as u32;
    event.ended = row.poll_ended_seq > 0;
    let mut votes = BTreeMap::<String, Vec<u32>>::new();
    for (choice, row) in (0..).zip(&row.votes) {
        row.users.iter().for_each(|user| votes.entry(text(user)).or_default().push(choice));
    }
    event.votes = votes;
}

fn participant(shown: &mut Shown, user: String, head: ConversationRow, row: ParticipantRow) {
    let (received, read) = position(&row);
    let since = row.stays.last().unwrap().from;
    let view = View::new(head, Some(row));
    for segment in view.segments(Seq(0), Seq(u64::MAX)) {
        if let Segment::Visible { from, to } = segment {
            let seen = &mut shown.events[from.0 as usize - 1..to.0 as usize];
            seen.iter_mut().for_each(|event| event.readers.extend([user.clone()]));
        }
    }
    if let Some(role) = view.role() {
        shown.participants.insert(user, Participant { role, since, received, read });
    }
}
