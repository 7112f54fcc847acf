//! `stentor conversation delete` and `clear`.

use serde_json::json;
use stentor_cli_core::{
    api::{Api, checked},
    failure::Failure,
    output::Output,
};
use stentor_proto::{
    method::conversations,
    v1::{ClearRequest, DeleteConversationRequest},
};

pub(super) async fn delete(api: &Api, conversation: String, output: Output) -> Result<(), Failure> {
    let request = DeleteConversationRequest { conversation: checked(conversation)?, ..Default::default() };
    let finished = api.call::<conversations::Delete>(request.clone()).await?.finished;
    let text = if finished { "deleted" } else { "deleted; the participants' lists are still being updated" };
    output.result(&json!({ "conversation": request.conversation, "finished": finished }), text)
}

pub(super) async fn clear(api: &Api, conversation: String, for_everybody: bool, output: Output) -> Result<(), Failure> {
    let request = ClearRequest { conversation: checked(conversation)?, for_everybody, ..Default::default() };
    let seq = api.call::<conversations::Clear>(request.clone()).await?.cleared_seq;
    output.result(
        &json!({ "conversation": request.conversation, "cleared_seq": seq }),
        &format!("cleared up to seq {seq}"),
    )
}
