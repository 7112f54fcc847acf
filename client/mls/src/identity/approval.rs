//! How a new device gets the user's secrets: under the code that it shows, or under the recovery key. The server knows neither,
//! so it can neither read the secrets nor substitute a device or a user key.

use bytes::Bytes;
use openmls_traits::{crypto::OpenMlsCrypto, types::SignatureScheme};
use prost::Message;
use stentor_proto::{encryption::recovery_statement, method::encryption, v1};

use super::{Identity, get_keys, secret, status};
use crate::{
    Error, Result,
    context::{Batch, Context},
    ids, pb,
    rows::{DeviceRow, SealedSecrets, UserSecrets},
};

pub(super) type Code = [u8; 16];
type RecoveryKey = [u8; 32];

const APPROVAL: &str = "stentor approval";
const RECOVERY: &str = "stentor recovery";

impl Identity {
    pub(crate) async fn approve(&self, context: &Context, request: pb::ApproveRequest) -> Result<pb::ApproveResponse> {
        let refuse = |message: &str| Error::refused("BAD_APPROVAL_CODE", message);
        let code: Code =
            secret::parse(&request.code).ok_or_else(|| refuse("an approval code has 26 letters and digits"))?;
        let keys = {
            let _turn = self.changing.lock().await;
            self.refresh_locked(context).await?
        };
        let secrets = self.secrets().ok_or_else(Error::not_approved)?;
        for device in keys.devices.iter().filter(|device| device.signature.is_empty()) {
            let subject = subject(context, &device.device, &device.key, &secrets.public_key);
            if proof(context, &code, &subject)? == device.approval_proof {
                // The history goes first, so that it is there when the other device looks.
                self.archive.transfer(context, self).await?;
                *self.last_approval.lock() = Some((code, device.device.clone()));
                let sealed = seal(context, &code, APPROVAL, &subject, &secrets)?;
                share(context, &secrets.public_key, &device.device, sealed).await?;
                return Ok(pb::ApproveResponse { device: device.device.clone() });
            }
        }
        let approved = |name: &String| self.row().devices.iter().any(|own| own.device == *name && own.approved);
        let last = self.last_approval.lock().clone();
        let device = last.filter(|(last, device)| *last == code && approved(device)).map(|(_, device)| device);
        device
            .map(|device| pb::ApproveResponse { device })
            .ok_or_else(|| refuse("no device of this user shows this code"))
    }

    pub(crate) async fn create_recovery_key(
        &self,
        context: &Context,
        _: pb::CreateRecoveryKeyRequest,
    ) -> Result<pb::RecoveryKey> {
        let _turn = self.changing.lock().await;
        self.refresh_locked(context).await?;
        let secrets = self.secrets().ok_or_else(Error::not_approved)?;
        let key: RecoveryKey = context.random()?;
        let mut row = DeviceRow::clone(&self.row());
        let before = status(&row);
        // The number outranks an earlier attempt that reaches the server late.
        let stored_no = row.recovery.as_ref().map_or(0, |stored| stored.no);
        row.recovery_no = context.host.now_ms().max(row.recovery_no.max(stored_no).saturating_add(1));
        self.save(context, Batch::default(), &row).await?;
        let sealed = seal(context, &key, RECOVERY, &self.user, &secrets)?;
        let mut sealed = SealedSecrets { sealed, no: row.recovery_no, signature: Bytes::new() };
        let signature = context.crypto.sign(SignatureScheme::ED25519, &statement(&sealed), &secrets.private_key);
        sealed.signature = signature.map_err(Error::internal)?.into();
        share(context, &secrets.public_key, "", sealed.encode_to_vec().into()).await?;
        row.recovery = Some(sealed);
        self.save(context, Batch::default(), &row).await?;
        self.report(context, &before);
        Ok(pb::RecoveryKey { key: secret::format(&key) })
    }

    pub(crate) async fn recover(&self, context: &Context, request: pb::RecoveryKey) -> Result<pb::Status> {
        let refuse = |message: &str| Error::refused("BAD_RECOVERY_KEY", message);
        let key: RecoveryKey =
            secret::parse(&request.key).ok_or_else(|| refuse("a recovery key has 52 letters and digits"))?;
        let turn = self.changing.lock().await;
        let (keys, response) = get_keys(context, &context.user).await?;
        let stored = signed(context, &keys.user_key, response.recovery_secrets)
            .ok_or_else(|| refuse("the user has no recovery key"))?;
        let secrets = open(context, &key, RECOVERY, &self.user, &stored.sealed)?;
        let secrets = secrets.filter(|secrets| secrets.public_key == keys.user_key);
        let secrets = secrets.ok_or_else(|| refuse("this is not the user's present recovery key"))?;
        self.refresh_locked(context).await?;
        if !self.is_approved() {
            let before = status(&self.row());
            let mut row = DeviceRow { approved_ms: context.host.now_ms(), ..DeviceRow::clone(&self.row()) };
            self.adopt(context, &mut row, secrets).await?;
            let result = self.refresh_locked(context).await;
            self.report(context, &before);
            result?;
        }
        drop(turn);
        self.archive.sync_what_fits(context, self).await?;
        Ok(status(&self.row()))
    }
}

/// The server's secrets for the recovery key, if the user key has signed them.
pub(super) fn signed(context: &Context, user_key: &[u8], stored: Bytes) -> Option<SealedSecrets> {
    SealedSecrets::decode(stored).ok().filter(|it| {
        context.crypto.verify_signature(SignatureScheme::ED25519, &statement(it), user_key, &it.signature).is_ok()
    })
}

fn statement(secrets: &SealedSecrets) -> Vec<u8> {
    recovery_statement(secrets.no, &secrets.sealed)
}

/// What a code vouches for: a device with its key, under a user key.
pub(super) fn subject(context: &Context, device: &str, device_key: &[u8], user_key: &[u8]) -> Vec<u8> {
    let member = ids::member_id(&context.app, &context.user, device);
    [&member[..], &(device_key.len() as u64).to_be_bytes(), device_key, user_key].concat()
}

pub(super) fn proof(context: &Context, code: &[u8], subject: &[u8]) -> Result<Bytes> {
    secret::derive(context, code, "stentor approval proof", subject)
}

/// The secrets that another device has left, if they are for this device's code and for this user key.
pub(super) fn open_shared(
    context: &Context,
    row: &DeviceRow,
    user_key: &[u8],
    shared: &[u8],
) -> Result<Option<UserSecrets>> {
    // Without a code, anybody could derive the key.
    if row.approval_code.is_empty() || shared.is_empty() {
        return Ok(None);
    }
    let subject = subject(context, &context.device, &row.public_key, user_key);
    Ok(open(context, &row.approval_code, APPROVAL, &subject, shared)?.filter(|secrets| secrets.public_key == user_key))
}

/// Leaves sealed secrets for a device, or for the recovery key.
pub(super) async fn share(context: &Context, user_key: &Bytes, device: &str, secrets: Bytes) -> Result<()> {
    let request = v1::ShareSecretsRequest { expect_user_key: user_key.clone(), device: device.into(), secrets };
    context.call::<encryption::ShareSecrets>(request).await.map(drop)
}

fn seal(context: &Context, code: &[u8], label: &str, subject: &[u8], secrets: &UserSecrets) -> Result<Bytes> {
    secret::seal(context, &secret::derive(context, code, label, subject)?, &secrets.encode_to_vec())
}

fn open(context: &Context, code: &[u8], label: &str, subject: &[u8], sealed: &[u8]) -> Result<Option<UserSecrets>> {
    let plain = secret::open(context, &secret::derive(context, code, label, subject)?, sealed);
    Ok(plain.and_then(|plain| UserSecrets::decode(plain).ok()))
}
