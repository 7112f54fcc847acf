//! Gossip key rotation. A node keeps encrypting with the old key until the others have had time to learn the new one,
//! and accepts the old key only for the rotation period.

use bytes::Bytes;

/// How long all nodes may take to hear of a new key, in ms.
const SPREAD_MS: u64 = 10_000;
/// How long the old key is taken after the new one was heard of, in ms.
const OLD_MS: u64 = 60_000;

/// The cluster's keys as a node has heard of them.
#[derive(Debug, Clone, Default)]
pub struct KeyRing {
    /// The newest first.
    keys: Vec<Bytes>,
    /// When the newest was heard of; `None`: it was there from the beginning.
    heard_ms: Option<u64>,
    began_ms: u64,
}

impl KeyRing {
    /// The cluster has these keys, the newest first.
    pub fn hear(&mut self, now_ms: u64, keys: &[Bytes]) {
        if self.keys == keys {
            return;
        }
        match self.keys.is_empty() {
            true => (self.heard_ms, self.began_ms) = (None, now_ms),
            false => self.heard_ms = Some(now_ms),
        }
        self.keys = keys.to_vec();
    }

    /// Seals what goes out; `None` before any was heard of.
    pub fn seals(&self, now_ms: u64) -> Option<&Bytes> {
        let is_known = self.heard_ms.is_none_or(|heard| now_ms >= heard + SPREAD_MS);
        let old = self.keys.get(1).filter(|_| !is_known);
        old.or_else(|| self.keys.first())
    }

    /// Opens what comes in.
    pub fn opens(&self, now_ms: u64) -> &[Bytes] {
        let takes_old = now_ms < self.heard_ms.unwrap_or(self.began_ms) + OLD_MS;
        let taken = if takes_old { self.keys.len() } else { self.keys.len().min(1) };
        self.keys.get(..taken).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rotation_leaves_nobody_out_and_ends() {
        let (old, new) = (Bytes::from_static(b"old"), Bytes::from_static(b"new"));
        let mut ring = KeyRing::default();
        assert_eq!((ring.seals(0), ring.opens(0).len()), (None, 0));
        ring.hear(0, std::slice::from_ref(&old));
        assert_eq!(ring.seals(0), Some(&old));
        let keys = [new.clone(), old.clone()];
        ring.hear(100_000, &keys);
        ring.hear(105_000, &keys);
        assert_eq!(ring.seals(100_000 + SPREAD_MS - 1), Some(&old), "others may not have heard");
        assert_eq!(ring.seals(100_000 + SPREAD_MS), Some(&new));
        assert_eq!(ring.opens(100_000 + OLD_MS - 1), keys);
        assert_eq!(ring.opens(100_000 + OLD_MS), std::slice::from_ref(&new));
        let mut later = KeyRing::default();
        later.hear(0, &keys);
        assert_eq!((later.seals(0), later.opens(0).len(), later.opens(OLD_MS).len()), (Some(&new), 2, 1));
    }
}
