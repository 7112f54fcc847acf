//! I4: all readers see the same order and the sender's bytes. History may show the last edit instead, and content may
//! be missing after a deletion was requested. Any other difference is a violation.

use std::collections::BTreeMap;

use stentor_proto::v1::Relation;

use crate::oracle::{About, Case, Content, Conversation, Event, Moment, Violations};

pub(super) fn check(case: &Case<'_>, out: &mut Violations) {
    for (by, name, what) in &case.history.damaged {
        out.add(name, || format!("{by} got a damaged answer: {what}"));
    }
    for (name, conversation) in &case.conversations {
        differences(name, conversation, out);
        inventions(name, conversation, out);
        deleted_unasked(name, conversation, out);
        old_words(name, conversation, out);
    }
}

fn differences(name: &str, conversation: &Conversation<'_>, out: &mut Violations) {
    for sighting in conversation.sightings() {
        let seq = sighting.event.seq;
        if let Some(other) = conversation.events.get(&seq).filter(|event| !event.is_same(sighting.event)) {
            let by = sighting.by.map_or("the last reader".to_owned(), ToString::to_string);
            out.add(name, || format!("{by} saw at {seq} {:?}, others {other:?}", sighting.event));
        }
    }
}

/// Events with a content that nobody sent.
fn inventions(name: &str, conversation: &Conversation<'_>, out: &mut Violations) {
    let sends = conversation.operations.iter().filter_map(|operation| {
        let message = operation.message()?;
        Some((&*operation.by.user, &*message.body))
    });
    let sent: std::collections::BTreeSet<(&str, &[u8])> = sends.collect();
    for ((sender, body), events) in conversation.by_content() {
        if !sent.contains(&(sender, body)) {
            out.add(name, || format!("nobody sent {:?}", events.first()));
        }
    }
}

/// The message that an event's content belongs to: edits lose theirs with it.
fn message_of(event: &Event) -> u64 {
    event.about.as_ref().filter(|about| about.relation == Relation::Edit).map_or(event.seq, |about| about.seq)
}

/// Events that came without their content before anybody had asked for that.
fn deleted_unasked(name: &str, conversation: &Conversation<'_>, out: &mut Violations) {
    let mut asked = BTreeMap::<u64, Moment>::new();
    for (operation, about) in conversation.relations().filter(|(_, about)| about.relation == Relation::Deleted) {
        asked.entry(about.seq).or_insert(operation.interval.invoked);
    }
    for sighting in conversation.sightings().filter(|sighting| sighting.event.content == Content::Deleted) {
        if asked.get(&message_of(sighting.event)).is_none_or(|invoked| *invoked > sighting.at) {
            out.add(name, || format!("nobody had asked for the deletion of {:?}", sighting.event));
        }
    }
}

/// What history shows in the end of messages that were edited or deleted: nothing older than what was acknowledged.
fn old_words(name: &str, conversation: &Conversation<'_>, out: &mut Violations) {
    let mut edits = BTreeMap::<(u64, &[u8]), u64>::new();
    for event in conversation.events.values() {
        if let Some(About { relation: Relation::Edit, seq, what }) = event.about.as_deref() {
            edits.insert((*seq, what), event.seq);
        }
    }
    let (mut edited, mut deleted) = (BTreeMap::<u64, u64>::new(), BTreeMap::new());
    for (operation, about) in conversation.relations() {
        let Some((seq, _)) = operation.event() else { continue };
        match about.relation {
            Relation::Edit => edited.entry(about.seq).and_modify(|last| *last = seq.max(*last)).or_insert(seq),
            Relation::Deleted => deleted.entry(about.seq).or_insert(seq),
            _ => continue,
        };
    }
    for event in conversation.sightings().filter(|sighting| sighting.by.is_none()).map(|sighting| sighting.event) {
        let shown = match event.content {
            Content::AsSent => 0,
            Content::Edited => edits.get(&(event.seq, &*event.body)).copied().unwrap_or(0),
            Content::Deleted => continue,
        };
        let is_invented = event.content == Content::Edited && shown == 0;
        let is_old = edited.get(&event.seq).is_some_and(|last| *last > shown);
        if is_invented || is_old || deleted.contains_key(&message_of(event)) {
            out.add(name, || format!("in the end this is not what its edits or its deletion have left: {event:?}"));
        }
    }
}
