//! Hides the password of a webhook's or a hook's URL in responses, and keeps it when the URL is sent back.

use stentor_proto::{reason::Reason, v1::Refusal};
use stentor_transport::outbound::Url;

/// Stands for the password of a URL in responses.
const MASK: &str = "***";

/// The URL as responses have it.
pub(in crate::service::api) fn masked(url: &str) -> String {
    let Some(mut parsed) = Url::parse(url).ok().filter(|url| url.password().is_some()) else { return url.into() };
    let _ = parsed.set_password(Some(MASK));
    parsed.into()
}

/// The URL that a request means. A stored password never moves to another URL.
pub(in crate::service::api) fn unmasked(field: &str, given: &str, stored: &str) -> Result<String, Refusal> {
    if given == masked(stored) {
        return Ok(stored.into());
    }
    if Url::parse(given).is_ok_and(|url| url.password() == Some(MASK)) {
        let why = format!("`{field}` has the masked password; a changed URL needs the real one");
        return Err(Reason::Malformed.with(why));
    }
    Ok(given.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_hidden_and_stays_with_its_url() {
        let stored = "https://ann:secret@a.example/in";
        assert_eq!(masked(stored), "https://ann:***@a.example/in");
        assert_eq!(unmasked("url", &masked(stored), stored).unwrap(), stored);
        assert!(unmasked("url", "https://ann:***@b.example/in", stored).is_err());
        for other in ["", "https://a.example/in", "https://ann:new@a.example/in"] {
            assert_eq!(unmasked("url", other, stored).unwrap(), other);
        }
    }
}
