//! The SDK against a scripted gateway: what it does when connections, gateways and servers misbehave.

#![allow(clippy::unwrap_used, clippy::panic, unreachable_pub, missing_docs)]

mod connections;
mod gateway;
mod requests;
mod sends;
#[cfg(feature = "store")]
mod store;
mod streams;
mod timelines;

use std::{sync::Arc, time::Duration};

use futures_util::FutureExt;
use stentor_client::{
    ClientError, ClientId, ConversationId, Create, CursorStore, FileCursors, From, History, Incoming, Item,
    MemoryCursors, Message, Role, SendNo, Seq, UserId, rpc,
};
use stentor_proto::{
    frame::ClientFrame,
    reason::Reason,
    v1::{self, request::Call, response},
};
use stentor_transport::quic::QuicError;

use self::gateway::{Gateway, event, events, next, seqs, soon, welcome};

fn id(text: &str) -> ConversationId {
    ConversationId::new(text).unwrap()
}

fn fatal(reason: Reason) -> v1::Fatal {
    v1::Fatal { refusal: Some(reason.refusal()) }
}
