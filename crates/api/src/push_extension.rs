//! What the push extension supplies to the API. Without it, the calls that need a provider are refused.

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use futures_util::future::BoxFuture;
use stentor_proto::{
    internal::{ApnsCredentials, FcmCredentials, Integrations, PushRegistration, VapidCredentials},
    reason::Reason,
    v1::{PushAttempt, PushProviders, PushToken, Refusal, SetApns, SetFcm, SetVapid},
};
use stentor_transport::token::Claims;

use crate::{Handlers, Services};

/// Validates tokens and credentials by the rules of their providers.
#[derive(Debug, Clone, Copy)]
pub struct PushChecks {
    /// Refuses a malformed token.
    pub token: fn(&PushToken) -> Result<(), Refusal>,
    /// The VAPID credentials after a change. An app without a key gets a new one.
    pub vapid: fn(Option<&VapidCredentials>, &SetVapid) -> Result<VapidCredentials, Refusal>,
    /// Checks APNs credentials.
    pub apns: fn(&SetApns) -> Result<ApnsCredentials, Refusal>,
    /// Checks a service account.
    pub fcm: fn(&SetFcm) -> Result<FcmCredentials, Refusal>,
    /// What an admin may see of the credentials.
    pub describe: fn(&Integrations) -> PushProviders,
}

/// Serves `Push/Test`.
pub trait PushTester: Send + Sync {
    /// Sends one test notification to a device of `user`, without a retry.
    fn test<'a>(
        &'a self,
        handlers: &'a Handlers,
        user: &'a Claims,
        device: &'a PushRegistration,
    ) -> BoxFuture<'a, PushAttempt>;
}

impl Services {
    /// The checks of the push extension; `NOT_BUILT` without it.
    pub fn push(&self) -> Result<&PushChecks, Refusal> {
        self.push_checks.get().ok_or_else(|| Reason::NotBuilt.with("this node was built without push notifications"))
    }
}

/// The public key in base64url, which a browser takes as `applicationServerKey`.
pub fn vapid_public_key(vapid: &VapidCredentials) -> String {
    URL_SAFE_NO_PAD.encode(&vapid.public_key)
}
