//! `stentor conversation delete` and `clear`.

use serde_json::json;
use stentor_cli_core::{api::Api, args::InArgs, failure::Failure, output::Output, route::Route};
use stentor_proto::{
    ids::ConversationId,
    method::conversations,
    v1::{ClearRequest, DeleteConversationRequest},
};

pub(super) async fn delete(api: &Api, at: InArgs, output: Output) -> Result<(), Failure> {
    let route = Route::about(api, &at.context, Some(&ConversationId::new(&at.conversation)?)).await;
    let request = DeleteConversationRequest { conversation: at.conversation, ..Default::default() };
    let deleted = route.call::<conversations::Delete>(request.clone()).await;
    let finished = route.finish(deleted).await?.finished;
    let text = if finished { "deleted" } else { "deleted; the participants' lists are still being updated" };
    output.result(&json!({ "conversation": request.conversation, "finished": finished }), text)
}

pub(super) async fn clear(api: &Api, at: InArgs, for_everybody: bool, output: Output) -> Result<(), Failure> {
    let route = Route::about(api, &at.context, Some(&ConversationId::new(&at.conversation)?)).await;
    let request = ClearRequest { conversation: at.conversation, for_everybody, ..Default::default() };
    let cleared = route.call::<conversations::Clear>(request.clone()).await;
    let seq = route.finish(cleared).await?.cleared_seq;
    output.result(
        &json!({ "conversation": request.conversation, "cleared_seq": seq }),
        &format!("cleared up to seq {seq}"),
    )
}
