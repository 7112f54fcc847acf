//! Reports additions to and removals from a conversation to the users' shards. An item stays in the outbox until the
//! user's shard has applied it.

use futures_util::future::join_all;
use stentor_engine::{command, effect::Outcome, rows::Row};
use stentor_proto::{
    Bytes,
    ids::{ConversationId, Seq, UserId},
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
    let outcome =
        batch.propose(command::user_conversation_by(app, &user, conversation, (seq, row.removed), row.adder)).await?;
    if let Outcome::Refused { reason, .. } = outcome {
        // The refusal is final: keeping the item would only fill the outbox.
        tracing::warn!(event = "list_full", %app, %user, %conversation, reason = reason.code(), "a user's list is full");
    }
    Some((seq, user))
}
