//! Lists and starts the built-in consumers of the feed, in a gateway and in `stentor worker` alike.

use std::sync::Arc;

use prometheus_client::registry::Registry;
use stentor_worker::Runtime;
use tokio::task::JoinSet;

use crate::core::Core;

/// The built-in consumers by kind. `registry` has the prefix `stentor_worker`.
fn list(core: &Arc<Core>, registry: &mut Registry) -> Runtime {
    let mut runtime = Runtime::new(core.clone(), core.config.worker.clone(), registry);
    runtime.add(stentor_engine::push::CONSUMER, Arc::new(stentor_worker::Push::new(registry)));
    let bots = stentor_worker::BotWebhooks::beside(Arc::new(stentor_worker::BotInboxes::new(registry)), registry);
    runtime.add(stentor_engine::bot::audience::CONSUMER, Arc::new(bots));
    runtime.add("webhook", Arc::new(stentor_worker::Webhooks::new(registry)));
    runtime.add("kafka", Arc::new(stentor_worker::Kafka::new(registry)));
    if let Some(search) = core.search.get() {
        runtime.add(stentor_api::SEARCH_CONSUMER, search.clone());
    }
    runtime
}

/// Runs the consumers until the node drains.
pub(crate) fn start(core: &Arc<Core>, tasks: &mut JoinSet<()>) {
    let runtime = core.metrics.register("stentor_worker", |registry| list(core, registry));
    let mut draining = core.draining.subscribe();
    tasks.spawn(runtime.run(async move {
        // The sender lives as long as the runtime.
        let _ = draining.wait_for(|draining| *draining).await;
    }));
}

/// Whether the consumers of a draining node have saved their progress and left their shards to the others.
pub(crate) fn have_stopped(core: &Core) -> bool {
    core.gossip.nodes().first().is_none_or(|own| own.card.consumers.is_empty())
}
