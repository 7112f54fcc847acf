//! What a gateway has for browsers: the chat, the console and the SDK as they lie built in `web/dist`, and which pages may
//! connect. Must never read a file while it runs.

use stentor_gossip::Gossip;
use stentor_transport::{
    grpc::Routes,
    origins::Origins,
    pages::{self, File},
};

use crate::{ConfigError, GatewayConfig, config::Pages};

macro_rules! built {
    ($path:literal) => {
        File { path: $path, bytes: include_bytes!(concat!("../../web/dist", $path)), is_for_anybody: false }
    };
}

static SDK: File = File { is_for_anybody: true, ..built!("/stentor.js") };
static CHAT: [File; 5] = [
    built!("/chat/index.html"),
    built!("/chat/chat.js"),
    built!("/chat/chat.css"),
    built!("/chat/icon.svg"),
    built!("/chat/worker.js"),
];
static CONSOLE: [File; 4] = [
    built!("/console/index.html"),
    built!("/console/console.js"),
    built!("/console/console.css"),
    built!("/console/icon.svg"),
];

/// Adds the pages that are turned on to `routes`.
pub(crate) fn beside(routes: Routes, on: Pages, origins: &Origins) -> Routes {
    let mut files = vec![SDK];
    files.extend(CHAT.iter().filter(|_| on.chat));
    files.extend(CONSOLE.iter().filter(|_| on.console));
    pages::beside(routes, &files, on.chat.then_some("/chat/"), origins)
}

/// The pages that may call and connect.
pub(crate) fn origins(config: &GatewayConfig, gossip: Gossip) -> Result<Origins, ConfigError> {
    let listed = Origins::new(&config.origins).map_err(|bad| ConfigError::Contradiction(bad.to_string()))?;
    // Also those that are down: their pages are the ones that come here.
    let gateways = move || gossip.nodes().into_iter().map(|node| node.card.devices).collect();
    Ok(listed.with_loopback(config.development).with_gateways(gateways))
}
