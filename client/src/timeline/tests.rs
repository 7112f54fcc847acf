//! The cases that the timelines of both SDKs must pass, and the edges of the window.

use serde_json::json;

use super::*;
use crate::{calls::conversations::verify, cases};

fn page_of(response: v1::HistoryResponse) -> Page {
    Page::of(response, cases::crc(), None, false).unwrap()
}

#[test]
fn the_shared_cases_pass() {
    for case in cases::all() {
        let (thread, max_items) =
            (case["thread"].as_u64().map(Seq), case["maxEvents"].as_u64().unwrap_or(150) as usize);
        let options = TimelineOptions { thread, max_items, ..default() };
        let mut window = Window { options, stays: case["stays"] == true, ..default() };
        window.replace(page_of(cases::history(&case)), None);
        for json in cases::list(&case["live"]) {
            let one = v1::HistoryResponse { items: vec![cases::item(json)], ..default() };
            window.live(verify(one, cases::crc(), None, true).unwrap().items.remove(0), "ann");
        }
        window.vanish(2_000);
        cases::check(&case, window.lines.iter().map(|line| &line.item));
        let flags = [window.is_stale || !window.recount.is_empty(), window.has_older, window.has_newer];
        assert_eq!(flags, ["reads", "hasOlder", "hasNewer"].map(|name| case[name] == true), "{}", case["name"]);
    }
}

/// A page of a conversation of 40 events, in which the odd ones are messages.
fn page(seqs: std::ops::RangeInclusive<u64>, more: bool) -> Page {
    let event = |seq: u64| match seq % 2 {
        1 => json!({ "seq": seq, "kind": "EVENT_KIND_MESSAGE", "text": "x" }),
        _ => json!({ "seq": seq, "relation": "RELATION_PINNED", "aboutSeq": 1 }),
    };
    Page { more, ..page_of(cases::page(&seqs.map(event).collect::<Vec<_>>(), 40)) }
}

fn seqs(lines: &[Line]) -> Vec<u64> {
    lines.iter().map(Line::last).collect()
}

#[test]
fn loading_at_one_end_drops_lines_at_the_other_and_leaves_no_gap() {
    let mut window = Window { options: TimelineOptions { max_items: 4, ..default() }, ..default() };
    window.replace(page(35..=40, true), None);
    assert_eq!((window.from, window.to, window.has_older, window.has_newer), (35, 40, true, false));
    window.prepend(page(29..=34, true));
    assert_eq!((seqs(&window.lines), window.to, window.has_newer), (vec![29, 31, 33, 35], 36, true));
    window.extend(page(37..=40, false));
    assert_eq!((seqs(&window.lines), window.from, window.has_newer), (vec![33, 35, 37, 39], 32, false));
}

#[test]
fn a_load_that_reads_on_ends_between_two_lines() {
    let mut backward = page(37..=40, true);
    backward.join(page(1..=36, false), false, 4);
    assert_eq!((seqs(&backward.lines), backward.span, backward.more), (vec![33, 35, 37, 39], Some((32, 40)), true));
    let mut forward = page(1..=4, true);
    forward.join(page(5..=40, false), true, 4);
    assert_eq!((seqs(&forward.lines), forward.span, forward.more), (vec![1, 3, 5, 7], Some((1, 8)), true));
}
