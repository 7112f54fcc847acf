//! The bearer credentials `TOKEN/APP`, with which the operator acts on another app, and `TOKEN/APP/USER`, with which an
//! admin acts as a user.
//!
//! The app is part of the credential instead of a header of its own. A node that does not know this form then refuses
//! the call, where it would ignore a header and act on the token's own app.

use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use stentor_proto::{
    ids::{AppId, UserId},
    reason::Reason,
    v1::Refusal,
};

use crate::{
    auth::jwt::Jwt,
    token::{BadToken, Caller, Claims},
};

/// The app whose admins may act on every app, where the brokers' configuration names it.
pub const OPERATOR_APP: &str = "operator";

/// Whom a call is made for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ForApp {
    /// The app that the call acts on.
    pub app: AppId,
    /// A user of that app, whose rights replace those of an admin.
    pub user: Option<UserId>,
}

impl ForApp {
    /// The bearer credential of `token` for this app.
    pub fn bearer(&self, token: &str) -> String {
        let names = [self.app.as_str()].into_iter().chain(self.user.as_ref().map(UserId::as_str));
        names.fold(token.to_owned(), |bearer, name| format!("{bearer}/{}", utf8_percent_encode(name, NON_ALPHANUMERIC)))
    }

    /// Splits a bearer credential into its token and the app that it asks for.
    pub fn split(bearer: &str) -> Result<(&str, Option<Self>), BadToken> {
        let Some((token, names)) = bearer.split_once('/') else { return Ok((bearer, None)) };
        let (app, user) = names.split_once('/').map_or((names, None), |(app, user)| (app, Some(user)));
        let decoded = |name: &str| percent_decode_str(name).collect::<Vec<u8>>();
        let app = AppId::new(decoded(app)).map_err(|_| BadToken::Unverified)?;
        let user = user.map(|user| UserId::new(decoded(user))).transpose().map_err(|_| BadToken::Unverified)?;
        Ok((token, Some(Self { app, user })))
    }
}

impl Caller {
    /// The caller as an admin of `target.app`, or with exactly the rights of `target.user`. The node must have checked that
    /// the caller may act on that app.
    ///
    /// # Errors
    /// `ADMIN_ONLY` for a user's token.
    pub fn act_for(self, target: ForApp) -> Result<Self, Refusal> {
        if !self.admin {
            return Err(Reason::AdminOnly.refusal());
        }
        let (admin, user) = (target.user.is_none(), target.user.unwrap_or_else(|| self.user.clone()));
        let mut acting = self.clone();
        acting.claims = Claims { app: target.app, user, device: None, admin, ..self.claims.clone() };
        acting.backend = Some(Box::new(self));
        Ok(acting)
    }

    /// The token's owner. Expiry, revocation and rates apply to the owner, not to the user that an admin acts as.
    pub fn owner(&self) -> &Self {
        self.backend.as_deref().unwrap_or(self)
    }
}

/// The app that a token claims. The signature is not checked: a client uses this to name the app in its output.
pub fn claimed_app(token: &str) -> Option<AppId> {
    AppId::new(Jwt::parse(token).ok()?.string("app")?).ok()
}

/// The issuer that a token claims, without a check of the signature.
pub fn claimed_issuer(token: &str) -> Option<String> {
    Jwt::parse(token).ok()?.string("iss").map(str::to_owned)
}

/// The device that a token claims, without a check of the signature.
pub fn claimed_device(token: &str) -> Option<String> {
    Jwt::parse(token).ok()?.string("dev").map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_app_and_user_survive_a_header() {
        for user in [None, Some(UserId::new("三 %2F").unwrap())] {
            let target = ForApp { app: AppId::new("caf\u{e9} 100%").unwrap(), user };
            let bearer = target.bearer("a.b.c");
            assert!(bearer.bytes().all(|byte| byte.is_ascii_graphic()), "{bearer}");
            assert_eq!(ForApp::split(&bearer), Ok(("a.b.c", Some(target))));
        }
        assert_eq!(ForApp::split("a.b.c"), Ok(("a.b.c", None)));
        for bad in ["a.b.c/", "a.b.c/app/", "a.b.c/app/ann/more", "a.b.c/a%2Fb", "a.b.c/%ff"] {
            assert_eq!(ForApp::split(bad), Err(BadToken::Unverified), "{bad}");
        }
    }
}
