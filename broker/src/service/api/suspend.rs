//! Suspends users of the caller's app, and lists them. Every node refuses their tokens once it has heard of it.

use stentor_engine::{
    command,
    meta::{is_in_force, suspended_key},
    rows::Row,
    rules::LEVEL_5,
};
use stentor_proto::{
    ids::{AppId, UserId},
    reason::Reason,
    v1::{
        ListSuspensionsRequest, ListSuspensionsResponse, Refusal, SuspendUserRequest, SuspendUserResponse, Suspension,
    },
};
use stentor_transport::{for_app::OPERATOR_APP, token::Claims};
use tonic::metadata::MetadataMap;

use super::{Api, meta};
use crate::node::Node;

/// 100 years.
pub(super) const MAX_FOR_MS: u64 = 100 * 366 * 24 * 3_600 * 1_000;
const PAGE: u32 = 100;

/// Suspends a user, or lifts the suspension.
pub(super) async fn set(
    api: &Api,
    metadata: &MetadataMap,
    admin: &Claims,
    request: SuspendUserRequest,
) -> Result<SuspendUserResponse, Refusal> {
    api.handlers().check_level(LEVEL_5)?;
    let (user, for_ms) = (UserId::from_field("user", &request.user)?, request.for_ms);
    if request.lift {
        if for_ms > 0 {
            return Err(Reason::Malformed.with("`lift` and `forMs` cannot be combined"));
        }
        meta::write(&api.node, command::lift_suspension(&admin.app, &user)).await?;
        return Ok(SuspendUserResponse::default());
    }
    if for_ms > MAX_FOR_MS {
        return Err(Reason::BadTime.invalid("forMs", for_ms, format!("at most {MAX_FOR_MS} (100 years)")));
    }
    // The operator is no user of the app that the call acts on.
    let is_own_app = admin.app.as_str() == OPERATOR_APP || !api.is_operator(metadata);
    if user == admin.user && is_own_app {
        return Err(Reason::Malformed.with("`user` cannot be the caller: this token could not lift the suspension"));
    }
    let since_ms = api.node.wall_ms();
    let suspension =
        Suspension { user: request.user, since_ms, until_ms: if for_ms > 0 { since_ms + for_ms } else { 0 } };
    meta::write(&api.node, command::suspend(&admin.app, suspension.clone())).await?;
    Ok(SuspendUserResponse { suspension: Some(suspension) })
}

/// A page of the suspensions that are in force. This broker leads the meta shard.
pub(super) async fn list(
    node: &Node,
    app: &AppId,
    request: ListSuspensionsRequest,
) -> Result<ListSuspensionsResponse, Refusal> {
    if !request.user.is_empty() {
        UserId::check_field("user", request.user.as_bytes())?;
    }
    let Some(Row::Suspended(row)) = meta::read(node, suspended_key(app.as_str())).await? else {
        return Ok(ListSuspensionsResponse::default());
    };
    let (limit, now_ms) = (if request.limit == 0 { PAGE } else { request.limit.min(PAGE) }, node.wall_ms());
    let is_wanted = |it: &Suspension| it.user > request.after && (request.user.is_empty() || it.user == request.user);
    let mut wanted = row.suspensions.into_iter().filter(|it| is_wanted(it) && is_in_force(it, now_ms));
    let suspensions: Vec<_> = wanted.by_ref().take(limit as usize).collect();
    let next = wanted.next().and(suspensions.last()).map(|last| last.user.clone()).unwrap_or_default();
    Ok(ListSuspensionsResponse { suspensions, next })
}

/// Removes the suspension of an erased user. Without one nothing is proposed, so that the name enters no log.
pub(super) async fn forget(node: &Node, app: &AppId, user: &UserId) -> Result<(), Refusal> {
    let view = node.meta.view().ok_or_else(|| Reason::Unavailable.refusal())?;
    // At the time 0, a suspension that has ended is found too.
    if view.suspension(app.as_str(), user.as_str(), 0).is_none() {
        return Ok(());
    }
    meta::write(node, command::lift_suspension(app, user)).await
}
