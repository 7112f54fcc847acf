//! A node's role, which its certificate states as a DNS name such as `broker.stentor`. A certificate without a role has
//! none.

use rustls::{client::verify_server_name, server::ParsedCertificate};
use rustls_pki_types::{CertificateDer, ServerName};

/// A node's part in the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// Has replicas.
    Broker,
    /// Has devices.
    Gateway,
}

impl Role {
    /// The name that stands for it in a certificate.
    pub fn name(self) -> &'static str {
        match self {
            Self::Broker => "broker.stentor",
            Self::Gateway => "gateway.stentor",
        }
    }

    fn is_of(self, certificate: &ParsedCertificate<'_>) -> bool {
        ServerName::try_from(self.name()).is_ok_and(|name| verify_server_name(certificate, &name).is_ok())
    }
}

/// Who may do something.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Allowed {
    /// Whoever has one of these roles.
    pub roles: &'static [Role],
    /// And whoever has none at all: certificates that were made before there were roles.
    pub without: bool,
}

impl Allowed {
    /// Whether the owner of these certificates may, his own first.
    pub fn admits(self, certificates: &[CertificateDer<'_>]) -> bool {
        let Some(own) = certificates.first().and_then(|own| ParsedCertificate::try_from(own).ok()) else {
            return self.without;
        };
        let is_any = |roles: &[Role]| roles.iter().any(|role| role.is_of(&own));
        is_any(self.roles) || self.without && !is_any(&[Role::Broker, Role::Gateway])
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{pki::Pki, tls};

    #[test]
    fn a_certificate_is_good_for_its_role_only() {
        let dir = tempfile::tempdir().unwrap();
        let pki = Pki::create(dir.path()).unwrap();
        let of = |role: Option<Role>| {
            let files = match role {
                Some(role) => pki.issue_node("node", role, dir.path()),
                None => pki.issue("node", dir.path()),
            };
            tls::certificates(&files.unwrap().cert).unwrap()
        };
        let (broker, gateway, none) = (of(Some(Role::Broker)), of(Some(Role::Gateway)), of(None));
        for without in [false, true] {
            let allowed = Allowed { roles: &[Role::Broker], without };
            assert!(allowed.admits(&broker) && !allowed.admits(&gateway));
            assert_eq!((allowed.admits(&none), allowed.admits(&[])), (without, without));
            let both = Allowed { roles: &[Role::Broker, Role::Gateway], without };
            assert!(both.admits(&broker) && both.admits(&gateway));
        }
    }
}
