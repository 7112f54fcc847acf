//! Leads a new connection through STARTTLS and SASL to a bound or resumed session (RFC 6120, XEP-0198).

use std::sync::Arc;

use stentor_proto::{ids::AppId, reason::Reason};
use tokio::sync::oneshot;

use super::{
    CSI, SESSION, SM, Stream,
    driver::Driver,
    error::{End, StreamCondition},
    failed, handled_count,
    link::Link,
    resources::Resource,
    sasl::{self, SASL},
    server::{Login, Opened, Server},
};
use crate::{
    disco, dispatch,
    error::StanzaError,
    jid::Domain,
    ns, pep,
    session::Session,
    xml::{
        Element,
        parser::{Event, Limits},
    },
};

const TLS: &str = "urn:ietf:params:xml:ns:xmpp-tls";
const BIND: &str = "urn:ietf:params:xml:ns:xmpp-bind";
const LIMITS: &str = "urn:xmpp:stream-limits:0";

/// RFC 7622, 3.4.
const MAX_RESOURCE_BYTES: usize = 1_023;
/// From the connection's start to its session.
const TIMEOUT_MS: u64 = 30_000;
/// How long a resumption waits for the stanzas that the old connection has left unfinished.
const HANDOVER_TIMEOUT_MS: u64 = 10_000;

/// Returns the connection's session, or closes the connection.
pub(super) async fn run(server: &Arc<Server>, mut stream: Box<Stream>) -> Option<Box<Driver>> {
    let negotiated = tokio::select! {
        biased;
        () = server.gateway.draining() => Err(Reason::Draining.refusal().into()),
        done = server.timeout(TIMEOUT_MS, negotiate(server, &mut stream)) => {
            done.unwrap_or_else(|| Err(StreamCondition::ConnectionTimeout.with("the login took too long").into()))
        }
    };
    match negotiated {
        Ok(mut driver) => {
            driver.attach(stream);
            Some(driver)
        }
        Err(end) => {
            stream.close(server, end).await;
            None
        }
    }
}

async fn negotiate(server: &Arc<Server>, stream: &mut Stream) -> Result<Box<Driver>, End> {
    if stream.socket.needs_tls() {
        open(server, stream, &server.settings.domains).await?;
        start_tls(stream).await?;
    }
    let served = open(server, stream, &server.settings.domains).await?;
    let (domain, app) = served;
    stream.send_prefixed("features", [sasl::mechanisms()]);
    let (login, device) = sasl::authenticate(server, stream, (domain, app)).await?;
    let device = (app.clone(), login.user.clone(), device);
    stream.socket.signed_in();
    stream.restart(Limits::after_login(server.settings.max_stanza_bytes));
    open(server, stream, std::slice::from_ref(served)).await?;
    stream.send_prefixed("features", features(server));
    loop {
        let element = stream.next_element().await?;
        if element.is("resume", SM) {
            if let Some(driver) = resume(server, stream, &login, &element).await? {
                return Ok(driver);
            }
        } else if element.is("enable", SM) {
            stream.send(&failed("unexpected-request"));
        } else if element.is("iq", ns::CLIENT)
            && element.attribute("type") == Some("set")
            && let Some(request) = element.child("bind", BIND)
        {
            // A credential that has ended since the login must not replace another connection.
            if server.resources.lock().contains_key(&device) {
                server.gateway.authenticate(&login).await?;
            }
            let requested = request.child("resource", BIND).map(Element::text).unwrap_or_default();
            let resource = match requested.len() {
                0..=MAX_RESOURCE_BYTES => Resource::bind(server, &device, &requested).await,
                _ => Err(StanzaError::bad_request(format!("a resource has at most {MAX_RESOURCE_BYTES} bytes"))),
            };
            match resource {
                Ok(resource) => return bind(server, stream, (domain, &login, resource), &element).await,
                Err(error) => stream.send(&dispatch::response(&element, "error").with_child(error.element())),
            }
        } else if element.ns != CSI {
            return Err(StreamCondition::NotAuthorized.with("bind a resource first").into());
        }
    }
}

/// Exchanges stream headers, and returns the domain that the client asks for.
async fn open<'a>(
    server: &Server,
    stream: &mut Stream,
    domains: &'a [(Arc<Domain>, AppId)],
) -> Result<&'a (Arc<Domain>, AppId), End> {
    let Event::Open(header) = stream.next().await? else {
        return Err(StreamCondition::InvalidNamespace.with("expected a stream header").into());
    };
    let served = match header.attribute("to").map(|to| to.strip_suffix('.').unwrap_or(to)) {
        Some(to) => domains.iter().find(|(domain, _)| domain.name.eq_ignore_ascii_case(to)),
        None => domains.first().filter(|_| domains.len() == 1),
    };
    stream.send_header(served.map(|(domain, _)| &*domain.name), server.environment.random());
    if !header.attribute("version").is_some_and(|version| version.starts_with("1.")) {
        return Err(StreamCondition::UnsupportedVersion.with("expected version 1.0").into());
    }
    served.ok_or_else(|| StreamCondition::HostUnknown.with("this server does not serve the domain").into())
}

async fn start_tls(stream: &mut Stream) -> Result<(), End> {
    stream.send_prefixed("features", [Element::new("starttls", TLS).with_child(Element::new("required", TLS))]);
    let element = stream.next_element().await?;
    if !element.is("starttls", TLS) {
        if element.is("auth", SASL) {
            stream.send(&sasl::failure("encryption-required", "STARTTLS is required"));
        }
        return Err(StreamCondition::PolicyViolation.with("STARTTLS is required").into());
    }
    // Anybody on the path could have written these bytes, so they must not pass for encrypted ones.
    if !std::mem::take(&mut stream.input).trim_ascii().is_empty() {
        stream.send(&Element::new("failure", TLS));
        return Err(End::Closed);
    }
    stream.send(&Element::new("proceed", TLS));
    stream.flush().await;
    stream.restart(Limits::BEFORE_LOGIN);
    stream.socket.start_tls().await.map_err(|_| End::Lost)
}

/// The stream features after the login.
fn features(server: &Server) -> Vec<Element> {
    let max_bytes = Element::new("max-bytes", LIMITS).with_text(server.settings.max_stanza_bytes.to_string());
    vec![
        Element::new("bind", BIND),
        Element::new("session", SESSION).with_child(Element::new("optional", SESSION)),
        Element::new("sm", SM),
        Element::new("csi", CSI),
        Element::new("limits", LIMITS).with_child(max_bytes),
        disco::caps(),
    ]
}

/// Opens the device's session. The credential names the device, and the device names the resource.
async fn bind(
    server: &Arc<Server>,
    stream: &mut Stream,
    (domain, login, resource): (&Arc<Domain>, &Login, Resource),
    request: &Element,
) -> Result<Box<Driver>, End> {
    let Opened { pipe, earlier_session } = server.gateway.open(login).await?;
    let (link, device, welcome) = Link::open(pipe, &*server.environment).await?;
    // All XMPP logins of a device share the session that the first one has begun.
    let is_new_device = earlier_session.is_some_and(|number| number != welcome.session_no);
    let (environment, user) = (server.environment.clone(), login.user.clone());
    let session = Session::new(environment, domain.clone(), (user, &resource.suffix), welcome, device);
    if is_new_device {
        pep::note_new_device(&session);
    }
    let jid = Element::new("jid", BIND).with_text(&session.full_jid);
    stream.send(&dispatch::response(request, "result").with_child(Element::new("bind", BIND).with_child(jid)));
    Ok(Driver::new(server.clone(), session, link, login.credential(), resource))
}

/// Takes a session over from its task. After `None`, the client has been told, and can bind.
async fn resume(
    server: &Server,
    stream: &mut Stream,
    login: &Login,
    request: &Element,
) -> Result<Option<Box<Driver>>, End> {
    let count = handled_count(request)?;
    let id = request.attribute("previd").and_then(|id| u128::from_str_radix(id, 16).ok());
    let key = id.map(|id| (id, login.credential()));
    let (claim, handed_over) = oneshot::channel();
    if key.is_some_and(|key| server.resumable.lock().contains_key(&key)) {
        server.gateway.authenticate(login).await?;
    }
    let task = key.and_then(|key| server.resumable.lock().remove(&key));
    // Without a task the claim is dropped, which ends the wait.
    drop(task.map(move |task| task.send(claim)));
    let Some(Ok(mut driver)) = server.timeout(HANDOVER_TIMEOUT_MS, handed_over).await else {
        let handled = server.ended.lock().iter().find(|ended| Some(ended.0) == key).map(|ended| ended.1.to_string());
        stream.send(&failed("item-not-found").with_optional("h", handled));
        return Ok(None);
    };
    match driver.resume(stream, count) {
        Ok(true) => Ok(Some(driver)),
        refused => {
            driver.close(End::Lost).await;
            refused.map(|_| None)
        }
    }
}
