//! Recognizes encrypted conversations in requests and responses. A connection can be older than its app's policy, so its
//! `Welcome` alone does not say whether the device must start.

use stentor_mls::MLS_TYPE;
use stentor_proto::{
    method::{Method, conversations, encryption},
    reason::Reason,
    record,
    v1::{self, Relation, item, request::Call, response},
};

use super::methods::PACKAGE;
use crate::shared::Reply;

pub(super) fn in_call(call: &Call) -> bool {
    match call {
        Call::Create(create) => create.encrypted,
        Call::Rpc(rpc) => rpc.method.starts_with(PACKAGE) || rpc.method == encryption::Enable::PATH,
        _ => false,
    }
}

/// If this is true, the request has changed nothing and can be repeated.
pub(super) fn in_reply(call: &Call, reply: &Reply) -> bool {
    let Reply::Answer(answer) = reply else { return false };
    match (call, answer) {
        (_, Err(refusal)) => refusal.reason == Reason::EncryptionRequired.code(),
        (Call::History(_), Ok(response::Result::History(page))) => in_items(&page.items),
        (Call::Show(_), Ok(result)) => conversations::Show::from_result(result.clone()).is_some_and(|it| it.encrypted),
        (Call::List(_), Ok(result)) => conversations::List::from_result(result.clone())
            .is_some_and(|page| page.conversations.iter().any(|it| it.encrypted)),
        (Call::Rpc(rpc), Ok(result)) if rpc.method == conversations::Inbox::PATH => {
            let entries = conversations::Inbox::from_result(result.clone()).unwrap_or_default().entries;
            entries.into_iter().any(|entry| entry.conversation.is_some_and(|it| it.encrypted))
        }
        _ => false,
    }
}

pub(super) fn in_items(items: &[v1::Item]) -> bool {
    let is_encrypted = |header: v1::EventHeader| {
        matches!(header.relation(), Relation::EncryptionEnabled | Relation::Commit | Relation::Encrypted)
            || header.epoch > 0 && header.content_type == MLS_TYPE.as_bytes()
    };
    items.iter().any(|item| match &item.item {
        Some(item::Item::Record(bytes)) => record::header(bytes).is_ok_and(is_encrypted),
        _ => false,
    })
}
