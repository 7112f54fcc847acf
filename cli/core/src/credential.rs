//! The caller's credential: a fixed token, or a key that signs tokens on demand. Neither is ever printed.

use std::{fmt, path::Path, sync::Arc, time::Duration};

use stentor_proto::{
    ids::{AppId, DeviceId, UserId},
    reason::Reason,
};
use stentor_transport::{
    for_app::{ForApp, claimed_app},
    token::{self, Claims, Envelope},
};

use crate::{cluster_file::SigningKey, failure::Failure, unix_time};

/// How long tokens of a development cluster are good for.
pub(crate) const OF_DEVELOPMENT: Duration = Duration::from_secs(30 * 24 * 3600);
/// The same for tokens of keys that count elsewhere. Whoever needs one for longer signs the next.
pub(crate) const SHORT: Duration = Duration::from_secs(3600);

/// See the module; clones are the same one.
#[derive(Clone)]
pub enum Credential {
    /// As it was given.
    Token(String),
    /// A key, and what its tokens say.
    Key(Arc<Signer>),
}

impl fmt::Debug for Credential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Token(_) => "a token",
            Self::Key(_) => "a key",
        })
    }
}

impl Credential {
    /// A token that is good now.
    pub(crate) fn token(&self) -> Result<String, Failure> {
        match self {
            Self::Token(token) => Ok(token.clone()),
            Self::Key(signer) => signer.sign(),
        }
    }

    /// The app that it belongs to.
    pub fn app(&self) -> Result<AppId, Failure> {
        match self {
            Self::Token(token) if token.contains('/') => {
                Err(Failure::misuse("a token has no slash; --for-app chooses the app to act on"))
            }
            Self::Token(token) => claimed_app(token).ok_or_else(|| {
                Failure::Refused(
                    Reason::Unauthenticated.with("the token is malformed, or has no `app` and needs --app"),
                )
            }),
            Self::Key(signer) => Ok(signer.claims.app.clone()),
        }
    }

    /// As [`Self::app`], or `named` for a token without an `app` claim. Calls must then use [`Self::for_app`], so that the
    /// cluster checks the name.
    pub fn app_or(&self, named: Option<&str>) -> Result<AppId, Failure> {
        match (self.app(), named) {
            (Err(Failure::Refused(_)), Some(named)) => Ok(AppId::new(named)?),
            (app, _) => app,
        }
    }

    /// The same credential, for calls that act on another app.
    #[must_use]
    pub fn for_app(&self, target: ForApp) -> Self {
        match self {
            Self::Token(token) => Self::Token(target.bearer(token)),
            Self::Key(signer) => Self::Key(Arc::new(Signer { target: Some(target), ..Signer::clone(signer) })),
        }
    }

    /// Whether another token follows one that has expired.
    pub(crate) fn renews(&self) -> bool {
        matches!(self, Self::Key(_))
    }
}

/// A private key, and what the tokens say that it signs.
#[derive(Clone)]
pub struct Signer {
    pem: String,
    kid: String,
    claims: Claims,
    envelope: Envelope,
    lifetime: Duration,
    target: Option<ForApp>,
}

impl Signer {
    /// Reads the key. Its tokens name a user of `app`, and a device unless a backend acts.
    pub(crate) fn new(
        key: &SigningKey,
        (app, user, device): (&str, &UserId, Option<DeviceId>),
        admin: bool,
        lifetime: Duration,
    ) -> Result<Self, Failure> {
        let path = &key.private_key;
        let pem = std::fs::read_to_string(path).map_err(|error| {
            Failure::failed(format_args!("cannot read the signing key {}: {error}", path.display()))
        })?;
        let claims = Claims { app: AppId::new(app)?, user: user.clone(), device, admin, expires_s: 0 };
        let signer = Self { pem, kid: key.kid.clone(), claims, envelope: Envelope::default(), lifetime, target: None };
        // What is no key is told now, and not in the middle of the work.
        signer.sign().map_err(|failure| match failure {
            Failure::Failed(why) => Failure::failed(format_args!("{}: {why}", path.display())),
            other => other,
        })?;
        Ok(signer)
    }

    /// Adds an issuer and an audience to its tokens.
    pub(crate) fn with_envelope(self, envelope: Envelope) -> Self {
        Self { envelope, ..self }
    }

    /// The key itself, to derive other keys from.
    pub fn private_key_pem(&self) -> &str {
        &self.pem
    }

    /// A new token.
    pub(crate) fn sign(&self) -> Result<String, Failure> {
        let now = unix_time();
        let claims = Claims { expires_s: (now + self.lifetime).as_secs(), ..self.claims.clone() };
        let token = token::mint_with(&self.pem, &self.kid, &claims, &self.envelope).map_err(Failure::failed)?;
        Ok(match &self.target {
            Some(target) => target.bearer(&token),
            None => token,
        })
    }
}

/// The key of a file, whose name without its extension is the key's id.
pub(crate) fn key_of_file(file: &Path) -> Result<SigningKey, Failure> {
    let kid = file.file_stem().and_then(|name| name.to_str());
    let kid = kid.ok_or_else(|| Failure::misuse(format_args!("{} has no name for a key", file.display())))?;
    Ok(SigningKey { kid: kid.to_owned(), private_key: file.to_owned() })
}
