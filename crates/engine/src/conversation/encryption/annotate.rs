//! Appends an encrypted reaction, vote or end of a poll. Devices count these; the server keeps no row about them.

use bytes::Bytes;
use stentor_proto::{
    encryption::MESSAGE_TYPE,
    ids::{AppId, ApplyLevel, ConversationId, Seq},
    internal::{Annotate, Command, command::Op},
    reason::Reason,
    v1::{EventHeader, Permission, Refusal, Relation, Role},
};

use super::{check_epoch, is_encrypted};
use crate::{
    apply::Txn,
    command,
    conversation::{
        accepted, client_id, deletion::erase, guard::rights_of, load, next_header, prefetch_actor, relate::view,
        send::crc_of,
    },
    dedup::client_id::{self as keys, Known},
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, check_actor, check_client_key},
    rows::Rows,
    rules::{LEVEL_5, Rules},
};

/// Bytes of its body. Frozen: another value needs a new apply level.
pub(super) const BYTES: usize = 4 * 1024;

/// Says something encrypted about a message.
pub fn annotate(app: &AppId, conversation: &ConversationId, annotate: Annotate) -> Command {
    command::of(app, conversation.as_str(), Op::Annotate(annotate))
}

impl Operation for Annotate {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_5;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Refusal> {
        check_actor(self.actor.as_ref())?;
        check_client_key(self.client_key.as_ref())?;
        if self.body.is_empty() {
            return Err(Reason::EmptyBody.invalid("body", "empty", "at least 1 byte"));
        }
        Reason::BodyTooLarge.at_most("body", self.body.len(), BYTES, "bytes")
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
        prefetch_actor(entity, self.actor.as_ref(), self.client_key.as_ref(), visit);
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let actor = self.actor.as_ref().ok_or(Reason::Malformed)?;
        let (entity, mut head) = load(txn)?;
        let hash = keys::hash_of_access(522, &Self { actor: None, client_key: None, ..self.clone() });
        let key = keys::find(txn, &entity, actor, self.client_key.as_ref(), hash)?;
        match key.known {
            Known::First { .. } => return Ok(key.repeat(head.version)),
            Known::Reused => return Err(Reason::ClientIdReused.into()),
            Known::Absent | Known::NoKey => {}
        }
        let permission = if self.moderate { Permission::DeleteMessages } else { Permission::React };
        rights_of(txn, &entity, actor, &head)?.may(permission, txn.ctx.shown())?;
        if !is_encrypted(&head) {
            return Err(Reason::NotEncrypted.into());
        }
        let about = Seq(self.seq);
        if !view(txn, &entity, actor, &head)?.sees(about) || head.erased && erase::is_erased(txn, &entity, about)? {
            return Err(Reason::UnknownEvent.into());
        }
        check_epoch(&head, Some(self.expect_epoch))?;
        let insert = keys::admit(txn, &entity, actor, key, hash)??;
        let seq = Seq(head.next_seq);
        let header = EventHeader {
            client_id: client_id(self.client_key.as_ref()),
            content_type: Bytes::from_static(MESSAGE_TYPE.as_bytes()),
            relation: Relation::Encrypted as i32,
            about_seq: self.seq,
            role: if self.moderate { Role::Admin as i32 } else { 0 },
            ..next_header(txn, &head, actor)
        };
        head.event_bytes += txn.append(&entity, &header, (&self.body, txn.command.body_crc)) as u64;
        head.next_seq += 1;
        txn.rows.put(entity.head(), head.into());
        if let Some(insert) = insert {
            insert.write(txn, seq);
        }
        Ok(accepted(txn, seq, head.version))
    }

    fn body_crc(&self) -> u32 {
        crc_of(&self.body)
    }
}
