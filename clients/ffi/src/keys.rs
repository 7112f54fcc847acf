//! End-to-end encryption: approval of devices, recovery, safety numbers and warnings (docs/features/encryption.md).

use stentor_client::encryption as sdk;

use crate::{
    client::{NativeClient, conversation_id},
    error::{Result, signed},
    people::user_id,
};

#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct KeyStatus {
    /// Until then, this device neither reads nor sends in encrypted conversations.
    pub approved: bool,
    /// The code to enter on another device of the user, while this one is not approved.
    pub approval_code: String,
    pub has_recovery_key: bool,
    pub devices: Vec<OwnDevice>,
}

#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct OwnDevice {
    pub device: String,
    pub approved: bool,
    pub created_ms: i64,
}

#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct SafetyNumber {
    /// 60 digits, equal on both users' devices.
    pub number: String,
    pub verified: bool,
    /// The key has changed since it was last accepted.
    pub changed: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct KeyWarning {
    /// A stable code, such as `KEY_CHANGED`.
    pub kind: String,
    /// Empty if it concerns all conversations with the user.
    pub conversation: String,
    pub user: String,
    pub device: String,
    pub time_ms: i64,
}

/// A participant who cannot read some messages yet.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct WaitingUser {
    pub user: String,
    /// A stable code, such as `NO_DEVICE`.
    pub cause: String,
    /// The messages in these ranges wait.
    pub seqs: Vec<SeqRange>,
}

#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct SeqRange {
    pub first: i64,
    pub last: i64,
}

impl From<sdk::Waiting> for WaitingUser {
    fn from(sdk::Waiting { user, cause, seqs, .. }: sdk::Waiting) -> Self {
        let seqs = seqs.iter().map(|it| SeqRange { first: signed(*it.start()), last: signed(*it.end()) }).collect();
        Self { user, cause: cause.as_str_name().trim_start_matches("WAITING_CAUSE_").into(), seqs }
    }
}

impl From<sdk::Status> for KeyStatus {
    fn from(sdk::Status { approved, approval_code, has_recovery_key, devices, .. }: sdk::Status) -> Self {
        let own = |it: sdk::OwnDevice| OwnDevice {
            device: it.device,
            approved: it.approved,
            created_ms: signed(it.created_ms),
        };
        Self { approved, approval_code, has_recovery_key, devices: devices.into_iter().map(own).collect() }
    }
}

impl From<sdk::SafetyNumber> for SafetyNumber {
    fn from(sdk::SafetyNumber { number, verified, changed, .. }: sdk::SafetyNumber) -> Self {
        Self { number, verified, changed }
    }
}

impl From<sdk::Warning> for KeyWarning {
    fn from(warning: sdk::Warning) -> Self {
        let kind = warning.kind().as_str_name().trim_start_matches("WARNING_KIND_").into();
        let sdk::Warning { conversation, user, device, time_ms, .. } = warning;
        Self { kind, conversation, user, device, time_ms: signed(time_ms) }
    }
}

#[uniffi::export]
impl NativeClient {
    pub async fn enable_encryption(&self, conversation: String) -> Result<()> {
        let id = conversation_id(&conversation)?;
        self.run(|client| async move { Ok(client.enable_encryption(&id).await.map(drop)?) }).await
    }

    pub async fn key_status(&self) -> Result<KeyStatus> {
        self.run(|client| async move { Ok(client.keys().status().await?.into()) }).await
    }

    pub async fn approve(&self, code: String) -> Result<String> {
        self.run(|client| async move { Ok(client.keys().approve(&code).await?) }).await
    }

    pub async fn create_recovery_key(&self) -> Result<String> {
        self.run(|client| async move { Ok(client.keys().create_recovery_key().await?) }).await
    }

    pub async fn recover(&self, key: String) -> Result<KeyStatus> {
        self.run(|client| async move { Ok(client.keys().recover(&key).await?.into()) }).await
    }

    pub async fn replace_user_key(&self) -> Result<KeyStatus> {
        self.run(|client| async move { Ok(client.keys().replace_user_key().await?.into()) }).await
    }

    pub async fn sync_archive(&self) -> Result<()> {
        self.run(|client| async move { Ok(client.keys().sync_archive().await?) }).await
    }

    pub async fn safety_number(&self, user: String) -> Result<SafetyNumber> {
        let user = user_id(&user)?;
        self.run(|client| async move { Ok(client.keys().safety_number(&user).await?.into()) }).await
    }

    pub async fn trust(&self, user: String, number: String, verified: bool) -> Result<SafetyNumber> {
        let user = user_id(&user)?;
        self.run(|client| async move { Ok(client.keys().trust(&user, &number, verified).await?.into()) }).await
    }

    pub async fn allow_resend(&self, user: String, number: String, verified: bool) -> Result<SafetyNumber> {
        let user = user_id(&user)?;
        self.run(|client| async move { Ok(client.keys().allow_resend(&user, &number, verified).await?.into()) }).await
    }

    pub async fn waiting(&self, conversation: String) -> Result<Vec<WaitingUser>> {
        let id = conversation_id(&conversation)?;
        self.run(|client| async move { Ok(client.keys().waiting(&id).await?.into_iter().map(Into::into).collect()) })
            .await
    }

    pub async fn sync_resends(&self) -> Result<()> {
        self.run(|client| async move { Ok(client.keys().sync_resends().await?) }).await
    }

    pub async fn warnings(&self) -> Result<Vec<KeyWarning>> {
        self.run(|client| async move { Ok(client.keys().warnings().await?.into_iter().map(Into::into).collect()) })
            .await
    }

    pub async fn dismiss(&self, warning: KeyWarning) -> Result<()> {
        self.run(|client| async move {
            match client.keys().warnings().await?.into_iter().find(|it| KeyWarning::from(it.clone()) == warning) {
                Some(found) => Ok(client.keys().dismiss(found).await?),
                None => Ok(()),
            }
        })
        .await
    }
}
