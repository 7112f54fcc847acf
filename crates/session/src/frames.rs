//! Handles events that exceed a device's frame limit, because they were accepted under a larger one. Each is replaced
//! by a hidden range, so that the device's stream has no gap. It also shortens headers that a released device cannot read.

use stentor_content::buttons;
use stentor_engine::access::screen::{body, header, stretch};
use stentor_flow::limits;
use stentor_proto::{
    Bytes, Message,
    frame::{DEFAULT_MAX_BYTES, PREFIX_BYTES},
    ids::Seq,
    record,
    v1::{Hello, HistoryResponse, Item, Response, item, response},
};

use super::client::credit_cost;

/// What stands around an event in a frame besides the conversation's id: tags and lengths.
const AROUND_BYTES: usize = 24;

/// The longest frame that a device takes: what every client takes, or more where `Welcome` or its hello says so.
pub fn longest(hello: &Hello, welcome_bytes: usize) -> usize {
    (hello.max_frame_bytes as usize).min(limits::MAX_CLIENT_FRAME_BYTES).max(welcome_bytes).max(DEFAULT_MAX_BYTES)
}

/// An item, or what stands for it if no frame of this length has room for it.
pub fn fitting(item: Item, conversation: &str, frame_bytes: usize) -> Item {
    let fits = credit_cost(&item) as usize + conversation.len() + AROUND_BYTES <= frame_bytes;
    if fits { item } else { withheld(item) }
}

/// Keeps an answer within a frame of this length. A page is longer by one event at most.
pub fn fit(answer: &mut Response, frame_bytes: usize) {
    while answer.encoded_len() + PREFIX_BYTES > frame_bytes {
        // Whoever wants to see the edit reads it as the event that it is.
        let Some(response::Result::History(page)) = &mut answer.result else { return };
        match page.related.iter_mut().max_by_key(|related| related.edit.len()) {
            Some(related) if !related.edit.is_empty() => related.edit.clear(),
            _ => break,
        }
    }
    if answer.encoded_len() + PREFIX_BYTES <= frame_bytes {
        return;
    }
    // Devices with frames this short are of a release that knows no details.
    if let Some(response::Result::Show(shown)) = &mut answer.result {
        shown.details = None;
    }
    if let Some(response::Result::History(page)) = &mut answer.result
        && let Some(longest) = page.items.iter_mut().max_by_key(|item| credit_cost(item))
    {
        *longest = withheld(std::mem::take(longest));
    }
}

/// Shortens the headers of items for a device without `Hello.with_large_headers`.
pub fn shorten_headers(items: &mut [Item]) {
    for item in items {
        if let Some(item::Item::Record(record)) = &mut item.item {
            shorten_header(record);
        }
    }
}

/// The same for a page with its edits.
pub fn shorten_page(page: &mut HistoryResponse) {
    shorten_headers(&mut page.items);
    page.related.iter_mut().for_each(|related| shorten_header(&mut related.edit));
}

fn shorten_header(record: &mut Bytes) {
    if record::has_large_header(record)
        && let Ok(mut header) = header(record)
    {
        buttons::shorten(&mut header);
        if let Ok(short) = record::again(record, &header, &body(record)) {
            *record = short.into();
        }
    }
}

fn withheld(item: Item) -> Item {
    match &item.item {
        Some(item::Item::Record(record)) => match header(record) {
            Ok(header) => stretch(Seq(header.seq), Seq(header.seq)),
            Err(_) => item,
        },
        _ => item,
    }
}

#[cfg(test)]
mod tests {
    use stentor_proto::{
        frame::ServerFrame,
        v1::{EventHeader, Events},
    };

    use super::*;

    fn event(seq: u64, body_bytes: usize) -> Item {
        let mut out = Vec::new();
        record::encode(&EventHeader { seq, ..Default::default() }, &vec![b'x'; body_bytes], 0, 0, &mut out);
        Item { item: Some(item::Item::Record(out.into())) }
    }

    #[test]
    fn a_device_takes_what_welcome_says_and_more_if_it_says_so() {
        let hello = |max_frame_bytes| Hello { max_frame_bytes, ..Default::default() };
        let least = DEFAULT_MAX_BYTES;
        assert_eq!([0, 900, 70_000].map(|bytes| longest(&hello(bytes), 1_000)), [least, least, 70_000]);
        assert_eq!(longest(&hello(0), 80_000), 80_000);
        assert_eq!(longest(&hello(u32::MAX), 1_000), limits::MAX_CLIENT_FRAME_BYTES);
    }

    #[test]
    fn what_fits_no_frame_is_a_stretch_and_what_is_sent_fits() {
        let frame_bytes = 10_000;
        let (mut whole, mut hidden) = (0, 0);
        for body_bytes in 9_800..10_100 {
            let item = fitting(event(7, body_bytes), "tea", frame_bytes);
            if item == stretch(Seq(7), Seq(7)) {
                hidden += 1;
            } else {
                whole += 1;
            }
            let events = Events { conversation: "tea".into(), items: vec![item] };
            assert!(ServerFrame::Events(events).to_bytes().len() <= frame_bytes, "{body_bytes}");
        }
        assert!(whole > 100 && hidden > 100, "{whole} {hidden}");
    }

    #[test]
    fn a_page_gives_up_its_long_event_alone() {
        let items = vec![event(3, 10), event(4, 20_000)];
        let page = HistoryResponse { items: items.clone(), head: 4, ..Default::default() };
        let mut answer = Response { id: 1, result: Some(response::Result::History(page)) };
        let before = answer.clone();
        fit(&mut answer, 30_000);
        assert_eq!(answer, before);
        fit(&mut answer, 10_000);
        let Some(response::Result::History(page)) = answer.result else { panic!("another answer") };
        assert_eq!(page.items, [items[0].clone(), stretch(Seq(4), Seq(4))]);
    }
}
