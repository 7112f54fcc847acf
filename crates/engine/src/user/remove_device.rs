//! Removes a device and its cursors. Its session numbers are not reused, so its sessions stay fenced.

use std::collections::BTreeSet;

use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, DeviceId, UserId},
    internal::{Command, CursorRow, DeviceRow, RemoveDevice, UserLimitsRow, UserRow, command::Op},
    reason::Reason,
};

use super::{
    device_key,
    keys::{Keys, keys_key},
    limits_key, password, push, user_key,
};
use crate::{
    apply::Txn,
    command::{self, bytes},
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, id},
    rows::Rows,
    rules::{LEVEL_4, LEVEL_5, Rules},
    state,
};

/// Forgets a device, and its cursors in these conversations; at most `limits::CURSOR_MOVES_PER_COMMAND`.
pub fn remove_device(app: &AppId, user: &UserId, device: &DeviceId, delivered: &[ConversationId]) -> Command {
    let delivered = delivered.iter().map(|conversation| bytes(conversation.as_str())).collect();
    command::of(app, user.as_str(), Op::RemoveDevice(RemoveDevice { device: bytes(device.as_str()), delivered }))
}

impl Operation for RemoveDevice {
    const SCOPE: Scope = Scope::User;

    fn check(&self, _: &Command, rules: &Rules) -> Result<(), Reason> {
        id(DeviceId::check(&self.device))?;
        if self.delivered.len() > rules.cursor_moves {
            return Err(Reason::Malformed);
        }
        self.delivered.iter().try_for_each(|conversation| id(ConversationId::check(conversation)).map(drop))
    }

    fn prefetch(&self, user: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(user_key(user));
        visit(device_key(user, command::text(&self.device)));
        visit(limits_key(user));
        visit(push::tokens_key(user));
        visit(push::preferences_key(user));
        visit(keys_key(user));
        visit(password::passwords_key(user));
        cursor_keys(user, self).for_each(visit);
    }

    /// Forgets a device, and those of its cursors that the command names: `apply` cannot look for them. Who proposes it
    /// names them all, in several commands if need be; what is left counts against the user's bound and is another device's
    /// if its id comes again. Session numbers count per user and go on, so that an old session of it stays fenced.
    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let entity = Entity::user(txn.app(), txn.target());
        let (user_key, device_key) = (user_key(&entity), device_key(&entity, command::text(&self.device)));
        let user = state::read::<UserRow>(txn.rows, &user_key)?.cloned();
        let known = state::read::<DeviceRow>(txn.rows, &device_key)?.is_some();
        let mut cursors = BTreeSet::new();
        if txn.ctx.level >= CURSORS_GO {
            for key in cursor_keys(&entity, self) {
                if state::read::<CursorRow>(txn.rows, &key)?.is_some() {
                    cursors.insert(key);
                }
            }
        }
        let push = push::Departure::removed(txn, &entity, command::text(&self.device))?;
        let keys = Keys::without(txn, &entity, &[command::text(&self.device)])?;
        let passwords = password::without(txn, &entity, command::text(&self.device))?;
        if !known && cursors.is_empty() && push.is_empty() && keys.is_none() && passwords.is_none() {
            return Err(Reason::UnknownDevice.into());
        }
        let limits_key = limits_key(&entity);
        if txn.ctx.level >= LEVEL_5 && state::read::<UserLimitsRow>(txn.rows, &limits_key)?.is_some() {
            let limits = state::change::<UserLimitsRow>(txn.rows, &limits_key)?;
            limits.signed_in.retain(|it| it.device != command::text(&self.device));
        }
        push.write(txn);
        if let Some(row) = passwords {
            password::write(txn, &entity, row);
        }
        if let Some(keys) = keys {
            keys.write(txn);
        }
        cursors.iter().for_each(|key| txn.rows.remove(key));
        txn.rows.remove(&device_key);
        if user.is_some() {
            let floor = txn.seq_floor();
            let row = state::change::<UserRow>(txn.rows, &user_key)?;
            row.devices = row.devices.saturating_sub(u32::from(known));
            row.cursors = row.cursors.saturating_sub(cursors.len() as u32);
            if known && txn.ctx.level >= LEVEL_4 {
                // Its sessions look at the user's stream, and find that they are over.
                row.next_seq = super::head(row).next().0.max(floor) + 1;
                let head = super::head(row);
                super::changed(txn, head);
            }
        }
        Ok(Outcome::Done)
    }
}

/// The cursors that go with a removed device.
fn cursor_keys<'r>(user: &'r Entity, remove: &'r RemoveDevice) -> impl Iterator<Item = RowKey> + 'r {
    let device = command::text(&remove.device);
    remove.delivered.iter().map(move |conversation| user.delivered(device, command::text(conversation)))
}

/// The first level at which a removed device takes its cursors with it.
const CURSORS_GO: ApplyLevel = ApplyLevel(2);
