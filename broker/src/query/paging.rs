//! Pagination over rows whose keys end with an id. A page has at most `limits::LIST_PAGE` rows.

use stentor_engine::{
    key::{Entity, Kind, Parts, RowKey},
    rows::Row,
};
use stentor_flow::limits;
use stentor_proto::reason::Reason;

use super::reader::NotRead;
use crate::replica::shard::HostedShard;

/// Entries of a page for which this many were asked; 0: as many as there may be.
pub(crate) fn limit(asked: u32) -> usize {
    let most = limits::LIST_PAGE;
    if asked == 0 { most as usize } else { asked.min(most) as usize }
}

/// The id that a row's key ends with.
pub(crate) fn sub(key: &RowKey) -> Result<String, NotRead> {
    let parts = Parts::of(key.as_bytes()).ok_or(Reason::Internal)?;
    Ok(String::from_utf8_lossy(parts.sub).into_owned())
}

/// Rows of a kind with their ids, behind the id `after` if that is not empty; and the id behind which the next page begins.
pub(crate) async fn page(
    hosted: &HostedShard,
    (entity, kind): (&Entity, Kind),
    after: &str,
    asked: u32,
) -> Result<(Vec<(String, Row)>, String), NotRead> {
    let after = (!after.is_empty()).then(|| entity.key(kind, &[after.as_bytes()]));
    let rows = hosted.reader.scan(entity.key(kind, &[]).as_bytes(), after.as_ref(), limit(asked)).await?;
    let is_full = rows.len() == limit(asked);
    let rows = rows.into_iter().map(|(key, row)| Ok((sub(&key)?, row))).collect::<Result<Vec<_>, NotRead>>()?;
    let next = rows.last().filter(|_| is_full).map(|(id, _)| id.clone()).unwrap_or_default();
    Ok((rows, next))
}
