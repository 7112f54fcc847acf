//! Keeps the placement current by watching several brokers, and switches to another when a stream breaks. A placement
//! of another cluster is ignored.

use std::{sync::Arc, time::Duration};

use stentor_engine::limits;
use stentor_proto::internal::{PlacementView, WatchPlacementRequest, broker_client::BrokerClient};
use stentor_transport::{Address, grpc::Channel, tls::ClientTls};
use tokio::{
    sync::mpsc,
    task::{JoinError, JoinSet},
    time::timeout,
};
use tonic::Status;

use crate::{core::Core, link::Lines};

/// Brokers that are asked at a time. One that is cut off from the others tells nothing new, and what was revoked must be heard
/// within seconds.
const ASKED: usize = 3;
/// Until the first view; a broker that has none yet says so by an error.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// Before the next broker is asked; it grows up to ten times as long while nobody answers.
const PAUSE: Duration = Duration::from_millis(100);

/// Watches until the task is dropped, and keeps the lines to the brokers that there are.
pub(crate) async fn watch(core: Arc<Core>, tls: ClientTls) {
    let (told, mut views) = mpsc::channel(1);
    let mut asking = JoinSet::new();
    (0..ASKED).for_each(|place| drop(asking.spawn(ask(core.clone(), tls.clone(), place, told.clone()))));
    let mut lines = Lines::new(tls);
    loop {
        let ended = tokio::select! {
            biased;
            Some(ended) = asking.join_next() => ended,
            Some(ended) = lines.tasks.join_next() => ended,
            Some(view) = views.recv() => {
                core.placed(view);
                lines.follow(&core);
                continue;
            }
        };
        // Passes a panic on to `Gateway::failed`.
        if let Err(Ok(panic)) = ended.map_err(JoinError::try_into_panic) {
            std::panic::resume_unwind(panic);
        }
    }
}

/// Asks one broker after the other, beginning with that at a place, and others than those who ask beside it.
async fn ask(core: Arc<Core>, tls: ClientTls, place: usize, told: mpsc::Sender<PlacementView>) {
    let mut failures = 0;
    for turn in 0usize.. {
        // Those of the configuration first: they are there before anything else is known.
        let configured = core.config.brokers.iter().map(|broker| broker.peer_addr.clone());
        let mut places: Vec<Address> = configured.collect();
        for known in core.brokers().iter() {
            if !places.contains(&known.addr) {
                places.push(known.addr.clone());
            }
        }
        let own = share(&places, place);
        if let Some(&broker) = own.get(turn % own.len().max(1)) {
            match core.host.channel(broker.clone(), &tls) {
                Ok(channel) => {
                    if let Err(status) = follow(&core, channel, &told, &mut failures).await {
                        tracing::debug!(%status, "cannot follow the placement here");
                    }
                }
                Err(error) => tracing::error!(event = "broker_unusable", %error, "cannot ask a broker"),
            }
        }
        failures = (failures + 1).min(10);
        tokio::time::sleep(PAUSE * failures).await;
    }
}

/// Those that are asked from one place, in turn. No other place asks them, so the streams never meet at one broker.
fn share(brokers: &[Address], place: usize) -> Vec<&Address> {
    brokers.iter().skip(place).step_by(ASKED).collect()
}

async fn follow(
    core: &Core,
    channel: Channel,
    told: &mpsc::Sender<PlacementView>,
    failures: &mut u32,
) -> Result<(), Status> {
    let request = WatchPlacementRequest { gateway: core.config.name.clone(), cluster_id: core.cluster_id() };
    let mut client = BrokerClient::new(channel).max_decoding_message_size(limits::PEER_MESSAGE_BYTES);
    let late = |_| Status::deadline_exceeded("no placement in time");
    let mut views = timeout(ANSWER_TIMEOUT, client.watch_placement(request)).await.map_err(late)??.into_inner();
    let mut first = timeout(ANSWER_TIMEOUT, views.message()).await.map_err(late)??;
    while let Some(view) = first.take() {
        *failures = 0;
        if told.send(view).await.is_err() {
            return Ok(());
        }
        first = views.message().await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_broker_is_asked_from_two_places() {
        let brokers: Vec<Address> = (1..=4).map(|n| format!("broker-{n}:7420").parse().unwrap()).collect();
        let mut asked: Vec<_> = (0..ASKED).flat_map(|place| share(&brokers, place)).map(Address::to_string).collect();
        asked.sort();
        assert_eq!(asked, brokers.iter().map(Address::to_string).collect::<Vec<_>>());
        assert_eq!(share(&brokers[..1], 2), Vec::<&Address>::new());
    }
}
