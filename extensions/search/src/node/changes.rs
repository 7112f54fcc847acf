//! Turns entries of the feed and events of history into changes of the index. It does no I/O.

use std::collections::{BTreeMap, BTreeSet};

use crate::{Change, Document, Languages};
use stentor_api::Searchable;
use stentor_proto::{
    ids::{ConversationId, UserId},
    internal::SearchRange,
    v1::{Event, FeedEntry, FeedEntryKind, Relation},
};

/// A shorter range is read by its seqs, together with others.
const SHORT_RANGE: u64 = 8;

/// What a batch of the feed asks for. The reads come last, since they return what is true after all of its entries.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Plan {
    pub(super) changes: Vec<Change>,
    /// Messages that an entry does not describe completely: edited and erased ones, and those with files.
    pub(super) seqs: BTreeMap<ConversationId, BTreeSet<u64>>,
    /// Longer ranges that have changed without events.
    pub(super) ranges: Vec<(FeedEntryKind, SearchRange)>,
    /// The time of the first entry that removes words.
    pub(super) removed_ms: Option<u64>,
}

impl Plan {
    pub(super) fn add(&mut self, entry: FeedEntry) {
        let Ok(conversation) = ConversationId::new(&entry.conversation) else { return };
        let removes = match (entry.kind(), entry.event) {
            (FeedEntryKind::Event, Some(event)) => self.add_event(conversation, event),
            (FeedEntryKind::Expired, _) => {
                self.changes.push(Change::RemoveRange { conversation, seqs: 0..=entry.to_seq, sender: None });
                true
            }
            (kind @ (FeedEntryKind::Erased | FeedEntryKind::Restored), _) => {
                if entry.to_seq.saturating_sub(entry.from_seq) < SHORT_RANGE {
                    self.seqs.entry(conversation).or_default().extend(entry.from_seq..=entry.to_seq);
                } else {
                    let (after_seq, last_seq) = (entry.from_seq.saturating_sub(1), entry.to_seq);
                    // Each damaged event asks for all before it.
                    self.ranges.retain(|(known, it)| {
                        (*known, &it.conversation, it.after_seq) != (kind, &entry.conversation, after_seq)
                            || it.last_seq > last_seq
                    });
                    self.ranges.push((kind, SearchRange { conversation: entry.conversation, after_seq, last_seq }));
                }
                kind == FeedEntryKind::Erased
            }
            _ => false,
        };
        if removes {
            self.removed_ms.get_or_insert(entry.time_ms);
        }
    }

    /// Returns whether it removes words.
    fn add_event(&mut self, conversation: ConversationId, event: Event) -> bool {
        match event.relation() {
            Relation::Deleted => {
                self.changes.push(Change::Remove { conversation, seq: event.about_seq, version: event.seq });
                true
            }
            Relation::Edit => {
                self.seqs.entry(conversation).or_default().insert(event.about_seq);
                true
            }
            _ => {
                let message = Searchable::new(event, &BTreeMap::new());
                match put(&conversation, &message) {
                    Some(_) if message.has_file() => {
                        self.seqs.entry(conversation).or_default().insert(message.event.seq);
                    }
                    change => self.changes.extend(change),
                }
                false
            }
        }
    }
}

/// `None` for an event that must not be found.
pub(super) fn put(conversation: &ConversationId, message: &Searchable) -> Option<Change> {
    let (text, event) = (message.text()?, &message.event);
    Some(Change::Put(Document {
        conversation: conversation.clone(),
        seq: event.seq,
        version: event.seq.max(event.edited_seq),
        sender: UserId::new(&event.sender).ok(),
        time_ms: event.time_ms,
        has_file: message.has_file(),
        text,
        // The indexer sets those of its build.
        languages: Languages::default(),
    }))
}

/// Makes the index agree with an event that was read when its conversation ended at `head`.
pub(super) fn refresh(conversation: &ConversationId, message: &Searchable, head: u64) -> Option<Change> {
    let removal = || Change::Remove { conversation: conversation.clone(), seq: message.event.seq, version: head };
    put(conversation, message).or_else(|| message.is_lasting_message().then(removal))
}

#[cfg(test)]
mod tests {
    use stentor_proto::v1::{Attachment, EventKind, event::Content};

    use super::*;

    fn id() -> ConversationId {
        ConversationId::new("tea").unwrap()
    }

    fn said(seq: u64) -> Event {
        Event { seq, kind: EventKind::Message as i32, content: Some(Content::Text("hi".into())), ..Event::default() }
    }

    fn entry(kind: FeedEntryKind, time_ms: u64, event: Option<Event>) -> FeedEntry {
        let (kind, conversation) = (kind as i32, "tea".to_owned());
        FeedEntry { kind, conversation, from_seq: 3, to_seq: 7, time_ms, event, ..FeedEntry::default() }
    }

    #[test]
    fn each_kind_of_entry_has_its_change_or_its_read() {
        let about = |seq, relation: Relation| Event { kind: 0, relation: relation as i32, about_seq: 2, ..said(seq) };
        let events = [
            said(2),
            Event { vanishes_ms: 9, ..said(3) },
            Event { files: vec![Attachment::default()], ..said(4) },
            about(5, Relation::ReactionAdded),
            Event { content: None, call: Some(Box::default()), ..about(9, Relation::Call) },
            about(6, Relation::Edit),
            about(7, Relation::Deleted),
        ];
        let mut plan = Plan::default();
        events.into_iter().for_each(|event| plan.add(entry(FeedEntryKind::Event, event.seq, Some(event))));
        plan.add(entry(FeedEntryKind::Expired, 8, None));
        plan.add(FeedEntry { to_seq: 3, ..entry(FeedEntryKind::Erased, 8, None) });
        plan.add(FeedEntry { to_seq: 90, ..entry(FeedEntryKind::Restored, 8, None) });
        let changes = vec![
            put(&id(), &Searchable::new(said(2), &BTreeMap::new())).unwrap(),
            Change::Remove { conversation: id(), seq: 2, version: 7 },
            Change::RemoveRange { conversation: id(), seqs: 0..=7, sender: None },
        ];
        let restored = SearchRange { conversation: "tea".into(), after_seq: 2, last_seq: 90 };
        let (seqs, ranges) = ([(id(), BTreeSet::from([2, 3, 4]))].into(), vec![(FeedEntryKind::Restored, restored)]);
        assert_eq!(plan, Plan { changes, seqs, ranges, removed_ms: Some(6) });
    }

    #[test]
    fn an_edit_outranks_its_message_and_a_message_without_text_is_removed() {
        let change = |event| refresh(&id(), &Searchable::new(event, &BTreeMap::new()), 9);
        let edited = change(Event { edited_seq: 5, ..said(2) });
        assert!(matches!(edited, Some(Change::Put(Document { seq: 2, version: 5, sender: None, .. }))));
        let sealed = Event { content: Some(Content::Body(b"x"[..].into())), ..said(2) };
        assert_eq!(change(sealed), Some(Change::Remove { conversation: id(), seq: 2, version: 9 }));
        assert_eq!(change(Event { kind: EventKind::Created as i32, ..said(1) }), None);
    }
}
