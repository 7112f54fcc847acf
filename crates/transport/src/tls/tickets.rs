//! TLS 1.3 session tickets (RFC 8446, section 2.2) that every gateway of the cluster accepts, so that the devices of a
//! failed gateway reconnect cheaply. They are sealed with the cluster's key.

use std::{fmt, sync::Arc};

use bytes::Bytes;
use parking_lot::RwLock;
use rand::Rng;
use rustls::server::ProducesTickets;

use crate::sealed::{self, KEY_BYTES, SALT_BYTES, Sealer};

const PURPOSE: &[u8] = b"stentor tickets 1";
/// How long a ticket is good for, in s.
const LIFETIME_S: u32 = 12 * 60 * 60;

/// A gateway's tickets; clones are the same. Until it hears of the cluster's keys, they are good at this gateway only.
#[derive(Clone)]
pub struct Tickets(Arc<Inner>);

struct Inner {
    sealer: Sealer,
    /// The newest first.
    keys: RwLock<Arc<[Bytes]>>,
}

impl Default for Tickets {
    fn default() -> Self {
        let (mut salt, mut own) = ([0; SALT_BYTES], vec![0; KEY_BYTES]);
        rand::rng().fill_bytes(&mut salt);
        rand::rng().fill_bytes(&mut own);
        Self(Arc::new(Inner { sealer: Sealer::new(PURPOSE, salt), keys: RwLock::new([own.into()].into()) }))
    }
}

impl Tickets {
    /// The cluster has these keys, the newest first.
    pub fn hear_keys(&self, keys: &[Bytes]) {
        if !keys.is_empty() && **self.0.keys.read() != *keys {
            *self.0.keys.write() = keys.into();
        }
    }
}

impl fmt::Debug for Tickets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Never the keys.
        f.debug_struct("Tickets").finish_non_exhaustive()
    }
}

impl ProducesTickets for Tickets {
    fn enabled(&self) -> bool {
        true
    }

    fn lifetime(&self) -> u32 {
        LIFETIME_S
    }

    fn encrypt(&self, plain: &[u8]) -> Option<Vec<u8>> {
        let keys = self.0.keys.read().clone();
        self.0.sealer.seal(keys.first()?, plain)
    }

    fn decrypt(&self, cipher: &[u8]) -> Option<Vec<u8>> {
        let keys = self.0.keys.read().clone();
        sealed::open(PURPOSE, &keys, cipher).map(|plain| plain.to_vec())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gateways_of_a_cluster_take_each_others_tickets() {
        let (one, other) = (Tickets::default(), Tickets::default());
        let ticket = one.encrypt(b"session").unwrap();
        assert_eq!(one.decrypt(&ticket).unwrap(), b"session");
        assert_eq!(other.decrypt(&ticket), None, "neither has heard of the cluster's keys");
        let (old, new) = (Bytes::from_static(&[1; KEY_BYTES]), Bytes::from_static(&[2; KEY_BYTES]));
        one.hear_keys(std::slice::from_ref(&old));
        let ticket = one.encrypt(b"session").unwrap();
        other.hear_keys(&[new.clone(), old]);
        assert_eq!(other.decrypt(&ticket).unwrap(), b"session");
        other.hear_keys(&[new]);
        assert_eq!(other.decrypt(&ticket), None, "the key has been replaced");
    }
}
