//! Bounds what an HTTP/2 connection reads in one turn of its task. h2 reads until the socket is empty before it hands out any
//! call, and queues responses for a client that reads none.

use std::{
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    task::{Context, Poll, ready},
};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

const TURN_BYTES: usize = 64 * 1024;

/// A stream that reads about [`TURN_BYTES`] per turn. While writes are stalled, it reads half as much as it writes.
pub(super) struct Metered<S> {
    stream: S,
    turns: Turns,
    credit: usize,
    is_stalled: bool,
}

/// What the stream and the connection's task tell each other.
#[derive(Clone, Default)]
pub(super) struct Turns(Arc<Flags>);

#[derive(Default)]
struct Flags {
    has_begun: AtomicBool,
    has_received: AtomicBool,
}

impl Turns {
    /// The task was polled again.
    pub(super) fn begin(&self) {
        self.0.has_begun.store(true, Relaxed);
    }

    /// Whether bytes have arrived since the last call.
    pub(super) fn has_received(&self) -> bool {
        self.0.has_received.swap(false, Relaxed)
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
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if !self.is_stalled && self.turns.0.has_begun.swap(false, Relaxed) {
            self.credit = TURN_BYTES;
        }
        if self.credit == 0 {
            if !self.is_stalled {
                context.waker().wake_by_ref();
            }
            return Poll::Pending;
        }
        let before = buf.filled().len();
        ready!(Pin::new(&mut self.stream).poll_read(context, buf))?;
        self.turns.0.has_received.store(true, Relaxed);
        self.credit = self.credit.saturating_sub(buf.filled().len() - before);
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
