//! `stentor admin hold` and `held`: legal holds, which keep a conversation's deleted content readable for admins.

use stentor_cli_core::{args::InArgs, context, event_line, failure::Failure, output::Output};
use stentor_client::Event;
use stentor_proto::{
    ids::{ConversationId, key_crc},
    method::admin,
    record,
    v1::{HoldRequest, item},
};

use super::pages::Pages;

/// Begins a hold, or ends it.
pub(super) async fn hold(
    InArgs { context, conversation }: InArgs,
    release: bool,
    output: Output,
) -> Result<(), Failure> {
    ConversationId::new(&conversation)?;
    let api = super::api(&context)?;
    let request = HoldRequest { conversation, release };
    api.call::<admin::Hold>(request.clone()).await?;
    let value = serde_json::json!({ "conversation": request.conversation, "held": !release });
    output.result(&value, if release { "released" } else { "held" })
}

/// Prints a conversation as it was written, with what a hold keeps.
pub(super) async fn held(InArgs { context, conversation }: InArgs, output: Output) -> Result<(), Failure> {
    ConversationId::new(&conversation)?;
    let (api, app) = (super::api(&context)?, context::app(&context)?);
    let crc = key_crc(app.as_bytes(), conversation.as_bytes());
    let mut pages = Pages::held(&api, &conversation);
    while let Some(page) = pages.next().await? {
        for item in &page.items {
            if let Some(item::Item::Record(event)) = &item.item {
                let event = Event::from(record::decode(event, crc).map_err(Failure::failed)?);
                event_line::print(output, &conversation, &event)?;
            }
        }
    }
    Ok(())
}
