//! Reports invitations and their ends to the invitees' shards. A row stays pending until that shard has applied it.

use futures_util::future::join_all;
use stentor_engine::{command, rows::Row};
use stentor_proto::{
    Bytes,
    ids::{ConversationId, UserId},
};

use super::batch::Batch;

pub(super) async fn run(batch: &Batch<'_>) -> Option<()> {
    let conversation = ConversationId::new(batch.id).ok()?;
    join_all(batch.rows().await?.into_iter().map(|invitation| report(batch, &conversation, invitation))).await;
    Some(())
}

async fn report(batch: &Batch<'_>, conversation: &ConversationId, (user, row): (Bytes, Row)) -> Option<()> {
    let (Row::Invitation(row), Ok(user)) = (row, UserId::new(&user)) else { return None };
    let inviter = UserId::new(&row.by).ok().filter(|_| !row.ended);
    batch.propose(command::note_invitation(&batch.app, &user, conversation, inviter.as_ref(), row.version)).await?;
    batch.propose(command::invitation_delivered(&batch.app, conversation, &user, row.version)).await.map(drop)
}
