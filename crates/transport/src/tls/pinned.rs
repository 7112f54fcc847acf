//! The WebTransport certificate of a gateway without a public one. Browsers accept it by its hash if it uses ECDSA P-256 and
//! is valid for at most 14 days. Each hash is published days before its certificate is used.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use rcgen::{CertificateParams, KeyPair, PKCS_ECDSA_P256_SHA256};
use ring::digest::{Digest, SHA256, digest};
use rustls::{
    server::{ClientHello, ResolvesServerCert},
    sign::CertifiedKey,
};
use rustls_pki_types::PrivatePkcs8KeyDer;

use crate::{
    Host,
    tls::{self, ALPN_HTTP3, ALPN_QUIC, SERVER_NAME},
};

const DAY_S: u64 = 24 * 3_600;
/// How long one certificate is shown.
const TURN_S: u64 = 5 * DAY_S;
/// It is good for so long before and after its turn, for browsers whose clocks are wrong.
const MARGIN_S: u64 = 4 * DAY_S;

/// Creates the certificates on demand. Their keys exist only in memory.
#[derive(Debug, Default)]
pub(crate) struct Pinned(Mutex<Vec<(u64, Arc<CertifiedKey>)>>);

impl Pinned {
    /// SHA-256 of the certificate that is shown, and of the next one.
    pub(crate) fn hashes(&self, now_s: u64) -> Vec<Digest> {
        let turn = now_s / TURN_S;
        let both = [turn, turn + 1].into_iter().filter_map(|turn| self.of_turn(turn));
        both.filter_map(|certificate| Some(digest(&SHA256, certificate.cert.first()?))).collect()
    }

    pub(crate) fn shown(&self, now_s: u64) -> Option<Arc<CertifiedKey>> {
        self.of_turn(now_s / TURN_S)
    }

    fn of_turn(&self, turn: u64) -> Option<Arc<CertifiedKey>> {
        let mut made = self.0.lock();
        if let Some((_, certificate)) = made.iter().find(|(of, _)| *of == turn) {
            return Some(certificate.clone());
        }
        let certificate = make(turn).map(Arc::new).inspect_err(|error| {
            tracing::warn!(event = "certificate_unusable", %error, "no certificate for WebTransport can be made");
        });
        let certificate = certificate.ok()?;
        made.retain(|(of, _)| of.abs_diff(turn) <= 2);
        made.push((turn, certificate.clone()));
        Some(certificate)
    }
}

impl ResolvesServerCert for Pinned {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        // A simulated network has no TLS.
        self.shown(Host::real().wall_ms() / 1_000)
    }
}

fn make(turn: u64) -> Result<CertifiedKey, Box<dyn std::error::Error>> {
    let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
    let mut params = CertificateParams::new([SERVER_NAME.to_owned()])?;
    let at = |s| rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(s);
    params.not_before = at((turn * TURN_S).saturating_sub(MARGIN_S));
    params.not_after = at((turn + 1) * TURN_S + MARGIN_S);
    let chain = vec![params.self_signed(&key)?.into()];
    Ok(CertifiedKey::from_der(chain, PrivatePkcs8KeyDer::from(key.serialize_der()).into(), &tls::provider())?)
}

/// One certificate for who will speak HTTP/3, another for everybody else.
#[derive(Debug)]
pub(crate) struct ByProtocol {
    pub(crate) browsers: Arc<dyn ResolvesServerCert>,
    pub(crate) others: Arc<dyn ResolvesServerCert>,
}

impl ResolvesServerCert for ByProtocol {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let offers = |protocol: &[u8]| hello.alpn().is_some_and(|mut offered| offered.any(|name| name == protocol));
        if !offers(ALPN_QUIC) && offers(ALPN_HTTP3) { &self.browsers } else { &self.others }.resolve(hello)
    }
}

#[cfg(test)]
mod tests {
    use rustls::{
        RootCertStore, SignatureScheme, client::verify_server_cert_signed_by_trust_anchor, server::ParsedCertificate,
    };
    use rustls_pki_types::UnixTime;

    use super::*;

    const SOME_DAY_S: u64 = 1_800_000_000;

    fn is_good(certificate: &CertifiedKey, at_s: u64) -> bool {
        let mut roots = RootCertStore::empty();
        roots.add(certificate.cert[0].clone()).unwrap();
        let parsed = ParsedCertificate::try_from(&certificate.cert[0]).unwrap();
        let at = UnixTime::since_unix_epoch(Duration::from_secs(at_s));
        let algorithms = tls::provider().signature_verification_algorithms.all;
        verify_server_cert_signed_by_trust_anchor(&parsed, &roots, &[], at, algorithms).is_ok()
    }

    #[test]
    fn hashes_that_were_told_stay_good_while_certificates_are_renewed() {
        let pinned = Pinned::default();
        for now_s in (SOME_DAY_S..SOME_DAY_S + 40 * DAY_S).step_by(DAY_S as usize / 2) {
            let told = pinned.hashes(now_s);
            for later_s in [now_s, now_s + 1, now_s + TURN_S] {
                let shown = digest(&SHA256, &pinned.shown(later_s).unwrap().cert[0]);
                assert!(told.iter().any(|hash| hash.as_ref() == shown.as_ref()));
            }
            assert!(pinned.0.lock().len() <= 3);
        }
    }

    #[test]
    fn what_is_shown_is_what_browsers_take_wherever_the_clock_jumps() {
        let pinned = Pinned::default();
        for now_s in [0, 3, 400, 7].map(|days| SOME_DAY_S + days * DAY_S + 1) {
            let shown = pinned.shown(now_s).unwrap();
            assert!(shown.key.choose_scheme(&[SignatureScheme::ECDSA_NISTP256_SHA256]).is_some());
            assert!(is_good(&shown, now_s - MARGIN_S) && is_good(&shown, now_s + MARGIN_S));
            let days = (0..40).filter(|day| is_good(&shown, now_s - 20 * DAY_S + day * DAY_S)).count();
            assert_eq!(days, 13);
        }
    }
}
