//! Applies the engine's screen to what a reader gets, and the policy `list_subscribers` to queries.

use stentor_engine::{
    access::{View, screen::Screen, sight},
    key::Entity,
    rows::Row,
};
use stentor_proto::{ids::StampMs, v1::Role};

use super::reader::NotRead;
use crate::replica::shard::HostedShard;

/// What a read depends on besides the shard's rows.
#[derive(Clone, Copy)]
pub(crate) struct Circumstances {
    /// The wall clock.
    pub(crate) now: StampMs,
    /// The policy of the reader's app.
    pub(crate) list_subscribers: Role,
}

/// The screen of a reader who has not asked for erasures.
pub(super) async fn of<'a>(
    hosted: &HostedShard,
    (entity, view): (&Entity, &View),
    user: &'a str,
    Circumstances { now, list_subscribers }: Circumstances,
) -> Result<Screen<'a>, NotRead> {
    let access = if view.is_ruled() { hosted.reader.row(&entity.access()).await? } else { None };
    let access = if let Some(Row::Access(access)) = access { Some(access) } else { None };
    Ok(Screen { user, sight: view.full_sight(access.as_ref(), now), list_subscribers, with_erasures: false })
}

/// Refuses a query that would name the participants of a channel to a caller from whom they are concealed.
pub(super) fn check_listing(is_concealed: bool) -> Result<(), NotRead> {
    if is_concealed { Err(sight::concealed().into()) } else { Ok(()) }
}
