//! Keeps the placement current by watching several brokers, and switches to another when a stream breaks. A placement
//! of another cluster is ignored.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use stentor_engine::limits;
use stentor_proto::{
    Bytes,
    internal::{FetchKeysRequest, PlacementView, Revoke, Revoked, WatchPlacementRequest, broker_client::BrokerClient},
};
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
/// The shortest time between two requests to fetch keys.
const FETCH_KEYS_INTERVAL: Duration = Duration::from_secs(1);

/// Watches until the task is dropped, and keeps the lines to the brokers that there are.
pub(crate) async fn watch(core: Arc<Core>, tls: ClientTls) {
    let (told, mut views) = mpsc::channel(1);
    let mut asking = JoinSet::new();
    (0..ASKED).for_each(|place| drop(asking.spawn(ask(core.clone(), tls.clone(), place, told.clone()))));
    asking.spawn(request_keys(core.clone(), tls.clone()));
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

/// Tells a broker, each time another one, of which apps a `kid` was unknown. Clients retry, so a lost request is repeated.
async fn request_keys(core: Arc<Core>, tls: ClientTls) {
    for turn in 0usize.. {
        let apps = core.unknown_keys.take_all().await;
        let brokers = core.brokers();
        let reachable: Vec<_> = brokers.iter().filter(|broker| core.links.is_up(broker.id)).collect();
        let Some(broker) = reachable.get(turn % reachable.len().max(1)) else { continue };
        if let Ok(channel) = core.host.channel(broker.addr.clone(), &tls) {
            let mut client = BrokerClient::new(channel);
            if let Ok(Err(status)) = timeout(FETCH_KEYS_INTERVAL, client.fetch_keys(FetchKeysRequest { apps })).await {
                tracing::debug!(%status, "cannot request a fetch of keys");
            }
        }
        tokio::time::sleep(FETCH_KEYS_INTERVAL).await;
    }
}

/// Collects the revocations that one stream sends app by app.
#[derive(Default)]
struct RevokedByApp {
    apps: BTreeMap<Bytes, Vec<Revoke>>,
    /// An earlier view already had the current ones.
    is_delivered: bool,
}

impl RevokedByApp {
    /// Returns a view, with all revocations if any have changed. `None`: the message had only those of one app.
    fn complete(&mut self, mut view: PlacementView) -> Option<PlacementView> {
        if let Some(part) = view.revoked.take_if(|revoked| !revoked.only_app.is_empty()) {
            self.apps.insert(part.only_app, part.tokens);
            self.is_delivered = false;
            return None;
        }
        // A broker of 0.2.0 sends them in the view.
        if view.revoked.is_none() && !self.is_delivered {
            let tokens = self.apps.values().flatten().cloned().collect();
            view.revoked = Some(Revoked { tokens, ..Revoked::default() });
        }
        self.is_delivered = true;
        Some(view)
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
    let request = WatchPlacementRequest {
        gateway: core.config.name.clone(),
        cluster_id: core.cluster_id(),
        revoked_by_app: true,
        with_time: true,
    };
    let mut client = BrokerClient::new(channel).max_decoding_message_size(limits::PEER_MESSAGE_BYTES);
    let late = |_| Status::deadline_exceeded("no placement in time");
    let mut views = timeout(ANSWER_TIMEOUT, client.watch_placement(request)).await.map_err(late)??.into_inner();
    let mut first = timeout(ANSWER_TIMEOUT, views.message()).await.map_err(late)??;
    let mut revoked = RevokedByApp::default();
    while let Some(message) = first.take() {
        *failures = 0;
        if message.agreed_time_ms > 0 {
            core.cluster_clock.set(message.agreed_time_ms);
            core.host.set_cluster_time(message.agreed_time_ms);
        } else if let Some(view) = revoked.complete(message)
            && told.send(view).await.is_err()
        {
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
    fn revocations_that_come_by_app_are_delivered_together() {
        let of = |app: &'static str| Revoke { app: app.into(), ..Revoke::default() };
        let part = |app: &'static str, tokens| PlacementView {
            revoked: Some(Revoked { tokens, only_app: app.into() }),
            ..PlacementView::default()
        };
        let mut stream = RevokedByApp::default();
        let mut after = |parts: Vec<PlacementView>| {
            parts.into_iter().for_each(|part| assert_eq!(stream.complete(part), None));
            stream.complete(PlacementView::default()).unwrap().revoked.map(|revoked| revoked.tokens)
        };
        assert_eq!(after(vec![]), Some(vec![]));
        assert_eq!(after(vec![part("b", vec![of("b")]), part("a", vec![of("a")])]), Some(vec![of("a"), of("b")]));
        assert_eq!(after(vec![]), None);
        assert_eq!(after(vec![part("a", vec![])]), Some(vec![of("b")]));
    }

    #[test]
    fn no_broker_is_asked_from_two_places() {
        let brokers: Vec<Address> = (1..=4).map(|n| format!("broker-{n}:7420").parse().unwrap()).collect();
        let mut asked: Vec<_> = (0..ASKED).flat_map(|place| share(&brokers, place)).map(Address::to_string).collect();
        asked.sort();
        assert_eq!(asked, brokers.iter().map(Address::to_string).collect::<Vec<_>>());
        assert_eq!(share(&brokers[..1], 2), Vec::<&Address>::new());
    }
}
