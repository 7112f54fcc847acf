//! The gateway from outside: scripted brokers behind it, raw QUIC devices before it.

#![allow(clippy::unwrap_used, clippy::panic)]

mod addressed;
mod assets;
mod crowd;
mod cursors;
mod hello;
mod membership;
mod overload;
mod rates;
mod receipts;
mod requests;
mod sends;
mod signals;
mod splits;
mod streams;
mod support;
