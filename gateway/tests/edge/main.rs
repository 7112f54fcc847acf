//! Black-box tests of the gateway, between scripted brokers and raw QUIC devices.

#![allow(clippy::unwrap_used, clippy::panic)]

mod assets;
mod calls;
mod cursors;
mod hello;
mod membership;
mod rates;
mod receipts;
mod sends;
mod signals;
mod streams;
mod support;
