//! `Admin/AppendImported`: proposes one event of a repeated import.

use stentor_engine::{command, conversation::append_imported, effect::Outcome};
use stentor_proto::{
    Message,
    ids::{AppId, ConversationId},
    internal::AppendImported,
    reason::Reason,
    v1::{AppendImportedRequest, AppendImportedResponse, Refusal},
};

use crate::node::{Node, router};

pub(super) async fn append(
    node: &Node,
    app: &AppId,
    request: AppendImportedRequest,
) -> Result<AppendImportedResponse, Refusal> {
    let conversation = ConversationId::from_field("conversation", &request.conversation)?;
    let append = AppendImported::decode(request.command).map_err(|_| Reason::Malformed.with("`command` is invalid"))?;
    let command = append_imported::append_imported(app, &conversation, append);
    command::validate(&command)?;
    let slot = command::target_shard_slot(&command).ok_or_else(|| Reason::Malformed.refusal())?;
    let shard = node.meta.view().and_then(|view| view.slots.shard_of(slot));
    let shard = shard.ok_or_else(|| Reason::Unavailable.refusal())?;
    let outcome = router::propose(node, shard, command::encode(&command)).await?.into_result()?;
    Ok(AppendImportedResponse { seq: if let Outcome::Accepted { seq, .. } = outcome { seq.0 } else { 0 } })
}
