//! Lists an app's users, in the order of their slots. The cursor is `SHARD/USER`, so a page continues behind a user who is
//! gone, and in the child if the shard was split.

use std::time::Duration;

use stentor_api::Cluster;
use stentor_engine::slots::{self, is_wrong_shard};
use stentor_flow::limits;
use stentor_proto::{
    Message,
    ids::{ShardId, Slot},
    internal::{Lookup, lookup::What, lookup_done},
    reason::Reason,
    v1::{ListUsersRequest, ListUsersResponse, Refusal},
};
use stentor_transport::token::Claims;
use tokio::time::Instant;

use super::{Api, inspect::question};
use crate::node::{meta_view::MetaView, redirect};

/// A call begins no further query after this time.
const WORK: Duration = Duration::from_secs(1);
/// No user id is longer.
const MAX_PREFIX_BYTES: usize = 128;

/// A page of the app's users.
pub(super) async fn page(api: &Api, admin: &Claims, request: ListUsersRequest) -> Result<ListUsersResponse, Refusal> {
    Reason::Malformed.at_most("prefix", request.prefix.len(), MAX_PREFIX_BYTES, "bytes")?;
    let cursor = parse(&request.after);
    let mut view = redirect::view_with(&api.node, cursor.as_ref().map_or(ShardId(0), |(shard, _)| *shard)).await?;
    let first = match request.after.as_str() {
        "" => view.slots.shard_of(Slot(0)).map(|shard| (shard, String::new())),
        _ => cursor.and_then(|(shard, user)| Some((locate(&view, admin, shard, &user)?, user))),
    };
    let (mut shard, mut after) =
        first.ok_or_else(|| Reason::Malformed.with("`after` is not the `next` of an earlier call"))?;
    let limit = if request.limit == 0 { limits::LIST_PAGE } else { request.limit.min(limits::LIST_PAGE) };
    let (deadline, mut page) = (Instant::now() + WORK, ListUsersResponse::default());
    loop {
        let (prefix, slots) = (request.prefix.clone(), view.slots.slots_of(shard).ok_or(Reason::Unavailable)?);
        let query = ListUsersRequest { prefix, after: after.clone(), limit: limit - page.users.len() as u32 };
        let lookup = Lookup { slots: slots::stated(&slots), ..question(admin, shard, What::Users(query)) };
        let found = match api.lookup(lookup).await {
            Ok(lookup_done::Result::Users(found)) => found,
            Ok(_) => return Err(Reason::Internal.refusal()),
            Err(refusal) if is_wrong_shard(&refusal) => {
                view = api.node.meta.view().ok_or(Reason::Unavailable)?;
                shard = locate(&view, admin, shard, &after).ok_or(Reason::Unavailable)?;
                continue;
            }
            Err(refusal) => return Err(refusal),
        };
        for mut listed in found.users {
            listed.suspension =
                crate::node::user_access::suspension(&api.node, admin.app.as_str(), &listed.user, api.node.wall_ms())
                    .await?;
            page.users.push(listed);
        }
        after = found.next;
        if after.is_empty() {
            let Some(next) = view.slots.shard_of(Slot(slots.end)) else { return Ok(page) };
            shard = next;
        }
        if page.users.len() >= limit as usize || page.encoded_len() >= limits::PAGE_BYTES || Instant::now() >= deadline
        {
            return Ok(ListUsersResponse { next: format!("{}/{after}", shard.0), ..page });
        }
    }
}

/// The shard in which a cursor continues; `None` if no page ends with it.
fn locate(view: &MetaView, admin: &Claims, shard: ShardId, user: &str) -> Option<ShardId> {
    match user {
        "" => view.slots.slots_of(shard).map(|_| shard),
        user => view.slots.follow(shard, Slot::of(admin.app.as_str(), user)),
    }
}

fn parse(cursor: &str) -> Option<(ShardId, String)> {
    let (shard, user) = cursor.split_once('/')?;
    Some((ShardId(shard.parse().ok()?), user.to_owned()))
}
