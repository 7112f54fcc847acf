//! Passes a change of a consumer group to a broker, since a gateway has no link to the meta shard.

use std::time::Duration;

use stentor_proto::{
    internal::{ChangeGroup, GroupChanged, broker_client::BrokerClient},
    reason::Reason,
    v1::Refusal,
};
use stentor_transport::status::to_refusal;
use tokio::time::timeout;

use crate::core::Core;

/// Brokers that are asked, one after the other. A repeat is harmless.
const ATTEMPTS: usize = 3;
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(4);

/// Returns when the change is committed.
pub(crate) async fn commit(core: &Core, change: ChangeGroup) -> Result<GroupChanged, Refusal> {
    let (tls, brokers) = (core.peer_tls.get().ok_or(Reason::Unavailable)?, core.brokers());
    let reachable: Vec<_> = brokers.iter().filter(|broker| core.links.is_up(broker.id)).take(ATTEMPTS).collect();
    let mut failure = Reason::Unavailable;
    for broker in reachable {
        let Ok(channel) = core.host.channel(broker.addr.clone(), tls) else { continue };
        let mut client = BrokerClient::new(channel);
        let refusal = match timeout(ATTEMPT_TIMEOUT, client.commit_group(change.clone())).await {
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
