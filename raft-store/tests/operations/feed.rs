//! The feed under random operations of all kinds: it has every event exactly once and in order, it announces whatever
//! changes or removes an event later, and all four replicas have the same one.

use std::collections::{BTreeMap, BTreeSet};

use stentor_engine::{
    effect::Outcome,
    feed::{self, Keys, Span},
    key::RowKey,
    rows::Row,
};
use stentor_proto::{
    internal::{ChangeFeed, FeedNote, FeedPageRow, FeedProgress, FeedRow, command::Op},
    v1::{FeedEntryKind, Relation},
};

use super::{
    seen::APP,
    world::{IDS, USERS, World, decoded},
};
use crate::support::{SLOTS, simulate};

const HOUR_MS: u64 = 3_600_000;

/// A consumer that reads now and then, and what it has got.
#[derive(Default)]
struct Consumer {
    position: u64,
    spans: Vec<Span>,
}

async fn rows(world: &World) -> (FeedRow, Vec<FeedPageRow>) {
    let (keys, mut all) = (Keys::new(SLOTS.start, APP), Vec::<Vec<(RowKey, Row)>>::new());
    for reader in world.replicas.readers() {
        all.push(reader.scan(keys.0.as_bytes(), None, 10_000).await.unwrap());
        assert_eq!(reader.feed_apps().await.unwrap(), [APP.as_bytes().to_vec()].into());
    }
    assert!(all.windows(2).all(|two| two[0] == two[1]), "the replicas have different feeds");
    let Some((_, Row::Feed(head))) = all[0].first() else { panic!("no feed") };
    let pages = all[0].iter().filter_map(|(_, row)| if let Row::FeedPage(page) = row { Some(page) } else { None });
    ((**head).clone(), pages.cloned().collect())
}

async fn change(world: &mut World, change: ChangeFeed) {
    assert_eq!(world.apply("", Op::ChangeFeed(change)).await, Outcome::Done);
}

impl Consumer {
    /// Reads up to the head, saves its position, and lets the pages expire that are older than an hour.
    async fn catch_up(&mut self, world: &mut World) -> usize {
        let (head, pages) = rows(world).await;
        assert!(self.position >= head.first);
        let after = self.position;
        for span in pages.iter().chain(&head.open).flat_map(|page| feed::spans(page, after)).map(Result::unwrap) {
            assert_eq!(span.start, self.position);
            self.position += span.entries();
            self.spans.push(span);
        }
        assert_eq!(self.position, feed::head(&head, 0));
        let notes = vec![FeedNote { key: world.of(&["a", "b", "c"]).into(), value: world.of(&["", "x"]).into() }];
        let progress =
            FeedProgress { consumer: "one".into(), position: Some(self.position), notes, ..Default::default() };
        change(world, ChangeFeed { progress: vec![progress], ..ChangeFeed::default() }).await;
        let trim = feed::expired(&head, &pages, true, world.now_ms.saturating_sub(HOUR_MS));
        let expired = trim.rows.len();
        world.apply("", Op::TrimFeed(trim)).await;
        expired
    }

    fn seqs(&self, id: &str, kind: FeedEntryKind) -> Vec<(u64, u64)> {
        let spans = self.spans.iter().filter(|span| span.conversation == id && span.kind == kind);
        spans.flat_map(|span| (span.from_seq..=span.to_seq).map(move |seq| (seq, span.time_ms))).collect()
    }

    /// `before` is the number of events that the conversation had when the feed began.
    async fn check(&self, world: &World, id: &str, before: usize) {
        let written: Vec<_> = world.written[id].iter().map(|record| decoded(id, record).header).collect();
        let wanted: Vec<_> = written[before..].iter().map(|header| (header.seq, header.shown_ms())).collect();
        assert_eq!(self.seqs(id, FeedEntryKind::Event), wanted, "the events of {id}");
        let first_seq = world.head(id).await.map_or(1, |head| head.first_seq);
        let expired: Vec<u64> = self.seqs(id, FeedEntryKind::Expired).iter().map(|it| it.0).collect();
        assert_eq!(expired, (1..first_seq).collect::<Vec<_>>(), "the expired events of {id}");
        let erased: BTreeSet<u64> = self.seqs(id, FeedEntryKind::Erased).iter().map(|it| it.0).collect();
        let deletions = written.iter().filter(|header| header.relation() == Relation::Deleted);
        let deleted: BTreeSet<u64> = deletions.map(|header| header.about_seq).collect();
        for record in world.records(id, 1).await {
            let seq = decoded(id, &record).header.seq;
            let first = &written[seq as usize - 1];
            let is_changed = record != world.written[id][seq as usize - 1];
            let message = if first.relation() == Relation::Edit { first.about_seq } else { seq };
            assert!(!is_changed || erased.contains(&seq) || deleted.contains(&message), "{id} {seq} changed silently");
            assert!(is_changed || !erased.contains(&seq), "{id} {seq} is reported as erased, and is not");
        }
    }
}

/// Returns the kinds of entries that occurred, and the number of expired pages.
async fn play(seed: u64) -> (BTreeSet<FeedEntryKind>, usize) {
    let (mut world, mut consumer, mut expired) = (World::new(seed).await, Consumer::default(), 0);
    let before: BTreeMap<_, _> = world.written.iter().map(|(id, records)| (*id, records.len())).collect();
    change(&mut world, ChangeFeed { open: "one".into(), ..ChangeFeed::default() }).await;
    for round in 0..8 {
        for _ in 0..30 {
            world.step_or_own_change().await;
        }
        // Another consumer comes and goes.
        let (open, close) = if round % 2 == 0 { ("two", "") } else { ("", "two") };
        change(&mut world, ChangeFeed { open: open.into(), close: close.into(), progress: Vec::new() }).await;
        world.now_ms += world.of(&[0, HOUR_MS]);
        expired += consumer.catch_up(&mut world).await;
    }
    let user = world.of(&USERS);
    world.erase(user).await;
    world.delete("news").await;
    consumer.catch_up(&mut world).await;
    for id in IDS {
        consumer.check(&world, id, before[id]).await;
    }
    let report = world.replicas.reader().verify().await.unwrap();
    for reader in world.replicas.readers() {
        assert_eq!(reader.verify().await.unwrap(), report);
    }
    (consumer.spans.iter().map(|span| span.kind).collect(), expired)
}

#[test]
fn the_feed_has_every_event_once_and_announces_every_later_change() {
    let (mut kinds, mut expired) = (BTreeSet::new(), 0);
    for seed in 0..6 {
        println!("seed {seed}");
        let reached = simulate(seed, play(seed));
        kinds.extend(reached.0);
        expired += reached.1;
    }
    assert_eq!(kinds, [FeedEntryKind::Event, FeedEntryKind::Erased, FeedEntryKind::Expired].into());
    assert!(expired > 0, "no page has expired");
}
