//! Serves the web assets (chat, console, SDK), and decides which origins may connect. The binary embeds the assets and
//! hands them in, so that an edit of them does not recompile the gateway. No file is read at run time.

use std::collections::BTreeMap;

use serde::Serialize;
use stentor_gossip::Gossip;
use stentor_transport::{
    Address,
    assets::{self, File},
    grpc::Routes,
    origins::Origins,
};

use crate::{
    ConfigError, GatewayConfig,
    config::XmppConfig,
    oidc::{Oidc, PublicOidc},
};

/// How the pages sign people in.
#[derive(Serialize)]
struct SignIn<'a> {
    oidc: Option<PublicOidc>,
    #[serde(skip_serializing_if = "Option::is_none")]
    xmpp: Option<XmppService<'a>>,
}

/// What the chat's settings tell the user of an XMPP client.
#[derive(Serialize)]
struct XmppService<'a> {
    domains: &'a BTreeMap<String, String>,
    port: Option<u16>,
    tls_port: Option<u16>,
}

/// Adds the assets that the configuration enables to `routes`.
pub(crate) fn beside(routes: Routes, assets: &[File], config: &GatewayConfig, origins: &Origins) -> Routes {
    let (on, XmppConfig { domains, listen, tls_listen, .. }) = (&config.pages, &config.xmpp);
    let [port, tls_port] = [listen, tls_listen].map(|address| address.as_ref().map(Address::port));
    let xmpp = (on.chat && !domains.is_empty()).then_some(XmppService { domains, port, tls_port });
    let is_off = |path: &str| path.starts_with("/chat/") && !on.chat || path.starts_with("/console/") && !on.console;
    let files: Vec<File> = assets.iter().filter(|file| !is_off(file.path)).copied().collect();
    let routes =
        assets::with_document(routes, "/sign-in.json", &SignIn { oidc: on.oidc.as_ref().map(Oidc::public), xmpp });
    let routes = assets::with_cache_clearing(routes, "/signed-out");
    assets::beside(routes, &files, on.chat.then_some("/chat/"), origins)
}

/// The pages that may call and connect.
pub(crate) fn origins(config: &GatewayConfig, gossip: Gossip) -> Result<Origins, ConfigError> {
    let listed = Origins::new(&config.origins).map_err(|bad| ConfigError::Contradiction(bad.to_string()))?;
    // Also those that are down: their pages are the ones that come here.
    let gateways = move || gossip.nodes().into_iter().map(|node| node.card.devices).collect();
    let mut provider = config.pages.oidc.as_ref().map(Oidc::origins).unwrap_or_default();
    provider.extend(config.calls.page_origins());
    Ok(listed.with_loopback(config.development).with_provider(provider).with_gateways(gateways))
}
