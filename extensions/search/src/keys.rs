//! The numbers by which both engines know apps, conversations, senders and versions. They are hashes, so that the record
//! of a removed message names nobody.

use ring::digest::{Context, SHA256};
use stentor_proto::ids::{AppId, ConversationId, UserId};

use crate::Visible;

/// The version of the schemas and these keys. An index with another one is emptied and rebuilt.
pub(crate) const FORMAT: u64 = 1;

/// OpenSearch's numbers are signed.
pub(crate) const MAX_NUMBER: u64 = i64::MAX as u64;

pub(crate) fn hash(parts: &[&str]) -> u128 {
    let mut context = Context::new(&SHA256);
    for part in parts {
        context.update(part.as_bytes());
        context.update(&[0]);
    }
    context.finish().as_ref().iter().take(16).fold(0, |hash, &byte| (hash << 8) | u128::from(byte))
}

pub(crate) fn conversation(app: &AppId, conversation: &ConversationId) -> u128 {
    hash(&[app.as_str(), conversation.as_str()])
}

/// Orders the hits of different conversations that are otherwise equal.
pub(crate) fn tie(conversation: u128) -> u64 {
    conversation as u64 & MAX_NUMBER
}

/// Never 0, which stands for no sender.
pub(crate) fn sender(app: &AppId, sender: &UserId) -> u64 {
    (hash(&[app.as_str(), sender.as_str()]) as u64 & MAX_NUMBER) | 1
}

/// Odd for a removal, which thereby beats a document of the same version.
pub(crate) fn version(version: u64, is_removal: bool) -> u64 {
    version.min(MAX_NUMBER / 4) * 2 + u64::from(is_removal)
}

/// The lowest visible seq by conversation, sorted. Of two entries for one conversation, the wider one counts.
pub(crate) fn visible(app: &AppId, conversations: &[Visible]) -> Vec<(u128, u64)> {
    let mut all: Vec<_> = conversations.iter().map(|it| (conversation(app, &it.conversation), it.first_seq)).collect();
    all.sort_unstable();
    all.dedup_by_key(|(conversation, _)| *conversation);
    all
}
