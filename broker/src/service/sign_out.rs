//! Commits the sign-outs that this broker or a gateway has accepted.

use stentor_engine::command;
use stentor_proto::{
    ids::{META_SHARD, SIGNED_OUT},
    internal::Revoke,
    reason::Reason,
    v1::Refusal,
};

use crate::node::{Node, router};

/// Refuses every other revocation: a gateway has no right to make those.
pub(super) async fn record(node: &Node, sign_out: Revoke) -> Result<(), Refusal> {
    if !sign_out.user.starts_with(SIGNED_OUT.as_bytes()) || sign_out.token.is_empty() {
        return Err(Reason::Malformed.with("the revocation is not a sign-out"));
    }
    let made = command::revoke(sign_out);
    command::validate(&made)?;
    if command::since(&made) > node.levels.active() {
        return Err(Reason::NotBuilt.with("not before all brokers are upgraded"));
    }
    router::propose(node, META_SHARD, command::encode(&made)).await?.into_result().map(drop)
}
