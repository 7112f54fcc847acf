//! Compares a conversation in a file with the one in the cluster, byte for byte.

use std::collections::VecDeque;

use stentor_cli_core::{api::Api, failure::Failure};
use stentor_proto::{
    Bytes,
    record::{self, Event},
    v1::item,
};

use super::{super::pages::Pages, conversation::Taken, event_line::EventLine, survey::Survey};

/// The first event of the file that the conversation there does not have, or has otherwise. It may have further ones.
pub(super) async fn differs(api: &Api, survey: &Survey) -> Result<Option<u64>, Failure> {
    let failed = |why: &dyn std::fmt::Display| Failure::failed(format_args!("cannot compare: {why}"));
    let (name, key_crc) = (survey.name(), survey.conversation.key_crc);
    let mut pages = Pages::new(api, name, survey.conversation.head.first_seq - 1);
    let mut there = VecDeque::<Bytes>::new();
    let mut reading = survey.again().map_err(|error| failed(&error))?;
    while let Some((_, taken)) = reading.next().map_err(|error| failed(&error))? {
        let Taken::Event { header, body, .. } = taken.map_err(|why| failed(&why))? else { continue };
        while there.is_empty()
            && let Some(page) = pages.next().await?
        {
            there.extend(page.items.into_iter().filter_map(|item| match item.item? {
                item::Item::Record(record) => Some(record),
                item::Item::Hidden(_) => None,
            }));
        }
        let Some(record) = there.pop_front() else { return Ok(Some(header.seq)) };
        let known = record::decode(&record, key_crc).map_err(|bad| failed(&bad))?;
        if !is_same(name, &known, &Event { header, body }) {
            return Ok(Some(known.header.seq));
        }
    }
    Ok(None)
}

/// Whether readers see no difference: what is left out and what is written out mean the same.
fn is_same(conversation: &str, known: &Event, told: &Event) -> bool {
    let mut line = EventLine::of(conversation, known, None);
    // An import gives files new ids.
    line.files.iter_mut().zip(&told.header.files).for_each(|(entry, told)| entry.id.clone_from(&told.id));
    line.event().as_ref() == Ok(told)
}

#[cfg(test)]
mod tests {
    use stentor_proto::v1::{EventHeader, EventKind};

    use super::*;

    #[test]
    fn an_event_is_the_same_if_all_readers_see_it_so() {
        let event = |content_type: &'static str, body: &'static str| {
            let (kind, sender, content_type) = (EventKind::Message.into(), "ann".into(), content_type.into());
            let header =
                EventHeader { seq: 3, kind, sender, content_type, stamp_ms: 5, version: 1, ..EventHeader::default() };
            Event { header, body: body.into() }
        };
        let told = event("", "hi");
        assert!(is_same("tea", &told, &told) && is_same("tea", &event("text/plain; charset=utf-8", "hi"), &told));
        assert!(!is_same("tea", &event("", "ho"), &told) && !is_same("tea", &event("text/html", "hi"), &told));
    }
}
