//! Reports additions to and removals from a conversation to the users' shards. An item stays in the outbox until the
//! user's shard has applied it.

use futures_util::future::join_all;
use stentor_engine::{command, effect::Outcome, key::Entity, rows::Row};
use stentor_proto::{
    Bytes,
    ids::{ConversationId, Seq, UserId},
    internal::RequestSide,
};

use super::batch::Batch;

pub(super) async fn run(batch: &Batch<'_>) -> Option<()> {
    let conversation = ConversationId::new(batch.id).ok()?;
    let reported = join_all(batch.rows().await?.into_iter().map(|item| report(batch, &conversation, item))).await;
    let done: Vec<_> = reported.into_iter().flatten().collect();
    if !done.is_empty() {
        batch.propose(command::outbox_done(&batch.app, &conversation, &done)).await?;
    }
    Some(())
}

async fn report(batch: &Batch<'_>, conversation: &ConversationId, (sub, row): (Bytes, Row)) -> Option<(Seq, UserId)> {
    let (Row::Outbox(row), Some((seq, user))) = (row, sub.split_first_chunk()) else { return None };
    let (app, seq, user) = (&batch.app, Seq(u64::from_be_bytes(*seq)), UserId::new(user).ok()?);
    let item = match !row.removed && is_request(batch, conversation, &user).await? {
        true => command::user_message_request(app, &user, conversation, seq, row.adder),
        false => command::user_conversation_by(app, &user, conversation, (seq, row.removed), row.adder),
    };
    let outcome = batch.propose(item).await?;
    if let Outcome::Refused { reason, .. } = outcome {
        // The refusal is final: keeping the item would only fill the outbox.
        tracing::warn!(event = "list_full", %app, %user, %conversation, reason = reason.code(), "a user's list is full");
    }
    Some((seq, user))
}

/// Whether the conversation is a pending message request to the user. Its acceptance adds an item with a higher seq.
async fn is_request(batch: &Batch<'_>, conversation: &ConversationId, user: &UserId) -> Option<bool> {
    if conversation.direct_users().is_none() {
        return Some(false);
    }
    let key = Entity::conversation(batch.app.as_str(), conversation.as_str()).participant(user.as_str());
    let row = batch.hosted.reader.row(&key).await.ok()?;
    Some(matches!(row, Some(Row::Participant(row)) if row.request() == RequestSide::Recipient))
}
