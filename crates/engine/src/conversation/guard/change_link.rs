//! Creates and revokes join links. The proposer generates the token and passes only its hash, so that reading the log
//! or the rows does not let anyone join.

use bytes::Bytes;
use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId},
    internal::{ChangeLink, Command, LinkRow, LinksRow, command::Op},
    reason::Reason,
    v1::{AccessChange, Refusal, Relation},
};

use super::{Change, LINK_NAME_BYTES, told};
use crate::{
    apply::{FIRST_RESULTS, Txn},
    command,
    conversation::{default_role, prefetch_actor},
    dedup::client_id as keys,
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, check_actor, check_client_key},
    rights,
    rows::Rows,
    rules::{LEVEL_5, Rules},
    state,
};

/// Bytes of a token's hash. This and the next are frozen: another value needs a new apply level.
pub(super) const HASH_BYTES: usize = 32;
/// Links of a conversation: all stand in one row.
const LINKS: usize = 100;

/// Makes a link, or revokes one. It is `Done` where there is none to revoke.
pub fn change_link(app: &AppId, conversation: &ConversationId, change: ChangeLink) -> Command {
    command::of(app, conversation.as_str(), Op::ChangeLink(change))
}

impl Operation for ChangeLink {
    const SCOPE: Scope = Scope::Conversation;

    fn since(&self) -> ApplyLevel {
        if self.salt.is_none() { rights::SINCE } else { FIRST_RESULTS }
    }

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Refusal> {
        check_actor(self.actor.as_ref())?;
        check_client_key(self.client_key.as_ref())?;
        let bytes = if self.revoke { LINK_NAME_BYTES } else { HASH_BYTES };
        let is_valid = self.hash.len() == bytes && !(self.revoke && self.salt.is_some());
        if is_valid { Ok(()) } else { Err(Reason::Malformed.into()) }
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
        visit(entity.links());
        prefetch_actor(entity, self.actor.as_ref(), self.client_key.as_ref(), visit);
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        // Each attempt draws a new salt, and so has another token. Neither makes it another request.
        let hash = if self.salt.is_none() { self.hash.clone() } else { Bytes::new() };
        let request = ChangeLink { actor: None, client_key: None, hash, salt: None, ..self.clone() };
        let hash = keys::hash_of_access(8, &request);
        let mut change = Change::begin(txn, self.actor.as_ref(), self.client_key.as_ref(), hash)?;
        change.salt = self.salt;
        change.rights.may_admit(default_role(change.head.kind()), txn.ctx.shown())?;
        let mut row = change.links(txn)?;
        let link = if self.revoke {
            let Some(at) = row.links.iter().position(|link| link.hash.starts_with(&self.hash)) else {
                return change.unchanged(txn);
            };
            row.links.remove(at)
        } else {
            make(txn, self, &mut row)?
        };
        let insert = change.admit(txn)?;
        txn.rows.put(change.entity.links(), row.into());
        change.head.gated = true;
        let told = AccessChange { link: Some(told(&link)), revoked: self.revoke, ..AccessChange::default() };
        let about = (Relation::Link, &Bytes::new());
        let seq = change.tell(txn, self.client_key.as_ref(), about, &told)?;
        Ok(change.end(txn, insert, seq))
    }
}

fn make<R: Rows>(txn: &Txn<'_, R>, asked: &ChangeLink, row: &mut LinksRow) -> Result<LinkRow, Reason> {
    let now = txn.ctx.shown();
    if row.links.len() >= LINKS {
        row.links.retain(|link| !is_over(link, now.0));
    }
    if row.links.len() >= LINKS {
        return Err(Reason::TooManyLinks);
    }
    if row.links.iter().any(|link| link.hash.starts_with(&asked.hash[..LINK_NAME_BYTES])) {
        return Err(Reason::AlreadyExists);
    }
    let link = LinkRow {
        hash: state::own(&asked.hash),
        by: asked.actor.as_ref().map(|actor| state::own(&actor.user)).unwrap_or_default(),
        created_ms: txn.ctx.shown().0,
        ends_ms: rights::end(rights::lasting(now, asked.for_ms)),
        max_uses: asked.max_uses,
        uses: 0,
        approval: asked.approval,
        by_admin: asked.actor.as_ref().map(|actor| actor.admin).filter(|_| txn.ctx.level >= LEVEL_5),
    };
    row.links.push(link.clone());
    Ok(link)
}

/// Whether nobody can join by it any more.
pub(super) fn is_over(link: &LinkRow, now_ms: u64) -> bool {
    link.ends_ms > 0 && link.ends_ms <= now_ms || link.max_uses > 0 && link.uses >= link.max_uses
}
