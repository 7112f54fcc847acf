//! Revokes tokens before they expire. An app's admin cannot revoke another app's tokens.

use std::time::Duration;

use stentor_engine::command;
use stentor_proto::{
    Bytes,
    ids::{DeviceId, META_SHARD, UserId},
    internal::Revoke,
    reason::Reason,
    v1::{Refusal, RevokeRequest, RevokeResponse},
};
use stentor_transport::token::Claims;

use crate::node::{Node, router};

/// How long tokens of a user or a device stay revoked: the tokens of an app must not be good for longer.
const KEPT: Duration = Duration::from_secs(31 * 24 * 3_600);

/// Refuses what the caller asks for, and tells until when.
pub(super) async fn revoke(node: &Node, admin: &Claims, asked: RevokeRequest) -> Result<RevokeResponse, Refusal> {
    let revoke = checked(node, admin, &asked)?;
    let (until_ms, made) = (revoke.until_ms, command::revoke(revoke));
    command::validate(&made)?;
    if command::since(&made) > node.levels.active() {
        return Err(Reason::NotBuilt.with("not before all brokers are upgraded"));
    }
    router::propose(node, META_SHARD, command::encode(&made)).await?.into_result().map(|_| RevokeResponse { until_ms })
}

fn checked(node: &Node, admin: &Claims, asked: &RevokeRequest) -> Result<Revoke, Refusal> {
    let (app, now_ms) = (Bytes::copy_from_slice(admin.app.as_str().as_bytes()), node.wall_ms());
    let of_user = !asked.user.is_empty() || !asked.device.is_empty();
    if of_user != asked.token.is_empty() {
        return Err(Reason::Malformed.with("expected either `token`, or `user` with or without `device`"));
    }
    if of_user {
        UserId::check_field("user", asked.user.as_bytes())?;
        if !asked.device.is_empty() {
            DeviceId::check_field("device", asked.device.as_bytes())?;
        }
        let (user, device) = (asked.user.clone().into(), asked.device.clone().into());
        let until_ms = now_ms + KEPT.as_millis() as u64;
        return Ok(Revoke { app, user, device, issued_ms: now_ms, until_ms, ..Revoke::default() });
    }
    let view = node.meta.view().ok_or_else(|| Reason::Unavailable.refusal())?;
    let unknown = |_| Reason::Malformed.with("`token` is not signed by a key of the app");
    let owner = view.keys.owner(&asked.token, now_ms / 1_000).map_err(unknown)?;
    if owner.app != admin.app {
        return Err(Reason::WrongApp.with("only an admin of the app itself may revoke its tokens"));
    }
    let token = Bytes::copy_from_slice(owner.token_digest());
    Ok(Revoke { app, token, until_ms: owner.expires_s.saturating_mul(1_000), ..Revoke::default() })
}
