//! Reads revocations and suspensions from this broker's copy of the meta shard. No leader is needed.

use std::time::Duration;

use stentor_engine::{
    key::RowKey,
    meta::{access, is_in_force},
    rows::Row,
};
use stentor_proto::{
    Bytes, Message,
    ids::META_SHARD,
    internal::{Revoke, UserAccessRow},
    reason::Reason,
    v1::{Refusal, Suspension},
};
use tokio::time::timeout;

use super::Node;
use crate::base::text;

/// How long a read waits for a change that its caller has already seen.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);
const PAGE_ROWS: usize = 1_000;
const PAGE_BYTES: usize = 1024 * 1024;

/// The contents of consecutive rows.
#[derive(Default)]
pub(crate) struct AccessPage {
    pub(crate) revoked: Vec<Revoke>,
    /// Each with its app.
    pub(crate) suspensions: Vec<(String, Suspension)>,
    pub(crate) keys: Vec<Bytes>,
    /// The `after` of the next page; empty at the end.
    pub(crate) next: Bytes,
}

/// The row of each key, with the change `min_head` and all earlier ones. An absent row is empty.
pub(crate) async fn rows(node: &Node, keys: &[Bytes], min_head: u64) -> Result<Vec<UserAccessRow>, Refusal> {
    Reason::Malformed.at_most("keys", keys.len(), stentor_api::access::MAX_KEYS, "entries")?;
    let mut journal = node.services.access.watch();
    let is_current = timeout(CATCH_UP_TIMEOUT, journal.wait_for(|journal| journal.head >= min_head)).await.is_ok();
    let meta = node.replicas.get(META_SHARD).filter(|_| is_current).ok_or(Reason::Unavailable)?;
    let keys: Vec<RowKey> = keys.iter().map(|key| access::row_key(key)).collect();
    let rows = meta.reader.rows(keys).await.map_err(|_| Reason::Unavailable)?;
    let content = |row| if let Some(Row::UserAccess(row)) = row { *row } else { UserAccessRow::default() };
    Ok(rows.into_iter().map(content).collect())
}

pub(crate) async fn row(node: &Node, key: &[u8]) -> Result<UserAccessRow, Refusal> {
    Ok(rows(node, &[Bytes::copy_from_slice(key)], 0).await?.pop().unwrap_or_default())
}

/// A user's suspension, if one is in force at `now_ms`.
pub(crate) async fn suspension(node: &Node, app: &str, user: &str, now_ms: u64) -> Result<Option<Suspension>, Refusal> {
    let listed = node.meta.view().ok_or(Reason::Unavailable)?.suspension(app, user, now_ms).cloned();
    let stored = row(node, &access::of_suspension(app, user)).await?.suspension;
    Ok(listed.or(stored.filter(|it| is_in_force(it, now_ms))))
}

/// Rows of the meta shard under a prefix.
pub(crate) async fn scan(
    node: &Node,
    prefix: &RowKey,
    after: Option<&RowKey>,
    limit: usize,
) -> Result<Vec<(RowKey, Row)>, Refusal> {
    let meta = node.replicas.get(META_SHARD).ok_or(Reason::Unavailable)?;
    let after = after.filter(|after| after.as_bytes().starts_with(prefix.as_bytes()));
    meta.reader.scan(prefix.as_bytes(), after, limit).await.map_err(|_| Reason::Unavailable.refusal())
}

/// The next rows of one app or of all, in the order of their keys.
pub(crate) async fn page(node: &Node, app: Option<&str>, after: &[u8]) -> Result<AccessPage, Refusal> {
    page_under(node, &app.map(access::of_app).unwrap_or_default(), after).await
}

/// The next rows whose keys have this prefix.
pub(crate) async fn page_under(node: &Node, prefix: &[u8], after: &[u8]) -> Result<AccessPage, Refusal> {
    let view = node.meta.view().ok_or(Reason::Unavailable)?;
    let (mut page, mut bytes) = (AccessPage::default(), 0);
    for (key, row) in scan(node, &access::row_key(prefix), Some(&access::row_key(after)), PAGE_ROWS).await? {
        let (key, Row::UserAccess(row)) = (key.name().sub, row) else { continue };
        bytes += row.encoded_len();
        // A removed app's rows are about to go, so neither a backup nor a restore may count on them.
        let app = text(access::app_of(&key));
        if !view.access.removed.iter().any(|removed| removed.app == app && row.change <= removed.upto_change) {
            page.revoked.extend(row.revoked);
            page.suspensions.extend(row.suspension.map(|it| (app, it)));
        }
        page.keys.push(key.clone());
        if bytes >= PAGE_BYTES || page.keys.len() == PAGE_ROWS {
            return Ok(AccessPage { next: key, ..page });
        }
    }
    Ok(page)
}
