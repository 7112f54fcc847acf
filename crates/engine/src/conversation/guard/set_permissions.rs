//! Sets the minimum role for each action, and slow mode. Admins cannot change a setting from or to a role above theirs.

use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId},
    internal::{AccessRow, Command, SetPermissions, command::Op},
    reason::Reason,
    v1::{AccessChange, Permission, Permissions, Refusal, Relation, Role},
};

use super::Change;
use crate::{
    apply::Txn,
    command,
    conversation::{encryption, live, prefetch_actor, public, rtc::Expulsion},
    dedup::request,
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, check_actor, check_client_key},
    rights::{self, Rights},
    rows::Rows,
    rules::{LEVEL_5, Rules},
    state,
};

/// The longest slow mode, in seconds. Frozen: another value needs a new apply level.
const SLOWEST_S: u32 = 24 * 3_600;

/// Changes who may do what.
pub fn set_permissions(app: &AppId, conversation: &ConversationId, set: SetPermissions) -> Command {
    command::of(app, conversation.as_str(), Op::SetPermissions(set))
}

impl Operation for SetPermissions {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = rights::SINCE;

    fn since(&self) -> ApplyLevel {
        match self.permissions {
            Some(set) if live::is_used(&set) => live::SINCE,
            Some(set) if set.public.is_some() => LEVEL_5,
            _ => Self::SINCE,
        }
    }

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Refusal> {
        check_actor(self.actor.as_ref())?;
        check_client_key(self.client_key.as_ref())?;
        let permissions = self.permissions.filter(|permissions| *permissions != Permissions::default());
        let set = permissions.ok_or_else(|| Reason::Malformed.invalid("permissions", "empty", "at least 1 field"))?;
        check_permissions(&set)
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
        prefetch_actor(entity, self.actor.as_ref(), self.client_key.as_ref(), visit);
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let asked = self.permissions.unwrap_or_default();
        let hash = request::set_permissions(self);
        let mut change = Change::begin(txn, self.actor.as_ref(), self.client_key.as_ref(), hash)?;
        let row = if change.head.ruled {
            state::read::<AccessRow>(txn.rows, &change.entity.access())?.copied()
        } else {
            None
        };
        let now = row.and_then(|row| row.permissions).unwrap_or_default();
        let mut then = now;
        merge(&mut then, &asked);
        let new_row = public::access_row(then, row.map_or(0, |row| row.public_from), change.head.next_seq);
        let after = Rights::new(&change.head, None, Some(&new_row), false);
        let before_and_after =
            rights::ALL.map(|permission| (change.rights.needed(permission), after.needed(permission)));
        let changed = before_and_after.into_iter().filter(|(before, after)| before != after);
        let highest = changed.map(|(before, after)| before.max(after)).max().unwrap_or(Role::Reader);
        let of_owners = |set: Permissions| (set.public, set.live, set.live_events_per_s);
        let highest = if of_owners(then) == of_owners(now) { highest } else { Role::Owner };
        change.rights.may_rule(highest, txn.ctx.shown())?;
        if self.expect_version.is_some_and(|version| version != change.head.version) {
            return Err(Reason::WrongVersion.into());
        }
        if (then.public() || asked.live()) && encryption::is_encrypted(&change.head) {
            return Err(Reason::EncryptionForbidden.into());
        }
        live::check_kind(&asked, change.head.kind(), then.public())?;
        if then == now {
            return change.unchanged(txn);
        }
        let expulsion = Expulsion::read(txn, &change.entity, &change.head, change.actor)?;
        let expulsion = expulsion.of_roles_below(txn, &change.entity, after.needed(Permission::Send))?;
        let insert = change.admit(txn)?;
        let key = change.entity.access();
        change.head.ruled = then != Permissions::default();
        match change.head.ruled {
            true => txn.rows.put(key, new_row.into()),
            false => txn.rows.remove(&key),
        }
        change.head.version += 1;
        let told = AccessChange { permissions: Some(asked), ..AccessChange::default() };
        let about = (Relation::Permissions, &bytes::Bytes::new());
        let seq = change.tell(txn, self.client_key.as_ref(), about, &told)?;
        expulsion.write(txn, &change.entity)?;
        Ok(change.end(txn, insert, seq))
    }
}

pub(in crate::conversation) fn check_permissions(set: &Permissions) -> Result<(), Refusal> {
    if let Some(role) = roles(set).into_iter().flatten().find(|&role| Role::try_from(role).is_err()) {
        return Err(Reason::Malformed.with(format!("`permissions` has the unknown role {role}")));
    }
    live::check(set)?;
    Reason::Malformed.at_most("slowModeS", set.slow_mode_s() as usize, SLOWEST_S as usize, "seconds")
}

fn roles(permissions: &Permissions) -> [Option<i32>; 6] {
    let Permissions { send, react, pin, invite, change_details, delete_messages, .. } = *permissions;
    [send, react, pin, invite, change_details, delete_messages]
}

/// Changes what is there. Nothing is kept of what holds without a setting.
pub(in crate::conversation) fn merge(now: &mut Permissions, change: &Permissions) {
    for (now, change) in [
        (&mut now.send, change.send),
        (&mut now.react, change.react),
        (&mut now.pin, change.pin),
        (&mut now.invite, change.invite),
        (&mut now.change_details, change.change_details),
        (&mut now.delete_messages, change.delete_messages),
    ] {
        if change.is_some() {
            *now = change.filter(|&role| role != Role::Unspecified as i32);
        }
    }
    now.public = change.public.or(now.public).filter(|&is_public| is_public);
    now.live = change.live.or(now.live).filter(|&is_live| is_live && now.public());
    if change.live_events_per_s > 0 {
        now.live_events_per_s = change.live_events_per_s;
    }
    if change.slow_mode_s.is_some() {
        now.slow_mode_s = change.slow_mode_s.filter(|&seconds| seconds > 0);
    }
}
