//! The methods of `Encryption` by which a device gets events that it cannot decrypt (docs/internals/encryption.md,
//! "Resends"). Each changes the conversation and then notifies users. The device repeats the call until both have succeeded.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use stentor_engine::{command, conversation::read_state::receive::receive, user::note_resend::note_resend};
use stentor_proto::{
    ids::{AppId, ConversationId, UserId},
    internal::{AskResend, Position, PutCopies, ReportMissing},
    reason::Reason,
    v1::{
        AskResendRequest, AskResendResponse, PutCopiesRequest, PutCopiesResponse, Refusal, ReportMissingRequest,
        ReportMissingResponse,
    },
};
use stentor_transport::token::Claims;

use crate::handlers::{Handlers, actor, conversation_id, explained};

impl Handlers {
    pub(crate) async fn report_missing(
        &self,
        claims: &Claims,
        ReportMissingRequest { conversation, missing, after_seq, upto_seq }: ReportMissingRequest,
    ) -> Result<ReportMissingResponse, Refusal> {
        let (app, conversation) = (&claims.app, conversation_id(&conversation)?);
        let may_add = missing.last().is_some_and(|last| last.to > after_seq);
        let report = ReportMissing { actor: Some(actor(claims)), missing, after_seq, upto_seq };
        self.propose(app, &conversation, &command::report_missing(app, &conversation, report)).await?;
        // The receipt passes what no longer waits.
        let position = Position { user: claims.user.to_string().into(), delivered: 0, read: 0 };
        self.propose(app, &conversation, &receive(app, &conversation, vec![position])).await?;
        // Another device of the user may be able to read these messages.
        self.notify(app, &conversation, may_add.then(|| claims.user.clone())).await?;
        Ok(ReportMissingResponse {})
    }

    pub(crate) async fn ask_resend(
        &self,
        claims: &Claims,
        AskResendRequest { conversation, key, signature, wanted, notify, taken }: AskResendRequest,
    ) -> Result<AskResendResponse, Refusal> {
        let (app, conversation) = (&claims.app, conversation_id(&conversation)?);
        let notify = BTreeSet::from_iter(notify);
        let senders = wanted.iter().filter(|it| notify.contains(&it.sender));
        let senders: BTreeSet<_> = senders.filter_map(|it| UserId::new(&it.sender).ok()).collect();
        let ask = AskResend { actor: Some(actor(claims)), key, signature, wanted, taken };
        self.propose(app, &conversation, &command::ask_resend(app, &conversation, ask)).await?;
        self.notify(app, &conversation, senders).await.map(|()| AskResendResponse {})
    }

    pub(crate) async fn put_copies(
        &self,
        claims: &Claims,
        PutCopiesRequest { conversation, user, device, key, copies }: PutCopiesRequest,
    ) -> Result<PutCopiesResponse, Refusal> {
        let (app, conversation) = (&claims.app, conversation_id(&conversation)?);
        let recipient = UserId::from_field("user", &user)?;
        let put = PutCopies { actor: Some(actor(claims)), user: user.into(), device: device.into(), key, copies };
        let outcome = self.propose(app, &conversation, &command::put_copies(app, &conversation, put)).await;
        let full = Reason::BodyTooLarge.with("the device must first fetch the `copies` that wait for it");
        outcome.map_err(|refusal| explained(refusal, Some(full)))?;
        self.notify(app, &conversation, [recipient]).await.map(|()| PutCopiesResponse {})
    }

    /// An unavailable shard fails the call, but keeps no other user from the notice.
    async fn notify(
        &self,
        app: &AppId,
        conversation: &ConversationId,
        users: impl IntoIterator<Item = UserId>,
    ) -> Result<(), Refusal> {
        let mut proposals = Vec::new();
        for user in users {
            proposals.push(Box::pin(async move {
                self.submit(app, user.as_str(), &note_resend(app, &user, conversation)).await?.into_result().map(drop)
            }));
        }
        join_all(proposals).await.into_iter().collect()
    }
}
