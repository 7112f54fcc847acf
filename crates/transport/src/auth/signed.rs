//! A bounded cache of the SHA-256 hashes of tokens whose signature was verified.

use std::collections::HashSet;

use parking_lot::Mutex;

/// Two generations of [`REMEMBERED`] each.
#[derive(Debug, Default)]
pub(crate) struct Signed(Mutex<[HashSet<[u8; 32]>; 2]>);

/// What a hash table of 65,536 places takes: 4.4 MB for both, in which a gateway of 100,000 devices has most of them.
const REMEMBERED: usize = 7 << 13;

impl Signed {
    pub(crate) fn digest(token: &str) -> [u8; 32] {
        let digest = ring::digest::digest(&ring::digest::SHA256, token.as_bytes());
        // SHA-256 has no other length.
        digest.as_ref().try_into().unwrap_or_default()
    }

    /// The cache outlives changes of keys, so an entry covers the token and the key that has verified it.
    pub(crate) fn entry(token: &[u8; 32], key: &[u8]) -> [u8; 32] {
        let mut hash = ring::digest::Context::new(&ring::digest::SHA256);
        hash.update(token);
        hash.update(key);
        hash.finish().as_ref().try_into().unwrap_or_default()
    }

    pub(crate) fn has(&self, digest: &[u8; 32]) -> bool {
        let mut generations = self.0.lock();
        if generations[0].contains(digest) {
            return true;
        }
        let is_old = generations[1].contains(digest);
        if is_old {
            Self::put(&mut generations, *digest);
        }
        is_old
    }

    pub(crate) fn remember(&self, digest: [u8; 32]) {
        Self::put(&mut self.0.lock(), digest);
    }

    fn put(generations: &mut [HashSet<[u8; 32]>; 2], digest: [u8; 32]) {
        if generations[0].len() >= REMEMBERED {
            generations[1] = std::mem::take(&mut generations[0]);
        }
        generations[0].insert(digest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn so_many_tokens_are_remembered_and_no_more() {
        let signed = Signed::default();
        let digest = |n: usize| Signed::digest(&n.to_string());
        assert!(!signed.has(&digest(0)));
        for n in 0..3 * REMEMBERED {
            signed.remember(digest(n));
            // Whoever comes back is not forgotten.
            assert!(signed.has(&digest(0)), "{n}");
        }
        assert!(!signed.has(&digest(1)));
        assert!(signed.has(&digest(3 * REMEMBERED - 1)) && signed.has(&digest(2 * REMEMBERED)));
        assert!(signed.0.lock().iter().all(|generation| generation.len() <= REMEMBERED));
    }
}
