//! Serves `Users/WatchProfiles`, and sends `ProfilesChanged` for the watched users.

use std::future::pending;

use stentor_api::{Handlers, ProfileWatch};
use stentor_flow::limits;
use stentor_proto::{
    Bytes, Message,
    reason::Reason,
    v1::{self, Refusal, WatchProfilesRequest, response},
};

use super::Session;

/// A user id with its tag and length.
const USER_BYTES: usize = 131;

/// Most sessions watch nobody.
#[derive(Default)]
pub(super) struct WatchedProfiles(Option<Box<ProfileWatch>>);

impl WatchedProfiles {
    /// The next users who have changed. Cancel-safe.
    pub(super) async fn next(&mut self) -> Vec<String> {
        match &mut self.0 {
            // Boxed, so that the timer takes no room in sessions without a watch.
            Some(watch) => Box::pin(watch.changed()).await,
            None => pending().await,
        }
    }
}

impl Session {
    pub(super) fn watch_profiles(&mut self, id: u64, request: Bytes, max_bytes: usize) -> Result<(), Refusal> {
        let request =
            WatchProfilesRequest::decode(request).map_err(|error| Reason::Malformed.with(error.to_string()))?;
        let (handlers, claims) = (Handlers::new(self.core.clone()), self.claims());
        handlers.watch_profiles(&claims, &request, &mut self.profiles.0)?;
        self.calls.push(Box::pin(async move {
            let result = match handlers.watched_profiles(&claims, request, max_bytes).await {
                Ok(page) => response::Result::Rpc(page.encode_to_vec().into()),
                Err(refusal) => response::Result::Refusal(refusal),
            };
            (id, result, None)
        }));
        Ok(())
    }

    /// Events and responses come first.
    pub(super) fn wants_profiles(&self) -> bool {
        self.profiles.0.is_some() && self.out.bytes() < limits::SESSION_QUEUE_BYTES / 4
    }

    pub(super) fn profiles_changed(&mut self, users: &[String]) {
        for users in users.chunks((self.frame_bytes / USER_BYTES).saturating_sub(1).max(1)) {
            self.out.push(v1::ProfilesChanged { users: users.to_vec() });
        }
    }
}
