//! Turns a client's bytes into elements, within limits. rxml accepts no DTD, entity, comment or processing instruction.
//! The result does not depend on how the bytes are split.

use std::collections::BTreeMap;

use rxml::{Parse, RawEvent, RawParser, RawQName, XMLNS_XML, error::EndOrError};

use super::{Element, Name, Node};
use crate::{
    ns,
    stream::error::{StreamCondition as Condition, StreamError},
};

const MAX_ATTRIBUTES: usize = 64;

/// Names and namespaces of most stanzas, which then need no allocation.
const COMMON: &[&str] =
    &[ns::CLIENT, "message", "body", "id", "to", "type", "from", "iq", "presence", "urn:xmpp:sid:0"];

/// The limits of one top-level element.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    pub(crate) bytes: usize,
    pub(crate) depth: usize,
    /// Elements and attributes.
    pub(crate) nodes: usize,
}

impl Limits {
    /// Room for a long token in base64.
    pub(crate) const BEFORE_LOGIN: Self = Self { bytes: 16 * 1024, depth: 4, nodes: 64 };

    pub(crate) fn after_login(bytes: usize) -> Self {
        Self { bytes, depth: 32, nodes: 8_192 }
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Event {
    /// The stream header.
    Open(Element),
    /// A top-level element, with its size in bytes.
    Element(Element, usize),
    Close,
}

/// A namespace declaration. The empty prefix stands for the default namespace.
struct Binding {
    /// How many open elements enclose the one that declares it; the stream header's have none.
    depth: Option<usize>,
    prefix: String,
    ns: Name,
    /// The index of the outer binding of the same prefix.
    shadowed: Option<usize>,
}

/// The parser of one XML document.
pub(crate) struct Parser {
    raw: RawParser,
    limits: Limits,
    awaits_header: bool,
    open: Vec<Element>,
    bindings: Vec<Binding>,
    /// The index of the innermost binding of each prefix. Thousands can be in scope.
    innermost: BTreeMap<String, usize>,
    /// The prefix of the start tag that is being read, and the prefixed names of its attributes.
    prefix: String,
    prefixed: Vec<RawQName>,
    bytes: usize,
    nodes: usize,
}

impl Parser {
    /// For a stream over TCP.
    pub(crate) fn new(limits: Limits) -> Self {
        Self {
            raw: RawParser::new(),
            limits,
            awaits_header: true,
            open: Vec::new(),
            bindings: Vec::new(),
            innermost: BTreeMap::new(),
            prefix: String::new(),
            prefixed: Vec::new(),
            bytes: 0,
            nodes: 0,
        }
    }

    /// Parses a WebSocket message, which is one whole element (RFC 7395). `None` for white space.
    pub(crate) fn message(&self, mut input: &[u8]) -> Result<Option<Event>, StreamError> {
        if input.trim_ascii().is_empty() {
            return Ok(None);
        }
        let mut parser = Self { awaits_header: false, ..Self::new(self.limits) };
        parser.bind(None, "", ns::CLIENT);
        match parser.next(&mut input)?.filter(|_| input.trim_ascii().is_empty()) {
            Some(Event::Element(element, _)) if element.is("open", ns::FRAMING) => Ok(Some(Event::Open(element))),
            Some(Event::Element(element, _)) if element.is("close", ns::FRAMING) => Ok(Some(Event::Close)),
            Some(event) => Ok(Some(event)),
            None => Err(Condition::NotWellFormed.with("a WebSocket message must be exactly one element")),
        }
    }

    /// Consumes `input` up to the end of the next event. `None`: all is consumed.
    pub(crate) fn next(&mut self, input: &mut &[u8]) -> Result<Option<Event>, StreamError> {
        loop {
            if self.bytes == 0 {
                // White space between stanzas keeps a connection alive, and counts against no limit.
                *input = input.trim_ascii_start();
                match input.first() {
                    Some(b'<') => {}
                    Some(_) => return Err(Condition::NotWellFormed.with("text outside of a stanza")),
                    None => return Ok(self.rest()),
                }
            }
            let room = self.limits.bytes - self.bytes;
            let mut allowed = input.get(..room).unwrap_or(input);
            let before = allowed.len();
            let parsed = self.raw.parse(&mut allowed, false);
            let consumed = before - allowed.len();
            *input = input.get(consumed..).unwrap_or_default();
            self.bytes += consumed;
            match parsed {
                Ok(Some(raw)) => {
                    if let Some(event) = self.take(raw)? {
                        (self.bytes, self.nodes) = (0, 0);
                        return Ok(Some(event));
                    }
                }
                Ok(None) => return Ok(Some(Event::Close)),
                Err(EndOrError::NeedMoreData) if input.is_empty() => return Ok(None),
                Err(EndOrError::NeedMoreData) if consumed > 0 => {}
                Err(EndOrError::NeedMoreData) => return Err(too_many(self.limits.bytes, "bytes")),
                Err(EndOrError::Error(error)) => return Err(stream_error(&error)),
            }
        }
    }

    /// An idle connection holds no buffer.
    fn rest(&mut self) -> Option<Event> {
        self.raw.release_temporaries();
        (self.open, self.prefixed) = (Vec::new(), Vec::new());
        self.bindings.shrink_to_fit();
        None
    }

    fn take(&mut self, raw: RawEvent) -> Result<Option<Event>, StreamError> {
        match raw {
            RawEvent::XmlDeclaration(..) => self.bytes = 0,
            RawEvent::ElementHeadOpen(_, (prefix, name)) => {
                if self.open.len() == self.limits.depth {
                    return Err(too_many(self.limits.depth, "levels"));
                }
                self.count_node()?;
                self.prefix = prefix.map_or_else(String::new, |prefix| prefix.as_str().to_owned());
                self.prefixed.clear();
                self.open.push(Element::new(intern(&name), ""));
            }
            RawEvent::Attribute(_, name, value) => self.attribute(name, value)?,
            RawEvent::ElementHeadClose(_) => return self.start_tag_ended(),
            RawEvent::Text(_, text) => match self.open.last_mut().map(|element| &mut element.nodes) {
                Some(nodes) => match nodes.last_mut() {
                    Some(Node::Text(earlier)) => earlier.push_str(&text),
                    _ => nodes.push(Node::Text(text)),
                },
                None => return Err(Condition::NotWellFormed.with("text outside of a stanza")),
            },
            RawEvent::ElementFoot(_) => {
                let Some(element) = self.open.pop() else { return Ok(Some(Event::Close)) };
                while let Some(ended) = self.bindings.pop_if(|binding| binding.depth == Some(self.open.len())) {
                    match ended.shadowed {
                        Some(outer) => self.innermost.insert(ended.prefix, outer),
                        None => self.innermost.remove(&ended.prefix),
                    };
                }
                match self.open.last_mut() {
                    Some(parent) => parent.push(element),
                    None => return Ok(Some(Event::Element(element, self.bytes))),
                }
            }
        }
        Ok(None)
    }

    fn count_node(&mut self) -> Result<(), StreamError> {
        self.nodes += 1;
        if self.nodes > self.limits.nodes {
            Err(too_many(self.limits.nodes, "elements and attributes"))
        } else {
            Ok(())
        }
    }

    fn attribute(&mut self, (prefix, name): RawQName, value: String) -> Result<(), StreamError> {
        self.count_node()?;
        let depth = self.open.len().checked_sub(1).filter(|_| !self.awaits_header);
        let Some(element) = self.open.last_mut() else { return Ok(()) };
        if element.attributes.len() + self.prefixed.len() >= MAX_ATTRIBUTES {
            return Err(too_many(MAX_ATTRIBUTES, "attributes in one element"));
        }
        let duplicate = || Condition::NotWellFormed.with("duplicate attribute");
        if prefix.is_none() && name != "xmlns" {
            if element.attribute(&name).is_some() {
                return Err(duplicate());
            }
            element.attributes.push((intern(&name), value));
            return Ok(());
        }
        match prefix.as_ref().map(|prefix| prefix.as_str()) {
            None => self.bind(depth, "", &value),
            Some("xmlns") => self.bind(depth, &name, &value),
            Some("xml") if name == "lang" => element.set("xml:lang", value),
            Some(_) => {}
        }
        let name = (prefix, name);
        if self.prefixed.contains(&name) {
            return Err(duplicate());
        }
        self.prefixed.push(name);
        Ok(())
    }

    fn bind(&mut self, depth: Option<usize>, prefix: &str, ns: &str) {
        let shadowed = self.innermost.insert(prefix.into(), self.bindings.len());
        self.bindings.push(Binding { depth, prefix: prefix.into(), ns: intern(ns), shadowed });
    }

    fn resolve(&self, prefix: &str) -> Result<&str, StreamError> {
        match self.innermost.get(prefix) {
            Some(&index) => Ok(&self.bindings[index].ns),
            None if prefix.is_empty() => Ok(""),
            None if prefix == "xml" => Ok(XMLNS_XML),
            None => Err(Condition::BadNamespacePrefix.with("undeclared namespace prefix")),
        }
    }

    fn start_tag_ended(&mut self) -> Result<Option<Event>, StreamError> {
        for prefix in self.prefixed.iter().filter_map(|(prefix, _)| prefix.as_ref()).filter(|it| *it != "xmlns") {
            self.resolve(prefix)?;
        }
        let ns = intern(self.resolve(&self.prefix)?);
        // Each element gets a copy, so a long namespace that many inherit would multiply a stanza's memory.
        self.nodes += ns.len() / 128;
        if let Some(element) = self.open.last_mut() {
            element.ns = ns;
        }
        if !std::mem::take(&mut self.awaits_header) {
            return Ok(None);
        }
        match self.open.pop() {
            Some(header) if header.is("stream", ns::STREAMS) && self.resolve("")? == ns::CLIENT => {
                Ok(Some(Event::Open(header)))
            }
            _ => Err(Condition::InvalidNamespace.with("expected a stream header with the namespace jabber:client")),
        }
    }
}

fn intern(text: &str) -> Name {
    COMMON.iter().find(|common| **common == text).map_or_else(|| text.to_owned().into(), |common| (*common).into())
}

fn too_many(limit: usize, what: &str) -> StreamError {
    Condition::PolicyViolation.with(format!("a stanza has at most {limit} {what}"))
}

fn stream_error(error: &rxml::Error) -> StreamError {
    use rxml::Error::{InvalidSyntax, InvalidUtf8Byte, RestrictedXml, UndeclaredEntity};
    let condition = match error {
        RestrictedXml(what) if what.contains("long") => Condition::PolicyViolation,
        RestrictedXml(what) if what.contains("encoding") => Condition::UnsupportedEncoding,
        InvalidUtf8Byte(_) => Condition::UnsupportedEncoding,
        RestrictedXml(_) | UndeclaredEntity => Condition::RestrictedXml,
        // rxml expects a CDATA section or a comment where a DTD begins.
        InvalidSyntax(what) if what.contains("cdata") => Condition::RestrictedXml,
        _ => Condition::NotWellFormed,
    };
    condition.with(error.to_string())
}

#[cfg(test)]
mod tests;
