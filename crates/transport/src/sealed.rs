//! Authenticated encryption with the cluster's key. Each process derives its own key from that key and a salt, and counts its
//! messages, so that no nonce is used twice.
//!
//! ```text
//! u8 version (1) │ 16 bytes salt │ u64 LE count │ AES-256-GCM: ciphertext, 16 bytes tag
//! ```

use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use ring::{
    aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    hkdf::{HKDF_SHA256, Salt},
};

/// Bytes of the cluster's key.
pub const KEY_BYTES: usize = 32;
pub(crate) const SALT_BYTES: usize = 16;
const VERSION: u8 = 1;
const HEADER_BYTES: usize = 1 + SALT_BYTES + 8;

/// Seals for one purpose: what was made for another one does not open, though the key is the same.
pub(crate) struct Sealer {
    purpose: &'static [u8],
    salt: [u8; SALT_BYTES],
    count: AtomicU64,
    /// The process's own key with the cluster's of which it was made.
    key: Mutex<Option<(Bytes, LessSafeKey)>>,
}

impl Sealer {
    /// `salt` is random, and no other sealer's.
    pub(crate) fn new(purpose: &'static [u8], salt: [u8; SALT_BYTES]) -> Self {
        Self { purpose, salt, count: AtomicU64::new(0), key: Mutex::new(None) }
    }

    pub(crate) fn seal(&self, key: &Bytes, message: &[u8]) -> Option<Vec<u8>> {
        let count = self.count.fetch_add(1, Ordering::Relaxed);
        let mut sealed = Vec::with_capacity(HEADER_BYTES + message.len() + AES_256_GCM.tag_len());
        sealed.push(VERSION);
        sealed.extend_from_slice(&self.salt);
        sealed.extend_from_slice(&count.to_le_bytes());
        let header = sealed.clone();
        sealed.extend_from_slice(message);
        let mut own = self.key.lock();
        if own.as_ref().is_none_or(|(of, _)| of != key) {
            *own = Some((key.clone(), derive(key, &self.salt, self.purpose)?));
        }
        let (_, key) = own.as_ref()?;
        let (nonce, body) = (nonce(count), sealed.get_mut(HEADER_BYTES..)?);
        let tag = key.seal_in_place_separate_tag(nonce, Aad::from(header), body).ok()?;
        sealed.extend_from_slice(tag.as_ref());
        Some(sealed)
    }
}

/// What was sealed for this purpose with one of these keys; `None`: with none of them, or it has changed since.
pub(crate) fn open(purpose: &[u8], keys: &[Bytes], sealed: &[u8]) -> Option<Bytes> {
    let (header, sealed) = sealed.split_at_checked(HEADER_BYTES)?;
    let (version, rest) = header.split_first()?;
    let (salt, count) = rest.split_at_checked(SALT_BYTES)?;
    let count = u64::from_le_bytes(count.try_into().ok()?);
    if *version != VERSION {
        return None;
    }
    keys.iter().find_map(|key| {
        let mut message = sealed.to_vec();
        let own = derive(key, salt, purpose)?;
        let length = own.open_in_place(nonce(count), Aad::from(header), &mut message).ok()?.len();
        message.truncate(length);
        Some(message.into())
    })
}

fn derive(key: &[u8], salt: &[u8], purpose: &[u8]) -> Option<LessSafeKey> {
    let secret = Salt::new(HKDF_SHA256, salt).extract(key);
    let info = [purpose];
    let own = secret.expand(&info, &AES_256_GCM).ok()?;
    Some(LessSafeKey::new(UnboundKey::from(own)))
}

fn nonce(count: u64) -> Nonce {
    let mut nonce = [0; NONCE_LEN];
    nonce[..8].copy_from_slice(&count.to_le_bytes());
    Nonce::assume_unique_for_key(nonce)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const KEY: Bytes = Bytes::from_static(&[7; KEY_BYTES]);
    const OTHER: Bytes = Bytes::from_static(&[8; KEY_BYTES]);
    const PURPOSE: &[u8] = b"test";

    #[test]
    fn only_who_has_the_key_reads_and_writes() {
        let sealer = Sealer::new(PURPOSE, [1; SALT_BYTES]);
        let (one, again) = (sealer.seal(&KEY, b"hello").unwrap(), sealer.seal(&KEY, b"hello").unwrap());
        assert_ne!(one[HEADER_BYTES..], again[HEADER_BYTES..], "no nonce is used twice");
        assert!(!one.windows(5).any(|part| part == b"hello"));
        assert_eq!(open(PURPOSE, &[OTHER, KEY], &one).unwrap(), &b"hello"[..]);
        assert_eq!(open(PURPOSE, &[OTHER], &one), None);
        assert_eq!(open(b"another", &[KEY], &one), None);
        assert_eq!(open(PURPOSE, &[KEY], &one[..one.len() - 1]), None);
        for at in 0..one.len() {
            let mut changed = one.clone();
            changed[at] ^= 1;
            assert_eq!(open(PURPOSE, &[KEY], &changed), None, "byte {at}");
        }
        let rotated = sealer.seal(&OTHER, b"new").unwrap();
        assert_eq!(open(PURPOSE, &[KEY], &rotated), None);
        assert_eq!(open(PURPOSE, &[OTHER], &rotated).as_deref(), Some(&b"new"[..]));
    }

    proptest! {
        #[test]
        fn any_bytes_are_answered_without_a_panic(bytes: Vec<u8>) {
            prop_assert_eq!(open(PURPOSE, &[KEY], &bytes), None);
        }
    }
}
