//! Suspends users of the caller's app, and lists them. Every node refuses their tokens once it has heard of it.

use stentor_engine::{
    command,
    meta::{access, is_in_force, suspended_key},
    rows::Row,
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
use crate::node::{Node, user_access};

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
    let (found, is_cut) = match meta::read(node, suspended_key(app.as_str())).await? {
        Some(Row::Suspended(row)) => (row.suspensions, false),
        _ if request.user.is_empty() => {
            let [prefix, after] = ["", &request.after].map(|user| access::of_suspension(app.as_str(), user));
            let page = user_access::page_under(node, &prefix, &after).await?;
            (page.suspensions.into_iter().map(|(_, suspension)| suspension).collect(), !page.next.is_empty())
        }
        _ => (
            Vec::from_iter(
                user_access::row(node, &access::of_suspension(app.as_str(), &request.user)).await?.suspension,
            ),
            false,
        ),
    };
    let cut_after = found.last().filter(|_| is_cut).map(|last| last.user.clone());
    let (limit, now_ms) = (if request.limit == 0 { PAGE } else { request.limit.min(PAGE) }, node.wall_ms());
    let is_wanted = |it: &Suspension| it.user > request.after && (request.user.is_empty() || it.user == request.user);
    let mut wanted = found.into_iter().filter(|it| is_wanted(it) && is_in_force(it, now_ms));
    let suspensions: Vec<_> = wanted.by_ref().take(limit as usize).collect();
    let next = wanted.next().and(suspensions.last()).map(|last| last.user.clone()).or(cut_after).unwrap_or_default();
    Ok(ListSuspensionsResponse { suspensions, next })
}

/// Removes the suspension of an erased user. Without one nothing is proposed, so that the name enters no log.
pub(super) async fn forget(node: &Node, app: &AppId, user: &UserId) -> Result<(), Refusal> {
    // At the time 0, a suspension that has ended is found too.
    if user_access::suspension(node, app.as_str(), user.as_str(), 0).await?.is_none() {
        return Ok(());
    }
    meta::write(node, command::lift_suspension(app, user)).await
}
