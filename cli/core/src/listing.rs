//! Reads all pages of a user's conversations, or of a conversation's participants.

use stentor_proto::{
    method::conversations,
    v1::{self, ListParticipantsRequest, ListRequest},
};

use crate::{api::Api, failure::Failure};

/// Items requested per page.
const PAGE: u32 = 500;

/// All conversations of the user who acts, in the order of their ids; of those that are archived or not, if that is said.
pub async fn all_conversations(api: &Api, archived: Option<bool>) -> Result<Vec<v1::Conversation>, Failure> {
    Ok(list_conversations(api, archived, false).await?.0)
}

/// The same, and whether unavailable shards were skipped.
pub async fn list_conversations(
    api: &Api,
    archived: Option<bool>,
    allow_partial: bool,
) -> Result<(Vec<v1::Conversation>, bool), Failure> {
    let (mut all, mut is_partial) = (Vec::new(), false);
    let request = |after| ListRequest { after, limit: PAGE, archived, allow_partial, ..ListRequest::default() };
    api.pages::<conversations::List>(request, |page| {
        all.extend(page.conversations);
        is_partial |= page.partial;
        Ok(page.next)
    })
    .await?;
    Ok((all, is_partial))
}

/// Everybody who takes part.
pub async fn all_participants(api: &Api, conversation: &str) -> Result<Vec<v1::Participant>, Failure> {
    let mut all = Vec::new();
    let request = |after| ListParticipantsRequest { conversation: conversation.into(), after, limit: PAGE };
    api.pages::<conversations::ListParticipants>(request, |page| {
        all.extend(page.participants);
        Ok(page.next)
    })
    .await?;
    Ok(all)
}

/// Fails a command after it has printed a partial result, so that a script does not take that for the whole.
pub fn check_complete(is_partial: bool) -> Result<(), Failure> {
    if is_partial {
        return Err(Failure::failed("the result is partial, because some shards are unavailable"));
    }
    Ok(())
}
