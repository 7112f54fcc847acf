//! Keeps the cache true and small. One loop erases what has vanished or expired and evicts, also offline. The other reads from
//! the server what the streams have not brought: the list of conversations on each connection, stale entries, and the events
//! after `seen`, which may delete cached ones.

use std::{collections::HashSet, convert::Infallible, time::Duration};

use rusqlite::params;
use stentor_proto::{
    method::{conversations, messages},
    v1::{self, HiddenReason},
};
use tokio::time::sleep;

use super::{
    Store,
    calls::{save_entries, save_list},
    db::{Sql, Tx},
    events::{Log, MAX, Scope, drop_cached},
    folded::Ranges,
};
use crate::{Incoming, rpc::default};

/// Both loops rest this long after a change, so that they see several at once and a stream can bring its events first.
const REST: Duration = Duration::from_millis(500);
/// The longest sleep until something expires. Timers stand still while a device is suspended.
const MAX_SLEEP: Duration = Duration::from_secs(60);
/// A conversation that is further behind than this many pages, or than `max_backlog`, loses its cache instead.
const CATCH_UP_PAGES: usize = 8;
const CATCH_UP_ITEMS: u32 = 250;
/// The newest items that are then read.
const FRESH_ITEMS: u32 = 50;
/// The most pages of one listing.
const LIST_PAGES: usize = 1_000;
/// The most conversations in one request for entries.
const ENTRIES: usize = 100;

/// Erases what has vanished or expired, and returns when the next event does.
pub(super) fn expire(tx: &Tx, scope: &Scope) -> Sql<Option<u64>> {
    let now = scope.now_ms.min(MAX);
    let pair = |row: &rusqlite::Row<'_>| Ok((row.get::<_, String>(0)?, row.get::<_, u64>(1)?));
    for (id, seq) in tx.all("SELECT conversation, seq FROM events WHERE vanishes_ms <= ?", [now], pair)? {
        Log::new(tx, scope, &id).vanish(seq)?;
    }
    let mut due = tx.number("SELECT min(vanishes_ms) FROM events WHERE vanishes_ms IS NOT NULL", [])?;
    let of_app = tx.number("SELECT retention_ms FROM owner", [])?.unwrap_or(0);
    let sql = "SELECT id, iif(?1 = 0 OR retention_ms BETWEEN 1 AND ?1, retention_ms, ?1) FROM conversations
        WHERE bytes > 0 AND max(retention_ms, ?1) > 0";
    for (id, retention_ms) in tx.all(sql, [of_app], pair)? {
        let sql = "SELECT max(seq) FROM events INDEXED BY events_time WHERE conversation = ? AND time_ms <= ?";
        if let Some(seq) = tx.number(sql, params![id, now.saturating_sub(retention_ms)])? {
            Log::new(tx, scope, &id).hide(1, seq, HiddenReason::Retention.into())?;
        }
        let oldest =
            tx.number("SELECT min(time_ms) FROM events WHERE conversation = ? AND time_ms IS NOT NULL", [&id])?;
        due = due.into_iter().chain(oldest.map(|oldest| oldest.saturating_add(retention_ms))).min();
    }
    Ok(due)
}

/// Removes the oldest events of the largest conversations until the cache fits. An event never outlasts its later changes.
pub(super) fn evict(tx: &Tx, scope: &Scope, max_bytes: u64) -> Sql<()> {
    while tx.number("SELECT sum(bytes) FROM conversations", [])?.is_some_and(|bytes| bytes > max_bytes) {
        let largest = "SELECT id FROM conversations ORDER BY bytes DESC LIMIT 1";
        let id: String = tx.one(largest, [], |row| row.get(0))?.unwrap_or_default();
        let sql = "SELECT seq FROM events WHERE conversation = ?1
            ORDER BY seq LIMIT 1 OFFSET (SELECT count(*) / 4 FROM events WHERE conversation = ?1)";
        let Some(last) = tx.number(sql, [&id])? else { break };
        tx.erased();
        tx.change("DELETE FROM events WHERE conversation = ? AND seq <= ?", params![id, last])?;
        // Nothing would tell when they vanish.
        Log::new(tx, scope, &id).erase_edits(1, last)?;
    }
    Ok(())
}

impl Store {
    /// Runs a job of the keeper. After a failure it reports that and rests, since the next job would fail too.
    async fn keep<T: Send + 'static>(&self, job: impl FnOnce(&Tx, &Scope) -> Sql<T> + Send + 'static) -> Option<T> {
        let scope = self.scope()?;
        match self.wire.db.run(move |tx| job(tx, &scope)).await {
            Ok(value) => Some(value),
            Err(error) => {
                self.wire.notify(Incoming::StoreFailed(error));
                sleep(MAX_SLEEP).await;
                None
            }
        }
    }

    pub(super) async fn sweep(&self) -> Infallible {
        loop {
            let max_bytes = self.cache_bytes;
            let due = self
                .keep(move |tx, scope| evict(tx, scope, max_bytes).and_then(|()| expire(tx, scope)))
                .await
                .flatten();
            let wait =
                due.map(|due| Duration::from_millis(due.saturating_sub(self.now_ms())).clamp(REST / 5, MAX_SLEEP));
            tokio::select! {
                () = self.changed[0].notified() => sleep(REST.min(wait.unwrap_or(REST))).await,
                () = sleep(wait.unwrap_or_default()), if wait.is_some() => {}
            }
        }
    }

    pub(super) async fn synchronize(&self) -> Infallible {
        let mut welcome = self.wire.welcome();
        loop {
            self.until_online(true).await;
            welcome.mark_unchanged();
            let connected = async {
                self.list().await;
                loop {
                    while self.refresh().await.is_some() | self.catch_up().await.is_some() {}
                    self.changed[1].notified().await;
                    sleep(REST).await;
                }
            };
            tokio::select! {
                () = connected => {}
                Ok(()) = welcome.changed() => {}
            }
        }
    }

    /// Reads the user's conversations. Those that are missing may have been deleted or left.
    async fn list(&self) -> Option<()> {
        let mut listed = HashSet::new();
        for request in [None, Some(true)] {
            let mut after = String::new();
            for _ in 0..LIST_PAGES {
                let page =
                    self.ask::<conversations::List>(v1::ListRequest { after, request, ..default() }).await.ok()?;
                listed.extend(page.conversations.iter().map(|it| it.conversation.clone()));
                self.keep(move |tx, scope| save_list(tx, scope, page.conversations)).await?;
                after = page.next;
                if after.is_empty() {
                    break;
                }
            }
        }
        self.keep(move |tx, _| {
            for id in tx.all("SELECT id FROM conversations", [], |row| row.get::<_, String>(0))? {
                if !listed.contains(&id) {
                    tx.change("UPDATE conversations SET stale = stale + 1 WHERE id = ?", [id])?;
                }
            }
            tx.change("UPDATE owner SET listed = 1 WHERE listed = 0", []).map(drop)
        })
        .await
    }

    /// Reads some stale entries again. Returns `None` if there were none.
    async fn refresh(&self) -> Option<()> {
        let sql = "SELECT id, stale FROM conversations WHERE stale > 0 LIMIT ?";
        let pair = |row: &rusqlite::Row<'_>| Ok((row.get::<_, String>(0)?, row.get::<_, u64>(1)?));
        let stale = self.keep(move |tx, _| tx.all(sql, [ENTRIES], pair)).await.filter(|stale| !stale.is_empty())?;
        let conversations = stale.iter().map(|(id, _)| id.clone()).collect();
        let with_fields = self.inbox_fields;
        let request = v1::InboxRequest { conversations, limit: ENTRIES as u32, with_fields, ..default() };
        let page = self.ask::<conversations::Inbox>(request).await.ok();
        self.keep(move |tx, scope| {
            let entries = page.iter().flat_map(|page| &page.entries);
            let found: HashSet<_> =
                entries.filter_map(|it| Some(it.conversation.as_ref()?.conversation.as_str())).collect();
            let is_cut = page.as_ref().is_some_and(|page| !page.next.is_empty());
            for (id, reasons) in &stale {
                let is_found = found.contains(id.as_str());
                if page.is_some() && !is_found && !is_cut {
                    // Catching up finds out whether the user can still read it.
                    let sql = "UPDATE conversations SET entry = NULL, seen = coalesce(seen, head),
                        head = max(head, coalesce(seen, head) + 1) WHERE id = ?";
                    tx.change(sql, [id])?;
                }
                if is_found || !is_cut || !stale.iter().any(|(id, _)| found.contains(id.as_str())) {
                    tx.change("UPDATE conversations SET stale = max(0, stale - ?) WHERE id = ?", params![reasons, id])?;
                }
            }
            save_entries(tx, scope, page.map(|page| page.entries).unwrap_or_default(), with_fields)
        })
        .await?;
        self.changed[0].notify_one();
        Some(())
    }

    /// Reads the missed events of some conversations. Returns `None` if none has any.
    async fn catch_up(&self) -> Option<()> {
        let sql = "SELECT id FROM conversations WHERE head > seen LIMIT ?";
        let behind = self.keep(move |tx, _| tx.all(sql, [ENTRIES], |row| row.get::<_, String>(0))).await?;
        for id in &behind {
            self.catch_up_with(id).await;
            self.changed[0].notify_one();
        }
        // A busy conversation without a stream is always behind.
        if !behind.is_empty() {
            sleep(REST).await;
        }
        behind.first().map(drop)
    }

    async fn catch_up_with(&self, id: &str) -> Option<()> {
        let request =
            v1::HistoryRequest { conversation: id.into(), with_deleted: true, with_erasures: true, ..default() };
        for pages in 0..=CATCH_UP_PAGES {
            let (sql, own) = ("SELECT seen, head FROM conversations WHERE id = ? AND head > seen", id.to_owned());
            let state = self.keep(move |tx, _| tx.one(sql, [own], |row| Ok((row.get(0)?, row.get(1)?))));
            let (seen, head): (u64, u64) = state.await??;
            let gives_up = pages == CATCH_UP_PAGES || self.max_backlog.is_some_and(|max| head - seen > max);
            let (after_seq, limit) = if gives_up { (None, FRESH_ITEMS) } else { (Some(seen), CATCH_UP_ITEMS) };
            let folded = gives_up && self.max_backlog.is_some();
            let request = v1::HistoryRequest { after_seq, limit, folded, ..request.clone() };
            let (ranges, page) = (Ranges::of(&request), self.ask::<messages::History>(request).await);
            if let Err(refusal) = &page {
                self.refused(id, &refusal.reason).await;
            }
            let (page, id) = (page.unwrap_or_default(), id.to_owned());
            self.keep(move |tx, scope| {
                if gives_up {
                    drop_cached(tx, &id)?;
                }
                if !page.items.is_empty() {
                    Log::new(tx, scope, &id).save_page(&page, ranges)?;
                }
                // The server has nothing after `seen` for this reader.
                let sql = "UPDATE conversations SET head = seen WHERE id = ? AND seen <= ? AND head = ?";
                tx.change(sql, params![id, seen, head]).map(drop)
            })
            .await?;
        }
        Some(())
    }
}
