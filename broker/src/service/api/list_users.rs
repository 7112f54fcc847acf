//! Lists an app's users, shard after shard. The cursor is `SHARD/USER`, so a page continues behind a user who is gone.

use std::time::Duration;

use stentor_api::Cluster;
use stentor_engine::{limits, rules::LEVEL_5};
use stentor_proto::{
    Message,
    ids::{META_SHARD, ShardId},
    internal::{lookup::What, lookup_done},
    reason::Reason,
    v1::{ListUsersRequest, ListUsersResponse, Refusal},
};
use stentor_transport::token::Claims;
use tokio::time::Instant;

use super::{Api, inspect::question};

/// A call begins no further query after this time.
const WORK: Duration = Duration::from_secs(1);
/// No user id is longer.
const MAX_PREFIX_BYTES: usize = 128;

/// A page of the app's users.
pub(super) async fn page(api: &Api, admin: &Claims, request: ListUsersRequest) -> Result<ListUsersResponse, Refusal> {
    api.handlers().check_level(LEVEL_5)?;
    Reason::Malformed.at_most("prefix", request.prefix.len(), MAX_PREFIX_BYTES, "bytes")?;
    let view = api.node.meta.view().ok_or_else(|| Reason::Unavailable.refusal())?;
    let behind = |done: ShardId| view.slots.shards().map(|(shard, _)| shard).filter(|&shard| shard > done).min();
    let is_valid = |(shard, user): &(ShardId, String)| match user.as_str() {
        "" => *shard != META_SHARD && view.slots.shard(*shard).is_some(),
        user => view.slots.shard_of_id(admin.app.as_str(), user) == Some(*shard),
    };
    let first = match request.after.as_str() {
        "" => behind(META_SHARD).map(|shard| (shard, String::new())),
        after => parse(after).filter(is_valid),
    };
    let (mut shard, mut after) =
        first.ok_or_else(|| Reason::Malformed.with("`after` is not the `next` of an earlier call"))?;
    let limit = if request.limit == 0 { limits::LIST_PAGE } else { request.limit.min(limits::LIST_PAGE) };
    let (deadline, mut page) = (Instant::now() + WORK, ListUsersResponse::default());
    loop {
        let query = ListUsersRequest { prefix: request.prefix.clone(), after, limit: limit - page.users.len() as u32 };
        let lookup_done::Result::Users(found) = api.lookup(question(admin, shard, What::Users(query))).await? else {
            return Err(Reason::Internal.refusal());
        };
        for mut listed in found.users {
            listed.suspension = view.suspension(admin.app.as_str(), &listed.user, api.node.wall_ms()).cloned();
            page.users.push(listed);
        }
        after = found.next;
        if after.is_empty() {
            let Some(next) = behind(shard) else { return Ok(page) };
            shard = next;
        }
        if page.users.len() >= limit as usize || page.encoded_len() >= limits::PAGE_BYTES || Instant::now() >= deadline
        {
            return Ok(ListUsersResponse { next: format!("{}/{after}", shard.0), ..page });
        }
    }
}

fn parse(cursor: &str) -> Option<(ShardId, String)> {
    let (shard, user) = cursor.split_once('/')?;
    Some((ShardId(shard.parse().ok()?), user.to_owned()))
}
