//! A WebSocket that stops reading while too many of its pongs are unwritten. tungstenite queues a pong for every ping, so a
//! peer that pings and never reads would fill the memory.

use std::{
    pin::Pin,
    task::{Context, Poll, ready},
};

use futures_util::{Sink, SinkExt, Stream, StreamExt};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{Error, Message},
};

/// More than one, so that two peers that both wait to write keep reading.
const MAX_UNWRITTEN_PONGS: u8 = 64;

/// Reading and writing must happen in one task: both use the socket's waker for writes.
pub(crate) struct Paced<S> {
    socket: WebSocketStream<S>,
    unwritten_pongs: u8,
}

impl<S> Paced<S> {
    pub(crate) fn new(socket: WebSocketStream<S>) -> Self {
        Self { socket, unwritten_pongs: 0 }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> Stream for Paced<S> {
    type Item = Result<Message, Error>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        if self.unwritten_pongs == MAX_UNWRITTEN_PONGS {
            ready!(self.as_mut().poll_flush(context))?;
        }
        let message = ready!(self.socket.poll_next_unpin(context));
        self.unwritten_pongs += u8::from(matches!(message, Some(Ok(Message::Ping(_)))));
        Poll::Ready(message)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> Sink<Message> for Paced<S> {
    type Error = Error;

    fn poll_ready(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<(), Error>> {
        self.socket.poll_ready_unpin(context)
    }

    fn start_send(mut self: Pin<&mut Self>, message: Message) -> Result<(), Error> {
        self.socket.start_send_unpin(message)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<(), Error>> {
        ready!(self.socket.poll_flush_unpin(context))?;
        self.unwritten_pongs = 0;
        Poll::Ready(Ok(()))
    }

    fn poll_close(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<(), Error>> {
        self.socket.poll_close_unpin(context)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use bytes::Bytes;
    use tokio::time::timeout;
    use tokio_tungstenite::tungstenite::protocol::Role;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_peer_that_pings_is_read_only_while_it_takes_its_pongs() {
        let (ours, theirs) = tokio::io::duplex(1024);
        let ours = WebSocketStream::from_raw_socket(ours, Role::Server, None).await;
        let (_writer, _reader, carry) = super::super::frames(ours, usize::MAX);
        tokio::spawn(carry);
        let mut peer = WebSocketStream::from_raw_socket(theirs, Role::Client, None).await;
        let (ping, second) = (Message::Ping(Bytes::from_static(&[7; 125])), Duration::from_secs(1));
        let mut pings = 0;
        while timeout(second, peer.send(ping.clone())).await.is_ok() {
            pings += 1;
            assert!(pings < 200, "the pongs pile up");
        }
        for _ in 0..pings {
            assert!(matches!(timeout(second, peer.next()).await, Ok(Some(Ok(Message::Pong(_))))));
        }
    }
}
