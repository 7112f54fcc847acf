//! Tests what a child inherits, which entries each half selects, and the compare-and-set of saves.

use stentor_proto::ids::{SLOTS, ShardId, Slot};

use super::*;
use crate::feed::split::{Origin, ancestor, inherit, is_exhausted, select};

/// The shard that is split off `parent`. Its feed lies in slot 0 too, as that of all [`MemoryRows`].
fn child_of(shard: &Shard, parent: u32) -> Shard {
    let (origin, mut child) = (Origin { parent: ShardId(parent), first_slot: 0, seq_floor: 0 }, shard.clone());
    let of_feed = |key: &RowKey| key.kind().and_then(Kind::class) == Some(crate::key::Class::Feed);
    child.rows.rows.retain(|key, _| !of_feed(key));
    let rows = shard.rows.rows.iter().filter(|(key, _)| of_feed(key));
    child.rows.rows.extend(rows.filter_map(|(key, row)| inherit(origin, key.as_bytes(), row.clone())));
    child
}

/// Closes the open page, and begins the next with one entry.
fn next_page(shard: &mut Shard) {
    shard.now_ms += 3_600_000;
    shard.send(1, 0);
}

fn ancestors(shard: &Shard) -> Vec<(u32, u64)> {
    shard.feed().ancestors.iter().map(|it| (it.shard, it.end)).collect()
}

#[test]
fn a_child_has_the_consumers_and_notes_and_knows_where_the_closed_pages_are() {
    let mut root = Shard::new();
    root.send(3, 0);
    assert_eq!(ancestors(&child_of(&root, 1)), [], "the open page is copied");
    root.save(Some(1), false, vec![note("a", "x")]);
    next_page(&mut root);
    let mut child = child_of(&root, 1);
    assert_eq!((child.consumers(), child.notes(), child.pages()), (root.consumers(), root.notes(), vec![]));
    assert_eq!(ancestors(&child_of(&child, 2)), [(1, 3)], "the child has closed no page");
    next_page(&mut child);
    let grandchild = child_of(&child, 2);
    let stored_in = |after| ancestor(&grandchild.feed(), after).map(|it| it.shard);
    assert_eq!([0, 2, 3, 4].map(stored_in), [Some(1), Some(1), Some(2), None]);
    assert_eq!(grandchild.read(0), [(4, Entry::Event, 6, 6)]);

    let origin = Origin { parent: ShardId(1), first_slot: 8_192, seq_floor: 0 };
    let key = keys().note(1, b"a");
    let copied = inherit(origin, key.as_bytes(), root.rows.rows[&key].clone()).unwrap();
    assert_eq!(copied.0, Keys::new(8_192, "app").note(1, b"a"));
}

#[test]
fn inherited_entries_expire_first_and_end_with_the_last_consumer() {
    let mut root = Shard::new();
    root.send(3, 0);
    next_page(&mut root);
    let (mut child, split_ms) = (child_of(&root, 1), root.now_ms);
    next_page(&mut child);
    let mut closed = child.clone();
    closed.change("", "one");
    assert_eq!(ancestors(&closed), []);

    child.expire(split_ms);
    assert_eq!((child.feed().first, oldest_ms(&child.feed(), child.pages().first())), (0, Some(split_ms)));
    // The ancestor has removed a part.
    child.apply("", Op::TrimFeed(TrimFeed { first: 2, ..TrimFeed::default() }));
    assert_eq!((child.feed().first, ancestors(&child)), (2, vec![(1, 3)]));
    child.expire(split_ms + 1);
    assert_eq!((child.feed().first, ancestors(&child), child.pages().len()), (3, vec![], 1));
    child.expire(split_ms + 1);
    assert_eq!((child.feed().first, child.pages().len()), (4, 0));
    root.expire(split_ms);
    assert_eq!(ancestors(&child_of(&root, 1)), [], "all closed pages have expired");
}

#[test]
fn each_entry_is_selected_by_one_half_and_the_other_passes_it() {
    let mut shard = Shard::new();
    shard.send(3, 0);
    shard.create("coffee");
    shard.send(2, 0);
    let (pages, tea) = (Vec::from_iter(shard.feed().open), Slot::of("app", "tea").0);
    let read = |slots: std::ops::Range<u16>, after, max| {
        let selection = select(&pages, ("app", &slots), after, max, false).unwrap();
        let spans: Vec<_> = selection.spans.iter().map(|span| (span.start, span.entries())).collect();
        (spans, selection.next, selection.foreign, is_exhausted(&selection, &pages))
    };
    assert_eq!(read(0..SLOTS, 0, 9), (vec![(0, 3), (3, 1), (4, 2)], 6, 0, true));
    assert_eq!(read(tea..tea + 1, 0, 9), (vec![(0, 3), (4, 2)], 6, 1, true));
    assert_eq!(read(tea..tea + 1, 0, 2), (vec![(0, 2)], 2, 0, false));
    assert_eq!(read(tea..tea + 1, 2, 1), (vec![(2, 1)], 4, 1, false));
    assert_eq!(read(0..0, 1, 1), (vec![], 6, 5, true));
}

#[test]
fn a_holder_cannot_replace_notes_that_it_has_not_seen() {
    let mut shard = Shard::new();
    let mut save = |holder, seen, value| {
        let notes = vec![note("retry", value)];
        let progress = FeedProgress { consumer: "one".into(), notes, holder, version: seen, ..FeedProgress::default() };
        let change = ChangeFeed { progress: vec![progress], ..ChangeFeed::default() };
        shard.apply("", Op::ChangeFeed(change)).refusal().map(|refusal| refusal.reason)
    };
    let taken = Some("FEED_TAKEN".to_owned());
    assert_eq!([save(7, Some(0), "a"), save(7, Some(0), "b")], [None, None]);
    assert_eq!(save(8, Some(1), "c"), taken, "7 has saved after the claim of 8");
    assert_eq!([save(0, None, "admin"), save(9, Some(2), "d")], [None, None]);
    assert_eq!(save(7, Some(0), ""), taken, "a new leader has accepted the old lease");
    assert_eq!(shard.notes().len(), 1);
}

/// Whether the save of a writer that has seen `version` is accepted.
fn saves(shard: &mut Shard, level: ApplyLevel, (writer, version, serial): (u64, u64, u64)) -> bool {
    let (consumer, notes, version) = ("one".into(), vec![note("retry", "x")], Some(version));
    let progress = vec![FeedProgress { consumer, notes, version, serial, writer, ..FeedProgress::default() }];
    let op = Op::ChangeFeed(ChangeFeed { progress, ..ChangeFeed::default() });
    shard.apply_at(level, &command::wrap("app".into(), "".into(), op)) == Outcome::Done
}

#[test]
fn late_and_repeated_saves_change_no_note_from_level_6() {
    for (level, is_fenced) in [(crate::rules::LEVEL_5, false), (LEVEL, true)] {
        let mut shard = Shard::new();
        assert!(saves(&mut shard, level, (7, 0, 2)));
        assert_eq!(shard.save(None, false, vec![note("retry", "")]), Outcome::Done);
        assert!(saves(&mut shard, level, (7, 0, 2)), "a repeat");
        assert_eq!(saves(&mut shard, level, (7, 0, 1)), !is_fenced, "an earlier save");
        assert_eq!(saves(&mut shard, level, (8, 0, 3)), !is_fenced, "another writer without a lease");
        assert_eq!(shard.notes().is_empty(), is_fenced);
        assert!(saves(&mut shard, level, (8, 1, 1)), "a writer that has seen the save");
    }
}

#[test]
fn a_holder_of_a_closed_consumer_cannot_save_for_its_successor() {
    let mut shard = Shard::new();
    assert_eq!(shard.change("one", "one"), Outcome::Done);
    let version = shard.consumers().consumers[0].version;
    assert!(saves(&mut shard, LEVEL, (8, version, 1)));
    assert!(!saves(&mut shard, LEVEL, (7, 1, 1)));
}
