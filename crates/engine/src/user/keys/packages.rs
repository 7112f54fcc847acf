//! Claims of key packages. An outcome carries no bytes, so a claim is recorded with its package and read afterwards. That
//! record also gives a repeat the same package, and limits how fast a device's packages can be used up.

use stentor_proto::{
    Bytes,
    ids::DeviceId,
    internal::{KeyClaim, KeyPackagesRow, KeyedDevice, PackageClaim},
    reason::Reason,
    v1::Refusal,
};

use super::{Keys, is_approved, name};
use crate::{
    apply::{ApplyError, Txn},
    key::{Entity, Kind, RowKey},
    rows::Rows,
    rules::Rules,
    state,
};

/// The length of a claim's id.
pub const CLAIM_BYTES: usize = 16;
/// How long a claim is recorded.
pub(super) const KEPT_MS: u64 = 10 * 60_000;
/// Single-use packages that a device gives within that time.
pub(super) const SINGLE_USE_CLAIMS: usize = 32;
/// Recorded claims of a device. Beyond it, the oldest claim of the last resort is forgotten.
pub(super) const MAX_CLAIMS: usize = 256;

/// The row of a device's single-use packages.
pub fn packages_key(user: &Entity, device: &str) -> RowKey {
    user.key(Kind::KeyPackages, &[device.as_bytes()])
}

/// The package that a claim has got of a device; `None` if it is not recorded.
pub fn claimed(device: &KeyedDevice, row: &KeyPackagesRow, id: &[u8]) -> Option<Bytes> {
    let claim = row.claims.iter().find(|it| it.id == id)?;
    Some(if claim.package.is_empty() { device.last_resort.clone() } else { claim.package.clone() })
}

pub(super) fn check(claim: &KeyClaim, rules: &Rules) -> Result<(), Refusal> {
    if claim.id.len() != CLAIM_BYTES {
        return Err(Reason::Malformed.refusal());
    }
    Reason::TooManyDevices.at_most("devices", claim.devices.len(), rules.devices as usize, "entries")?;
    claim.devices.iter().try_for_each(|device| DeviceId::check_field("devices.device", device.as_bytes()).map(drop))
}

pub(super) fn claim<R: Rows>(txn: &mut Txn<'_, R>, keys: &Keys, claim: &KeyClaim) -> Result<(), ApplyError> {
    let (mut changed, now_ms) = (Vec::new(), txn.ctx.stamp.0);
    for device in keys.row.devices.iter().filter(|it| is_approved(it) && claim.devices.iter().any(|id| id == name(it)))
    {
        let key = packages_key(&keys.user, name(device));
        let mut row = state::read::<KeyPackagesRow>(txn.rows, &key)?.cloned().unwrap_or_default();
        if row.claims.iter().any(|it| it.id == claim.id) {
            continue;
        }
        row.claims.retain(|it| now_ms.saturating_sub(it.at_ms) < KEPT_MS);
        let has_allowance = row.claims.iter().filter(|it| !it.package.is_empty()).count() < SINGLE_USE_CLAIMS;
        let package = if has_allowance { row.packages.pop().unwrap_or_default() } else { Bytes::new() };
        if row.claims.len() >= MAX_CLAIMS {
            let oldest = row.claims.iter().position(|it| it.package.is_empty());
            row.claims.remove(oldest.unwrap_or_default());
        }
        row.claims.push(PackageClaim { id: state::own(&claim.id), at_ms: now_ms, package });
        changed.push((key, row));
    }
    changed.into_iter().for_each(|(key, row)| txn.rows.put(key, row.into()));
    Ok(())
}
