//! Sets up conversations with very many participants, and their receipts. It waits until the cluster has processed all
//! additions, so that they do not overlap the load.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use futures_util::future::{join_all, try_join_all};
use stentor_client::{Client, ClientError, ConversationId, Seq, UserId};

use super::talk::{self, Talk, Wanted};
use crate::{BenchError, Target};

/// Sessions that add participants together.
const HELPERS: usize = 64;
/// So long the users' lists, or the receipts, may lag behind.
const PATIENCE: Duration = Duration::from_secs(600);
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// Creates conversations of these owners, one after the other.
pub(super) async fn create_all(
    target: &Target,
    owners: &[UserId],
    wanted: Vec<Wanted>,
) -> Result<Vec<Arc<Talk>>, BenchError> {
    let mut talks = Vec::new();
    for (owner, wanted) in owners.iter().zip(wanted) {
        talks.push(Arc::new(Box::pin(create(target, owner, wanted)).await?));
    }
    Ok(talks)
}

/// Creates a conversation by many sessions of its owner, and waits until it is in the list of the last participant.
async fn create(target: &Target, owner: &UserId, wanted: Wanted) -> Result<Talk, BenchError> {
    let last = wanted.2.last().unwrap_or(owner).clone();
    let helpers = try_join_all((0..HELPERS).map(|n| connect(target, owner, n))).await?;
    let talk = talk::create(wanted, None, &helpers).await?;
    let last = connect(target, &last, 0).await?;
    until("the list of the last participant", || async { Ok(!last.list("", 1).await?.conversations.is_empty()) })
        .await?;
    join_all(helpers.iter().chain([&last]).map(Client::close)).await;
    Ok(talk)
}

async fn connect(target: &Target, user: &UserId, n: usize) -> Result<Client, BenchError> {
    let builder = target.device(user, &format!("helper-{n}"), n)?;
    builder.connect().await.map_err(BenchError::client(format!("connect {user}")))
}

/// Waits until so many users are counted as readers of a conversation's last event.
pub(super) async fn have_read(client: &Client, id: &ConversationId, users: usize) -> Result<(), BenchError> {
    until("the receipt of the last reader", || async {
        let head = Seq(client.show(id).await?.head);
        Ok(client.receipts(id, &[head]).await?.iter().any(|count| count.read as usize == users))
    })
    .await
}

async fn until<F: Future<Output = Result<bool, ClientError>>>(
    what: &str,
    look: impl Fn() -> F,
) -> Result<(), BenchError> {
    let deadline = Instant::now() + PATIENCE;
    while !look().await.map_err(BenchError::client(format!("ask for {what}")))? {
        if Instant::now() > deadline {
            return Err(BenchError::Late(what.into()));
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
    Ok(())
}
