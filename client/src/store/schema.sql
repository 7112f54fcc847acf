-- The tables of the device store (docs/features/offline.md). A change needs a new FORMAT and a migration in db.rs.

-- One row, from the first connection on.
CREATE TABLE owner (
  app TEXT NOT NULL,
  user TEXT NOT NULL,
  device TEXT NOT NULL,
  retention_ms INTEGER NOT NULL DEFAULT 0,  -- of the app
  listed INTEGER NOT NULL DEFAULT 0,        -- the list of conversations was read to its end
  caught_up INTEGER NOT NULL DEFAULT 0      -- a client with `skip_history` has been up to date
);

-- The rows of encryption. They are never evicted.
CREATE TABLE layer (key TEXT PRIMARY KEY, value BLOB NOT NULL);

CREATE TABLE cursors (
  conversation TEXT PRIMARY KEY,
  delivered INTEGER NOT NULL DEFAULT 0,
  read INTEGER NOT NULL DEFAULT 0,        -- as this device has set it
  confirmed INTEGER NOT NULL DEFAULT 0    -- the read cursor that the server has reported
) WITHOUT ROWID;

CREATE TABLE outbox (
  position INTEGER PRIMARY KEY,
  send BLOB NOT NULL,                     -- v1.Send
  started INTEGER NOT NULL DEFAULT 0,     -- it may have been transmitted
  failure BLOB,                           -- v1.Refusal; OUTCOME_UNKNOWN if it may have been accepted
  action BLOB                             -- see actions.rs; NULL for a message without local files
);

CREATE TABLE conversations (
  id TEXT PRIMARY KEY,
  entry BLOB,                             -- v1.InboxEntry without its message and view; NULL: not in the user's list
  shown BLOB,                             -- v1.Conversation from Show, without its view
  view BLOB,                              -- v1.ConversationView
  participants BLOB,                      -- the first page of ListParticipants
  head INTEGER NOT NULL DEFAULT 0,        -- the highest seq that was heard of
  seen INTEGER,                           -- all deletions up to this seq were applied; NULL: no event was stored yet
  expired INTEGER NOT NULL DEFAULT 0,     -- the events up to this seq are gone for good
  retention_ms INTEGER NOT NULL DEFAULT 0,
  stale INTEGER NOT NULL DEFAULT 0,       -- above 0: the entry must be read again; each reason adds 1
  bytes INTEGER NOT NULL DEFAULT 0        -- of its events
);

-- Events, and hidden ranges from `first` to `seq`. Rows never overlap. A seq without a row is not loaded.
CREATE TABLE events (
  conversation TEXT NOT NULL,
  seq INTEGER NOT NULL,
  first INTEGER NOT NULL,
  hidden INTEGER,                         -- v1.HiddenReason; negative for a folded range (folded.rs)
  as_of INTEGER NOT NULL,                 -- `related` counts the events up to this seq
  class INTEGER NOT NULL DEFAULT 0,       -- see events.rs
  about INTEGER,
  time_ms INTEGER,
  vanishes_ms INTEGER,
  bytes INTEGER NOT NULL,
  related BLOB,                           -- v1.Related
  record BLOB,
  PRIMARY KEY (conversation, seq)
);
CREATE INDEX events_about ON events (conversation, about, seq) WHERE about IS NOT NULL;
CREATE INDEX events_class ON events (conversation, class, seq);
CREATE INDEX events_time ON events (conversation, time_ms) WHERE time_ms IS NOT NULL;
CREATE INDEX events_vanishing ON events (vanishes_ms) WHERE vanishes_ms IS NOT NULL;
CREATE TRIGGER events_added AFTER INSERT ON events BEGIN
  UPDATE conversations SET bytes = bytes + new.bytes WHERE id = new.conversation;
END;
CREATE TRIGGER events_removed AFTER DELETE ON events BEGIN
  UPDATE conversations SET bytes = bytes - old.bytes WHERE id = old.conversation;
END;

CREATE TABLE profiles (user TEXT PRIMARY KEY, profile BLOB NOT NULL);   -- v1.UserProfile; the newest have the highest rowid
