//! Reports a user's side of a contact to the other user's shard. The row stays pending until that shard has applied it.

use futures_util::future::join_all;
use stentor_engine::{command, rows::Row};
use stentor_proto::{Bytes, ids::UserId};

use super::batch::Batch;

pub(super) async fn run(batch: &Batch<'_>) -> Option<()> {
    let user = UserId::new(batch.id).ok()?;
    join_all(batch.rows().await?.into_iter().map(|contact| report(batch, &user, contact))).await;
    Some(())
}

async fn report(batch: &Batch<'_>, user: &UserId, (other, row): (Bytes, Row)) -> Option<()> {
    let (Row::Contact(row), Ok(other)) = (row, UserId::new(&other)) else { return None };
    batch.propose(command::sync_contact(&batch.app, user, &other, &row)).await?;
    batch.propose(command::contact_synced(&batch.app, user, &other, row.version)).await.map(drop)
}
