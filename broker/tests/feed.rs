//! Tests the change feed on real brokers: its entries, leases and notes, waiting while shards park, expiry and metrics.

mod splits;

use std::{collections::BTreeSet, pin::pin};

use futures_util::{
    FutureExt,
    future::{join_all, try_join_all},
};
use stentor_api::Handlers;
use stentor_broker::AppConfig;
use stentor_engine::command;
use stentor_proto::{
    feed::event_id,
    ids::{AppId, ShardId},
    internal::{FeedBatch, FeedEventsRead, FeedNote, FeedProgress, FeedRead, Propose, gateway_frame::Frame},
    v1::{
        DeleteConversationRequest, DeleteRequest, EditRequest, FeedEntry, FeedEntryKind, HoldRequest, Refusal,
        RemoveAppRequest, admin_client::AdminClient, conversations_client::ConversationsClient, event::Content,
        messages_client::MessagesClient,
    },
};
use tokio::time::timeout;

use crate::support::{self, APP, Cluster, DEADLINE, Gateway, eventually, with_token};

const NAME: &str = "group:one";

/// The consumer [`NAME`] in one shard, through one broker.
struct Feed(Handlers, AppId, ShardId);

impl Feed {
    fn at(cluster: &Cluster, broker: usize, shard: u32) -> Self {
        Self(cluster.brokers[broker].as_ref().unwrap().handlers(), AppId::new(APP).unwrap(), ShardId(shard))
    }

    async fn read(&self, read: FeedRead) -> Result<FeedBatch, String> {
        let read = FeedRead { consumer: NAME.into(), ..read };
        settled(|| self.0.read_feed(&self.1, self.2, read.clone())).await
    }

    async fn after(&self, after: u64) -> Result<FeedBatch, String> {
        self.read(FeedRead { after: Some(after), max_entries: 100, with_content: true, ..FeedRead::default() }).await
    }

    /// All entries, in small batches.
    async fn all(&self, max_entries: u32, max_bytes: u32) -> Vec<FeedEntry> {
        let (mut entries, mut after) = (Vec::new(), None);
        loop {
            let read = FeedRead { after, max_entries, max_bytes, with_content: true, ..FeedRead::default() };
            let batch = self.read(read).await.unwrap();
            assert!(batch.items.len() <= max_entries as usize);
            entries.extend(batch.items.into_iter().filter_map(|item| item.entry));
            if batch.next == batch.head {
                return entries;
            }
            assert!(after.replace(batch.next) < Some(batch.next), "the read makes no progress");
        }
    }

    async fn save(&self, holder: u64, position: u64, notes: &[&'static str]) -> Result<(), String> {
        let notes = notes.iter().map(|key| FeedNote { key: (*key).into(), value: "x".into() }).collect();
        let progress = FeedProgress { consumer: NAME.into(), position: Some(position), notes, ..Default::default() };
        settled(|| self.0.save_progress(&self.1, self.2, holder, vec![progress.clone()])).await
    }

    async fn notes(&self, prefix: &str, after: &str, limit: u32) -> Vec<String> {
        let notes = self.0.list_notes(&self.1, self.2, NAME, prefix.as_bytes(), after.as_bytes(), limit).await.unwrap();
        notes.iter().map(|note| String::from_utf8_lossy(&note.key).into()).collect()
    }
}

/// Repeats a call until a leader answers it. A refusal is returned as its reason.
async fn settled<T, F: Future<Output = Result<T, Refusal>>>(call: impl Fn() -> F) -> Result<T, String> {
    let is_final = |refusal: &Refusal| !["UNAVAILABLE", "OUTCOME_UNKNOWN"].contains(&refusal.reason.as_str());
    let answer = eventually("a leader answers", || async {
        Some(Box::pin(call()).await).filter(|answer| answer.as_ref().err().is_none_or(is_final))
    });
    answer.await.map_err(|refusal| refusal.reason)
}

async fn open(cluster: &Cluster) {
    let Feed(handlers, app, _) = Feed::at(cluster, 0, 1);
    settled(|| handlers.open_consumer(&app, NAME)).await.unwrap();
}

async fn lag(cluster: &Cluster, broker: usize, metric: &str) -> u64 {
    cluster.metric(broker, &format!("stentor_broker_feed_{metric}{{app=\"{APP}\",consumer=\"{NAME}\"}}")).await
}

fn text(entry: &FeedEntry) -> Option<&str> {
    if let Some(Content::Text(text)) = &entry.event.as_ref()?.content { Some(text) } else { None }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_have_their_events_and_never_deleted_content() {
    let mut cluster = Cluster::configure(1, 1);
    cluster.configs[0].bootstrap.as_mut().unwrap().apps.push(AppConfig { app: "other".into(), keys: Vec::new() });
    cluster.start_ready(0).await;
    let (ann, admin, feed) = (cluster.caller(0, "ann"), cluster.token("ops", None, true), Feed::at(&cluster, 0, 1));
    assert_eq!(feed.after(0).await, Err("UNKNOWN_CONSUMER".into()));
    open(&cluster).await;
    let names: Vec<String> = (0..40).map(|n| format!("{n:-<56}")).collect();
    try_join_all(names.iter().map(|name| ann.create(name, &[]))).await.unwrap();
    for round in ["first", "second"] {
        try_join_all(names.iter().map(|name| ann.send(name, round, round))).await.unwrap();
    }
    let all = feed.all(1_000, 0).await;
    assert_eq!((feed.all(7, 0).await, feed.all(1_000, 900).await), (all.clone(), all.clone()));
    for name in &names {
        let own = all.iter().filter(|entry| entry.conversation == *name).map(|entry| (entry.from_seq, text(entry)));
        assert_eq!(own.collect::<Vec<_>>(), [(1, None), (2, Some("first")), (3, Some("second"))]);
    }
    let bare = feed.read(FeedRead { max_entries: 1_000, ..FeedRead::default() }).await.unwrap();
    assert!(bare.items.len() == 120 && bare.items.iter().all(|item| text(item.entry.as_ref().unwrap()).is_none()));
    assert_eq!(feed.after(121).await, Err("CURSOR_BEYOND_HEAD".into()));
    timeout(DEADLINE, feed.0.feed_moved(&feed.1, feed.2, 121)).await.unwrap();
    deletions(&cluster, &feed, &names, &all).await;
    seq_floor(&cluster, &feed, &names[2]).await;

    feed.save(0, 3, &["a", "b/1", "b/2", "b/3", "c"]).await.unwrap();
    assert_eq!([feed.notes("b/", "", 2).await, feed.notes("b/", "a", 2).await], [["b/1", "b/2"]; 2]);
    assert_eq!((feed.notes("b/", "b/2", 2).await, feed.notes("b/", "c", 2).await.len()), (vec!["b/3".into()], 0));

    remove_app(&cluster, &admin).await;
    assert_eq!(feed.after(0).await, Err("UNKNOWN_CONSUMER".into()));
    drop(feed);
    cluster.stop().await;
}

/// An edited message is deleted under a legal hold, and another conversation is deleted and created again.
async fn deletions(cluster: &Cluster, feed: &Feed, names: &[String], all: &[FeedEntry]) {
    let (ann, admin) = (cluster.caller(0, "ann"), cluster.token("ops", None, true));
    let (held, reused, mut messages) = (&names[0], &names[1], MessagesClient::new(ann.channel.clone()));
    let hold = |release| with_token(HoldRequest { conversation: held.clone(), release }, &admin);
    AdminClient::new(cluster.api(0)).hold(hold(false)).await.unwrap();
    let edit = EditRequest { conversation: held.clone(), seq: 2, text: "edited".into(), ..Default::default() };
    messages.edit(ann.request(edit)).await.unwrap();
    messages
        .delete(ann.request(DeleteRequest { conversation: held.clone(), seq: 2, ..Default::default() }))
        .await
        .unwrap();
    let delete = DeleteConversationRequest { conversation: reused.clone(), client_id: "d".into() };
    ConversationsClient::new(ann.channel.clone()).delete(ann.request(delete)).await.unwrap();
    eventually("the id is free", || async { ann.create(reused, &[]).await.ok() }).await;
    ann.send(reused, "new", "new").await.unwrap();
    let later = feed.all(1_000, 0).await;
    let of = |name: &str| later.iter().filter(|entry| entry.conversation == name).cloned().collect::<Vec<_>>();
    assert_eq!(of(held).iter().map(text).collect::<Vec<_>>(), [None, None, Some("second"), None, None]);
    let reads = FeedEventsRead { conversation: held.clone(), with_content: true, ..Default::default() };
    assert_eq!(feed.0.read_feed_events(&feed.1, reads).await.unwrap().entries, of(held));
    let entries = of(reused);
    assert_eq!(entries.iter().map(text).collect::<Vec<_>>(), [None, None, None, None, None, Some("new")]);
    assert!(entries[..3].iter().all(|it| it.conversation_kind == 0 && it.event.as_ref().unwrap().deleted));
    assert_eq!(
        (entries[3].kind(), entries[3].to_seq, &entries[5].id),
        (FeedEntryKind::Expired, 4, &event_id(APP, reused, 6))
    );
    assert!(all.iter().zip(&later).all(|(first, again)| first.id == again.id));
    assert_eq!(later.iter().map(|entry| &entry.id).collect::<BTreeSet<_>>().len(), later.len());
    AdminClient::new(cluster.api(0)).hold(hold(true)).await.unwrap();
}

/// Positions and seqs jump, as they do after a rescue or a restore.
async fn seq_floor(cluster: &Cluster, feed: &Feed, name: &str) {
    const FLOOR: u64 = 1 << 32;
    let (ann, mut gateway) = (cluster.caller(0, "ann"), Gateway::attach(cluster.dialler(0)).await.unwrap());
    ann.send(name, "below", "below").await.unwrap();
    let head = feed.read(FeedRead::default()).await.unwrap().head;
    let command = command::encode(&command::raise_seq_floor(FLOOR));
    gateway.send(vec![Frame::Propose(Propose { id: 1, shard: 1, command, ..Propose::default() })]).await;
    gateway.next().await.unwrap();
    assert_eq!(feed.after(head + 9).await.unwrap().next, FLOOR, "a consumer has read entries that are lost");
    ann.send(name, "above", "above").await.unwrap();
    let items = feed.after(head - 1).await.unwrap().items;
    let read: Vec<_> = items.iter().map(|item| (item.position, text(item.entry.as_ref().unwrap()))).collect();
    assert_eq!(read, [(head, Some("below")), (FLOOR + 1, Some("above"))]);
    assert_eq!(feed.0.list_consumers(&feed.1, feed.2).await.unwrap()[0].lag_entries, head + 1);
}

/// Removes the app while its consumer is opened again and again, as a worker does.
async fn remove_app(cluster: &Cluster, admin: &str) {
    let mut after = Default::default();
    for _ in 0..20 {
        open(cluster).await;
        let request = with_token(RemoveAppRequest { app: APP.into(), after }, admin);
        let response = AdminClient::new(cluster.api(0)).remove_app(request).await.unwrap().into_inner();
        if response.removed {
            return;
        }
        after = response.next;
    }
    panic!("the removal does not end");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn shards_park_while_consumers_wait_and_a_new_leader_goes_on() {
    let mut cluster = Cluster::start(3, 2).await;
    open(&cluster).await;
    // The second shard does not begin at slot 0.
    let name = (0..).map(|n| format!("c{n}")).find(|name| stentor_proto::ids::Slot::of(APP, name).0 >= 8_192).unwrap();
    cluster.caller(0, "ann").create(&name, &[]).await.unwrap();
    let feeds = [0, 1, 2].map(|broker| Feed::at(&cluster, broker, 2));
    let claim = FeedRead { claim: true, ..FeedRead::default() };
    let (old, new) = (feeds[0].read(claim.clone()).await.unwrap(), feeds[1].read(claim.clone()).await.unwrap());
    assert_eq!((new.head, new.saved), (1, 0));
    assert_eq!(feeds[2].save(old.holder, 1, &[]).await, Err("FEED_TAKEN".into()));
    assert_eq!(feeds[2].read(FeedRead { holder: old.holder, ..FeedRead::default() }).await, Err("FEED_TAKEN".into()));
    timeout(DEADLINE, join_all(feeds.iter().map(|it| it.0.feed_moved(&it.1, it.2, 0)))).await.unwrap();
    let leader = eventually("the shard has a leader", || cluster.leader_of(0, 2)).await;
    {
        let mut moved = pin!(join_all(feeds.iter().map(|it| it.0.feed_moved(&it.1, it.2, 1))));
        let parked = eventually("all replicas park, and the lag is measured", || async {
            let parked = join_all((0..3).map(|n| cluster.metric(n, "stentor_broker_parked_replicas"))).await;
            (parked == [2; 3] && lag(&cluster, leader, "lag_entries").await == 1).then_some(())
        });
        tokio::select! { _ = &mut moved => panic!("a wait ends without an entry"), () = parked => {} }
        cluster.caller(1, "ann").send(&name, "1", "news").await.unwrap();
        timeout(DEADLINE, moved).await.unwrap();
    }
    let survivor = feeds.into_iter().nth((leader + 1) % 3).unwrap();
    assert_eq!(survivor.after(1).await.unwrap().items.len(), 1);
    {
        let mut moved = pin!(survivor.0.feed_moved(&survivor.1, survivor.2, 2));
        // A late hint can end a first wait.
        if moved.as_mut().now_or_never().is_some() {
            moved.set(survivor.0.feed_moved(&survivor.1, survivor.2, 2));
        }
        tokio::join!(cluster.halt(leader), async { timeout(DEADLINE, moved).await.unwrap() });
    }
    assert_eq!(survivor.save(new.holder, 2, &[]).await, Ok(()), "nobody has claimed at the new leader");
    let again = survivor.read(claim).await.unwrap();
    assert!(again.saved == 2 && ![old.holder, new.holder].contains(&again.holder));
    drop(survivor);
    cluster.start_ready(leader).await;
    support::agree(&cluster).await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_expire_in_an_idle_shard_and_a_consumer_behind_them_is_refused() {
    let mut cluster = Cluster::configure(1, 1);
    cluster.configs[0].store.feed_retention_ms = 1_000;
    cluster.start_ready(0).await;
    open(&cluster).await;
    cluster.caller(0, "ann").create("a", &[]).await.unwrap();
    // The feed is found on disk.
    cluster.halt(0).await;
    cluster.start_one(0).await;
    let feed = Feed::at(&cluster, 0, 1);
    eventually("the entry expires", || async { (lag(&cluster, 0, "expired_shards").await == 1).then_some(()) }).await;
    assert_eq!(feed.after(0).await, Err("FEED_EXPIRED".into()));
    let positions = feed.read(FeedRead::default()).await.unwrap();
    assert_eq!((positions.saved, positions.first, positions.head), (0, 1, 1));
    assert_eq!(feed.after(1).await.unwrap().next, 1);
    feed.save(0, 1, &["a"]).await.unwrap();
    let (_, closed) = tokio::join!(
        async { timeout(DEADLINE, feed.0.feed_moved(&feed.1, feed.2, 1)).await.unwrap() },
        feed.0.close_consumer(&feed.1, NAME)
    );
    closed.unwrap();
    open(&cluster).await;
    assert_eq!(feed.notes("", "", 9).await.len(), 0);
    drop(feed);
    cluster.stop().await;
}
