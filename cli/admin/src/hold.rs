//! `stentor admin hold` and `held`: legal holds, which keep a conversation's deleted content readable for admins.

use std::path::Path;

use stentor_cli_core::{args::InArgs, event_line, failure::Failure, output::Output};
use stentor_client::Event;
use stentor_proto::{
    ids::{ConversationId, key_crc},
    method::{admin, conversations},
    record,
    v1::{GetHoldRequest, HoldRequest, ShowRequest, item},
};

use super::{
    downloads::{self, Downloads},
    pages::Pages,
    scope::Scope,
    words::count,
};

/// Begins a hold, or ends it.
pub(super) async fn hold(
    InArgs { context, conversation }: InArgs,
    for_app: Option<&str>,
    release: bool,
    dry_run: bool,
    output: Output,
) -> Result<(), Failure> {
    ConversationId::new(&conversation)?;
    let scope = Scope::open(&context, for_app, output).await?;
    let mut value = serde_json::json!({ "app": scope.app.as_str(), "conversation": conversation, "held": !release });
    let kept = format!("what was deleted or has expired in `{conversation}` under the hold");
    if dry_run {
        let show = ShowRequest { conversation: conversation.clone(), linearizable: false };
        scope.reader().await?.call::<conversations::Show>(show).await?;
        value["dry_run"] = true.into();
        let text = match release {
            true => format!("would end the hold, and remove {kept}"),
            false => format!("would keep what is deleted in `{conversation}` from now on"),
        };
        return output.result(&value, &text);
    }
    scope.api.call::<admin::Hold>(HoldRequest { conversation, release }).await?;
    if release {
        output.news(&format!("removing {kept}"));
    }
    output.result(&value, if release { "released" } else { "held" })
}

/// Prints whether a conversation is held.
pub(super) async fn status(
    InArgs { context, conversation }: InArgs,
    for_app: Option<&str>,
    output: Output,
) -> Result<(), Failure> {
    ConversationId::new(&conversation)?;
    let scope = Scope::open(&context, for_app, output).await?;
    let hold = scope.api.call::<admin::GetHold>(GetHoldRequest { conversation: conversation.clone() }).await?;
    let value = serde_json::json!({
        "app": scope.app.as_str(), "conversation": conversation, "held": hold.held,
        "since_ms": hold.held.then_some(hold.since_ms), "by": hold.held.then_some(&hold.by),
    });
    match hold.held {
        true => output.result(&value, &format!("held since {}, by {}", event_line::moment(hold.since_ms), hold.by)),
        false => output.result(&value, "not held"),
    }
}

/// Prints a conversation as it was written, with what a hold keeps.
pub(super) async fn held(
    InArgs { context, conversation }: InArgs,
    folder: Option<&Path>,
    for_app: Option<&str>,
    output: Output,
) -> Result<(), Failure> {
    ConversationId::new(&conversation)?;
    let scope = Scope::open(&context, for_app, output).await?;
    let (api, app) = (scope.reader().await?, scope.app.as_str());
    let crc = key_crc(app.as_bytes(), conversation.as_bytes());
    let (mut gateways, mut missing) = (Downloads::new(&context, &scope.own), 0);
    let mut pages = Pages::held(&api, &conversation);
    while let Some(page) = pages.next().await? {
        for item in &page.items {
            if let Some(item::Item::Record(event)) = &item.item {
                let event = Event::from(record::decode(event, crc).map_err(Failure::failed)?);
                let files = downloads::describe(&api, &conversation, event.extras().files.clone(), true).await?;
                let described = files.iter().cloned().collect();
                event_line::print_of_app(output, Some(app), &conversation, &event, &described)?;
                let Some(folder) = folder else { continue };
                for id in &event.extras().files {
                    let saved = match files.iter().find(|file| file.id == *id) {
                        Some(file) => {
                            let path = folder.join(downloads::relative_path(file));
                            gateways.save((&file.url, Some(file.size)), path).await?
                        }
                        None => Err("it was removed".to_owned()),
                    };
                    if let Err(why) = saved {
                        output.notice(&format!("warning: file {id} of message {}: {why}", event.seq));
                        missing += 1;
                    }
                }
            }
        }
    }
    if missing == 0 { Ok(()) } else { Err(Failure::failed(format_args!("could not save {}", count(missing, "file")))) }
}
