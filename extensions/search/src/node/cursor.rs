//! Seals the cursor of a search. It can name a hit that the caller may not read, so it is encrypted, and it fits only the
//! search that it came from. The keys derive from the gossip keys, which all nodes have.

use crate::Cursor;
use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use ring::{
    aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    hmac,
};
use stentor_proto::{Bytes, Message, v1::SearchRequest};
use stentor_transport::token::Claims;

/// Seals and opens the cursors of one search.
pub(super) struct Sealer {
    /// The newest first.
    keys: Vec<LessSafeKey>,
}

impl Sealer {
    pub(super) fn new(gossip_keys: &[Bytes], claims: &Claims, request: &SearchRequest) -> Self {
        let search =
            SearchRequest { after: String::new(), limit: 0, allow_partial: false, ..request.clone() }.encode_to_vec();
        let context = [format!("search cursor\0{}\0{}\0", claims.app, claims.user).as_bytes(), &search[..]].concat();
        let derive = |secret: &Bytes| {
            let key = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret), &context);
            UnboundKey::new(&CHACHA20_POLY1305, key.as_ref()).ok().map(LessSafeKey::new)
        };
        Self { keys: gossip_keys.iter().filter_map(derive).collect() }
    }

    /// `None` while the node has no key.
    pub(super) fn seal(&self, cursor: Cursor, nonce: [u8; NONCE_LEN]) -> Option<String> {
        let mut sealed = cursor.to_bytes();
        let key = self.keys.first()?;
        key.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut sealed).ok()?;
        Some(URL_SAFE_NO_PAD.encode([&nonce[..], &sealed[..]].concat()))
    }

    pub(super) fn open(&self, text: &str) -> Option<Cursor> {
        let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
        let (nonce, sealed) = bytes.split_first_chunk::<NONCE_LEN>()?;
        self.keys.iter().find_map(|key| {
            let mut sealed = sealed.to_vec();
            Cursor::from_bytes(key.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), &mut sealed).ok()?)
        })
    }
}

#[cfg(test)]
mod tests {
    use stentor_proto::ids::{AppId, UserId};

    use super::*;

    fn sealer(keys: &[&'static str], user: &str, query: &str, limit: u32) -> Sealer {
        let (app, user) = (AppId::new("demo").unwrap(), UserId::new(user).unwrap());
        let claims = Claims { app, user, device: None, admin: false, expires_s: 0 };
        let keys: Vec<Bytes> = keys.iter().map(|key| Bytes::from_static(key.as_bytes())).collect();
        Sealer::new(&keys, &claims, &SearchRequest { query: query.into(), limit, ..SearchRequest::default() })
    }

    #[test]
    fn a_cursor_fits_its_own_search_also_after_a_new_key() {
        let cursor = Cursor::from_bytes(&[1; 28]).unwrap();
        let sealed = sealer(&["old"], "ann", "tea", 5).seal(cursor, [7; NONCE_LEN]).unwrap();
        assert!(!URL_SAFE_NO_PAD.decode(&sealed).unwrap().windows(8).any(|bytes| bytes == [1; 8]));
        assert_eq!(sealer(&["new", "old"], "ann", "tea", 9).open(&sealed), Some(cursor));
        for other in
            [sealer(&["new"], "ann", "tea", 5), sealer(&["old"], "bob", "tea", 5), sealer(&["old"], "ann", "", 5)]
        {
            assert_eq!(other.open(&sealed), None);
        }
        assert_eq!(sealer(&["old"], "ann", "tea", 5).open(&sealed[..10]), None);
    }
}
