//! Tuning values and resource limits of a node. Exceeding a limit causes a typed refusal or back-pressure, never the
//! loss of acknowledged data. Nothing here may affect `apply`; its limits are in `rules`.

use crate::rate::Rate;

// Sessions at a gateway.

/// Unanswered sends per connection before the gateway stops reading it. 256 fill several bundles. A run can exceed this
/// limit and the next by its own length ([`RUN_SENDS`]).
pub const SESSION_SENDS_IN_FLIGHT: usize = 256;
/// The same limit, also counting sends to stuck shards.
pub const SESSION_SENDS_HELD: usize = 4 * SESSION_SENDS_IN_FLIGHT;
/// A shard that answers none of a session's sends for this long counts as stuck: its sends leave the window, and new
/// ones get a retryable refusal. Several times the usual latency, and shorter than most elections.
pub const STUCK_SHARD_MS: u64 = 1_000;
/// Conversations whose sends a gateway holds back after a retryable refusal; beyond that, `apply` detects the gap.
pub const SESSION_HELD_BACK: usize = 1_024;
/// A gateway's default send rate per user. Far above any human use, and about what a bulk sender can get from one shard.
pub const DEVICE_SENDS: Rate = Rate { per_s: 50_000, burst: 100_000 };
/// Send bytes per user. With 256-byte messages, [`DEVICE_SENDS`] uses a fifth of it.
pub const DEVICE_SEND_BYTES: Rate = Rate { per_s: 64 * 1024 * 1024, burst: 64 * 1024 * 1024 };
/// The extra cost, in sends, of a send by a non-participant or to an unknown conversation, since it leaves a small
/// permanent row. With [`DEVICE_SENDS`], that allows 100 a second.
pub const STRANGERS_SEND_COST: u64 = 500;
/// Requests, subscriptions and cursor moves per user, in frames. The burst is twice a session's subscriptions,
/// and the rate is about as many reads as one connection can make.
pub const CONNECTION_CALLS: Rate = Rate { per_s: 10_000, burst: 20_000 };
/// New sessions per user and gateway; each costs a log entry. The burst lets all of a user's devices reconnect several
/// times in a row.
pub const USER_SESSIONS: Rate = Rate { per_s: 50, burst: 1_000 };
/// Recently active callers per app whose token buckets a node keeps.
pub const RATES_REMEMBERED: usize = 100_000;
/// A gateway stops reading a connection for [`RATE_PAUSE_MS`] after so many of its requests were over a user's or an
/// app's rate.
pub const RATE_PAUSE_REFUSALS: usize = 64;
/// The length of that pause. Unread frames stay in the sender's buffers, so the pause holds no memory here.
pub const RATE_PAUSE_MS: u64 = 100;
/// The longest interval between checks of a token's expiry, since the wall clock can jump.
pub const TOKEN_CHECK_MS: u64 = 60 * 60 * 1_000;
/// How long a device has to read the final frame after its session ends.
pub const LAST_WORDS_MS: u64 = 1_000;
/// Unanswered `Request`s per connection; each response can fill a frame.
pub const SESSION_CALLS_IN_FLIGHT: usize = 8;
/// Bytes of a session nonce.
pub const SESSION_NONCE_BYTES: usize = 16;
/// Event bytes that may be sent before the first `Credit`, unless `Resume` sets another amount.
pub const SESSION_CREDIT_BYTES: u64 = 256 * 1024;
/// The most credit that a device can grant.
pub const SESSION_MAX_CREDIT_BYTES: u64 = 2 * 1024 * 1024;
/// Bytes queued for one device, including pages being read; beyond that, its streams fall back to catching up.
pub const SESSION_QUEUE_BYTES: usize = 128 * 1024;
/// Event bytes per pulled page. Several pages fit in the queue, so that one stream cannot starve the others.
pub const SESSION_PAGE_BYTES: usize = 32 * 1024;
/// A viewer of a live room who is further behind skips to its head. That is 10 s of the default budget.
pub const VIEWER_BACKLOG_EVENTS: u64 = 200;
/// Page reads in flight per session.
pub const SESSION_PULLS: usize = 4;
/// How long a resume, or a read that may be partial, waits for a shard before it reports it. Longer than an election.
pub const PARTIAL_AFTER_MS: u64 = 4_000;
/// Bytes of a signal's body: enough for a voice call's offer with its candidates.
pub const SIGNAL_BYTES: usize = 16 * 1024;
/// Signals queued per session, at the device or the gateway; further ones are dropped.
pub const SIGNALS_WAITING: usize = 64;
/// Signal bytes per shard that a gateway relays in one tick (50 ms), beside the reserve of `fair::Quota`.
pub const SIGNALS_BYTES: usize = 64 * 1024;
/// The same for addressed signals. So many bytes of them can also wait for one device, beside its events.
pub const ADDRESSED_SIGNALS_BYTES: usize = 192 * 1024;
/// Conversations for which a session caches its permission to signal.
pub const SIGNAL_RIGHTS: usize = 8;
/// How long that permission is cached: a demoted writer can still signal for this long.
pub const SIGNAL_RIGHT_MS: u64 = 60_000;
/// The same in a direct conversation, where a block must stop signals soon, and for a session that is not at the head.
pub const SHORT_SIGNAL_RIGHT_MS: u64 = 1_000;
/// Bytes of the signals that wait in a session while that permission is looked up.
pub const SIGNALS_WAITING_BYTES: usize = 192 * 1024;
/// Conversations of one session: as many as a `Resume` frame can name.
pub const SESSION_SUBSCRIPTIONS: usize = 10_000;
/// Further conversations that a device can use while it follows all of its user's.
pub const DEVICE_SPARE_CONVERSATIONS: usize = 1_000;
/// How long cursor moves are coalesced, at most.
pub const CURSOR_COALESCE_MS: u64 = 200;
/// Sessions of a gateway that propose their cursor moves together. A larger burst would delay messages.
pub const CURSOR_ROUND_SESSIONS: usize = 512;
/// How often a connected device is marked as used even if it moves no cursor, so that it is not evicted.
pub const DEVICE_USE_MS: u64 = 24 * 60 * 60 * 1_000;
/// A device is away after this long without user activity.
pub const IDLE_MS: u64 = 5 * 60 * 1_000;
/// Cursor moves per command: about 100 KiB with the longest ids, below the command limit.
pub const CURSOR_MOVES_PER_COMMAND: usize = 512;
/// Unanswered requests of a device session, including queued ones.
pub const DEVICE_REQUESTS: usize = 256;
/// Cursors per frame from a device: far below the smallest frame limit even with the longest ids.
pub const DEVICE_CURSORS_PER_FRAME: usize = 100;
/// Bytes of one gateway's unanswered proposals for one shard; see `overload::Policy`.
pub const PIPE_BYTES: usize = 8 * 1024 * 1024;
/// A gateway's retry budget: the proposals, and the queries, that it sends on a shard's new route before the first response.
pub const RETRY_WINDOW: usize = 64;

// The store of a broker.

/// Operations queued for the WAL thread. Each is one append of one shard, so this is many rounds of all shards.
pub const WAL_QUEUE_OPERATIONS: usize = 4_096;
/// Entry bytes queued for the WAL thread, about a second of a slow disk; beyond that, appends wait.
pub const WAL_QUEUE_BYTES: usize = 64 * 1024 * 1024;
/// Operations per WAL batch. A larger batch saves nothing and delays its first entry.
pub const WAL_BATCH_OPERATIONS: usize = 1_024;
/// Entries per read for replication.
pub const LOG_READ_ENTRIES: usize = 256;
/// Bytes per such read: several peer messages.
pub const LOG_READ_BYTES: usize = 512 * 1024;
/// The factor by which a shard's log tail can exceed its limit while its entries are not yet applied.
pub const TAIL_SLACK: usize = 4;
/// Jobs queued for the apply thread. A shard has at most one job of entries at a time.
pub const APPLY_QUEUE_JOBS: usize = 4_096;
/// Entries per job, so that no shard starves the others.
pub const APPLY_JOB_ENTRIES: usize = 64;
/// Bytes of entries in one job.
pub const APPLY_JOB_BYTES: usize = 512 * 1024;
/// Committed entries of at most this many bytes are applied without the apply thread while it is idle.
pub const APPLY_INLINE_BYTES: usize = 2 * DEFERRED_BYTES;
/// Rows per load for a waiting shard.
pub const LOAD_KEYS: usize = 4_096;
/// Prefetch hints queued for the loader; further ones are dropped.
pub const LOAD_QUEUE_HINTS: usize = 256;
/// Rows returned to the cache per shard lock after a checkpoint, which keeps the lock well under a millisecond.
pub const DRAIN_ROWS: usize = 512;
/// Unflushed event bytes at which the state database is flushed immediately.
pub const FLUSH_BYTES: u64 = 32 * 1024 * 1024;
/// Checkpointed log that a broker keeps for slower replicas, over all shards. It is half the largest memtable, since
/// entries that outlive a memtable are flushed and compacted.
pub const KEPT_LOG_BYTES: u64 = 128 * 1024 * 1024;
/// The minimum kept per shard: twice [`APPEND_BYTES_IN_FLIGHT`], so that a broken stream does not force a snapshot.
pub const KEPT_LOG_SHARE_BYTES: u64 = 2 * APPEND_BYTES_IN_FLIGHT as u64;
/// Target size of a snapshot chunk; the last row can exceed it.
pub const SNAPSHOT_CHUNK_BYTES: usize = 256 * 1024;
/// The largest chunk accepted from a peer: the target size plus the largest event block.
pub const SNAPSHOT_MAX_CHUNK_BYTES: usize = 4 * 1024 * 1024;
/// Bytes of a cluster id.
pub const CLUSTER_ID_BYTES: usize = 128;

// Commands.

/// The hard limit for a body, set by the record format. A device receives an event that exceeds its frame limit as a
/// hidden range.
pub const MAX_BODY_BYTES: usize = stentor_proto::record::MAX_BODY_BYTES;
/// The default body limit on all transports. It fits in a default frame with its ids, so that every device can read it.
pub const DEFAULT_MAX_BODY_BYTES: usize = 60 * 1024;
/// Sends per run. Two runs fill a connection's window.
pub const RUN_SENDS: usize = 128;
/// Bytes of bodies after which a run closes: a few of them fill a bundle.
pub const RUN_BYTES: usize = 16 * 1024;

/// How long ready sends wait while more are in flight, to form fewer runs. About one acknowledgement's latency within a
/// data centre, and imperceptible to users.
pub const RUN_LINGER_MS: u64 = 2;

// Bundles.

/// A bundle closes at this size; a larger command gets a bundle of its own.
pub const BUNDLE_CLOSE_BYTES: usize = 32 * 1024;
/// How long a cursor move or a receipt waits at a shard's leader, at most, to share the entry of another command.
pub const DEFER_MS: u64 = 500;
/// Those deadlines are rounded down to this interval, so that a broker's shards share fsyncs.
pub const DEFER_TICK_MS: u64 = 50;
/// Deferred commands of this size get an entry of their own, since applying them would delay a message.
pub const DEFERRED_BYTES: usize = 6 * 1024;
/// How long a bundle waits for more commands while another bundle of its shard is in flight.
pub const LINGER: std::time::Duration = std::time::Duration::from_millis(2);
/// On a busy broker that wait is this long for each bundle that the broker has in flight.
pub const LINGER_PER_BUNDLE: std::time::Duration = std::time::Duration::from_micros(500);
/// Its upper bound.
pub const LINGER_MOST: std::time::Duration = std::time::Duration::from_millis(50);

// Exactly once.

/// Sends per (device, conversation) whose responses the device has not stored. Their row holds up to twice as many
/// results, since acknowledged ones are trimmed in batches.
pub const MAX_OPEN_SENDS: u64 = 1_024;

// The meta shard.

/// The default number of data shards of a new cluster. Few shards share log entries, and splits add more.
pub const SHARDS: u32 = 3 * SHARDS_PER_BROKER;
/// The default number of shards per broker that a cluster keeps when brokers are added.
pub const SHARDS_PER_BROKER: u32 = 2;
/// The default size above which a shard is split: a move of it takes less than two minutes.
pub const SPLIT_BYTES: u64 = 10_000_000_000;
/// The default load above which a shard is split.
pub const SPLIT_WRITES_PER_S: u32 = 10_000;
/// The default time for which the cause of an automatic split must last.
pub const SPLIT_DELAY_MS: u32 = 60_000;
/// The bandwidth of all snapshots of one broker together: most of a gigabit link.
pub const SNAPSHOT_BYTES_PER_S: u64 = 100 * 1024 * 1024;
/// The default number of replicas per shard.
pub const REPLICAS: usize = 3;
/// A broker that is unreachable for this long is replaced. Longer than a reboot.
pub const REPLACE_AFTER_MS: u64 = 10 * 60 * 1_000;
/// Entries that a learner can lag when it is promoted: a few times [`BUNDLES_IN_FLIGHT`], so that constant writes
/// cannot prevent its promotion.
pub const PROMOTE_LAG_ENTRIES: u64 = 64;
/// The lowest default limit for a gateway's connections.
pub const GATEWAY_CONNECTIONS: usize = 20_000;
/// The memory of a gateway for each connection of its default limit. An idle QUIC connection needs less than half of it.
pub const MEMORY_PER_CONNECTION_BYTES: u64 = 48 * 1024;
/// Frame space reserved for a send's ids, content type and client id.
pub const FRAME_OVERHEAD_BYTES: usize = 4 * 1024;
/// The highest configurable client frame limit: enough for the largest event record.
pub const MAX_CLIENT_FRAME_BYTES: usize = 2 * 1024 * 1024;
/// Watched conversations per shard and gateway: a place has 20 bits for this and 12 for the shard.
pub const GATEWAY_SHARD_CONVERSATIONS: usize = 1 << 20;
/// How long a gateway tries to reach a shard's leader before it responds with `UNAVAILABLE`, or `OUTCOME_UNKNOWN` if it
/// has sent the command. Longer than an election.
pub const ANSWER_WITHIN_MS: u64 = 10_000;
/// The same timeout for a shard known to lack a quorum: long enough to notice a recovery, short enough to fail fast.
pub const LOST_SHARD_MS: u64 = 2_000;
/// If a leader serves none of the waiting requests for this long, the gateway tries another broker.
pub const SILENT_LEADER_MS: u64 = 3_000;
/// If a shard's heartbeats stop for this long (three intervals), the gateway looks for a new leader.
pub const MISSED_BEATS_MS: u64 = 1_500;
/// Both timeouts grow by two round trips to the leader, up to this much.
pub const ROUND_TRIP_ALLOWANCE_MS: u64 = 5_000;
/// How long the devices of a gateway that is cut off may take to leave. They get no service meanwhile.
pub const CUT_OFF_DRAIN_MS: u32 = 1_500;
/// Bytes of live pushes queued for one session; further events are pulled later.
pub const INBOX_PUSH_BYTES: usize = 64 * 1024;
/// Bytes queued for one broker's line. Normal traffic stays far below; a line that reaches it is stuck and is reopened.
pub const LINK_QUEUE_BYTES: usize = 64 * 1024 * 1024;
/// Conversations per `Heads` query, which keeps the response near 64 KiB.
pub const HEADS_PER_QUERY: usize = 256;
/// Conversations in one page of a user's list.
pub const LIST_PAGE: u32 = 100;
/// Conversations in one page of an inbox, unless the caller asks for another number.
pub const INBOX_PAGE: u32 = 50;
/// List entries that a node reads at a time for an inbox: 1.2 MB with the longest ids.
pub const INBOX_LIST_ROWS: usize = 4_096;
/// Conversations whose events are read to complete an unread total; each further one adds a lower bound.
pub const INBOX_RECOUNTS: usize = 50;
/// The timers of a conversation in which an inbox entry looks for the next unread message that vanishes.
pub const INBOX_TIMERS: usize = 128;

// Between brokers.

/// The size at which a heartbeat or vote is counted in a queue.
pub const PEER_SMALL_FRAME_BYTES: usize = 128;
/// Bytes queued for one peer on one lane before replication to it pauses: a few full windows.
pub const PEER_QUEUE_BYTES: usize = 4 * 1024 * 1024;
/// The largest message between nodes: a batch of 64 KiB and one append request of the largest bundle.
pub const PEER_MESSAGE_BYTES: usize = 8 * 1024 * 1024;
/// Unanswered append requests per shard and peer, so that a slow fsync does not stall the pipeline.
pub const APPENDS_IN_FLIGHT: usize = 64;
/// Bytes of those requests, which bounds a follower's memory per shard.
pub const APPEND_BYTES_IN_FLIGHT: usize = 4 * 1024 * 1024;
/// Requests in progress per peer and lane before the broker stops reading the line.
pub const PEER_REQUESTS_IN_FLIGHT: usize = 4_096;

// A shard's leader.

/// Bundles in flight per shard; more would only queue inside Raft.
pub const BUNDLES_IN_FLIGHT: usize = 16;
/// Commands queued in one shard's batcher; see `overload::Policy`.
pub const BATCHER_COMMANDS: usize = 16_384;
/// Bytes of those commands.
pub const BATCHER_BYTES: usize = 16 * 1024 * 1024;

// A gateway's stream at a broker.

/// Bytes of live events queued for one gateway; beyond that, events are dropped and only their head is kept.
pub const GATEWAY_LIVE_BYTES: usize = 8 * 1024 * 1024;
/// Running reads per gateway. With as many registrations in progress, the broker stops reading its line.
pub const GATEWAY_CALLS_IN_FLIGHT: usize = 256;
/// Those reads of one app in one shard.
pub const APP_READS_IN_FLIGHT: usize = 64;
/// Those reads of one user in one shard.
pub const USER_READS_IN_FLIGHT: usize = 8;
/// Interests that a gateway registers per batch after a shard's leader changes.
pub const REGISTERED_AT_ONCE: usize = 1_000;
/// Interests per gateway at one broker.
pub const GATEWAY_INTERESTS: usize = 2_000_000;
/// Event bytes of one page, whatever the caller asks for.
pub const PAGE_BYTES: usize = 256 * 1024;
/// Items of one page.
pub const PAGE_ITEMS: usize = 4_096;
/// Heads per `ShardBeat`: 11 MB with the longest ids.
pub const BEAT_HEADS: usize = 32_000;
/// The interval of a leader's heartbeats to a gateway.
pub const SHARD_BEAT_MS: u64 = 500;
/// A shard parks after its leader and its members have been stable for this long.
pub const PARK_AFTER_MS: u64 = 1_000;

// Calls of the public API.

/// How long a call tries to reach a leader before it fails with `UNAVAILABLE`, or `OUTCOME_UNKNOWN` if an attempt may
/// have been applied.
pub const CALL_PATIENCE_MS: u64 = 10_000;
/// Unanswered requests that one broker has forwarded to another.
pub const FORWARDED_CALLS: usize = 4_096;
/// Durable tasks of one kind that a shard's leader runs or retries at a time.
pub const TASK_WINDOW: usize = 128;
/// The delay before a stream or registration is retried after a retryable refusal: about one election.
pub const RETRY_MS: u64 = 500;

// How far participants have come, on its way to their conversations.

/// The buffered positions of one app at one node; further ones are dropped. 30 MB with typical ids. All apps together
/// have a third more.
pub const RECEIPTS: usize = 100_000;
/// How long a conversation's first position waits for others at most, since the receivers of a message report it together.
pub const RECEIPT_GATHER_MS: u64 = 20;
/// A node pauses its receipt updates to a conversation for this long per position of the last update.
pub const RECEIPT_PAUSE_PER_POSITION_MS: u64 = 10;
/// The bounds of that pause.
pub const RECEIPT_PAUSE_MS: (u64, u64) = (100, 1_000);
/// Receipt updates in flight per node, beyond the deferred ones; waiting ones keep being coalesced.
pub const RECEIPTS_IN_FLIGHT: usize = 256;
/// A node's deferred receipt updates per shard. A further one is urgent, and takes them with it.
pub const DEFERRED_RECEIPTS_PER_SHARD: usize = 32;
/// The timeout of a receipt update. Shorter than most elections, since a later update repairs the loss.
pub const RECEIPT_PATIENCE_MS: u64 = 2_000;
/// The largest conversation, in participants, whose receipts are pushed live.
pub const RECEIVED_PARTICIPANTS: u32 = 100;
/// The counters of applause in a live room.
pub const APPLAUSE_COUNTERS: usize = 16;
