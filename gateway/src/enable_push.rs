//! Asks a broker to switch an app's push notifications on, since a gateway has no link to the meta shard.

use std::time::Duration;

use stentor_proto::{
    internal::{EnablePushRequest, broker_client::BrokerClient},
    reason::Reason,
    v1::{GetPushKeyResponse, Refusal},
};
use stentor_transport::status::to_refusal;
use tokio::time::timeout;

use crate::core::Core;

/// Brokers that are asked, one after the other. A repeat is harmless.
const ATTEMPTS: usize = 3;
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(3);
/// How long the response waits for this gateway to hear of the change.
const ECHO_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) async fn request(core: &Core, request: EnablePushRequest) -> Result<GetPushKeyResponse, Refusal> {
    let (tls, brokers) = (core.peer_tls.get().ok_or(Reason::Unavailable)?, core.brokers());
    let reachable: Vec<_> = brokers.iter().filter(|broker| core.links.is_up(broker.id)).take(ATTEMPTS).collect();
    let mut keys = core.watch_keys();
    for broker in reachable {
        let Ok(channel) = core.host.channel(broker.addr.clone(), tls) else { continue };
        let mut client = BrokerClient::new(channel);
        let refusal = match timeout(ATTEMPT_TIMEOUT, client.enable_push(request.clone())).await {
            Ok(Ok(response)) => {
                let _ = timeout(ECHO_TIMEOUT, keys.changed()).await;
                return Ok(response.into_inner());
            }
            Ok(Err(status)) => to_refusal(&status),
            Err(_) => None,
        };
        if let Some(refusal) = refusal.filter(|it| !it.retryable && it.reason != Reason::OutcomeUnknown.code()) {
            return Err(refusal);
        }
    }
    Err(Reason::Unavailable.refusal())
}
