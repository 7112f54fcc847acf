//! Tests the feed across splits: a consumer that is far behind, saves, expiry, and a child on another broker.

use stentor_proto::v1::{MoveReplicaRequest, SplitShardRequest};

use super::*;
use crate::support::Caller;

/// Conversations with long ids, so that few entries fill a page, and the texts that each has got.
struct Rooms {
    ann: Caller,
    names: Vec<String>,
    texts: Vec<String>,
}

impl Rooms {
    async fn create(cluster: &Cluster, count: usize) -> Self {
        open(cluster).await;
        let (ann, names) = (cluster.caller(0, "ann"), (0..count).map(|n| format!("{n:-<56}")).collect::<Vec<_>>());
        try_join_all(names.iter().map(|name| ann.create(name, &[]))).await.unwrap();
        Self { ann, names, texts: Vec::new() }
    }

    async fn send(&mut self, rounds: usize) {
        for _ in 0..rounds {
            let text = self.texts.len().to_string();
            try_join_all(self.names.iter().map(|name| self.ann.send(name, &text, &text))).await.unwrap();
            self.texts.push(text);
        }
    }

    /// Every conversation has all its entries in its own shard, once and in order.
    async fn check(&self, cluster: &Cluster, max_entries: u32) {
        let Feed(handlers, app, _) = Feed::at(cluster, 0, 1);
        let mut count = 0;
        for shard in handlers.feed_shards().unwrap() {
            let entries = Feed::at(cluster, 0, shard.0).all(max_entries, 0).await;
            for name in self.names.iter().filter(|name| handlers.cluster().shard_of(&app, name) == Ok(shard)) {
                let own = entries.iter().filter(|entry| entry.conversation == *name).filter_map(text);
                assert_eq!(own.collect::<Vec<_>>(), self.texts, "{name} in shard {shard}");
            }
            count += entries.len();
        }
        assert_eq!(count, self.names.len() * (1 + self.texts.len()));
    }
}

async fn split(cluster: &Cluster, shard: u32) {
    let Feed(handlers, _, id) = Feed::at(cluster, 0, shard);
    let (end_slot, token) = (handlers.feed_slots()[&id].end, cluster.token("operator", None, true));
    eventually("the split begins", || async {
        let request = SplitShardRequest { shard, end_slot: end_slot.into(), dry_run: false };
        AdminClient::new(cluster.api(0)).split_shard(with_token(request, &token)).await.ok()
    })
    .await;
    eventually("the child is placed", || async { (handlers.feed_slots()[&id].end < end_slot).then_some(()) }).await;
}

async fn lag_entries(feed: &Feed) -> u64 {
    settled(|| feed.0.list_consumers(&feed.1, feed.2)).await.unwrap()[0].lag_entries
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_consumer_far_behind_two_splits_gets_every_entry_once() {
    let cluster = Cluster::start(1, 1).await;
    let (mut rooms, feeds) = (Rooms::create(&cluster, 40).await, [1, 2, 3].map(|shard| Feed::at(&cluster, 0, shard)));
    rooms.send(4).await;
    feeds[0].save(0, 0, &["kept"]).await.unwrap();
    let old = feeds[0].read(FeedRead { claim: true, ..FeedRead::default() }).await.unwrap();
    split(&cluster, 1).await;
    rooms.send(4).await;
    split(&cluster, 2).await;
    rooms.send(1).await;
    rooms.check(&cluster, 1_000).await;
    rooms.check(&cluster, 17).await;
    assert_eq!(join_all(feeds.iter().map(lag_entries)).await.iter().sum::<u64>(), 400);
    assert_eq!(feeds[2].notes("", "", 9).await, ["kept"]);

    // A save for all slots is refused, since the children would lack it. Each half keeps its own position.
    let (consumer, end_slot) = (NAME.to_owned(), old.end_slot);
    let whole = FeedProgress { consumer, position: Some(old.head), end_slot, ..FeedProgress::default() };
    let saved = settled(|| feeds[0].0.save_progress(&feeds[0].1, feeds[0].2, old.holder, vec![whole.clone()])).await;
    assert_eq!(saved, Err("FEED_TAKEN".into()));
    feeds[1].save(old.holder, old.head, &[]).await.unwrap();
    let positions = join_all(feeds.iter().map(|feed| feed.read(FeedRead::default()))).await;
    assert_eq!(positions.iter().map(|it| it.as_ref().unwrap().saved).collect::<Vec<_>>(), [0, old.head, 0]);

    let head = positions[2].as_ref().unwrap().head;
    let (moved, ()) =
        tokio::join!(timeout(DEADLINE, feeds[2].0.feed_moved(&feeds[2].1, feeds[2].2, head)), rooms.send(1));
    moved.unwrap();

    // The ancestors lose their pages with their last consumer. The grandchild learns of it, one ancestor per read.
    for feed in &feeds[..2] {
        feed.0.close_consumer_in(&feed.1, feed.2, NAME).await.unwrap();
    }
    let mut first = 0;
    for _ in 0..2 {
        assert_eq!(feeds[2].after(first).await, Err("FEED_EXPIRED".into()));
        let next = feeds[2].read(FeedRead::default()).await.unwrap().first;
        assert!(std::mem::replace(&mut first, next) < next);
    }
    assert!(!feeds[2].after(first).await.unwrap().items.is_empty());
    drop(feeds);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "make split-test"]
async fn entries_outlast_splits_from_4_to_64_shards_and_a_move_and_then_expire() {
    let mut cluster = Cluster::configure(2, 4);
    for n in 0..2 {
        cluster.configs[n].replicas = 1;
        cluster.start_one(n).await;
    }
    cluster.ready().await;
    let mut rooms = Rooms::create(&cluster, 64).await;
    rooms.send(40).await;
    for shards in [4, 8, 16, 32] {
        for shard in 1..=shards {
            split(&cluster, shard).await;
        }
        rooms.send(4).await;
    }
    let leader = async |shard| eventually("the shard has a leader", || cluster.leader_of(0, shard)).await;
    let (root, child) = (leader(1).await, leader(5).await);
    if root == child {
        let [from, to] = [child, 1 - child].map(|n| cluster.configs[n].name.clone());
        let request = with_token(MoveReplicaRequest { shard: 5, from, to }, &cluster.token("operator", None, true));
        AdminClient::new(cluster.api(0)).move_replica(request).await.unwrap();
        eventually("the child has moved", || async { (leader(5).await != root).then_some(()) }).await;
    }
    rooms.check(&cluster, 100).await;
    for n in 0..2 {
        cluster.halt(n).await;
        cluster.configs[n].store.feed_retention_ms = 1_000;
    }
    for n in 0..2 {
        cluster.start_one(n).await;
    }
    cluster.ready().await;
    for shard in [1, 5, 64] {
        let feed = Feed::at(&cluster, 0, shard);
        let has_expired = || async { feed.read(FeedRead::default()).await.ok().filter(|it| it.first == it.head) };
        let head = eventually("all entries expire", has_expired).await.head;
        assert_eq!((feed.after(0).await, lag_entries(&feed).await), (Err("FEED_EXPIRED".into()), 0));
        assert_eq!(feed.after(head).await.unwrap().next, head);
    }
    cluster.stop().await;
}
