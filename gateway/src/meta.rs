//! Passes a change of the meta shard to a broker, since a gateway has no link to that shard.

use std::time::Duration;

use stentor_api::{MetaChange, MetaChanged};
use stentor_engine::meta::access::{self, journal};
use stentor_proto::{
    internal::{GroupChanged, broker_client::BrokerClient},
    reason::Reason,
    v1::Refusal,
};
use stentor_transport::{grpc::Channel, request_context::outgoing, status::to_refusal};
use tokio::time::timeout;
use tonic::Status;

use crate::core::Core;

/// Brokers that are asked, one after the other. A repeat is harmless.
const ATTEMPTS: usize = 3;
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(3);
/// How long the response waits for this gateway to hear of a change that has no version.
const ECHO_TIMEOUT: Duration = Duration::from_secs(1);

/// Returns when the change is committed. `UNAVAILABLE` means that no broker was asked.
pub(crate) async fn commit(core: &Core, change: MetaChange) -> Result<MetaChanged, Refusal> {
    let (tls, brokers) = (core.peer_tls.get().ok_or(Reason::Unavailable)?, core.brokers());
    let reachable: Vec<_> = brokers.iter().filter(|broker| core.links.is_up(broker.id)).take(ATTEMPTS).collect();
    let (mut keys, mut failure) = (core.watch_keys(), Reason::Unavailable);
    let head = core.services.access.head();
    for broker in reachable {
        let Ok(channel) = core.host.channel(broker.addr.clone(), tls) else { continue };
        let refusal = match timeout(ATTEMPT_TIMEOUT, Box::pin(call(channel, change.clone()))).await {
            Ok(Ok(changed)) => {
                if let MetaChange::SignOut(sign_out) = &change {
                    let tags = [journal::tag(&access::of_revocation(sign_out))];
                    let _ = timeout(ECHO_TIMEOUT, core.services.access.changed(head, &tags)).await;
                } else if matches!(change, MetaChange::EnablePush(_)) {
                    let _ = timeout(ECHO_TIMEOUT, keys.changed()).await;
                }
                return Ok(changed);
            }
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

async fn call(channel: Channel, change: MetaChange) -> Result<MetaChanged, Status> {
    let (mut broker, mut changed) = (BrokerClient::new(channel), MetaChanged::default());
    match change {
        MetaChange::SignOut(sign_out) => _ = broker.record_sign_out(outgoing(sign_out)).await?,
        MetaChange::EnablePush(push) => {
            changed.vapid_key = broker.enable_push(outgoing(push)).await?.into_inner().vapid_key
        }
        MetaChange::Group(group) => {
            GroupChanged { group: changed.group, version: changed.version } =
                broker.commit_group(outgoing(group)).await?.into_inner();
        }
        MetaChange::BotWebhook(hook) => {
            changed.version = broker.commit_bot_webhook(outgoing(hook)).await?.into_inner().version
        }
    }
    Ok(changed)
}
