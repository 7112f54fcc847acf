//! Who this device and its peers are (docs/internals/encryption.md, "Identity"): the device key, the user's secrets, key
//! packages, pins and warnings.
//!
//! Locks are taken in the order `archiving`, `changing`, `pinning`. Memory changes only after the write of the rows.

mod approval;
mod credential;
mod packages;
mod pins;
mod publish;
pub(crate) mod secret;
#[cfg(test)]
pub(crate) mod tests;
pub(crate) mod warnings;

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

pub(crate) use credential::Credential;
use futures_util::lock::Mutex as AsyncMutex;
use openmls::prelude::{Ciphersuite, CredentialWithKey};
use openmls_basic_credential::SignatureKeyPair;
use openmls_traits::types::SignatureScheme;
use parking_lot::Mutex;
pub(crate) use pins::{KeyHistory, Verdict};
use stentor_proto::{method::encryption, reason::Reason, v1};

use crate::{
    Error, Result,
    archive::Archive,
    context::{Batch, Context},
    ids::{self, Id},
    pb,
    rows::{DeviceRow, UserSecrets},
};

/// The only cipher suite.
pub(crate) const SUITE: Ciphersuite = Ciphersuite::MLS_128_DHKEMX25519_AES128GCM_SHA256_Ed25519;
pub(crate) const DAY_MS: u64 = 24 * 60 * 60 * 1000;
const KEY: &str = "k/device";
/// A device that awaits approval asks often while its code is likely to be on the screen, and rarely afterwards.
const CODE_SHOWN_MS: u64 = 10 * 60 * 1000;
const FAST_POLL_MS: u64 = 2000;
const SLOW_POLL_MS: u64 = 60_000;

/// What this device signs with. The signer never changes; the credential changes with the user key.
pub(crate) struct Own {
    pub(crate) signer: SignatureKeyPair,
    pub(crate) credential: CredentialWithKey,
}

impl Own {
    fn new(context: &Context, row: &DeviceRow, secrets: &UserSecrets) -> Result<Self> {
        let (private, public) = (row.private_key.to_vec(), row.public_key.to_vec());
        let credential = Credential::sign(context, secrets, &public)?.to_mls();
        Ok(Self {
            credential: CredentialWithKey { credential, signature_key: public.clone().into() },
            signer: SignatureKeyPair::from_raw(SignatureScheme::ED25519, private, public),
        })
    }
}

struct State {
    row: Arc<DeviceRow>,
    /// Set once the server has the signed key and packages.
    own: Option<Arc<Own>>,
}

impl State {
    fn new(context: &Context, row: DeviceRow) -> Result<Self> {
        let secrets = row.secrets.as_ref().filter(|_| row.approved && row.packages_ms > 0);
        let own = secrets.map(|secrets| Own::new(context, &row, secrets)).transpose()?.map(Arc::new);
        Ok(Self { row: Arc::new(row), own })
    }
}

/// The keys of a device, and what it knows of the keys of others.
pub(crate) struct Identity {
    user: Id,
    state: Mutex<State>,
    pins: Mutex<pins::Pins>,
    /// Held from reading the device's row or its keys on the server until writing them.
    changing: AsyncMutex<()>,
    /// Held from reading pins or warnings until writing them.
    pinning: AsyncMutex<()>,
    /// When the keys on the server are to be checked.
    check_ms: AtomicU64,
    /// When the application last asked for the status.
    asked_ms: AtomicU64,
    /// The last code that was entered here, with its device, for a retry.
    last_approval: Mutex<Option<(approval::Code, String)>>,
    archive: Archive,
}

impl Identity {
    /// Reads the rows. It makes no request.
    pub(crate) async fn load(context: &Context) -> Result<Self> {
        Ok(Self {
            user: ids::user_id(&context.app, &context.user),
            state: Mutex::new(State::new(context, context.get(KEY).await?.unwrap_or_default())?),
            pins: Mutex::new(pins::Pins::load(context).await?),
            changing: AsyncMutex::default(),
            pinning: AsyncMutex::default(),
            check_ms: AtomicU64::new(0),
            asked_ms: AtomicU64::new(0),
            last_approval: Mutex::default(),
            archive: Archive::default(),
        })
    }

    /// False also before the device has first reached the server.
    pub(crate) fn is_approved(&self) -> bool {
        self.row().approved
    }

    /// The signer and the credential. It asks the server only while the device is not published or not approved.
    pub(crate) async fn own(&self, context: &Context) -> Result<Arc<Own>> {
        let own = self.state.lock().own.clone();
        if let Some(own) = own {
            return Ok(own);
        }
        self.refresh(context).await?;
        self.state.lock().own.clone().ok_or_else(Error::not_approved)
    }

    /// Does what is due on the server, and returns when to call it again.
    pub(crate) async fn maintain(&self, context: &Context, connected: bool) -> Result<u64> {
        if connected {
            self.check_by(0);
        }
        if self.check_ms.load(Ordering::Relaxed) <= context.host.now_ms() {
            match self.refresh(context).await {
                // The operator has not decided yet.
                Err(error) if error.is(Reason::EncryptionForbidden) => return Ok(context.host.now_ms() + DAY_MS),
                result => result?,
            }
        }
        let archive_ms = self.archive.maintain(context, self, connected).await?;
        Ok(archive_ms.min(self.check_ms.load(Ordering::Relaxed)))
    }

    pub(crate) async fn get_status(&self, context: &Context, _: pb::GetStatusRequest) -> Result<pb::Status> {
        self.asked_ms.store(context.host.now_ms(), Ordering::Relaxed);
        self.refresh(context).await?;
        Ok(status(&self.row()))
    }

    pub(crate) async fn sync_archive(&self, context: &Context, _: pb::SyncArchiveRequest) -> Result<pb::Done> {
        self.refresh(context).await?;
        self.archive.sync(context, self).await.map(|()| pb::Done {})
    }

    pub(crate) fn row(&self) -> Arc<DeviceRow> {
        self.state.lock().row.clone()
    }

    /// The user's secrets, if the device is approved.
    pub(crate) fn secrets(&self) -> Option<UserSecrets> {
        let row = self.row();
        row.secrets.clone().filter(|_| row.approved)
    }

    /// Moves the next check forward. Returns whether it was later.
    fn check_by(&self, due_ms: u64) -> bool {
        self.check_ms.fetch_min(due_ms, Ordering::Relaxed) > due_ms
    }

    /// Plans the check that follows a successful one.
    fn checked(&self, context: &Context) {
        let now_ms = context.host.now_ms();
        let shown = now_ms.saturating_sub(self.asked_ms.load(Ordering::Relaxed)) < CODE_SHOWN_MS;
        let wait_ms = match (self.is_approved(), shown) {
            (true, _) => DAY_MS,
            (false, true) => FAST_POLL_MS,
            (false, false) => SLOW_POLL_MS,
        };
        if self.check_ms.swap(now_ms + wait_ms, Ordering::Relaxed) > now_ms + wait_ms {
            context.host.notify(pb::notice::Notice::MaintainMs(now_ms + wait_ms));
        }
    }

    /// Writes the device's row with the batch. The caller holds `changing`.
    async fn save(&self, context: &Context, mut batch: Batch, row: &DeviceRow) -> Result<()> {
        if *self.row() == *row {
            return batch.write(context).await;
        }
        let state = State::new(context, row.clone())?;
        batch.put(KEY.into(), row);
        batch.write(context).await?;
        *self.state.lock() = state;
        Ok(())
    }
}

fn status(row: &DeviceRow) -> pb::Status {
    pb::Status {
        approved: row.approved,
        approval_code: secret::format(&row.approval_code),
        has_recovery_key: row.recovery.is_some(),
        devices: row.devices.clone(),
    }
}

/// A user's keys, under the name that was asked for, and the rest of the response.
pub(crate) async fn get_keys(context: &Context, user: &str) -> Result<(v1::UserKeys, v1::GetKeysResponse)> {
    let asked = if user == context.user { "" } else { user };
    let mut response = context.call::<encryption::GetKeys>(v1::GetKeysRequest { user: asked.into() }).await?;
    let keys = v1::UserKeys { user: user.into(), ..response.keys.take().unwrap_or_default() };
    Ok((keys, response))
}
