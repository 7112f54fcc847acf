//! Passes a sign-out to a broker, since a gateway has no link to the meta shard.

use std::time::Duration;

use stentor_proto::{
    internal::{Revoke, broker_client::BrokerClient},
    reason::Reason,
    v1::Refusal,
};
use stentor_transport::status::to_refusal;
use tokio::time::timeout;

use crate::core::Core;

/// Brokers that are asked, one after the other. A repeat is harmless.
const ATTEMPTS: usize = 3;
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(3);
/// How long the response waits for this gateway to hear of the sign-out.
const ECHO_TIMEOUT: Duration = Duration::from_secs(1);

/// Returns when the sign-out is committed. As a rule, this gateway refuses the token by then.
pub(crate) async fn record(core: &Core, sign_out: Revoke) -> Result<(), Refusal> {
    let (tls, brokers) = (core.peer_tls.get().ok_or(Reason::Unavailable)?, core.brokers());
    let reachable: Vec<_> = brokers.iter().filter(|broker| core.links.is_up(broker.id)).take(ATTEMPTS).collect();
    let (mut keys, mut failure) = (core.watch_keys(), Reason::Unavailable);
    for broker in reachable {
        let Ok(channel) = core.host.channel(broker.addr.clone(), tls) else { continue };
        let mut client = BrokerClient::new(channel);
        let refusal = match timeout(ATTEMPT_TIMEOUT, client.record_sign_out(sign_out.clone())).await {
            Ok(Ok(_)) => {
                let _ = timeout(ECHO_TIMEOUT, keys.changed()).await;
                return Ok(());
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
