//! Serves HTTP/2 on the `h2` crate. hyper's server cannot take a stream's frames without opening its window, so a client that
//! sends small messages faster than they are handled would trip h2's flood guard instead of meeting back-pressure.

use std::{
    future::poll_fn,
    pin::{Pin, pin},
    sync::Arc,
    task::{Context, Poll, Waker},
    time::Duration,
};

use axum::body::Body;
use bytes::{Bytes, BytesMut};
use h2::{
    FlowControl, Ping, PingPong, RecvStream, SendStream,
    server::{Builder, SendResponse},
};
use http::{Method, Request, Response, header};
use http_body_util::BodyExt;
use hyper::body::{Body as _, Frame};
use parking_lot::Mutex;
use stentor_proto::v1::Refusal;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    time::{Instant, timeout},
};
use tokio_util::sync::CancellationToken;
use tonic::Status;

use super::{
    Call, Connection, MAX_STREAMS,
    late::Late,
    metered::{Metered, Turns},
    windows::{StreamWindow, Windows},
};
use crate::{
    http::{
        connect::is_grpc,
        grpc::MAX_FRAME_BYTES,
        request_body::{LINGER, cut_short},
    },
    memory::Reservation,
    status::from_refusal,
};

/// What a server holds for one stream whose reader is slow, before writing waits.
const MAX_SEND_BYTES: usize = 512 * 1024;
const MAX_HEADER_BYTES: u32 = 16 * 1024;
/// More cancelled calls than fit into what [`Metered`] reads before they are accepted.
const MAX_PENDING_RESETS: usize = 16_384;
/// The calls that a connection starts before all other tasks get their turn.
const TURN_CALLS: usize = 32;
/// Pings find clients that have vanished.
const PING_INTERVAL: Duration = Duration::from_secs(20);
/// A ping waits behind the responses that a slow link still has to carry.
const CLIENT_PING_TIMEOUT: Duration = Duration::from_secs(40);
const NODE_PING_TIMEOUT: Duration = Duration::from_secs(10);

/// Serves a connection to its end. After `stop` it sends `GOAWAY`, and running streams continue.
pub(super) async fn serve<S>(io: S, shared: Arc<Connection>, stop: CancellationToken) -> Result<(), h2::Error>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let windows = Windows::new(shared.caller.is_client);
    let mut announced = windows.sizes();
    let mut builder = Builder::new();
    builder
        .initial_connection_window_size(announced.connection)
        .initial_window_size(announced.stream)
        .max_header_list_size(MAX_HEADER_BYTES)
        .max_send_buffer_size(MAX_SEND_BYTES)
        .max_concurrent_streams(MAX_STREAMS)
        .max_pending_accept_reset_streams(MAX_PENDING_RESETS)
        // This guard counts over a connection's whole life. `Metered` bounds the resets that wait to be written.
        .max_local_error_reset_streams(None);
    let ping_timeout = if shared.caller.is_client {
        CLIENT_PING_TIMEOUT
    } else {
        builder.max_frame_size(MAX_FRAME_BYTES);
        NODE_PING_TIMEOUT
    };
    let (io, turns) = Metered::new(io);
    turns.lock().windows = windows;
    let mut connection = builder.handshake::<_, Bytes>(io).await?;
    let mut silent = pin!(until_silent(connection.ping_pong(), ping_timeout, turns.clone()));
    let (mut stopped, mut is_stopping) = (pin!(stop.cancelled()), false);
    poll_fn(|context| {
        if !is_stopping && stopped.as_mut().poll(context).is_ready() {
            is_stopping = true;
            connection.graceful_shutdown();
        }
        if take_turn(&mut connection, &shared, &turns, context)?.is_ready() {
            return Poll::Ready(Ok(()));
        }
        let wanted = turns.lock().windows.sizes();
        if announced.announce(wanted, &mut connection) {
            context.waker().wake_by_ref();
        }
        silent.as_mut().poll(context).map(Ok)
    })
    .await
}

/// Starts the next calls, and refuses the late ones. It is ready when the connection has ended.
fn take_turn<S: AsyncRead + AsyncWrite + Unpin>(
    connection: &mut h2::server::Connection<S, Bytes>,
    shared: &Arc<Connection>,
    turns: &Turns,
    context: &mut Context<'_>,
) -> Poll<Result<(), h2::Error>> {
    turns.lock().begin(shared.has_low_priority());
    let (mut started, mut late) = (0, Vec::new());
    while let Poll::Ready(accepted) = connection.poll_accept(context)? {
        let Some((mut request, mut respond)) = accepted else { return Poll::Ready(Ok(())) };
        // A call that was cancelled while it waited costs no work.
        if respond.poll_reset(&mut Context::from_waker(Waker::noop())).is_ready() {
            continue;
        }
        if shared.caller.is_client && turns.lock().age.sheds(&request) {
            // An unfinished request needs a task that discards its rest.
            if is_grpc(request.headers()) && discard_received(request.body_mut()) {
                late.push((respond, Late::grpc_response(&request)));
                continue;
            }
            request.extensions_mut().insert(Late);
        }
        tokio::spawn(serve_stream(shared.clone(), turns.clone(), request, respond));
        started += 1;
        if started == TURN_CALLS {
            turns.lock().has_waiting_calls = true;
            context.waker().wake_by_ref();
            break;
        }
    }
    // Within the loop, each would be a write of its own.
    for (mut respond, response) in late {
        drop(respond.send_response(response, true));
    }
    Poll::Pending
}

/// Returns whether that was the whole body.
fn discard_received(frames: &mut RecvStream) -> bool {
    while let Poll::Ready(Some(Ok(data))) = frames.poll_data(&mut Context::from_waker(Waker::noop())) {
        let _ = frames.flow_control().release_capacity(data.len());
    }
    frames.is_end_stream()
}

/// Pings a new client for its round trip, then regularly, and continuously during a backlog, whose age the pings measure.
/// Any received byte is a sign of life, since a pong waits behind a slow upload.
async fn until_silent(pings: Option<PingPong>, ping_timeout: Duration, turns: Turns) {
    let Some(mut pings) = pings else { return };
    loop {
        // The connection's task polls this in each turn.
        let backlog = poll_fn(|_| if turns.lock().age.needs_ping() { Poll::Ready(()) } else { Poll::Pending });
        let has_rtt = turns.lock().windows.has_rtt();
        if has_rtt {
            let _ = timeout(PING_INTERVAL, backlog).await;
        }
        let sent = Instant::now();
        turns.lock().age.note_ping();
        turns.lock().has_received = false;
        let mut pong = pin!(pings.ping(Ping::opaque()));
        loop {
            match timeout(ping_timeout, &mut pong).await {
                Ok(Ok(_)) => break,
                Err(_) if std::mem::take(&mut turns.lock().has_received) => {}
                _ => return,
            }
        }
        turns.lock().age.note_pong();
        turns.lock().windows.record_rtt(sent.elapsed());
    }
}

async fn serve_stream(
    shared: Arc<Connection>,
    turns: Turns,
    request: Request<RecvStream>,
    mut respond: SendResponse<Bytes>,
) {
    let (mut head, mut frames) = request.into_parts();
    let (is_head, backlog) = (head.method == Method::HEAD, Backlog(Arc::default(), turns.clone()));
    if !shared.caller.is_client {
        let node = shared.caller.address.remote_addr.map(|address| address.ip());
        backlog.allow_window_growth(|| Some(shared.slot.port.node_windows.account(node, ())));
    }
    head.extensions.insert(backlog.clone());
    let body = Body::new(RequestBody { backlog: backlog.clone(), window: frames.flow_control().clone() });
    let mut call = shared.begin_call();
    {
        let _close = CloseOnDrop(&backlog);
        let mut responding = pin!(async {
            let response = tokio::select! {
                biased;
                response = call.respond(Request::from_parts(head, body)) => response?,
                _ = poll_fn(|context| respond.poll_reset(context)) => return None,
            };
            send_response(&mut respond, response, is_head, &mut call).await
        });
        poll_fn(|context| {
            if let streamed @ 1.. = backlog.fill(&mut frames, context)
                && turns.lock().note_streamed(streamed)
            {
                shared.restore_priority();
            }
            responding.as_mut().poll(context)
        })
        .await;
    }
    // Some clients lose an early response if the stream is reset while they still send.
    if !frames.is_end_stream() && call.may_wait() {
        let discard = async {
            while let Some(Ok(data)) = frames.data().await {
                let _ = frames.flow_control().release_capacity(data.len());
            }
        };
        let _ = timeout(LINGER, discard).await;
    }
}

/// `None` if the stream was reset.
async fn send_response(
    respond: &mut SendResponse<Bytes>,
    response: Response<tonic::body::Body>,
    is_head: bool,
    call: &mut Call,
) -> Option<()> {
    let (mut head, mut body) = response.into_parts();
    head.headers.remove(header::CONNECTION);
    if let Some(length) = body.size_hint().exact().filter(|_| !body.is_end_stream()) {
        head.headers.entry(header::CONTENT_LENGTH).or_insert(length.into());
    }
    let mut is_end = is_head || body.is_end_stream();
    let mut stream = respond.send_response(Response::from_parts(head, ()), is_end).ok()?;
    while !is_end {
        let frame = tokio::select! {
            biased;
            frame = body.frame() => frame,
            _ = poll_fn(|context| stream.poll_reset(context)) => return None,
        };
        let Some(frame) = frame else { return stream.send_data(Bytes::new(), true).ok() };
        match frame.inspect_err(|_| stream.send_reset(h2::Reason::INTERNAL_ERROR)).ok()?.into_data() {
            Ok(data) if data.is_empty() => {}
            Ok(data) => {
                is_end = body.is_end_stream();
                send_data(&mut stream, data, is_end, call).await?;
            }
            Err(trailers) => return stream.send_trailers(trailers.into_trailers().ok()?).ok(),
        }
    }
    Some(())
}

/// Gives h2 no more than the client's window takes, so that a response which nobody reads stays charged to its call.
async fn send_data(stream: &mut SendStream<Bytes>, mut data: Bytes, is_end: bool, call: &mut Call) -> Option<()> {
    if call.is_served {
        call.connection.restore_priority();
    }
    while !data.is_empty() {
        stream.reserve_capacity(data.len().min(MAX_SEND_BYTES));
        while stream.capacity() == 0 {
            if !call.may_wait() {
                stream.send_reset(h2::Reason::ENHANCE_YOUR_CALM);
                return None;
            }
            poll_fn(|context| stream.poll_capacity(context)).await?.ok()?;
        }
        let part = data.split_to(stream.capacity().min(data.len()));
        stream.send_data(part, is_end && data.is_empty()).ok()?;
    }
    Some(())
}

/// The received bytes of a request that its handler has not read: at most a stream's window. It is among the request's
/// extensions.
#[derive(Clone)]
pub(crate) struct Backlog(Arc<Mutex<Unread>>, Turns);

#[derive(Default)]
struct Unread {
    bytes: BytesMut,
    end: Option<Result<(), Status>>,
    reader: Option<Waker>,
    /// Only streaming requests and uploads have it.
    memory: Option<Reservation>,
    window: Option<Box<StreamWindow>>,
}

impl Backlog {
    /// Charges the bytes from now on. The body fails when they exceed the owner's share.
    pub(crate) fn charge_to(&self, mut memory: Reservation) {
        let mut unread = self.0.lock();
        if let Err(refusal) = memory.grow(unread.bytes.len()) {
            (unread.bytes, unread.end) = (BytesMut::new(), Some(Err(from_refusal(&refusal))));
        }
        unread.memory = Some(memory);
    }

    /// Lets the window follow the path at the cost of `account`, unless the whole body has arrived.
    pub(crate) fn allow_window_growth(&self, account: impl FnOnce() -> Option<Reservation>) {
        let mut unread = self.0.lock();
        if unread.window.is_none() && unread.end.is_none() {
            unread.window = account().map(|memory| Box::new(StreamWindow::new(self.1.clone(), memory)));
        }
    }

    /// Takes the stream's frames from h2. The caller polls the handler afterwards. Returns the new bytes of a streaming request.
    fn fill(&self, frames: &mut RecvStream, context: &mut Context<'_>) -> usize {
        let unread = &mut *self.0.lock();
        let before = unread.bytes.len();
        while let Poll::Ready(Some(data)) = frames.poll_data(context).map(|next| unread.note_end(next)) {
            if unread.end.is_some() {
                let _ = frames.flow_control().release_capacity(data.len());
            } else if let Err(refusal) = unread.charge(data.len()) {
                unread.end = Some(Err(from_refusal(&refusal)));
            } else {
                unread.bytes.extend_from_slice(&data);
            }
        }
        let is_ready = unread.end.is_some() || !unread.bytes.is_empty();
        if let Some(reader) = unread.reader.take_if(|_| is_ready).filter(|it| !it.will_wake(context.waker())) {
            reader.wake();
        }
        if unread.memory.is_some() { unread.bytes.len() - before } else { 0 }
    }
}

/// Ends the body, also if the stream's task is cancelled. A reader that outlives the response gets what has arrived.
struct CloseOnDrop<'a>(&'a Backlog);

impl Drop for CloseOnDrop<'_> {
    fn drop(&mut self) {
        let mut unread = self.0.0.lock();
        unread.end.get_or_insert_with(|| Err(cut_short()));
        unread.reader.take().into_iter().for_each(Waker::wake);
    }
}

impl Unread {
    /// Charges arriving bytes, except for those that the window has reserved.
    fn charge(&mut self, arriving: usize) -> Result<(), Refusal> {
        let bytes = self.bytes.len() + arriving;
        let reserved = self.window.as_mut().map_or(0, |window| window.record_backlog(bytes));
        self.memory.as_mut().map_or(Ok(()), |memory| memory.grow_to(bytes.saturating_sub(reserved)))
    }

    fn note_end(&mut self, next: Option<Result<Bytes, h2::Error>>) -> Option<Bytes> {
        match next {
            Some(Ok(data)) => return Some(data),
            Some(Err(_)) => self.end.get_or_insert_with(|| Err(cut_short())),
            None => self.end.get_or_insert(Ok(())),
        };
        None
    }
}

struct RequestBody {
    backlog: Backlog,
    window: FlowControl,
}

impl Drop for RequestBody {
    fn drop(&mut self) {
        let discarded = Unread { end: Some(Ok(())), ..Unread::default() };
        let unread = std::mem::replace(&mut *self.backlog.0.lock(), discarded);
        if !unread.bytes.is_empty() {
            let _ = self.window.release_capacity(unread.bytes.len());
        }
    }
}

impl hyper::body::Body for RequestBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let Self { backlog, window } = self.get_mut();
        let mut unread = backlog.0.lock();
        if !unread.bytes.is_empty() {
            let data = std::mem::take(&mut unread.bytes).freeze();
            unread.memory.iter_mut().for_each(Reservation::release);
            if let Some(window) = &mut unread.window {
                window.record_read(data.len());
            }
            let _ = window.release_capacity(data.len());
            return Poll::Ready(Some(Ok(Frame::data(data))));
        }
        let Some(end) = unread.end.clone() else {
            unread.reader = Some(context.waker().clone());
            return Poll::Pending;
        };
        Poll::Ready(end.err().map(Err))
    }
}
