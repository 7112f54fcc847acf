//! `stentor profile` and `stentor block`: user profiles and the list of blocked users.

pub(crate) mod args;

use serde_json::{Value, json};
use stentor_cli_core::{api::Api, context, failure::Failure, output::Output, text::one_line};
use stentor_proto::{
    ids::UserId,
    method::users,
    v1::{BlockRequest, GetProfilesRequest, ListBlockedRequest, Profile, UpdateProfileRequest, UserProfile},
};

use crate::profile::args::{BlockArgs, ProfileVerb};

/// Calls the verb.
pub(crate) async fn run(verb: ProfileVerb, output: Output) -> Result<(), Failure> {
    let api = Api::new(&context::api(verb.context())?)?;
    match verb {
        ProfileVerb::Show { users, .. } => show(&api, users, output).await,
        ProfileVerb::Set { name, picture, fields, of, .. } => {
            let profile = Some(Profile { name, picture, fields: fields.into_iter().collect() });
            let request = UpdateProfileRequest { user: of.unwrap_or_default(), profile };
            api.call::<users::UpdateProfile>(request).await?;
            output.result(&json!({ "updated": true }), "updated")
        }
    }
}

async fn show(api: &Api, users: Vec<String>, output: Output) -> Result<(), Failure> {
    users.iter().try_for_each(|user| UserId::new(user).map(drop))?;
    let mut request = GetProfilesRequest { users, allow_partial: false };
    loop {
        let told = api.call::<users::GetProfiles>(request.clone()).await?;
        told.profiles.iter().try_for_each(|profile| print(profile, output))?;
        if told.left.is_empty() {
            return Ok(());
        }
        if told.left.len() >= request.users.len() {
            return Err(Failure::failed("the answer has no profile"));
        }
        request.users = told.left;
    }
}

fn print(told: &UserProfile, output: Output) -> Result<(), Failure> {
    let UserProfile { user, profile } = told;
    let Profile { name, picture, fields } = profile.clone().unwrap_or_default();
    if output.json() {
        let mut value = json!({ "user": user });
        for (key, text) in [("name", name), ("picture", picture)] {
            text.into_iter().for_each(|text| value[key] = Value::from(text));
        }
        if !fields.is_empty() {
            value["fields"] = json!(fields);
        }
        return output.value(&value);
    }
    output.text(&one_line(user))?;
    for (key, text) in [("name", name), ("picture", picture)] {
        text.map_or(Ok(()), |text| output.text(&format!("  {key}: {}", one_line(&text))))?;
    }
    fields.iter().try_for_each(|(name, value)| output.text(&format!("  {name} = {}", one_line(value))))
}

/// Blocks somebody or lifts that, or lists who is blocked.
pub(crate) async fn block(args: BlockArgs, output: Output) -> Result<(), Failure> {
    let api = Api::new(&context::api(&args.context)?)?;
    let Some(user) = args.other else { return list(&api, output).await };
    UserId::new(&user)?;
    let request = BlockRequest { user, remove: args.remove };
    api.call::<users::Block>(request.clone()).await?;
    let value = json!({ "user": request.user, "blocked": !request.remove });
    output.result(&value, if request.remove { "unblocked" } else { "blocked" })
}

async fn list(api: &Api, output: Output) -> Result<(), Failure> {
    let request = |after| ListBlockedRequest { after, ..Default::default() };
    api.pages::<users::ListBlocked>(request, |page| {
        for user in page.users {
            output.result(&json!({ "user": user }), &one_line(&user))?;
        }
        Ok(page.next)
    })
    .await
}
