//! `stentor conversation list-public` and `join-public`.

use serde_json::json;
use stentor_cli_core::{
    api::Api, event_line::short, failure::Failure, listing::check_complete, output::Output, text::one_line,
};
use stentor_proto::{
    method::conversations,
    v1::{JoinRequest, ListPublicRequest},
};

/// Prints all pages.
pub(super) async fn list(api: &Api, prefix: String, search: Option<String>, output: Output) -> Result<(), Failure> {
    let query = search.unwrap_or_default();
    let request = |after| ListPublicRequest {
        prefix: prefix.clone(),
        query: query.clone(),
        after,
        limit: 0,
        allow_partial: true,
    };
    let mut is_partial = false;
    api.pages::<conversations::ListPublic>(request, |page| {
        for found in page.conversations {
            let (id, kind) = (&found.conversation, short(found.kind().as_str_name(), "CONVERSATION_KIND_"));
            let value =
                json!({ "conversation": id, "kind": kind, "participants": found.participants, "title": found.title });
            output.result(&value, &one_line(&format!("{id}  {kind}  {}  {}", found.participants, found.title)))?;
        }
        is_partial |= page.partial;
        Ok(page.next)
    })
    .await?;
    check_complete(is_partial)
}

pub(super) async fn join(api: &Api, conversation: String, output: Output) -> Result<(), Failure> {
    let joined = api.call::<conversations::Join>(JoinRequest { conversation, ..Default::default() }).await?;
    output.result(&json!({ "conversation": joined.conversation, "seq": joined.seq }), &joined.conversation)
}
