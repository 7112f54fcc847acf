//! A majority that is lost for good at a step of a split, and its rescue. It follows a finished run, since a rescue gives up I1
//! and I2. Messages that all replicas had before must survive it.

use std::{sync::Arc, time::Duration};

use rand::RngExt;
use stentor_client::{Client, ClientError, ConversationId, Create, History, Item, MemoryCursors, Message, Seq};
use stentor_proto::v1::RescueRequest;
use stentor_transport::sim::stream_of;
use tokio::time::{Instant, sleep, timeout};

use super::{Aim, Victim, checks, strike};
use crate::{oracle::Device, sim::Cluster, workload::Connect};

/// Enough to have one on each side of most splits.
const CONVERSATIONS: usize = 16;
const WITHIN: Duration = Duration::from_secs(60);
/// The time until the operator notices the loss.
const NOTICED_AFTER: Duration = Duration::from_secs(3);
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Returns what went wrong.
pub(in crate::sim) async fn rescue(cluster: &Cluster, seed: u64) -> Result<(), String> {
    let ids: Vec<_> =
        (0..CONVERSATIONS).filter_map(|n| ConversationId::new(format!("rescued-{seed}-{n}")).ok()).collect();
    Box::pin(write(cluster, &ids)).await.map_err(|error| format!("cannot write before the loss: {error}"))?;
    repeat(async || Box::pin(checks::verify(cluster)).await).await?;

    let random = &mut stream_of(seed, "rescue", 0);
    let survivor = random.random_range(0..cluster.brokers());
    let aim = Aim { victim: Victim::AllBut(survivor), ..Aim::draw(random) };
    let within = |what: String| format!("{what}, after {aim:?}");
    let lost = Box::pin(strike(cluster, random.random_range(0..stentor_proto::ids::SLOTS), aim)).await;
    if lost.is_empty() {
        return Err(within("the split has not reached its step".into()));
    }
    sleep(NOTICED_AFTER).await;
    cluster.forget_entries();
    let confirm_lost: Vec<_> = lost.iter().map(|broker| format!("broker-{}", broker + 1)).collect();
    let call = async || {
        let request = RescueRequest { confirm_lost: confirm_lost.clone(), ..Default::default() };
        let (mut admin, request) = cluster.admin(survivor, request).ok_or("no admin client")?;
        Box::pin(admin.rescue(request)).await.map(drop).map_err(|status| format!("refused: {}", status.message()))
    };
    repeat(call).await.map_err(within)?;
    for &broker in &lost {
        cluster.wipe(broker);
        cluster.start_broker(broker).await;
    }
    repeat(async || Box::pin(read(cluster, &ids)).await).await.map_err(within)?;
    checks::settle(cluster, WITHIN).await.map_or(Ok(()), |what| Err(within(what)))
}

/// Repeats an attempt until it succeeds, for at most [`WITHIN`].
async fn repeat(attempt: impl AsyncFn() -> Result<(), String>) -> Result<(), String> {
    let deadline = Instant::now() + WITHIN;
    loop {
        let result = timeout(WITHIN, attempt()).await.unwrap_or_else(|_| Err("a call times out".into()));
        if result.is_ok() || Instant::now() >= deadline {
            return result;
        }
        sleep(RETRY_DELAY).await;
    }
}

async fn connect(cluster: &Cluster) -> Result<Client, ClientError> {
    cluster.connect(&Device::new("rita", "desk"), Arc::new(MemoryCursors::new()), 0).await
}

async fn write(cluster: &Cluster, ids: &[ConversationId]) -> Result<(), ClientError> {
    let client = connect(cluster).await?;
    for id in ids {
        client.create_conversation(Create::group([]).id(id.clone())).await?;
        client.send(id, Message::text(id.to_string())).await?;
    }
    client.close().await;
    Ok(())
}

/// Every conversation must have its message, and take another.
async fn read(cluster: &Cluster, ids: &[ConversationId]) -> Result<(), String> {
    let client = connect(cluster).await.map_err(|error| error.to_string())?;
    for id in ids {
        let failed = |error: ClientError| format!("{id}: {error}");
        let page = client.history(id, History::after(Seq(0)).linearizable()).await.map_err(failed)?;
        if !page.items.iter().any(|item| matches!(item, Item::Event(event) if event.body == id.to_string())) {
            return Err(format!("{id} has lost its message"));
        }
        client.send(id, Message::text("after the rescue")).await.map_err(failed)?;
    }
    client.close().await;
    Ok(())
}
