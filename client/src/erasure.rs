//! The notice that a user was erased from a conversation.

use stentor_proto::{Bytes, Message, ids::Seq, v1};

/// What an application must drop from its copies of earlier events. Each list is in ascending order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Erasure {
    /// Events whose content is deleted. Reactions and votes among them no longer count.
    pub contents: Vec<Seq>,
    /// Events whose sender, device and client id are removed.
    pub senders: Vec<Seq>,
    /// Events whose subject is removed.
    pub subjects: Vec<Seq>,
}

impl Erasure {
    pub(crate) fn decode(body: Bytes) -> Option<Self> {
        let v1::Erasure { contents, senders, subjects } = v1::Erasure::decode(body).ok()?;
        let seqs = |seqs: Vec<u64>| seqs.into_iter().map(Seq).collect();
        Some(Self { contents: seqs(contents), senders: seqs(senders), subjects: seqs(subjects) })
    }
}
