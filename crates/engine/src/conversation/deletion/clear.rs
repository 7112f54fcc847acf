//! Clears a conversation's history: for one participant by a mark in their row, or for everybody as retention does.

use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, Seq},
    internal::{Actor, Clear, Command, ConversationRow, DetailsRow, ParticipantRow, command::Op},
    reason::Reason,
    v1::{EventHeader, FeedEntryKind, Permission, Refusal, Relation, Role},
};

use super::{delete::removable_events, purge};
use crate::{
    access,
    apply::Txn,
    command,
    conversation::{accepted, client_id, encryption, guard::rights_of, load, next_header, prefetch_actor},
    dedup::{
        client_id::{self as keys, Known},
        request,
    },
    effect::{Effect, Outcome},
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, check_actor, check_client_key},
    rows::Rows,
    rules::{LEVEL_5, Rules},
    state,
};

/// Clears the history. The outcome has the seq of the last cleared event.
pub fn clear(app: &AppId, conversation: &ConversationId, clear: Clear) -> Command {
    command::of(app, conversation.as_str(), Op::Clear(clear))
}

impl Operation for Clear {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_5;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Refusal> {
        check_actor(self.actor.as_ref())?;
        check_client_key(self.client_key.as_ref())
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
        prefetch_actor(entity, self.actor.as_ref(), self.client_key.as_ref(), visit);
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let actor = self.actor.as_ref().ok_or(Reason::Malformed)?;
        let (entity, head) = load(txn)?;
        let hash = request::clear(self);
        let key = keys::find(txn, &entity, actor, self.client_key.as_ref(), hash)?;
        match key.known {
            Known::First { .. } => return Ok(key.repeat(head.version)),
            Known::Reused => return Err(Reason::ClientIdReused.into()),
            Known::Absent | Known::NoKey => {}
        }
        let insert = keys::admit(txn, &entity, actor, key, hash)??;
        let cleared = Seq(head.next_seq.saturating_sub(1));
        match self.for_everybody {
            true => for_everybody(txn, &entity, (self, actor), head)?,
            false => for_actor(txn, &entity, actor, (&head, cleared))?,
        }
        if let Some(insert) = insert {
            insert.write_change(txn, cleared, head.version, None);
        }
        Ok(accepted(txn, cleared, head.version))
    }
}

/// Nothing may be read afterwards.
fn for_actor<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    actor: &Actor,
    (head, cleared): (&ConversationRow, Seq),
) -> Result<(), Stop> {
    let commits = encryption::commit::kept(txn, entity, head)?;
    let key = entity.participant(command::text(&actor.user));
    state::read::<ParticipantRow>(txn.rows, &key)?.and_then(access::role).ok_or(Reason::NotAParticipant)?;
    let own = state::change::<ParticipantRow>(txn.rows, &key)?.own.get_or_insert_default();
    (own.cleared_seq, own.deleted, own.commits) = (cleared.0, Vec::new(), commits);
    Ok(())
}

/// Replaces all events with one that tells readers to drop them. Nothing may be read afterwards.
fn for_everybody<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    (clear, actor): (&Clear, &Actor),
    mut head: ConversationRow,
) -> Result<(), Stop> {
    let (rights, now) = (rights_of(txn, entity, actor, &head)?, txn.ctx.shown());
    rights.may_rule(Role::Reader, now)?;
    rights.may(Permission::DeleteMessages, now)?;
    let count = removable_events(txn, entity, (actor, &head))?;
    let has_pins = state::read::<DetailsRow>(txn.rows, &entity.details())?.is_some_and(|row| !row.pinned.is_empty());
    let first = Seq(head.next_seq);
    let group = if encryption::is_encrypted(&head) { encryption::welcomes::all_rows(txn, entity)? } else { Vec::new() };
    purge::start(txn, entity, first)?;
    // The commits go too, and a device that has not read them could decrypt no later message of this group.
    group.iter().for_each(|key| txn.rows.remove(key));
    encryption::end_group(&mut head);
    if has_pins {
        state::change::<DetailsRow>(txn.rows, &entity.details())?.pinned.clear();
    }
    txn.rows.expire_events(entity, first, count);
    txn.record(FeedEntryKind::Expired, head.first_seq.max(1), first.0.saturating_sub(1));
    let header = EventHeader {
        relation: Relation::Cleared as i32,
        client_id: client_id(clear.client_key.as_ref()),
        ..next_header(txn, &head, actor)
    };
    head.event_bytes = txn.append(entity, &header, (&[], 0)) as u64;
    (head.first_seq, head.next_seq) = (first.0, first.0 + 1);
    txn.rows.put(entity.head(), head.into());
    txn.rows.scrub(entity);
    let (app, conversation) = (txn.command.app.clone(), txn.command.target.clone());
    txn.effects.push(Effect::Expired { app, conversation, first });
    Ok(())
}
