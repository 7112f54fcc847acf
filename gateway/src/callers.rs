//! The port for callers, and for devices that come by WebSocket: gRPC, HTTP with JSON, health, reflection, pages. Must
//! never cut a call that can still be answered when the gateway stops.

pub(crate) mod admin;
pub(crate) mod assets;
pub(crate) mod payments;

use std::sync::Arc;

use stentor_api::{Handlers, Health};
use stentor_transport::{
    Listener, assets::File, credentials::Credentials, grpc, plain::Plain, quic::webtransport, websocket,
};
use tokio::task::JoinSet;
use tokio_util::sync::{CancellationToken, DropGuard};

use self::admin::Admin;
use crate::{
    StartError,
    core::Core,
    extension::{Added, Edge},
    files, session,
};

/// The server; dropping it cuts everything at once.
pub(crate) struct Callers {
    pub(crate) server: tokio::sync::Mutex<JoinSet<()>>,
    stop: CancellationToken,
    /// Ends the connections that have left HTTP behind, and the uploads.
    _sockets: DropGuard,
}

impl Callers {
    pub(crate) fn serve(
        core: &Arc<Core>,
        listener: Listener,
        keys: &Credentials,
        (assets, added): (&[File], &mut Added),
        Edge { origins, admission, .. }: Edge<'_>,
    ) -> Result<(Self, Health), StartError> {
        let (served, brokers) = (keys.api_server()?, keys.api_client()?);
        let admin = Admin::new(core.clone(), brokers);
        let handlers = Handlers::new(core.clone());
        let (routes, health) = stentor_api::routes(handlers, |routes| routes.add_service(admin))?;
        let (stop, cut) = (CancellationToken::new(), CancellationToken::new());
        let sockets = cut.clone().drop_guard();
        let routes = files::beside(routes, core.clone(), cut.clone());
        let routes = added.routes.drain(..).fold(routes, |routes, add| add(routes));
        let routes = self::payments::beside(routes, core.clone());
        let routes = crate::oidc::relay::beside(routes, core.clone())?;
        let devices = core.clone();
        let serve = move |writer, reader| {
            let serving = session::serve_frames(devices.clone(), writer, reader);
            let cut = cut.clone();
            async move {
                let _ = cut.run_until_cancelled(serving).await;
            }
        };
        let routes = webtransport::beside(routes, keys, core.host.clone());
        let routes = origins.govern(websocket::beside(routes, origins.clone(), serve));
        let routes = added.open_routes.drain(..).fold(routes, |routes, add| add(routes));
        let routes = assets::beside(routes, assets, &core.config, origins);
        let plain = if core.config.development { Plain::OnLoopback } else { Plain::Refused };
        let serving =
            grpc::serve_browsers(listener, &served, (routes, plain, admission.clone()), stop.clone().cancelled_owned());
        let mut server = JoinSet::new();
        server.spawn(async move {
            if let Err(error) = serving.await {
                tracing::error!(event = "api_failed", %error, "callers cannot be served");
            }
        });
        Ok((Self { server: server.into(), stop, _sockets: sockets }, health))
    }

    /// Takes no new calls.
    pub(crate) fn stop(&self) {
        self.stop.cancel();
    }

    /// Ready when those under way have ended, or were cut.
    pub(crate) async fn stopped(&mut self) {
        while self.server.get_mut().join_next().await.is_some() {}
    }
}
