//! The TLS configuration of a node: its key files, and a server configuration for each kind of port.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use rustls::{
    ConfigBuilder, ServerConfig, SupportedProtocolVersion, WantsVerifier,
    server::{NoServerSessionStorage, ResolvesServerCert},
};
use rustls_pki_types::{PrivateKeyDer, pem::PemObject};
use serde::{Deserialize, Serialize};

use super::{
    ALPN_GRPC, ALPN_HTTP3, ALPN_QUIC, ClientTls, OURS, TlsError, certificate::Two, credentials::Credentials, pem,
    pinned::ByProtocol, provider, read, tickets::Tickets, trust::Nodes,
};
use crate::config::beside;

const ALPN_HTTP1: &[u8] = b"http/1.1";
const ALPN_XMPP: &[u8] = b"xmpp-client";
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

impl Credentials {
    /// For other nodes: a client needs a certificate of the cluster's CA.
    pub fn peer_server(&self) -> Result<ServerTls, TlsError> {
        let verifier = Arc::new(Nodes(self.authority.clone()));
        let mut tls = ServerTls::new(self, OURS, ALPN_GRPC, |builder| builder.with_client_cert_verifier(verifier))?;
        let config = Arc::make_mut(&mut tls.config);
        // Who resumes a session shows no certificate: one of an authority that is gone would be good for another day.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        Ok(tls)
    }

    /// For API callers, who present a token instead of a certificate.
    pub fn api_server(&self) -> Result<ServerTls, TlsError> {
        let mut tls = ServerTls::new(self, ANYBODY, ALPN_GRPC, |builder| builder.with_no_client_auth())?;
        Arc::make_mut(&mut tls.config).alpn_protocols.push(ALPN_HTTP1.to_vec());
        Ok(tls.with_public(self))
    }

    /// For XMPP clients. They get the public certificate if there is one, since not all of them name a host.
    pub fn xmpp_server(&self) -> Result<ServerTls, TlsError> {
        let mut tls = ServerTls::new(self, ANYBODY, ALPN_XMPP, |builder| builder.with_no_client_auth())?;
        // Writing a ticket to a script that has gone would fail the handshake, and its input would be lost.
        Arc::make_mut(&mut tls.config).send_tls13_tickets = 0;
        if let Some(public) = self.public.clone() {
            Arc::make_mut(&mut tls.config).cert_resolver = public;
        }
        Ok(tls)
    }

    /// For devices, who present a token instead of a certificate.
    pub fn quic_server(&self) -> Result<ServerTls, TlsError> {
        let mut tls = ServerTls::new(self, OURS, ALPN_QUIC, |builder| builder.with_no_client_auth())?;
        let config = Arc::make_mut(&mut tls.config);
        // After a gateway's death all of its devices come at once: a resumed handshake costs no signature, and
        // stateless tickets cost no memory.
        config.ticketer = Arc::new(tls.tickets.clone());
        config.send_tls13_tickets = 1;
        Ok(tls.with_public(self).with_browsers(self))
    }
}

impl ClientTls {
    /// For a node that calls other nodes: shows its own certificate.
    pub fn peer(files: &TlsFiles) -> Result<Self, TlsError> {
        Credentials::load(files)?.peer_client(None)
    }
}

pub(crate) fn private_key(path: &Path) -> Result<PrivateKeyDer<'static>, TlsError> {
    PrivateKeyDer::from_pem_slice(&read(path)?).map_err(|error| match error {
        rustls_pki_types::pem::Error::NoItemsFound => TlsError::Empty { path: path.to_owned(), what: "private key" },
        error => pem(path, error),
    })
}

#[cfg(test)]
mod tests {
    use rustls::{CipherSuite, ClientConfig, HandshakeKind};

    use super::*;
    use crate::{pki::Pki, tls::SERVER_NAME};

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
