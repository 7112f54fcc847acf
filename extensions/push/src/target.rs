//! The address of one device at a provider.

use std::fmt;

use stentor_proto::{reason::Reason, v1::Refusal};
use stentor_transport::outbound::Url;

use crate::web_push;

/// Apple says that the length of device tokens can change. They have had 32 to 100 bytes.
const MAX_APNS_DIGITS: usize = 512;
const MAX_FCM_BYTES: usize = 4_096;

/// Where a notification goes. `Debug` hides the token.
#[derive(Clone, PartialEq, Eq)]
pub enum Target {
    /// A browser's `PushSubscription`.
    WebPush {
        /// The URL that the push service has assigned.
        endpoint: String,
        /// The browser's P-256 public key: 65 bytes.
        p256dh: Vec<u8>,
        /// The authentication secret: 16 bytes.
        auth: Vec<u8>,
    },
    /// An Apple device.
    Apns {
        /// The device token, in hexadecimal.
        token: String,
        /// The token is from a development build.
        sandbox: bool,
        /// Empty: the default one.
        bundle_id: String,
    },
    /// An app with Firebase Cloud Messaging.
    Fcm {
        /// The registration token.
        token: String,
        /// The Firebase project. Empty: the default one.
        project_id: String,
    },
}

impl Target {
    /// Checks the form of a token before it is stored. An endpoint also needs `Outbound::for_users().check`.
    pub fn check(&self) -> Result<(), Refusal> {
        let malformed = |text: &str| Err(Reason::Malformed.with(text));
        match self {
            Self::WebPush { endpoint, p256dh, auth } => web_push::subscription(endpoint, p256dh, auth).map(drop),
            Self::Apns { token, .. } => {
                let is_hex = token.len().is_multiple_of(2) && token.bytes().all(|it| it.is_ascii_hexdigit());
                match is_hex && (2..=MAX_APNS_DIGITS).contains(&token.len()) {
                    true => Ok(()),
                    false => malformed("`token` is not an APNs device token; expected up to 512 hexadecimal digits"),
                }
            }
            Self::Fcm { token, .. } => {
                match (1..=MAX_FCM_BYTES).contains(&token.len()) && token.bytes().all(|it| it.is_ascii_graphic()) {
                    true => Ok(()),
                    false => malformed("`token` is not an FCM token; expected 1 to 4096 printable ASCII characters"),
                }
            }
        }
    }

    /// Names the server, so that a caller can back off from one without delaying the others: the origin of a Web Push
    /// endpoint, `apns`, `apns-sandbox` or `fcm`. A bundle id or project follows after a slash, since each has its own
    /// credentials and quota.
    pub fn service(&self) -> String {
        let name = |server: &str, id: &str| if id.is_empty() { server.to_owned() } else { format!("{server}/{id}") };
        match self {
            Self::WebPush { endpoint, .. } => {
                Url::parse(endpoint).map(|url| url.origin().ascii_serialization()).unwrap_or_default()
            }
            Self::Apns { sandbox: true, bundle_id, .. } => name("apns-sandbox", bundle_id),
            Self::Apns { bundle_id, .. } => name("apns", bundle_id),
            Self::Fcm { project_id, .. } => name("fcm", project_id),
        }
    }
}

impl fmt::Debug for Target {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("Target").field(&self.service()).finish()
    }
}
