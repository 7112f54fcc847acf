//! Keeps the device's keys on the server: the first publication, the wait for approval, renewal, and what a restore or a
//! removal has dropped. A secret is always stored before the server learns of it.

use bytes::Bytes;
use openmls_traits::{crypto::OpenMlsCrypto, types::SignatureScheme};
use prost::Message;
use stentor_proto::{method::encryption, reason::Reason, v1};

use super::{Credential, DAY_MS, Identity, Own, approval, get_keys, packages, pins::MAX_FORMER_KEYS, status, warnings};
use crate::{
    Error, Result,
    context::{Batch, Context},
    pb::{self, WarningKind, notice::Notice},
    resend::due,
    rows::{DeviceRow, UserSecrets},
    vault,
};

const RENEW_MS: u64 = 30 * DAY_MS;
/// The most devices of a user that the status lists.
const MAX_DEVICES: usize = 1000;
/// Each further attempt follows a change of the user key by another device.
const ATTEMPTS: usize = 4;

impl Identity {
    /// Compares the device's keys with the server's, and publishes what is missing.
    pub(crate) async fn refresh(&self, context: &Context) -> Result<()> {
        let _turn = self.changing.lock().await;
        self.refresh_locked(context).await.map(drop)
    }

    /// Also returns the user's keys as they were read.
    pub(super) async fn refresh_locked(&self, context: &Context) -> Result<v1::UserKeys> {
        for _ in 0..ATTEMPTS {
            let before = status(&self.row());
            let result = Box::pin(self.reconcile(context)).await;
            self.report(context, &before);
            match result {
                Err(error) if error.is(Reason::WrongUserKey) => {}
                Err(error) => return Err(error),
                Ok(keys) => {
                    self.checked(context);
                    return Ok(keys);
                }
            }
        }
        Err(Reason::Unavailable.with("the user key keeps changing").into())
    }

    pub(crate) async fn replace_user_key(&self, context: &Context, _: pb::ReplaceUserKeyRequest) -> Result<pb::Status> {
        let _turn = self.changing.lock().await;
        let earlier = self.row().proposed.clone();
        let keys = self.refresh_locked(context).await?;
        // Otherwise this is the retry of a call that has succeeded.
        if earlier.is_none() || earlier != self.secrets() {
            let before = status(&self.row());
            let mut row = DeviceRow::clone(&self.row());
            Box::pin(self.propose(context, &mut row, &keys.user_key)).await?;
            self.report(context, &before);
            self.refresh_locked(context).await?;
        }
        Ok(status(&self.row()))
    }

    /// Reports a new status. A new approval or recovery key also starts the archive.
    pub(super) fn report(&self, context: &Context, before: &pb::Status) {
        let now = status(&self.row());
        if now.approved && (!before.approved || now.has_recovery_key != before.has_recovery_key) {
            context.host.notify(Notice::MaintainMs(context.host.now_ms()));
        }
        if now.approved && !before.approved {
            // Messages have been shown as undecryptable for that cause.
            context.host.notify(Notice::Reload(String::new()));
        }
        if now != *before {
            context.host.notify(Notice::Status(now));
        }
    }

    async fn reconcile(&self, context: &Context) -> Result<v1::UserKeys> {
        let (mut keys, mut response) = get_keys(context, &context.user).await?;
        let mut row = DeviceRow::clone(&self.row());
        if row.public_key.is_empty() {
            (row.private_key, row.public_key) = key_pair(context)?;
        }
        if self.settle_user_key(context, &mut row, &keys.user_key, &response.approval_secrets).await? {
            (keys, response) = get_keys(context, &context.user).await?;
        }
        let listed = keys.devices.iter().find(|device| device.device == context.device && device.key == row.public_key);
        match row.secrets.clone().filter(|secrets| secrets.public_key == keys.user_key) {
            Some(secrets) => {
                let signature = Credential::sign(context, &secrets, &row.public_key)?.signature;
                let due = listed.is_none_or(|device| device.signature != signature[..])
                    || !row.approved
                    || !row.unpublished.is_empty()
                    || response.key_packages < packages::PACKAGES / 2
                    || context.host.now_ms().abs_diff(row.packages_ms) > RENEW_MS;
                (row.approved, row.approval_code) = (true, Bytes::new());
                if due || row.packages_ms == 0 {
                    self.publish(context, &mut row, &secrets, None).await?;
                }
                keep_recovery(context, &mut row, &keys.user_key, response.recovery_secrets).await?;
            }
            None => {
                row.recovery = approval::signed(context, &keys.user_key, response.recovery_secrets);
                self.await_approval(context, &mut row, &keys.user_key, listed).await?;
            }
        }
        row.devices = self.devices(context, &row, &keys);
        self.save(context, Batch::default(), &row).await?;
        Ok(keys)
    }

    /// Takes the secrets of the server's user key if they have arrived, or sets that key. Returns whether it has set it.
    async fn settle_user_key(
        &self,
        context: &Context,
        row: &mut DeviceRow,
        user_key: &Bytes,
        shared: &[u8],
    ) -> Result<bool> {
        if let Some(secrets) = row.proposed.clone().filter(|secrets| secrets.public_key == user_key) {
            self.adopt(context, row, secrets).await?;
        } else if let Some(secrets) = approval::open_shared(context, row, user_key, shared)? {
            row.approved_ms = context.host.now_ms();
            self.adopt(context, row, secrets).await?;
        }
        match row.secrets.clone() {
            None if user_key.is_empty() => self.propose(context, row, user_key).await?,
            // The server has lost the key, or has gone back to an earlier one.
            Some(secrets) if user_key.is_empty() || secrets.former_keys.contains(user_key) => {
                self.publish(context, row, &secrets, Some(user_key)).await?;
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// Replaces the user key `present`, which may be empty, by a new one.
    async fn propose(&self, context: &Context, row: &mut DeviceRow, present: &Bytes) -> Result<()> {
        let covers = |secrets: &UserSecrets| present.is_empty() || secrets.former_keys.contains(present);
        let secrets = match row.proposed.clone().filter(covers) {
            Some(secrets) => secrets,
            None => new_secrets(context, present, row.secrets.as_ref())?,
        };
        row.proposed = Some(secrets.clone());
        // The packages wait in a copy: the row keeps the old key's until the server has accepted the new one.
        let mut batch = Batch::default();
        let mut next = DeviceRow { unpublished: Vec::new(), ..row.clone() };
        prepare(context, &mut batch, &mut next, &secrets).await?;
        row.packages_no = next.packages_no;
        row.unpublished.clear();
        self.save(context, batch, row).await?;
        send(context, &next, &secrets, Some(present)).await?;
        row.approved_ms = 0;
        self.adopt(context, row, secrets).await?;
        row.packages_ms = context.host.now_ms().max(1);
        self.save(context, Batch::default(), row).await
    }

    /// Makes these the user's secrets. Packages for them are then due.
    pub(super) async fn adopt(&self, context: &Context, row: &mut DeviceRow, secrets: UserSecrets) -> Result<()> {
        if let Some(old) = row.secrets.as_ref().filter(|old| old.public_key != secrets.public_key) {
            self.retire_own_key(context, old.public_key.clone()).await?;
        }
        (row.secrets, row.proposed, row.recovery) = (Some(secrets), None, None);
        (row.approved, row.approval_code, row.packages_ms) = (true, Bytes::new(), 0);
        row.unpublished.clear();
        let mut batch = Batch::default();
        warnings::clear(context, &mut batch, WarningKind::KeyChanged, &context.user);
        due::mark_requests(context, &mut batch)?;
        // The next check of the conversations renews the device's own requests.
        batch.remove(vault::CHECKED.into());
        self.save(context, batch, row).await
    }

    /// Publishes the signed device key with new packages, and the user key if it `replaces` one.
    async fn publish(
        &self,
        context: &Context,
        row: &mut DeviceRow,
        secrets: &UserSecrets,
        replaces: Option<&Bytes>,
    ) -> Result<()> {
        let mut batch = Batch::default();
        prepare(context, &mut batch, row, secrets).await?;
        self.save(context, batch, row).await?;
        send(context, row, secrets, replaces).await?;
        row.unpublished.clear();
        row.packages_ms = context.host.now_ms().max(1);
        self.save(context, Batch::default(), row).await
    }

    async fn await_approval(
        &self,
        context: &Context,
        row: &mut DeviceRow,
        user_key: &Bytes,
        listed: Option<&v1::DeviceKey>,
    ) -> Result<()> {
        let mut batch = Batch::default();
        let warning = row.approved.then(|| warnings::new(context, WarningKind::KeyChanged, "", &context.user, ""));
        if let Some(warning) = &warning {
            warnings::put(&mut batch, warning);
        }
        row.approved = false;
        if row.approval_code.is_empty() {
            let code: approval::Code = context.random()?;
            row.approval_code = code.to_vec().into();
        }
        self.save(context, batch, row).await?;
        if let Some(warning) = warning {
            context.host.notify(Notice::Warning(warning));
        }
        let subject = approval::subject(context, &context.device, &row.public_key, user_key);
        let approval_proof = approval::proof(context, &row.approval_code, &subject)?;
        if listed.is_none_or(|device| device.approval_proof != approval_proof) {
            let device = Some(v1::DeviceKey { key: row.public_key.clone(), approval_proof, ..Default::default() });
            let request = v1::PublishKeysRequest { expect_user_key: user_key.clone(), device, ..Default::default() };
            context.call::<encryption::PublishKeys>(request).await?;
        }
        Ok(())
    }

    /// The user's devices. `keys` may have been read before this one was published.
    fn devices(&self, context: &Context, row: &DeviceRow, keys: &v1::UserKeys) -> Vec<pb::OwnDevice> {
        let describe = |device: &v1::DeviceKey| {
            let credential = Credential::listed(&context.app, keys, device);
            let signed = credential.is_some_and(|credential| self.is_signed(context, &credential, &device.key));
            let approved = if device.device == context.device { row.approved } else { signed };
            pb::OwnDevice { device: device.device.clone(), approved, created_ms: device.created_ms }
        };
        let mut devices = Vec::from_iter(keys.devices.iter().take(MAX_DEVICES).map(describe));
        if devices.iter().all(|listed| listed.device != context.device) {
            let (device, created_ms) = (context.device.clone(), context.host.now_ms());
            devices.push(pb::OwnDevice { device, approved: row.approved, created_ms });
        }
        devices
    }
}

/// Makes packages, unless some still await their publication.
async fn prepare(context: &Context, batch: &mut Batch, row: &mut DeviceRow, secrets: &UserSecrets) -> Result<()> {
    if row.unpublished.is_empty() {
        row.packages_no = context.host.now_ms().max(row.packages_no + 1);
        let own = Own::new(context, row, secrets)?;
        row.unpublished = packages::renew(context, batch, &own, row.packages_no).await?;
    }
    Ok(())
}

async fn send(context: &Context, row: &DeviceRow, secrets: &UserSecrets, replaces: Option<&Bytes>) -> Result<()> {
    let signature = Credential::sign(context, secrets, &row.public_key)?.signature.to_vec().into();
    let mut packages = row.unpublished.iter().cloned();
    let request = v1::PublishKeysRequest {
        expect_user_key: replaces.unwrap_or(&secrets.public_key).clone(),
        user_key: replaces.map(|_| secrets.public_key.clone()).unwrap_or_default(),
        device: Some(v1::DeviceKey { key: row.public_key.clone(), signature, ..Default::default() }),
        last_resort: packages.next().unwrap_or_default(),
        key_packages: packages.collect(),
        key_packages_no: row.packages_no,
    };
    context.call::<encryption::PublishKeys>(request).await.map(drop)
}

/// Keeps the newer of the server's and the device's secrets for the recovery key, in both places.
async fn keep_recovery(context: &Context, row: &mut DeviceRow, user_key: &Bytes, stored: Bytes) -> Result<()> {
    match (&row.recovery, approval::signed(context, user_key, stored)) {
        (Some(own), stored) if stored.as_ref().is_none_or(|stored| stored.no < own.no) => {
            approval::share(context, user_key, "", own.encode_to_vec().into()).await
        }
        (_, stored) => {
            row.recovery = stored;
            Ok(())
        }
    }
}

fn new_secrets(context: &Context, present: &Bytes, known: Option<&UserSecrets>) -> Result<UserSecrets> {
    let (private_key, public_key) = key_pair(context)?;
    let known = known.into_iter().flat_map(|known| std::iter::once(&known.public_key).chain(&known.former_keys));
    let mut former_keys = Vec::from_iter(std::iter::once(present).chain(known).filter(|key| key.len() == 32).cloned());
    former_keys.dedup();
    former_keys.truncate(MAX_FORMER_KEYS);
    Ok(UserSecrets { private_key, public_key, archive_key: context.random::<32>()?.to_vec().into(), former_keys })
}

/// The private and the public key.
fn key_pair(context: &Context) -> Result<(Bytes, Bytes)> {
    let (private, public) = context.crypto.signature_key_gen(SignatureScheme::ED25519).map_err(Error::internal)?;
    Ok((private.into(), public.into()))
}
