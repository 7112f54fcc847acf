//! Turns tokens with an unknown `kid` into requests to fetch their apps' keys. Such a token is refused as retryable for
//! a limited time only, so that a client with a retired key does not retry forever.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;
use stentor_proto::{reason::Reason, v1::Refusal};
use tokio::sync::Notify;

use crate::{
    auth::{jwt::Jwt, signed::Signed},
    token::{BadToken, Caller, Keys},
};

/// How long after its first sight a `kid` is refused as retryable. It covers three fetches.
const RETRYABLE_MS: u64 = 15_000;
/// Beyond this, all are forgotten and become retryable again.
const MAX_KIDS: usize = 4_096;

/// The unknown `kid`s that a node has seen.
#[derive(Debug, Default)]
pub struct UnknownKeys {
    /// By a hash of apps and `kid`.
    first_seen_ms: Mutex<BTreeMap<[u8; 32], u64>>,
    /// The apps whose keys are to be fetched.
    requested: Mutex<BTreeSet<String>>,
    changed: Notify,
}

impl UnknownKeys {
    /// As [`Keys::verify`], and requests a fetch if the `kid` is unknown. `now_ms` is the wall clock.
    pub fn verify(&self, keys: &Keys, token: &str, now_ms: u64) -> Result<Caller, Refusal> {
        match keys.verify(token, now_ms / 1_000) {
            Err(BadToken::UnknownKey) => {}
            verified => return verified.map_err(Refusal::from),
        }
        let jwt = Jwt::parse(token)?;
        let apps = keys.apps_of(&jwt);
        apps.iter().for_each(|app| self.request(app));
        let name = Signed::digest(&format!("{}/{}", apps.join("/"), jwt.head.kid.as_deref().unwrap_or_default()));
        let mut seen = self.first_seen_ms.lock();
        if seen.len() >= MAX_KIDS {
            seen.clear();
        }
        let is_recent = now_ms.abs_diff(*seen.entry(name).or_insert(now_ms)) < RETRYABLE_MS;
        Err(if is_recent { Reason::UnknownKey.refusal() } else { BadToken::UnknownKey.into() })
    }

    /// Requests a fetch for an app, which must exist.
    pub fn request(&self, app: &str) {
        self.requested.lock().insert(app.to_owned());
        self.changed.notify_one();
    }

    /// Takes the request for one app, if there is one.
    pub fn take(&self, app: &str) -> bool {
        self.requested.lock().remove(app)
    }

    /// Waits for requests and takes all of them.
    pub async fn take_all(&self) -> Vec<String> {
        loop {
            let apps = std::mem::take(&mut *self.requested.lock());
            if !apps.is_empty() {
                return apps.into_iter().collect();
            }
            self.changed.notified().await;
        }
    }
}
