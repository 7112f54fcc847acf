//! A user's keys for end-to-end encryption. The server stores them without checking a signature: devices do that.
//!
//! Every change of the user key or of the approved devices writes a `KeyChangeRow`, the task that tells the user's
//! encrypted conversations. [`Keys::write`] is the only place that decides this.

pub mod archive;
pub mod packages;
mod publish;

use stentor_proto::{
    Bytes,
    ids::{AppId, ApplyLevel, DeviceId, SLOTS, UserId},
    internal::{
        ChangeKeys, Command, KeyChangeRow, KeyRevocation, KeyedDevice, RecoveryChange, UserKeysRow,
        change_keys::Change, command::Op,
    },
    reason::Reason,
    v1::{DeviceKey, Refusal, ShareSecretsRequest, UserKeys},
};

use crate::{
    apply::{ApplyError, Txn},
    command,
    effect::{Effect, Outcome},
    key::{Entity, Kind, RowKey},
    operation::{Operation, Scope, Stop},
    rows::Rows,
    rules::{LEVEL_5, LEVEL_6, Rules},
    state,
};

/// Bytes of sealed secrets. The limits of this module are frozen: other values need a new apply level.
const MAX_SECRETS_BYTES: usize = 1_024;

/// The row of a user's keys.
pub fn keys_key(user: &Entity) -> RowKey {
    user.key(Kind::UserKeys, &[])
}

/// The row of the task that tells a user's conversations of a change.
pub fn change_key(user: &Entity) -> RowKey {
    user.key(Kind::KeyChange, &[])
}

/// Changes a user's keys, packages or archive.
pub fn change(app: &AppId, user: &UserId, change: Change) -> Command {
    command::of(app, user.as_str(), Op::ChangeKeys(ChangeKeys { change: Some(change) }))
}

/// The id of a device with keys.
pub fn name(device: &KeyedDevice) -> &str {
    device.key.as_ref().map_or("", |key| key.device.as_str())
}

/// Whether the user key has signed a device, as far as the server can tell.
pub fn is_approved(device: &KeyedDevice) -> bool {
    device.key.as_ref().is_some_and(|key| !key.signature.is_empty())
}

/// The public keys of a user, with the chosen devices.
pub fn public(user: &str, row: &UserKeysRow, is_chosen: impl Fn(&KeyedDevice) -> bool) -> UserKeys {
    let devices = row.devices.iter().filter(|it| is_chosen(it)).filter_map(|it| it.key.clone()).collect();
    UserKeys { user: user.into(), user_key: row.user_key.clone(), devices }
}

/// Whether a revocation covers the access token with which a device has published its keys.
pub fn is_revoked(revocation: &KeyRevocation, device: &KeyedDevice) -> bool {
    let is_named = revocation.all_devices || revocation.device == name(device);
    revocation.credential != 0 && revocation.credential == device.credential
        || is_named && device.issued_ms <= revocation.issued_upto_ms
}

/// Whether a change is refused when space is low. The replacement of a stolen user key is not.
pub(crate) fn adds_data(change: &Change) -> bool {
    match change {
        Change::PutPart(put) => !put.data.is_empty(),
        Change::Publish(publication) => publication.request.as_deref().is_some_and(|it| {
            let replaces =
                !it.expect_user_key.is_empty() && !it.user_key.is_empty() && it.user_key != it.expect_user_key;
            !it.key_packages.is_empty() && !replaces
        }),
        _ => false,
    }
}

impl Operation for ChangeKeys {
    const SCOPE: Scope = Scope::User;
    const SINCE: ApplyLevel = LEVEL_5;

    fn since(&self) -> ApplyLevel {
        if matches!(self.change, Some(Change::Recovery(_))) { LEVEL_6 } else { LEVEL_5 }
    }

    fn check(&self, _: &Command, rules: &Rules) -> Result<(), Refusal> {
        match self.change.as_ref().ok_or(Reason::Malformed)? {
            Change::Publish(publication) => publish::check(publication),
            Change::Share(share) => check_share(share),
            Change::Recovery(change) => check_share(change.share.as_ref().ok_or(Reason::Malformed)?),
            Change::Claim(claim) => packages::check(claim, rules),
            Change::Revoke(_) => Ok(()),
            Change::Noted(noted) => Reason::Malformed.at_most("slots", noted.slots.len(), SLOTS.into(), "entries"),
            Change::PutPart(put) => archive::check_put(put),
            Change::Sweep(sweep) => archive::check_sweep(sweep),
        }
    }

    fn prefetch(&self, user: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(keys_key(user));
        match &self.change {
            Some(Change::Publish(it)) => {
                visit(super::device_key(user, &it.device));
                visit(packages::packages_key(user, &it.device));
            }
            Some(Change::Claim(claim)) => claim.devices.iter().for_each(|it| visit(packages::packages_key(user, it))),
            Some(Change::Noted(_)) => visit(change_key(user)),
            _ => {}
        }
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let mut keys = Keys::read(txn, &Entity::user(txn.app(), txn.target()))?;
        match self.change.as_ref().ok_or(Reason::Malformed)? {
            Change::Publish(publication) => publish::apply(txn, &mut keys, publication)?,
            Change::Share(request) => share(txn, &mut keys, request)?,
            Change::Recovery(RecoveryChange { share: request, replaces }) => {
                let request = request.as_ref().ok_or(Reason::Malformed)?;
                if ![replaces, &request.secrets].contains(&&keys.row.recovery_secrets) {
                    // The retry judges the secrets that are stored now.
                    return Err(Reason::Unavailable.into());
                }
                share(txn, &mut keys, request)?;
            }
            Change::Claim(claim) => packages::claim(txn, &keys, claim)?,
            Change::Revoke(revocation) => keys.row.devices.retain(|it| !is_revoked(revocation, it)),
            Change::Noted(noted) => finish(txn, &keys.user, noted)?,
            Change::PutPart(put) => archive::put(txn, &mut keys, put)?,
            Change::Sweep(sweep) => archive::sweep(txn, &keys, sweep),
        }
        keys.write(txn);
        Ok(Outcome::Done)
    }
}

fn check_share(share: &ShareSecretsRequest) -> Result<(), Refusal> {
    if !share.device.is_empty() {
        DeviceId::check_field("device", share.device.as_bytes())?;
    }
    Reason::BodyTooLarge.at_most("secrets", share.secrets.len(), MAX_SECRETS_BYTES, "bytes")
}

fn share<R: Rows>(txn: &mut Txn<'_, R>, keys: &mut Keys, request: &ShareSecretsRequest) -> Result<(), Reason> {
    keys.expect(&request.expect_user_key)?;
    let secrets = state::own(&request.secrets);
    if request.device.is_empty() {
        if !keys.row.recovery_secrets.is_empty() && keys.row.recovery_secrets != secrets {
            txn.rows.scrub_replaced(&keys.user);
        }
        keys.row.recovery_secrets = secrets;
        return Ok(());
    }
    let waiting = keys.row.devices.iter_mut().find(|it| name(it) == request.device && !is_approved(it));
    waiting.ok_or(Reason::UnknownDevice)?.approval_secrets = secrets;
    Ok(())
}

/// Records how far the task has come, unless the keys have changed again since it began.
fn finish<R: Rows>(txn: &mut Txn<'_, R>, user: &Entity, noted: &KeyChangeRow) -> Result<(), ApplyError> {
    let key = change_key(user);
    if state::read::<KeyChangeRow>(txn.rows, &key)?.is_some_and(|task| task.version == noted.version) {
        if noted.slots.is_empty() { txn.rows.remove(&key) } else { txn.rows.put(key, noted.clone().into()) }
    }
    Ok(())
}

/// A user's row while a command changes it.
pub(super) struct Keys {
    user: Entity,
    before: UserKeysRow,
    row: UserKeysRow,
}

impl Keys {
    fn read<R: Rows>(txn: &mut Txn<'_, R>, user: &Entity) -> Result<Self, ApplyError> {
        let row = state::read::<UserKeysRow>(txn.rows, &keys_key(user))?.cloned().unwrap_or_default();
        Ok(Self { user: user.clone(), before: row.clone(), row })
    }

    /// The keys without devices that another operation removes or signs out; `None` if these have none.
    pub(super) fn without<R: Rows>(
        txn: &mut Txn<'_, R>,
        user: &Entity,
        devices: &[&str],
    ) -> Result<Option<Self>, ApplyError> {
        if txn.ctx.level < LEVEL_5 || devices.is_empty() {
            return Ok(None);
        }
        let mut keys = Self::read(txn, user)?;
        keys.row.devices.retain(|it| !devices.contains(&name(it)));
        Ok((keys.row != keys.before).then_some(keys))
    }

    fn expect(&self, user_key: &Bytes) -> Result<(), Reason> {
        if !user_key.is_empty() && *user_key == self.row.user_key { Ok(()) } else { Err(Reason::WrongUserKey) }
    }

    /// A number that this user has not had, also not before an erasure or a restore.
    fn tick<R: Rows>(&mut self, txn: &Txn<'_, R>) -> u64 {
        self.row.clock = (self.row.clock + 1).max(txn.ctx.stamp.0);
        self.row.clock
    }

    /// Writes the row if it has changed. It reads nothing.
    pub(super) fn write<R: Rows>(mut self, txn: &mut Txn<'_, R>) {
        if self.row == self.before {
            return;
        }
        for gone in self.before.devices.iter().filter(|old| self.row.devices.iter().all(|it| name(it) != name(old))) {
            txn.rows.remove(&packages::packages_key(&self.user, name(gone)));
        }
        if self.row.user_key != self.before.user_key || !approved(&self.row).eq(approved(&self.before)) {
            let task = KeyChangeRow { version: self.tick(txn), slots: Vec::new() };
            txn.rows.put(change_key(&self.user), task.into());
            txn.effects.push(Effect::Tasks);
        }
        txn.rows.put(keys_key(&self.user), self.row.into());
    }
}

fn approved(row: &UserKeysRow) -> impl Iterator<Item = &DeviceKey> {
    row.devices.iter().filter(|it| is_approved(it)).filter_map(|it| it.key.as_ref())
}

#[cfg(test)]
mod tests;
