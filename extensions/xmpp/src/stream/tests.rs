//! The timeouts of a connection, on a clock that the test moves. The scenarios in `tests/xmpp` cover the rest.

use std::{
    io,
    net::IpAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    task::Waker,
};

use futures_util::future::{BoxFuture, pending, ready};
use parking_lot::Mutex;
use stentor_proto::{
    frame::{self, ServerFrame},
    ids::{AppId, DeviceId},
    v1::{self, Refusal},
};
use tokio::sync::mpsc;

use super::*;
use crate::{
    jid::Domain,
    session::Environment,
    stream::server::{Gateway, Login, Opened, Pipe, Settings},
};

const OPEN: &str = "<open xmlns='urn:ietf:params:xml:ns:xmpp-framing' to='localhost' version='1.0'/>";
const AUTH: &str = "<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>AGFubgB4</auth>";
const BIND: &str = "<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>";

/// The clock, the WebSocket, and a gateway that only welcomes.
#[derive(Default)]
struct World {
    now_ms: AtomicU64,
    input: Mutex<VecDeque<&'static str>>,
    output: Mutex<String>,
    fails_writes: AtomicBool,
    session: Mutex<Option<Pipe>>,
}

#[derive(Clone, Default)]
struct Shared(Arc<World>);

impl Environment for Shared {
    fn now_ms(&self) -> u64 {
        self.0.now_ms.load(Relaxed)
    }

    fn wall_ms(&self) -> u64 {
        self.now_ms()
    }

    fn random(&self) -> u128 {
        1
    }

    fn sleep(&self, ms: u64) -> BoxFuture<'static, ()> {
        let (clock, until_ms) = (self.clone(), self.now_ms() + ms);
        Box::pin(poll_fn(move |_| if clock.now_ms() >= until_ms { Poll::Ready(()) } else { Poll::Pending }))
    }

    fn appears_offline(&self, _: &str, _: &str) -> bool {
        false
    }
}

impl Gateway for Shared {
    fn authenticate<'a>(&'a self, _: &'a Login) -> BoxFuture<'a, Result<DeviceId, Refusal>> {
        Box::pin(ready(Ok(DeviceId::new("phone").unwrap())))
    }

    fn open<'a>(&'a self, _: &'a Login) -> BoxFuture<'a, Result<Opened, Refusal>> {
        let ((to_client, from_session), (to_session, from_client)) = (mpsc::channel(16), mpsc::channel(16));
        let welcome = v1::Welcome { version: frame::VERSION, device: "phone".into(), ..Default::default() };
        to_client.try_send(ServerFrame::from(welcome).to_bytes()).unwrap();
        *self.0.session.lock() = Some((to_client, from_client));
        Box::pin(ready(Ok(Opened { pipe: (to_session, from_session), earlier_session: None })))
    }

    fn draining(&self) -> BoxFuture<'_, ()> {
        Box::pin(pending())
    }

    fn count(&self, _: Count) {}
}

impl Socket for Shared {
    fn client(&self) -> Option<IpAddr> {
        None
    }

    fn is_websocket(&self) -> bool {
        true
    }

    fn needs_tls(&self) -> bool {
        false
    }

    fn start_tls(&mut self) -> BoxFuture<'_, io::Result<()>> {
        unreachable!()
    }

    fn poll_read(&mut self, _: &mut Context<'_>) -> Poll<io::Result<Option<Bytes>>> {
        self.0.input.lock().pop_front().map_or(Poll::Pending, |text| Poll::Ready(Ok(Some(text.into()))))
    }

    fn poll_write(&mut self, _: &mut Context<'_>, chunks: &mut VecDeque<Bytes>) -> Poll<io::Result<()>> {
        if self.0.fails_writes.load(Relaxed) {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        chunks.drain(..).for_each(|chunk| self.0.output.lock().push_str(str::from_utf8(&chunk).unwrap()));
        Poll::Ready(Ok(()))
    }

    fn close(&mut self, mut chunks: VecDeque<Bytes>) -> BoxFuture<'_, ()> {
        let _ = self.poll_write(&mut Context::from_waker(Waker::noop()), &mut chunks);
        Box::pin(ready(()))
    }
}

struct Connection {
    world: Arc<World>,
    server: Arc<Server>,
    task: Option<BoxFuture<'static, ()>>,
}

impl Connection {
    fn new(input: &[&'static str]) -> Self {
        let shared = Shared::default();
        let settings = Settings {
            domains: vec![(Arc::new(Domain::new("localhost")), AppId::new("app").unwrap())],
            max_stanza_bytes: 10_000,
            resume_timeout_ms: 300_000,
            failed_logins_per_minute: 1,
        };
        let server = Server::new(settings, Box::new(shared.clone()), Arc::new(shared.clone()));
        let task = Box::pin(server.clone().serve(Box::new(shared.clone())));
        let mut connection = Self { world: shared.0, server, task: Some(task) };
        connection.world.input.lock().extend(input);
        connection.after(1);
        connection
    }

    /// What the server writes in the next seconds.
    fn after(&mut self, seconds: u64) -> String {
        for _ in 0..seconds {
            self.task.take_if(|task| task.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_ready());
            self.world.now_ms.fetch_add(1_000, Relaxed);
        }
        std::mem::take(&mut self.world.output.lock())
    }
}

#[test]
fn a_login_has_thirty_seconds() {
    let mut connection = Connection::new(&[OPEN, AUTH, OPEN]);
    assert_eq!(connection.after(29), "");
    assert!(connection.after(1).contains("<connection-timeout") && connection.task.is_none());
}

#[test]
fn a_silent_client_is_pinged_and_then_given_up() {
    let mut connection = Connection::new(&[OPEN, AUTH, OPEN, BIND]);
    assert_eq!(connection.after(44), "");
    assert!(connection.after(1).contains("<ping"));
    connection.world.input.lock().push_back("<iq type='result' id='stentor-ack-1'/>");
    assert_eq!(connection.after(45), "");
    assert!(connection.after(1).contains("<ping"));
    assert_eq!(connection.after(59), "");
    assert!(connection.after(10).contains("<connection-timeout") && connection.task.is_none());
}

#[test]
fn a_silent_client_can_resume_for_a_while() {
    let mut connection = Connection::new(&[OPEN, AUTH, OPEN, BIND, "<enable xmlns='urn:xmpp:sm:3' resume='true'/>"]);
    assert_eq!(connection.after(400), "<r xmlns='urn:xmpp:sm:3'/>");
    assert_eq!(connection.server.resumable.lock().len(), 1);
    assert_eq!(connection.after(20), "");
    assert!(connection.task.is_none() && connection.server.resumable.lock().is_empty());
    assert!(connection.world.session.lock().as_ref().unwrap().1.is_closed());
}

#[test]
fn a_client_that_miscounts_is_asked_once() {
    let ping = "<iq type='get' id='p'><ping xmlns='urn:xmpp:ping'/></iq>";
    let mut connection = Connection::new(&[OPEN, AUTH, OPEN, BIND, "<enable xmlns='urn:xmpp:sm:3' resume='true'/>"]);
    connection.world.input.lock().push_back(ping);
    assert!(connection.after(1).ends_with("<r xmlns='urn:xmpp:sm:3'/>"));
    connection.world.input.lock().push_back("<a xmlns='urn:xmpp:sm:3' h='0'/>");
    assert_eq!(connection.after(30), "");
}

#[test]
fn a_client_that_takes_no_output_is_read_for_a_minute() {
    let ping = "<iq type='get' id='p'><ping xmlns='urn:xmpp:ping'/></iq>";
    let mut connection = Connection::new(&[OPEN, AUTH, OPEN, BIND]);
    connection.world.fails_writes.store(true, Relaxed);
    for _ in 0..60 {
        connection.world.input.lock().push_back(ping);
        connection.after(1);
        assert!(connection.world.input.lock().is_empty());
    }
    connection.after(5);
    assert!(connection.task.is_none() && connection.server.resources.lock().is_empty());
}
