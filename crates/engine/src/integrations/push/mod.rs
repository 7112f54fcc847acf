//! An app's settings for push notifications (docs/features/push.md).

pub mod providers;

use stentor_proto::internal::Integrations;

/// The name of the feed's consumer.
pub const CONSUMER: &str = "push";

const DEFAULT_DELAY_MS: u32 = 3_000;
const DEFAULT_ROUND_MS: u32 = 5_000;

/// Whether a device of the app has ever registered a token.
pub fn is_active(integrations: &Integrations) -> bool {
    integrations.push_delivery.as_ref().is_some_and(|it| it.active)
}

/// How long a message must stay unread.
pub fn delay_ms(integrations: &Integrations) -> u32 {
    integrations.push_delivery.as_ref().and_then(|it| it.delay_ms).unwrap_or(DEFAULT_DELAY_MS)
}

/// The shortest time between two rounds of a large conversation.
pub fn round_ms(integrations: &Integrations) -> u32 {
    integrations.push_delivery.as_ref().and_then(|it| it.round_ms).unwrap_or(DEFAULT_ROUND_MS)
}

/// The address of the app's own sender; empty if it has none.
pub fn webhook_url(integrations: &Integrations) -> &str {
    integrations.push_delivery.as_ref().map_or("", |it| &it.webhook_url)
}

/// The `token_uri` in Google's service account files.
pub const GOOGLE_TOKEN_URL: &str = "https://oauth2.googleapis.com/token";
