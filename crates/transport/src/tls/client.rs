//! The client side of TLS: configurations for TCP and QUIC that follow their CA file, and the cache of session tickets.

use std::{path::Path, sync::Arc};

use parking_lot::Mutex;
use rustls::{
    ClientConfig, ConfigBuilder, NamedGroup, RootCertStore, WantsVerifier,
    client::{
        ClientSessionMemoryCache, ClientSessionStore, ResolvesClientCert, Tls12ClientSessionValue,
        Tls13ClientSessionValue,
    },
};
use rustls_pki_types::{CertificateDer, ServerName};

use super::{
    ALPN_GRPC, ALPN_QUIC, OURS, SERVER_NAME, TlsError,
    authority::{Authority, Trust},
    provider,
    role::Allowed,
    trust::OfCluster,
};

/// Servers whose tickets a process of devices keeps; there is one, which stands for all gateways, and rustls keeps its newest eight.
const SERVERS: usize = 8;

/// The client's half of a TLS configuration; cheap to clone. It follows the files that it was made of.
#[derive(Clone, Debug)]
pub struct ClientTls {
    /// Whom to trust, where that is a file's to say, and in which roles.
    authority: Option<(Arc<Authority>, Option<Allowed>)>,
    current: Arc<Mutex<Configs>>,
}

#[derive(Clone, Debug)]
struct Configs {
    /// What they were made of.
    trust: Option<Arc<Trust>>,
    grpc: Arc<ClientConfig>,
    quic: Arc<ClientConfig>,
}

impl ClientTls {
    /// For callers and devices: knows the CA, shows nothing.
    pub fn public(ca: &Path) -> Result<Self, TlsError> {
        Self::of_cluster(Arc::new(Authority::load(ca)?), None, None)
    }

    /// For callers and devices of gateways with a public certificate: knows the authorities that this machine trusts.
    pub fn system() -> Result<Self, TlsError> {
        Self::of_roots(rustls_native_certs::load_native_certs().certs.into_iter().map(|root| root.to_vec()).collect())
    }

    /// Like [`ClientTls::system`], with the platform's authorities as DER. Those that cannot be parsed are left out.
    pub fn of_roots(certificates: Vec<Vec<u8>>) -> Result<Self, TlsError> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(certificates.into_iter().map(CertificateDer::from));
        if roots.is_empty() {
            return Err(TlsError::NoAuthority);
        }
        Ok(Self::new(client()?.with_root_certificates(roots).with_no_client_auth(), None))
    }

    /// Like [`ClientTls::system`], but the operating system verifies certificates. Android would need a JNI environment for
    /// that, so use [`ClientTls::of_roots`] there.
    #[cfg(feature = "platform-verifier")]
    pub fn platform() -> Result<Self, TlsError> {
        let verifier = Arc::new(rustls_platform_verifier::Verifier::new(provider()).map_err(TlsError::Provider)?);
        Ok(Self::new(client()?.dangerous().with_custom_certificate_verifier(verifier).with_no_client_auth(), None))
    }

    /// Like [`ClientTls::public`], with the content of the PEM file.
    pub fn of_pem(pem: &[u8]) -> Result<Self, TlsError> {
        let name = Path::new("the authority");
        let listed = super::parse_certificates(name, pem)?;
        let verifier = Arc::new(OfCluster { trust: Arc::new(Trust::of(name, &listed)?), allowed: None });
        Ok(Self::new(client()?.dangerous().with_custom_certificate_verifier(verifier).with_no_client_auth(), None))
    }

    /// The same without any memory of earlier connections to gateways: each handshake is a whole one.
    pub fn forgetful(self) -> Self {
        let mut configs = self.current.lock().clone();
        Arc::make_mut(&mut configs.quic).resumption = rustls::client::Resumption::disabled();
        Self { authority: self.authority, current: Arc::new(Mutex::new(configs)) }
    }

    /// A client of the nodes that this authority has certified.
    pub(crate) fn of_cluster(
        authority: Arc<Authority>,
        allowed: Option<Allowed>,
        certificate: Option<Arc<dyn ResolvesClientCert>>,
    ) -> Result<Self, TlsError> {
        let verifier = Arc::new(OfCluster { trust: authority.current(), allowed });
        let builder = client()?.dangerous().with_custom_certificate_verifier(verifier);
        let config = match certificate {
            Some(certificate) => builder.with_client_cert_resolver(certificate),
            None => builder.with_no_client_auth(),
        };
        Ok(Self::new(config, Some((authority, allowed))))
    }

    pub(crate) fn new(mut grpc: ClientConfig, authority: Option<(Arc<Authority>, Option<Allowed>)>) -> Self {
        let mut quic = grpc.clone();
        grpc.alpn_protocols = vec![ALPN_GRPC.to_vec()];
        quic.alpn_protocols = vec![ALPN_QUIC.to_vec()];
        quic.resumption = rustls::client::Resumption::store(Arc::new(AnyGateway::new()));
        let configs = Configs { trust: None, grpc: Arc::new(grpc), quic: Arc::new(quic) };
        Self { authority, current: Arc::new(Mutex::new(configs)) }
    }

    /// For the next connection over TCP.
    pub(crate) fn grpc(&self) -> Arc<ClientConfig> {
        self.configs().grpc
    }

    /// For the next connection to a gateway.
    pub(crate) fn quic(&self) -> Arc<ClientConfig> {
        self.configs().quic
    }

    fn configs(&self) -> Configs {
        let trusted = self.authority.as_ref().map(|(authority, allowed)| (authority.current(), *allowed));
        let mut configs = self.current.lock();
        if let Some((trust, allowed)) = trusted
            && !configs.trust.as_ref().is_some_and(|known| Arc::ptr_eq(known, &trust))
        {
            let verifier = Arc::new(OfCluster { trust: trust.clone(), allowed });
            let Configs { grpc, quic, .. } = &mut *configs;
            for config in [grpc, quic] {
                Arc::make_mut(config).dangerous().set_certificate_verifier(verifier.clone());
            }
            configs.trust = Some(trust);
        }
        configs.clone()
    }
}

fn client() -> Result<ConfigBuilder<ClientConfig, WantsVerifier>, TlsError> {
    ClientConfig::builder_with_provider(provider()).with_protocol_versions(OURS).map_err(TlsError::Provider)
}

/// Keeps a device's tickets for all gateways together: each takes those of the others, if it was dialled by the same name or by an
/// IP address. One of another cluster cannot read them, and the handshake is a whole one.
#[derive(Debug)]
pub(crate) struct AnyGateway(ClientSessionMemoryCache);

impl AnyGateway {
    pub(crate) fn new() -> Self {
        Self(ClientSessionMemoryCache::new(SERVERS))
    }
}

fn any() -> ServerName<'static> {
    ServerName::try_from(SERVER_NAME).unwrap_or(ServerName::IpAddress(std::net::Ipv4Addr::UNSPECIFIED.into()))
}

impl ClientSessionStore for AnyGateway {
    fn set_kx_hint(&self, _: ServerName<'static>, group: NamedGroup) {
        self.0.set_kx_hint(any(), group);
    }

    fn kx_hint(&self, _: &ServerName<'_>) -> Option<NamedGroup> {
        self.0.kx_hint(&any())
    }

    fn set_tls12_session(&self, _: ServerName<'static>, value: Tls12ClientSessionValue) {
        self.0.set_tls12_session(any(), value);
    }

    fn tls12_session(&self, _: &ServerName<'_>) -> Option<Tls12ClientSessionValue> {
        self.0.tls12_session(&any())
    }

    fn remove_tls12_session(&self, _: &ServerName<'static>) {
        self.0.remove_tls12_session(&any());
    }

    fn insert_tls13_ticket(&self, _: ServerName<'static>, value: Tls13ClientSessionValue) {
        self.0.insert_tls13_ticket(any(), value);
    }

    fn take_tls13_ticket(&self, _: &ServerName<'static>) -> Option<Tls13ClientSessionValue> {
        self.0.take_tls13_ticket(&any())
    }
}
