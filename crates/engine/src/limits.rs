//! Tuning values and resource limits of a node. Exceeding a limit causes a typed refusal or back-pressure, never the
//! loss of acknowledged data. Nothing here may affect `apply`; its limits are in `rules`.

use stentor_proto::bundle;

use crate::rate::Rate;

// Sessions at a gateway.

/// Unanswered sends of one connection; then its stream is not read. 256 fill a bundle several times over. A run may pass
/// this and the next one by its own length ([`RUN_SENDS`]).
pub const SESSION_SENDS_IN_FLIGHT: usize = 256;
/// The same, sends included that do not count because their shard gives no answer.
pub const SESSION_SENDS_HELD: usize = 4 * SESSION_SENDS_IN_FLIGHT;
/// A shard that answers none of a session's sends for so long is stuck for it, in ms: its sends leave the window to
/// the others, and further ones get a retryable refusal. Several times what an answer takes, less than most elections.
pub const STUCK_SHARD_MS: u64 = 1_000;
/// Conversations whose sends a gateway holds back after a retryable refusal; beyond it `apply` tells what is out of
/// order.
pub const SESSION_HELD_BACK: usize = 1_024;
/// Sends of one device in a second, and at once: no device of a person comes near, and a bulk sender gets what a shard
/// can do (design: 110 k proposals a second, unbundled). Keeps one device from taking more than a shard.
pub const DEVICE_SENDS: Rate = Rate { per_s: 50_000, burst: 100_000 };
/// Bytes of these frames, in a second and at once: with 256 bytes each, a fifth of this is the rate above.
pub const DEVICE_SEND_BYTES: Rate = Rate { per_s: 64 * 1024 * 1024, burst: 64 * 1024 * 1024 };
/// What a send costs more that is refused because its sender is no participant, or there is no such conversation, in
/// sends: it leaves a small row for ever. With the rate above 100 a second.
pub const STRANGERS_SEND_COST: u64 = 500;
/// Calls, subscriptions and cursor moves of one connection in a second, in frames, and at once: all subscriptions that
/// a session may have, twice; in the long run as many reads as one session can make over one connection.
pub const CONNECTION_CALLS: Rate = Rate { per_s: 10_000, burst: 20_000 };
/// Sessions that one user opens at one gateway in a second, and at once: all his devices may come back several times in
/// a row. Each costs an entry in his shard.
pub const USER_SESSIONS: Rate = Rate { per_s: 50, burst: 1_000 };
/// Callers whose rates a gateway remembers: those who spent something lately.
pub const RATES_REMEMBERED: usize = 100_000;
/// How often a session looks whether its token has expired, at the latest, in ms: clocks may be set.
pub const TOKEN_CHECK_MS: u64 = 60 * 60 * 1_000;
/// How long a device whose session ended may take to read why, in ms.
pub const LAST_WORDS_MS: u64 = 1_000;
/// Unanswered calls (`Request`) of one connection; each may answer with a whole frame.
pub const SESSION_CALLS_IN_FLIGHT: usize = 8;
/// Bytes of a session nonce.
pub const SESSION_NONCE_BYTES: usize = 16;
/// Event bytes that may be out before the first `Credit`, unless `Resume` says otherwise.
pub const SESSION_CREDIT_BYTES: u64 = 256 * 1024;
/// The most event bytes that a device may allow to be out: about what resume's 1 MiB window holds.
pub const SESSION_MAX_CREDIT_BYTES: u64 = 1024 * 1024;
/// Bytes of frames that wait in a gateway for one device, pages under way included; beyond it the device's streams
/// fall back to catching up.
pub const SESSION_QUEUE_BYTES: usize = 128 * 1024;
/// Event bytes of one pulled page: several fit into the queue, so that one stream cannot keep the others waiting.
pub const SESSION_PAGE_BYTES: usize = 32 * 1024;
/// Pages that one session may have under way.
pub const SESSION_PULLS: usize = 4;
/// Bytes of a signal's body: a call's offer with its candidates fits.
pub const SIGNAL_BYTES: usize = 16 * 1024;
/// Signals that wait for one session's task, at a device or a gateway; what comes on top is dropped.
pub const SIGNALS_WAITING: usize = 64;
/// Bytes of signals of one shard that go to other gateways within a tick of this one (50 ms); what comes on top is dropped.
pub const SIGNALS_BYTES: usize = 64 * 1024;
/// Conversations in which a session's right to signal is remembered, so that it is asked for once a minute.
pub const SIGNAL_RIGHTS: usize = 8;
/// How long, in ms: a writer who has become a reader may signal for so long.
pub const SIGNAL_RIGHT_MS: u64 = 60_000;
/// Conversations of one session: as many as a `Resume` frame can name.
pub const SESSION_SUBSCRIPTIONS: usize = 10_000;
/// How long cursor moves wait for others, in ms.
pub const CURSOR_COALESCE_MS: u64 = 250;
/// Within this time, in ms, a user's shard hears that a connected device is in use, also when it moves no cursor: devices
/// that nobody uses make room for new ones.
pub const DEVICE_USE_MS: u64 = 24 * 60 * 60 * 1_000;
/// A device whose user does nothing for so long is away, in ms.
pub const IDLE_MS: u64 = 5 * 60 * 1_000;
/// Cursor moves in one command: about 100 KiB with the longest ids stay below a command's limit.
pub const CURSOR_MOVES_PER_COMMAND: usize = 512;
/// Unanswered requests of one device's session, those that wait for their turn included: a caller that has more is not
/// waiting for answers.
pub const DEVICE_REQUESTS: usize = 256;
/// Cursors in one frame of a device: with the longest ids they stay far below the smallest frame limit.
pub const DEVICE_CURSORS_PER_FRAME: usize = 100;
/// Unanswered proposals of one gateway for one shard.
pub const PIPE_ENTRIES: usize = 8_192;
/// Bytes of the same.
pub const PIPE_BYTES: usize = 8 * 1024 * 1024;

// The store of a broker.

/// Operations that wait for the WAL thread; each is an append round of one shard, so this is many rounds of all.
pub const WAL_QUEUE_OPERATIONS: usize = 4_096;
/// Bytes of entries that wait for the WAL thread: a second of a slow disk; then appends wait.
pub const WAL_QUEUE_BYTES: usize = 64 * 1024 * 1024;
/// Operations in one batch: beyond it a larger batch saves nothing and delays its first entry.
pub const WAL_BATCH_OPERATIONS: usize = 1_024;
/// Entries that openraft reads for replication in one go.
pub const LOG_READ_ENTRIES: usize = 256;
/// Bytes of the same: several of the peer protocol's messages.
pub const LOG_READ_BYTES: usize = 512 * 1024;
/// How much further than its bound a shard's tail may grow while its entries are not applied, as a factor.
pub const TAIL_SLACK: usize = 4;
/// Jobs that wait for the apply thread; a shard has one of entries at a time.
pub const APPLY_QUEUE_JOBS: usize = 4_096;
/// Entries in one job, so that no shard keeps the others waiting.
pub const APPLY_JOB_ENTRIES: usize = 64;
/// Bytes of entries in one job.
pub const APPLY_JOB_BYTES: usize = 512 * 1024;
/// Reads that wait behind a shard whose rows are being loaded; more are refused.
pub const APPLY_PARKED_CALLS: usize = 4_096;
/// Rows that are loaded in one go for a shard that waits for them.
pub const LOAD_KEYS: usize = 4_096;
/// Prefetch hints that wait for the loader; more are dropped, since a hint may be.
pub const LOAD_QUEUE_HINTS: usize = 256;
/// Rows that move back into the cache per lock of their shard after a checkpoint: well under a millisecond.
pub const DRAIN_ROWS: usize = 512;
/// Bytes of event records that may wait for a flush of the state instance before it starts at once.
pub const FLUSH_BYTES: u64 = 32 * 1024 * 1024;
/// Bytes of its newest log that a broker keeps for slower replicas though checkpoints cover it, over all shards: half of the
/// largest memtable, since what lives longer than one is written and merged again.
pub const KEPT_LOG_BYTES: u64 = 128 * 1024 * 1024;
/// A shard keeps as much at least: twice what may be under way to a follower ([`APPEND_BYTES_IN_FLIGHT`]), so that a
/// stream that breaks does not end in a snapshot.
pub const KEPT_LOG_SHARE_BYTES: u64 = 2 * APPEND_BYTES_IN_FLIGHT as u64;
/// Bytes of one chunk of a snapshot, by one row at most exceeded.
pub const SNAPSHOT_CHUNK_BYTES: usize = 256 * 1024;
/// No chunk that a peer sends may be longer: one chunk and the largest block.
pub const SNAPSHOT_MAX_CHUNK_BYTES: usize = 4 * 1024 * 1024;
/// Bytes of a cluster id.
pub const CLUSTER_ID_BYTES: usize = 128;

// Commands.

/// Bytes of a body, whatever is configured: the record's own bound. Devices get what is longer than a frame of theirs as a
/// hidden stretch, unless they take longer ones.
pub const MAX_BODY_BYTES: usize = stentor_proto::record::MAX_BODY_BYTES;
/// Bytes of a body at every way in, unless a gateway is configured otherwise: fits a default frame with its ids, so that
/// every device can read it. Files do not travel in messages.
pub const DEFAULT_MAX_BODY_BYTES: usize = 60 * 1024;
/// Bytes of an encoded command: the largest body with the longest ids, inside a bundle of its own.
pub const MAX_COMMAND_BYTES: usize = bundle::MAX_BYTES - bundle::PREFIX_BYTES - bundle::TIME_BYTES - 4;
/// Sends in one run: what a device has ready goes together, and two runs fill a connection's window.
pub const RUN_SENDS: usize = 128;
/// Bytes of bodies after which a run closes: a few of them fill a bundle.
pub const RUN_BYTES: usize = 16 * 1024;
/// Items that one `OutboxDone` removes.
pub const OUTBOX_DONE_ITEMS: usize = 1_024;

/// How long what is ready may wait for the answers of more that is in flight, in ms, so that it goes in fewer runs. An
/// answer takes about as long within a data centre; a person never notices it.
pub const RUN_LINGER_MS: u64 = 2;

// Bundles.

/// A bundle closes at this size; a larger command travels alone.
pub const BUNDLE_CLOSE_BYTES: usize = 32 * 1024;
/// A bundle waits this long for more commands while another one of its shard is under way.
pub const LINGER: std::time::Duration = std::time::Duration::from_millis(2);
/// Free bytes that an arena for event records gets at once: one allocation for a bundle's worth of records.
pub const RECORD_ARENA_BYTES: usize = 64 * 1024;

// Exactly once.

/// Sends of one (device, conversation) whose answers the device has not stored. Their row has results for up to twice as
/// many: answered ones leave it half a row at a time.
pub const MAX_OPEN_SENDS: u64 = 1_024;

// The meta shard.

/// Shards of a cluster, the meta shard apart.
pub const MAX_SHARDS: u32 = 4_096;
/// Data shards of a new cluster, unless its configuration says otherwise: they are its growth.
pub const SHARDS: u32 = 256;
/// Snapshots of one broker take so many bytes a second at most, all together: most of a gigabit.
pub const SNAPSHOT_BYTES_PER_S: u64 = 100 * 1024 * 1024;
/// Replicas of a shard, unless an operator wants others.
pub const REPLICAS: usize = 3;
/// A broker that is away for so long is replaced, in ms: longer than a machine takes to start again.
pub const REPLACE_AFTER_MS: u64 = 10 * 60 * 1_000;
/// Entries that a learner may lack when it becomes a voter: a few times what is under way to a follower that keeps up
/// ([`BUNDLES_IN_FLIGHT`]), so that constant writing cannot keep it out.
pub const PROMOTE_LAG_ENTRIES: u64 = 64;
/// Connections of one gateway, unless its operator says otherwise: about 1 GB of idle connections.
pub const GATEWAY_CONNECTIONS: usize = 20_000;
/// What a frame needs beside a send's body: ids, a content type, a client id.
pub const FRAME_OVERHEAD_BYTES: usize = 4 * 1024;
/// The longest client frame that any configuration may allow: the largest event record in a frame of its own.
pub const MAX_CLIENT_FRAME_BYTES: usize = 2 * 1024 * 1024;
/// Conversations of one shard that are watched at one gateway: as many as 20 bits number, beside 12 for the shard.
pub const GATEWAY_SHARD_CONVERSATIONS: usize = 1 << 20;
/// How long a gateway looks for a shard's leader before it answers `UNAVAILABLE`, or `OUTCOME_UNKNOWN` for what it has
/// sent, in ms. Longer than an election.
pub const ANSWER_WITHIN_MS: u64 = 10_000;
/// The same, for a node that knows that the shard has no quorum, in ms: enough to hear of a new one, and soon enough for
/// whoever waits to be told why.
pub const LOST_SHARD_MS: u64 = 2_000;
/// A leader that a gateway waits for and that says nothing for so long is looked for elsewhere, in ms.
pub const SILENT_LEADER_MS: u64 = 3_000;
/// Beats of a shard may be missing for so long before a gateway routes anew, in ms: three of them.
pub const MISSED_BEATS_MS: u64 = 1_500;
/// Bytes of live pushes that wait for one session's task; what comes on top is pulled later.
pub const INBOX_PUSH_BYTES: usize = 64 * 1024;
/// Bytes of frames that wait for one broker's line. Pipes and queries keep them far below it; a line that gets
/// there is stuck and is opened anew.
pub const LINK_QUEUE_BYTES: usize = 64 * 1024 * 1024;
/// Conversations in one question for heads: its answer stays near 64 KiB.
pub const HEADS_PER_QUERY: usize = 256;
/// Conversations in one page of a user's list.
pub const LIST_PAGE: u32 = 100;

// Between brokers.

/// What a heartbeat or a vote counts as in a queue, in bytes.
pub const PEER_SMALL_FRAME_BYTES: usize = 128;
/// Bytes that wait for one peer on one lane before replication to it pauses: a few full windows.
pub const PEER_QUEUE_BYTES: usize = 4 * 1024 * 1024;
/// The largest message between nodes: a batch of 64 KiB and one append request of the largest bundle.
pub const PEER_MESSAGE_BYTES: usize = 8 * 1024 * 1024;
/// Append requests of one shard to one peer without an answer; a slow fsync must not stop the next ones.
pub const APPENDS_IN_FLIGHT: usize = 64;
/// Bytes of the same: what a follower must hold in memory for one shard at most.
pub const APPEND_BYTES_IN_FLIGHT: usize = 4 * 1024 * 1024;
/// Requests of one peer on one lane that a broker works on; then the line is not read.
pub const PEER_REQUESTS_IN_FLIGHT: usize = 4_096;

// A shard's leader.

/// Bundles of one shard under way: more only grow the queue inside of Raft.
pub const BUNDLES_IN_FLIGHT: usize = 16;
/// Commands that wait in one shard's batcher, then they are refused (`OVERLOADED`).
pub const BATCHER_COMMANDS: usize = 16_384;
/// Bytes of the same.
pub const BATCHER_BYTES: usize = 16 * 1024 * 1024;

// A gateway's stream at a broker.

/// Bytes of live events that wait for one gateway; what comes beyond is dropped and its head remembered.
pub const GATEWAY_LIVE_BYTES: usize = 8 * 1024 * 1024;
/// Reads, lookups and registrations of one gateway under way; then its stream is not read.
pub const GATEWAY_CALLS_IN_FLIGHT: usize = 256;
/// Interests that a gateway registers in a shard at once when it has moved to another leader.
pub const REGISTERED_AT_ONCE: usize = 1_000;
/// Conversations with interest of one gateway at one broker.
pub const GATEWAY_INTERESTS: usize = 2_000_000;
/// Event bytes of one page, whatever the caller asks for.
pub const PAGE_BYTES: usize = 256 * 1024;
/// Items of one page.
pub const PAGE_ITEMS: usize = 4_096;
/// Heads that one of a leader's beats tells a gateway: 11 MB of the longest ids.
pub const BEAT_HEADS: usize = 32_000;
/// How often a leader tells a gateway that it still leads, in ms.
pub const SHARD_BEAT_MS: u64 = 500;
/// A shard in which nothing happened for so long parks, in ms. Waking costs its first command one more round between
/// brokers, so that a shard with a message every few seconds had better stay awake.
pub const PARK_AFTER_MS: u64 = 10_000;

// Calls of the public API.

/// How long a call looks for a leader before it is refused (`UNAVAILABLE`, or `OUTCOME_UNKNOWN` once an attempt may
/// have been applied), in ms.
pub const CALL_PATIENCE_MS: u64 = 10_000;
/// Calls of one broker to another that have no answer yet.
pub const FORWARDED_CALLS: usize = 4_096;
/// Outbox items that one shard's leader carries at once.
pub const OUTBOX_IN_FLIGHT: usize = 64;
/// Pause before a stream or a registration with a retryable refusal is tried again, in ms: an election takes as long.
pub const RETRY_MS: u64 = 500;

// How far participants have come, on its way to their conversations.

/// Positions that wait at one node, and conversations that have heard of some within the last second; further ones are left
/// out. 30 MB with ids of usual length.
pub const RECEIPTS: usize = 100_000;
/// How long the first position of a conversation waits for others, in ms: those who get a message together say so together.
pub const RECEIPT_GATHER_MS: u64 = 50;
/// A conversation hears of positions from one node once in so long, in ms.
pub const RECEIPT_EVERY_MS: u64 = 1_000;
/// Conversations that one node tells at once: what waits behind them gets newer meanwhile.
pub const RECEIPTS_IN_FLIGHT: usize = 256;
/// How long one may take to hear it, in ms: less than most elections, since there is always a next time.
pub const RECEIPT_PATIENCE_MS: u64 = 2_000;
/// Participants of a conversation whose followers hear of positions as they move.
pub const RECEIVED_PARTICIPANTS: u32 = 100;
