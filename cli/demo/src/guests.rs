//! Prepares the cluster's users, who are guests in the demo's conversations: each gets a profile name, and has read all
//! but the last events, so that the chat opens at the end.

use stentor_cli_core::{
    api::Api, cluster_file::ClusterFile, context::ApiContext, credential::Credential, failure::Failure, output::Output,
};
use stentor_proto::{
    method::{admin, conversations, users},
    v1::{
        AppConfig, Cursor, EncryptionMode, EncryptionPolicy, GetAppConfigRequest, GetProfilesRequest, ListRequest,
        MoveCursors, Profile, SetAppConfigRequest, UpdateProfileRequest,
    },
};

/// So many events stay unread in each conversation.
const UNREAD: u64 = 3;

/// Lets the guests encrypt their conversations, unless the folder's app has a policy already.
pub(super) async fn allow_encryption(cluster: &ClusterFile, output: Output) -> Result<(), Failure> {
    let api = api_of(cluster, &cluster.admin_token, output)?;
    if api.call::<admin::GetAppConfig>(GetAppConfigRequest {}).await?.encryption.is_none() {
        let encryption = Some(EncryptionPolicy { mode: EncryptionMode::Allow.into() });
        let config = Some(AppConfig { encryption, ..AppConfig::default() });
        api.call::<admin::SetAppConfig>(SetAppConfigRequest { config }).await?;
    }
    Ok(())
}

fn api_of(cluster: &ClusterFile, token: &str, output: Output) -> Result<Api, Failure> {
    let (apis, credential) = (cluster.apis().into_iter().map(Into::into).collect(), Credential::Token(token.into()));
    Api::new(&ApiContext { apis, ca: Some(cluster.ca.clone()), credential, device: None, output })
}

/// A guest who has a name was prepared by an earlier run, and is left alone.
pub(super) async fn prepare(cluster: &ClusterFile, output: Output) -> Result<(), Failure> {
    for guest in &cluster.users {
        let api = api_of(cluster, &guest.token, output)?;
        let own = api.call::<users::GetProfiles>(GetProfilesRequest::default()).await?;
        if own.profiles.into_iter().any(|told| told.profile.is_some_and(|it| it.name.is_some())) {
            continue;
        }
        let mut letters = guest.user.chars();
        let name = letters.next().map(|first| first.to_uppercase().chain(letters).collect());
        let request =
            UpdateProfileRequest { user: String::new(), profile: Some(Profile { name, ..Profile::default() }) };
        api.call::<users::UpdateProfile>(request).await?;
        let listed = api.call::<conversations::List>(ListRequest::default()).await?.conversations;
        let read = listed.into_iter().filter(|it| it.head > UNREAD);
        let read = read.map(|it| Cursor { conversation: it.conversation, seq: it.head - UNREAD }).collect();
        api.call::<users::MoveCursors>(MoveCursors { delivered: Vec::new(), read }).await?;
    }
    Ok(())
}
