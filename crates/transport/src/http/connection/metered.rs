//! Bounds what an HTTP/2 connection reads in one turn of its task. h2 reads until the socket is empty before it hands out any
//! call, and queues responses for a client that reads none.

use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use parking_lot::Mutex;
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    time::Instant,
};

use super::{late::InputAge, windows::Windows};

const TURN_BYTES: usize = 64 * 1024;
/// Late calls are refused, which takes a fraction of the time.
const LATE_TURN_BYTES: usize = 4 * TURN_BYTES;
const MAX_LEAD: isize = LATE_TURN_BYTES as isize;

/// A stream that reads about [`TURN_BYTES`] per turn. While writes are stalled, it reads half as much as it writes.
pub(super) struct Metered<S> {
    stream: S,
    turns: Turns,
    credit: usize,
    is_stalled: bool,
}

/// What the stream and the connection's task tell each other.
pub(super) type Turns = Arc<Mutex<Turn>>;

#[derive(Default)]
pub(super) struct Turn {
    began: Option<Instant>,
    /// What it may read, until the stream takes this.
    credit: Option<usize>,
    /// Recent bytes of streaming requests, less all others.
    streamed_lead: isize,
    has_unread_bytes: bool,
    /// h2 may hold calls that this turn has not started. The next one gets no new credit.
    pub(super) has_waiting_calls: bool,
    /// Bytes have arrived since this was cleared.
    pub(super) has_received: bool,
    pub(super) age: InputAge,
    pub(super) windows: Windows,
}

impl Turn {
    /// The task was polled again.
    pub(super) fn begin(&mut self, has_low_priority: bool) {
        let now = Instant::now();
        let elapsed = now - self.began.replace(now).unwrap_or(now);
        self.age.advance(elapsed, self.has_unread_bytes, self.has_waiting_calls);
        let credit = if self.age.is_late() && !has_low_priority { LATE_TURN_BYTES } else { TURN_BYTES };
        self.credit = (!self.has_waiting_calls).then_some(credit);
        (self.has_unread_bytes, self.has_waiting_calls) = (false, false);
    }

    /// Returns whether streaming requests make up most of the input. Flow control bounds such a backlog, and refusing calls
    /// would not shorten it.
    pub(super) fn note_streamed(&mut self, bytes: usize) -> bool {
        self.streamed_lead = self.streamed_lead.saturating_add_unsigned(2 * bytes).min(MAX_LEAD);
        if self.streamed_lead > 0 {
            self.age = InputAge::default();
        }
        self.streamed_lead > 0
    }
}

impl<S> Metered<S> {
    pub(super) fn new(stream: S) -> (Self, Turns) {
        let turns = Turns::default();
        (Self { stream, turns: turns.clone(), credit: TURN_BYTES, is_stalled: false }, turns)
    }

    fn note_write(&mut self, context: &Context<'_>, written: Poll<io::Result<usize>>) -> Poll<io::Result<usize>> {
        if self.is_stalled && written.is_ready() && self.credit == 0 {
            context.waker().wake_by_ref();
        }
        if let (true, Poll::Ready(Ok(bytes))) = (self.is_stalled, &written) {
            self.credit = (self.credit + bytes / 2).min(TURN_BYTES);
        }
        self.is_stalled = written.is_pending();
        written
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Metered<S> {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let Self { stream, turns, credit, is_stalled } = self.get_mut();
        let mut turn = turns.lock();
        if !*is_stalled && let Some(renewed) = turn.credit.take() {
            *credit = renewed;
        }
        if *credit == 0 {
            if !*is_stalled {
                turn.has_unread_bytes = true;
                context.waker().wake_by_ref();
            }
            return Poll::Pending;
        }
        let before = buf.filled().len();
        ready!(Pin::new(stream).poll_read(context, buf))?;
        turn.has_received = true;
        let read = buf.filled().len() - before;
        turn.streamed_lead = turn.streamed_lead.saturating_sub_unsigned(read).max(-MAX_LEAD);
        *credit = credit.saturating_sub(read);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Metered<S> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.note_write(context, written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write_vectored(context, slices);
        self.note_write(context, written)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.stream).poll_flush(context);
        self.note_write(context, flushed.map_ok(|()| 0)).map_ok(drop)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
