//! Tokens that were revoked before their expiry. A token without an issue time counts as issued before any revocation.

use std::collections::{BTreeMap, BTreeSet};

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use ring::digest::{SHA256, digest};
use stentor_proto::internal::Revoke;

use crate::token::Caller;

const ERASED: &str = "erased:";

/// The name under which the tokens of an erased user are revoked: his own is kept nowhere.
pub fn erased_name(app: &str, user: &str) -> String {
    let hash = digest(&SHA256, key(app, user, "").as_bytes());
    format!("{ERASED}{}", URL_SAFE_NO_PAD.encode(hash))
}

/// What the cluster has revoked.
#[derive(Debug, Default)]
pub(crate) struct Revoked {
    /// What it was made of.
    list: Vec<Revoke>,
    /// Tokens of a user or of one of his devices, by `app/user/device`: the last moment whose tokens are refused, and the end
    /// of that.
    issued: BTreeMap<String, (u64, u64)>,
    /// The SHA-256 of tokens.
    tokens: BTreeSet<Vec<u8>>,
    /// Some users are known by [`erased_name`] alone.
    has_erased: bool,
}

impl Revoked {
    pub(crate) fn new(list: Vec<Revoke>) -> Self {
        let (mut issued, mut tokens) = (BTreeMap::new(), BTreeSet::new());
        for revoke in &list {
            if !revoke.token.is_empty() {
                tokens.insert(revoke.token.to_vec());
                continue;
            }
            let text = |id| String::from_utf8_lossy(id).into_owned();
            let key = key(&text(&revoke.app), &text(&revoke.user), &text(&revoke.device));
            let last = issued.entry(key).or_insert((0, 0));
            *last = (*last).max((revoke.issued_ms, revoke.until_ms));
        }
        let has_erased = list.iter().any(|revoke| revoke.user.starts_with(ERASED.as_bytes()));
        Self { list, issued, tokens, has_erased }
    }

    pub(crate) fn is_of(&self, list: &[Revoke]) -> bool {
        self.list == list
    }

    /// Whether the caller's token is one of them.
    pub(crate) fn has(&self, caller: &Caller, now_ms: u64) -> bool {
        if self.list.is_empty() {
            return false;
        }
        let mark = &caller.mark;
        let (app, user) = (caller.app.as_str(), caller.user.as_str());
        let is_revoked = |user: &str, device: &str| {
            let last = self.issued.get(&key(app, user, device));
            last.is_some_and(|(issued_ms, until_ms)| mark.issued_ms <= *issued_ms && now_ms < *until_ms)
        };
        let device = caller.device.as_ref();
        is_revoked(user, "")
            || self.has_erased && is_revoked(&erased_name(app, user), "")
            || device.is_some_and(|device| is_revoked(user, device.as_str()))
            || self.tokens.contains(&mark.token[..])
    }
}

/// No id has a slash.
fn key(app: &str, user: &str, device: &str) -> String {
    [app, user, device].join("/")
}
