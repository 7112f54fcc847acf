//! A client's XML stream over TCP (RFC 6120) or WebSocket (RFC 7395). `negotiation` leads it to a session, and `driver` runs
//! that.

mod acks;
mod driver;
pub(crate) mod error;
mod inbound;
mod link;
mod negotiation;
mod resources;
mod sasl;
pub(crate) mod server;
mod tasks;

use std::{
    collections::VecDeque,
    future::poll_fn,
    io::ErrorKind,
    task::{Context, Poll, ready},
};

use bytes::{Buf, Bytes};

use self::{
    error::{End, StreamCondition},
    server::{Count, Server, Socket},
};
use crate::{
    ns,
    xml::{
        Element,
        parser::{Event, Limits, Parser},
        write_attribute,
    },
};

/// The namespace of stream management (XEP-0198).
const SM: &str = "urn:xmpp:sm:3";
/// The namespace of client state indication (XEP-0352).
const CSI: &str = "urn:xmpp:csi:0";
const SESSION: &str = "urn:ietf:params:xml:ns:xmpp-session";

struct Stream {
    socket: Box<dyn Socket>,
    parser: Parser,
    /// Read and not yet parsed.
    input: Bytes,
    /// Whether bytes have come since the flag was last taken.
    has_heard: bool,
    has_sent_header: bool,
    /// A write has failed. Output is discarded from then on, and the input that has arrived is still read.
    is_gone: bool,
    /// Output that follows `chunks`. Over TCP, elements collect here for one write.
    text: String,
    chunks: VecDeque<Bytes>,
    /// Output since the socket was last flushed.
    unflushed_bytes: usize,
}

impl Stream {
    fn new(socket: Box<dyn Socket>) -> Box<Self> {
        Box::new(Self {
            socket,
            parser: Parser::new(Limits::BEFORE_LOGIN),
            input: Bytes::new(),
            has_heard: false,
            has_sent_header: false,
            is_gone: false,
            text: String::new(),
            chunks: VecDeque::new(),
            unflushed_bytes: 0,
        })
    }

    /// Expects a new stream header, as after TLS and SASL.
    fn restart(&mut self, limits: Limits) {
        (self.parser, self.has_sent_header) = (Parser::new(limits), false);
    }

    fn poll_event(&mut self, context: &mut Context<'_>) -> Poll<Result<Event, End>> {
        loop {
            let event = if self.socket.is_websocket() {
                self.parser.message(&std::mem::take(&mut self.input))?
            } else {
                let mut rest = &*self.input;
                let event = self.parser.next(&mut rest)?;
                self.input.advance(self.input.len() - rest.len());
                event
            };
            if let Some(event) = event {
                return Poll::Ready(Ok(event));
            }
            // Frees the buffer of the last read.
            self.input = Bytes::new();
            let read = ready!(self.socket.poll_read(context)).map_err(|error| match error.kind() {
                ErrorKind::FileTooLarge => StreamCondition::PolicyViolation.with("the message is too long").into(),
                ErrorKind::InvalidData => StreamCondition::UnsupportedEncoding.with("expected UTF-8 text").into(),
                _ => End::Lost,
            });
            (self.input, self.has_heard) = (read?.ok_or(End::Lost)?, true);
        }
    }

    /// Writes all output, and then waits for the client.
    async fn next(&mut self) -> Result<Event, End> {
        self.flush().await;
        poll_fn(|context| self.poll_event(context)).await
    }

    /// The same where only an element can come.
    async fn next_element(&mut self) -> Result<Element, End> {
        Ok(element_of(self.next().await?)?.0)
    }

    /// Appends one top-level element.
    fn write(&mut self, write: impl FnOnce(&mut String)) {
        let before = self.text.len();
        write(&mut self.text);
        self.unflushed_bytes += self.text.len() - before;
        if self.socket.is_websocket() {
            self.end_chunk();
        }
    }

    /// Each element names its namespace, so that its text is also valid after a resumption over WebSocket.
    fn send(&mut self, element: &Element) {
        self.write(|out| element.write("", out));
    }

    fn send_header(&mut self, from: Option<&str>, id: u128) {
        let is_websocket = self.socket.is_websocket();
        self.has_sent_header = true;
        self.write(|out| {
            if is_websocket {
                out.push_str("<open");
                write_attribute("xmlns", ns::FRAMING, out);
            } else {
                out.push_str("<?xml version='1.0'?><stream:stream");
                write_attribute("xmlns", ns::CLIENT, out);
                write_attribute("xmlns:stream", ns::STREAMS, out);
            }
            from.into_iter().for_each(|from| write_attribute("from", from, out));
            write_attribute("id", &format!("{id:032x}"), out);
            out.extend([" version='1.0' xml:lang='en'", if is_websocket { "/>" } else { ">" }]);
        });
    }

    /// Sends `<stream:features/>` or `<stream:error/>`. Some clients know them only with this prefix.
    fn send_prefixed(&mut self, name: &str, children: impl IntoIterator<Item = Element>) {
        self.write(|out| {
            out.extend(["<stream:", name]);
            write_attribute("xmlns:stream", ns::STREAMS, out);
            out.push('>');
            children.into_iter().for_each(|child| child.write("", out));
            out.extend(["</stream:", name, ">"]);
        });
    }

    fn end_chunk(&mut self) {
        if !self.text.is_empty() {
            self.chunks.push_back(std::mem::take(&mut self.text).into());
        }
    }

    fn poll_flush(&mut self, context: &mut Context<'_>) -> Poll<()> {
        if self.unflushed_bytes > 0 {
            self.end_chunk();
            self.is_gone = self.is_gone || ready!(self.socket.poll_write(context, &mut self.chunks)).is_err();
            (self.chunks, self.unflushed_bytes) = (VecDeque::new(), 0);
        }
        Poll::Ready(())
    }

    async fn flush(&mut self) {
        poll_fn(|context| self.poll_flush(context)).await
    }

    async fn close(mut self: Box<Self>, server: &Server, end: End) {
        if end == End::Lost || self.is_gone {
            return;
        }
        if !self.has_sent_header {
            self.send_header(None, server.environment.random());
        }
        if let End::Error(error) = end {
            server.gateway.count(Count::StreamError);
            self.send_prefixed("error", error.children());
        }
        // Strophe.js compares the text.
        let close = r#"<close xmlns="urn:ietf:params:xml:ns:xmpp-framing" />"#;
        let closing = if self.socket.is_websocket() { close } else { "</stream:stream>" };
        self.write(|out| out.push_str(closing));
        self.end_chunk();
        self.socket.close(self.chunks).await;
    }
}

/// The element of an event, with its size. Any other event ends the stream.
fn element_of(event: Event) -> Result<(Element, usize), End> {
    match event {
        Event::Element(element, _) if element.is("error", ns::STREAMS) => Err(End::Closed),
        Event::Element(element, bytes) => Ok((element, bytes)),
        Event::Open(_) => Err(StreamCondition::BadFormat.with("the stream is open already").into()),
        Event::Close => Err(End::Closed),
    }
}

/// A refusal of stream management.
fn failed(condition: &'static str) -> Element {
    Element::new("failed", SM).with_child(Element::new(condition, ns::STANZAS))
}

/// The number of handled stanzas in an `<a/>` or `<resume/>`.
fn handled_count(element: &Element) -> Result<u32, End> {
    let count = element.attribute("h").and_then(|count| count.parse().ok());
    count.ok_or_else(|| StreamCondition::BadFormat.with("`h` must be a 32-bit count").into())
}

#[cfg(test)]
mod tests;
