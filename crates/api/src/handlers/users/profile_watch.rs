//! The profiles that one connection watches. A watch reads nothing: it names who has changed, and the device reads them.

use std::{collections::BTreeMap, time::Duration};

use stentor_gossip::{Watch, protocol::profile_topic};
use stentor_proto::{
    ids::UserId,
    reason::Reason,
    v1::{GetProfilesRequest, Refusal, WatchProfilesRequest, WatchProfilesResponse},
};
use stentor_transport::token::Claims;
use tokio::time::{Instant, sleep_until};

use super::profiles::MOST_USERS;
use crate::handlers::Handlers;

/// Users that a connection watches.
const MAX_WATCHED: usize = 1_000;
/// The least time between two notices to a connection, so that a burst of changes causes few reads.
const PAUSE: Duration = Duration::from_millis(500);

/// See the module.
pub struct ProfileWatch {
    watch: Watch,
    /// By topic: when the user was last named, and the user.
    users: BTreeMap<String, (u64, String)>,
    named: u64,
    tell_at: Instant,
}

impl ProfileWatch {
    /// Waits for changes, and returns the users. Cancel-safe.
    pub async fn changed(&mut self) -> Vec<String> {
        sleep_until(self.tell_at).await;
        let topics = self.watch.changed().await;
        self.tell_at = Instant::now() + PAUSE;
        topics.iter().filter_map(|topic| Some(self.users.get(&**topic)?.1.clone())).collect()
    }

    fn add(&mut self, app: &str, users: &[String]) {
        let known = self.users.len();
        for user in users {
            self.named += 1;
            self.users.insert(profile_topic(app, user), (self.named, user.clone()));
        }
        if self.users.len() == known {
            return;
        }
        if self.users.len() > MAX_WATCHED {
            let mut order: Vec<u64> = self.users.values().map(|(named, _)| *named).collect();
            order.sort_unstable();
            let oldest = order[order.len() - MAX_WATCHED];
            self.users.retain(|_, (named, _)| *named >= oldest);
        }
        self.watch.set(self.users.keys().cloned().collect());
    }
}

impl Handlers {
    /// Adds a request's users to a connection's watch. Call [`Self::watched_profiles`] afterwards, so that no change is missed.
    pub fn watch_profiles(
        &self,
        claims: &Claims,
        request: &WatchProfilesRequest,
        watch: &mut Option<Box<ProfileWatch>>,
    ) -> Result<(), Refusal> {
        Reason::TooManyParticipants.at_most("users", request.users.len(), MOST_USERS, "entries")?;
        request.users.iter().try_for_each(|user| UserId::from_field("users", user).map(drop))?;
        let new = || {
            let watch = self.cluster.gossip().watch();
            Box::new(ProfileWatch { watch, users: BTreeMap::new(), named: 0, tell_at: Instant::now() })
        };
        watch.get_or_insert_with(new).add(claims.app.as_str(), &request.users);
        Ok(())
    }

    /// The response to a watch.
    pub async fn watched_profiles(
        &self,
        claims: &Claims,
        request: WatchProfilesRequest,
        max_bytes: usize,
    ) -> Result<WatchProfilesResponse, Refusal> {
        if request.users.is_empty() {
            return Ok(WatchProfilesResponse::default());
        }
        let WatchProfilesRequest { users, allow_partial } = request;
        let page = self.profiles(claims, GetProfilesRequest { users, allow_partial }, max_bytes).await?;
        Ok(WatchProfilesResponse { profiles: page.profiles, left: page.left, partial: page.partial })
    }
}

#[cfg(test)]
mod tests {
    use stentor_gossip::Gossip;
    use stentor_transport::Host;

    use super::*;

    #[tokio::test]
    async fn the_users_who_were_named_last_stay() {
        let watch = Gossip::alone(Host::real(), Default::default()).watch();
        let mut watch = ProfileWatch { watch, users: BTreeMap::new(), named: 0, tell_at: Instant::now() };
        watch.add("app", &(0..MAX_WATCHED).map(|n| n.to_string()).collect::<Vec<_>>());
        watch.add("app", &["0".into(), "new".into()]);
        let has = ["0", "1", "2", "new"].map(|user| watch.users.contains_key(&profile_topic("app", user)));
        assert_eq!((has, watch.users.len()), ([true, false, true, true], MAX_WATCHED));
    }
}
