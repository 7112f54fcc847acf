//! Prepares the cluster's users, who are guests in the demo's conversations: each gets a profile name, and has read all
//! but the last events, so that the chat opens at the end.

use stentor_cli_core::{
    api::Api, cluster_file::ClusterFile, context::ApiContext, credential::Credential, failure::Failure, output::Output,
};
use stentor_proto::{
    method::{conversations, users},
    v1::{Cursor, GetProfilesRequest, ListRequest, MoveCursors, Profile, UpdateProfileRequest},
};

/// So many events stay unread in each conversation.
const UNREAD: u64 = 3;

/// A guest who has a name was prepared by an earlier run, and is left alone.
pub(super) async fn prepare(cluster: &ClusterFile, output: Output) -> Result<(), Failure> {
    for guest in &cluster.users {
        let apis = cluster.apis().into_iter().map(Into::into).collect();
        let credential = Credential::Token(guest.token.clone());
        let api = Api::new(&ApiContext { apis, ca: Some(cluster.ca.clone()), credential, device: None, output })?;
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
