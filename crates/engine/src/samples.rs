//! The ids and values that many unit tests use.

use stentor_proto::{
    ids::{AppId, ConversationId, UserId},
    internal::{Actor, ClientKey, Create},
    v1::ConversationKind,
};

pub(crate) fn app() -> AppId {
    AppId::new("app").unwrap()
}

pub(crate) fn user(name: &str) -> UserId {
    UserId::new(name).unwrap()
}

pub(crate) fn tea_id() -> ConversationId {
    ConversationId::new("tea").unwrap()
}

pub(crate) fn ann_id() -> UserId {
    user("ann")
}

pub(crate) fn key(client_id: &'static str) -> Option<ClientKey> {
    Some(ClientKey { client_id: client_id.into(), first_try_ms: 0 })
}

pub(crate) fn group_with_bob(owner: Actor) -> Create {
    let kind = ConversationKind::Group.into();
    Create { actor: Some(owner), kind, participants: vec!["bob".into()], ..Create::default() }
}
