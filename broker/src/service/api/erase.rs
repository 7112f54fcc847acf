//! Erases a user: tokens first, then conversations by shard, then the user's rows. It reports only what was applied.

use std::time::Duration;

use stentor_engine::{command, effect::Outcome};
use stentor_proto::{
    Message,
    ids::{AppId, META_SHARD, ShardId, UserId},
    internal::{ErasurePlace, Lookup, UserData, UserStatus, erasure_place::Stage, lookup, lookup_done},
    reason::Reason,
    v1::{EraseUserRequest, EraseUserResponse, Refusal},
};
use stentor_transport::token::Claims;
use tokio::time::Instant;

use super::{ledgers, revoke, suspend};
use crate::node::{Node, router};

/// One call begins no further step after this time.
const WORK: Duration = Duration::from_secs(1);

/// Passes over all shards. Commands that were under way when the tokens were revoked can arrive behind a pass, so one that
/// finds data is followed by another.
const PASSES: u32 = 4;

/// Goes on with an erasure for a while.
pub(super) async fn user(node: &Node, admin: &Claims, asked: EraseUserRequest) -> Result<EraseUserResponse, Refusal> {
    let user = UserId::from_field("user", &asked.user)?;
    if user == admin.user {
        return Err(Reason::Malformed.with("`user` cannot be the caller: the erasure would revoke this token"));
    }
    let erasure = Erasure { node, app: admin.app.as_str(), user: user.as_str() };
    let mut place = if asked.after.is_empty() {
        revoke::erased(node, admin, &user).await?;
        erasure.behind(META_SHARD)?
    } else {
        let place = ErasurePlace::decode(asked.after).ok().filter(|place| erasure.is_place(place));
        place.ok_or_else(|| Reason::Malformed.with("`after` is not the `next` of an earlier call"))?
    };
    let (deadline, mut report) = (Instant::now() + WORK, EraseUserResponse::default());
    while let Some(next) = erasure.step(place, &mut report).await? {
        if Instant::now() >= deadline {
            report.next = next.encode_to_vec().into();
            break;
        }
        place = next;
    }
    if report.next.is_empty() && !Box::pin(ledgers::forget(node, &admin.app, &user, Instant::now() + WORK)).await? {
        // The next call repeats the last stage, and comes here again.
        report.next = erasure.behind(ShardId(u32::MAX))?.encode_to_vec().into();
    }
    if report.next.is_empty() {
        erasure.clear_status();
        node.gossip.profile_changed(admin.app.as_str(), user.as_str());
        suspend::forget(node, &admin.app, &user).await?;
    }
    Ok(report)
}

struct Erasure<'a> {
    node: &'a Node,
    app: &'a str,
    user: &'a str,
}

impl Erasure<'_> {
    /// Whether an erasure can get there.
    fn is_place(&self, place: &ErasurePlace) -> bool {
        let (Some(view), shard) = (self.node.meta.view(), ShardId(place.shard)) else { return false };
        let is_there = |id: &str| view.slots.shard_of_id(self.app, id) == Some(shard);
        match place.stage() {
            Stage::Search => shard != META_SHARD && view.slots.shard(shard).is_some(),
            Stage::Events | Stage::Rows => is_there(&place.conversation),
            Stage::User => is_there(self.user),
        }
    }

    /// Where it goes on when the conversations of this shard are done.
    fn behind(&self, done: ShardId) -> Result<ErasurePlace, Refusal> {
        let view = self.node.meta.view().ok_or_else(|| Reason::Unavailable.refusal())?;
        let next = view.slots.shards().map(|(shard, _)| shard).filter(|&shard| shard > done).min();
        let stage = if next.is_some() { Stage::Search } else { Stage::User };
        let shard =
            next.or(view.slots.shard_of_id(self.app, self.user)).ok_or_else(|| Reason::Unavailable.refusal())?;
        Ok(ErasurePlace { shard: shard.0, stage: stage.into(), ..ErasurePlace::default() })
    }

    /// Replaces the status that nodes remember of the user with an empty one.
    fn clear_status(&self) {
        if let Some(known) = self.node.gossip.see(self.app, self.user).and_then(|seen| seen.status) {
            let empty = UserStatus { version: known.version.saturating_add(1), ..UserStatus::default() };
            self.node.gossip.set(self.app, self.user, &empty);
        }
    }

    /// Lifts another user's block of this one, so that it does not hit the next user of the id. `blocker` may be empty.
    async fn lift_block(&self, blocker: &str) -> Result<(), Refusal> {
        let (Ok(app), Ok(blocker), Ok(user)) = (AppId::new(self.app), UserId::new(blocker), UserId::new(self.user))
        else {
            return Ok(());
        };
        let shard = self.node.meta.view().and_then(|view| view.slots.shard_of_id(self.app, blocker.as_str()));
        let lift = command::encode(&command::block(&app, &blocker, &user, true));
        router::propose(self.node, shard.ok_or(Reason::Unavailable)?, lift).await?.into_result().map(drop)
    }

    /// Removes what is found at one place; the next place.
    async fn step(&self, place: ErasurePlace, report: &mut EraseUserResponse) -> Result<Option<ErasurePlace>, Refusal> {
        let (shard, stage, pass, mut has_found) = (ShardId(place.shard), place.stage(), place.pass, place.found);
        let (app, user, what) = (self.app.into(), self.user.into(), Some(lookup::What::UserData(place)));
        let asked = Lookup { shard: shard.0, app, user, what, ..Lookup::default() };
        let lookup_done::Result::UserData(user_data) = router::lookup(self.node, asked).await? else {
            return Err(Reason::Internal.refusal());
        };
        let UserData { command, found, mut next, blocker } = *user_data;
        // First, since the conversation is not found again afterwards.
        self.lift_block(&blocker).await?;
        let outcome =
            if command.is_empty() { Outcome::Done } else { router::propose(self.node, shard, command).await? };
        match (outcome, &mut next) {
            (Outcome::Done, _) => {
                let found = found.unwrap_or_default();
                has_found |= found != EraseUserResponse::default();
                report.add(found);
            }
            // Below level 5.
            (Outcome::Refused { reason: Reason::LegalHold, .. }, Some(next)) => {
                report.held.extend((pass == 0).then(|| next.conversation.clone()));
                next.set_stage(Stage::Search);
            }
            (Outcome::Refused { reason: Reason::UnknownConversation, .. }, Some(next)) => next.set_stage(Stage::Search),
            (other, _) => return Err(other.refusal().unwrap_or_else(|| Reason::Internal.refusal())),
        }
        let next = match next {
            Some(next) => next,
            None if stage != Stage::User => self.behind(shard)?,
            None if has_found && pass < PASSES - 1 => {
                return Ok(Some(ErasurePlace { pass: pass + 1, ..self.behind(META_SHARD)? }));
            }
            None => return Ok(None),
        };
        Ok(Some(ErasurePlace { pass, found: has_found, ..next }))
    }
}
