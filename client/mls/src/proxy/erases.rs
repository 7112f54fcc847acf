//! Finds the decrypted copies that a request makes obsolete. A client that follows no stream would otherwise keep them until it
//! next reads the conversation.

use stentor_proto::{
    Message,
    method::{self, Method, conversations, messages},
    reason::Reason,
    v1::{request::Call, response},
};

use crate::{Result, pb::ForgetRequest};

/// A request whose outcome can mean that messages are gone.
#[derive(Debug)]
pub(super) struct Erasing {
    conversation: String,
    kind: Kind,
}

#[derive(Debug)]
enum Kind {
    Message(u64),
    Clear,
    Conversation,
    /// Its refusal can say that the conversation was deleted.
    Read,
}

fn request_of<M: Method>(call: &Call) -> Option<M::Request> {
    match call {
        _ if method::path_of(call) != Some(M::PATH) => None,
        Call::Rpc(rpc) => M::Request::decode(rpc.request.clone()).ok(),
        call => M::from_call(call.clone()),
    }
}

impl Erasing {
    pub(super) fn of(call: &Call) -> Option<Self> {
        let (conversation, kind) = (request_of::<messages::History>(call).map(|it| (it.conversation, Kind::Read)))
            .or_else(|| request_of::<messages::Delete>(call).map(|it| (it.conversation, Kind::Message(it.seq))))
            .or_else(|| request_of::<messages::DeleteForMe>(call).map(|it| (it.conversation, Kind::Message(it.seq))))
            .or_else(|| request_of::<conversations::Clear>(call).map(|it| (it.conversation, Kind::Clear)))
            .or_else(|| request_of::<conversations::Delete>(call).map(|it| (it.conversation, Kind::Conversation)))?;
        Some(Self { conversation, kind })
    }

    pub(super) fn after(self, outcome: &Result<response::Result>) -> Option<ForgetRequest> {
        let mut forget = ForgetRequest::default();
        match (self.kind, outcome) {
            (Kind::Message(seq), Ok(_)) => forget.seqs.push(seq),
            (Kind::Clear, Ok(result)) => {
                forget.before_seq = conversations::Clear::from_result(result.clone())?.cleared_seq.checked_add(1)?;
            }
            (Kind::Conversation, Ok(_)) => forget.before_seq = u64::MAX,
            (Kind::Read, Err(error)) if error.is(Reason::UnknownConversation) => forget.before_seq = u64::MAX,
            _ => return None,
        }
        forget.conversation = self.conversation;
        Some(forget)
    }
}
