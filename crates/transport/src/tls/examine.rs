//! Inspects certificates offline: their expiry, their issuer and their names.

use std::{path::Path, sync::Arc, time::Duration};

use rustls::{
    CertificateError, RootCertStore,
    client::{verify_server_cert_signed_by_trust_anchor, verify_server_name},
    server::{ParsedCertificate, WebPkiClientVerifier},
};
use rustls_pki_types::{CertificateDer, ServerName, UnixTime, pem::PemObject};

use crate::{
    role::Role,
    tls::{self, TlsError},
};

/// Some certificates: a node's own and those that lead to its authority, or authorities.
#[derive(Debug, Clone)]
pub struct Certificates(Vec<CertificateDer<'static>>);

impl Certificates {
    pub(crate) fn of(chain: &[CertificateDer<'static>]) -> Self {
        Self(chain.to_vec())
    }

    /// Those of a PEM file.
    ///
    /// # Errors
    /// There are none.
    pub fn read(file: &Path) -> Result<Self, TlsError> {
        tls::certificates(file).map(Self)
    }

    /// Those of a text in PEM, if there are any and none is damaged.
    pub fn of_pem(pem: &str) -> Option<Self> {
        let all: Vec<_> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<_, _>>().ok()?;
        (!all.is_empty()).then_some(Self(all))
    }

    /// How many there are.
    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// The first one alone.
    #[must_use]
    pub fn first(&self) -> Self {
        Self(self.0.iter().take(1).cloned().collect())
    }

    /// When the first one ends, in seconds since the Unix epoch. `None` if it is damaged.
    pub fn ends_s(&self) -> Option<u64> {
        let (_, own) = x509_parser::parse_x509_certificate(self.0.first()?).ok()?;
        own.validity().not_after.timestamp().try_into().ok()
    }

    /// Whether one of these authorities has signed the first one for servers and for clients, as nodes are both, and it is good
    /// at `now_s`. Dates of authorities do not count.
    pub fn is_signed_by(&self, authorities: &Self, now_s: u64) -> bool {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(authorities.0.iter().cloned());
        if self.verified(&roots, now_s).is_err() {
            return false;
        }
        let clients = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), tls::provider()).build();
        let own = clients.ok().zip(self.0.split_first());
        own.is_some_and(|(clients, (own, others))| clients.verify_client_cert(own, others, at(now_s)).is_ok())
    }

    /// Of these authorities the one that has signed a certificate, which ends last if there are several; the first one if none
    /// has.
    #[must_use]
    pub fn signer_of(&self, signed: &Self, now_s: u64) -> Self {
        let each = self.0.iter().map(|one| Self(vec![one.clone()]));
        let signers = each.filter(|one| signed.is_signed_by(one, now_s));
        signers.max_by_key(Self::ends_s).unwrap_or_else(|| self.first())
    }

    /// Whether the first one names a host, which is a name or an IP address.
    pub fn names(&self, host: &str) -> bool {
        let own = self.0.first().and_then(|own| ParsedCertificate::try_from(own).ok());
        let host = ServerName::try_from(host).ok();
        own.zip(host).is_some_and(|(own, host)| verify_server_name(&own, &host).is_ok())
    }

    /// The role that the first one has.
    pub fn role(&self) -> Option<Role> {
        [Role::Broker, Role::Gateway].into_iter().find(|role| self.names(role.name()))
    }

    fn verified(&self, roots: &RootCertStore, at_s: u64) -> Result<(), rustls::Error> {
        let (own, others) = self.0.split_first().ok_or(CertificateError::BadEncoding)?;
        let own = ParsedCertificate::try_from(own)?;
        let algorithms = tls::provider().signature_verification_algorithms.all;
        verify_server_cert_signed_by_trust_anchor(&own, roots, others, at(at_s), algorithms)
    }
}

fn at(at_s: u64) -> UnixTime {
    UnixTime::since_unix_epoch(Duration::from_secs(at_s))
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;
    use crate::pki::{Authority, NODE_LIFETIME};

    #[test]
    fn a_certificate_tells_its_end_its_authority_and_its_names() {
        const DAY: u64 = 24 * 3_600;
        let now_s = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap().as_secs();
        let authority = || Authority::new("a", 2 * NODE_LIFETIME).unwrap();
        let (own, other) = (authority(), authority());
        let (node, key) =
            own.node("b", Role::Broker, &["b.internal".into(), "10.0.0.1".into()], NODE_LIFETIME).unwrap();
        assert!(Certificates::of_pem(&key).is_none());
        let node = Certificates::of_pem(&node).unwrap();
        let [first, second] = [&own, &other].map(|ca| Certificates::of_pem(ca.certificate()).unwrap());
        assert!(node.ends_s().unwrap().abs_diff(now_s + 365 * DAY) < DAY);
        assert!(first.ends_s().unwrap().abs_diff(now_s + 730 * DAY) < DAY, "also of an authority");
        assert!(node.is_signed_by(&first, now_s) && !node.is_signed_by(&second, now_s));
        assert!(!node.is_signed_by(&first, now_s + 366 * DAY));
        let both = Certificates::of_pem(&format!("{}{}", other.certificate(), own.certificate())).unwrap();
        assert!(node.is_signed_by(&both, now_s) && both.count() == 2 && !node.is_signed_by(&both.first(), now_s));
        let ends = |authorities: &Certificates| authorities.signer_of(&node, now_s).ends_s();
        assert!(ends(&both) == first.ends_s() && ends(&second) == second.ends_s());
        assert!(node.names("b.internal") && node.names("10.0.0.1") && node.names("localhost") && !node.names("c"));
        assert_eq!((node.role(), first.role()), (Some(Role::Broker), None));
        // As somebody else keeps it, and hands it over again.
        let again = Authority::from_pem(own.certificate(), &own.key()).unwrap();
        let (gateway, _) = again.node("g", Role::Gateway, &[], NODE_LIFETIME).unwrap();
        assert!(Certificates::of_pem(&gateway).unwrap().is_signed_by(&first, now_s));
    }
}
