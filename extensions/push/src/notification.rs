//! A notification, and its truncation to a provider's size limit.

use std::time::Duration;

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use ring::digest::{SHA256, digest};
use serde_json::{Map, Value};

use crate::Outcome;

/// The members of [`Notification::data`] that are truncated together with title and body.
const TEXT_MEMBERS: [&str; 3] = ["title", "body", "text"];
/// The longest lifetime that FCM and the Web Push services accept.
const MAX_TTL: Duration = Duration::from_secs(28 * 86_400);
/// The member that holds [`Notification::data`] in the payloads of APNs and FCM.
pub(crate) const DATA_MEMBER: &str = "stentor";

/// What a notification is for. On Android, the app itself presents those of calls.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Purpose {
    /// A message.
    #[default]
    Message,
    /// A message that replaces the shown one without a sound.
    Update,
    /// The shown notification is withdrawn, and the badge is set.
    Clear,
    /// A call rings.
    Ring,
    /// A call rings, and the target is a PushKit token. iOS ends an app that does not ring after such a push.
    VoipRing,
    /// A ring ends, and nothing is shown.
    Stop,
    /// A call was missed.
    Missed,
}

/// What a device shows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Notification {
    /// What it is for.
    pub purpose: Purpose,
    /// FCM: the Android app also presents messages itself.
    pub is_data_only: bool,
    /// The title that APNs and FCM show. Web Push sends only `data`.
    pub title: String,
    /// The text that APNs and FCM show.
    pub body: String,
    /// The whole payload of Web Push, and the member `stentor` for APNs and FCM. Its strings `title`, `body` and `text`
    /// are truncated if the payload would exceed 4 KiB.
    pub data: Map<String, Value>,
    /// A later notification with the same key replaces this one. Providers see only a hash. Empty: none.
    pub collapse_key: String,
    /// Apple devices group notifications by it. Empty: none.
    pub thread: String,
    /// The number on the app's icon; `None` leaves it unchanged.
    pub badge: Option<u32>,
    /// How long the provider keeps it for a device that is offline; zero means now or never.
    pub ttl: Duration,
}

impl Notification {
    pub(crate) fn ttl_s(&self) -> u64 {
        self.ttl.min(MAX_TTL).as_secs()
    }

    /// The collapse key as 32 characters of base64url, which all three providers accept. Apple's Web Push service
    /// decodes it, so not every string of that alphabet would do. The salt keeps a provider from guessing the key.
    pub(crate) fn collapse_id(&self, salt: &[u8]) -> Option<String> {
        let hash = digest(&SHA256, &[salt, self.collapse_key.as_bytes()].concat());
        (!self.collapse_key.is_empty()).then(|| URL_SAFE_NO_PAD.encode(&hash.as_ref()[..24]))
    }

    /// Renders the payload with the longest texts for which its JSON has at most `max_bytes`.
    pub(crate) fn fit(&self, max_bytes: usize, render: impl Fn(&Self) -> Value) -> Result<Value, Outcome> {
        let fitting = |notification: &Self| Some(render(notification)).filter(|it| it.to_string().len() <= max_bytes);
        if let Some(whole) = fitting(self) {
            return Ok(whole);
        }
        let (mut best, mut low, mut high) = (None, 0, max_bytes);
        while low < high {
            let middle = low + (high - low) / 2;
            match fitting(&self.truncated(middle)) {
                Some(payload) => (best, low) = (Some(payload), middle + 1),
                None => high = middle,
            }
        }
        best.ok_or_else(|| Outcome::Rejected(format!("the payload exceeds {max_bytes} bytes even without its text")))
    }

    fn truncated(&self, max_bytes: usize) -> Self {
        let mut short = self.clone();
        truncate(&mut short.title, max_bytes);
        truncate(&mut short.body, max_bytes);
        for member in TEXT_MEMBERS {
            if let Some(Value::String(text)) = short.data.get_mut(member) {
                truncate(text, max_bytes);
            }
        }
        short
    }
}

/// Cuts at a character boundary and appends an ellipsis. The result is never longer than the original.
fn truncate(text: &mut String, max_bytes: usize) {
    if text.len() > max_bytes + '…'.len_utf8() {
        let end = (0..=max_bytes).rev().find(|&at| text.is_char_boundary(at)).unwrap_or(0);
        text.truncate(end);
        text.push('…');
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    fn with_text(text: &str) -> Notification {
        let data = Map::from_iter([("text".to_owned(), json!(text)), ("seq".to_owned(), json!(7))]);
        Notification { title: "Team".into(), body: text.into(), data, ..Notification::default() }
    }

    fn render(it: &Notification) -> Value {
        json!({ "title": it.title, "body": it.body, "data": it.data })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]
        #[test]
        fn a_long_text_is_cut_to_a_prefix_that_fills_the_limit(text in "[a\"\u{1}é支😀]{300,400}") {
            let payload = with_text(&text).fit(500, render).unwrap();
            prop_assert!((480..=500).contains(&payload.to_string().len()), "{}", payload);
            let body = payload["body"].as_str().unwrap();
            prop_assert!(text.starts_with(body.strip_suffix('…').unwrap()));
            prop_assert_eq!(&payload["data"], &json!({ "text": body, "seq": 7 }));
            prop_assert_eq!(&payload["title"], &json!("Team"));
        }
    }

    #[test]
    fn a_payload_that_fits_is_unchanged_and_one_that_cannot_fit_is_rejected() {
        let mut notification = with_text("支付");
        assert_eq!(notification.fit(500, render), Ok(render(&notification)));
        notification.data.insert("other".into(), json!("x".repeat(500)));
        assert!(matches!(notification.fit(500, render), Err(Outcome::Rejected(_))));
    }

    #[test]
    fn a_collapse_id_depends_on_key_and_salt() {
        let id = |key: &str, salt: &[u8]| Notification { collapse_key: key.into(), ..with_text("") }.collapse_id(salt);
        assert_eq!(id("", b"a"), None);
        assert_eq!(id(&"群".repeat(100), b"a").unwrap().len(), 32);
        assert_eq!(id("team", b"a"), id("team", b"a"));
        assert_ne!(id("team", b"a"), id("team", b"b"));
        assert_ne!(id("team", b"a"), id("other", b"a"));
    }
}
