//! An app is paused while it is frozen or being restored. Its credentials get a retryable error, also while its keys and
//! bots are missing, because clients give up on a final one.

use stentor_proto::internal::AppPart;

use super::{BadToken, Caller, Jwt, Keys, bot};

impl Keys {
    /// Whether any app is paused. A credential that leads to no app may then belong to that one.
    pub fn has_paused_apps(&self) -> bool {
        self.paused_apps > 0
    }

    fn is_paused(&self, app: &str) -> bool {
        self.has_paused_apps() && self.settings.bytes(app, AppPart::Paused).is_some()
    }

    /// Refuses a paused app.
    pub fn check_not_paused(&self, app: &str) -> Result<(), BadToken> {
        if self.is_paused(app) { Err(BadToken::Paused) } else { Ok(()) }
    }

    /// Admins pass while the app has keys: in a cluster without an operator, they back it up and restore it.
    pub(super) fn check_caller_not_paused(&self, caller: &Caller) -> Result<(), BadToken> {
        let (is_admin, app) = (caller.owner().admin, caller.owner().app.as_str());
        let is_refused = self.is_paused(app) && (!is_admin || self.app(app).keys.is_empty());
        if is_refused { Err(BadToken::Paused) } else { Ok(()) }
    }

    /// Whether a refused token may become valid when a paused app gets its settings back.
    pub(super) fn may_be_paused(&self, token: &str, why: BadToken) -> bool {
        if !self.has_paused_apps() || matches!(why, BadToken::Expired | BadToken::Revoked) {
            return false;
        }
        if let Some(number) = bot::number_of(token) {
            return self.bot_by_number(number).is_none();
        }
        let Ok(jwt) = Jwt::parse(token) else { return false };
        // The paused app may share its issuer with others.
        let has_other_audience =
            matches!(why, BadToken::WrongAudience | BadToken::AmbiguousAudience) && jwt.string("app").is_none();
        let apps = self.apps_of(&jwt);
        apps.is_empty() || has_other_audience || apps.iter().any(|app| self.is_paused(app))
    }
}
