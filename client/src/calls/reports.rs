//! Reports messages, users and conversations to the app's admins.

use crate::{
    Client, ClientError, ConversationId, Seq, UserId,
    error::Result,
    rpc::{ReportCategory, ReportRequest, default, moderation},
};

impl Client {
    /// Reports a message that the user can see. Its author does not learn of it. The comment may be empty.
    pub async fn report_message(
        &self,
        conversation: &ConversationId,
        seq: Seq,
        category: ReportCategory,
        comment: &str,
    ) -> Result<()> {
        // Without a seq, the request would report the conversation.
        if seq.0 == 0 {
            return Err(ClientError::Config("`seq` is 0; events are counted from 1".into()));
        }
        self.report(
            ReportRequest { conversation: conversation.to_string(), seq: seq.0, ..default() },
            category,
            comment,
        )
        .await
    }

    /// Reports a user.
    pub async fn report_user(&self, user: &UserId, category: ReportCategory, comment: &str) -> Result<()> {
        self.report(ReportRequest { user: user.to_string(), ..default() }, category, comment).await
    }

    /// Reports a conversation that the user can read.
    pub async fn report_conversation(
        &self,
        conversation: &ConversationId,
        category: ReportCategory,
        comment: &str,
    ) -> Result<()> {
        self.report(ReportRequest { conversation: conversation.to_string(), ..default() }, category, comment).await
    }

    async fn report(&self, target: ReportRequest, category: ReportCategory, comment: &str) -> Result<()> {
        let request = ReportRequest { category: category.into(), comment: comment.into(), ..target };
        self.call::<moderation::Report>(request).await.map(drop)
    }
}
