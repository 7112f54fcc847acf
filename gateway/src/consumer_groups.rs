//! Passes a change of a consumer group or of a bot's webhook to a broker, since a gateway has no link to the meta shard.

use std::time::Duration;

use stentor_proto::{
    internal::{ChangeBotWebhook, ChangeGroup, GroupChanged, broker_client::BrokerClient},
    reason::Reason,
    v1::Refusal,
};
use stentor_transport::{grpc::Channel, status::to_refusal};
use tokio::time::timeout;
use tonic::{Response, Status};

use crate::core::Core;

/// Brokers that are asked, one after the other. A repeat is harmless.
const ATTEMPTS: usize = 3;
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(4);

/// Returns when the change is committed.
pub(crate) async fn commit(core: &Core, change: ChangeGroup) -> Result<GroupChanged, Refusal> {
    at_any_broker(core, change, |mut client, change| async move { client.commit_group(change).await }).await
}

/// Returns the version of the app's integrations when the change is committed.
pub(crate) async fn commit_bot_webhook(core: &Core, change: ChangeBotWebhook) -> Result<u64, Refusal> {
    let changed =
        at_any_broker(core, change, |mut client, change| async move { client.commit_bot_webhook(change).await });
    Ok(changed.await?.version)
}

async fn at_any_broker<C: Clone, T, F: Future<Output = Result<Response<T>, Status>>>(
    core: &Core,
    change: C,
    call: impl Fn(BrokerClient<Channel>, C) -> F,
) -> Result<T, Refusal> {
    let (tls, brokers) = (core.peer_tls.get().ok_or(Reason::Unavailable)?, core.brokers());
    let reachable: Vec<_> = brokers.iter().filter(|broker| core.links.is_up(broker.id)).take(ATTEMPTS).collect();
    let mut failure = Reason::Unavailable;
    for broker in reachable {
        let Ok(channel) = core.host.channel(broker.addr.clone(), tls) else { continue };
        let refusal = match timeout(ATTEMPT_TIMEOUT, call(BrokerClient::new(channel), change.clone())).await {
            Ok(Ok(changed)) => return Ok(changed.into_inner()),
            Ok(Err(status)) => to_refusal(&status),
            Err(_) => None,
        };
        match refusal {
            Some(refusal) if !refusal.retryable && refusal.reason != Reason::OutcomeUnknown.code() => {
                return Err(refusal);
            }
            _ => failure = Reason::OutcomeUnknown,
        }
    }
    Err(failure.refusal())
}
