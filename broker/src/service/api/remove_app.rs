//! Removes an app. Passes over all shards remove its conversations and users, and a pass that finds none removes its keys.
//! The keys go last, so that the app's admin can continue an interrupted removal. The operator does not need them, and
//! withdraws them first, which stops the app's writers. The feed goes just before the keys, so that its consumers lose
//! nothing if a removal stops and the app is kept.

use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt, future::try_join_all, stream};
use stentor_engine::{apply::APP_REMOVAL, command, effect::Outcome};
use stentor_proto::{
    Bytes, Message,
    ids::{AppId, META_SHARD, ShardId},
    internal::{AppData, AppRemovalPlace, Command, Lookup, lookup, lookup_done},
    reason::Reason,
    text::quoted,
    v1::{Refusal, RemoveAppRequest, RemoveAppResponse},
};
use stentor_transport::token::Claims;
use tokio::time::Instant;

use super::Api;
use crate::node::{Node, router};

/// A call begins no further page after this time.
const WORK: Duration = Duration::from_secs(1);
/// Commands that wait for a commit together.
const MAX_IN_FLIGHT: usize = 64;

/// Continues a pass for a while.
pub(super) async fn run(
    api: &Api,
    admin: &Claims,
    is_operator: bool,
    request: RemoveAppRequest,
) -> Result<RemoveAppResponse, Refusal> {
    api.handlers().check_level(APP_REMOVAL)?;
    let app = if is_operator { AppId::from_field("app", &request.app)? } else { admin.app.clone() };
    let admin = &Claims { app, ..admin.clone() };
    let node = &api.node;
    let shards = check(node, admin, &request.app)?;
    let place = match request.after.is_empty() {
        true => shards.first().map(|&shard| AppRemovalPlace { shard, ..AppRemovalPlace::default() }),
        false => AppRemovalPlace::decode(request.after).ok().filter(|place| shards.contains(&place.shard)),
    };
    let mut place = place.ok_or_else(|| Reason::Malformed.with("`after` is not the `next` of an earlier call"))?;
    // Gateways accept writes until they hear of it, so this pass cannot be the last one.
    place.found |= is_operator && withdraw_keys(node, &admin.app).await?;
    let (deadline, mut response) = (Instant::now() + WORK, RemoveAppResponse::default());
    loop {
        let data = remove_page(node, admin, &place).await?;
        response.conversations += data.conversations;
        response.users += data.users;
        place.found |= !data.commands.is_empty();
        place.after = data.next;
        if place.after.is_empty() {
            let Some(&next) = shards.iter().find(|&&shard| shard > place.shard) else { break };
            place.shard = next;
        }
        if Instant::now() >= deadline {
            return Ok(RemoveAppResponse { next: place.encode_to_vec().into(), ..response });
        }
    }
    // The caller keeps `after`, which may be stale. Data without keys would belong to whoever creates the app again.
    place.found = place.found || has_data(node, admin, &shards).await?;
    if !place.found {
        let removals: Vec<_> = shards.iter().map(|&shard| remove_feed(node, admin, shard)).collect();
        try_join_all(removals).await?;
        propose(node, META_SHARD, command::encode(&command::remove_app(&admin.app))).await?;
    }
    Ok(RemoveAppResponse { removed: !place.found, ..response })
}

/// Checks that the caller may remove `app`, and returns the data shards in ascending order.
fn check(node: &Node, admin: &Claims, app: &str) -> Result<Vec<u32>, Refusal> {
    if app != admin.app.as_str() {
        return Err(Reason::WrongApp.with(format!("`app` is {}; expected the caller's app", quoted(app))));
    }
    if node.config.apps.iter().any(|configured| configured.app == app) {
        return Err(
            Reason::PermissionDenied.with("the brokers' configuration names this app; take it out of `[[apps]]` first")
        );
    }
    let view = node.meta.view().ok_or_else(|| Reason::Unavailable.refusal())?;
    if view.apps.iter().all(|known| known.app == app) {
        return Err(Reason::PermissionDenied.with("this is the only app; without it, the cluster would have no admin"));
    }
    let mut shards: Vec<u32> = view.slots.shards().map(|(shard, _)| shard.0).filter(|&n| n != META_SHARD.0).collect();
    shards.sort_unstable();
    Ok(shards)
}

/// Takes all keys from an app, which ends its connections. False if it has none.
async fn withdraw_keys(node: &Node, app: &AppId) -> Result<bool, Refusal> {
    let view = node.meta.view().ok_or_else(|| Reason::Unavailable.refusal())?;
    let has_keys = view.apps.iter().any(|known| known.app == app.as_str() && !known.keys.is_empty());
    if has_keys {
        propose(node, META_SHARD, command::encode(&command::put_app(app, Vec::new()))).await?;
    }
    Ok(has_keys)
}

/// Whether the app has rows other than those of its feed.
async fn has_data(node: &Node, admin: &Claims, shards: &[u32]) -> Result<bool, Refusal> {
    let probe = |shard| async move {
        let mut place = AppRemovalPlace { shard, ..AppRemovalPlace::default() };
        loop {
            let page = read_page(node, admin, &place).await?;
            if !page.commands.is_empty() || page.next.is_empty() {
                return Ok::<bool, Refusal>(!page.commands.is_empty());
            }
            place.after = page.next;
        }
    };
    let found = try_join_all(shards.iter().copied().map(probe).collect::<Vec<_>>()).await?;
    Ok(found.contains(&true))
}

async fn read_page(node: &Node, admin: &Claims, place: &AppRemovalPlace) -> Result<AppData, Refusal> {
    let (app, user) = (admin.app.as_str().into(), admin.user.as_str().into());
    let what = Some(lookup::What::AppData(place.clone()));
    let lookup = Lookup { shard: place.shard, app, user, what, ..Lookup::default() };
    let lookup_done::Result::AppData(data) = router::lookup(node, lookup).await? else {
        return Err(Reason::Internal.refusal());
    };
    Ok(data)
}

async fn remove_page(node: &Node, admin: &Claims, place: &AppRemovalPlace) -> Result<AppData, Refusal> {
    let data = read_page(node, admin, place).await?;
    let proposals = stream::iter(data.commands.clone()).map(|command| propose(node, ShardId(place.shard), command));
    proposals.buffer_unordered(MAX_IN_FLIGHT).try_collect::<()>().await?;
    Ok(data)
}

async fn remove_feed(node: &Node, admin: &Claims, shard: u32) -> Result<(), Refusal> {
    let mut place = AppRemovalPlace { shard, ..AppRemovalPlace::default() };
    loop {
        let page = read_page(node, admin, &place).await?;
        if !page.feed_command.is_empty() {
            propose(node, ShardId(shard), page.feed_command).await?;
        }
        if page.next.is_empty() {
            return Ok(());
        }
        place.after = page.next;
    }
}

async fn propose(node: &Node, shard: ShardId, command: Bytes) -> Result<(), Refusal> {
    let outcome = router::propose(node, shard, command.clone()).await?;
    let id = || quoted(Command::decode(command).unwrap_or_default().target);
    match outcome {
        Outcome::Refused { reason: reason @ Reason::LegalHold, .. } => {
            Err(reason.with(format!("the conversation {} is under a legal hold", id())))
        }
        Outcome::Refused { reason: reason @ Reason::WrongVersion, .. } => {
            Err(reason.with(format!("the conversation {} is being restored; finish the restore first", id())))
        }
        other => other.refusal().map_or(Ok(()), Err),
    }
}
