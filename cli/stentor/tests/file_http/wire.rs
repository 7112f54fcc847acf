//! A plain HTTP/1.1 client whose requests can be wrong, slow or cut short.

use std::{
    collections::BTreeMap,
    io::{BufRead, BufReader, Read, Write},
    net::{SocketAddr, TcpStream},
};

use base64::{Engine, prelude::BASE64_STANDARD};
use serde_json::Value;

use crate::support::DEADLINE;

pub(crate) type Headers<'a> = &'a [(&'a str, &'a str)];

pub(crate) const TUS: (&str, &str) = ("tus-resumable", "1.0.0");
pub(crate) const BYTES: (&str, &str) = ("content-type", "application/offset+octet-stream");

/// The head and the body of a request or a response.
pub(crate) struct Message {
    pub(crate) status: u16,
    headers: BTreeMap<String, String>,
    pub(crate) body: Vec<u8>,
}

impl Message {
    /// Reads a message. Its body is shorter than announced if the connection ends before.
    pub(crate) fn read(stream: &TcpStream) -> Self {
        let mut reader = BufReader::new(stream);
        let head: Vec<_> = reader.by_ref().lines().map(Result::unwrap).take_while(|line| !line.is_empty()).collect();
        let pairs = head.iter().skip(1).filter_map(|line| line.split_once(':'));
        let headers = pairs.map(|(name, value)| (name.to_lowercase(), value.trim().to_owned())).collect();
        let status = head[0].split(' ').nth(1).unwrap().parse().unwrap_or(0);
        let mut message = Self { status, headers, body: Vec::new() };
        let _ = reader.take(message.header("content-length").parse().unwrap_or(0)).read_to_end(&mut message.body);
        message
    }

    /// Empty if it is missing.
    pub(crate) fn header(&self, name: &str) -> &str {
        self.headers.get(name).map_or("", String::as_str)
    }

    /// The status and the reason.
    pub(crate) fn outcome(&self) -> (u16, &str) {
        (self.status, self.header("stentor-reason"))
    }

    #[track_caller]
    pub(crate) fn expect(self, status: u16) -> Self {
        let body = String::from_utf8_lossy(&self.body[..self.body.len().min(500)]);
        assert_eq!(self.status, status, "{:?} {body}", self.headers);
        self
    }

    pub(crate) fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap()
    }
}

/// A user at a gateway.
#[derive(Clone)]
pub(crate) struct Http {
    pub(crate) at: SocketAddr,
    /// Empty: none is sent.
    pub(crate) token: String,
}

impl Http {
    /// Sends the head of a request.
    pub(crate) fn begin(&self, method: &str, path: &str, headers: Headers<'_>) -> TcpStream {
        let mut head = format!("{method} /{path} HTTP/1.1\r\nhost: localhost\r\n");
        if method == "HEAD" {
            // The length in its response announces no body.
            head += "connection: close\r\n";
        }
        if !self.token.is_empty() {
            head += &format!("authorization: Bearer {}\r\n", self.token);
        }
        head.extend(headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")));
        let mut stream = TcpStream::connect(self.at).unwrap();
        stream.set_read_timeout(Some(DEADLINE)).unwrap();
        stream.write_all(format!("{head}\r\n").as_bytes()).unwrap();
        stream
    }

    /// Sends a whole request before it reads the response, as browsers do.
    pub(crate) fn send(&self, method: &str, path: &str, headers: Headers<'_>, body: &[u8]) -> Message {
        let length = body.len().to_string();
        let mut stream = self.begin(method, path, &[headers, &[("content-length", length.as_str())]].concat());
        stream.write_all(body).unwrap();
        Message::read(&stream)
    }

    pub(crate) fn get(&self, path: &str, headers: Headers<'_>) -> Message {
        self.send("GET", path, headers, b"")
    }

    pub(crate) fn call(&self, method: &str, request: &Value) -> Message {
        let json = [("content-type", "application/json")];
        self.send("POST", &format!("stentor.v1.{method}"), &json, request.to_string().as_bytes())
    }

    pub(crate) fn post(&self, size: usize, pairs: Headers<'_>) -> Message {
        let (size, metadata) = (size.to_string(), metadata(pairs));
        self.send("POST", "files", &[TUS, ("upload-length", &size), ("upload-metadata", &metadata)], b"")
    }

    /// Creates an upload in the conversation `tea`, and returns its path.
    pub(crate) fn create(&self, size: usize, pairs: Headers<'_>) -> String {
        self.post(size, &[pairs, &[("conversation", "tea")]].concat()).expect(201).header("location").to_owned()
    }

    pub(crate) fn patch(&self, path: &str, offset: usize, bytes: &[u8]) -> Message {
        self.send("PATCH", path, &[TUS, BYTES, ("upload-offset", &offset.to_string())], bytes)
    }

    /// Begins a `PATCH` at offset 0 that announces `length` bytes.
    pub(crate) fn begin_patch(&self, path: &str, length: usize, bytes: &[u8]) -> TcpStream {
        let length = length.to_string();
        let mut stream = self.begin("PATCH", path, &[TUS, BYTES, ("upload-offset", "0"), ("content-length", &length)]);
        stream.write_all(bytes).unwrap();
        stream
    }

    pub(crate) fn head(&self, path: &str) -> Message {
        self.send("HEAD", path, &[TUS], b"")
    }

    pub(crate) fn offset(&self, path: &str) -> usize {
        self.head(path).expect(200).header("upload-offset").parse().unwrap()
    }

    pub(crate) fn upload(&self, bytes: &[u8], pairs: Headers<'_>) -> String {
        let path = self.create(bytes.len(), pairs);
        self.patch(&path, 0, bytes).expect(204);
        path
    }
}

pub(crate) fn metadata(pairs: Headers<'_>) -> String {
    pairs.iter().map(|(key, value)| format!("{key} {}", BASE64_STANDARD.encode(value))).collect::<Vec<_>>().join(",")
}
