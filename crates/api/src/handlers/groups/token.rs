//! A consumer group's token. It names its app and group, and is good only for that group's `Pull` and `Ack`. The cluster
//! stores its hash, and a salt from which a repeated request derives the same token.

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use stentor_proto::{Bytes, ids::AppId, reason::Reason, v1::Refusal};
use stentor_transport::join_token;

use super::once_heard;
use crate::Handlers;

/// No JWT begins with this. Secret scanners can look for it.
pub(crate) const PREFIX: &str = "stentor_feed_";
const SECRET_BYTES: usize = 24;
/// Longer than any token.
const MAX_BYTES: usize = 512;

pub(super) fn make(app: &AppId, group: &str, salt: &[u8], client_id: &str) -> String {
    let secret = join_token::hash(&format!("{}{client_id}", BASE64_URL_SAFE_NO_PAD.encode(salt)));
    let bytes = [&secret[..SECRET_BYTES], format!("{group}:{app}").as_bytes()].concat();
    format!("{PREFIX}{}", BASE64_URL_SAFE_NO_PAD.encode(bytes))
}

pub(super) fn hash(text: &str) -> Bytes {
    Bytes::copy_from_slice(&join_token::hash(text))
}

/// The app and the group that a token claims.
fn names(token: &str) -> Option<(AppId, String)> {
    let text = token.strip_prefix(PREFIX).filter(|text| text.len() <= MAX_BYTES)?;
    let bytes = BASE64_URL_SAFE_NO_PAD.decode(text).ok()?;
    let (group, app) = std::str::from_utf8(bytes.get(SECRET_BYTES..)?).ok()?.split_once(':')?;
    Some((AppId::new(app).ok()?, group.to_owned()))
}

impl Handlers {
    /// The app and the group of a token that this node knows now.
    pub(crate) fn group_of_token(&self, token: &str) -> Option<(AppId, String)> {
        names(token).filter(|(app, group)| self.group(app, group).is_some_and(|it| it.token_hash == hash(token)))
    }

    /// Verifies the token for a call about `group`, and returns its app.
    pub(crate) async fn verify_group_token(&self, token: &str, group: &str) -> Result<AppId, Refusal> {
        let invalid =
            || Reason::Unauthenticated.with("the group's token is wrong or replaced, or the group is deleted");
        let (claimed, name) = names(token).ok_or_else(invalid)?;
        // The groups of a frozen app still read its feed to the end.
        if self.group(&claimed, &name).is_none() {
            self.cluster.keys().check_not_paused(claimed.as_str())?;
        }
        // A node that does not know the placement yet knows no token either.
        self.feed_shards()?;
        self.feed_instance()?;
        let (app, own) = once_heard(|| self.group_of_token(token)).await.ok_or_else(invalid)?;
        match own == group {
            true => Ok(app),
            false => Err(Reason::PermissionDenied.with(format!("`group` must be \"{own}\" for this token"))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_names_its_group_and_depends_on_salt_and_key() {
        let app = AppId::new("caf\u{e9}:1").unwrap();
        let token = make(&app, "audit", &[1; 16], "key");
        assert_eq!(names(&token), Some((app.clone(), "audit".into())));
        assert!(token != make(&app, "audit", &[2; 16], "key") && token != make(&app, "audit", &[1; 16], "other"));
        for bad in ["", PREFIX, &token[..PREFIX.len() + 8], &token[1..], &format!("{token}/app")] {
            assert_eq!(names(bad), None, "{bad}");
        }
    }
}
