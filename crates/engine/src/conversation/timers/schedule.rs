//! Schedules and cancels messages. They are stored in the conversation until the shard's leader fires their timer.

mod ordered;
mod queue;
#[cfg(test)]
mod tests;

use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, Seq, UserId},
    internal::{Actor, Command, DetailsRow, DueRow, RunItem, Schedule, command::Op},
    reason::Reason,
    v1::{Permission, Refusal},
};

pub(in crate::conversation) use self::{
    ordered::fire,
    queue::{Queue, counted},
};
use crate::{
    apply::Txn,
    command,
    conversation::{extras, guard::rights_of, load, prefetch_actor, send::content},
    dedup::{
        client_id::{self as keys, Known},
        screened,
    },
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, check_actor, check_client_key},
    rights::{Denied, Rights},
    rows::Rows,
    rules::{LEVEL_4, LEVEL_5, Rules},
    state,
};

/// Messages of a conversation that wait. This and the next are frozen: another value needs a new apply level.
const SCHEDULED: u32 = 1_000;
/// How far ahead, in ms.
const AHEAD_MS: u64 = 366 * 24 * 60 * 60 * 1_000;

/// Sends a message later, or takes back that it would be sent.
pub fn schedule(app: &AppId, conversation: &ConversationId, schedule: Schedule) -> Command {
    command::of(app, conversation.as_str(), Op::Schedule(schedule))
}

impl Operation for Schedule {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_4;

    fn since(&self) -> ApplyLevel {
        let names_author = !self.user.is_empty() || self.found.is_some();
        let has_extras = self.screened.is_some() || self.item.as_ref().is_some_and(extras::are_used);
        if names_author || has_extras { LEVEL_5 } else { Self::SINCE }
    }

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Refusal> {
        check_actor(self.actor.as_ref())?;
        check_client_key(self.client_key.as_ref())?;
        let named = Some(&self.user).filter(|user| !user.is_empty()).or(self.found.as_ref().map(|found| &found.user));
        if let Some(user) = named {
            UserId::check_field("user", user)?;
        }
        // Number 0 stands for what vanishes.
        let is_whole = (self.no > 0 || self.cancel && !self.user.is_empty()) && self.item.is_some() != self.cancel;
        if is_whole { Ok(()) } else { Err(Reason::Malformed.invalid("id", self.no, "the id of a scheduled message")) }
    }

    fn check_content(&self, rules: &Rules) -> Result<(), Refusal> {
        let refused = screened::final_reason(self.screened.as_ref().map_or(0, |screened| screened.refused))?;
        self.item.as_ref().filter(|_| refused.is_none()).map_or(Ok(()), |item| content(item, rules))
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
        visit(entity.details());
        visit(entity.due(self.at_ms, self.no));
        prefetch_actor(entity, self.actor.as_ref(), self.client_key.as_ref(), visit);
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let actor = self.actor.as_ref().ok_or(Reason::Malformed)?;
        let (entity, mut head) = load(txn)?;
        // A leader may be gone before it has answered, and the message may be sent until it is asked for again.
        let hash = crate::dedup::request::schedule(self);
        let client_key = keys::find(txn, &entity, actor, self.client_key.as_ref(), hash)?;
        match client_key.known {
            Known::First { .. } => return Ok(Outcome::Done),
            Known::Reused => return Err(Reason::ClientIdReused.into()),
            Known::Absent | Known::NoKey => {}
        }
        screened::refusal(self.screened.as_deref()).map_or(Ok(()), Err)?;
        let rights = rights_of(txn, &entity, actor, &head)?;
        if txn.ctx.level >= LEVEL_5 {
            let call = ordered::Call { schedule: self, actor, entity, head, rights, client_key, hash };
            return if self.cancel { call.cancel(txn) } else { call.add(txn) };
        }
        let key = entity.due(self.at_ms, self.no);
        let there = state::read::<DueRow>(txn.rows, &key)?.map(|row| row.actor.clone());
        let mut details = state::read::<DetailsRow>(txn.rows, &entity.details())?.cloned().unwrap_or_default();
        if there.is_some() && !self.cancel {
            return Ok(Outcome::Done);
        }
        if !self.cancel {
            may_wait(self, txn, &rights, details.scheduled < SCHEDULED)?;
        } else if !there.flatten().is_some_and(|by| by.user == actor.user || actor.admin) {
            return Err(Reason::UnknownEvent.into());
        }
        if let Some(insert) = keys::admit(txn, &entity, actor, client_key, hash)?? {
            insert.write(txn, Seq(0));
        }
        if self.cancel {
            details.scheduled = details.scheduled.saturating_sub(1);
            txn.rows.remove(&key);
        } else {
            details.scheduled += 1;
            (head.details, head.due) = (true, true);
            txn.rows.put(key, row(self, actor).into());
            txn.rows.put(entity.head(), head.into());
        }
        txn.rows.put(entity.details(), details.into());
        Ok(Outcome::Done)
    }

    fn is_intact(&self) -> bool {
        self.item.as_ref().is_none_or(|item| item.body_crc == crate::conversation::send::crc_of(&item.body))
    }
}

/// Whether it may be sent then, as things are now.
fn may_wait<R: Rows>(schedule: &Schedule, txn: &Txn<'_, R>, rights: &Rights, has_room: bool) -> Result<(), Denied> {
    let now = txn.ctx.shown();
    rights.may(Permission::Send, now)?;
    if !(now.0 + 1..=now.0.saturating_add(AHEAD_MS)).contains(&schedule.at_ms) {
        return Err(Reason::BadTime.into());
    }
    if has_room { Ok(()) } else { Err(Reason::TooManyScheduled.into()) }
}

/// As it waits.
fn row(schedule: &Schedule, Actor { user, device, admin }: &Actor) -> DueRow {
    let item = schedule.item.as_ref().map(|item| {
        let (body, content_type) = (state::own(&item.body), state::own(&item.content_type));
        RunItem { body, content_type, client_key: None, ..item.clone() }
    });
    let actor = Some(Actor { user: state::own(user), device: state::own(device), admin: *admin });
    DueRow { actor, item, ..DueRow::default() }
}
