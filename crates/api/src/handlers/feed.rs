//! The change feed as its consumers use it (docs/internals/architecture.md, "Feed"). These methods check no token: they
//! serve the node's own workers, and handlers that have checked theirs.

use std::{collections::BTreeMap, ops::Range};

use stentor_control::feed::wakeups;
use stentor_engine::{command, slots};
use stentor_proto::{
    Bytes, Message, feed,
    ids::{AppId, META_SHARD, ShardId},
    internal::{
        ChangeFeed, FeedBatch, FeedConsumer, FeedConsumersRead, FeedEvents, FeedEventsRead, FeedNote, FeedNotesRead,
        FeedProgress, FeedRead, FeedState, FeedStateRead, FeedStatesRead, FeedWakeups, FeedWakeupsRead, Lookup,
        lookup::What,
    },
    method::Method,
    reason::Reason,
    v1::{Refusal, Rpc},
};

use super::{Handlers, conversation_id, query::decode_response};

/// A lookup needs a user. The feed's queries do not read it.
const READER: &str = "feed";

impl Handlers {
    /// The shards that can have a feed: all but the meta shard.
    pub fn feed_shards(&self) -> Result<Vec<ShardId>, Refusal> {
        let shards: Vec<ShardId> = self.cluster.shards().into_iter().filter(|&shard| shard != META_SHARD).collect();
        if shards.is_empty() { Err(Reason::Unavailable.refusal()) } else { Ok(shards) }
    }

    /// The same with their slots, as this node's placement has them. It is empty while the placement is unknown.
    pub fn feed_slots(&self) -> BTreeMap<ShardId, Range<u16>> {
        self.cluster.slots().shard_slots().into_iter().collect()
    }

    /// Opens a consumer in all shards. A new one starts at the head, and an existing one does not change. It wakes every
    /// shard, so call it when a consumer is created, not for each use.
    pub async fn open_consumer(&self, app: &AppId, name: &str) -> Result<(), Refusal> {
        self.in_all_shards(|shard| self.open_consumer_in(app, shard, name)).await
    }

    /// Opens a consumer in one shard. It writes nothing if the consumer exists.
    pub async fn open_consumer_in(&self, app: &AppId, shard: ShardId, name: &str) -> Result<(), Refusal> {
        match self.read_feed(app, shard, FeedRead { consumer: name.into(), ..FeedRead::default() }).await {
            Err(refusal) if refusal.reason == Reason::UnknownConsumer.code() => {
                self.change_feed(app, shard, ChangeFeed { open: name.into(), ..ChangeFeed::default() }).await
            }
            read => read.map(drop),
        }
    }

    /// Removes a consumer with its positions and notes from all shards. An unknown one is no error.
    pub async fn close_consumer(&self, app: &AppId, name: &str) -> Result<(), Refusal> {
        self.in_all_shards(|shard| self.close_consumer_in(app, shard, name)).await
    }

    /// Removes a consumer from one shard.
    pub async fn close_consumer_in(&self, app: &AppId, shard: ShardId, name: &str) -> Result<(), Refusal> {
        self.change_feed(app, shard, ChangeFeed { close: name.into(), ..ChangeFeed::default() }).await
    }

    /// Reads entries. `FeedBatch::next` can be above the last item's position, also without items: positions have gaps,
    /// and a shard that was split leaves out the entries of other shards.
    ///
    /// # Errors
    /// `UNKNOWN_CONSUMER` and `FEED_TAKEN`. With `max_entries` above 0 also `FEED_EXPIRED` for a position below `first`, and
    /// `CURSOR_BEYOND_HEAD` for one that this shard never had.
    pub async fn read_feed(&self, app: &AppId, shard: ShardId, read: FeedRead) -> Result<FeedBatch, Refusal> {
        self.ask_feed::<feed::Read>(app, shard, &read).await
    }

    /// Reads events of one conversation as entries, with the ids and the content that [`Self::read_feed`] gives them.
    pub async fn read_feed_events(&self, app: &AppId, read: FeedEventsRead) -> Result<FeedEvents, Refusal> {
        let shard = self.shard_of(app, conversation_id(&read.conversation)?.as_str())?;
        // After a split the parent would find no events, and the consumer would take them for deleted.
        let slots = slots::stated(&slots::of_id(app.as_str(), &read.conversation));
        let lookup = Lookup { slots, ..self.feed_lookup::<feed::Events>(app, shard, &read)? };
        decode_response(self.run_query(lookup).await?)
    }

    /// Saves positions and notes in one command, all or none. `holder` is the lease of each item that names none; 0 skips
    /// the check. A command takes 1,024 notes at most. A rewind ends at the first readable position.
    ///
    /// # Errors
    /// `UNKNOWN_CONSUMER`, `FEED_TAKEN`, `CURSOR_BEYOND_HEAD`, and `TOO_MANY_NOTES` above 10,000 per consumer and shard.
    pub async fn save_progress(
        &self,
        app: &AppId,
        shard: ShardId,
        holder: u64,
        mut progress: Vec<FeedProgress>,
    ) -> Result<(), Refusal> {
        if progress.is_empty() {
            return Ok(());
        }
        progress.iter_mut().filter(|it| it.holder == 0).for_each(|it| it.holder = holder);
        self.change_feed(app, shard, ChangeFeed { progress, ..ChangeFeed::default() }).await
    }

    /// The notes whose keys begin with `prefix` and come after the key `after`, ascending. `limit` is 1,000 at most, and a
    /// shorter page is the last.
    pub async fn list_notes(
        &self,
        app: &AppId,
        shard: ShardId,
        name: &str,
        prefix: &[u8],
        after: &[u8],
        limit: u32,
    ) -> Result<Vec<FeedNote>, Refusal> {
        let (prefix, after) = (Bytes::copy_from_slice(prefix), Bytes::copy_from_slice(after));
        let read = FeedNotesRead { consumer: name.into(), prefix, after, limit };
        Ok(self.ask_feed::<feed::Notes>(app, shard, &read).await?.notes)
    }

    /// The consumers of an app in a shard, by name. It wakes the shard.
    pub async fn list_consumers(&self, app: &AppId, shard: ShardId) -> Result<Vec<FeedConsumer>, Refusal> {
        Ok(self.ask_feed::<feed::Consumers>(app, shard, &FeedConsumersRead {}).await?.consumers)
    }

    /// Completes when the head may differ from `after`, which includes a new leader and a closed consumer. It neither wakes
    /// nor polls the shard, and is cancel-safe.
    pub async fn feed_moved(&self, app: &AppId, shard: ShardId, after: u64) {
        self.cluster.head_moved(app, None, shard, after).await;
    }

    /// Waits until apps have become active in a shard, and lists them. With `after` 0 it returns the head at once.
    pub async fn next_wakeups(&self, shard: ShardId, after: u64) -> Result<FeedWakeups, Refusal> {
        let app = AppId::from_field("app", wakeups::TOPIC.0)?;
        if after != 0 {
            self.cluster.head_moved(&app, Some(wakeups::TOPIC.1), shard, after).await;
        }
        self.ask_feed::<feed::Wakeups>(&app, shard, &FeedWakeupsRead { after }).await
    }

    /// The states of these feeds, in their order. The next change of each is a wake-up.
    pub async fn feed_states(&self, shard: ShardId, feeds: &[FeedStateRead]) -> Result<Vec<FeedState>, Refusal> {
        let (app, mut states) = (AppId::from_field("app", wakeups::TOPIC.0)?, Vec::new());
        while states.len() < feeds.len() {
            let read = FeedStatesRead { feeds: feeds[states.len()..].to_vec() };
            let page = self.ask_feed::<feed::States>(&app, shard, &read).await?.states;
            if page.is_empty() {
                return Err(Reason::Internal.with("the leader has returned no feed state"));
            }
            states.extend(page);
        }
        Ok(states)
    }

    async fn ask_feed<M: Method>(
        &self,
        app: &AppId,
        shard: ShardId,
        request: &M::Request,
    ) -> Result<M::Response, Refusal> {
        let lookup = self.feed_lookup::<M>(app, shard, request)?;
        decode_response(self.run_query(lookup).await?)
    }

    fn feed_lookup<M: Method>(&self, app: &AppId, shard: ShardId, request: &M::Request) -> Result<Lookup, Refusal> {
        let what = Some(What::Query(Rpc { method: M::PATH.into(), request: request.encode_to_vec().into() }));
        let (app, user) = (app.to_string(), READER.to_owned());
        Ok(Lookup { shard: shard.0, app, user, admin: true, what, ..Lookup::default() })
    }

    async fn change_feed(&self, app: &AppId, shard: ShardId, change: ChangeFeed) -> Result<(), Refusal> {
        let made = command::change_feed(app, change);
        command::validate(&made)?;
        let outcome = self.cluster.propose(shard, command::encode(&made)).await?.into_iter().next();
        outcome.ok_or_else(|| Reason::OutcomeUnknown.refusal())?.into_result().map(drop)
    }
}
