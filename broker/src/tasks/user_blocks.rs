//! Reports to a direct conversation that one of its users has blocked or unblocked the other. A block stays pending
//! until the conversation's shard has applied it.

use futures_util::future::join_all;
use stentor_engine::{command, rows::Row};
use stentor_proto::{
    Bytes,
    ids::{ConversationId, UserId},
};

use super::batch::Batch;

pub(super) async fn run(batch: &Batch<'_>) -> Option<()> {
    let user = UserId::new(batch.id).ok()?;
    join_all(batch.rows().await?.into_iter().map(|block| report(batch, &user, block))).await;
    Some(())
}

async fn report(batch: &Batch<'_>, user: &UserId, (other, row): (Bytes, Row)) -> Option<()> {
    let (Row::Blocked(row), Ok(other)) = (row, UserId::new(&other)) else { return None };
    // A final refusal means that there is no such conversation. Creating it makes the block pending again.
    batch
        .propose(command::blocked(&batch.app, &ConversationId::direct(user, &other), user, row.seq, row.lifted))
        .await?;
    batch.propose(command::block_told(&batch.app, user, &other, row.seq)).await.map(drop)
}
