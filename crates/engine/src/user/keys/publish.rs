//! Stores the keys that a device publishes. A delayed repeat never undoes an approval or brings a claimed package back.

use stentor_proto::{
    Bytes,
    ids::DeviceId,
    internal::{DeviceRow, KeyPackagesRow, KeyPublication, KeyedDevice, UserKeysRow},
    reason::Reason,
    v1::{DeviceKey, PublishKeysRequest, Refusal},
};

use super::{Keys, is_approved, name, packages::packages_key};
use crate::{apply::Txn, operation::Stop, rows::Rows, state, user::device_key};

/// Of an Ed25519 public key, and of its signatures.
const KEY_BYTES: usize = 32;
const SIGNATURE_BYTES: usize = 64;
const MAX_PROOF_BYTES: usize = 256;
const MAX_PACKAGES: usize = 100;
const MAX_PACKAGE_BYTES: usize = 1_024;

fn check_length(field: &str, bytes: &Bytes, length: usize, may_be_empty: bool) -> Result<(), Refusal> {
    if bytes.len() == length || may_be_empty && bytes.is_empty() {
        return Ok(());
    }
    Err(Reason::Malformed.with(format!("`{field}` has {} bytes; expected {length}", bytes.len())))
}

pub(super) fn check(publication: &KeyPublication) -> Result<(), Refusal> {
    let (request, bad) = (publication.request.as_deref().ok_or(Reason::Malformed)?, Reason::Malformed);
    DeviceId::check_field("device", publication.device.as_bytes())?;
    check_length("expectUserKey", &request.expect_user_key, KEY_BYTES, true)?;
    check_length("userKey", &request.user_key, KEY_BYTES, true)?;
    if let Some(device) = &request.device {
        check_length("device.key", &device.key, KEY_BYTES, false)?;
        check_length("device.signature", &device.signature, SIGNATURE_BYTES, true)?;
        bad.at_most("device.approvalProof", device.approval_proof.len(), MAX_PROOF_BYTES, "bytes")?;
    }
    bad.at_most("keyPackages", request.key_packages.len(), MAX_PACKAGES, "entries")?;
    for package in &request.key_packages {
        if package.is_empty() {
            return Err(bad.with("`keyPackages` has an empty entry"));
        }
        bad.at_most("keyPackages", package.len(), MAX_PACKAGE_BYTES, "bytes")?;
    }
    if !request.key_packages.is_empty() && request.key_packages_no == 0 {
        return Err(bad.with("`keyPackagesNo` is missing"));
    }
    bad.at_most("lastResort", request.last_resort.len(), MAX_PACKAGE_BYTES, "bytes")
}

pub(super) fn apply<R: Rows>(txn: &mut Txn<'_, R>, keys: &mut Keys, publication: &KeyPublication) -> Result<(), Stop> {
    let (request, id) = (publication.request.as_deref().ok_or(Reason::Malformed)?, publication.device.as_str());
    // The row of the device bounds the number of devices with keys, and its eviction removes them.
    match state::read::<DeviceRow>(txn.rows, &device_key(&keys.user, id))? {
        None => return Err(Reason::UnknownDevice.into()),
        Some(device) if device.signed_out.is_some() => return Err(Reason::DeviceSignedOut.into()),
        Some(_) => {}
    }
    let key = packages_key(&keys.user, id);
    let stored = state::read::<KeyPackagesRow>(txn.rows, &key)?.cloned().unwrap_or_default();
    set_user_key(txn, keys, request)?;
    let devices = &mut keys.row.devices;
    let is_same = |it: &KeyedDevice| match (&it.key, &request.device) {
        (Some(old), Some(new)) => old.key == new.key,
        _ => true,
    };
    devices.retain(|it| name(it) != id || is_same(it));
    let is_new = devices.iter().all(|it| name(it) != id);
    if let Some(new) = request.device.as_ref().filter(|_| is_new) {
        let (device, key, created_ms) = (id.to_owned(), state::own(&new.key), txn.ctx.shown().0);
        let key = Some(DeviceKey { device, key, created_ms, ..DeviceKey::default() });
        devices.push(KeyedDevice { key, ..KeyedDevice::default() });
    }
    let mut packages = if is_new { KeyPackagesRow::default() } else { stored.clone() };
    let has_packages = !request.key_packages.is_empty() || !request.last_resort.is_empty();
    match devices.iter_mut().find(|it| name(it) == id) {
        Some(device) => update(device, publication, request)?,
        None if has_packages || request.user_key.is_empty() => return Err(Reason::UnknownDevice.into()),
        None => {}
    }
    if !request.key_packages.is_empty() && request.key_packages_no > packages.no {
        packages.packages = request.key_packages.iter().map(state::own).collect();
        packages.no = request.key_packages_no;
    }
    // From here on nothing is refused.
    if packages != stored {
        if packages == KeyPackagesRow::default() { txn.rows.remove(&key) } else { txn.rows.put(key, packages.into()) }
    }
    Ok(())
}

fn set_user_key<R: Rows>(txn: &Txn<'_, R>, keys: &mut Keys, request: &PublishKeysRequest) -> Result<(), Reason> {
    if request.user_key.is_empty() {
        return keys.expect(&request.expect_user_key);
    }
    if request.user_key == keys.row.user_key {
        return Ok(());
    }
    if request.expect_user_key != keys.row.user_key {
        return Err(Reason::WrongUserKey);
    }
    let (user_key, clock) = (state::own(&request.user_key), keys.tick(txn));
    keys.row = UserKeysRow { user_key, clock, generation: clock, ..UserKeysRow::default() };
    Ok(())
}

fn update(device: &mut KeyedDevice, publication: &KeyPublication, request: &PublishKeysRequest) -> Result<(), Reason> {
    if publication.issued_ms >= device.issued_ms {
        (device.credential, device.issued_ms) = (publication.credential, publication.issued_ms);
    }
    if !request.last_resort.is_empty() {
        device.last_resort = state::own(&request.last_resort);
    }
    if let (Some(key), Some(new)) = (&mut device.key, &request.device) {
        if !new.signature.is_empty() {
            (key.signature, key.approval_proof) = (state::own(&new.signature), Bytes::new());
            device.approval_secrets = Bytes::new();
        } else if key.signature.is_empty() && key.approval_proof != new.approval_proof {
            // The secrets were sealed for the previous code.
            (key.approval_proof, device.approval_secrets) = (state::own(&new.approval_proof), Bytes::new());
        }
    }
    if is_approved(device) && device.last_resort.is_empty() { Err(Reason::Malformed) } else { Ok(()) }
}
