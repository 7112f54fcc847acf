//! Groups of devices on the in-memory server.

mod delivery;
mod intruders;
mod lagging;
mod recovery;
mod seeded;

use std::sync::Arc;

use stentor_proto::{
    method::Method,
    record,
    v1::{self, EventKind, item::Item},
};

use crate::{
    Device, Result, UNDECRYPTABLE_TYPE, pb,
    testing::{Server, TestHost, block_on},
};

pub(crate) const CHAT: &str = "chat";

pub(crate) struct Peer {
    pub(crate) server: Server,
    pub(crate) host: Arc<TestHost>,
    pub(crate) device: Device,
}

/// An encrypted conversation of these users, each with one device.
pub(crate) fn chat<const N: usize>(users: [&str; N]) -> (Server, [Peer; N]) {
    let server = Server::new();
    let peers = users.map(|user| Peer::new(&server, user));
    server.state().create(CHAT, &users, true);
    (server, peers)
}

pub(crate) fn message(text: &str) -> v1::Send {
    v1::Send { conversation: CHAT.into(), client_id: text.into(), text: text.into(), ..v1::Send::default() }
}

/// The texts of the messages. An undecryptable one is `!` and its cause.
pub(crate) fn texts(items: &[v1::Item]) -> Vec<String> {
    let text = |item: &v1::Item| {
        let Some(Item::Record(bytes)) = &item.item else { return None };
        let event = record::decode(bytes, stentor_proto::ids::key_crc(b"app", CHAT.as_bytes())).unwrap();
        let mark = if event.header.content_type == UNDECRYPTABLE_TYPE.as_bytes() { "!" } else { "" };
        (event.header.kind() == EventKind::Message).then(|| format!("{mark}{}", String::from_utf8_lossy(&event.body)))
    };
    items.iter().filter_map(text).collect()
}

impl Peer {
    /// The first device of a user, with published keys.
    pub(crate) fn new(server: &Server, user: &str) -> Self {
        let peer = Self::open(server, user, "phone");
        block_on(peer.device.identity.own(&peer.device.context)).unwrap();
        peer
    }

    pub(crate) fn open(server: &Server, user: &str, device: &str) -> Self {
        let host = server.host(user, device);
        Self { server: server.clone(), device: host.open(), host }
    }

    /// Another device of this user, approved by the recovery key.
    pub(crate) fn sibling(&self, device: &str) -> Self {
        let Device { identity, context, .. } = &self.device;
        let key = block_on(identity.create_recovery_key(context, <_>::default())).unwrap();
        let peer = Self::open(&self.server, &context.user, device);
        block_on(peer.device.identity.recover(&peer.device.context, key)).unwrap();
        peer
    }

    pub(crate) fn restart(&mut self) {
        self.device = self.host.open();
    }

    pub(crate) fn try_send(&self, text: &str) -> Result<v1::Sent> {
        block_on(self.device.send(message(text)))
    }

    #[track_caller]
    pub(crate) fn send(&self, text: &str) -> u64 {
        self.try_send(text).unwrap().seq
    }

    pub(crate) fn call<M: Method>(&self, request: M::Request) -> Result<M::Response> {
        Ok(M::from_result(block_on(self.device.call(M::into_call(request)))?).unwrap())
    }

    pub(crate) fn stream(&self) -> Vec<v1::Item> {
        self.server.state().conversation(CHAT).items(&self.host.caller.user, 0)
    }

    /// All messages that the stream shows.
    #[track_caller]
    pub(crate) fn read(&self) -> Vec<String> {
        texts(&block_on(self.device.receive(CHAT, self.stream())).unwrap())
    }

    fn with_group<T>(&self, work: impl AsyncFnOnce(&mut super::Group, &Device) -> Result<T>) -> Result<T> {
        block_on(async {
            let mut locked = self.device.lock(CHAT).await?;
            let result = work(&mut locked.group, &self.device).await;
            locked.release(result)
        })
    }

    fn members(&self) -> pb::ListMembersResponse {
        self.with_group(async |group, it| group.members(&it.context, &it.identity).await).unwrap()
    }

    /// The kinds and users of the warnings that were reported.
    pub(crate) fn warnings(&self) -> Vec<(pb::WarningKind, String)> {
        let warning = |notice: &pb::notice::Notice| match notice {
            pb::notice::Notice::Warning(warning) => Some((warning.kind(), warning.user.clone())),
            _ => None,
        };
        self.host.notices.lock().iter().filter_map(warning).collect()
    }
}

fn epoch(server: &Server) -> u64 {
    server.state().conversation(CHAT).epoch
}

fn group_epoch(server: &Server) -> u64 {
    server.state().conversation(CHAT).group_epoch
}
