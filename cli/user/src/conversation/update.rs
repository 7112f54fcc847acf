//! `stentor conversation update` and `space`: both change a conversation's details.

use std::time::Duration;

use serde_json::json;
use stentor_cli_core::{
    api::{Api, checked},
    failure::Failure,
    output::Output,
    text::one_line,
};
use stentor_proto::{
    method::conversations,
    v1::{Details, JoinRequest, ParticipantResponse, ShowRequest, UpdateRequest, UpdateResponse},
};

use super::changed;
use crate::conversation::args::{SpaceVerb, UpdateArgs};

async fn update(
    api: &Api,
    conversation: &str,
    details: Details,
    expect_version: Option<u64>,
) -> Result<ParticipantResponse, Failure> {
    let (conversation, details) = (checked(conversation.into())?, Some(details));
    let request = UpdateRequest { conversation, details, expect_version, ..Default::default() };
    let UpdateResponse { seq, version, repeat } = api.call::<conversations::Update>(request).await?;
    Ok(ParticipantResponse { seq, version, repeat, invited: false })
}

/// `conversation update`.
pub(super) async fn details(api: &Api, args: UpdateArgs, output: Output) -> Result<(), Failure> {
    let ms = |time: Duration| time.as_millis() as u64;
    let details = Details {
        title: args.title,
        description: args.description,
        picture: args.picture,
        vanish_after_ms: args.vanish_after.map(ms),
        vanish_from_read: args.vanish_after.map(|_| args.from_read),
        retention_ms: args.retention.map(ms),
        fields: args.fields.into_iter().collect(),
        ..Details::default()
    };
    changed(output, &args.conversation, update(api, &args.conversation, details, args.expect_version).await?, "updated")
}

/// `conversation space`. A conversation is opened last and closed first: a refusal leaves none open that is not listed.
pub(super) async fn space(api: &Api, verb: SpaceVerb, output: Output) -> Result<(), Failure> {
    let (space, id) = (checked(verb.of().space.clone())?, checked(verb.of().conversation.clone())?);
    let listed = |name: String| Details { conversations: [(id.clone(), name)].into(), ..Details::default() };
    let open_to = |space: &str| Details { open_to: Some(space.into()), ..Details::default() };
    match verb {
        SpaceVerb::Add { name, open, .. } => {
            let name = name.filter(|name| !name.is_empty()).unwrap_or_else(|| id.clone());
            let answer = update(api, &space, listed(name), None).await?;
            if open {
                update(api, &id, open_to(&space), None).await?;
            }
            changed(output, &space, answer, "added")
        }
        SpaceVerb::Remove(_) => {
            let request = ShowRequest { conversation: id.clone(), linearizable: true };
            match api.call::<conversations::Show>(request).await {
                Ok(shown) if shown.details.as_ref().is_some_and(|details| details.open_to() == space) => {
                    update(api, &id, open_to(""), None).await?;
                }
                Ok(_) => {}
                Err(Failure::Refused(refusal)) if !refusal.retryable => {
                    output.news(&format!("{} may still be open to the space: {}", one_line(&id), refusal.message));
                }
                Err(failure) => return Err(failure),
            }
            changed(output, &space, update(api, &space, listed(String::new()), None).await?, "removed")
        }
        SpaceVerb::Join(_) => {
            let request = JoinRequest { conversation: id.clone(), space, ..Default::default() };
            let seq = api.call::<conversations::Join>(request).await?.seq;
            output.result(&json!({ "conversation": id, "seq": seq }), &id)
        }
    }
}
