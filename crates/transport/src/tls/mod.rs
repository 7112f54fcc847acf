//! TLS for every kind of connection: mTLS between nodes, server-side TLS for callers and devices, all on ring. A
//! connection without a checked certificate never exists.

pub(crate) mod authority;
pub(crate) mod certificate;
pub mod credentials;
pub mod examine;
mod pinned;
pub mod pki;
pub mod role;
pub mod tickets;
mod trust;

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::{Arc, Once},
};

use parking_lot::Mutex;
use rustls::{
    CipherSuite, ClientConfig, ConfigBuilder, RootCertStore, ServerConfig, SupportedProtocolVersion, WantsVerifier,
    crypto::CryptoProvider,
    server::{NoServerSessionStorage, ResolvesServerCert},
};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject};
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::{
    Address,
    config::beside,
    credentials::Credentials,
    role::Allowed,
    tickets::{AnyGateway, Tickets},
    tls::authority::{Authority, Trust},
    tls::certificate::{Certificate, Two},
    tls::pinned::ByProtocol,
    tls::trust::{Nodes, OfCluster},
};

/// The DNS name that stands in every node's certificate: nodes are known by the CA that signed them, whatever their hosts
/// are called.
pub const SERVER_NAME: &str = "stentor";

/// ALPN of the client frames.
pub const ALPN_QUIC: &[u8] = b"stentor/1";
/// ALPN of browsers on the same port, who bring these frames by WebTransport.
pub(crate) const ALPN_HTTP3: &[u8] = b"h3";

/// What is said of a node whose certificate another authority has signed.
pub(crate) const NOT_SIGNED: &str = "its certificate is not signed by the authority that is trusted here";

const ALPN_GRPC: &[u8] = b"h2";
const ALPN_HTTP1: &[u8] = b"http/1.1";

/// TLS 1.3 only where both ends are ours; callers of the API may be older.
static OURS: &[&SupportedProtocolVersion] = &[&rustls::version::TLS13];
static ANYBODY: &[&SupportedProtocolVersion] = &[&rustls::version::TLS13, &rustls::version::TLS12];

/// Where a node's keys lie: PEM files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TlsFiles {
    /// The certificate authority that signed every node of the cluster.
    pub ca: PathBuf,
    /// This node's certificate chain, its own first.
    pub cert: PathBuf,
    /// This node's private key.
    pub key: PathBuf,
}

impl TlsFiles {
    /// The same in a configuration file of `folder`, from which relative paths count.
    pub fn in_folder(mut self, folder: &Path) -> Self {
        [&mut self.ca, &mut self.cert, &mut self.key].into_iter().for_each(|path| beside(folder, path));
        self
    }
}

/// A certificate for callers and devices who do not know the cluster's authority: PEM files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PublicFiles {
    /// The certificate chain, the server's own first. It names the hosts that are dialled.
    pub cert: PathBuf,
    /// Its private key.
    pub key: PathBuf,
}

impl PublicFiles {
    /// See [`TlsFiles::in_folder`].
    pub fn in_folder(mut self, folder: &Path) -> Self {
        [&mut self.cert, &mut self.key].into_iter().for_each(|path| beside(folder, path));
        self
    }
}

/// Keys that cannot be used: the configuration is at fault, nothing was started.
#[derive(Debug, Error)]
pub enum TlsError {
    /// A file is missing or unreadable.
    #[error("cannot read {path}: {source}")]
    Read {
        /// Which file.
        path: PathBuf,
        /// Why.
        source: io::Error,
    },
    /// A file has no certificate or key in it.
    #[error("{path} has no {what}")]
    Empty {
        /// Which file.
        path: PathBuf,
        /// What it should hold.
        what: &'static str,
    },
    /// A file's PEM is damaged.
    #[error("{path} is no PEM file: {reason}")]
    Pem {
        /// Which file.
        path: PathBuf,
        /// What the parser said.
        reason: String,
    },
    /// Certificate and key do not fit each other, or rustls refuses them.
    #[error("{path} cannot be used: {source}")]
    Unusable {
        /// Which file.
        path: PathBuf,
        /// What rustls said.
        source: rustls::Error,
    },
    /// Peers cannot be verified by the authorities of the CA file.
    #[error("{path} cannot verify peers: {reason}")]
    Verifier {
        /// Which file.
        path: PathBuf,
        /// What rustls said.
        reason: String,
    },
    /// An address of which no URI can be made.
    #[error("{0} is no address to connect to")]
    Address(Address),
    /// The cryptography that this build brings cannot do what it should: a fault of the build.
    #[error("TLS cannot be used: {0}")]
    Provider(rustls::Error),
    /// Nobody was named, and this machine has no list of authorities.
    #[error("no certificate authority was given, and this machine trusts none")]
    NoAuthority,
}

/// Makes ring the process's provider for libraries that ask for the default one. Ours name it themselves.
pub fn install_provider() {
    static ONCE: Once = Once::new();
    // An error means that a provider is installed already: whoever embeds us chose it, and we don't depend on it.
    ONCE.call_once(|| drop(rustls::crypto::ring::default_provider().install_default()));
}

/// ring, whose clients would rather have AES-256 with SHA-384 (a server takes what its client likes best): processors
/// hash SHA-256 by themselves, and a handshake hashes some hundred blocks. Nothing known breaks one of the two alone.
pub(crate) fn provider() -> Arc<CryptoProvider> {
    install_provider();
    let mut provider = rustls::crypto::ring::default_provider();
    provider.cipher_suites.sort_by_key(|suite| suite.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
    Arc::new(provider)
}

/// The server's half of a TLS configuration; cheap to clone. It follows the files that it was made of.
#[derive(Clone, Debug)]
pub struct ServerTls {
    pub(crate) config: Arc<ServerConfig>,
    /// The same for the same private key, and only for that: lets a restarted gateway disown its old connections.
    pub(crate) restart_secret: [u8; 32],
    tickets: Tickets,
}

impl ServerTls {
    /// gRPC between nodes: a client without a certificate of the cluster's CA is refused.
    pub fn peer(files: &TlsFiles) -> Result<Self, TlsError> {
        Credentials::load(files)?.peer_server()
    }

    /// gRPC and HTTP for callers, who show a token instead of a certificate.
    pub fn api(files: &TlsFiles) -> Result<Self, TlsError> {
        Credentials::load(files)?.api_server()
    }

    /// QUIC for devices, who show a token instead of a certificate.
    pub fn quic(files: &TlsFiles) -> Result<Self, TlsError> {
        Credentials::load(files)?.quic_server()
    }

    pub(crate) fn for_nodes(of: &Credentials) -> Result<Self, TlsError> {
        let verifier = Arc::new(Nodes(of.authority.clone()));
        let mut tls = Self::new(of, OURS, ALPN_GRPC, |builder| builder.with_client_cert_verifier(verifier))?;
        let config = Arc::make_mut(&mut tls.config);
        // Who resumes a session shows no certificate: one of an authority that is gone would be good for another day.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        Ok(tls)
    }

    pub(crate) fn for_callers(of: &Credentials) -> Result<Self, TlsError> {
        let mut tls = Self::new(of, ANYBODY, ALPN_GRPC, |builder| builder.with_no_client_auth())?;
        Arc::make_mut(&mut tls.config).alpn_protocols.push(ALPN_HTTP1.to_vec());
        Ok(tls.with_public(of))
    }

    pub(crate) fn for_devices(of: &Credentials) -> Result<Self, TlsError> {
        let mut tls = Self::new(of, OURS, ALPN_QUIC, |builder| builder.with_no_client_auth())?;
        let config = Arc::make_mut(&mut tls.config);
        // After a gateway's death all of its devices come at once: a resumed handshake costs no signature, and
        // stateless tickets cost no memory.
        config.ticketer = Arc::new(tls.tickets.clone());
        config.send_tls13_tickets = 1;
        Ok(tls.with_public(of).with_browsers(of))
    }

    /// Speaks HTTP/3 to whoever does not know our own protocol, with a certificate that a browser takes.
    fn with_browsers(mut self, of: &Credentials) -> Self {
        let browsers: Arc<dyn ResolvesServerCert> = match &of.public {
            Some(public) => public.clone(),
            None => of.pinned.clone(),
        };
        let config = Arc::make_mut(&mut self.config);
        config.alpn_protocols.push(ALPN_HTTP3.to_vec());
        config.cert_resolver = Arc::new(ByProtocol { browsers, others: config.cert_resolver.clone() });
        self
    }

    /// The tickets that devices get.
    pub fn tickets(&self) -> &Tickets {
        &self.tickets
    }

    /// Shows the public certificate, if there is one, to whoever does not ask for the cluster's.
    fn with_public(mut self, of: &Credentials) -> Self {
        if let Some(public) = of.public.clone() {
            let (cluster, authority) = (of.certificate.clone(), of.authority.clone());
            Arc::make_mut(&mut self.config).cert_resolver = Arc::new(Two { cluster, authority, public });
        }
        self
    }

    fn new(
        of: &Credentials,
        versions: &[&'static SupportedProtocolVersion],
        alpn: &[u8],
        verify: impl FnOnce(
            ConfigBuilder<ServerConfig, WantsVerifier>,
        ) -> ConfigBuilder<ServerConfig, rustls::server::WantsServerCert>,
    ) -> Result<Self, TlsError> {
        let builder = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(versions)
            .map_err(TlsError::Provider)?;
        let mut config = verify(builder).with_cert_resolver(of.certificate.clone());
        config.alpn_protocols = vec![alpn.to_vec()];
        Ok(Self { config: Arc::new(config), restart_secret: of.restart_secret, tickets: Tickets::default() })
    }
}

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
    /// For a node that calls other nodes: shows its own certificate.
    pub fn peer(files: &TlsFiles) -> Result<Self, TlsError> {
        Credentials::load(files)?.peer_client(None)
    }

    /// For callers and devices: knows the CA, shows nothing.
    pub fn public(ca: &Path) -> Result<Self, TlsError> {
        Self::of_cluster(Arc::new(Authority::load(ca)?), None, None)
    }

    /// For callers and devices of gateways with a public certificate: knows the authorities that this machine trusts.
    pub fn system() -> Result<Self, TlsError> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        if roots.is_empty() {
            return Err(TlsError::NoAuthority);
        }
        Ok(Self::new(client()?.with_root_certificates(roots).with_no_client_auth(), None))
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
        certificate: Option<Arc<Certificate>>,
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

pub(crate) fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let bytes = read(path)?;
    let chain: Vec<_> = CertificateDer::pem_slice_iter(&bytes).collect::<Result<_, _>>().map_err(|e| pem(path, e))?;
    if chain.is_empty() {
        return Err(TlsError::Empty { path: path.to_owned(), what: "certificate" });
    }
    Ok(chain)
}

pub(crate) fn private_key(path: &Path) -> Result<PrivateKeyDer<'static>, TlsError> {
    PrivateKeyDer::from_pem_slice(&read(path)?).map_err(|error| match error {
        rustls_pki_types::pem::Error::NoItemsFound => TlsError::Empty { path: path.to_owned(), what: "private key" },
        error => pem(path, error),
    })
}

fn read(path: &Path) -> Result<Vec<u8>, TlsError> {
    fs::read(path).map_err(|source| TlsError::Read { path: path.to_owned(), source })
}

fn pem(path: &Path, error: rustls_pki_types::pem::Error) -> TlsError {
    TlsError::Pem { path: path.to_owned(), reason: error.to_string() }
}

#[cfg(test)]
mod tests {
    use rustls::HandshakeKind;

    use super::*;
    use crate::pki::Pki;

    #[test]
    fn a_handshake_settles_on_the_cheaper_suite() {
        let dir = tempfile::tempdir().unwrap();
        let files = Pki::create(dir.path()).unwrap().issue("a", dir.path()).unwrap();
        let client = ClientTls::public(&files.ca).unwrap();
        let grpc = (ServerTls::api(&files).unwrap(), client.grpc());
        let quic = (ServerTls::quic(&files).unwrap(), client.quic());
        for (server, client) in [grpc, quic] {
            assert_eq!(settled(server.config, client), Some(CipherSuite::TLS13_AES_128_GCM_SHA256));
        }
    }

    #[test]
    fn a_device_of_one_gateway_resumes_at_another() {
        let dir = tempfile::tempdir().unwrap();
        let pki = Pki::create(dir.path()).unwrap();
        let gateway = |name: &str| {
            let tls = ServerTls::quic(&pki.issue(name, &dir.path().join(name)).unwrap()).unwrap();
            tls.tickets().hear_keys(&[bytes::Bytes::from_static(&[7; 32])]);
            tls.config
        };
        let client = ClientTls::public(pki.ca_path()).unwrap().quic();
        let handshakes = ["a", "b", "c"].map(|name| handshake(gateway(name), client.clone()).handshake_kind());
        assert!(
            matches!(
                handshakes,
                [Some(HandshakeKind::Full), Some(HandshakeKind::Resumed), Some(HandshakeKind::Resumed)]
            ),
            "{handshakes:?}"
        );
    }

    /// The suite of a handshake without a network.
    fn settled(server: Arc<ServerConfig>, client: Arc<ClientConfig>) -> Option<CipherSuite> {
        handshake(server, client).negotiated_cipher_suite().map(|suite| suite.suite())
    }

    fn handshake(server: Arc<ServerConfig>, client: Arc<ClientConfig>) -> rustls::ClientConnection {
        let mut server = rustls::ServerConnection::new(server).unwrap();
        let mut client = rustls::ClientConnection::new(client, SERVER_NAME.try_into().unwrap()).unwrap();
        for _ in 0..4 {
            let (mut there, mut back) = (Vec::new(), Vec::new());
            while client.wants_write() {
                client.write_tls(&mut there).unwrap();
            }
            server.read_tls(&mut &there[..]).unwrap();
            server.process_new_packets().unwrap();
            while server.wants_write() {
                server.write_tls(&mut back).unwrap();
            }
            client.read_tls(&mut &back[..]).unwrap();
            client.process_new_packets().unwrap();
        }
        client
    }

    #[test]
    fn files_that_cannot_be_used_are_named() {
        let dir = tempfile::tempdir().unwrap();
        let files = Pki::create(dir.path()).unwrap().issue("a", dir.path()).unwrap();
        let other = Pki::create(dir.path()).unwrap().issue("b", dir.path()).unwrap();
        let with = |cert: &Path, key: &Path| TlsFiles { ca: files.ca.clone(), cert: cert.into(), key: key.into() };
        let missing = with(&dir.path().join("nothing.pem"), &files.key);
        assert!(matches!(ServerTls::api(&missing), Err(TlsError::Read { path, .. }) if path == missing.cert));
        assert!(matches!(ServerTls::api(&with(&files.cert, &other.key)), Err(TlsError::Unusable { .. })));
        assert!(matches!(ServerTls::api(&with(&files.key, &files.key)), Err(TlsError::Empty { .. })));
        assert!(matches!(ServerTls::api(&with(&files.cert, &files.cert)), Err(TlsError::Empty { .. })));
    }

    #[test]
    fn the_restart_secret_belongs_to_the_key() {
        let dir = tempfile::tempdir().unwrap();
        let pki = Pki::create(dir.path()).unwrap();
        let secret =
            |node: &str| ServerTls::quic(&pki.issue(node, &dir.path().join(node)).unwrap()).unwrap().restart_secret;
        let files = pki.issue("c", &dir.path().join("c")).unwrap();
        let again = || ServerTls::quic(&files).unwrap().restart_secret;
        assert_eq!(again(), again());
        assert_ne!(secret("a"), secret("b"));
    }
}
