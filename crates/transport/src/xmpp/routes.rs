//! XMPP on the HTTP port: the WebSocket (RFC 7395), and the documents by which clients find it (XEP-0156).

use std::future::ready;

use axum::{
    body::Body,
    http::{HeaderValue, Request, Response, StatusCode, header},
    response::IntoResponse,
    routing::get,
};
use hyper_util::rt::TokioIo;
use stentor_proto::reason::Reason;
use tokio_tungstenite::{WebSocketStream, tungstenite::protocol::Role};
use tonic::{
    service::Routes,
    transport::server::{TcpConnectInfo, TlsConnectInfo},
};

use super::{Io, READ_BYTES, XmppSocket};
use crate::{
    connect::Refused,
    origins::{self, Origins},
    websocket::{Paced, handshake, limits},
};

/// Where XMPP clients connect by WebSocket.
pub const PATH: &str = "/xmpp-websocket";
const SUBPROTOCOL: &str = "xmpp";
const RELATION: &str = "urn:xmpp:alt-connections:websocket";

/// Adds the routes. `accepted` gets each WebSocket, whose messages have at most `max_message_bytes`.
pub fn beside(
    routes: Routes,
    origins: Origins,
    max_message_bytes: usize,
    accepted: impl Fn(XmppSocket) + Clone + Send + Sync + 'static,
) -> Routes {
    let connect = move |request: Request<Body>| {
        ready(upgrade(request, &origins, max_message_bytes, accepted.clone()).unwrap_or_else(Refused::into_response))
    };
    let router = routes.into_axum_router().route(PATH, get(connect));
    Routes::from(
        router.route("/.well-known/host-meta", get(host_meta)).route("/.well-known/host-meta.json", get(host_meta)),
    )
}

fn upgrade(
    mut request: Request<Body>,
    origins: &Origins,
    max_message_bytes: usize,
    accepted: impl FnOnce(XmppSocket) + Send + 'static,
) -> Result<Response<Body>, Refused> {
    let mut response = handshake(&request, origins)?;
    let offers = request.headers().get_all(header::SEC_WEBSOCKET_PROTOCOL).iter().filter_map(|it| it.to_str().ok());
    let is_offered = offers.flat_map(|list| list.split(',')).any(|name| name.trim() == SUBPROTOCOL);
    let address = request.extensions().get::<TcpConnectInfo>().and_then(TcpConnectInfo::remote_addr);
    let Some(address) = address.filter(|_| is_offered) else {
        let refusal = Reason::Malformed.with("this WebSocket needs the subprotocol `xmpp`");
        return Err(Refused::new(StatusCode::BAD_REQUEST, refusal));
    };
    response.headers_mut().insert(header::SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static(SUBPROTOCOL));
    let upgraded = hyper::upgrade::on(&mut request);
    tokio::spawn(async move {
        let Ok(stream) = upgraded.await else { return };
        let config = limits(max_message_bytes).write_buffer_size(READ_BYTES);
        let socket = WebSocketStream::from_raw_socket(TokioIo::new(stream), Role::Server, Some(config)).await;
        accepted(XmppSocket { io: Io::WebSocket(Box::new(Paced::new(socket))), address });
    });
    Ok(response)
}

async fn host_meta(request: Request<Body>) -> Response<Body> {
    let is_host = |host: &&str| host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_:[]".contains(&byte));
    let Some(host) = origins::host(request.uri(), request.headers()).filter(is_host) else {
        return Refused::new(StatusCode::BAD_REQUEST, Reason::Malformed.with("the host is not valid")).into_response();
    };
    let scheme = if request.extensions().get::<TlsConnectInfo<TcpConnectInfo>>().is_some() { "wss" } else { "ws" };
    let url = format!("{scheme}://{host}{PATH}");
    let (content_type, body) = if request.uri().path().ends_with(".json") {
        ("application/json", serde_json::json!({ "links": [{ "rel": RELATION, "href": url }] }).to_string())
    } else {
        let root = "<?xml version='1.0' encoding='utf-8'?><XRD xmlns='http://docs.oasis-open.org/ns/xri/xrd-1.0'>";
        ("application/xrd+xml", format!("{root}<Link rel='{RELATION}' href='{url}'/></XRD>"))
    };
    ([(header::CONTENT_TYPE, content_type), (header::ACCESS_CONTROL_ALLOW_ORIGIN, "*")], body).into_response()
}
