//! Opens or resumes a device's session and assigns its fencing number. Numbers are never reused, and a superseded
//! session cannot resume.

use stentor_proto::{
    Bytes,
    ids::{AppId, DeviceId, SessionNo, UserId},
    internal::{Command, DeviceRow, OldNonce, OpenSession, UserRow, command::Op},
    reason::Reason,
};

use super::{device_key, user_key};
use crate::{
    apply::Txn,
    command::{self, bytes},
    effect::{Crowd, Outcome},
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, id},
    rescue::floor::lost_sessions,
    rows::Rows,
    rules::{LEVEL_4, Rules},
    state,
};

/// Begins, or continues, a device's session.
pub fn open_session(app: &AppId, user: &UserId, device: &DeviceId, nonce: &[u8]) -> Command {
    let open = OpenSession { device: bytes(device.as_str()), nonce: Bytes::copy_from_slice(nonce) };
    command::of(app, user.as_str(), Op::OpenSession(open))
}

impl Operation for OpenSession {
    const SCOPE: Scope = Scope::User;

    fn check(&self, _: &Command, rules: &Rules) -> Result<(), Reason> {
        id(DeviceId::check(&self.device))?;
        if self.nonce.len() == rules.nonce_bytes { Ok(()) } else { Err(Reason::Malformed) }
    }

    fn prefetch(&self, user: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(user_key(user));
        visit(device_key(user, command::text(&self.device)));
    }

    /// Begins a session, or tells the number of the one that this nonce began.
    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let entity = Entity::user(txn.app(), txn.target());
        let (user_key, device_key) = (user_key(&entity), device_key(&entity, command::text(&self.device)));
        let user = state::read::<UserRow>(txn.rows, &user_key)?.cloned().unwrap_or_default();
        let (status, floor) = (user.status.clone(), txn.rows.seq_floor());
        let device = state::read::<DeviceRow>(txn.rows, &device_key)?;
        if let Some(device) = device {
            if device.nonce == self.nonce {
                return Ok(Outcome::SessionOpened { session_no: SessionNo(device.session_no), status });
            }
            if device.superseded.iter().any(|old| old.nonce == self.nonce) {
                return Err(Reason::SessionSuperseded.into());
            }
        } else if user.devices >= txn.ctx.rules().devices {
            // Said again: who should have made room may have gone.
            if txn.ctx.level >= LEVEL_4 {
                super::crowded(txn, Crowd::Devices);
            }
            return Err(Reason::TooManyDevices.into());
        }
        let (session_no, lost_sessions) = (user.next_session_no.max(floor).max(1), lost_sessions(&user, floor));
        let nonce = state::own(&self.nonce);
        let (known, rules) = (device.is_some(), txn.ctx.rules());
        let used_ms = if txn.ctx.level >= LEVEL_4 { txn.ctx.stamp.0 } else { 0 };
        if known {
            let row = state::change::<DeviceRow>(txn.rows, &device_key)?;
            if row.superseded.len() >= rules.superseded_nonces {
                row.superseded.remove(0);
            }
            let old = std::mem::replace(&mut row.nonce, nonce);
            row.superseded.push(OldNonce { nonce: old });
            row.session_no = session_no;
            row.used_ms = used_ms;
        } else {
            let row = DeviceRow { nonce, session_no, superseded: Vec::new(), registered_ms: txn.ctx.stamp.0, used_ms };
            txn.rows.put(device_key, row.into());
        }
        let devices = user.devices + u32::from(!known);
        txn.rows.put(user_key, UserRow { devices, next_session_no: session_no + 1, lost_sessions, ..user }.into());
        if !known && devices > rules.devices_kept {
            super::crowded(txn, Crowd::Devices);
        }
        Ok(Outcome::SessionOpened { session_no: SessionNo(session_no), status })
    }
}

/// Where it stands whether the session that a command opens goes on already: the rows of its user and its device, and the
/// nonce that the device has then. `None` for other commands.
pub fn opened(command: &Command) -> Option<(RowKey, RowKey, &Bytes)> {
    let Some(Op::OpenSession(open)) = &command.op else { return None };
    let user = Entity::user(command::text(&command.app), command::text(&command.target));
    Some((user_key(&user), device_key(&user, command::text(&open.device)), &open.nonce))
}
