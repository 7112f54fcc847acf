//! Gives profile names to the cluster's prepared users, who are guests in the demo's conversations. An existing name is
//! kept.

use stentor_cli_core::{
    api::Api, cluster_file::ClusterFile, context::ApiContext, credential::Credential, failure::Failure, output::Output,
};
use stentor_proto::{
    method::users,
    v1::{GetProfilesRequest, Profile, UpdateProfileRequest},
};

/// Gives those a name who have none.
pub(super) async fn name(cluster: &ClusterFile, output: Output) -> Result<(), Failure> {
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
    }
    Ok(())
}
