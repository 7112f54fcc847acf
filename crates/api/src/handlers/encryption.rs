//! The methods of `Encryption` that change a conversation: the switch, commits, annotations and confirmations of Welcomes.

pub(super) mod keys;
pub(super) mod resend;

use stentor_engine::{command, effect::Outcome};
use stentor_proto::{
    Bytes,
    encryption::MEMBER_ID_BYTES,
    ids::{AppId, ConversationId},
    internal::{Annotate, CommitGroup, ConfirmWelcome, EnableEncryption},
    reason::Reason,
    v1::{
        AnnotateRequest, CommitRequest, CommitResponse, ConfirmWelcomeResponse, EnableEncryptionRequest,
        EncryptionMode, Refusal, RelateResponse, UpdateResponse, WelcomeRequest,
    },
};
use stentor_transport::token::Claims;

use super::{Handlers, actor, client_key, conversation_id, device, seq_of};

/// The hashed id by which commits name a device. Devices compute the same (docs/internals/encryption.md).
pub fn member_id(app: &str, user: &str, device: &str) -> [u8; MEMBER_ID_BYTES] {
    let digest = stentor_transport::join_token::hash(&format!("stentor device\0{app}\0{user}\0{device}\0"));
    std::array::from_fn(|at| digest[at])
}

impl Handlers {
    /// The app's policy.
    pub(super) fn encryption_mode(&self, app: &AppId) -> EncryptionMode {
        self.cluster.app_config(app).encryption.map(|policy| policy.mode()).unwrap_or_default()
    }

    /// Encrypts all later messages of a conversation.
    pub async fn enable_encryption(
        &self,
        claims: &Claims,
        request: EnableEncryptionRequest,
    ) -> Result<UpdateResponse, Refusal> {
        let conversation = conversation_id(&request.conversation)?;
        let enable = EnableEncryption {
            actor: Some(actor(claims)),
            client_key: Some(client_key(self.cluster.host(), &request.client_id, 0)),
            mode: self.encryption_mode(&claims.app) as i32,
        };
        let made = command::enable_encryption(&claims.app, &conversation, enable);
        self.change_settings(claims, &conversation, made)
            .await
            .map_err(|refusal| self.explain_forbidden(claims, refusal))
    }

    /// Says whether the policy or the conversation is the cause of `ENCRYPTION_FORBIDDEN`.
    pub(super) fn explain_forbidden(&self, claims: &Claims, refusal: Refusal) -> Refusal {
        let cause = match self.encryption_mode(&claims.app) {
            EncryptionMode::Allow | EncryptionMode::Require => {
                "a conversation that is public, is a space or has `historyFull` cannot be encrypted"
            }
            _ => "the app's policy forbids end-to-end encryption; its operator can allow it",
        };
        super::explained(refusal, Some(Reason::EncryptionForbidden.with(cause)))
    }

    /// Begins the next epoch of a conversation's group.
    pub async fn commit_group(&self, claims: &Claims, request: CommitRequest) -> Result<CommitResponse, Refusal> {
        let conversation = conversation_id(&request.conversation)?;
        let commit = CommitGroup {
            actor: Some(actor(claims)),
            client_key: Some(client_key(self.cluster.host(), &request.client_id, 0)),
            expect_epoch: request.expect_epoch,
            expect_changes: request.expect_changes,
            commit: request.commit,
            welcome: request.welcome,
            group_info: request.group_info,
        };
        let made = command::commit_group(&claims.app, &conversation, commit);
        match self.propose(&claims.app, &conversation, &made).await? {
            Outcome::Accepted { seq, repeat, .. } => Ok(CommitResponse { seq: seq.0, repeat }),
            _ => Err(Reason::Internal.refusal()),
        }
    }

    /// Appends an encrypted reaction, vote or end of a poll.
    pub async fn annotate(&self, claims: &Claims, request: AnnotateRequest) -> Result<RelateResponse, Refusal> {
        let conversation = conversation_id(&request.conversation)?;
        let annotate = Annotate {
            actor: Some(actor(claims)),
            client_key: Some(client_key(self.cluster.host(), &request.client_id, 0)),
            seq: request.seq,
            body: request.body,
            expect_epoch: request.expect_epoch,
            moderate: request.moderate,
        };
        let made = command::annotate(&claims.app, &conversation, annotate);
        Ok(RelateResponse { seq: seq_of(&self.propose(&claims.app, &conversation, &made).await?) })
    }

    /// Drops the caller's device from the Welcomes up to an epoch.
    pub async fn confirm_welcome(
        &self,
        claims: &Claims,
        request: WelcomeRequest,
    ) -> Result<ConfirmWelcomeResponse, Refusal> {
        let conversation = conversation_id(&request.conversation)?;
        let member = Bytes::copy_from_slice(&member_id(claims.app.as_str(), claims.user.as_str(), &device(claims)));
        let confirm = ConfirmWelcome { actor: Some(actor(claims)), member, epoch: request.epoch };
        self.propose(&claims.app, &conversation, &command::confirm_welcome(&claims.app, &conversation, confirm))
            .await?;
        Ok(ConfirmWelcomeResponse {})
    }

    /// Refuses a draft for an encrypted conversation. An app whose policy was never set is spared the read.
    pub(super) async fn check_draft(&self, claims: &Claims, conversation: &ConversationId) -> Result<(), Refusal> {
        if self.encryption_mode(&claims.app) == EncryptionMode::Unspecified {
            return Ok(());
        }
        match self.describe_id(claims, conversation.as_str()).await?.encrypted {
            true => {
                Err(Reason::EncryptionRequired.with("the `draft` of an encrypted conversation stays on the device"))
            }
            false => Ok(()),
        }
    }
}
